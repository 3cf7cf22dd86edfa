//! Messages between storage nodes and their clients (docs/internals/formats/storage-messages.md).

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_fragments::ListedFragment;
use cairn_types::record::record;
use cairn_types::{BlobId, Digest128, DiskId, Epoch, FragmentId, Geometry, GroupId, Label};

use crate::error::{StorageError, StorageErrorRecord};
use crate::service::{DiskStatus, GroupDigest, Traffic};

pub(crate) const RESERVE: &str = "storage/reserve";
pub(crate) const RELEASE: &str = "storage/release";
pub(crate) const PUT: &str = "storage/put";
pub(crate) const PUT_BATCH: &str = "storage/put-batch";
pub(crate) const READ: &str = "storage/read";
pub(crate) const CONTAINS: &str = "storage/contains";
pub(crate) const VERIFY: &str = "storage/verify";
pub(crate) const DELETE: &str = "storage/delete";
pub(crate) const LIST: &str = "storage/list";
pub(crate) const RAISE_EPOCHS: &str = "storage/raise-epochs";
pub(crate) const STATUS: &str = "storage/status";

/// The `number` in a [`PutCall`] that has no reservation ("promise"). Real reservations are numbered from 1.
pub(crate) const NO_PROMISE: u64 = 0;

record! {
    /// Asks a disk to reserve room (memory) for an incoming fragment. The reservation is called a promise.
    pub struct ReserveCall {
        1 => pub disk: DiskId,
        /// Length of the fragment that will be sent.
        2 => pub bytes: u64,
        /// Time for which the room stays reserved, in milliseconds.
        3 => pub keep_ms: u64,
    }
}

record! {
    /// Confirms a reservation.
    pub struct ReserveAnswer {
        /// Number of the reservation. The [`PutCall`] must contain it.
        1 => pub number: u64,
    }
}

record! {
    /// Cancels a reservation that was not used.
    pub struct ReleaseCall {
        /// Number of the reservation.
        1 => pub number: u64,
    }
}

record! {
    /// Stores a fragment; its cells are the payload of the message.
    pub struct PutCall {
        1 => pub disk: DiskId,
        /// Number of the reservation, or [`NO_PROMISE`]. Without a reservation, the put fails with `Busy` unless the
        /// disk has free room at once.
        2 => pub number: u64,
        3 => pub label: Label,
        4 => pub blob: BlobId,
        5 => pub index: u8,
        6 => pub geometry: Geometry,
        7 => pub group: GroupId,
        /// Epoch of the group as the sender knows it.
        8 => pub epoch: Epoch,
        9 => pub blob_bytes: u64,
        /// Digests of the cells, 16 bytes each.
        10 => pub digests: Bytes,
        11 => pub traffic: Traffic,
    }
}

record! {
    pub struct PutAnswer {
        /// Whether the node takes a [`PutBatchCall`]. Older releases leave the field out.
        2 => pub takes_batches: bool,
    }
}

record! {
    /// Stores several fragments, each by itself. The payload of the message holds their cells in the same order.
    pub struct PutBatchCall {
        1 => pub puts: Vec<BatchedPut>,
    }
}

record! {
    pub struct BatchedPut {
        1 => pub call: PutCall,
        /// Length of the fragment's cells.
        2 => pub bytes: u64,
    }
}

record! {
    pub struct PutBatchAnswer {
        /// One outcome for each fragment, in the order of the call.
        1 => pub outcomes: Vec<PutOutcome>,
    }
}

record! {
    pub struct PutOutcome {
        /// Whether the fragment is durable.
        1 => pub is_stored: bool,
        /// The reason, if it is not.
        2 => pub error: Option<StorageErrorRecord>,
    }
}

impl PutOutcome {
    pub(crate) fn of(result: Result<(), StorageError>) -> Self {
        Self { is_stored: result.is_ok(), error: result.err().as_ref().map(StorageErrorRecord::of), ..Self::default() }
    }
}

impl PutBatchAnswer {
    /// Returns the outcome of the fragment at `place` in the call. Without one, the outcome is unknown.
    pub(crate) fn outcome(&self, place: usize) -> Result<(), StorageError> {
        match self.outcomes.get(place) {
            Some(PutOutcome { is_stored: true, .. }) => Ok(()),
            other => Err(other.and_then(|outcome| outcome.error.clone()?.into_error()).unwrap_or(StorageError::Lost)),
        }
    }
}

record! {
    /// Asks for cells of a fragment.
    pub struct ReadCall {
        1 => pub disk: DiskId,
        2 => pub blob: BlobId,
        3 => pub index: u8,
        4 => pub first_stripe: u32,
        /// Number of stripes.
        5 => pub stripes: u32,
        6 => pub traffic: Traffic,
    }
}

record! {
    /// The answer to a `ReadCall`. The cells are the payload of the message.
    pub struct CellsAnswer {
        /// Digests of the cells, 16 bytes each.
        1 => pub digests: Bytes,
    }
}

record! {
    /// The arguments of `contains`, `verify` and `delete`: a list of fragments on one disk.
    pub struct FragmentsCall {
        1 => pub disk: DiskId,
        2 => pub fragments: Vec<FragmentId>,
        /// Only for `delete` of moved copies: their placement group.
        3 => pub group: Option<GroupId>,
        /// The sender's epoch of `group`. The disk refuses the call if it knows a newer one.
        4 => pub epoch: Epoch,
    }
}

record! {
    /// Answer to `contains` (is the fragment there?) and `verify` (could it be read back whole?).
    pub struct ContainsAnswer {
        /// One byte for each fragment, in the order of the call: 1 for yes, 0 for no.
        1 => pub there: Bytes,
    }
}

record! {
    /// Asks for one page of the list of fragments on a disk.
    pub struct ListCall {
        1 => pub disk: DiskId,
        /// The answer begins after this fragment; `None` begins with the first one.
        2 => pub after: Option<FragmentId>,
        /// Maximum number of fragments in the answer.
        3 => pub limit: u64,
        /// Lists only the fragments of this placement group. `None` lists the fragments of all groups.
        4 => pub group: Option<GroupId>,
        /// Asks for the digests of these placement groups instead of a list.
        5 => pub digests_of: Vec<GroupId>,
    }
}

record! {
    /// Fragments in the order of their ids.
    pub struct ListAnswer {
        1 => pub fragments: Vec<ListedFragment>,
        /// One digest for each group in `digests_of`. Release 0.1.0 sends none.
        2 => pub digests: Vec<GroupDigest>,
    }
}

record! {
    /// Tells a disk the epochs of placement groups. From then on, the disk refuses puts with an older epoch.
    pub struct RaiseEpochsCall {
        1 => pub disk: DiskId,
        2 => pub epochs: BTreeMap<GroupId, Epoch>,
    }
}

record! {
    pub struct StatusAnswer {
        1 => pub disks: Vec<DiskStatus>,
    }
}

/// Concatenates the digests.
pub(crate) fn join_digests(digests: &[Digest128]) -> Bytes {
    digests.iter().flat_map(|digest| digest.to_be_bytes()).collect()
}

/// Splits the result of [`join_digests`]; `None` if the length is not a multiple of 16.
pub(crate) fn split_digests(joined: &[u8]) -> Option<Vec<Digest128>> {
    let (digests, rest) = joined.as_chunks::<16>();
    rest.is_empty().then(|| digests.iter().map(|digest| Digest128::from_be_bytes(*digest)).collect())
}
