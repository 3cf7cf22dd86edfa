//! Looking up one version and its body.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{ObjectKey, RunId, VersionOrder};

use super::feed::Delivery;
use crate::command::KeyScope;
use crate::rows::{BlobPlace, Nothing, VersionRow};

record_choice! {
    pub enum VersionTarget {
        1 => Latest(Nothing),
        2 => Null(Nothing),
        /// The version with this id. This variant never matches the null version.
        3 => Ordered(VersionOrder),
        /// The version with this `VersionOrder`, even if it is the null version. A reader uses this to fetch more of
        /// the same body.
        4 => Exact(VersionOrder),
    }
}

record_choice! {
    /// Selects the bytes of the body that the lookup should locate.
    pub enum BodyRange {
        /// No bytes, as for a HEAD request.
        1 => Nothing(Nothing),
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
    /// ranges). The caller continues with [`VersionTarget::Exact`] and [`BodyRange::From`].
    pub struct LookupVersion {
        1 => pub scope: KeyScope,
        2 => pub target: VersionTarget,
        3 => pub body: BodyRange,
    }
}

record! {
    /// A "stretch": consecutive bytes of a body, and where they are stored. A stretch is one inline body or part, or
    /// the blobs that one row of a run lists.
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
        /// The object key in the run's label. Set only if a rename has made it differ from the version's key.
        9 => pub label: Option<ObjectKey>,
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
        /// How far each reader of the bucket's feed has got with the version.
        5 => pub deliveries: Vec<Delivery>,
    }
}
