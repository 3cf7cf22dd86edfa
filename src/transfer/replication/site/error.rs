//! Why a call to a site (the cluster of another bucket), or the shipping of a version, did not succeed.

use std::error::Error;
use std::fmt;

use cairn_metadata::{MetadataError, NoPermit};
use cairn_objects::ObjectError;
use cairn_types::record::record;
use cairn_types::{ErrorKind, HasKind};

use crate::limits::FAILURE_TEXT_BYTES_MAX;
use crate::link::LinkError;

/// The reasons of a [`SiteRefusal`]. Where S3 has a name for such a failure, that name is used.
pub mod reason {
    pub const DST_BUCKET_NOT_FOUND: &str = "DstBucketNotFound";
    pub const DST_BUCKET_UNVERSIONED: &str = "DstBucketUnversioned";
    pub const DST_OBJECT_LOCK_MISSING: &str = "DstBucketObjectLockConfigMissing";
    pub const DST_PUT_NOT_PERMITTED: &str = "DstPutObjectNotPermitted";
    pub const DST_DELETE_NOT_PERMITTED: &str = "DstDelObjNotPermitted";
    pub const DST_ACL_NOT_PERMITTED: &str = "DstPutAclNotPermitted";
    pub const DST_TAGGING_NOT_PERMITTED: &str = "DstPutTaggingNotPermitted";
    pub const DST_KMS_KEY_NOT_FOUND: &str = "DstKmsKeyNotFound";
    pub const DST_KMS_KEY_INVALID_STATE: &str = "DstKmsKeyInvalidState";
    /// The destination forbids this kind of encryption, or requires encryption and the body has none.
    pub const DST_ENCRYPTION_NOT_PERMITTED: &str = "DstEncryptionNotPermitted";
    /// Retention or a legal hold protects the version at the destination.
    pub const DST_OBJECT_LOCKED: &str = "DstObjectLocked";
    /// The version would pass the quota of the destination bucket or of its owner.
    pub const DST_QUOTA_EXCEEDED: &str = "DstQuotaExceeded";
    /// A remote refuses to show an object or to list its versions.
    pub const DST_GET_NOT_PERMITTED: &str = "DstGetObjectNotPermitted";
    /// A remote could read the key as another one, or cannot hold it beside another one.
    pub const DST_KEY_NOT_SUPPORTED: &str = "DstKeyNotSupported";
    /// A remote has the version's bytes, but refuses some of its metadata or headers.
    pub const DST_ATTRIBUTE_REFUSED: &str = "DstAttributeRefused";
    /// A write-back has deleted too much of its source, and waits for the operator.
    pub const DELETE_HELD: &str = "DeleteHeld";
    /// A write-back would destroy an object that its migration has left out, and waits for the operator.
    pub const DST_LEFT_OUT: &str = "DstLeftOut";
    /// The operator has dropped a held change. Never stored, because the change counts as done.
    pub const DROPPED: &str = "Dropped";
    /// A remote has a later write of the key.
    pub const DST_CHANGED: &str = "DstChanged";
    /// An object with SSE-C cannot be decrypted for a remote.
    pub const SRC_CUSTOMER_KEY: &str = "SrcCustomerKey";
    /// The object has the metadata of a copy on a remote. Sending it there could start a loop.
    pub const SRC_IS_COPY: &str = "SrcIsCopy";
    pub const SRC_OBJECT_NOT_FOUND: &str = "SrcObjectNotFound";
    pub const SRC_KMS_KEY_NOT_FOUND: &str = "SrcKmsKeyNotFound";
    pub const SRC_KMS_KEY_INVALID_STATE: &str = "SrcKmsKeyInvalidState";
    /// The source cannot read the version's bytes or its data key.
    pub const SRC_OBJECT_UNREADABLE: &str = "SrcObjectUnreadable";
    /// The version's bytes are on a tier that does not answer.
    pub const SRC_TIER_UNAVAILABLE: &str = "SrcTierUnavailable";
    /// The destination cannot take the version yet, for example because the version's time lies in the future.
    pub const TOO_EARLY: &str = "TooEarly";
    /// The state was read long before it arrived, or the clocks of the two sides are far apart.
    pub const TOO_OLD: &str = "TooOld";
    /// Another version already has the id.
    pub const VERSION_CONFLICT: &str = "VersionIdConflict";
    /// The version contradicts itself or exceeds a limit.
    pub const INVALID_VERSION: &str = "InvalidVersion";
}

