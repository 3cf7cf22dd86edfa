//! `POST /bucket` with an HTML form: an upload from a web page.
//!
//! # Invariants
//! The form's fields contain the signature and the object key, so authentication and authorisation both need them. The
//! fields are therefore read first, up to a size limit; the file is read only after authorisation. The object is stored
//! under exactly the key that was authorised.

use std::sync::Arc;

use cairn_s3::auth::{Claim, ClaimContext, Service};
use cairn_s3::form::{FormFields, PostPolicy, PostedObject};
use cairn_s3::operation::{Operation, PostObject};
use cairn_s3::payload::BodyProof;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::AccountId;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};

use super::answer::Answer;
use super::authenticate::{Authenticated, authenticate_form};
use super::circumstances::BodyConditionValues;
use super::dispatch::{IncomingRequest, authorise};
use super::document::Sender;
use super::exchange::{Caller, Exchange};
use super::form_file::FormFile;
use super::payload::Payload;
use super::report::Notes;
use crate::encryption::refuse_insecure;
use crate::gateway::Gateway;
use crate::handlers;
use crate::http1::RequestBody;
use crate::limits::DOCUMENT_WAIT_MAX;

/// Answers `POST /b`: reads the fields, authenticates and authorises their sender, then stores the file like a PUT.
pub(super) async fn serve_form(
    incoming: &IncomingRequest<'_>,
    head: &RequestHead<'_>,
    body: &mut RequestBody,
    (post, expected_owner): (&PostObject, Option<AccountId>),
) -> Result<Answer, S3Error> {
    let gateway = incoming.gateway;
    refuse_signed_head(gateway, head)?;
    let mut room = gateway.documents().room_for(Sender::InDocument);
    let fields = FormFile::begin(body, &post.boundary, &mut room);
    let Ok(fields) = gateway.context().clock.within(DOCUMENT_WAIT_MAX, fields).await else {
        return Err(S3ErrorCode::RequestTimeout.into());
    };
    let (fields, mut file) = fields?;
    let Authenticated { caller, signature, .. } = authenticate_form(gateway, &fields.signature()).await?;
    if matches!(caller, Caller::Authenticated(_)) {
        file.trust_sender();
    }
    let policy = policy_of(gateway, post, &fields)?;
    let posted = PostedObject::parse(post.bucket.clone(), &fields)?;
    let expected_owner = posted.expected_bucket_owner.or(expected_owner);
    let mut exchange =
        Exchange { is_paying: posted.is_requester_paying, ..incoming.exchange("PostObject", caller, signature) };
    if let Some(notes) = Notes::of(&exchange.circumstances.parts) {
        notes.key.get_or_init(|| posted.put.key.clone());
    }
    Arc::make_mut(&mut exchange.circumstances).body = BodyConditionValues {
        tags: Some(posted.put.tags.clone()),
        form: Some(posted.headers),
        ..BodyConditionValues::default()
    };
    let operation = Operation::PutObject(posted.put);
    refuse_insecure(&operation, incoming.client, gateway.settings().insecure_sse_c)?;
    let bucket = authorise(&exchange, &operation, expected_owner).await?;
    match (operation, bucket) {
        (Operation::PutObject(put), Some(mut bucket)) => {
            let is_charged = bucket.is_charged();
            let (put, file) = ((put, posted.success), Payload::of_form(file.under(policy)));
            let answer = handlers::post_object(&exchange, &mut bucket, put, file).await?;
            Ok(if is_charged { answer.charged() } else { answer })
        }
        // A `PutObject` always has a bucket.
        _ => Err(S3ErrorCode::InternalError.into()),
    }
}

/// Refuses a form with a signature in its headers or URL. A form must be signed in its fields.
fn refuse_signed_head(gateway: &Gateway, head: &RequestHead<'_>) -> Result<(), S3Error> {
    let now = gateway.context().clock.wall();
    let context = ClaimContext { service: Service::S3, addressing: &gateway.settings().addressing, now };
    let proof = match Claim::parse(head, &gateway.settings().auth, &context)? {
        Claim::Anonymous(claim) => claim.into_body(),
        Claim::Signed(_) => {
            let message = "A form is signed in its fields: remove the Authorization header or the signature in the URL";
            return Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message));
        }
    };
    if !matches!(proof, BodyProof::None) {
        return Err(S3Error::not_implemented_header("x-amz-content-sha256"));
    }
    if ![CONTENT_LENGTH, TRANSFER_ENCODING].iter().any(|name| head.headers.contains_key(name)) {
        return Err(S3ErrorCode::MissingContentLength.into());
    }
    Ok(())
}

/// Returns the form's policy, after checking that it allows all fields. The policy's signature was verified before, by
/// `authenticate_form`.
fn policy_of(gateway: &Gateway, post: &PostObject, fields: &FormFields) -> Result<Option<PostPolicy>, S3Error> {
    let Some(text) = fields.get("policy") else { return Ok(None) };
    let policy = PostPolicy::parse(text)?;
    policy.check(post.bucket.as_str(), fields, gateway.context().clock.wall())?;
    Ok(Some(policy))
}
