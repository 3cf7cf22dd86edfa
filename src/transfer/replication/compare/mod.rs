//! Compares a bucket with its replicas in one destination, and repairs the destination.
//!
//! The same code serves the commands `replication verify` and `replication resync`, the backfill of old versions, and
//! the repair after a loss. A comparison runs at the source, in steps of a few seconds:
//!
//! 1. Both sides compute digests of the same ranges of versions (`scan.rs`).
//! 2. Where the digests differ, both sides list their versions. A version is a *candidate* if only one side lists it,
//!    or if its two fingerprints (hashes of its metadata) differ.
//! 3. Both buckets may change all the time, so each candidate is looked at again (`look.rs`) and judged (`verdict.rs`).
//! 4. With the option `repair`, the comparison ships the versions that the destination needs (`repair.rs`).
//! 5. With the option `deep`, both sides read their bodies (`bodies.rs`).
//!
//! # Invariants
//! A comparison never restores a version that has a removal row on either side. It removes a replica only if the source
//! has a removal row for it. A change that the replicator has not delivered yet is reported as a difference only if
//! the destination refuses it. A finding about bodies stays until a deep comparison has read all bodies again.
//!
//! # Cancel safety
//! Every step can be cancelled and repeated. A [`Progress`] always has the results for exactly the versions before its
//! cursor.
//!
//! # Not here
//! Digests and fingerprints (`cairn-catalog`), and the choice of when to compare ([`crate::replicator`]).

mod background;
mod bodies;
mod janitor;
mod look;
mod manifests;
mod originals;
mod remote;
mod removals;
mod repair;
mod scan;
mod tally;
mod verdict;

use std::num::NonZeroU64;

use cairn_catalog::command::{ComparisonNote, NoteComparison};
use cairn_catalog::format::LEFT_OUT_FILTER_FORMAT;
use cairn_catalog::query::{ListedReader, VersionCursor, VersionFilter};
use cairn_catalog::rows::{BucketAddress, Findings};
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ShardId, UnixMillis};
use serde::{Deserialize, Serialize};

pub use self::background::{is_due, mend_route};
pub use self::janitor::{JanitorJob, run_janitor};
pub use self::manifests::Manifests;
pub use self::originals::{LostOriginals, count_lost_originals};
pub use self::removals::compare_replicas;
use self::scan::{Candidate, Stretch};
pub use self::tally::{Difference, Tally};
pub use self::verdict::DifferenceKind;
use self::verdict::Loss;
use crate::Replication;
use crate::coverage::count_skipped_replicas;
use crate::limits::{COMPARED_BYTES_AT_ONCE, COMPARED_VERSIONS_AT_ONCE, COMPARISON_STEP, SITE_CATALOG_WAIT_MAX};
use crate::ship::Shipper;
use crate::site::{Counterpart, SiteError, delivery};
use crate::throttle::{Rates, Throttle};

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ComparisonOptions {
    /// Whether both sides also read and compare the bodies.
    pub deep: bool,
    /// Whether the comparison also repairs the differences that it finds.
    pub repair: bool,
    /// Whether a repair treats every replica that the source knows nothing of as lost, and copies it to the source.
    #[serde(default)]
    pub fetch_back: bool,
}

/// How far a comparison has got. The default is the start. Another process can go on from it.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Default, Debug)]
#[serde(default)]
pub struct Progress {
    /// The versions before this cursor have been compared.
    cursor: Vec<u8>,
    /// The comparison covers every change before this time, in milliseconds since 1970.
    covers_until: Option<u64>,
    /// The destination's id when the comparison began.
    destination: Option<u64>,
    /// Whether every step so far has read the bodies. Release 0.1.0 drops this field along with the count of the
    /// different bodies.
    has_read_bodies: bool,
    pub is_done: bool,
    pub tally: Tally,
}

impl Progress {
    fn cursor(&self) -> VersionCursor {
        VersionCursor { raw: self.cursor.clone().into() }
    }

    fn pass(&mut self, cursor: &VersionCursor, versions: u64, skipped_replicas: Option<u64>) {
        let skipped = self.tally.skipped_replicas.zip(skipped_replicas);
        self.tally.skipped_replicas = skipped.map(|(before, more)| before.saturating_add(more));
        self.cursor = cursor.raw.to_vec();
        self.tally.versions = self.tally.versions.saturating_add(versions);
    }
}

/// The counts that a comparison stores in the reader. `None` leaves a stored count as it is.
#[derive(Clone, Copy, Default)]
struct Counts {
    different_bodies: Option<u64>,
    skipped_replicas: Option<u64>,
}