record! {
    /// A refusal that an immediate retry cannot overcome: the same request fails again until somebody changes
    /// something, or until time has passed.
    #[derive(Eq)]
    pub struct SiteRefusal {
        /// One of [`reason`], or a reason that only a newer release knows.
        1 => pub reason: String,
        /// An explanation for people.
        2 => pub message: String,
    }
}

impl SiteRefusal {
    pub fn new(reason: &str, message: impl fmt::Display) -> Self {
        Self { reason: printable(reason), message: printable(&message.to_string()), ..Self::default() }
    }
}

impl fmt::Display for SiteRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.reason, self.message)
    }
}

/// Why a call to a site failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SiteError {
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error("{0}")]
    Refused(SiteRefusal),
    /// One of the two sides is busy, full or without a leader. The same call may succeed later.
    #[error("{0}")]
    Unavailable(String),
    /// This cluster is in doubt, so the change must wait. The text names the doubt and the command that ends it.
    #[error("{0}")]
    Waits(String),
    /// The caller's own bucket has a newer configuration, or was deleted. The caller must load the bucket again.
    #[error("the bucket's configuration has changed")]
    SourceChanged,
    /// The destination has seen a higher epoch: another replicator has taken over the work.
    #[error("another replicator has taken over")]
    Replaced,
    /// A message does not follow docs/internals/formats/site-calls.md.
    #[error("the two sides do not understand each other: {0}")]
    Protocol(String),
}

impl SiteError {
    pub fn refused(reason: &str, message: impl fmt::Display) -> Self {
        Self::Refused(SiteRefusal::new(reason, message))
    }

    /// Returns [`SiteError::Unavailable`] with the text of `error` and of its causes.
    pub fn unavailable(error: &dyn Error) -> Self {
        Self::Unavailable(with_causes(error))
    }

    pub(crate) fn protocol(message: impl fmt::Display) -> Self {
        Self::Protocol(message.to_string())
    }
}

impl From<MetadataError> for SiteError {
    fn from(error: MetadataError) -> Self {
        match ObjectError::from(error.clone()) {
            ObjectError::Bucket(_) => Self::SourceChanged,
            _ => Self::unavailable(&error),
        }
    }
}

impl From<NoPermit> for SiteError {
    fn from(error: NoPermit) -> Self {
        match error {
            NoPermit::Doubt(doubt) => Self::Waits(doubt.to_string()),
            NoPermit::Unknown(error) => error.into(),
        }
    }
}

impl From<ObjectError> for SiteError {
    fn from(error: ObjectError) -> Self {
        if matches!(error, ObjectError::Bucket(_)) { Self::SourceChanged } else { Self::unavailable(&error) }
    }
}

impl HasKind for SiteError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Link(_) | Self::Unavailable(_) | Self::SourceChanged => ErrorKind::Unavailable,
            Self::Refused(_) => ErrorKind::Denied,
            Self::Replaced | Self::Waits(_) => ErrorKind::Conflict,
            Self::Protocol(_) => ErrorKind::Invalid,
        }
    }
}

/// Returns the text of an error, followed by the texts of its causes.
pub(crate) fn with_causes(error: &dyn Error) -> String {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Shortens a text and removes its control characters. Texts from another region end up in rows, logs and terminals.
pub(crate) fn printable(text: &str) -> String {
    let fits = |(start, letter): &(usize, char)| start + letter.len_utf8() <= FAILURE_TEXT_BYTES_MAX;
    text.char_indices().take_while(fits).map(|(_, letter)| letter).filter(|letter| !letter.is_control()).collect()
}
