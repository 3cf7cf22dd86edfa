//! Limits of a storage node and its clients.

use std::time::Duration;

use cairn_types::{GIB, KIB, MIB};

/// Longest time for which another process can reserve room (memory for an incoming fragment).
pub const RESERVATION_KEEP_MAX: Duration = Duration::from_secs(120);

/// Maximum number of reservations that other processes can hold at once. Further requests are refused as `Busy`.
pub const RESERVATIONS_MAX: usize = 4_096;

/// Longest fragment that is sent without reserving room first. If the disk has no room, the fragment must be sent
/// again. For short fragments, an occasional wasted transfer costs less than a reservation before every put.
pub const ROOM_WITH_DATA_BYTES_MAX: u64 = 256 * KIB;

/// Longest fragment that is sent in one call with others. A batch then fits into one buffer of the receiver.
pub const BATCHED_FRAGMENT_BYTES_MAX: u64 = 64 * KIB;

/// Maximum number of fragments in one call.
pub const BATCH_FRAGMENTS_MAX: usize = 16;

/// Longest time that a batch of fragments waits for the previous put to its disk. A sync of a hard disk takes about as
/// long.
pub const BATCH_WAIT_MAX: Duration = Duration::from_millis(10);

/// If a disk refuses a fragment for lack of room, the sender becomes careful for this long. It then reserves room on
/// that disk before every put, even for short fragments.
pub const ROOM_SHORT_FOR: Duration = Duration::from_secs(10);

/// Interval at which a stopping node checks whether all fragments with reserved room have arrived.
pub(crate) const LEAVE_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Deadline of the call that gives unused room back.
pub(crate) const RELEASE_WAIT_MAX: Duration = Duration::from_secs(5);

/// Time for which a disk counts as down after a failed call.
pub const DOWN_RETRY: Duration = Duration::from_secs(2);

/// Interval at which a disk looks for segments to compact.
pub const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(10);

/// An idle disk closes its newest segment early only if at least this many bytes in it are dead (deleted). Only a
/// closed segment can be compacted.
pub const IDLE_SEGMENT_DEAD_BYTES_MIN: u64 = 16 * MIB;

/// Size of the ballast file. This file only occupies space, and is removed when other programs have filled the device.
/// The size must exceed 256 MiB: after a device was full, the key-value engine of a metadata shard needs 256 MiB of
/// free space to write again.
pub const BALLAST_BYTES: u64 = 320 * MIB;

/// Size of one write when the ballast is filled with random bytes. A client's write waits for at most one such write.
pub const BALLAST_WRITE_BYTES: u64 = MIB;

/// A device with more free space than this needs no ballast yet: no program writes that much within
/// [`BALLAST_INTERVAL`].
pub const BALLAST_FREE_MAX: u64 = 32 * GIB;

/// The ballast is removed when free space falls below this value. The value must exceed 128 MiB: below 128 MiB, a
/// metadata node on the device refuses even deletes.
pub const BALLAST_FREE_MIN: u64 = 160 * MIB;

/// Interval at which the free space of a device is checked.
pub const BALLAST_INTERVAL: Duration = Duration::from_secs(5);

/// Delay before retrying a failed compaction. It is long because each attempt may read the whole segment.
pub const COMPACTION_RETRY: Duration = Duration::from_secs(6 * 3_600);

/// The scrub reads every byte of a disk at least once within this time.
pub const SCRUB_WITHIN: Duration = Duration::from_secs(14 * 24 * 3_600);

/// Time from the start of one scrub round to the start of the next. A scrub round reads the whole disk once.
pub const SCRUB_INTERVAL: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The scrub reads fast enough to finish a round in this time.
pub const SCRUB_ROUND: Duration = Duration::from_secs(5 * 24 * 3_600);

/// Minimum read rate of the scrub, which lets it finish a small disk quickly. Large disks are read faster, to finish
/// within `SCRUB_ROUND`: 1 TiB needs more than twice this rate.
pub const SCRUB_BYTES_PER_SECOND_MIN: u64 = MIB;

/// Delay before the scrub retries segments that it could not read completely.
pub const SCRUB_RETRY: Duration = Duration::from_secs(3_600);

/// Bytes that the scrub reads between two pauses. Even a slow disk reads this much in 0.1 seconds. A record above this
/// size is read whole, without a pause.
pub const SCRUB_BURST_BYTES: u64 = MIB;

/// When the scrub is behind its schedule, it skips pauses to regain at most this much time. That is enough to make
/// up for one slow read.
pub const SCRUB_CATCH_UP_MAX: Duration = Duration::from_secs(5);

