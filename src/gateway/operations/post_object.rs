//! `POST /bucket` with an HTML form: stores the form's file. `pipeline/form.rs` has already read the fields and
//! authenticated the sender.

use cairn_s3::S3Error;
use cairn_s3::form::SuccessAction;
use cairn_s3::operation::{PostObjectOutput, PutObject};
use cairn_types::AccountId;

use super::Serve;
use super::put_object::{store, store_and_call_back};
use crate::access::Access;
use crate::request::{Answer, Exchange, Payload};

/// The file of a form, with the settings from the form's fields.
pub(crate) struct PostedFile<'b> {
    /// The PUT that would store the same object.
    pub(crate) put: PutObject,
    /// The status or the redirect that the form asks for.
    pub(crate) success: SuccessAction,
    pub(crate) bytes: Payload<'b>,
}

/// Authorises and stores a form's file like a PUT. Returns once the object is durable and visible.
pub(crate) async fn serve_post(
    exchange: &Exchange,
    expected_owner: Option<AccountId>,
    file: PostedFile<'_>,
) -> Result<Answer, S3Error> {
    let PostedFile { mut put, success, bytes } = file;
    exchange.gateway.settings().acl_sharing.filter(&mut put.settings.acl);
    let mut bucket = put.access().authorise(exchange, expected_owner).await?;
    let is_charged = bucket.is_charged();
    let bucket_url = exchange.url()?;
    let key = put.key.clone();
    if put.write_offset.is_some() {
        return Err(S3Error::not_implemented_header("x-amz-write-offset-bytes"));
    }
    let answer = if let Some(callback) = put.callback.take() {
        Box::pin(store_and_call_back(exchange, &mut bucket, put, bytes, &callback)).await?
    } else {
        let stored = store(exchange, &mut bucket, put, bytes).await?;
        let output = PostObjectOutput { success, bucket_url, bucket: bucket.name().clone(), key, stored };
        Answer::from(exchange.facts.head().respond(output))
    };
    Ok(if is_charged { answer.charged() } else { answer })
}
