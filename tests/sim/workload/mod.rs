//! The simulated clients. They send random operations and record every answer in a history for the checks to examine.

mod actor;
mod bodies;
mod choice;
mod history;
pub(crate) mod versions;
mod writers;

pub(crate) use self::actor::{Actor, BUCKET, CONTESTED, KEYS, list_all, read};
pub(crate) use self::bodies::{Bodies, ETag, etag_of};
pub(crate) use self::history::{Act, Entry, History, ListedPage, Outcome};
pub(crate) use self::writers::{Ledger, SlowUpload, Writers};
