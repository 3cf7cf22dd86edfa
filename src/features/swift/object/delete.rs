//! DELETE of an object.

use cairn_dialects::{Answer, Call, Refusal, Session};
use cairn_s3::operation::{DeleteObject, DeleteObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use http::{Method, StatusCode};

use super::show_version;
use crate::request::Request;
use crate::route::ObjectPath;

pub(super) async fn answer(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let output = delete(&request.session, path, request.query.nonempty("version-id")).await?;
    let mut answer = Answer::empty(StatusCode::NO_CONTENT);
    show_version(&mut answer, output.version_id.as_ref());
    Ok(answer)
}

/// Deletes an object or one of its versions. Unlike S3, fails with `NoSuchKey` if the object is missing.
pub(crate) async fn delete(
    session: &Session<'_>,
    path: &ObjectPath,
    version: Option<&str>,
) -> Result<DeleteObjectOutput, S3Error> {
    let Some(version) = version else { return delete_matching(session, path, "*").await };
    let call = Call::on_object(Method::DELETE, &path.container, &path.key).parameter("versionId", version);
    session.run::<DeleteObject>(call).await
}

/// Deletes an object that meets the condition `if_match`. Any other object counts as missing.
pub(super) async fn delete_matching(
    session: &Session<'_>,
    path: &ObjectPath,
    if_match: &str,
) -> Result<DeleteObjectOutput, S3Error> {
    let call = Call::on_object(Method::DELETE, &path.container, &path.key).header("if-match", if_match);
    session.run::<DeleteObject>(call).await.map_err(|error| match error.code {
        S3ErrorCode::PreconditionFailed => S3ErrorCode::NoSuchKey.into(),
        _ => error,
    })
}
