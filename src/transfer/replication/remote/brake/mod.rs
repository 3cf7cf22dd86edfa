//! Keeps a write-back from emptying its source, and from destroying objects that its migration has left out.
//!
//! The feed only *announces* a delete: it counts the delete, and sets it aside. The delete is sent when no other has
//! been announced for a moment, so a burst is known before its first request. Beyond the limit, deletes are refused
//! and stay set aside until the operator sends or drops them. Other writes go on.
//!
//! `count` decides, `gate` applies the decisions to a delivery, `census` measures the source, `store` keeps the
//! counts, and `orders` serves the operator.
//!
//! # Crash
//! Each batch stores its counts at its end. A repeated batch announces its deletes twice, which holds too early. A
//! crash can lose the sent deletes of one batch, which were announced before.

mod census;
mod count;
mod gate;
mod orders;
mod store;

use cairn_catalog::rows::{SetAsideReason, SetAsideRow};
use cairn_types::UnixMillis;

pub use self::count::HeldOrder;
pub(super) use self::gate::{Brake, BrakeLocks, Passage};
pub use self::orders::settle_held;
pub(crate) use self::store::last_drop;
use crate::site::reason;

/// The versions of one key that a migration's options leave at the source.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Unselected {
    pub is_excluded: bool,
    pub older_than: Option<UnixMillis>,
    pub noncurrent: bool,
}

/// Returns the explanation in a row that waits for the operator; `None` for any other row.
pub(crate) fn held_because(row: &SetAsideRow) -> Option<&str> {
    let SetAsideReason::Failed(text) = &row.reason else { return None };
    let (name, message) = text.split_once(": ")?;
    [reason::DELETE_HELD, reason::DST_LEFT_OUT].contains(&name).then_some(message)
}

/// Names the two commands that end a hold.
pub fn held_advice(bucket: &str) -> String {
    format!(
        "`cairn migrate write-back {bucket} --drop-held` leaves the source as it is, and `cairn migrate write-back \
         {bucket} --send-held` sends the changes"
    )
}
