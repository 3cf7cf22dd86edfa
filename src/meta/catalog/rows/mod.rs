//! The records that rows hold. `docs/internals/formats/catalog.md` describes every field.
//!
//! # Invariants
//! The value of a row is a format byte (currently 1) followed by a record. The numeric tags of fields and variants are
//! never reused. When an older build rewrites a row, it preserves the fields that only newer builds know.

mod billing;
mod bucket;
mod checksum;
mod clock;
mod cluster;
mod cluster_keys;
mod contest;
mod encryption;
mod feed;
mod garbage;
mod head;
mod identity;
mod import;
mod job;
mod large;
mod metering;
mod number_set;
mod part_index;
mod quota;
mod reader;
mod redundancy;
mod region;
mod replica;
mod replica_defaults;
mod row;
mod run;
mod selection;
mod session;
mod shard;
mod share;
mod subscriber;
mod tier_list;
mod tiered;
mod upload;
mod version;
mod version_state;

pub use billing::{
    ByteHours, ChargedStays, Minimums, PriceBook, PriceList, Prices, ShardMinimums, ShareMinimums, Stay, UsageGap,
};
pub use bucket::{
    BucketAddress, BucketDocumentRow, BucketNameRow, BucketRow, BucketSettings, BucketState, DeletedBucketRow,
    ForgottenBucketsRow, RESERVED_NAMESPACE, VersioningMode,
};
pub use cairn_types::{FragmentSet, GroupCount};
pub use checksum::{Checksum, ChecksumForm, ChecksumOrigin, SecretChecksums};
pub use clock::ClockRow;
pub use cluster::{ClusterRestore, ClusterRow, DiskRow, DiskState, MapKind, MapRow, NodeProfile, NodeRow};
pub use cluster_keys::{ClusterKeys, EarlierKey, KeyHolder, NextKey};
pub use contest::{Contest, PartnerKind};
pub use encryption::{
    Encryption, EncryptionMode, KMS_KEY_KIND, KMS_SERVICE_KIND, KmsKey, KmsKeyState, KmsKeyVersion, TransitKey,
    TransitLogin, TransitService,
};
pub use feed::{
    FeedEvent, FeedMark, FeedPosition, FeedRow, FeedState, FeedTotals, LifecycleCause, RequestDetails, Requester,
    key_digest, lane_of,
};
pub use garbage::{BucketGarbage, GarbageId, GarbageRow, UploadGarbage};
pub use head::{HeadRow, HeadSummary};
pub use identity::{
    AccessKeyRow, AccessKeyState, AccountAliasRow, AccountBlock, AccountRow, AccountState, AdminMark, AliasKind,
    GROUP_KIND, GROUP_NAME_KIND, HolderRow, IdentityDocumentRow, POLICY_KIND, REVISION_KIND, RoleSettings,
    ServiceAccount, USER_KIND,
};
pub use import::{
    ENDED_MIGRATION_DOCUMENT, Evidence, Imported, MigrationId, MigrationSwitches, ORIGIN_DOCUMENT, SOURCE_DOCUMENT,
    SourceKind, SourceVersion, TombstoneRow,
};
pub use job::{JobFailure, JobPlaceRow, JobReportRow, JobRow, RuledBucketRow};
pub use large::{LargeBody, SegmentPrefix, StaticManifest};
pub use metering::{
    Hour, PendingPeriod, RateLimit, RateLimits, UsageCount, UsageLine, UsageObject, UsagePeriod, UsagePeriods,
    UsageSenderRow, UsageSubject, bucket_label,
};
pub use number_set::NumberSet;
pub use part_index::{PartIndex, PartPlace};
pub use quota::{Amount, Quota, QuotaBound, QuotaHolder, Shortfall, Slice};
pub use reader::{Cursor, Findings, Gap, GapCause, ReaderId, ReaderRow, RecoveryMarks, SetAsideReason, SetAsideRow};
pub use redundancy::{DegradedBlob, DegradedRow, GroupCountsRow};
pub use region::{RegionDocumentRow, ReplicatorEntry, ReplicatorRoster};
pub use replica::{ArrivingUploadRow, FirstTags, OriginalOwner, RemovalRow, Replica, SenderEpochRow, Stamps};
pub use replica_defaults::{ClearBody, Retentions, UploadEncryption};
pub use row::{ROW_FORMAT, Row, RowError};
pub(crate) use run::run_of_replaced;
pub use run::{BlobPlace, Holder, PartHolder, RunPageRow, RunRow, StagedRun};
pub use selection::{RuleFilter, Selection};
pub use session::{GenerationRow, HorizonRow, LeaseRow, SessionRow};
pub use shard::{DigestRow, FormatRow, RangeRow, ReleaseInfo, ShardRow};
pub use share::{ShareRow, ShareState, Usage};
pub use subscriber::{AsideState, EventAside, EventAsideRow, Hold, Loss, ReaderKind, Subscriber};
pub use tier_list::{OwnerStamp, TierList, TierRow, TierScrub, TierStamp, TierState};
pub use tiered::{
    TierCounts, TierLoss, TierLossKind, TierObject, TierObjectRow, TierObjectState, TierPlace, TierUpload,
};
pub use upload::{AttemptId, PartBody, PartRow, RunElsewhere, UploadOrigin, UploadRow, UploadState};
pub use version::{
    BodyFacts, BodyPlace, InlinePlace, ObjectLock, ObjectMeta, ReservedIdRow, RestoreState, RunPlace, RunPlaces,
    Superseded, UploadPlace, VersionKind, VersionRow,
};
pub use version_state::{VersionName, VersionState};
