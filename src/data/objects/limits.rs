//! Limits of the data path, each with its unit and its reason.

use std::time::Duration;

use cairn_catalog::limits::BLOBS_PER_RUN_MAX;
use cairn_erasure::limits::BLOB_BYTES_MAX;
use cairn_types::{GIB, KIB, MIB};

/// Largest body of one PUT or part, as in AWS S3.
pub const BODY_BYTES_MAX: u64 = 5 * GIB;

/// Tries for one action of a lifecycle rule. A try fails only if a client changes a fact within its few milliseconds.
pub const ACTION_TRIES_MAX: usize = 5;

/// Default size up to which a body is stored inline, in the metadata. Its bytes are then part of the publish command.
/// This saves writing and syncing a fragment on each disk of a group.
pub const INLINE_BYTES_DEFAULT: u64 = 16 * KIB;

/// Blob size while memory is scarce. Memory is *scarce* if less than half of the budget for incoming bodies is free.
/// The size is small enough that many bodies can each have two blobs in flight.
pub const BLOB_BYTES_SCARCE: u64 = 4 * MIB;

/// Default memory for the stripes of incoming bodies. With it, 256 simultaneous uploads stay well under 1 GiB.
pub const STAGE_BYTES_DEFAULT: u64 = 384 * MIB;

/// Minimum memory for incoming bodies: two blobs of `BLOB_BYTES_SCARCE` in geometry 1+2. In that geometry, a blob needs
/// three times its size in memory.
pub const STAGE_BYTES_MIN: u64 = 6 * BLOB_BYTES_SCARCE;

/// Length of a blob's *beginning*. Memory for these first bytes is reserved before they arrive. Memory for the
/// rest is reserved only after the beginning has arrived. The length is rounded to whole stripes. A slow upload
/// therefore holds only 384 KiB in geometry 4+2, including parity.
pub const BEGINNING_BYTES: u64 = 256 * KIB;

/// While memory is scarce, a blob is limited to the bytes that the client can send in this time. The client's speed is
/// measured on the blob's beginning. So a slow client does not hold memory that a fast one needs.
pub const SCARCE_FILL_TIME: Duration = Duration::from_secs(1);

/// While a blob is being filled, the upload checks at this interval whether memory has become scarce. If so, the blob
/// ends with the bytes that have arrived.
pub const SCARCE_LOOK_INTERVAL: Duration = Duration::from_secs(4);

/// Default memory for reading ahead of clients.
pub const READAHEAD_BYTES_DEFAULT: u64 = 256 * MIB;

/// Size of a *stretch*: the bytes that are encoded together in one set of buffers. The buffers are reused, and are
/// small enough to stay in the processor's cache.
pub const STRETCH_BYTES: u64 = MIB;

/// Blobs of one body in flight at once: one is synced while the next one is filled.
pub const BLOBS_IN_FLIGHT: usize = 2;

/// Bytes of a body that may wait to be hashed together with those of other bodies. At worst, an upload must hash this
/// much after its fragments are durable, which takes about 3 ms.
pub const HASHER_BACKLOG_BYTES: usize = 2 * MIB as usize;

/// Longest time that bytes wait to be hashed together with those of other bodies. They hold their memory meanwhile.
pub const HASHER_WAIT_MAX: Duration = Duration::from_millis(100);

/// Number of bodies that one hashing task handles. The vector instructions hash `LANES` bodies at once, so a full task
/// needs two passes.
pub const BODIES_PER_HASHER: usize = 2 * cairn_md5::LANES;

/// Largest number of hashing tasks. When all are full, a further body joins the task with the fewest bodies.
pub const HASHERS_MAX: usize = 16;

/// Bytes of each body that a hashing task processes before it lets other tasks run. One such step, for all of the
/// task's bodies together, takes about 0.2 ms.
pub const HASHER_TURN_BYTES: usize = 32 * KIB as usize;

/// How long a new upload waits for the memory to begin its first blob. The upload then fails with `Busy`. The wait is
/// long enough for 256 earlier uploads to write their first blobs to slow disks and free their memory. The wait must
/// end before the client gives up (60 s in the AWS SDKs).
pub const ADMISSION_WAIT_MAX: Duration = Duration::from_secs(55);

