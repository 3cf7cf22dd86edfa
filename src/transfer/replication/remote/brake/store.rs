//! Keeps the counts of a bucket's write-back rules in a job place, which goes with the bucket.

use cairn_catalog::command::PutJobPlace;
use cairn_catalog::query::ListJobPlaces;
use cairn_catalog::reply::Refusal;
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record};

use super::count::DeleteCount;
use crate::Replication;
use crate::limits::DELETE_COUNT_ATTEMPTS_MAX;
use crate::rules::ReplicationRoute;
use crate::site::{LocalBucket, SiteError};

const JOB: &str = "write-back";

record! {
    pub struct DeleteCounts {
        /// At most one for each write-back rule of the bucket.
        1 => pub rules: Vec<DeleteCount>,
    }
}

/// The place of one rule's count.
#[derive(Clone, Copy)]
pub(super) struct CountStore<'a> {
    pub(super) replication: &'a Replication,
    pub(super) bucket: &'a LocalBucket,
    pub(super) route: &'a ReplicationRoute,
}

impl CountStore<'_> {
    #[boxed]
    pub(super) async fn read(&self) -> Result<DeleteCount, SiteError> {
        Ok(self.take_own(&mut self.read_all().await?.0))
    }

    /// Applies `edit` to the newest count, and returns the result.
    #[boxed]
    pub(super) async fn change(&self, edit: &(dyn Fn(&mut DeleteCount) + Sync)) -> Result<DeleteCount, SiteError> {
        for _ in 0..DELETE_COUNT_ATTEMPTS_MAX {
            let (mut counts, expected) = self.read_all().await?;
            let before = self.take_own(&mut counts);
            let mut count = before.clone();
            edit(&mut count);
            if count == before {
                return Ok(count);
            }
            counts.rules.retain(|other| self.bucket.routes.iter().any(|route| route.reader == other.reader));
            counts.rules.push(count.clone());
            let bucket = self.bucket.view.id;
            let put =
                PutJobPlace { job: JOB.to_owned(), bucket, expected, place: counts.encode(), ..Default::default() };
            match self.replication.session().submit(Route::ROOT, put, self.replication.deadline()).await {
                Ok(_) => return Ok(count),
                Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(SiteError::Unavailable("the count of the write-back's deletes keeps changing".to_owned()))
    }

    /// Also returns the version of the place. An unreadable place is an error, because it may hold an order to drop.
    async fn read_all(&self) -> Result<(DeleteCounts, u64), SiteError> {
        let query = ListJobPlaces { job: JOB.to_owned(), bucket: self.bucket.view.id };
        let found = self.replication.metadata().query(Route::ROOT, query, self.replication.deadline()).await?;
        let Some((_, row)) = found.places.into_iter().next() else { return Ok((DeleteCounts::default(), 0)) };
        Ok((DeleteCounts::decode(row.place).map_err(|error| SiteError::unavailable(&error))?, row.version))
    }

    /// Also removes the count of an earlier rule for the same destination.
    fn take_own(&self, counts: &mut DeleteCounts) -> DeleteCount {
        let fresh = DeleteCount { reader: self.route.reader, rule_added: self.route.added, ..DeleteCount::default() };
        let stored = counts.rules.extract_if(.., |count| count.reader == fresh.reader).last();
        stored.filter(|stored| stored.rule_added == fresh.rule_added).unwrap_or(fresh)
    }
}

/// Returns the time up to which the operator has dropped the deletes of a rule; 0 if that has never happened.
#[boxed]
pub(crate) async fn last_drop(
    replication: &Replication,
    bucket: &LocalBucket,
    route: &ReplicationRoute,
) -> Result<UnixMillis, SiteError> {
    if route.write_back.is_none() {
        return Ok(UnixMillis::default());
    }
    Ok(CountStore { replication, bucket, route }.read().await?.on_deletes.drop)
}
