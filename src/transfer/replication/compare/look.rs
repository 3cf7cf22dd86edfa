//! Examines the versions that may differ (the candidates) one by one, while both buckets go on changing.
//!
//! The order of the reads matters: first the source's cursors, then the destination, then the source. If the cursors
//! had passed a change, that change was sent before the destination was read. So the destination must show it. The
//! source is read last, so the state read there includes every change that the source has delivered. A change that the
//! cursors had not passed may still be on its way. Such a change is *in flight*, and does not count as a difference.

use cairn_catalog::query::Exported;
use cairn_catalog::rows::VersionName;
use cairn_types::UnixMillis;

use super::scan::Candidate;
use super::verdict::{Evidence, Judgement};
use super::{Comparison, DifferenceKind, Manifests, deadline};
use crate::ship::Shipper;
use crate::site::SiteError;
use crate::site::delivery::{Cursors, LastChange, Tracked};

/// The result for one candidate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Finding {
    pub(super) candidate: Candidate,
    pub(super) verdict: Judgement,
    pub(super) delivery: LastChange,
    /// What the destination lacks, if a repair must send the version although it is in flight.
    pub(super) doubted: Option<DifferenceKind>,
    /// Why the difference exists or remains, if that is known.
    pub(super) reason: Option<String>,
    pub(super) is_repaired: bool,
    /// Whether a removal that stays local makes the two buckets answer a plain GET of the key differently.
    pub(super) changes_latest: bool,
    /// Set if the source's version is the manifest of a large object.
    pub(super) manifest: Option<Manifests>,
}

/// What the destination says about the replicas that its clients have changed or removed.
struct Touched {
    /// The change or removal has not reached the source yet.
    returning: Vec<VersionName>,
    /// The destination's rule keeps the removal local.
    kept_local: Vec<VersionName>,
}

impl Comparison {
    /// Judges the candidates. If the result is `Different` or `RemovedAtSource`, it can be wrong, so the candidate is
    /// judged a second time. For example, just after the destination was read, a client removes the replica, and the
    /// removal reaches the source before the source is read.
    pub(super) async fn look_twice(&self, candidates: Vec<Candidate>) -> Result<Vec<Finding>, SiteError> {
        let mut findings = self.look(candidates).await?;
        let is_doubtful = |finding: &&mut Finding| {
            matches!(
                finding.verdict,
                Judgement::Differs(DifferenceKind::Different | DifferenceKind::RemovedAtSource, _)
            )
        };
        let doubtful: Vec<&mut Finding> = findings.iter_mut().filter(is_doubtful).collect();
        let again = self.look(doubtful.iter().map(|finding| finding.candidate.clone()).collect()).await?;
        doubtful.into_iter().zip(again).for_each(|(finding, again)| *finding = again);
        Ok(findings)
    }

    /// Returns one finding for each candidate, in the same order.
    pub(super) async fn look(&self, candidates: Vec<Candidate>) -> Result<Vec<Finding>, SiteError> {
        if candidates.is_empty() {
            return Ok(Vec::new());
        }
        let Shipper { replication, source, route, .. } = &self.shipper;
        let names: Vec<_> = candidates.iter().map(|candidate| candidate.name.clone()).collect();
        let cursors = Cursors::read(&replication.objects, &source.view, route.reader, &names, deadline(replication));
        let cursors = cursors.await?;
        let replicas = self.other_side().await.export(&names).await?;
        let touched = self.touched(&names, &replicas).await?;
        let own = cursors.export(deadline(replication)).await?;
        let judge = |((candidate, own), destination): ((Candidate, Tracked), Exported)| {
            // Compute the time `since`. From that time on, every removal has left a removal row. The bucket began to
            // write these rows when the rule and its reader were added. A recovery may have lost the reader, which was
            // then added again later. So use the earlier of the two times.
            let added = own.reader_added.min(route.added.unwrap_or(own.reader_added));
            // A recovery can also bring back a deleted rule with its old date. While the rule was gone, removals left
            // no rows.
            let since = if self.options.fetch_back { UnixMillis(0) } else { added.max(own.removal_rows_since) };
            let evidence = Evidence {
                name: &candidate.name,
                selection: &route.selection,
                destination_address: &route.destination,
                source: &own.state,
                destination: &destination,
                is_leaving: own.delivery.is_in_flight(),
                is_returning: touched.returning.contains(&candidate.name),
                is_kept_local: touched.kept_local.contains(&candidate.name),
                recovered_with_removals_since: (self.is_recovered || self.options.fetch_back).then_some(since),
                is_recovering: self.is_recovering,
            };
            let reason = match &own.delivery {
                LastChange::Failed { reason, .. } => Some(reason.clone()),
                LastChange::Ahead | LastChange::SetAside | LastChange::Passed => None,
            };
            let large = match &own.state {
                Exported::Version(version) => version.row.large(),
                Exported::Removed(_) | Exported::Absent => None,
            };
            Finding {
                manifest: large.map(|large| Manifests::of(large, &source.address.name)),
                verdict: evidence.verdict(),
                doubted: evidence.doubted_delivery(self.loss).filter(|_| own.delivery == LastChange::Ahead),
                candidate,
                delivery: own.delivery,
                reason,
                is_repaired: false,
                changes_latest: false,
            }
        };
        Ok(candidates.into_iter().zip(own).zip(replicas).map(judge).collect())
    }

    async fn touched(&self, names: &[VersionName], replicas: &[Exported]) -> Result<Touched, SiteError> {
        let is_touched = |replica: &Exported| match replica {
            Exported::Version(version) => version.row.feed.is_some(),
            Exported::Removed(removal) => removal.sent_by.is_none() && !removal.expired,
            Exported::Absent => false,
        };
        let touched = names.iter().zip(replicas).filter(|(_, replica)| is_touched(replica));
        let touched: Vec<VersionName> = touched.map(|(name, _)| name.clone()).collect();
        let answers = self.counterpart.returning(&touched).await?;
        let named = |flags: Vec<bool>| -> Vec<VersionName> {
            touched.iter().zip(flags).filter(|(_, is_set)| *is_set).map(|(name, _)| name.clone()).collect()
        };
        Ok(Touched { returning: named(answers.held.0), kept_local: named(answers.kept_local.0) })
    }
}
