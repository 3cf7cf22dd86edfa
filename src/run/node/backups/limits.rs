//! The limits and intervals of automatic backups.

use std::time::Duration;

use cairn_types::MIB;

/// Time from one backup to the next.
pub(super) const INTERVAL: Duration = Duration::from_hours(24);

/// Number of backups that are kept.
pub(super) const KEPT: usize = 3;

/// Entries in the list of backups. Beyond [`KEPT`], the list has files that could not be removed yet.
pub(super) const LISTED_MAX: usize = 32;

/// Pairs of a gateway and a place whose marks the list keeps.
pub(super) const CLAIMS_MAX: usize = 32;

/// Marks that are kept for one such pair: the found one, the next one, and two of calls that may still be under way.
pub(super) const MARKS_MAX: usize = 4;

/// Size of an owner record, in bytes.
pub(super) const OWNER_BYTES_MAX: usize = 4_096;

/// Time in which a running original notices a copy's mark, and contests the place. It looks once in each [`PAUSE`], or
/// [`RETRY_PAUSE`]. Until then, a process removes at most one of the backups that it has inherited.
pub(super) const OBJECTION_WAIT: Duration = Duration::from_mins(10);

/// Data directories of `cairn server` that get a copy.
pub(super) const COPIES_MAX: usize = 2;

/// Time from the start of a process to its first look at the list. The disks and metadata members come first.
pub(super) const FIRST_PAUSE: Duration = Duration::from_mins(2);

/// Pause between two looks at the list.
pub(super) const PAUSE: Duration = Duration::from_mins(1);

/// Pause after a failed backup.
pub(super) const RETRY_PAUSE: Duration = Duration::from_mins(5);

/// Age at which the last backup is a problem. The alert `CairnBackupFailed` relies on this problem.
pub(super) const AGE_MAX: Duration = Duration::from_hours(48);

/// A process that has just started allows this time for a backup, before it reports an old or missing one.
pub(super) const START_GRACE: Duration = Duration::from_mins(15);

/// A backup may lie this far in the future, because the clocks of two gateways differ. Beyond that, a clock was wrong.
pub(super) const CLOCK_SLACK: Duration = Duration::from_hours(1);

/// Age at which a backup is replaced if one of its files is gone. A script that moves each file away then causes a
/// backup every hour, and not every minute.
pub(super) const REPLACE_AFTER: Duration = Duration::from_hours(1);

/// Longest time by which failing backups delay the upgrade of `cairn server`.
pub(super) const UPGRADE_DELAY_MAX: Duration = Duration::from_hours(1);

/// Longest wait of `cairn cluster upgrade finish` for a sign of progress. A gateway reports every 30 seconds, and takes
/// over from a dead one after about as long.
pub(super) const PROGRESS_WAIT_MAX: Duration = Duration::from_mins(3);

/// Pause between two looks of that command at the job's report.
pub(super) const REPORT_PAUSE: Duration = Duration::from_millis(200);

/// Longest wait for one answer of the metadata, and for one call to a device.
pub(super) const ANSWER_WAIT_MAX: Duration = Duration::from_mins(1);
/// Longest wait for the note of a download. The last piece of the backup waits for it.
pub(super) const NOTE_WAIT_MAX: Duration = Duration::from_secs(3);

/// Smallest part of an upload to a remote, in bytes. It is held in memory.
pub(super) const PART_BYTES_MIN: u64 = 16 * MIB;

/// Parts for a backup of the expected size. S3 allows 10,000, so the metadata may double between two backups.
pub(super) const PARTS_EXPECTED_MAX: u64 = 5_000;
