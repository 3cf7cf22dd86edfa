//! The *jobs*: operations that do more than read or change the metadata, such as garbage collection.

mod backup;
mod verify;

pub use backup::{BackupJobs, CheckRestore, FinishRestore, LostLine, ReadBackup, RestoreReport};
pub use verify::Verify;
