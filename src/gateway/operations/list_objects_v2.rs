//! `GET /bucket?list-type=2`: lists objects.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{ListObjectsV2, ListObjectsV2Output};
use cairn_s3::response::ListEntry;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::listed_metadata::{ListedObject, add_metadata};
use crate::steps::listed_segments::join_dynamic;
use crate::steps::listing;

impl Serve for ListObjectsV2 {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucket)],
            served_in: ServedIn::AnyRegion,
            freshness: listing::freshness(self.max_keys),
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let query = listing::request(&self.scope, listing::position(self.position()), self.max_keys);
        let page = if self.scope.with_content_type {
            retry_on_change!(bucket, bucket.list_typed_objects(query.clone()))?
        } else {
            retry_on_change!(bucket, bucket.list_objects(query.clone()))?
        };
        let mut is_truncated = page.next.is_some();
        let mut resume = page.next.as_ref().and_then(listing::page_start);
        let owners = if self.fetch_owner { Some(listing::owners_of(exchange, &page).await) } else { None };
        let mut entries = listing::object_entries(page, &self.scope, owners.as_ref(), bucket);
        if self.with_metadata && add_metadata(exchange, &self.bucket, &mut entries, object_of).await? {
            (is_truncated, resume) = (true, None);
        }
        if !self.scope.with_content_type && join_dynamic(bucket, &mut entries, object_of).await? {
            (is_truncated, resume) = (true, None);
        }
        Ok(ListObjectsV2Output { request: self, entries, is_truncated, resume }.into())
    }
}

pub(super) fn object_of(entry: &mut ListEntry) -> Option<ListedObject<'_>> {
    match entry {
        ListEntry::Object(object) => Some((object, None)),
        ListEntry::CommonPrefix(_) => None,
    }
}