/// Compares a bucket with one destination, under one version of the bucket's configuration.
pub struct Comparison {
    shipper: Shipper,
    counterpart: Counterpart,
    options: ComparisonOptions,
    /// Whether this cluster may have lost versions in a recovery of its metadata.
    is_recovered: bool,
    /// Whether the background comparison after that recovery is still unfinished.
    is_recovering: bool,
    loss: Loss,
    /// Whether a repair also resends the changes that the replicator has set aside as failed.
    retries_failures: bool,
    /// Whether a repair may replace a body that the source cannot read by the destination's copy.
    may_fetch_bodies: bool,
    /// The doubt for which the changes at the destination wait. The repair then only fetches lost versions back.
    doubt: Option<String>,
}

impl Comparison {
    /// Prepares a comparison for an administrator. Returns `None` if `source` has no rule for `destination`.
    #[boxed]
    pub async fn start(
        replication: &Replication,
        source: &BucketAddress,
        destination: &BucketAddress,
        options: ComparisonOptions,
    ) -> Result<Option<Self>, SiteError> {
        let Some(source) = replication.bucket(source).await? else { return Ok(None) };
        let Some(route) = source.route_to(destination).cloned() else { return Ok(None) };
        let throttle = Throttle::unlimited(replication.context.clock.clone());
        if let Some(remote) = route.remote() {
            throttle.set(replication.remotes.get(remote).await?.row.rates(), 1);
        }
        let (mut epoch, mut is_recovered, mut is_recovering) = (0, false, false);
        if options.repair {
            let roster = replication.metadata().replicators(deadline(replication)).await?;
            if let Some(region) = replication.regions.find(destination.cluster).await? {
                let bytes_per_second = region.bytes_per_second.and_then(NonZeroU64::new);
                let requests_per_second = region.requests_per_second.and_then(NonZeroU64::new);
                throttle.set(Rates { bytes_per_second, requests_per_second }, roster.members.len() + 1);
            }
            epoch = roster.epoch;
            let mark = replication.metadata().recovery_mark(deadline(replication)).await?;
            is_recovered = mark != 0;
            if is_recovered {
                let mut readers = replication.metadata().readers_of(source.view.id, deadline(replication)).await?;
                readers.retain(|(_, reader)| reader.id == route.reader);
                is_recovering = readers.iter().any(|(_, reader)| background::has_lost_versions(&reader.row, mark));
            }
        }
        let doubt = if options.repair { doubt_about(replication, destination).await? } else { None };
        let counterpart = replication.counterpart(&source, destination);
        let shipper = Shipper { replication: replication.clone(), source, route, epoch, throttle };
        Ok(Some(Self {
            shipper,
            counterpart,
            options,
            is_recovered,
            is_recovering,
            loss: Loss::None,
            retries_failures: true,
            may_fetch_bodies: true,
            doubt,
        }))
    }

    /// Forbids the repair to fetch back (copy to the source) versions that only the destination has. A fetched version
    /// becomes an original in this bucket, with whatever owner and ACL the destination reports. So a request that comes
    /// from the destination must never cause such a fetch. It may have a lost body replaced, but only if this bucket
    /// accepts the destination as a source anyway.
    pub fn never_fetch_back(&mut self) {
        (self.is_recovered, self.options.fetch_back) = (false, false);
        self.may_fetch_bodies = self.shipper.source.sources().accepts(&self.shipper.route.destination);
    }

    pub fn is_paused(&self) -> bool {
        self.shipper.route.paused
    }

