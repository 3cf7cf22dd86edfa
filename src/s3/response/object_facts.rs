//! The object metadata that is needed to build responses.

use cairn_types::{UnixMillis, VersionId};

use super::ShownSettings;
use crate::checksum::{ChecksumValue, ObjectChecksum};
use crate::condition::ETag;
use crate::header::{StandardHeaders, UserMetadata};
use crate::range::ByteRange;

/// Metadata of one version of an object.
#[derive(Clone, PartialEq, Debug)]
pub struct ObjectFacts {
    /// In bytes.
    pub size: u64,
    pub etag: ETag,
    pub last_modified: UnixMillis,
    pub headers: StandardHeaders,
    pub user_metadata: UserMetadata,
    pub checksum: Option<ObjectChecksum>,
    /// Number of parts. `None` if the object does not come from a multipart upload.
    pub parts_count: Option<u32>,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
    pub settings: ShownSettings,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartFacts {
    /// Position of the part in the object.
    pub bytes: ByteRange,
    pub checksum: Option<ChecksumValue>,
}
