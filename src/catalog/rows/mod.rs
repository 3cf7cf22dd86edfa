//! The records that rows hold. `docs/formats/catalog.md` describes every field.
//!
//! # Invariants
//! The value of a row is a format byte (currently 1) followed by a record. The numeric tags of fields and variants are
//! never reused. When an older build rewrites a row, it preserves the fields that only newer builds know.

mod bucket;
mod bucket_address;
mod checksum;
mod cluster;
mod degraded;
mod digest;
mod encryption;
mod etag;
mod feed;
mod format;
mod garbage;
mod group_counts;
mod head;
mod identity;
mod kms;
mod lease;
mod lock;
mod nothing;
mod number_set;
mod part_index;
mod range;
mod reader;
mod region;
mod replica;
mod row;
mod run;
mod selection;
mod session;
mod share;
mod storage_class;
mod upload;
mod version;
mod version_state;

pub use bucket::{
    BucketDocumentRow, BucketNameRow, BucketRow, BucketSettings, BucketState, DeletedBucketRow, ForgottenBucketsRow,
    Ownership, VersioningMode,
};
pub use bucket_address::BucketAddress;
pub use cairn_types::{FragmentSet, GroupCount};
pub use checksum::{Checksum, ChecksumAlgorithm, ChecksumForm, ChecksumKind, ChecksumOrigin, SecretChecksums};
pub use cluster::{ClusterRestore, ClusterRow, DiskRow, DiskState, MapKind, MapRow, NodeProfile, NodeRow, NodeState};
pub use degraded::{DegradedBlob, DegradedRow};
pub use digest::DigestRow;
pub use encryption::{Encryption, EncryptionMode};
pub use etag::{ETag, ETagKind};
pub use feed::{FeedEvent, FeedMark, FeedPosition, FeedRow, FeedState, FeedTotals, Requester, lane_of};
pub use format::{FormatRow, ReleaseInfo};
pub use garbage::{BucketGarbage, GarbageId, GarbageRow, UploadGarbage};
pub use group_counts::GroupCountsRow;
pub use head::{HeadRow, HeadSummary};
pub use identity::{
    AccessKeyRow, AccessKeyState, AccountAliasRow, AccountRow, AccountState, AliasKind, IdentityDocumentRow,
    POLICY_KIND, UserRow,
};
pub use kms::{KMS_KEY_KIND, KmsKey, KmsKeyState, KmsKeyVersion};
pub use lease::LeaseRow;
pub use lock::{ObjectLock, Retention, RetentionMode};
pub use nothing::Nothing;
pub use number_set::NumberSet;
pub use part_index::{PartIndex, PartPlace};
pub use range::{RangeRow, ShardRow};
pub use reader::{Cursor, Findings, Gap, GapCause, ReaderId, ReaderRow, RecoveryMarks, SetAsideReason, SetAsideRow};
pub use region::{RegionDocumentRow, ReplicatorEntry, ReplicatorRoster};
pub use replica::{ArrivingUploadRow, FirstTags, OriginalOwner, RemovalRow, Replica, SenderEpochRow, Stamps};
pub use row::{ROW_FORMAT, Row, RowError};
pub(crate) use run::run_of_replaced;
pub use run::{BlobPlace, Holder, PartHolder, RunPageRow, RunRow, StagedRun};
pub use selection::{RuleFilter, Selection};
pub use session::{GenerationRow, HorizonRow, SessionRow};
pub use share::{ShareRow, ShareState, Usage};
pub use storage_class::StorageClass;
pub use upload::{AttemptId, PartBody, PartRow, RunElsewhere, UploadRow, UploadState};
pub use version::{
    BodyFacts, BodyPlace, InlinePlace, ObjectMeta, ReservedIdRow, RestoreState, RunPlace, RunPlaces, StandardHeaders,
    UploadPlace, VersionKind, VersionRow,
};
pub use version_state::{VersionName, VersionState};
