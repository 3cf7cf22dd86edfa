//! `GET /bucket?acl`: shows the bucket's owner and grants.

use cairn_model::buckets::Freshness;
use cairn_policy::{AclTarget, Action};
use cairn_s3::S3Error;
use cairn_s3::operation::GetBucketAcl;
use cairn_types::s3::OssAcl;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::acl::acl_output;

impl Serve for GetBucketAcl {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::GetBucketAcl)],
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
        let access = bucket.access();
        // While ACLs are disabled, the stored ACL is kept but not shown.
        let acl = if access.ownership.has_acls() { access.acl.as_ref() } else { None };
        let word = acl.map_or(Some(OssAcl::Private), |acl| acl.to_oss(AclTarget::Bucket { owner: &access.owner }));
        Ok(self.form.show(acl_output(exchange, &access.owner, acl).await, word)?.into())
    }
}
