//! Learns the size of a write-back's source from its listing.

use cairn_remotes::{Fault, ListQuery, Listed, ObjectName, Provenance, Versions, Volume};
use cairn_runtime::boxed;
use futures::future::try_join_all;

use super::count::{Census, DeleteCount};
use super::gate::is_temporary;
use crate::limits::{
    CENSUS_HEADS_MAX, CENSUS_PAGES_MAX, OWN_COPY_COUNTS_AFTER, REMOTE_CLOCK_ERROR_MS, REMOTE_KEYS_PER_BATCH,
};
use crate::remote::Outbound;
use crate::remote::setup::identity_of;
use crate::remote::survey::read_failed;
use crate::site::SiteError;

impl Outbound {
    /// Lists more of the source, until it is large enough for the deletes `more`. Another task may be doing that.
    #[boxed]
    pub(super) async fn extend_census(&self, more: Volume) -> Result<DeleteCount, SiteError> {
        let turn = self.brake.locks.census.try_lock();
        let count = self.change_count(&|_| {}).await?;
        let Ok(_turn) = turn else { return Ok(count) };
        let mut census = count.census.clone();
        if census == Census::default() {
            census.volume = count.sent;
        }
        let prefix = self.shipper.route.write_back.as_ref().map_or("", |back| &back.remote_prefix);
        let versions = if self.keeps_history { Versions::All } else { Versions::Current };
        let query = ListQuery { prefix, after: &count.census.after, versions, ..ListQuery::default() };
        let mut cursor = None;
        let mut heads_left = CENSUS_HEADS_MAX;
        for _ in 0..CENSUS_PAGES_MAX {
            if census.is_complete || !count.loss_with(more).is_large_deletion_of(census.volume) {
                break;
            }
            let page = self.remote(0).await.list(query, cursor).await.map_err(|error| read_failed(&error))?;
            census.after = page.entries.last().map_or(census.after, |last| last.key.clone());
            census.is_complete = page.next.is_none();
            census.volume = census.volume.plus(volume_of(&self.lasting(page.entries, &mut heads_left).await?));
            cursor = page.next;
        }
        let store = |newest: &mut DeleteCount| {
            if newest.census == count.census {
                newest.census.clone_from(&census);
            }
        };
        self.change_count(&store).await
    }

    /// Leaves the temporary objects out, or a trial's many files would make the loss of all originals look small. Only a
    /// HEAD tells them from other recent objects. Beyond `heads_left` none of these counts, which holds too early.
    async fn lasting(&self, listed: Vec<Listed>, heads_left: &mut usize) -> Result<Vec<Listed>, SiteError> {
        let rule_added = self.shipper.route.added.unwrap_or_default();
        let is_recent = |version: &Listed| {
            let stored = self.own_time(version.modified);
            stored.0 + REMOTE_CLOCK_ERROR_MS >= rule_added.0 && self.now().since(stored) < OWN_COPY_COUNTS_AFTER
        };
        let mut counts: Vec<_> = listed.iter().map(|version| version.is_marker || !is_recent(version)).collect();
        let asked: Vec<_> = (0..listed.len()).filter(|at| !counts[*at]).take(*heads_left).collect();
        *heads_left -= asked.len();
        for group in asked.chunks(REMOTE_KEYS_PER_BATCH) {
            let heads: Vec<_> = group.iter().map(|at| self.is_lasting(&listed[*at])).collect();
            for (at, is_lasting) in group.iter().zip(try_join_all(heads).await?) {
                counts[*at] = is_lasting;
            }
        }
        Ok(listed.into_iter().zip(counts).filter_map(|(version, counts)| counts.then_some(version)).collect())
    }

    async fn is_lasting(&self, version: &Listed) -> Result<bool, SiteError> {
        let Ok(key) = str::from_utf8(&version.key) else { return Ok(true) };
        let name = ObjectName { key, version_id: version.version_id.as_deref() };
        let head = match self.remote(0).await.head(name).await {
            Ok(head) => head,
            Err(error) if matches!(error.fault(), Fault::Missing | Fault::Refused) => return Ok(false),
            Err(error) => return Err(read_failed(&error)),
        };
        let bucket = identity_of(&self.shipper.source);
        Ok(!Provenance::of_copy(&version.key, &head).is_some_and(|of| is_temporary(&of, bucket, self.now())))
    }
}

fn volume_of(listed: &[Listed]) -> Volume {
    let keys = listed.chunk_by(|one, other| one.key == other.key).filter(|versions| !versions[0].is_marker).count();
    let objects = listed.iter().filter(|version| !version.is_marker);
    let sizes = objects.map(|object| Volume { keys: 0, versions: 1, bytes: object.size });
    sizes.fold(Volume { keys: keys as u64, ..Volume::default() }, Volume::plus)
}
