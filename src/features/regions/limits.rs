//! Every bound of the link and of failover, with its reason. The *catalog* is the cluster's metadata.

use std::time::Duration;

use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_types::{KIB, MIB};

/// Maximum number of accounts that two linked regions share (*carried accounts*). Both regions read all rows of these
/// accounts every 2 s.
pub const CARRIED_ACCOUNTS_MAX: usize = 256;
/// Longest answer of another region to a call about shared accounts or failover (the service `home`). Enough for a full
/// copy of an account with 20,000 users.
pub const HOME_ANSWER_BYTES_MAX: usize = 8 * MIB as usize;
/// Number of accounts, rows or buckets that one step of a failover works on at the same time.
pub const HOME_STEPS_AT_ONCE: usize = 16;
/// Maximum number of attempts to give an account the state of its copy. An attempt fails if somebody changes the
/// account at the same time.
pub const TAKE_BACK_ATTEMPTS_MAX: usize = 3;
/// Maximum number of users, access keys or policies in one page from the catalog.
pub const IDENTITIES_PER_QUERY: u32 = 1_000;
/// How far the *term* of another region's failover may be ahead of this region's clock. Each failover (*move*) has a
/// term: a number that is based on the time. The move with the higher term wins. Without a bound, a region could send
/// the largest possible term, and no later move could win. Two working clocks differ by far less than a day.
pub const MOVE_TERM_AHEAD_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Longest wait when a gateway asks another region whether that region has taken over the writes in a failover. The
/// first write to a bucket that is set up for failover can be delayed this long.
pub const MOVE_ASK_WAIT_MAX: Duration = Duration::from_secs(3);
/// Pause before a gateway asks a region again whether it has taken over.
pub const MOVE_ASK_PAUSE: Duration = Duration::from_secs(2);
/// Maximum age of the last attempt to ask a region whether it has taken over. A gateway asks every few seconds, so an
/// older attempt means that this process was suspended. A write then waits for a new attempt.
pub const MOVE_HEARD_AGE_MAX: Duration = Duration::from_secs(10);
/// Longest time that a region spends on updating its failover buckets during one call from the other region. The
/// region must answer before the caller gives up, which happens after 20 s of silence.
pub const SETTLE_CALL_MAX: Duration = Duration::from_secs(10);
/// Entries of the index of paired buckets that each pairing checks for a deleted bucket. A pairing adds only one entry,
/// so on average at most a quarter of the index is left over from deleted buckets.
pub(crate) const PAIRS_CHECKED_PER_PAIRING: usize = 4;
/// Pause between two checks of the progress of a handover or a deletion. The pause prolongs the time without writes.
pub const HANDOVER_LOOK_PAUSE: Duration = Duration::from_millis(100);
/// Longest wait for the other region to start or stop taking writes to its buckets after a move.
pub const HANDOVER_OPEN_WAIT_MAX: Duration = Duration::from_secs(120);
/// Number of versions in one step of the search for *stranded versions*: those that a region had not yet replicated
/// when the other region took over. An answer lists fewer than twice this number.
pub const STRANDED_PAGE_VERSIONS: u32 = 1_000;
/// Time after which the search for stranded versions returns, with the position at which the next call continues.
pub const STRANDED_SCAN_MAX: Duration = Duration::from_secs(2);

/// Longest time to connect to one endpoint of a region, with the TLS handshake. Enough even if one or two packets are
/// lost.
pub const LINK_CONNECT_MAX: Duration = Duration::from_secs(4);
/// Maximum number of endpoints (URLs) of one region. A cluster with more gateways gives the URL of a load balancer.
pub const LINK_ENDPOINTS_MAX: usize = 8;
/// Maximum size of the endpoints and CA certificates of one region. The data of all regions must fit in one row.
pub const LINK_CONTACT_BYTES_MAX: usize = 16 * KIB as usize;
/// Memory for the *heads* of the calls that arrive from one region. The head of a call is the part before its streamed
/// body. Enough for 16 heads of the largest size. Further calls wait.
pub const LINK_HEAD_MEMORY_BYTES: u64 = 64 * MIB;
/// An error can quote a message from another region. This is the maximum number of quoted characters.
pub const LINK_MESSAGE_CHARS_MAX: usize = 1_000;
/// During a long call from another region, the gateway checks at this interval that the region is still linked. A
/// removed region must be refused within 5 s.
pub const LINK_REMOVAL_CHECK_PAUSE: Duration = Duration::from_secs(1);
/// The inviting region calls the joining region back, to check that the joining region is reachable. This is the
/// longest wait for that call. The join itself times out after 20 s.
pub const LINK_CALL_BACK_MAX: Duration = Duration::from_secs(10);
/// Longest wait for a region's answer in `cairn admin region list`.
pub const LINK_PROBE_MAX: Duration = Duration::from_secs(5);
/// Longest name of a region: the same as for an S3 region name.
pub const REGION_NAME_BYTES_MAX: usize = 64;
/// Longest time for which the token of an invitation is valid.
pub const INVITATION_LIFETIME_MAX: Duration = Duration::from_secs(3_600);
/// Maximum number of unused tokens of `cairn admin region invite`. All of them are stored in one row.
pub const INVITATIONS_MAX: usize = 64;
const _: () = assert!(MOVE_ASK_PAUSE.as_millis() + MOVE_ASK_WAIT_MAX.as_millis() < MOVE_HEARD_AGE_MAX.as_millis());

/// Maximum number of buckets from which one bucket accepts replication.
pub const ACCEPTED_BUCKETS_MAX: usize = 256;

/// Maximum number of buckets that one linked region may create here for the account `root`, without the agreement of an
/// administrator.
pub const CREATED_BUCKETS_MAX: usize = 256;
/// Once the creation of a bucket has begun, the bucket counts towards [`CREATED_BUCKETS_MAX`] for at least this long,
/// even if it does not exist yet. This is the deadline of the creation, plus a margin for clocks that differ.
pub const CREATION_COUNTED_MIN: Duration = Duration::from_secs(CATALOG_WAIT_MAX.as_secs() + 10);

/// Maximum number of attempts of an administrative operation on a bucket whose configuration keeps changing.
pub const BUCKET_CHANGE_ATTEMPTS_MAX: usize = 8;

/// Longest answer of another region to an administrative request. Enough for the list of differences from a comparison
/// of two buckets.
pub const PEER_ANSWER_BYTES_MAX: usize = 16 << 20;

/// A region sends one byte at this interval while it works on another region's administrative request. So the call
/// does not time out.
pub const PEER_SIGN_OF_LIFE_PERIOD: Duration = Duration::from_secs(2);

/// A handover names at most this many of the versions that differ, so that its message stays readable.
pub(crate) const HANDOVER_VERSIONS_NAMED_MAX: usize = 20;

/// Longest wait of a process's first call for the answer whether the cluster is a rehearsal.
pub(crate) const REHEARSAL_CHECK_WAIT_MAX: Duration = Duration::from_secs(10);
