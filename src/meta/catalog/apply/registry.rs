//! The registry of sessions, in the root shard. Each open session has a *lease*: a row that its process must renew
//! regularly. If the renewals stop, the session is fenced.
//!
//! # Invariants
//! The id of a session is the log index of the command that opened it, so ids grow and are never reused. When a command
//! ends a session, the command's log index is stored as the "horizon". A session with an id below the horizon is either
//! in the registry or fenced (permanently refused).

use cairn_types::SessionId;

use super::draft::Draft;
use super::fence::remove_session;
use super::format::check_release;
use super::halt::{Halt, refuse};
use crate::command::{CloseSession, FenceSessions, OpenSession, RenewSession};
use crate::keys::{Table, horizon_key, lease_key, prefix_range, root_prefix, session_key};
use crate::limits::SESSIONS_MAX;
use crate::reply::Refusal;
use crate::rows::{HorizonRow, LeaseRow, SessionRow};

pub(super) fn open(draft: &mut Draft<'_>, command: &OpenSession) -> Result<SessionId, Halt> {
    check_release(draft, command.node, &command.release)?;
    let range = prefix_range(root_prefix(Table::Lease));
    let mut open = 0;
    for row in draft.state.scan(&range.start[..]..&range.end[..]) {
        row?;
        open += 1;
    }
    if open >= SESSIONS_MAX {
        return refuse(Refusal::TooManySessions);
    }
    let session = SessionId(draft.index.0);
    let row = LeaseRow {
        node: command.node,
        purpose: command.purpose.clone(),
        opened: draft.now,
        renewed: draft.now,
        release: command.release.clone(),
        ..LeaseRow::default()
    };
    draft.put(lease_key(session), &row);
    draft.put(session_key(draft.shard.shard, session), &SessionRow::default());
    Ok(session)
}

/// Renews the lease of a session.
pub(super) fn renew(draft: &mut Draft<'_>, command: &RenewSession) -> Result<(), Halt> {
    let key = lease_key(command.session);
    let Some(mut row) = draft.get::<LeaseRow>(&key)? else {
        return refuse(Refusal::NoSuchSession);
    };
    row.renewed = row.renewed.max(draft.now);
    row.oldest_reads = command.oldest_reads.clone();
    draft.put(key, &row);
    Ok(())
}

pub(super) fn close(draft: &mut Draft<'_>, command: &CloseSession) -> Result<(), Halt> {
    end(draft, std::iter::once(command.session.0))
}

pub(super) fn fence(draft: &mut Draft<'_>, command: &FenceSessions) -> Result<(), Halt> {
    if command.sessions.len() > SESSIONS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    end(draft, command.sessions.iter())
}

/// Ends sessions. Sessions that are not registered are ignored.
fn end(draft: &mut Draft<'_>, sessions: impl Iterator<Item = u64>) -> Result<(), Halt> {
    let mut ended = false;
    for session in sessions.map(SessionId) {
        if draft.get::<LeaseRow>(&lease_key(session))?.is_some() {
            ended = true;
            draft.delete(lease_key(session));
            let row: SessionRow = draft.get(&session_key(draft.shard.shard, session))?.unwrap_or_default();
            remove_session(draft, session, &row);
        }
    }
    if ended {
        let horizon = SessionId(draft.index.0);
        draft.put(horizon_key(draft.shard.shard), &HorizonRow { horizon });
    }
    Ok(())
}
