//! `GetObjectAcl` and `PutObjectAcl`

use cairn_catalog::command::{AclChange as RowChange, UpdateTarget, VersionChange};
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::Nothing;
use cairn_objects::{ObjectRead, UpdateRequest};
use cairn_policy::Acl;
use cairn_s3::acl::AclChange;
use cairn_s3::operation::{ObjectTarget, PutObjectAcl};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::VersionId;
use cairn_types::record::Record;
use http::{HeaderName, HeaderValue, StatusCode};

use super::acl::{ResolvedAcl, shown};
use super::lookup::find_object;
use super::rows::shown_id;
use crate::limits::VERSION_TRIES_MAX;
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, retry_on_bucket_change};

const VERSION_ID: HeaderName = HeaderName::from_static("x-amz-version-id");

/// `GET /b/k?acl`
pub(crate) async fn get_object_acl(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    object: ObjectTarget,
) -> Result<Answer, S3Error> {
    let found = find(exchange, bucket, &object).await?;
    let meta = &found.version().meta;
    let access = &bucket.bucket().access;
    let response = if access.ownership.has_acls() {
        // An ACL that cannot be decoded gets this far only if the access check did not need it.
        let acl =
            meta.acl.clone().map(Acl::decode).transpose().map_err(|_| S3Error::new(S3ErrorCode::InternalError))?;
        shown(exchange, &meta.owner, acl.as_ref()).await.into_response()
    } else {
        shown(exchange, &access.owner, None).await.into_response()
    };
    Ok(with_version(response, bucket, found.version().id()).into())
}

/// `PUT /b/k?acl`: changes the ACL of a version. The version's id, content and modification time do not change.
pub(crate) async fn put_object_acl(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObjectAcl,
    document: &[u8],
) -> Result<Answer, S3Error> {
    put.checksums.verify(document)?;
    let given = ResolvedAcl::of_change(exchange, AclChange::new(put.acl, document)?).await?;
    let mut tries = 1;
    loop {
        match change_acl(exchange, bucket, &put.object, &given).await {
            // The version was replaced after the access check. Retry with the new version.
            Err(error) if error.code == S3ErrorCode::OperationAborted && tries < VERSION_TRIES_MAX => tries += 1,
            result => return result,
        }
    }
}

/// Makes one attempt: finds the version that the request is about, and changes its ACL.
async fn change_acl(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
    given: &ResolvedAcl,
) -> Result<Answer, S3Error> {
    let found = find(exchange, bucket, object).await?;
    let owner = &found.version().meta.owner;
    // Target exactly the version that passed the access check, so that a newer version cannot be changed by mistake.
    let target = match found.version().id() {
        VersionId::Null => UpdateTarget::Null(Nothing::default()),
        VersionId::Ordered(order) => UpdateTarget::Ordered(order),
    };
    let objects = exchange.gateway.objects();
    let changed = retry_on_bucket_change!(bucket, |view| async {
        let acl = given.for_object(&bucket.bucket().access, owner)?.map(|acl| acl.encode());
        let changes = vec![VersionChange::Acl(RowChange { acl, ..RowChange::default() })];
        let decided = Some(found.version().order);
        let update = UpdateRequest { key: object.key.clone(), target: target.clone(), changes, decided };
        objects.update(&view, update).await.map_err(Refused::from)
    })?;
    Ok(with_version(Response::empty(StatusCode::OK), bucket, changed.id()).into())
}

async fn find(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
) -> Result<ObjectRead, S3Error> {
    let body = BodyRange::Nothing(Nothing::default());
    find_object(exchange, bucket, (&object.key, object.version_id), body).await
}

fn with_version(mut response: Response, bucket: &AuthorisedBucket, id: VersionId) -> Response {
    let id = shown_id(bucket.bucket(), id).and_then(|id| HeaderValue::try_from(id.to_string()).ok());
    if let Some(id) = id {
        response.head.headers.insert(VERSION_ID, id);
    }
    response
}
