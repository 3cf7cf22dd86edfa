//! Commands about the time that a shard trusts.

use cairn_types::UnixMillis;
use cairn_types::record::record;

use crate::rows::ClockRow;

record! {
    /// Stores the leader's time, for its successors and for the next start.
    pub struct NoteClock {
        1 => pub row: ClockRow,
        /// The stored row, as the leader knows it. So a late note cannot undo `AcceptClock`.
        2 => pub replaces: Option<ClockRow>,
    }
}

record! {
    /// Ends the doubt about the clocks that show about `time`.
    pub struct AcceptClock {
        /// The present time, which an operator has confirmed.
        1 => pub time: UnixMillis,
    }
}
