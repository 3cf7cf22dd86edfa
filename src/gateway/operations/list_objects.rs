//! `GET /bucket`: lists objects. This is the older form of `ListObjectsV2`.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{ListObjects, ListObjectsOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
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
        let objects = exchange.gateway.objects();
        let query = listing::request(&self.scope, listing::position(self.position()), self.max_keys);
        let page = retry_on_change!(bucket, |view| objects.list_objects(&view, query.clone()))?;
        let is_truncated = page.next.is_some();
        let owners = listing::owners_of(exchange, &page).await;
        let entries = listing::object_entries(page, &self.scope, Some(&owners));
        Ok(ListObjectsOutput { request: self, entries, is_truncated }.into())
    }
}
