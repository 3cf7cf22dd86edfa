//! Elects a single process to run a background job. Each session states a purpose, such as "gateway". Among sessions
//! with the same purpose, the oldest wins.
//!
//! Correctness does not depend on this choice. If two processes believe that they are chosen, they do the same work
//! twice. If no process is chosen for a while, the next one does the work that was left.

use cairn_catalog::query::{GetOpenSessions, OpenSessions};
use cairn_runtime::{Instant, boxed};
use cairn_types::SessionId;

use super::WriterSession;
use crate::client::Route;
use crate::error::MetadataError;

impl WriterSession {
    /// Returns whether this session is the oldest one of its purpose.
    #[boxed]
    pub async fn is_oldest(&self, deadline: Instant) -> Result<bool, MetadataError> {
        let open = self.client().query(Route::ROOT, GetOpenSessions, deadline).await?;
        Ok(is_oldest(&open, self.id()))
    }
}

/// Returns whether `own` is the oldest session with its purpose. Returns `false` if `own` is not registered, for
/// example because it was fenced.
fn is_oldest(open: &OpenSessions, own: SessionId) -> bool {
    let Some(mine) = open.sessions.iter().find(|session| session.session == own) else { return false };
    let same = open.sessions.iter().filter(|session| session.row.purpose == mine.row.purpose);
    same.map(|session| session.session).min() == Some(own)
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::RegisteredSession;
    use cairn_catalog::rows::LeaseRow;

    use super::{OpenSessions, SessionId, is_oldest};

    fn registry(sessions: &[(u64, &str)]) -> OpenSessions {
        let registered = |(session, purpose): &(u64, &str)| RegisteredSession {
            session: SessionId(*session),
            row: LeaseRow { purpose: (*purpose).to_owned(), ..LeaseRow::default() },
            ..RegisteredSession::default()
        };
        OpenSessions { sessions: sessions.iter().map(registered).collect(), ..OpenSessions::default() }
    }

    #[test]
    fn only_sessions_of_the_same_purpose_are_compared() {
        let open = registry(&[(3, "admin"), (5, "gateway"), (8, "gateway")]);
        assert!(is_oldest(&open, SessionId(5)));
        assert!(is_oldest(&open, SessionId(3)));
        assert!(!is_oldest(&open, SessionId(8)));
    }

    #[test]
    fn a_fenced_session_is_never_the_oldest() {
        assert!(!is_oldest(&registry(&[(8, "gateway")]), SessionId(5)));
    }
}
