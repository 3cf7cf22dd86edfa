//! Runs the callback of an upload, after its object is durable and visible. A failure leaves the object in place.

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_http_server::http1::ResponseBody;
use cairn_images::Header;
use cairn_objects::ReadRequest;
use cairn_s3::address::request_host;
use cairn_s3::oss::callback::{Callback, CallbackMessage, PUBLIC_KEY_QUERY, PictureFacts, UploadFacts};
use cairn_s3::response::{IntoResponse, ResponseHead};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use cairn_types::{ObjectKey, VersionOrder};
use http::header::{CONTENT_TYPE, ETAG};
use http::{HeaderMap, HeaderValue, StatusCode};

use super::encryption::caller_account;
use super::image::read_header;
use crate::access::AuthorisedBucket;
use crate::callbacks::Failure;
use crate::request::{Answer, CallFailure, Exchange, Recipient};

/// The version that an upload has published.
pub(crate) struct Uploaded {
    pub(crate) key: ObjectKey,
    pub(crate) order: VersionOrder,
    pub(crate) etag: ETag,
    pub(crate) size: u64,
    pub(crate) content_type: Option<Bytes>,
}

/// Returns the receiver's answer, or `CallbackFailed`. Both have the headers of `output`, because SDKs check the CRC.
pub(crate) async fn call_back(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    callback: &Callback,
    uploaded: &Uploaded,
    output: impl IntoResponse,
) -> Result<Answer, S3Error> {
    let mut headers = exchange.facts.head().respond(output).head.headers;
    headers.remove(CONTENT_TYPE);
    headers.insert(ETAG, uploaded.etag.quoted().parse().expect("a new ETag is ASCII"));
    match try_receivers(exchange, bucket, callback, uploaded, &headers).await {
        Ok(mut answer) => {
            answer.head.headers.extend(headers);
            Ok(answer)
        }
        Err(reason) => {
            let message = format!("The object is stored, but its callback has failed: {reason}");
            let error = S3Error::with_message(S3ErrorCode::CallbackFailed, message);
            Err(headers.iter().fold(error, |error, (name, value)| error.header(name.clone(), value.clone())))
        }
    }
}

/// `shown` are the headers of the upload's answer. A callback reveals only the checksums that they reveal.
async fn try_receivers(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    callback: &Callback,
    uploaded: &Uploaded,
    shown: &HeaderMap,
) -> Result<Answer, Failure> {
    let (gateway, client) = (&exchange.gateway, exchange.facts.client);
    let recipient = exchange.caller.account_id().map_or(Recipient::Anonymous(client.address), Recipient::Account);
    let picture = if callback.describes_picture() {
        describe_picture(exchange, bucket, uploaded, recipient).await?
    } else {
        None
    };
    let upload = UploadFacts {
        bucket: bucket.name().as_str(),
        key: uploaded.key.as_str(),
        etag: &uploaded.etag.text,
        size: uploaded.size,
        content_type: &String::from_utf8_lossy(uploaded.content_type.as_deref().unwrap_or(b"application/octet-stream")),
        crc64: shown.get("x-oss-hash-crc64ecma").and_then(|value| value.to_str().ok()?.parse().ok()),
        is_unencrypted: !shown.contains_key("x-amz-server-side-encryption"),
        picture,
        client_address: &client.address.to_string(),
        request_id: exchange.request_id.as_str(),
        operation: exchange.operation,
    };
    let message = CallbackMessage {
        upload,
        body: callback.body(&upload)?,
        public_key_url: format!("{}://{}/?{PUBLIC_KEY_QUERY}", client.scheme(), request_host(&exchange.facts.head())?),
        now: gateway.context().clock.wall(),
    };
    let mut reasons = Vec::new();
    for url in &callback.urls {
        let mut room = gateway.answers().room_for(recipient);
        match gateway.callbacks().send(callback, url, &message, &mut room).await {
            Ok(json) => {
                let mut head = ResponseHead::new(StatusCode::OK);
                head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
                return Ok(Answer { head, body: ResponseBody::Whole(json) }.counted_in(room));
            }
            Err(reason) => reasons.push(reason.to_string()),
        }
    }
    Err(reasons.join("; ").into())
}

/// Reads the header of the new version back. Returns `None` if it is not a picture. Uploaders often lack the right to
/// read, and need none to learn the size of their own picture.
async fn describe_picture(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    uploaded: &Uploaded,
    caller: Recipient,
) -> Result<Option<PictureFacts>, S3Error> {
    let Some(images) = exchange.gateway.images().filter(|_| uploaded.size > 0) else { return Ok(None) };
    let request = ReadRequest {
        key: uploaded.key.clone(),
        target: LookupTarget::Exact(uploaded.order),
        body: BodyRange::From(0),
    };
    let found = bucket.objects().open(&bucket.view(), request).await.map_err(CallFailure::from)?;
    let encryption = found.version().meta.encryption.as_ref();
    let key = exchange.gateway.vault().unlock(encryption, None, caller_account(exchange)).await?;
    let found = found.unlocked(key).map_err(CallFailure::from)?;
    match read_header(&images.enqueue(caller)?, &found).await {
        Ok((Header { size, format, .. }, _)) => {
            Ok(Some(PictureFacts { width: size.width, height: size.height, format: format.name() }))
        }
        Err(error) if matches!(error.code, S3ErrorCode::BadRequest | S3ErrorCode::InvalidObjectState) => Ok(None),
        Err(error) => Err(error),
    }
}
