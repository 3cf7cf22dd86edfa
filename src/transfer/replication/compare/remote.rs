//! Compares a bucket with a remote, which computes no digests. The bucket's own versions and removal rows lead the way,
//! so a key that only the remote has is never touched.
//!
//! A repair sets the differing versions aside, and the replicator of their lane sends them. So each key has one writer.
//! The source of a migration has clients of its own, so the background only reports its differences.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::{AdvanceReader, SetAsideChange};
use cairn_catalog::limits::SET_ASIDE_PER_COMMAND_MAX;
use cairn_catalog::query::{Exported, VersionCursor};
use cairn_catalog::rows::{FeedEvent, GapCause, SetAsideReason, SetAsideRow, VersionName, VersionRow};
use cairn_metadata::Route;
use cairn_runtime::boxed;
use cairn_types::ObjectKey;
use futures::{StreamExt, TryStreamExt, stream};

use super::look::Finding;
use super::scan::Candidate;
use super::verdict::{Judgement, Loss, Remedy};
use super::{Comparison, DifferenceKind, Manifests, Progress, deadline};
use crate::coverage::count_skipped_replicas;
use crate::limits::{
    BATCH_CHANGES_MAX, COMPARED_BYTES_AT_ONCE, COMPARISON_STEP, NEWS_PAUSE, REMOTE_KEYS_PER_BATCH,
    REMOTE_REPAIR_WAIT_MAX, REMOTE_REPAIRS_WAITING_MAX,
};
use crate::remote::{Cure, Deviation, Examined, Listing, Outbound, Queue};
use crate::ship::Shipper;
use crate::site::SiteError;
use crate::site::delivery::{Cursors, LastChange, Tracked};

/// A key of this bucket, as one page shows it.
#[derive(Default)]
struct OwnKey {
    /// The selected versions, newest first.
    versions: Vec<VersionRow>,
    has_removals: bool,
    /// Whether the page ends inside the key.
    is_cut: bool,
}

/// One step of a comparison.
struct RemoteStep<'a> {
    comparison: &'a Comparison,
    outbound: Outbound,
    keys: BTreeMap<ObjectKey, OwnKey>,
}

impl Comparison {
    #[boxed]
    pub(super) async fn compare_with_remote(&self, progress: &mut Progress) -> Result<(), SiteError> {
        let Shipper { replication, source, route, .. } = &self.shipper;
        let (clock, outbound) = (&replication.context.clock, Outbound::open(&self.shipper, Queue::Aside).await?);
        let mut step = RemoteStep { comparison: self, outbound, keys: BTreeMap::new() };
        let end = step.read_page(progress.cursor()).await?;
        let mut listing = Listing::default();
        if let Some(last) = step.keys.keys().next_back().filter(|_| step.is_background()) {
            if step.waiting_repairs().await? >= REMOTE_REPAIRS_WAITING_MAX {
                clock.sleep(COMPARISON_STEP).await;
                return Ok(());
            }
            listing = step.outbound.listing(&progress.cursor(), last).await?;
        }
        let (time_is_up, mut rest) = (clock.now() + COMPARISON_STEP, step.keys.iter().peekable());
        loop {
            let (mut keys, mut bytes) = (Vec::new(), 0);
            while let Some((key, own)) =
                rest.next_if(|_| keys.len() < BATCH_CHANGES_MAX && bytes < COMPARED_BYTES_AT_ONCE)
            {
                bytes +=
                    own.versions.iter().filter(|_| self.options.deep).map(|version| version.facts.size).sum::<u64>();
                keys.push(key);
            }
            let next = keys
                .last()
                .filter(|_| rest.peek().is_some())
                .map_or_else(|| end.clone(), |last| VersionCursor::after_key(last));
            for large in keys.iter().flat_map(|key| &step.keys[*key].versions).filter_map(VersionRow::large) {
                Manifests::add(&mut progress.tally.manifests, Some(&Manifests::of(large, &source.address.name)));
            }
            let examined = step.examine(keys, &listing).await?;
            let findings = step.judge(examined.deviations).await?;
            let skipped =
                count_skipped_replicas(replication, source, route, progress.cursor()..next.clone(), None).await?;
            findings.into_iter().for_each(|finding| progress.tally.count(finding));
            progress.pass(&next, examined.versions, skipped.exact());
            if rest.peek().is_none() || clock.now() >= time_is_up {
                return Ok(());
            }
        }
    }
}

