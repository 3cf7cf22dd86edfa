//! Makes sure that a command takes effect at most once.
//!
//! A gateway that gets no reply repeats the command with the same session and request number. The shard then returns
//! the stored reply and changes nothing.
//!
//! # Invariants
//! E1: the reply is written in the same batch as the changes. The reply is kept until the session raises its "request
//! floor" (the lowest request number that it may still retry) above the request's number. After that, a retry is
//! refused.
//!
//! If a command runs and is refused, the refusal is stored like any other reply, so a retry gets the same answer. Only
//! the refusals of `admit` are not stored, because the command has not run.

use cairn_types::{RequestNumber, SessionId};

use super::draft::Draft;
use super::halt::Halt;
use crate::command::{Command, SessionRule};
use crate::keys::{ShardContext, horizon_key, reply_key, session_key};
use crate::limits::REPLIES_PER_SESSION_MAX;
use crate::reply::{Refusal, Reply};
use crate::rows::{HorizonRow, SessionRow};
use crate::state::{CatalogRead, ReadError, read_row, required_row};

/// Whether a command runs.
pub(super) enum Admission {
    /// The command runs. Holds the session's row, or `None` for a command without a session (session id 0).
    Run(Option<SessionRow>),
    /// The command does not run. This is its reply, and nothing changes.
    Answer(Box<Reply>),
}

/// Decides whether a command runs.
///
/// A command of a session is refused if the session is fenced, or if the request's number is below the request floor. A
/// retry gets the stored reply. A new request runs, unless the shard already keeps too many replies for the session.
pub(super) fn admit(state: &dyn CatalogRead, shard: &ShardContext, command: &Command) -> Result<Admission, ReadError> {
    let refused = |refusal| Ok(Admission::Answer(Box::new(Reply::Refused(refusal))));
    let rule = command.body.rules().session;
    if command.session == SessionId(0) {
        return match rule {
            SessionRule::Required => refused(Refusal::SessionRequired),
            SessionRule::Optional | SessionRule::Forbidden => Ok(Admission::Run(None)),
        };
    }
    if command.number == RequestNumber(0) {
        return refused(Refusal::SessionRequired);
    }
    if rule == SessionRule::Forbidden {
        // The command could delete its own session's row, and that row is needed to record the reply.
        return refused(Refusal::OutOfBounds);
    }
    let Some(mut row) = live_session(state, shard, command.session)? else {
        return refused(Refusal::Fenced);
    };
    if command.number < row.request_floor {
        return refused(Refusal::BelowRequestFloor);
    }
    if row.replies.contains(command.number.0) {
        let reply = required_row(state, &reply_key(shard.shard, command.session, command.number))?;
        return Ok(Admission::Answer(Box::new(reply)));
    }
    // Count only the replies that remain after this command has raised the request floor.
    let floor = command.request_floor.0.min(command.number.0);
    let kept = row.replies.len() - row.replies.iter().take_while(|number| *number < floor).count();
    if kept >= REPLIES_PER_SESSION_MAX {
        return refused(Refusal::TooManyReplies);
    }
    // Request numbers begin at 1, and so does the floor.
    row.request_floor = row.request_floor.max(RequestNumber(1));
    Ok(Admission::Run(Some(row)))
}

/// Returns the row of a session, or `None` if the session is fenced. If the session has no row, its id decides: below
/// the shard's `HorizonRow::horizon` the session is fenced; otherwise it is new and gets a default row.
pub(crate) fn live_session(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    session: SessionId,
) -> Result<Option<SessionRow>, ReadError> {
    if let Some(row) = read_row::<SessionRow>(state, &session_key(shard.shard, session))? {
        return Ok(Some(row));
    }
    let horizon: HorizonRow = read_row(state, &horizon_key(shard.shard))?.unwrap_or_default();
    Ok((session >= horizon.horizon).then(SessionRow::default))
}

/// Stores the reply of a command that ran. Also raises the session's request floor to `floor`, and deletes the replies
/// of requests with lower numbers. The floor never rises above this command's number, because a retry may still need
/// this command's reply.
pub(super) fn record(draft: &mut Draft<'_>, floor: RequestNumber, reply: &Reply) {
    let (shard, session, number) = (draft.shard.shard, draft.session, draft.number);
    let mut row = std::mem::take(&mut draft.session_row);
    row.request_floor = row.request_floor.max(floor.min(number));
    for resolved in row.replies.take_below(row.request_floor.0) {
        draft.delete(reply_key(shard, session, RequestNumber(resolved)));
    }
    row.replies.insert(number.0);
    draft.put(reply_key(shard, session, number), reply);
    draft.put(session_key(shard, session), &row);
}

/// Applies `Noop`. The sender only wants to know whether [`admit`] accepts the session.
pub(super) fn noop(_draft: &mut Draft<'_>) -> Result<(), Halt> {
    Ok(())
}
