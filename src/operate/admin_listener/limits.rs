//! The limits of procedures. Those of requests are in `cairn_model::admin`, and those of connections in
//! `cairn_http_server`.

use std::time::Duration;

/// Timeout for one pass of the garbage collector that an administrator has started.
pub(crate) const COLLECT_WAIT_MAX: Duration = Duration::from_secs(100);

/// Timeout for checking all blobs against the disks. The check takes about a minute for 10 million blobs.
pub(crate) const VERIFY_WAIT_MAX: Duration = Duration::from_secs(3_600);

/// Timeout for one step of `heal verify --read`. A step reads at least one page of runs, and a run can have 5 GiB.
pub(crate) const READ_STEP_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Timeout for adding or removing a metadata node. It is long because each new member must copy all rows.
pub const MOVE_WAIT_MAX: Duration = Duration::from_secs(3_000);

/// Longest wait for one answer of the metadata during a backup, or at the end of a restore.
pub(crate) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(60);

/// Longest time for one step of `check-restore`: a little less than the time for which `cairn admin` waits for an
/// answer.
pub(crate) const CHECK_STEP_MAX: Duration = Duration::from_secs(3_500);

/// Maximum number of attempts to store a blob that `check-restore` has encoded again. An attempt succeeds only if all
/// fragments are stored, so it can fail because of one slow disk.
pub(crate) const STORE_ATTEMPTS_MAX: u32 = 5;
pub(crate) const STORE_PAUSE: Duration = Duration::from_secs(1);

/// The greatest age of a status page for `?recent`. With the console's own pause, a failure shows within 10 seconds.
pub(crate) const RECENT_STATUS_MAX: Duration = Duration::from_secs(4);
