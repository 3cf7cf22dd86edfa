//! Gives each command its time, and keeps the shard's `ClockRow`. `clock_watch.rs` has the decisions.
//!
//! # Invariants
//! A leader compares its clocks for each command, and reads the row before the first command of its term. So no command
//! relies on a periodic look. Each shard has its own row, so a data shard needs no other shard to judge a retention.
//!
//! # Crash
//! A jump is stored within `CLOCK_CHECK_INTERVAL`. After a crash before that, the start sees the jump as a gap.

use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody, NoteClock};
use cairn_catalog::format::DOUBTS_FORMAT;
use cairn_catalog::limits::CLOCK_JUMP_MS;
use cairn_catalog::reply::Reply;
use cairn_catalog::rows::ClockRow;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, Instant};
use cairn_types::{ShardId, UnixMillis};
use parking_lot::{Mutex, MutexGuard};

use super::clock_watch::{ClockWatch, Reading};
use super::shard::read_error;
use super::{Node, Shard};
use crate::limits::{BACKGROUND_TIMEOUT, CLOCK_CHECK_INTERVAL};
use crate::service::ServiceError;

/// The time of one member of a shard.
pub(super) struct MemberTime {
    clock: Clock,
    started: Instant,
    state: Mutex<State>,
}

struct State {
    watch: ClockWatch,
    /// The last term in which this member has read the row as the leader.
    read_in_term: Option<u64>,
    /// The time of the last command that was proposed here.
    proposed: UnixMillis,
}

/// The times that a leader adds to a command.
#[derive(Clone, Copy)]
pub(super) struct Stamp {
    pub(super) proposed_at: UnixMillis,
    pub(super) trusted_at: Option<UnixMillis>,
}

impl MemberTime {
    pub(super) fn new(clock: Clock) -> Self {
        let started = clock.now();
        let watch = ClockWatch::new(read(&clock, started));
        Self { clock, started, state: Mutex::new(State { watch, read_in_term: None, proposed: UnixMillis(0) }) }
    }

    fn look(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        state.watch.look(read(&self.clock, self.started));
        state
    }

    /// Returns the times for the next command. They do not follow a clock that goes back, unless it ends a jump.
    /// With `dates_by_expected`, a clock that is far behind does not date the command.
    fn next_stamp(&self, dates_by_expected: bool) -> Stamp {
        let mut state = self.look();
        let present = state.watch.present().clone();
        let is_from_jump = state.proposed.0 > present.wall.max(present.expected).0.saturating_add(CLOCK_JUMP_MS);
        let date = if dates_by_expected && present.is_behind() { present.expected } else { present.wall };
        state.proposed = if is_from_jump { date } else { date.max(state.proposed) };
        let trusted = if present.is_behind() { present.wall } else { present.trusted(state.proposed) };
        Stamp { proposed_at: state.proposed, trusted_at: (trusted < state.proposed).then_some(trusted) }
    }
}

fn read(clock: &Clock, started: Instant) -> Reading {
    Reading {
        wall: clock.wall(),
        since_boot: clock.since_boot().as_millis() as u64,
        running: (clock.now() - started).as_millis() as u64,
    }
}

impl Shard {
    /// Returns the times for a command that this member proposes now.
    pub(super) async fn stamp(&self, deadline: Instant) -> Result<Stamp, ServiceError> {
        self.read_clock_row_once(deadline).await?;
        // Without a trusted time in the command, a wrong expected time would end retentions.
        let is_behind = self.time.look().watch.present().is_behind();
        let dates_by_expected = !is_behind || self.applied_format().await? >= DOUBTS_FORMAT;
        let stamp = self.time.next_stamp(dates_by_expected);
        // A member of an older release would ignore the trusted time, and apply the command differently.
        let is_too_early = stamp.trusted_at.is_some() && self.applied_format().await? < DOUBTS_FORMAT;
        Ok(if is_too_early { Stamp { trusted_at: None, ..stamp } } else { stamp })
    }

