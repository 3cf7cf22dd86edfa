//! The command that appends to an object.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{UploadId, VersionOrder};

use super::publish::{Body, Precondition};
use super::scope::KeyScope;
use crate::rows::{BodyFacts, ObjectMeta, VersioningMode};

record! {
    /// Appends bytes to the latest version of a key, in a bucket without versioning. If the key has no version and the
    /// offset is 0, creates the object.
    ///
    /// The new version has the parts of the old one and one more. Nothing is copied, and nothing becomes garbage.
    pub struct AppendObject {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// Offset of the new bytes in the object as clients see it. Must equal the object's current size.
        4 => pub offset: u64,
        /// The version from which the gateway computed the ETag and checksums in the field `whole`; absent if the key
        /// had no version. The append is refused if another version is the latest now.
        5 => pub source: Option<VersionOrder>,
        /// Size, ETag and checksums of the object including the new bytes.
        6 => pub whole: BodyFacts,
        /// Size, ETag and checksums of the new bytes.
        7 => pub part: BodyFacts,
        /// Metadata of the object, if this command creates it. An existing object keeps its metadata.
        8 => pub meta: ObjectMeta,
        /// The new bytes.
        9 => pub body: Body,
        /// Random salt for the nonces used to encrypt the new bytes.
        10 => pub encryption_salt: Bytes,
        /// A random upload id. If the existing object has no parts yet, its new part rows are stored under this id.
        11 => pub upload: UploadId,
    }
}