    /// Continues the comparison for a few seconds. The last step records the result in the reader.
    ///
    /// After an error, the comparison can go on from `progress`.
    #[boxed]
    pub async fn step(&self, progress: &mut Progress) -> Result<(), SiteError> {
        if progress.cursor.is_empty() {
            (progress.has_read_bodies, progress.tally.skipped_replicas) = (true, Some(0));
        }
        progress.has_read_bodies &= self.options.deep;
        let covers_until = match progress.covers_until {
            Some(time) => time,
            None => *progress.covers_until.insert(self.delivered_until().await?.0),
        };
        let destination = match progress.destination {
            Some(id) => BucketId(id),
            None => BucketId(*progress.destination.insert(self.destination_id().await?.0)),
        };
        let mut next = progress.clone();
        let compared = self.compare_some(&mut next).await;
        self.note_different_bodies(next.tally.different_bodies).await?;
        compared?;
        next.tally.left_out = self.count_left_out(progress, &next.cursor()).await?;
        *progress = next;
        if !progress.cursor().is_end() {
            return Ok(());
        }
        let (readers, differs) = (self.readers().await?, progress.tally.lasting > 0);
        let must_fetch_back = differs && readers.iter().any(|(_, reader)| reader.row.findings.must_fetch_back);
        let different_bodies = progress.has_read_bodies.then_some(progress.tally.different_bodies);
        if different_bodies.is_none() {
            progress.tally.unread_different_bodies = known_different_bodies(&readers);
        }
        let counts = Counts { different_bodies, skipped_replicas: progress.tally.skipped_replicas };
        self.note_findings(&readers, Findings { destination, differs, must_fetch_back }, counts).await?;
        // While a gap is open, a version in flight can lack a change that is older than `covers_until`.
        let is_in_doubt = progress.tally.in_flight > 0 && readers.iter().any(|(_, reader)| reader.row.gap.is_some());
        if progress.tally.unequal == 0 && !is_in_doubt {
            self.note(&readers, ComparisonNote::ProvenEqual(UnixMillis(covers_until))).await?;
        }
        progress.is_done = true;
        Ok(())
    }

    /// Returns the number of own versions before `end` that no rule selects. Returns `None` if a part of them was not
    /// counted, for example because a process of release 0.1.0 has passed `before` on.
    async fn count_left_out(&self, before: &Progress, end: &VersionCursor) -> Result<Option<u64>, SiteError> {
        let (Shipper { replication, source, route, .. }, from) = (&self.shipper, before.cursor());
        let so_far = if from == VersionCursor::start() { Some(0) } else { before.tally.left_out };
        let Some(so_far) = so_far.filter(|_| from < *end) else { return Ok(so_far) };
        if replication.metadata().format(ShardId::ROOT, deadline(replication)).await?.format < LEFT_OUT_FILTER_FORMAT {
            return Ok(None);
        }
        let filter = VersionFilter::LeftOut(route.selection.clone());
        let ranges = replication.objects.digest_ranges(&source.view, &filter, &from, std::slice::from_ref(end)).await?;
        Ok(Some(ranges.iter().map(|range| range.versions).fold(so_far, u64::saturating_add)))
    }

    /// Records different bodies as soon as they are found. A deep comparison takes long, and might never be finished.
    async fn note_different_bodies(&self, found: u64) -> Result<(), SiteError> {
        if found == 0 {
            return Ok(());
        }
        let mut readers = self.readers().await?;
        readers.retain(|(_, reader)| reader.row.different_bodies < found);
        for reader in readers {
            let findings = Findings { differs: true, ..reader.1.row.findings };
            self.note_findings(&[reader], findings, Counts { different_bodies: Some(found), ..Counts::default() })
                .await?;
        }
        Ok(())
    }

    /// Returns the destination's id in its own cluster; 0 if the bucket does not exist.
    async fn destination_id(&self) -> Result<BucketId, SiteError> {
        Ok(self.replication().destination_id(&self.shipper.route.destination).await?.unwrap_or_default())
    }

    /// Returns the time of the oldest change in flight, or the present time if there is none.
    async fn delivered_until(&self) -> Result<UnixMillis, SiteError> {
        let now = self.replication().context.clock.wall();
        Ok(self.readers().await?.iter().filter_map(|(_, reader)| reader.lag.oldest).fold(now, UnixMillis::min))
    }

