//! Every bound of the console's port, with its reason. The gateway's bounds apply too.

use std::time::Duration;

use crate::places::Room;

/// A working day, with room to spare.
pub(crate) const SIGN_IN_LIFETIME: Duration = Duration::from_secs(12 * 3_600);
/// The longest life of a presigned URL.
pub(crate) const SHARE_SECONDS_MAX: u64 = 7 * 24 * 3_600;
/// The console's own requests. The largest holds a key of 1,024 control characters in JSON.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 16 << 10;

/// Calls of lifecycle previews that one gateway answers at a time. Each holds up to 4 MiB of rules, and reads for 2 s.
pub(crate) const PREVIEWS: Room = Room { all: 16, for_one_visitor: 8 };

/// Most rights in one question. A page asks for about 40, and each can cost one lookup.
pub(crate) const NEEDS_MAX: usize = 100;

/// Failed sign-ins of one address before its first wait. Each further failure doubles the wait, from one second.
pub(crate) const FREE_FAILURES: u32 = 5;
pub(crate) const FAILURE_WAIT_MAX: Duration = Duration::from_secs(60);
/// An address begins anew after this time without a failure.
pub(crate) const FAILURES_KEPT: Duration = Duration::from_secs(15 * 60);
/// Addresses whose failures a gateway remembers, in under 1 MiB.
pub(crate) const ADDRESSES_MAX: usize = 10_000;

/// A ZIP file ends with a directory of its entries, so the gateway keeps all names. These bounds make that at most
/// about 40 MiB for one download.
pub(crate) const ZIP_ENTRIES_MAX: usize = 100_000;
pub(crate) const ZIP_NAME_BYTES_MAX: usize = 8 << 20;
/// The memory of one entry in those lists, apart from the three copies of its name.
pub(crate) const ZIP_ENTRY_BYTES: usize = 240;
/// The items of a selection, and the document that names them. A selected folder is one item.
pub(crate) const ZIP_SELECTED_MAX: usize = 10_000;
pub(crate) const ZIP_SELECTION_BYTES_MAX: usize = 4 << 20;
/// ZIP downloads of one gateway at a time. One account gets half, so that it cannot keep the others waiting.
pub(crate) const ZIPS: Room = Room { all: 6, for_one_visitor: 3 };
/// Selections that are still arriving, in 128 MiB. A visitor needs no right to send one, and can send it slowly.
pub(crate) const ARRIVING_SELECTIONS: Room = Room { all: 32, for_one_visitor: 4 };
/// A reservation of memory grows in steps of this size, so that it has few permits even if a body arrives byte by byte.
pub(crate) const RESERVATION_STEP_BYTES: u64 = 64 << 10;
/// A request of a ZIP download is repeated for this long after a 503, which a rate limit or an election causes.
pub(crate) const ZIP_RETRY_MAX: Duration = Duration::from_secs(30);
pub(crate) const ZIP_RETRY_PAUSE: Duration = Duration::from_millis(500);