/// Bytes that the scrub reads before it saves its progress. After a restart, the scrub resumes at the saved position.
pub const SCRUB_SAVE_BYTES: u64 = 256 * MIB;

/// Pause before the scrub retries a fragment that it could not read. This is enough time to reset a controller or to
/// plug in a loose cable.
pub const SCRUB_RECHECK_PAUSE: Duration = Duration::from_secs(600);

/// Maximum number of unreadable fragments that the scrub collects before it rechecks them.
pub const SCRUB_SUSPECTS_MAX: usize = 65_536;

// Worst case for the time between two reads: a byte is read at the start of one round and at the end of the next.
const _: () = assert!(SCRUB_INTERVAL.as_secs() + SCRUB_ROUND.as_secs() <= SCRUB_WITHIN.as_secs());

/// Maximum number of fragments in one page of a listing. With typical object keys, a page has about 1 MiB.
pub const LIST_FRAGMENTS_MAX: usize = 4_096;

/// Interval at which every storage node is asked for its status. Such a call is a *ping*.
pub const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Longest wait for the answer to a ping.
pub const PING_WAIT_MAX: Duration = Duration::from_millis(800);

/// Status calls within this time share one probe and one look at the free space, unless the disk was written to. The
/// pings of all processes on a machine arrive within a few milliseconds.
pub(crate) const LOOK_SHARED_FOR: Duration = Duration::from_millis(50);

/// A disk counts as missing when reads from its device have failed for this long.
pub const READ_ERRORS_MAX: Duration = Duration::from_secs(4);

/// A disk counts as missing when a read is waiting and its device has finished nothing for this long. The value is
/// chosen so that the cluster's status shows a missing disk within 10 s. After these 4 s, up to 5 s more pass until the
/// node has sent its next report and the healer (in the root shard's leader) has processed it.
pub const DEVICE_SILENCE_MAX: Duration = Duration::from_secs(4);

/// Gateways stop reading from a device when one read has waited this long for an answer. The limit is generous: if all
/// disks of a controller pause together, slow answers serve clients better than errors.
pub const READ_STALL_MAX: Duration = Duration::from_secs(30);

/// The only disk of `cairn server` is probed for this long after its last use. Then it rests, so that it can sleep.
pub(crate) const PROBED_AFTER_USE: Duration = Duration::from_secs(30);

/// A disk counts as stalled when writes have waited for this long and none has ended. The value equals `LATE_WAIT_MAX`
/// in `cairn-objects`: once a blob is durable, a gateway lets the remaining fragment writes continue for that long.
pub const WRITE_STALL_MAX: Duration = Duration::from_secs(5);

/// On a busy disk, rebuilding may transfer one byte after clients have transferred this many. So rebuilding gets a
/// tenth of the bandwidth.
pub const CLIENT_BYTES_PER_REBUILD_BYTE: u64 = 9;

/// When clients and rebuilding share a disk's bandwidth, each read or write counts as at least this many bytes. Below
/// this size, the cost hardly depends on the length.
pub const TRANSFER_BYTES_MIN: u64 = 64 * KIB;

/// Rebuilding can save up the unused part of its tenth of the bandwidth, but at most this many bytes. The value
/// is the size of one fragment of a 16 MiB blob with the geometry 4+2.
pub const REBUILD_CREDIT_BYTES_MAX: u64 = 4 * MIB;

/// Rebuilding may use all of a disk's bandwidth once clients have not used the disk for this long.
pub const CLIENTS_QUIET_AFTER: Duration = Duration::from_millis(200);

/// Longest time that rebuilding waits for a busy disk. The read or write then begins anyway, so that it can still
/// finish before its deadline.
pub const REBUILD_WAIT_MAX: Duration = Duration::from_secs(4);

/// Longest wait for the device in a status call. If the device takes longer, the last known free space is reported.
pub const SPACE_WAIT_MAX: Duration = Duration::from_millis(200);

const _: () = assert!(SPACE_WAIT_MAX.as_millis() < PING_WAIT_MAX.as_millis());

// After a failed ping, a node counts as down for `DOWN_RETRY`. The next ping must end within that time. Otherwise a
// dead node would briefly count as up between two pings.
const _: () = assert!(PING_INTERVAL.as_millis() + PING_WAIT_MAX.as_millis() < DOWN_RETRY.as_millis());

/// The share of a disk's segments and free space that downloads from tiers leave free besides the disk's reserve, for
/// clients and healing.
pub(crate) const KEPT_FREE_PERCENT: u64 = 10;
