//! The admin operations behind `cairn migrate`. They store orders, which the replicators carry out.

mod exclusions;
mod held_changes;
mod keys;
mod late_writes;
mod orders;
mod preview;
mod restore;
mod selection;
mod settle;
mod start;
mod status;

pub use held_changes::SettleWriteBack;
pub use keys::NameMigrationKeys;
pub use late_writes::{FindLateWrites, LateWrites};
pub(crate) use orders::order_verify;
pub use orders::{CancelMigration, FinishMigration, LimitMigration, PauseMigration, ResumeMigration, RunMigration};
pub use preview::{ListSourceBuckets, PreviewStart, SourceBuckets, Standing, StartPreview};
pub use restore::RestoreBackup;
pub(crate) use selection::Chosen;
pub use selection::Selection;
pub use settle::{ConflictList, KeyInConflict, ListConflicts, SettleConflict, SettledConflict, Take};
pub use start::StartMigration;
pub use status::{FailedKey, MigrationLine, MigrationList, MigrationState, ShowMigrations};
