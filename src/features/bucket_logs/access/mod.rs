//! Access logs: one line for each request, collected in memory and delivered as best effort.

mod buffer;
mod deliver;
mod job;
mod oss_line;
mod record;

pub(crate) use deliver::{Waiting, flush};
pub(crate) use job::TargetCheckJob;
pub use record::{AccessRecord, HttpFields, OperationLabel};
