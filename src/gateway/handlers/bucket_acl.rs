//! `GetBucketAcl` and `PutBucketAcl`

use cairn_catalog::rows::BucketSettings;
use cairn_s3::S3Error;
use cairn_s3::acl::AclChange;
use cairn_s3::operation::{BucketConfiguration, PutBucketAcl};
use cairn_s3::response::Response;
use http::StatusCode;

use super::acl::{ResolvedAcl, shown};
use super::bucket_configuration::{Change, apply};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, retry_on_bucket_change};

/// `GET /b?acl`
pub(crate) async fn get_bucket_acl(exchange: &Exchange, bucket: &AuthorisedBucket) -> Answer {
    let access = &bucket.bucket().access;
    // While ACLs are disabled, the stored ACL is kept but not shown.
    let acl = access.acl.as_ref().filter(|_| access.ownership.has_acls());
    shown(exchange, &access.owner, acl).await.into_response().into()
}

/// `PUT /b?acl`: returns once every shard rejects requests that were authorised under the old ACL.
pub(crate) async fn put_bucket_acl(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutBucketAcl,
    document: &[u8],
) -> Result<Answer, S3Error> {
    put.checksums.verify(document)?;
    let given = ResolvedAcl::of_change(exchange, AclChange::new(put.acl, document)?).await?;
    retry_on_bucket_change!(bucket, |_view| async {
        let acl = given.for_bucket(&bucket.bucket().access)?;
        let change = Change::settings(BucketSettings { acl, ..bucket.bucket().settings.clone() });
        // `OwnershipControls` is a placeholder: `apply` ignores the kind when only settings change.
        apply(exchange, bucket, BucketConfiguration::OwnershipControls, change).await
    })?;
    Ok(Response::empty(StatusCode::OK).into())
}
