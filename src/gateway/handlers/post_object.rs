//! `PostObject`

use cairn_s3::S3Error;
use cairn_s3::address::encode_key;
use cairn_s3::form::{CreatedObject, SuccessAction};
use cairn_s3::operation::PutObject;

use super::put_object::{Stored, stored};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Payload};

/// `POST /b`: stores the form's file. Once the object is durable and visible, returns the status or redirect that the
/// form asked for.
pub(crate) async fn post_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    (put, success): (PutObject, SuccessAction),
    file: Payload<'_>,
) -> Result<Answer, S3Error> {
    let bucket_url = exchange.url()?;
    let key = put.key.clone();
    let Stored { output, encryption } = stored(exchange, bucket, put, file).await?;
    let location = format!("{}/{}", bucket_url.trim_end_matches('/'), encode_key(key.as_str()));
    let etag = output.etag.clone();
    let posted = CreatedObject { location: &location, bucket: bucket.name().as_str(), key: key.as_str(), etag: &etag };
    let mut response = success.into_response(&posted);
    for (name, value) in &output.into_response().encrypted(encryption.as_ref()).head.headers {
        response.head.headers.entry(name).or_insert_with(|| value.clone());
    }
    Ok(response.into())
}