/// How long to wait for memory for the rest of a blob, once its beginning has arrived. If no memory becomes free in
/// this time, the blob ends after its beginning.
pub const REST_MEMORY_WAIT_MAX: Duration = Duration::from_secs(10);

/// While a blob waits for more memory, it keeps the memory for its beginning. All such blobs together may hold at
/// most 1/N of the budget for incoming bodies, where N is this number. Beyond that, a blob ends after its beginning
/// instead of waiting. If waiting blobs held all the memory, they would block each other.
pub const WAITING_BEGINNINGS_PART: u64 = 4;

/// How long an upload that is already under way waits for memory for its next blob. The wait normally succeeds: blobs
/// that are being written do not wait for other blobs, so they finish and release their memory.
pub const ADMITTED_WAIT_MAX: Duration = Duration::from_secs(120);

/// Longest wait for all disks of a group to reserve memory ("room") for their fragments. Then another group is tried.
pub const RESERVE_WAIT_MAX: Duration = Duration::from_secs(5);

/// Time limit for writing one blob. It covers the attempts in all groups, and the waits for room.
pub const BLOB_WRITE_MAX: Duration = Duration::from_secs(120);

/// Time limit for one fragment to become durable. A slow disk gets up to `DURABLE_WAIT_MAX` (in `cairn-runtime`) while
/// no group of quick disks could take the blob instead.
pub const FRAGMENT_PUT_MAX: Duration = Duration::from_secs(30);

/// After [`FRAGMENT_PUT_MAX`], a put checks at this interval whether its disk is still worth the wait.
pub const SLOW_PUT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Writing a blob is abandoned after it has failed in this many groups. Busy groups do not count.
pub const GROUPS_TRIED_MAX: usize = 4;

/// Once enough fragments are durable, the writer waits a little for the others. To get the length of this wait,
/// multiply the median duration of the finished fragment writes by this factor.
pub const REST_WAIT_MEDIANS: u32 = 4;

/// An upload's shortest wait for the remaining fragments, once enough are durable. With a shorter wait, even a brief
/// delay of a thread would leave blobs with a missing fragment.
pub const REST_WAIT_MIN: Duration = Duration::from_millis(20);

/// Longest wait for the remaining fragments, once enough are durable. Re-encoding always allows this much time, and
/// fails if a disk is slower.
pub const REST_WAIT_MAX: Duration = Duration::from_secs(1);

/// Time limit for one call to a metadata shard. A command gets more time while its shard waits for slow disks.
pub const CATALOG_CALL_MAX: Duration = Duration::from_secs(20);

/// If the session of a command was fenced, the command is sent again in a new session after this pause.
pub const SESSION_PAUSE: Duration = Duration::from_millis(50);

/// Interval at which every process looks up the cluster map.
pub const MAP_REFRESH: Duration = Duration::from_secs(2);

/// If staging a body has taken longer, its disks are asked for the fragments before the body is published. In a shorter
/// time, nobody can notice a dead disk and remove it. Beside such an upload, the extra call costs next to nothing.
pub const STAGED_TRUSTED_MAX: Duration = Duration::from_secs(2);

/// Fragments that a disk is asked about in one call, before a body is published.
pub const FRAGMENTS_PER_CONFIRMATION: usize = 1_000;

/// Time limit for one lookup of the cluster map.
pub const MAP_CALL_MAX: Duration = Duration::from_secs(5);

/// Keys of one DeleteObjects that are deleted at the same time.
pub const DELETES_IN_FLIGHT: usize = 16;

/// Number of times that a CompleteMultipartUpload is attempted while its parts keep changing.
pub const COMPLETE_TRIES_MAX: usize = 4;

/// Number of times that an append is attempted while the object keeps changing.
pub const APPEND_TRIES_MAX: usize = 4;

/// Size of a *window*: the bytes of a body that a read fetches from the disks in one step.
pub const WINDOW_BYTES: u64 = MIB;

/// Size of a window of a read that fetches ahead. It halves the calls to storage nodes. Larger windows saved no more
/// processor time.
pub const WIDE_WINDOW_BYTES: u64 = 2 * MIB;