    async fn compare_some(&self, progress: &mut Progress) -> Result<(), SiteError> {
        if self.shipper.route.remote().is_some() {
            return self.compare_with_remote(progress).await;
        }
        let stretches = match self.options.deep {
            true => vec![Stretch::Unknown { end: VersionCursor::end() }],
            false => self.scan(progress.cursor()).await?,
        };
        let clock = &self.replication().context.clock;
        let time_is_up = clock.now() + COMPARISON_STEP;
        for stretch in stretches {
            match stretch {
                Stretch::Equal { end, versions, skipped_replicas } => progress.pass(&end, versions, skipped_replicas),
                Stretch::Unknown { end } => {
                    while progress.cursor() < end {
                        self.examine_page(progress, &end).await?;
                        if clock.now() >= time_is_up {
                            return Ok(());
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Examines one page of the versions between the cursor and `end`, and moves the cursor past that page.
    async fn examine_page(&self, progress: &mut Progress, end: &VersionCursor) -> Result<(), SiteError> {
        let (listed, mut next) = self.list(progress.cursor()..end.clone()).await?;
        let hidden = removals::hidden_versions(&listed);
        let (mut candidates, mut bytes, mut versions) = (Vec::<Candidate>::new(), 0u64, 0);
        for entry in &listed {
            if candidates.len() >= COMPARED_VERSIONS_AT_ONCE || bytes >= COMPARED_BYTES_AT_ONCE {
                next = VersionCursor::before(&entry.name.key, entry.name.order);
                break;
            }
            versions += u64::from(entry.is_at_source);
            if !entry.is_alike || (self.options.deep && !entry.is_marker) {
                // Sizes count only if bodies are read or shipped, that is, with `deep` or `repair`.
                bytes = bytes.saturating_add(if self.options == ComparisonOptions::default() { 0 } else { entry.size });
                candidates.push(entry.clone());
            }
        }
        let mut findings = self.look_twice(candidates).await?;
        self.keep_covering_markers(&mut findings, listed, &next).await?;
        let Shipper { replication, source, route, .. } = &self.shipper;
        let skipped = count_skipped_replicas(replication, source, route, progress.cursor()..next.clone(), None).await?;
        if self.options.repair {
            self.repair(&mut findings).await?;
            if self.doubt.is_none() {
                self.send_missing_notices(&findings).await?;
            }
        }
        self.find_changed_latest(&mut findings, &hidden, &progress.cursor()).await?;
        if self.options.deep {
            for finding in &findings {
                Manifests::add(&mut progress.tally.manifests, finding.manifest.as_ref());
            }
            let bodies = self.compare_bodies(&findings).await?;
            findings.extend(bodies);
        }
        findings.into_iter().for_each(|finding| progress.tally.count(finding));
        progress.pass(&next, versions, skipped.exact());
        Ok(())
    }

    fn replication(&self) -> &Replication {
        &self.shipper.replication
    }

    /// Waits until the region's rate limits allow another request, then returns the destination.
    async fn other_side(&self) -> &Counterpart {
        self.shipper.throttle.admit(0).await;
        &self.counterpart
    }

    fn filter(&self) -> VersionFilter {
        self.shipper.route.filter()
    }

    /// Returns the route's reader in each shard of the bucket.
    async fn readers(&self) -> Result<Vec<(ShardId, ListedReader)>, SiteError> {
        let Shipper { replication, source, route, .. } = &self.shipper;
        delivery::readers(replication.metadata(), source.view.id, route.reader, deadline(replication)).await
    }

    /// Records `note` in each of `readers`, unless the reader got a new gap after its row was fetched. A *gap* means
    /// that the feed lacks changes which the destination needs.
    async fn note(&self, readers: &[(ShardId, ListedReader)], note: ComparisonNote) -> Result<(), SiteError> {
        self.send_note(readers, NoteComparison { note, ..NoteComparison::default() }).await
    }

    /// Records findings in each of `readers`. Also records the counts, if the cluster's format has room for them.
    async fn note_findings(
        &self,
        readers: &[(ShardId, ListedReader)],
        findings: Findings,
        counts: Counts,
    ) -> Result<(), SiteError> {
        let Counts { different_bodies, skipped_replicas } =
            if self.replication().has_second_copy_format().await? { counts } else { Counts::default() };
        let note = ComparisonNote::Found(findings);
        self.send_note(readers, NoteComparison { note, different_bodies, skipped_replicas, ..Default::default() }).await
    }

    async fn send_note(&self, readers: &[(ShardId, ListedReader)], note: NoteComparison) -> Result<(), SiteError> {
        for (shard, reader) in readers {
            let (bucket, gap) = (reader.bucket, reader.row.gap_id());
            let command = NoteComparison { bucket, reader: reader.id, gap, ..note.clone() };
            self.replication().metadata().note_comparison(*shard, command, deadline(self.replication())).await?;
        }
        Ok(())
    }
}

/// Returns the number of different bodies that deep comparisons have recorded. Each shard of the bucket stores the
/// number for the whole bucket.
fn known_different_bodies(readers: &[(ShardId, ListedReader)]) -> u64 {
    readers.iter().map(|(_, reader)| reader.row.different_bodies).max().unwrap_or(0)
}

/// Returns the doubt for which changes at `destination` wait, if there is one.
async fn doubt_about(replication: &Replication, destination: &BucketAddress) -> Result<Option<String>, SiteError> {
    match replication.sites.require_no_doubt(destination).await {
        Err(SiteError::Waits(doubt)) => Ok(Some(doubt)),
        checked => checked.map(|()| None),
    }
}

/// Returns the deadline of a call to the catalog that begins now.
fn deadline(replication: &Replication) -> Instant {
    replication.context.clock.now() + SITE_CATALOG_WAIT_MAX
}

#[cfg(test)]
mod tests;
