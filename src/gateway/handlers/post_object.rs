//! `PostObject`

use cairn_s3::address::{encode_key, request_url};
use cairn_s3::form::{CreatedObject, SuccessAction};
use cairn_s3::operation::PutObject;
use cairn_s3::{RequestHead, S3Error};

use super::put_object::{Stored, stored};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Payload};

/// The URL of the bucket that the form was posted to.
pub(crate) struct PostedPlace(String);

impl PostedPlace {
    pub(crate) fn of(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        Ok(Self(request_url(head)?.trim_end_matches('/').to_owned()))
    }
}

/// `POST /b`: stores the form's file. Once the object is durable and visible, returns the status or redirect that the
/// form asked for.
pub(crate) async fn post_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    (put, success): (PutObject, SuccessAction),
    file: Payload<'_>,
    place: PostedPlace,
) -> Result<Answer, S3Error> {
    let key = put.key.clone();
    let Stored { output, encryption } = stored(exchange, bucket, put, file).await?;
    let location = format!("{}/{}", place.0, encode_key(key.as_str()));
    let etag = output.etag.clone();
    let posted = CreatedObject { location: &location, bucket: bucket.name().as_str(), key: key.as_str(), etag: &etag };
    let mut response = success.into_response(&posted);
    for (name, value) in &output.into_response().encrypted(encryption.as_ref()).head.headers {
        response.head.headers.entry(name).or_insert_with(|| value.clone());
    }
    Ok(response.into())
}