impl RemoteStep<'_> {
    fn is_background(&self) -> bool {
        !self.comparison.retries_failures
    }

    async fn waiting_repairs(&self) -> Result<u64, SiteError> {
        let readers = self.comparison.readers().await?;
        Ok(readers.iter().map(|(_, reader)| reader.row.set_aside.saturating_sub(reader.row.failed)).sum())
    }

    /// Reads the next keys that have something to send. Returns the position after them, which lies between two keys.
    async fn read_page(&mut self, from: VersionCursor) -> Result<VersionCursor, SiteError> {
        let selection = &self.comparison.shipper.route.selection;
        let versions = self.outbound.own_versions(from.clone()..VersionCursor::end()).await?;
        let removals = self.outbound.own_removals(from..versions.next).await?;
        let mut end = removals.next;
        for walked in versions.entries.into_iter().filter(|walked| VersionCursor::before_key(&walked.key) < end) {
            let selected = selection.selects(&walked.key, &walked.row).then_some(walked.row);
            self.keys.entry(walked.key).or_default().versions.extend(selected);
        }
        for removal in removals.entries {
            let travels = self.outbound.sends_removal(&removal.name.key, &removal.row);
            self.keys.entry(removal.name.key).or_default().has_removals |= travels;
        }
        if let Some(mut last) = self.keys.last_entry() {
            let after = VersionCursor::after_key(last.key());
            last.get_mut().is_cut = end < after;
            // The page may also end inside a key of which it shows nothing.
            if end.raw.contains(&0) {
                end = after;
            }
        }
        self.keys.retain(|key, own| {
            selection.covers_key(key) && (own.is_cut || own.has_removals || !own.versions.is_empty())
        });
        Ok(end)
    }

    #[boxed]
    async fn examine(&self, keys: Vec<&ObjectKey>, listing: &Listing) -> Result<Examined, SiteError> {
        let looks: Vec<_> = keys.into_iter().map(|key| self.examine_key(key, listing)).collect();
        let (mut looks, mut all) = (stream::iter(looks).buffered(REMOTE_KEYS_PER_BATCH), Examined::default());
        while let Some(examined) = looks.try_next().await? {
            all.versions += examined.versions;
            all.deviations.extend(examined.deviations);
        }
        Ok(all)
    }

    async fn examine_key(&self, key: &ObjectKey, listing: &Listing) -> Result<Examined, SiteError> {
        let own = &self.keys[key];
        let versions = own.versions.len() as u64;
        let all_missing = |reason: Option<String>| {
            let missing = |version| Deviation::of(key, version, DifferenceKind::Missing, reason.clone());
            Examined { versions, deviations: own.versions.iter().map(missing).collect() }
        };
        // A lost change can leave size and ETag as they were.
        let trusts_listing = self.comparison.loss == Loss::None && !own.has_removals;
        match self.outbound.listed(listing, key).filter(|_| !own.is_cut) {
            Some([]) => Ok(all_missing(None)),
            Some(listed) if trusts_listing && self.outbound.is_evidently_equal(&own.versions, listed) => {
                Ok(Examined { versions, deviations: Vec::new() })
            }
            _ => match self.outbound.examine(key, self.comparison.options.deep).await {
                Err(SiteError::Refused(refusal)) => Ok(all_missing(Some(refusal.to_string()))),
                examined => examined,
            },
        }
    }

    /// Examines the keys of these versions again, and returns the versions that deviate.
    async fn still_deviating(&self, names: &[VersionName]) -> Result<BTreeSet<VersionName>, SiteError> {
        let keys: BTreeSet<_> = names.iter().map(|name| &name.key).collect();
        let again = self.examine(keys.into_iter().collect(), &Listing::default()).await?;
        Ok(again.deviations.into_iter().map(|deviation| deviation.name).collect())
    }

    async fn cursors(&self, names: &[VersionName]) -> Result<Cursors<'_>, SiteError> {
        let Shipper { replication, source, route, .. } = &self.comparison.shipper;
        Cursors::read(&replication.objects, &source.view, route.reader, names, deadline(replication)).await
    }

    /// Tells differences from changes in flight, with reads in the order of `look.rs`, and repairs the differences.
    #[boxed]
    async fn judge(&self, deviations: Vec<Deviation>) -> Result<Vec<Finding>, SiteError> {
        if deviations.is_empty() {
            return Ok(Vec::new());
        }
        let names: Vec<_> = deviations.iter().map(|deviation| deviation.name.clone()).collect();
        let is_backup = self.comparison.shipper.route.write_back.is_none();
        let (only_reports, first_lost) = (!is_backup && self.is_background(), self.first_lost().await?);
        let (cursors, has_loss) = (self.cursors(&names).await?, is_backup && self.comparison.loss != Loss::None);
        let confirmed = if has_loss { names.iter().cloned().collect() } else { self.still_deviating(&names).await? };
        let tracked = cursors.export(deadline(self.comparison.replication())).await?;
        let (mut findings, mut overruled) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for (mut deviation, tracked) in
            deviations.into_iter().zip(tracked).filter(|(found, _)| confirmed.contains(&found.name))
        {
            let mut loss = self.comparison.loss;
            if only_reports && !may_be_lost(&deviation, &tracked, first_lost) {
                (deviation.cure, loss) = (Cure::None, Loss::None);
            }
            let finding = finding_of(&deviation, tracked, loss);
            match (deviation.cure, finding.verdict) {
                (Cure::Replace(id), Judgement::Differs(..)) => {
                    overruled.entry(deviation.name.key).or_default().extend(id)
                }
                (Cure::Overrule, Judgement::Differs(..)) => _ = overruled.entry(deviation.name.key).or_default(),
                _ => {}
            }
            findings.push(finding);
        }
        if self.comparison.options.repair {
            // Somebody may have changed the remote on purpose.
            if is_backup && !self.is_background() {
                for (key, damaged) in &overruled {
                    self.outbound.overrule(key, damaged).await?;
                }
            }
            self.set_aside(&mut findings).await?;
            self.confirm_repairs(&mut findings).await?;
        }
        Ok(findings)
    }

    /// Returns the lowest sequence number that a full feed or full set-aside rows can have dropped.
    async fn first_lost(&self) -> Result<Option<u64>, SiteError> {
        let gaps = self.comparison.readers().await?.into_iter().filter_map(|(_, reader)| reader.row.gap);
        Ok(gaps.filter(|gap| matches!(gap.cause, GapCause::Cut | GapCause::Overflow)).map(|gap| gap.first).min())
    }

    async fn set_aside(&self, findings: &mut [Finding]) -> Result<(), SiteError> {
        let Shipper { replication, source, route, .. } = &self.comparison.shipper;
        let (client, bucket, mut shards) = (replication.metadata(), source.view.id, BTreeMap::<_, Vec<_>>::new());
        for finding in findings {
            let Judgement::Differs(kind, Remedy::Ship) = finding.verdict else { continue };
            let sequence = match finding.delivery {
                LastChange::Failed { .. } if self.is_background() => continue,
                LastChange::Failed { sequence, .. } => sequence,
                LastChange::Ahead | LastChange::SetAside | LastChange::Passed => 0,
            };
            let event = if kind == DifferenceKind::NotRemoved { FeedEvent::Removed } else { FeedEvent::Changed };
            let (time, size) = (replication.context.clock.wall(), finding.candidate.size);
            let row =
                SetAsideRow { event, sequence, time, size, reason: SetAsideReason::Slow, ..SetAsideRow::default() };
            let VersionName { key, order } = finding.candidate.name.clone();
            let shard = client.shard_of(Route::Key(bucket, key.as_bytes()), deadline(replication)).await?;
            shards.entry(shard).or_default().push(SetAsideChange { key, order, row });
            finding.reason.get_or_insert_with(|| "handed to the replicator".to_owned());
        }
        for (shard, changes) in shards {
            for changes in changes.chunks(SET_ASIDE_PER_COMMAND_MAX) {
                let command = AdvanceReader {
                    bucket,
                    reader: route.reader,
                    set_aside: changes.to_vec(),
                    ..AdvanceReader::default()
                };
                client.advance_reader(shard, command, deadline(replication)).await?;
            }
        }
        Ok(())
    }

    /// Marks the findings that are gone. Only an administrator's comparison waits for the replicator.
    #[boxed]
    async fn confirm_repairs(&self, findings: &mut [Finding]) -> Result<(), SiteError> {
        let is_awaited = |finding: &&mut Finding| matches!(finding.verdict, Judgement::Differs(_, remedy) if remedy == Remedy::Keep || !self.is_background());
        let awaited: Vec<_> = findings.iter_mut().filter(is_awaited).collect();
        let names: Vec<_> = awaited.iter().map(|finding| finding.candidate.name.clone()).collect();
        let replication = self.comparison.replication();
        let given_up = replication.context.clock.now() + REMOTE_REPAIR_WAIT_MAX;
        let tracked = loop {
            let tracked = self.cursors(&names).await?.export(deadline(replication)).await?;
            if tracked.iter().all(|one| one.delivery != LastChange::SetAside)
                || replication.context.clock.now() >= given_up
            {
                break tracked;
            }
            replication.context.clock.sleep(NEWS_PAUSE).await;
        };
        let remaining = self.still_deviating(&names).await?;
        for (finding, tracked) in awaited.into_iter().zip(tracked) {
            finding.is_repaired = !remaining.contains(&finding.candidate.name);
            match tracked.delivery {
                LastChange::Failed { reason, .. } => finding.reason = Some(reason),
                LastChange::Passed if matches!(finding.verdict, Judgement::Differs(_, Remedy::Ship)) => {
                    finding.reason = None
                }
                LastChange::Passed | LastChange::Ahead | LastChange::SetAside => {}
            }
        }
        Ok(())
    }
}

