//! Finds room in the memory for a large answer. No request waits with its answer in memory, and no request gets
//! `SlowDown` after it has changed something:
//!
//! - A read whose answer finds no room drops the answer, waits for room, and runs again.
//! - `DeleteObjects`, the only write with a large answer, waits for room before it deletes.
//! - An error that would be large loses its details. `serve.rs` does that, and counts every remaining answer.

use cairn_http_server::entrance::Client;
use cairn_http_server::http1::RequestBody;
use cairn_s3::operation::S3Request;
use cairn_s3::{S3Error, S3ErrorCode};

use super::dispatch::dispatch;
use super::incoming::Arrival;
use super::report::CallerSlot;
use crate::request::{Answer, AnswerRoom, Recipient};

pub(super) fn recipient(caller_slot: &CallerSlot, client: Client) -> Recipient {
    match caller_slot.get().and_then(|known| known.caller.principal().account()) {
        Some((_, account)) => Recipient::Account(account),
        None => Recipient::Anonymous(client.address),
    }
}

/// Waits for room for an answer of `bytes`.
pub(super) async fn reserve(arrival: Arrival<'_>, bytes: u64) -> Result<AnswerRoom, S3Error> {
    arrival.gateway.answers().reserve(recipient(arrival.caller_slot, arrival.client), bytes).await
}

/// Counts the answer to a request that changes nothing. Without free memory, serves the request a second time.
pub(super) async fn count_read(
    arrival: Arrival<'_>,
    answer: Answer,
    body: &mut RequestBody,
) -> Result<Answer, S3Error> {
    let bytes = answer.uncounted_bytes().unwrap_or_default();
    let mut room = arrival.gateway.answers().room_for(recipient(arrival.caller_slot, arrival.client));
    if room.try_grow_to(bytes) {
        return Ok(answer.counted_in(room));
    }
    drop(answer);
    // The extra eighth is for a listing whose keys change meanwhile.
    let mut room = reserve(arrival, bytes + bytes / 8).await?;
    let parsed = S3Request::parse(&arrival.head(), &arrival.gateway.settings().addressing);
    let answer = Box::pin(dispatch(arrival, parsed, body)).await?;
    if !room.try_grow_to(answer.uncounted_bytes().unwrap_or_default()) {
        return Err(S3ErrorCode::SlowDown.into());
    }
    Ok(answer.counted_in(room))
}
