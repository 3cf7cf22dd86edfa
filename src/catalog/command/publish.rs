//! Writing versions.

use bytes::Bytes;
use cairn_types::VersionOrder;
use cairn_types::record::{record, record_choice};

use super::scope::KeyScope;
use crate::rows::{BodyFacts, ETag, Nothing, ObjectMeta, StagedRun, VersioningMode};

record_choice! {
    /// Condition on the key's latest version. A delete marker counts as no version.
    pub enum Precondition {
        /// No condition.
        1 => Unconditional(Nothing),
        /// There must be no version (`If-None-Match: *`).
        2 => Absent(Nothing),
        /// There must be a version (`If-Match: *`).
        3 => Exists(Nothing),
        /// The version must have this ETag (`If-Match`). Only the text is compared.
        4 => Matches(ETag),
        /// There must be no version with this ETag (`If-None-Match`). Only the text is compared.
        5 => Differs(ETag),
    }
}

record_choice! {
    /// The bytes of a version or part.
    pub enum Body {
        /// The bytes themselves.
        1 => Inline(Bytes),
        /// A run whose fragments are durable. The command that contains this body adds the run to the shard's metadata.
        2 => Run(StagedRun),
    }
}

record! {
    /// Writes a version with a new body, for PutObject and CopyObject.
    pub struct PublishVersion {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// Size, ETag and checksums of the body.
        4 => pub facts: BodyFacts,
        5 => pub meta: ObjectMeta,
        6 => pub body: Body,
    }
}

record! {
    /// Replaces the null version with a version that has new metadata and the same body. Used when CopyObject copies an
    /// object onto itself.
    ///
    /// The new version takes over the old version's run or parts, and nothing becomes garbage. Two versions cannot
    /// share a body, so the old version must be removed. It would stay if the bucket has versioning enabled, or if the
    /// source is not the null version. In these cases the sender must copy the body and use `PublishVersion` instead.
    pub struct ReplaceMetadata {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// The version that the sender read. The command is refused unless it is still both the key's latest version
        /// and its null version.
        4 => pub source: VersionOrder,
        5 => pub meta: ObjectMeta,
    }
}
