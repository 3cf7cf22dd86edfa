//! `POST /bucket?replication&comp=add` and `comp=delete`: adds or removes one replication rule.

use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{PostBucketReplication, PostBucketReplicationOutput, RuleEdit};
use cairn_s3::oss::replication::{RequestedRule, parse_removal};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::replication;

impl Serve for PostBucketReplication {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::PutReplicationConfiguration)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let document = body.document();
        self.checksums.verify(document)?;
        let added = match self.edit {
            RuleEdit::Add => {
                let rule = RequestedRule::parse(document)?;
                let id = rule.id.clone().unwrap_or_else(|| exchange.request_id.as_str().to_owned());
                retry_on_change!(bucket, async {
                    Box::pin(replication::addition(exchange, bucket, &id, &rule)).await?.apply(exchange, bucket).await
                })?;
                Some(id)
            }
            RuleEdit::Remove => {
                let id = parse_removal(document)?;
                retry_on_change!(bucket, async {
                    replication::removal_of(bucket.configuration(), &id)?.apply(exchange, bucket).await
                })?;
                None
            }
        };
        Ok(PostBucketReplicationOutput { added }.into())
    }
}
