//! `RenameObject`

use cairn_catalog::command::{ETagCondition, HttpConditions};
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{Nothing, ObjectMeta};
use cairn_objects::{PutError, RenameObject as Rename};
use cairn_policy::Action;
use cairn_s3::condition::{ReadConditions, RenamePreconditions, WritePrecondition};
use cairn_s3::operation::RenameObject;
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, VersionId};
use http::StatusCode;

use super::acl::acl_headers;
use super::lookup::find_object;
use super::rows::{etag_condition, row_etag, shown_id};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, Right, RightTarget};
use crate::renames::RenameKeys;

/// `PUT /b/k?renameObject`: moves an object to another key in one step, so every reader finds it under exactly one of
/// the two keys. If a client repeats the request at this gateway with the same client token, it gets the first answer
/// again.
pub(crate) async fn rename_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    rename: RenameObject,
) -> Result<Answer, S3Error> {
    if rename.source == rename.key {
        let message = "The source and the destination of a rename must be different keys.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    let request = Rename {
        key: rename.key.clone(),
        source: rename.source.clone(),
        source_conditions: source_conditions(rename.source_conditions)?,
        conditions: conditions(rename.destination_conditions),
        owner: exchange.writer(),
        decided: None,
    };
    let keys = rename.client_token.map(|token| (token, RenameKeys { key: rename.key, source: rename.source }));
    let renames = exchange.gateway.renames();
    if let Some((token, keys)) = &keys
        && let Some(version) = renames.done(bucket.bucket().id, token, keys)?
    {
        return Ok(renamed(bucket, version));
    }
    let version = loop {
        match try_rename(exchange, bucket, &request).await {
            Ok(version) => break version,
            Err(refused) => bucket.prepare_retry(refused).await?,
        }
    };
    if let Some((token, keys)) = keys {
        renames.keep(bucket.bucket().id, token, (keys, version));
    }
    Ok(renamed(bucket, version))
}

/// Reads the source, checks the caller's rights for that version, and moves exactly that version.
async fn try_rename(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    request: &Rename,
) -> Result<VersionId, Refused> {
    let body = BodyRange::Nothing(Nothing::default());
    let found = find_object(exchange, bucket, (&request.source, None), body).await.map_err(Refused::Answer)?;
    let source = found.version();
    if bucket.decided(&request.source, None).is_some_and(|decided| decided != source.order) {
        return Err(Refused::Version);
    }
    check_kept_attributes(bucket, &request.key, &source.meta).await.map_err(Refused::Answer)?;
    let request = Rename { decided: Some(source.order), ..request.clone() };
    match exchange.gateway.objects().rename(&bucket.view(), request).await {
        Ok(published) => Ok(published.id()),
        Err(PutError::SourceChanged) => Err(Refused::Version),
        Err(error) => Err(error.into()),
    }
}

/// Checks that the caller could upload an object with the same tags and ACL to `key`. Otherwise a caller could upload a
/// public object to `drafts/` and rename it to `private/`, where a policy forbids public objects.
async fn check_kept_attributes(bucket: &AuthorisedBucket, key: &ObjectKey, meta: &ObjectMeta) -> Result<(), S3Error> {
    let headers = acl_headers(&bucket.bucket().access, meta)?;
    let on_new_object = |action| Right { action, target: RightTarget::NewObject(key.clone()) };
    let mut rights = vec![Right::on_object(Action::PutObject, key, None)];
    if !meta.tags.is_empty() {
        rights.push(on_new_object(Action::PutObjectTagging));
    }
    if !headers.is_empty() {
        rights.push(on_new_object(Action::PutObjectAcl));
    }
    bucket.check_as_if_sent(rights, &meta.tags, headers).await
}

fn renamed(bucket: &AuthorisedBucket, version: VersionId) -> Answer {
    let mut response = Response::empty(StatusCode::OK);
    response.head.show_version(shown_id(bucket.bucket(), version));
    response.into()
}

fn source_conditions(wanted: ReadConditions) -> Result<HttpConditions, S3Error> {
    Ok(HttpConditions {
        matches: wanted.if_match.map(|tags| etag_condition(tags, "x-amz-rename-source-if-match")).transpose()?,
        differs: wanted
            .if_none_match
            .map(|tags| etag_condition(tags, "x-amz-rename-source-if-none-match"))
            .transpose()?,
        modified_since: wanted.if_modified_since,
        unmodified_since: wanted.if_unmodified_since,
        ..HttpConditions::default()
    })
}

fn conditions(wanted: RenamePreconditions) -> HttpConditions {
    let any = || Some(ETagCondition::Any(Nothing::default()));
    let (matches, differs) = match wanted.entity {
        WritePrecondition::None => (None, None),
        WritePrecondition::Absent => (None, any()),
        WritePrecondition::Exists => (any(), None),
        WritePrecondition::Matches(etag) => (Some(ETagCondition::Is(row_etag(&etag))), None),
        WritePrecondition::Differs(etag) => (None, Some(ETagCondition::Is(row_etag(&etag)))),
    };
    HttpConditions {
        matches,
        differs,
        modified_since: wanted.if_modified_since,
        unmodified_since: wanted.if_unmodified_since,
        ..HttpConditions::default()
    }
}
