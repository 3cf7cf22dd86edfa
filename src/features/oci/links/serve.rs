//! Serves a request that comes through a link.

use std::sync::Arc;

use cairn_dialects::{Answer, Refusal, Sender, Tenant, Visit};
use cairn_model::Model;
use cairn_model::identity::UsedService;
use cairn_s3::S3ErrorCode;
use cairn_s3::address::encode_key;
use cairn_types::BucketName;
use http::StatusCode;

use super::link::{LOGGED_ID, Link, Secret};
use super::store::Store;
use crate::error::not_found;
use crate::operations::object::{self, OVERRIDES};
use crate::operations::upload::{self, Upload};
use crate::operations::{Object, listing};
use crate::request::Request;
use crate::route::{OnBucket, OnObject, Target};
use crate::spelling::json_answer;

/// Returns the one answer for a link that is unknown, revoked or expired, or that does not cover the request.
fn no_such_link() -> Refusal {
    not_found("The pre-authenticated request does not exist, has ended, or does not cover this request.")
}

/// Gives a link into an unknown namespace the answer of any other unknown link.
pub(crate) fn hide_namespace(refusal: Refusal) -> Refusal {
    if refusal.status.is_some_and(|status| status.is_client_error()) { no_such_link() } else { refusal }
}

pub(crate) async fn serve(
    model: &Model,
    visit: Visit<'_>,
    tenant: Arc<Tenant>,
    secret: &str,
    target: &Target<'_>,
) -> Result<Answer, Refusal> {
    let (Target::Bucket(bucket, _) | Target::Object(bucket, ..)) = target else { return Err(no_such_link()) };
    let secret = Secret::parse(secret).ok_or_else(no_such_link)?;
    let link = find(model, &tenant, bucket, &secret).await?;
    let creator = match model.identities().find_delegate(&link.creator).await {
        Err(error) if error.code == S3ErrorCode::InvalidAccessKeyId => return Err(no_such_link()),
        found => found?,
    };
    model.identities().note_use(&creator, UsedService::Oci);
    let session = visit.begin(Sender::Link { creator, made: Some(link.created) }, tenant).await?;
    session.name_in_log(LOGGED_ID, secret.id());
    let request = Request::new(session, model)?;
    match target {
        Target::Bucket(_, OnBucket::ListObjects) if link.may_list => {
            let prefix = link.narrow(request.parameter("prefix").unwrap_or_default()).ok_or_else(no_such_link)?;
            Box::pin(listing::objects(&request, bucket, Some(prefix))).await
        }
        Target::Object(_, key, operation) if link.covers(key.as_str()) => {
            check_options(&request, &link)?;
            on_object(&request, &link, &secret, Object { bucket, key }, *operation).await
        }
        _ => Err(no_such_link()),
    }
}

/// An unknown secret costs one read of a row.
async fn find(model: &Model, tenant: &Tenant, bucket: &BucketName, secret: &Secret) -> Result<Link, Refusal> {
    let store = Store::new(model, tenant);
    let link = store.get(bucket, &secret.id()).await?;
    let link = link.filter(|link| model.context().clock.wall() < link.expires).ok_or_else(no_such_link)?;
    if store.bucket_id(bucket).await? == Some(link.bucket) { Ok(link) } else { Err(no_such_link()) }
}

/// Refuses the options that would use more of the creator's rights than the link passes on.
fn check_options(request: &Request<'_>, link: &Link) -> Result<(), Refusal> {
    let refuse = |message: &'static str| {
        Err(Refusal::new(StatusCode::FORBIDDEN, S3ErrorCode::AccessDenied, message).with_code("NotAuthorized"))
    };
    if request.parameter("versionId").is_some() {
        return refuse("A pre-authenticated request covers only the current version.");
    }
    // Nobody has signed these parameters. With them, the holder could make a browser show any object as a web page.
    let is_download =
        |name: &str, value: &str| name == "httpResponseContentDisposition" && value.starts_with("attachment");
    if OVERRIDES.iter().any(|(name, _)| request.parameter(name).is_some_and(|value| !is_download(name, value))) {
        return refuse("A pre-authenticated request may override only the disposition, with an attachment.");
    }
    let names_etag =
        request.header("if-match")?.is_some() || request.header("if-none-match")?.is_some_and(|tag| tag != "*");
    if names_etag && !link.may_read {
        return refuse("A condition on the ETag needs a pre-authenticated request that may read.");
    }
    Ok(())
}

async fn on_object(
    request: &Request<'_>,
    link: &Link,
    secret: &Secret,
    object: Object<'_>,
    operation: OnObject<'_>,
) -> Result<Answer, Refusal> {
    match operation {
        OnObject::Get if link.may_read => Box::pin(object::get(request, object)).await,
        OnObject::Head if link.may_read => Box::pin(object::head(request, object)).await,
        _ if !link.may_write => Err(no_such_link()),
        OnObject::Put => Box::pin(object::put(request, object)).await,
        OnObject::BeginThroughLink => Box::pin(begin_upload(request, secret, object)).await,
        OnObject::PartThroughLink { upload, part } => {
            Box::pin(Upload { object, id: upload }.add_part(request, part)).await
        }
        OnObject::CommitThroughLink { upload } => {
            Box::pin(Upload { object, id: upload }.complete_with_all_parts(request)).await
        }
        OnObject::AbortThroughLink { upload } => Box::pin(Upload { object, id: upload }.abort(request)).await,
        _ => Err(no_such_link()),
    }
}

async fn begin_upload(request: &Request<'_>, secret: &Secret, object: Object<'_>) -> Result<Answer, Refusal> {
    let mut upload = upload::create_from_headers(request, object).await?;
    let path = format!(
        "/p/{}/n/{}/b/{}/u/{}/id/{}/",
        secret.expose(),
        request.namespace(),
        object.bucket,
        encode_key(object.key.as_str()),
        upload["uploadId"].as_str().unwrap_or_default(),
    );
    upload["accessUri"] = path.into();
    Ok(json_answer(&upload))
}
