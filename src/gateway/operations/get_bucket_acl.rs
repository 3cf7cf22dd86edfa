//! `GET /bucket?acl`: shows the bucket's owner and grants.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::GetBucketAcl;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionValues, Exchange, Reply};
use crate::steps::acl::shown;

impl Serve for GetBucketAcl {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::GetBucketAcl)],
            effect: Effect::KeepsObjects,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let access = &bucket.bucket().access;
        // While ACLs are disabled, the stored ACL is kept but not shown.
        let acl = access.acl.as_ref().filter(|_| access.ownership.has_acls());
        Ok(shown(exchange, &access.owner, acl).await.into())
    }
}
