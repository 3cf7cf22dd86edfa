//! Releases and their formats. `docs/internals/formats/changing.md` explains how to add a field, a row or a command.
//!
//! # Invariants
//! E11: the writes of a command depend on the shard's format number, never on the release that applies the command.

use cairn_types::{FormatNumber, ShardId};

use crate::keys::format_key;
use crate::rows::{FormatRow, ReleaseInfo};
use crate::state::{CatalogRead, ReadError, read_row};

/// The release that introduced each format, beginning with format 1.
const FIRST_RELEASES: &[&str] = &["0.1.0", "0.2.0", "0.3.0"];

/// The format of a shard whose number was never raised.
pub const FIRST_FORMAT: FormatNumber = FormatNumber(1);

/// The newest format of this release.
pub const CURRENT_FORMAT: FormatNumber = FormatNumber(FIRST_RELEASES.len() as u32);

/// From this format on, `ForgetRemoval` notes every row that it deletes, and keeps the rows that a comparison may need.
pub const NOTED_REMOVALS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a replica can be marked as removed at its source (`NoteRemoval`), and a removal that has
/// bypassed governance retention bypasses it in the other bucket too.
pub const SHARED_REMOVALS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the shards know the filter `VersionFilter::LeftOut`.
pub const LEFT_OUT_FILTER_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, replication keeps a second copy in more cases, and records what the copy lacks:
/// - A rule can adopt the replicas of a removed region, and an arrival can replace a body that cannot be read.
/// - Refused and slow changes each have their own room among the set-aside rows, and an overflow restarts no
///   comparison.
/// - A reader keeps the counts of its comparisons, and an announcement names the incomplete buckets.
/// - A pair of buckets remembers the prefixes of its rule.
pub const SECOND_COPY_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a new replica gets the default encryption and the default retention of its bucket.
pub const REPLICA_DEFAULTS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the cluster stores key services and transit keys, and a version can move to another KMS key.
pub const TRANSIT_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a bucket can have styles for pictures.
pub const STYLES_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, CORS rules can have `ResponseVary`, and replication rules can have the labels of OSS.
pub const OSS_SETTINGS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the logs of metadata nodes count renewals, which reveal a snapshot of a running node.
pub const RENEWALS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the root shard stores rate limits and usage, and divides each limit among the gateways.
pub const METERING_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a shard verifies the objects on which a permission depends, and a completed upload and a
/// renamed object get the bucket's default retention and default encryption. A renamed private replica gets an
/// ACL.
pub const GUARDS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a version can be a symlink or appendable.
pub const OBJECT_KINDS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the shards enforce the quotas of buckets and accounts.
pub const QUOTA_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, buckets have compartments, and a new bucket gets the default compartment of its owner.
pub const COMPARTMENT_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the cluster stores the progress of jobs, lifecycle rules, inventories, pools and tiers.
pub const LIFECYCLE_FORMAT: FormatNumber = FormatNumber(2);

/// The first format with event targets, bucket logs, websites, domains, and readers of other kinds than replication.
pub const EVENTS_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a job's report says since when the job fails, and each process reports its own problems.
pub const PROBLEMS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, accounts have groups, roles, inline policies, boundaries, providers and service accounts.
pub const IAM_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, the cluster stores remotes and migrations, and a version can have an id from another store.
pub const MIGRATION_FORMAT: FormatNumber = FormatNumber(2);

/// From this format on, a shard can have five voters or a standing learner, and metadata nodes have zones.
pub const METADATA_COPIES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the root shard lists the backups that the job `backup` has written.
pub const BACKUPS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the cluster key can change, and the newest key wraps the earlier ones.
pub const KEY_ROTATION_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a shard can check that a completed upload has no parts.
pub const EMPTY_UPLOAD_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a KMS key can have imported material, or rotate by itself.
pub const KMS_MATERIAL_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the shards remember which versions a tier has lost.
pub const TIER_LOSSES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the row of an object on a tier has its size and version id, and tiers are scrubbed.
pub const TIER_SCRUB_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a write-back counts its deletes, and holds them beyond a limit.
pub const WRITE_BACK_BRAKE_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a remote or a tier can take its keys from a file.
pub const CREDENTIALS_FILE_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, an action on a noncurrent version survives the arrival of a newer version.
pub const BUSY_KEYS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a version whose bytes are on no archive can count as restored.
pub const RESTORED_IN_PLACE_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a bucket can demand restores of versions that are on no archive, and a client can end a restore.
pub const ARCHIVE_STATES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a migration pins the store that answers at its source's address.
pub const SOURCE_PIN_FORMAT: FormatNumber = FormatNumber(3);

