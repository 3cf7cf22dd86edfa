//! The journal: one line for each change, made from the bucket's feed.
//!
//! # Crash
//! A log object takes four steps, and any process can take the next one:
//! 1. Store a plan in the journal's state: the object's name, and its range of the feed.
//! 2. Write the object, unless the target has it already.
//! 3. Replace the plan by the new positions.
//! 4. Advance the feed's reader, so that the shard may remove the rows.
//!
//! The state changes by compare-and-swap. So each change belongs to exactly one plan, and each plan to one object.

mod feed;
mod job;
mod line;
mod roll;
mod state;

pub(crate) use feed::{begin, remove_unused_reader};
pub(crate) use job::JournalJob;
pub(crate) use roll::{Trigger, roll};

/// The name of the job, and of the place that holds a journal's state.
const JOB: &str = "journal";