    /// Returns this leader's present comparison of its clocks; `None` while the shard's format has no trusted time.
    pub(super) async fn present_clock(&self, deadline: Instant) -> Result<Option<ClockRow>, ServiceError> {
        if self.applied_format().await? < DOUBTS_FORMAT {
            return Ok(None);
        }
        self.read_clock_row_once(deadline).await?;
        Ok(Some(self.time.look().watch.present().clone()))
    }

    pub(super) async fn read_clock_row(&self) -> Result<(), ServiceError> {
        if let Some(row) = self.state.clock_row().await.map_err(|error| read_error(self.id, &error))? {
            self.time.look().watch.learn(&row);
        }
        Ok(())
    }

    async fn read_clock_row_once(&self, deadline: Instant) -> Result<(), ServiceError> {
        let term = self.led_term();
        if term.is_some() && self.time.state.lock().read_in_term == term {
            return Ok(());
        }
        // The newest row may still be in the log. Wait for a slow disk, as the command itself would.
        while self.state.applied() < self.log.last() {
            match self.linearize(deadline).await {
                Ok(()) => break,
                Err(ServiceError::Busy) if self.clock().now() < deadline => {}
                Err(error) => return Err(error),
            }
        }
        self.read_clock_row().await?;
        self.time.state.lock().read_in_term = term;
        Ok(())
    }

    /// Looks at the clocks, and stores the result if this member leads and the row is outdated. `is_quiet` says
    /// that the node's log has not grown since the last look.
    async fn check_clock(&self, node: &Node, is_quiet: bool) -> Result<(), ServiceError> {
        self.read_clock_row().await?;
        self.time.look().watch.end_long_doubt(|| self.clock().is_synchronised());
        if !self.is_leader() || self.time.look().watch.due_note().is_none() {
            return Ok(());
        }
        // Other members take their time from the row, so they need every note.
        if is_quiet && self.membership().nodes().count() == 1 && self.time.look().watch.is_note_routine() {
            return Ok(());
        }
        let deadline = self.clock().now() + BACKGROUND_TIMEOUT;
        if self.present_clock(deadline).await?.is_none() {
            return Ok(());
        }
        let note = {
            let state = self.time.look();
            let Some(row) = state.watch.due_note() else { return Ok(()) };
            NoteClock { row, replaces: state.watch.stored().cloned(), ..NoteClock::default() }
        };
        let command = Command { body: CommandBody::NoteClock(note.clone()), ..Command::default() };
        if matches!(self.submit(node, &command, deadline).await?, Reply::Refused(_)) {
            return Ok(());
        }
        if self.id == ShardId::ROOT {
            log_change(&note);
        }
        self.time.look().watch.noted(note.row);
        Ok(())
    }
}

fn log_change(note: &NoteClock) {
    let ClockRow { wall, expected, .. } = &note.row;
    match (note.replaces.as_ref().and_then(ClockRow::jump), note.row.jump()) {
        (None, Some(_)) => tracing::warn!(
            %wall, %expected,
            "the clock has jumped, so deletion by date and the end of retentions wait; \
             set the clock, or run `cairn admin clock accept`"
        ),
        (Some(_), None) => tracing::info!(%wall, "the clock is trusted again"),
        _ => {}
    }
}

/// Runs on every node until shutdown. Followers look too, because each of them may lead later.
pub(super) async fn run(node: Arc<Node>) {
    let context = node.context.clone();
    let mut last_mark = None;
    loop {
        let pause = context.clock.sleep_about(CLOCK_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        let mark = Some(node.log_mark());
        let is_quiet = std::mem::replace(&mut last_mark, mark) == mark;
        // The notes of all shards share one sync of the log.
        let shards = node.all_shards();
        let checks = futures::future::join_all(shards.iter().map(|shard| shard.check_clock(&node, is_quiet))).await;
        if let Some(error) = checks.into_iter().find_map(Result::err) {
            tracing::debug!(%error, "the time of a shard was not stored; the next check tries again");
        }
    }
}