/// Maximum number of stripes in a window. The cells of one fragment then fit into one buffer of the receiver.
pub const WINDOW_STRIPES_MAX: u64 = 16;

/// Bytes of a window while the memory for downloads is used up. Every connection may hold one such window.
pub const NARROW_WINDOW_BYTES: u64 = 128 * KIB;

/// Number of windows that a read fetches ahead while memory is free. Without free memory, a window is fetched only when
/// the client asks for it.
pub const WINDOWS_AHEAD: usize = 2;

/// Cells that a read takes from the page cache before it hands them on. Their 256 KiB stay in the processor's cache,
/// and fill one write to the socket.
pub const CACHED_CELLS_PER_STEP: usize = 4;

/// Time limit for reading cells of one fragment.
pub const FRAGMENT_READ_MAX: Duration = Duration::from_secs(10);

/// Minimum delay before a slow read is *hedged*: other fragments are read too, to compute the late data from them. With
/// a shorter delay, the extra reads cost more than they save.
pub const HEDGE_MIN: Duration = Duration::from_millis(10);

/// A read is hedged when it takes this many times the usual 95th percentile. At the percentile itself, a fifth of all
/// windows in 4 + 2 would be hedged although no disk is slow.
pub const HEDGE_FACTOR: u32 = 2;

/// How long a slow read is allowed to continue after other disks have already supplied the data. Long enough for a busy
/// disk to answer, and short enough that a hanging disk does not collect many such reads.
pub const SURPLUS_READ_MAX: Duration = Duration::from_millis(250);

/// Maximum delay before a slow read is hedged.
pub const HEDGE_MAX: Duration = Duration::from_secs(1);

/// Latencies remembered for each disk, to decide when a read is late.
pub const LATENCIES_KEPT: usize = 256;

/// How long the remaining fragment writes of a blob may continue after the upload has stopped waiting for them. This
/// time is short, because these writes hold memory, and the blob is already durable.
pub const LATE_WAIT_MAX: Duration = Duration::from_secs(5);

/// A fragment is *suspect* if a read found it missing or damaged. Suspect fragments wait in a queue until they are
/// verified. This is the length of that queue. Fragments that do not fit are left to the scrub (the background check of
/// all data).
pub const LOST_QUEUED_MAX: usize = 1_024;

/// Number of suspect fragments that are remembered, to avoid verifying them repeatedly.
pub const LOST_SEEN_MAX: usize = 8_192;

/// Minimum time between two verifications of the same suspect fragment. If a read reports the fragment again during
/// this time, that is probably the known loss: the read might have begun before the last verification. A later report
/// might mean a new loss.
pub const LOST_SEEN_FOR: Duration = Duration::from_secs(600);

/// Time limit for a disk to read back one whole fragment.
pub const FRAGMENT_VERIFY_MAX: Duration = Duration::from_secs(30);

/// Pause between searches for blobs whose geometry or placement no longer suits the size of the cluster. A search costs
/// little if there are none.
pub const REENCODE_INTERVAL: Duration = Duration::from_secs(15);

/// Re-encoding rests as long as it has worked, to leave capacity for clients.
pub const REENCODE_BUSY_PERCENT: u32 = 50;

/// Re-encoding is overdue after this time without success or progress. It can fail for as long as a node is serviced.
pub const REENCODE_OVERDUE_AFTER: Duration = Duration::from_secs(6 * 3_600);

/// Number of blobs that are re-encoded at the same time. Each needs memory for a whole blob.
pub const REENCODES_AT_ONCE: usize = 2;

/// Number of runs per query during the search for blobs that must be re-encoded.
pub const RUNS_PER_PAGE: u32 = 256;

const _: () = assert!(LOST_QUEUED_MAX <= LOST_SEEN_MAX);
const _: () = assert!(BODY_BYTES_MAX / BLOB_BYTES_SCARCE < BLOBS_PER_RUN_MAX as u64);
const _: () = assert!(BLOB_BYTES_SCARCE <= BLOB_BYTES_MAX);
const _: () = assert!(STRETCH_BYTES <= BLOB_BYTES_SCARCE);
