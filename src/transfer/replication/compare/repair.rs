//! Repairs the differences that a comparison has found.

use std::collections::BTreeMap;

use cairn_catalog::command::{AdvanceReader, ClearedChange, SetAsideChange};
use cairn_catalog::rows::{FeedEvent, SetAsideReason, SetAsideRow, VersionName};
use cairn_metadata::Route;
use cairn_types::ShardId;
use futures::{StreamExt, TryStreamExt, stream};

use super::look::Finding;
use super::verdict::{Judgement, Remedy};
use super::{Comparison, DifferenceKind, deadline};
use crate::limits::{BATCH_CHANGES_MAX, REPAIRS_AT_ONCE};
use crate::link::empty_body;
use crate::ship::{Change, ChangeKind, ShipOutcome};
use crate::site::SiteError;
use crate::site::calls::{Batch, Entries, Item, RemovalItem};
use crate::site::delivery::LastChange;

/// A version whose present state must go to the destination.
pub(super) struct Resend {
    pub(super) name: VersionName,
    pub(super) event: FeedEvent,
    /// Size in bytes.
    pub(super) size: u64,
    /// The sequence number in the version's set-aside row, if it has one.
    pub(super) set_aside: Option<u64>,
}

impl Resend {
    fn of(finding: &Finding) -> Self {
        let kind = if let Judgement::Differs(kind, _) = finding.verdict { Some(kind) } else { finding.doubted };
        let event = match kind {
            Some(DifferenceKind::Missing) => FeedEvent::Published,
            Some(DifferenceKind::NotRemoved) => FeedEvent::Removed,
            _ => FeedEvent::Changed,
        };
        let set_aside = match finding.delivery {
            LastChange::Failed { sequence, .. } => Some(sequence),
            LastChange::Ahead | LastChange::SetAside | LastChange::Passed => None,
        };
        Self { name: finding.candidate.name.clone(), event, size: finding.candidate.size, set_aside }
    }

    fn change(&self) -> Change {
        let kind = if self.event == FeedEvent::Published { ChangeKind::Created } else { ChangeKind::Changed };
        Change { key: self.name.key.clone(), order: self.name.order, kind, undelivered: None }
    }
}

impl Comparison {
    /// Applies the remedy of each finding, and records in the finding whether that has helped.
    pub(super) async fn repair(&self, findings: &mut [Finding]) -> Result<(), SiteError> {
        let (mut to_ship, mut to_fetch) = (Vec::new(), Vec::new());
        for finding in findings {
            match finding.verdict {
                Judgement::Differs(_, Remedy::Ship)
                    if self.retries_failures || finding.delivery == LastChange::Passed =>
                {
                    to_ship.push(finding);
                }
                Judgement::InFlight if finding.doubted.is_some() => to_ship.push(finding),
                Judgement::Differs(_, Remedy::FetchBack) => to_fetch.push(finding),
                Judgement::Differs(_, Remedy::RemoveReplica) => self.remove_replica(&finding.candidate.name).await?,
                Judgement::Differs(_, Remedy::Ship | Remedy::Keep) | Judgement::Same | Judgement::InFlight => {}
                Judgement::KeptLocal(_) | Judgement::ExpiredAtSource { .. } => {}
            }
        }
        if self.doubt.is_some() {
            to_ship.drain(..).for_each(|finding| finding.reason.clone_from(&self.doubt));
        }
        let shipments: Vec<_> = to_ship.iter().map(|finding| Resend::of(finding)).collect();
        let mut outcomes = self.deliver(&shipments).await?;
        let fetches: Vec<_> = to_fetch.iter().map(|lost| self.shipper.fetch_back(&lost.candidate.name)).collect();
        outcomes.extend(stream::iter(fetches).buffered(REPAIRS_AT_ONCE).try_collect::<Vec<_>>().await?);

        let mut unproven = Vec::new();
        for (finding, outcome) in to_ship.into_iter().chain(to_fetch).zip(outcomes) {
            finding.reason = None;
            match (outcome, finding.verdict) {
                (ShipOutcome::Refused(failure), verdict) => {
                    finding.reason = Some(failure.to_string());
                    finding.verdict = finding.doubted.map_or(verdict, |kind| Judgement::Differs(kind, Remedy::Ship));
                }
                (_, Judgement::InFlight) => {}
                (ShipOutcome::Delivered { .. }, Judgement::Differs(DifferenceKind::Missing, _)) => {
                    finding.is_repaired = true
                }
                // The destination acknowledges a merge even if the merge changed nothing, so compare the version again.
                _ => unproven.push(finding),
            }
        }
        let again = self.look(unproven.iter().map(|finding| finding.candidate.clone()).collect()).await?;
        for (finding, again) in unproven.into_iter().zip(again) {
            finding.is_repaired = !matches!(again.verdict, Judgement::Differs(kind, _) if kind.is_unequal());
        }
        Ok(())
    }

