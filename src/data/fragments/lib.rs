//! Stores the fragments of one disk as records in segment files, and keeps an index of these records. Also compacts and
//! scrubs the segments. Ids such as S1 name invariants in `docs/internals/invariants.md`.
//!
//! # Invariants
//! - S1: an acknowledged fragment survives a crash; an unacknowledged fragment is either absent or complete.
//! - S2: the index points only to records that exist in the segments.
//! - S3: recovery may be interrupted and repeated.
//! - S4: after a failed write or sync, the disk acknowledges no more writes. A restart does not change this.
//! - S5: a full disk refuses puts but still accepts deletes.
//! - S6: damage is always reported.
//! - P2: a fragment that is sent with an outdated epoch of its placement group is refused.
//! - D5 (this crate's part): before a search for orphans (fragments that nothing references), the caller sets a lowest
//!   blob number for each session (`SweptFloor`). From then on, the disk refuses blobs with lower numbers.
//!
//! # Crash
//! The segments are the source of truth; the index is derived from them. An index row is written only after its record
//! is synced. The same atomic write stores the position up to which the segment is indexed. After a crash, the records
//! from that position on are read and indexed again ("replayed"). An index that does not match the segments is rebuilt.
//!
//! # Limits
//! [`limits`].
//!
//! The file formats are described in `docs/internals/formats/segments.md`.

mod applier;
mod batch;
mod bounds;
mod compact;
mod error;
mod fragment;
mod identity;
mod index;
mod keys;
mod lead;
mod lead_cache;
pub mod limits;
mod list;
mod loss_marker;
mod pipeline;
mod read;
mod read_marks;
mod recovery;
mod rows;
mod scrub;
mod sizing;
mod store;
mod usage;
mod verify;

pub use bounds::SweptFloor;
pub use cairn_journal::OnFence;
pub use compact::Compacted;
pub use error::{CompactError, FragmentError, GetError, OpenStoreError, PutError, WriteError};
pub use fragment::Fragment;
pub use identity::{DiskIdentity, IdentityError};
pub use list::ListedFragment;
pub use pipeline::Appends;
pub use read::{StoredCell, StoredCells};
pub use scrub::{Scrub, ScrubProgress, ScrubStep};
pub use store::{FragmentStore, StoreOptions, StoreRecovered};
pub use usage::{GroupContent, SegmentUsage, StoreUsage};
