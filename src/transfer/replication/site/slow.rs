//! Keeps a call alive while its answer is being computed. The link would time out if no byte arrived.
//!
//! A slow answer has the head [`SiteAnswer::Slow`]. Its body has one zero byte for each period of waiting, and then
//! the real answer. No record begins with a zero byte.

use bytes::{Bytes, BytesMut};
use cairn_runtime::Clock;
use cairn_types::record::Record;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};

use super::SiteError;
use super::calls::SiteAnswer;
use crate::limits::{LINK_HEAD_BYTES_MAX, SITE_SIGN_OF_LIFE_PERIOD};
use crate::link::{LinkBody, empty_body};

/// Returns the answer of `work` if it is ready soon. Otherwise the work goes on while the returned body is read.
pub(super) async fn answer(clock: Clock, mut work: BoxFuture<'static, SiteAnswer>) -> (SiteAnswer, LinkBody) {
    if let Ok(answer) = clock.within(SITE_SIGN_OF_LIFE_PERIOD, &mut work).await {
        return (answer, empty_body());
    }
    let body = stream::unfold(Some((clock, work)), |waiting| async move {
        let (clock, mut work) = waiting?;
        Some(match clock.within(SITE_SIGN_OF_LIFE_PERIOD, &mut work).await {
            Ok(answer) => (Ok(answer.encode()), None),
            Err(_) => (Ok(Bytes::from_static(&[0])), Some((clock, work))),
        })
    });
    (SiteAnswer::Slow, body.boxed())
}

/// Reads the real answer from the body of [`SiteAnswer::Slow`].
pub(super) async fn read(mut body: LinkBody) -> Result<SiteAnswer, SiteError> {
    let mut bytes = BytesMut::new();
    while let Some(piece) = body.try_next().await? {
        if bytes.len() + piece.len() > LINK_HEAD_BYTES_MAX {
            return Err(SiteError::protocol("the answer is too long"));
        }
        bytes.extend_from_slice(&piece);
    }
    let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
    SiteAnswer::decode(bytes.freeze().slice(zeros..)).map_err(SiteError::protocol)
}
