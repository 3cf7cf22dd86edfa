//! Stores the time that a shard trusts. No handler reads this row: the leader does, and stamps its commands.

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{AcceptClock, NoteClock};
use crate::keys::clock_key;
use crate::reply::Refusal;
use crate::rows::ClockRow;

pub(super) fn note(draft: &mut Draft<'_>, command: &NoteClock) -> Result<(), Halt> {
    let key = clock_key(draft.shard.shard);
    if draft.get::<ClockRow>(&key)? != command.replaces {
        return refuse(Refusal::SourceChanged);
    }
    draft.put(key, &command.row);
    Ok(())
}

pub(super) fn accept(draft: &mut Draft<'_>, command: &AcceptClock) -> Result<(), Halt> {
    draft.put(clock_key(draft.shard.shard), &ClockRow::agreeing(command.time));
    Ok(())
}