    /// Ships versions, and returns their outcomes in the same order. A version that the destination refuses is set
    /// aside, so that the replicator tries it again.
    pub(super) async fn deliver(&self, shipments: &[Resend]) -> Result<Vec<ShipOutcome>, SiteError> {
        let changes: Vec<_> = shipments.iter().map(Resend::change).collect();
        let batches: Vec<_> = changes.chunks(BATCH_CHANGES_MAX).map(|batch| self.shipper.ship(batch)).collect();
        let mut outcomes: Vec<ShipOutcome> = stream::iter(batches).buffered(REPAIRS_AT_ONCE).try_concat().await?;
        let large = changes.iter().zip(&mut outcomes).filter(|(_, outcome)| matches!(outcome, ShipOutcome::TooLarge));
        let large: Vec<_> = large.map(|(change, outcome)| self.ship_large(change, outcome)).collect();
        stream::iter(large).buffer_unordered(REPAIRS_AT_ONCE).try_collect::<()>().await?;
        self.update_set_aside(shipments, &outcomes).await?;
        Ok(outcomes)
    }

    async fn ship_large(&self, change: &Change, outcome: &mut ShipOutcome) -> Result<(), SiteError> {
        *outcome = self.shipper.ship_large(change).await?;
        Ok(())
    }

    async fn update_set_aside(&self, shipments: &[Resend], outcomes: &[ShipOutcome]) -> Result<(), SiteError> {
        let (replication, bucket) = (self.replication(), self.shipper.source.view.id);
        let (client, now) = (replication.metadata(), replication.context.clock.wall());
        let mut commands: BTreeMap<ShardId, AdvanceReader> = BTreeMap::new();
        for (shipment, outcome) in shipments.iter().zip(outcomes) {
            let VersionName { key, order } = shipment.name.clone();
            let shard = client.shard_of(Route::Key(bucket, key.as_bytes()), deadline(replication)).await?;
            match (outcome, shipment.set_aside) {
                (ShipOutcome::Refused(failure), None) => {
                    let (event, size) = (shipment.event, shipment.size);
                    let reason = SetAsideReason::Failed(failure.to_string());
                    let row = SetAsideRow { event, time: now, size, reason, attempts: 1, ..SetAsideRow::default() };
                    commands.entry(shard).or_default().set_aside.push(SetAsideChange { key, order, row });
                }
                (ShipOutcome::Delivered { .. }, Some(sequence)) => {
                    commands.entry(shard).or_default().cleared.push(ClearedChange { key, order, sequence });
                }
                _ => {}
            }
        }
        for (shard, command) in commands {
            let command = AdvanceReader { bucket, reader: self.shipper.route.reader, ..command };
            client.advance_reader(shard, command, deadline(replication)).await?;
        }
        Ok(())
    }

    /// Removes a replica although the source has no removal row for it. This is wrong on purpose: it runs only when a
    /// test switches on the bug `ResyncRemovesUnsent`.
    async fn remove_replica(&self, name: &VersionName) -> Result<(), SiteError> {
        let items =
            Entries(vec![Item::Removal(Box::new(RemovalItem { name: name.clone(), ..RemovalItem::default() }))]);
        let (epoch, sent) = (self.shipper.epoch, self.replication().context.clock.wall());
        self.counterpart.deliver(Batch { epoch, sent, items, ..Batch::default() }, empty_body()).await.map(drop)
    }
}
