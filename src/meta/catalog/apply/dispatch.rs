//! Finds the function (handler) that applies a command to the rows of a shard, and calls it.

use super::checked;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{AppliedBy, CommandBody, TypedCommand, call_handler};
use crate::reply::{Refusal, Reply, ReplyValue};

/// Runs the handler of a command. A data shard (one that holds object keys) refuses commands meant for the root shard,
/// and vice versa.
pub(super) fn run(draft: &mut Draft<'_>, body: &CommandBody) -> Result<Reply, Halt> {
    if matches!((body.rules().shard, draft.shard.is_root()), (AppliedBy::Data, true) | (AppliedBy::Root, false)) {
        return refuse(Refusal::WrongShard);
    }
    checked::verify(draft, body)?;
    call_handler!(draft, body)
}

/// Wraps a handler's result in a `Reply`, for `call_handler!`. The type parameter `C` makes the compiler check that the
/// handler returns the reply type that the command declares.
fn pack<C: TypedCommand>(reply: C::Reply) -> Reply {
    reply.pack()
}