/// Returns whether the deviation is a write or a delete that the feed may have dropped.
fn may_be_lost(deviation: &Deviation, tracked: &Tracked, first_lost: Option<u64>) -> bool {
    first_lost.is_some_and(|first| match &tracked.state {
        Exported::Version(version) => {
            deviation.kind == DifferenceKind::Missing && version.row.feed.is_some_and(|mark| mark.sequence >= first)
        }
        Exported::Removed(_) => true,
        Exported::Absent => false,
    })
}

fn finding_of(deviation: &Deviation, Tracked { state, delivery, .. }: Tracked, loss: Loss) -> Finding {
    let Deviation { name, id, size, kind, reason, cure } = deviation.clone();
    let is_at_source = matches!(state, Exported::Version(_));
    let verdict = match &delivery {
        _ if !kind.is_unequal() => Judgement::KeptLocal(kind),
        _ if !is_at_source && kind != DifferenceKind::NotRemoved => Judgement::InFlight,
        _ if matches!(cure, Cure::Replace(Some(_))) || kind == DifferenceKind::DifferentBody => {
            Judgement::Differs(kind, Remedy::Keep)
        }
        LastChange::SetAside => Judgement::InFlight,
        LastChange::Ahead if loss == Loss::None => Judgement::InFlight,
        LastChange::Ahead if cure == Cure::None => Judgement::InFlight,
        LastChange::Ahead | LastChange::Passed if matches!(cure, Cure::Replace(_) | Cure::None) => {
            Judgement::Differs(kind, Remedy::Keep)
        }
        LastChange::Ahead | LastChange::Failed { .. } | LastChange::Passed => Judgement::Differs(kind, Remedy::Ship),
    };
    // The tally takes a reason beside `Remedy::Ship` to mean that the version is set aside.
    let reason = match (&delivery, verdict) {
        (LastChange::Failed { reason, .. }, _) => Some(reason.clone()),
        (_, Judgement::Differs(_, Remedy::Ship)) => None,
        _ => reason,
    };
    let candidate = Candidate { name, id, size, is_marker: false, is_at_source, is_alike: false };
    Finding {
        candidate,
        verdict,
        delivery,
        doubted: None,
        reason,
        is_repaired: false,
        changes_latest: false,
        manifest: None,
    }
}
