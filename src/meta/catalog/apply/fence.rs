//! Applies two commands that limit what a session can still do:
//! - `Fence` ends dead sessions. The shard refuses all commands of a *fenced* session, for good. The root shard does
//!   not use this command: there, the module `registry` fences sessions.
//! - `ResolveBlobs` is a session's promise not to add certain blobs to the metadata any more. These blobs are
//!   *resolved*. If nothing references a resolved blob, the garbage collector may delete it.

use bytes::Bytes;
use cairn_types::{BlobSequence, SessionId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{Fence, ResolveBlobs};
use crate::keys::{Table, horizon_key, prefix_range, replies_prefix, session_key, shard_prefix};
use crate::limits::{FLOOR_EXCEPTIONS_MAX, SESSIONS_MAX};
use crate::reply::Refusal;
use crate::rows::{HorizonRow, SessionRow};
use crate::state::{ReadError, contradiction, decode_row};

/// Fences every session whose id is below `command.horizon`, unless the root shard lists the session as live.
///
/// A live session has no row in this shard until it sends its first command here. Such a session gets a row now,
/// because a session that is below the horizon and has no row counts as fenced.
pub(super) fn fence(draft: &mut Draft<'_>, command: &Fence) -> Result<(), Halt> {
    if command.live.len() > SESSIONS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let key = horizon_key(draft.shard.shard);
    let before: HorizonRow = draft.get(&key)?.unwrap_or_default();
    if command.horizon <= before.horizon {
        return Ok(());
    }
    let mut with_row = Vec::new();
    for (session, row) in sessions_below(draft, command.horizon)? {
        if command.live.contains(session.0) {
            with_row.push(session.0);
        } else {
            remove_session(draft, session, &row);
        }
    }
    for session in command.live.iter().take_while(|session| *session < command.horizon.0) {
        // If a session is below the old horizon and has no row, it is already fenced. It stays fenced.
        if session >= before.horizon.0 && with_row.binary_search(&session).is_err() {
            draft.put(session_key(draft.shard.shard, SessionId(session)), &SessionRow::default());
        }
    }
    draft.put(key, &HorizonRow { horizon: command.horizon });
    Ok(())
}

/// Removes a session's row and its stored replies.
pub(super) fn remove_session(draft: &mut Draft<'_>, session: SessionId, row: &SessionRow) {
    if !row.replies.is_empty() {
        draft.delete_range(prefix_range(replies_prefix(draft.shard.shard, session)));
    }
    draft.delete(session_key(draft.shard.shard, session));
}

/// Returns the sessions that have a row and an id below `horizon`, in the order of their ids.
fn sessions_below(draft: &Draft<'_>, horizon: SessionId) -> Result<Vec<(SessionId, SessionRow)>, ReadError> {
    let start = shard_prefix(Table::Session, draft.shard.shard);
    let end = session_key(draft.shard.shard, horizon);
    draft
        .state
        .scan(&start[..]..&end[..])
        .map(|row| {
            let (key, value) = row?;
            Ok((session_of(&key)?, decode_row(&key, value)?))
        })
        .collect()
}

fn session_of(key: &Bytes) -> Result<SessionId, ReadError> {
    let raw = key.get(5..).and_then(|raw| raw.try_into().ok());
    raw.map(|raw| SessionId(u64::from_be_bytes(raw)))
        .ok_or_else(|| contradiction(key, "the key is not that of a session"))
}

/// Raises the session's blob floor. All blobs with a number below the floor are resolved, except those that are listed
/// as exceptions.
///
/// A resolved blob stays resolved, in whatever order these commands arrive. For example, the stored floor is 10 with
/// the exception 7. A late command has the floor 8 with the exceptions 5 and 7. Blob 5 is already resolved, so the
/// result is still floor 10 with the exception 7.
pub(super) fn resolve_blobs(draft: &mut Draft<'_>, command: &ResolveBlobs) -> Result<(), Halt> {
    if command.exceptions.len() > FLOOR_EXCEPTIONS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let row = &mut draft.session_row;
    let unresolved_by_command = |sequence: u64| sequence >= command.floor.0 || command.exceptions.contains(sequence);
    let floor = row.blob_floor.max(command.floor);
    let exceptions = row
        .blob_exceptions
        .iter()
        .chain(command.exceptions.iter())
        .filter(|sequence| *sequence < floor.0)
        .filter(|sequence| !row.is_resolved(BlobSequence(*sequence)) && unresolved_by_command(*sequence))
        .collect();
    row.blob_exceptions = exceptions;
    row.blob_floor = floor;
    Ok(())
}
