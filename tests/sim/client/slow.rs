//! A PUT whose body arrives as slowly as the caller likes.

use std::convert::Infallible;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use http::Method;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;

use super::{Answer, NoAnswer, S3Client, S3Request};

impl S3Client {
    /// Puts an object through the first gateway. `pieces` must yield the bytes of `body`, and sets the pace.
    pub(crate) async fn put_slowly(
        &self,
        bucket: &str,
        key: &str,
        body: Bytes,
        pieces: BoxStream<'static, Bytes>,
    ) -> Result<Answer, NoAnswer> {
        let frames: BoxStream<'static, Result<_, Infallible>> = pieces.map(|piece| Ok(Frame::data(piece))).boxed();
        let request = self.signed(0, S3Request::key(Method::PUT, bucket, key).body(body));
        let no_answer = |error: hyper::Error| NoAnswer(error.to_string());
        let mut connection = self.connect(0).await?;
        let response = connection.send_request(request.map(|_| StreamBody::new(frames))).await.map_err(no_answer)?;
        let (head, body) = response.into_parts();
        Ok(Answer::new(head.status.as_u16(), head.headers, body.collect().await.map_err(no_answer)?.to_bytes()))
    }
}
