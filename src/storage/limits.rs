//! Limits of a storage node and its clients.

use std::time::Duration;

use cairn_types::{GIB, KIB, MIB};

/// Longest time that a node keeps room (memory for an incoming fragment) reserved for another process.
pub const RESERVATION_KEEP_MAX: Duration = Duration::from_secs(120);

/// Maximum number of reservations that other processes can hold at once. Further requests are refused as `Busy`.
pub const RESERVATIONS_MAX: usize = 4_096;

/// Longest fragment that is sent without reserving room first. If the disk has no room, the transfer is wasted. For
/// short fragments, an occasional wasted transfer costs less than a reservation before every put.
pub const ROOM_WITH_DATA_BYTES_MAX: u64 = 256 * KIB;

/// After a disk refuses a fragment for lack of room, callers reserve room before every put to that disk for this long.
pub const ROOM_SHORT_FOR: Duration = Duration::from_secs(10);

/// Interval at which a stopping node checks whether all fragments with reserved room have arrived.
pub(crate) const LEAVE_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Deadline of the call that gives unused room back.
pub(crate) const RELEASE_WAIT_MAX: Duration = Duration::from_secs(5);

/// Time for which a disk counts as down after a failed call.
pub const DOWN_RETRY: Duration = Duration::from_secs(2);

/// Interval at which a disk looks for segments to compact.
pub const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(10);

/// Minimum number of dead (deleted) bytes at which an idle disk closes its newest segment early, to allow compaction.
pub const IDLE_SEGMENT_DEAD_BYTES_MIN: u64 = 16 * MIB;

/// Size of the ballast file. It must exceed 256 MiB, because on a full device the key-value engine of a metadata shard
/// resumes only when that much is free.
pub const BALLAST_BYTES: u64 = 320 * MIB;

/// A device with more free space than this needs no ballast yet: no program writes that much within
/// [`BALLAST_INTERVAL`].
pub const BALLAST_FREE_MAX: u64 = 32 * GIB;

/// The ballast is removed when free space falls below this value. The value is above 128 MiB, because with less free
/// space a metadata node on the device refuses even deletes.
pub const BALLAST_FREE_MIN: u64 = 160 * MIB;

/// Interval at which the free space of a device is checked.
pub const BALLAST_INTERVAL: Duration = Duration::from_secs(5);

/// Delay before retrying a failed compaction. It is long because each attempt may read the whole segment.
pub const COMPACTION_RETRY: Duration = Duration::from_secs(6 * 3_600);

/// The scrub reads every byte of a disk at least once within this time.
pub const SCRUB_WITHIN: Duration = Duration::from_secs(14 * 24 * 3_600);

/// Time from the start of one scrub round to the start of the next. A scrub round reads the whole disk once.
pub const SCRUB_INTERVAL: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Longest duration of a scrub round. The scrub chooses its pace accordingly.
pub const SCRUB_ROUND: Duration = Duration::from_secs(5 * 24 * 3_600);

/// Minimum read rate of the scrub, which lets it finish a small disk quickly. Large disks are read faster: 1 TiB in
/// five days needs more than twice this rate.
pub const SCRUB_BYTES_PER_SECOND_MIN: u64 = MIB;

/// Delay before the scrub retries segments that it could not read completely.
pub const SCRUB_RETRY: Duration = Duration::from_secs(3_600);

/// Bytes that the scrub reads between two pauses. Even a slow disk reads this much in 0.1 seconds. A longer record is
/// still read in one go.
pub const SCRUB_BURST_BYTES: u64 = MIB;

/// If the scrub falls behind its schedule, it skips pauses to catch up. It catches up on at most this much delay. This
/// is enough to make up for a single slow read.
pub const SCRUB_CATCH_UP_MAX: Duration = Duration::from_secs(5);

/// Bytes that the scrub reads before it saves its progress. After a restart, the bytes since then are read a second
/// time.
pub const SCRUB_SAVE_BYTES: u64 = 256 * MIB;

/// Pause before the scrub reads an unreadable fragment again. This is enough time to reset a controller or to plug in a
/// loose cable.
pub const SCRUB_RECHECK_PAUSE: Duration = Duration::from_secs(600);

/// Maximum number of unreadable fragments that the scrub collects before it rechecks them.
pub const SCRUB_SUSPECTS_MAX: usize = 65_536;

// Worst case for the time between two reads: a byte is read at the start of one round and at the end of the next.
const _: () = assert!(SCRUB_INTERVAL.as_secs() + SCRUB_ROUND.as_secs() <= SCRUB_WITHIN.as_secs());

/// Maximum number of fragments in one page of a listing. With typical key lengths, their labels total about 1 MiB.
pub const LIST_FRAGMENTS_MAX: usize = 4_096;

/// Interval at which every node is asked for its status.
pub const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Longest wait for the answer to a ping.
pub const PING_WAIT_MAX: Duration = Duration::from_millis(800);

/// A disk counts as missing when reads from its device have failed for this long.
pub const READ_ERRORS_MAX: Duration = Duration::from_secs(4);

/// A disk counts as missing when its device has finished no read or write for this long, although a read is waiting.
/// The cluster's status must show a missing disk within 10 s. After this limit is reached, it takes up to 5 s more for
/// the node to send its next report and for the healer (in the root shard's leader) to process the report.
pub const DEVICE_SILENCE_MAX: Duration = Duration::from_secs(4);

/// Gateways stop reading from a device when one read has waited this long for an answer. The limit is generous: if all
/// disks of a controller pause together, slow answers serve clients better than errors.
pub const READ_STALL_MAX: Duration = Duration::from_secs(30);

/// A disk counts as stalled when writes have waited for this long and none has ended. After the same time, a gateway
/// gives up writing a fragment whose blob is already durable without it (`LATE_WAIT_MAX` in `cairn-objects`).
pub const WRITE_STALL_MAX: Duration = Duration::from_secs(5);

/// Bytes that clients transfer on a busy disk for each byte of rebuilding. So rebuilding gets a tenth of the bandwidth.
pub const CLIENT_BYTES_PER_REBUILD_BYTE: u64 = 9;

/// When a disk's bandwidth is divided, shorter reads and writes count as this many bytes, because their cost hardly
/// depends on their length.
pub const TRANSFER_BYTES_MIN: u64 = 64 * KIB;

/// Maximum number of bytes that rebuilding can save up for later when it does not use its tenth of the bandwidth. This
/// is the size of one fragment of a 16 MiB blob with the geometry 4+2.
pub const REBUILD_CREDIT_BYTES_MAX: u64 = 4 * MIB;

/// Rebuilding may use all of a disk's bandwidth once clients have not used the disk for this long.
pub const CLIENTS_QUIET_AFTER: Duration = Duration::from_millis(200);

/// Longest time that a read or write for rebuilding waits for a busy disk. It then begins anyway, so that the device
/// has time to finish it before its deadline.
pub const REBUILD_WAIT_MAX: Duration = Duration::from_secs(4);

/// Longest wait for the device in a status call. After it, the last known free space is reported.
pub const SPACE_WAIT_MAX: Duration = Duration::from_millis(200);

const _: () = assert!(SPACE_WAIT_MAX.as_millis() < PING_WAIT_MAX.as_millis());

// A dead node must count as down until the next ping has failed too.
const _: () = assert!(PING_INTERVAL.as_millis() + PING_WAIT_MAX.as_millis() < DOWN_RETRY.as_millis());
