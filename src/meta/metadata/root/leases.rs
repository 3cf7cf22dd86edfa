//! The *lease* of a session is the time for which the session stays open without a renewal. The leader of the root
//! shard keeps the leases in memory only. With each renewal, a session also reports its oldest open reads, so that the
//! garbage collector keeps their data.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::limits::SESSIONS_MAX;
use cairn_catalog::query::{GetOpenSessions, OpenSessions, TypedQuery};
use cairn_catalog::rows::NumberSet;
use cairn_runtime::gauges::Samples;
use cairn_runtime::{Clock, Instant};
use cairn_types::{LogIndex, SessionId, ShardId};
use parking_lot::Mutex;

use crate::node::Shard;
use crate::rates::DemandBoard;
use crate::service::{RenewCall, ServiceError};

pub(crate) struct Leases {
    lease: Duration,
    /// The leases of all sessions. `None` while another node leads.
    table: Mutex<Option<LeaseTable>>,
    pub(crate) demands: Mutex<DemandBoard>,
}

struct LeaseTable {
    /// Term in which this node leads. The table is worthless in any other term.
    term: u64,
    /// Time at which this leader gave every session a full lease.
    since: Instant,
    sessions: BTreeMap<SessionId, Lease>,
}

struct Lease {
    ends: Instant,
    oldest_reads: BTreeMap<ShardId, LogIndex>,
}

impl Leases {
    pub(crate) fn new(lease: Duration) -> Self {
        Self { lease, table: Mutex::new(None), demands: Mutex::default() }
    }

    /// Adds the number of open sessions and its limit to the metrics, if this node leads the root shard.
    pub(crate) fn read_gauges(&self, samples: &mut Samples) {
        let Some(open) = self.table.lock().as_ref().map(|table| table.sessions.len()) else { return };
        samples.add("cairn_limit_capacity", &[("limit", &"sessions")], SESSIONS_MAX as u64);
        samples.add("cairn_limit_used", &[("limit", &"sessions")], open as u64);
    }

    /// Drops all leases. Called when the node no longer leads.
    pub(crate) fn end(&self) {
        *self.table.lock() = None;
    }

    /// Gives every session a full lease when the node begins to lead. Returns `false` if the sessions cannot be read
    /// yet.
    pub(crate) async fn begin(&self, root: &Shard, clock: &Clock, deadline: Instant) -> bool {
        let Some(term) = root.led_term() else { return false };
        if self.table.lock().as_ref().is_some_and(|table| table.term == term) {
            return true;
        }
        let Ok(open) = open_sessions(root, deadline).await else { return false };
        let since = clock.now();
        let ends = since + self.lease;
        let lease = |session: SessionId| (session, Lease { ends, oldest_reads: BTreeMap::new() });
        let sessions = open.sessions.iter().map(|session| lease(session.session)).collect();
        *self.table.lock() = Some(LeaseTable { term, since, sessions });
        true
    }

    /// Renews a lease; returns `false` if the session is not registered.
    pub(crate) async fn renew(
        &self,
        root: &Shard,
        clock: &Clock,
        call: RenewCall,
        deadline: Instant,
    ) -> Result<bool, ServiceError> {
        if !root.is_leader() {
            return Err(ServiceError::NotLeader { hint: root.leader() });
        }
        let is_known = self.table.lock().as_ref().is_some_and(|table| table.sessions.contains_key(&call.session));
        if !is_known {
            let open = open_sessions(root, deadline).await?;
            if !open.sessions.iter().any(|session| session.session == call.session) {
                return Ok(false);
            }
        }
        let term = root.led_term();
        if let Some(table) = self.table.lock().as_mut().filter(|table| Some(table.term) == term) {
            let lease = Lease { ends: clock.now() + self.lease, oldest_reads: call.oldest_reads };
            table.sessions.insert(call.session, lease);
        }
        Ok(true)
    }

    /// Drops the leases of sessions that are no longer registered, and gives a full lease to registered sessions
    /// without one. Returns the sessions whose lease has expired.
    pub(super) fn expired(&self, open: &OpenSessions, now: Instant) -> NumberSet {
        let mut table = self.table.lock();
        let Some(table) = table.as_mut() else { return NumberSet::default() };
        table.sessions.retain(|session, _| open.sessions.iter().any(|open| open.session == *session));
        for session in &open.sessions {
            let lease = || Lease { ends: now + self.lease, oldest_reads: BTreeMap::new() };
            table.sessions.entry(session.session).or_insert_with(lease);
        }
        table.sessions.iter().filter(|(_, lease)| lease.ends <= now).map(|(session, _)| session.0).collect()
    }

    /// Finds the oldest unfinished read in each shard, among all sessions. Returns the log index at which that read
    /// looked up its object.
    ///
    /// # Errors
    /// `Busy` until every session has had time to report its reads. This error makes callers wait for this leader
    /// instead of looking for another.
    pub(crate) fn oldest_reads(
        &self,
        led_term: Option<u64>,
        now: Instant,
    ) -> Result<BTreeMap<ShardId, LogIndex>, ServiceError> {
        let table = self.table.lock();
        let present = table.as_ref().filter(|table| Some(table.term) == led_term);
        let table = present.filter(|table| now >= table.since + self.lease).ok_or(ServiceError::Busy)?;
        let mut oldest: BTreeMap<ShardId, LogIndex> = BTreeMap::new();
        for (shard, at) in table.sessions.values().flat_map(|lease| &lease.oldest_reads) {
            let known = oldest.entry(*shard).or_insert(*at);
            *known = (*known).min(*at);
        }
        Ok(oldest)
    }
}

/// Returns the registered sessions, using a linearizable read.
pub(super) async fn open_sessions(root: &Shard, deadline: Instant) -> Result<OpenSessions, ServiceError> {
    let answered = root.query(Arc::new(GetOpenSessions.into_query()), deadline).await?;
    GetOpenSessions::unpack(answered.answer).ok_or(ServiceError::Invalid)
}
