//! Sends a backup of the metadata as one download. Each piece is a call of `metadata/backup` by the visitor, so the
//! file and the rights are those of `cairn admin metadata backup`.
//!
//! A failure breaks the download off, so the browser keeps no file that only looks whole.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use cairn_admin_listener::{AdminOperation, ConsoleVisitor, ReadBackup};
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_model::admin::SERVICE;
use cairn_s3::{S3Error, S3ErrorCode};
use futures::StreamExt as _;
use http::{Method, Response, StatusCode, Version};
use serde_json::{Value, json};

use crate::content::{Intent, disarm};
use crate::forward::{request, sign};
use crate::json::{Answer, Failure, answer};
use crate::routes::{Call, Called};
use crate::session::Session;

/// Returns the URL of a download. Tries the right first, because the page cannot show the error of a download.
pub(crate) async fn link(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    require_visible_end(&call)?;
    // A request without shards reads nothing.
    read_piece(&call, &session, &ReadBackup { backup: Some("0".to_owned()), ..ReadBackup::default() }).await?;
    Ok(answer(&json!({"url": session.with_ticket(&format!("api/backup?link={}", call.visit.request_id()))})))
}

pub(crate) async fn download(call: Called) -> Answer {
    let (session, _) = Session::by_ticket(&call).await?;
    require_visible_end(&call)?;
    let name = file_name(&call.model().context().clock.wall().to_string());
    let (header, next) = read_piece(&call, &session, &ReadBackup::default()).await?;
    let rest = futures::stream::try_unfold((Arc::clone(&call), session, next), |(call, session, next)| async move {
        let Some(asked) = next else { return Ok(None) };
        let (bytes, next) = read_piece(&call, &session, &asked).await.map_err(|_| BodyCut)?;
        Ok::<_, BodyCut>(Some((bytes, (call, session, next))))
    });
    let pieces = futures::stream::iter([Ok(header)]).chain(rest);
    Ok(disarm(Response::new(ResponseBody::Unbounded(Box::pin(pieces))), &name, Intent::Save))
}

/// In HTTP/1.0, a body of unknown length ends in the same way whether it is whole or cut off.
fn require_visible_end(call: &Call) -> Result<(), Failure> {
    let message = "A proxy speaks HTTP/1.0 to the console, so a backup that breaks off would look whole. Let the proxy \
                   use HTTP/1.1.";
    if call.head.version == Version::HTTP_10 { Err(Failure::invalid(message)) } else { Ok(()) }
}

/// Returns the next bytes of the file, and the request for those after them.
async fn read_piece(call: &Call, by: &Session, asked: &ReadBackup) -> Result<(Bytes, Option<ReadBackup>), Failure> {
    let mut request = request(call, &Method::POST, ReadBackup::PATH, &[])?;
    *request.body_mut() = asked.body().into();
    request.extensions_mut().insert(call.visit.client);
    request.extensions_mut().insert(ConsoleVisitor { request_id: call.visit.request_id().to_owned() });
    let response = call.shared.admin.clone().answer(sign(call, &by.signer(call, SERVICE), request)?).await;
    if response.status() != StatusCode::OK {
        let refusal: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let text = |name: &str| refusal[name].as_str().unwrap_or_default();
        return Err(Failure::new(response.status(), text("code"), text("message")));
    }
    let broken = || Failure::from(S3Error::new(S3ErrorCode::InternalError));
    let piece: <ReadBackup as AdminOperation>::Answer =
        serde_json::from_slice(response.body()).map_err(|_| broken())?;
    Ok((BASE64_STANDARD.decode(piece.base64).map_err(|_| broken())?.into(), piece.next))
}

/// `time` is in ISO 8601. The name has no colon, which Windows forbids.
fn file_name(time: &str) -> String {
    let seconds: String = time.chars().take_while(|sign| !".Z".contains(*sign)).filter(|sign| *sign != ':').collect();
    format!("cairn-{seconds}Z.backup")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_name_of_a_backup_has_its_time() {
        assert_eq!(super::file_name("2027-01-04T09:30:00.123Z"), "cairn-2027-01-04T093000Z.backup");
    }
}
