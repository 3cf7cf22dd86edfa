//! `GET /bucket`: lists objects. This is the older form of `ListObjectsV2`.

use cairn_policy::Action;
use cairn_s3::operation::{ListObjects, ListObjectsOutput};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use super::list_objects_v2::object_of;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::listed_segments::join_dynamic;
use crate::steps::listing;

impl Serve for ListObjects {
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
        let page = retry_on_change!(bucket, bucket.list_objects(query.clone()))?;
        let mut is_truncated = page.next.is_some();
        let owners = listing::owners_of(exchange, &page).await;
        let mut entries = listing::object_entries(page, &self.scope, Some(&owners), bucket);
        is_truncated |= join_dynamic(bucket, &mut entries, object_of).await?;
        if is_truncated && entries.is_empty() {
            // Clients go on after the last key, so they would take an empty page for the end.
            let message = "The listing must skip too many keys of the bucket's source. Use ListObjectsV2.";
            return Err(S3Error::with_message(S3ErrorCode::ServiceUnavailable, message));
        }
        Ok(ListObjectsOutput { request: self, entries, is_truncated }.into())
    }
}