/// The first format in which an account may have a public access block.
pub const ACCOUNT_BLOCK_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the account `root` records the OIDC providers that an administrator has set.
pub const APPROVED_PROVIDERS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, an account can leave the signatures that both dialects share to OSS.
pub const OSS_SIGNATURES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a linked region can have an endpoint for clients.
pub const PUBLIC_ENDPOINT_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, policies may have the parts that `cairn_policy::part_of_format_3` finds.
pub const CONDITION_KEYS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, policies hold the unique ids of roles, and session tokens those of managed policies.
pub const STRICT_IDS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the cluster stores MinIO's settings, and has the providers and directories that they describe.
pub const MINIO_SETTINGS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the settings of the LDAP directory can name several servers.
pub const LDAP_SERVERS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the cluster remembers its doubts: the partners that a copy has used, and the trusted time.
pub const DOUBTS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, each tier has an owner record, and a version can adopt the beginning of a tier's object.
pub const TIER_OWNER_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a migration remembers that its bucket existed before, so that no later pass locks the bucket.
pub const LOCK_CONSENT_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a migration can be a restore from a backup, which copies no setting.
pub const BACKUP_RESTORE_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the copy of a version that has left the source of a migration can be marked as hidden.
pub const HIDDEN_COPIES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a migration can have a list of keys that its source hides from listings.
pub const NAMED_KEYS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a group can be disabled, a user can have MinIO's `admin:` actions, and users, groups and access
/// keys can have any name that MinIO takes.
pub const MINIO_USERS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a migration can leave keys out by patterns.
pub const EXCLUSION_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, an operator can settle a migration's conflicts, and accept the findings of its report.
pub const SETTLEMENT_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a version can be the manifest of a large object.
pub const LARGE_OBJECTS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, lifecycle rules may have MinIO's forms, a tier may have a prefix, and an upload has the time of
/// its last activity.
pub const MINIO_LIFECYCLE_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a feed row has the metadata that its event shows, and refused events can be set aside.
pub const EVENT_DETAILS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, any access key can have a name and an expiry, and gateways record its uses in batches.
pub const KEY_TERMS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, an access key can be an RSA public key.
pub const PUBLIC_KEYS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a share counts its versions by storage class.
pub const CLASS_COUNTS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the tags of a bucket may have every character that OSS allows.
pub const OSS_TAGS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, an inventory may be stored in OSS's spelling.
pub const OSS_INVENTORY_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a bucket can have separators for its styles, and can protect its originals.
pub const PROCESS_SETTINGS_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, the cluster stores prices, and counts internal traffic, retrievals and minimums for bills.
pub const BILLING_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a bucket can have a wide name, such as `Photos_segments`.
pub const WIDE_NAMES_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, a new bucket can name its compartment, and an account has a default compartment for Swift.
pub const CHOSEN_COMPARTMENT_FORMAT: FormatNumber = FormatNumber(3);

/// From this format on, buckets and accounts can have user metadata and keys for temporary URLs.
pub const USER_METADATA_FORMAT: FormatNumber = FormatNumber(3);

/// The format of the "stand-in", a test build that acts as the next release. This format adds one field, one row and
/// one command.
pub const STAND_IN_FORMAT: FormatNumber = FormatNumber(CURRENT_FORMAT.0 + 1);

/// The release of a process. Only debug builds, which tests use, can act as another release than `Current`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Release {
    #[default]
    Current,
    /// Acts as the next release in tests of upgrades.
    #[cfg(debug_assertions)]
    StandIn,
    /// A stand-in with a bug that the tests must find: it writes its new field before the shard's format number has
    /// been raised.
    #[cfg(debug_assertions)]
    StandInWritingEarly,
}

impl Release {
    /// Returns the newest format that the release can read and write.
    pub fn format(self) -> FormatNumber {
        if self == Self::Current { CURRENT_FORMAT } else { STAND_IN_FORMAT }
    }

    pub fn info(self) -> ReleaseInfo {
        let suffix = if self == Self::Current { "" } else { "+stand-in" };
        ReleaseInfo::new(format!("{}{suffix}", env!("CARGO_PKG_VERSION")), self.format())
    }

    /// Fails if `format` belongs to a later release.
    pub fn check_knows(self, format: FormatNumber) -> Result<(), ReadError> {
        if format > self.format() { Err(ReadError::UnknownFormat(format)) } else { Ok(()) }
    }
}

/// Returns the release that introduced `format`; `None` if this build does not know the format.
pub fn first_release_of(format: FormatNumber) -> Option<ReleaseInfo> {
    let name = FIRST_RELEASES.get(format.0.checked_sub(1)? as usize)?;
    Some(ReleaseInfo::new(*name, format))
}

/// Reads the format of a shard.
pub fn format_of(state: &dyn CatalogRead, shard: ShardId) -> Result<FormatRow, ReadError> {
    Ok(read_row(state, &format_key(shard))?
        .unwrap_or_else(|| FormatRow { format: FIRST_FORMAT, ..FormatRow::default() }))
}
