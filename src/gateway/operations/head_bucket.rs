//! `HEAD /bucket`: tells whether the bucket exists, and names its region. On request it also tells the size, and
//! the identity by which a cluster recognises its own bucket behind a remote.

use cairn_model::buckets::Freshness;
use cairn_model::usage::bucket_usage;
use cairn_model::{temp_url, user_metadata};
use cairn_policy::Action;
use cairn_remotes::BucketIdentity;
use cairn_s3::S3Error;
use cairn_s3::operation::{HeadBucket, HeadBucketOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply, catalog_failed};

impl Serve for HeadBucket {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucket)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let mut usage = Vec::new();
        if exchange.facts.parts.headers.get("cairn-usage").is_some_and(|value| value == "true") {
            let found = bucket_usage(exchange.gateway.metadata(), bucket.configuration().id, exchange.deadline).await;
            let found = found.map_err(|error| catalog_failed(&error))?;
            usage.extend([
                ("x-cairn-objects", found.objects),
                ("x-cairn-versions", found.versions),
                ("x-cairn-bytes", found.bytes.values().sum()),
                ("x-cairn-uploads", found.uploads),
                ("x-cairn-part-bytes", found.part_bytes),
            ]);
            // A migration cannot read these settings through S3, so it must learn that they exist.
            let is_set = |name: &str| bucket.configuration().document(name).is_some();
            if is_set(user_metadata::DOCUMENT) || is_set(temp_url::DOCUMENT) {
                usage.push(("x-cairn-swift-settings", 1));
            }
        }
        let region = bucket.configuration().region.clone();
        let reply = Reply::from(HeadBucketOutput { bucket: self.bucket, region, usage });
        if !exchange.facts.parts.headers.contains_key(BucketIdentity::QUESTION) {
            return Ok(reply);
        }
        let cluster = exchange.gateway.model().replication().cluster;
        let identity = BucketIdentity { cluster, bucket: bucket.configuration().id };
        Ok(reply.with_header(BucketIdentity::ANSWER, &identity.to_string()))
    }
}
