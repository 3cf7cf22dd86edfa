//! Looking up one version and its body.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{ObjectKey, RunId, UploadId, VersionId, VersionOrder};

use super::feed::Delivery;
use crate::command::KeyScope;
use crate::rows::{AttemptId, BlobPlace, PartRow, TierObject, VersionRow};

record_choice! {
    /// Says which version to look up. It has the variants of a [`VersionSelector`](cairn_types::s3::VersionSelector),
    /// and also `Exact` and `Part`.
    pub enum LookupTarget {
        1 => Latest,
        2 => Null,
        /// The version with this id. This variant never matches the null version.
        3 => Ordered(VersionOrder),
        /// The version with this `VersionOrder`, even if it is the null version. A download uses this to fetch more of
        /// the same body.
        4 => Exact(VersionOrder),
        /// One part of an open or completed upload. The answer shows the part as a version whose whole body is this
        /// part. All other fields are those of the version that the upload has created or will create.
        5 => Part(Box<PartTarget>),
    }
}

record! {
    /// Names one part of a multipart upload.
    pub struct PartTarget {
        1 => pub upload: UploadId,
        2 => pub number: u16,
        /// A client can send the same part number several times, and this id says which attempt is meant. A download
        /// sets it when it fetches more of the same part. The shard refuses if the part has been uploaded again.
        3 => pub attempt: Option<AttemptId>,
    }
}

impl From<Option<VersionId>> for LookupTarget {
    fn from(id: Option<VersionId>) -> Self {
        match id {
            None => Self::Latest,
            Some(VersionId::Null) => Self::Null,
            Some(VersionId::Ordered(order)) => Self::Ordered(order),
            Some(VersionId::Foreign(id)) => Self::Ordered(id.handle()),
        }
    }
}

record_choice! {
    /// Selects the bytes of the body that the lookup should locate.
    pub enum BodyRange {
        /// No bytes, as for a HEAD request.
        1 => Nothing,
        /// Everything from this offset in the stored body to the end.
        2 => From(u64),
        /// The last n bytes of the stored body.
        3 => Tail(u64),
        /// Everything from the start of the n-th part, counting from 0.
        4 => FromPart(u32),
    }
}

record! {
    /// Asks for a version and its body. For a long body, the answer has only the first stretches (contiguous byte
    /// ranges). The caller continues with [`LookupTarget::Exact`] and [`BodyRange::From`].
    pub struct LookupVersion {
        1 => pub scope: KeyScope,
        2 => pub target: LookupTarget,
        /// The bytes of the body that the lookup must locate.
        3 => pub body: BodyRange,
    }
}

record! {
    /// A "stretch": consecutive bytes of a body, and where they are stored. A stretch is a small body or part whose
    /// bytes are in the metadata ("inline"), or the blobs in one row of a run, or a body or part on a tier.
    pub struct BodyStretch {
        /// Offset of the first byte in the stored body.
        1 => pub offset: u64,
        /// Stored length in bytes.
        2 => pub length: u64,
        /// Number of the part that the stretch belongs to; absent if the body has no parts.
        3 => pub part: Option<u16>,
        /// Offset of the part's first byte in the stored body.
        4 => pub part_offset: u64,
        /// The bytes themselves, if they are stored inline.
        5 => pub inline: Option<Bytes>,
        /// The run that contains the bytes, if they are not inline.
        6 => pub run: RunId,
        /// Blobs of the stretch, in order.
        7 => pub blobs: Vec<BlobPlace>,
        /// Random salt for the nonces used to encrypt the part.
        8 => pub encryption_salt: Bytes,
        /// The object key under which the run is stored. Set only if it differs from the version's key, after a rename.
        9 => pub label: Option<ObjectKey>,
        /// The object that contains the bytes, if they must be read from a tier.
        10 => pub tier: Option<Box<TierObject>>,
        /// Offset of the stretch's first byte in that object.
        11 => pub tier_offset: u64,
    }
}

record! {
    /// A version, and where the bytes of its body are.
    pub struct VersionFound {
        /// The version or delete marker.
        1 => pub version: VersionRow,
        /// Whether this is the key's latest version.
        2 => pub latest: bool,
        /// Consecutive stretches of the body. The first one contains the first requested byte.
        3 => pub stretches: Vec<BodyStretch>,
        /// Stored length of the whole body in bytes.
        4 => pub stored_length: u64,
        /// For each reader of the bucket's feed: whether it has delivered the version to its destination.
        5 => pub deliveries: Vec<Delivery>,
        /// Set only in the answer to [`LookupTarget::Part`].
        6 => pub part: Option<Box<PartFound>>,
    }
}

record! {
    /// A part, and the state of its upload.
    pub struct PartFound {
        /// Whether the upload is still open. The version then has no order and no id yet.
        1 => pub is_open: bool,
        /// Absent if the upload has no such part; the version then has no body. The shard still returns the version,
        /// because the gateway needs it for the access check. Only an authorised client learns that the part is
        /// missing.
        2 => pub row: Option<PartRow>,
        /// The target for fetching more bytes of this part. Its `attempt` is that of the part that was found.
        3 => pub exact: PartTarget,
    }
}
