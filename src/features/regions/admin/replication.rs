//! Operations on the replication of buckets: their parameters and answers.
//!
//! A *route* is the replication from one bucket to one destination bucket. A bucket is named as `NAME`, or as
//! `NAMESPACE:NAME` if it belongs to an account with its own namespace. A *carried account* is an account that exists
//! in two linked regions, with its users, keys and policies.

mod accept;
mod choice;
pub(super) mod coverage;
mod enable;
mod peer;
mod remote;
mod routes;
mod verify;

use cairn_replication::compare::{ComparisonOptions, Progress};
use cairn_replication::status::RouteStatus;
use serde::{Deserialize, Serialize};

use crate::pairs::places::BucketReference;
use crate::pairs::rules::RuleOptions;

pub(crate) use self::peer::{PeerService, SERVICE};
pub(crate) use self::verify::verify_direction;

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Direction {
    pub source: BucketReference,
    pub destination: BucketReference,
}

/// Selects some of the routes of `bucket`, which is in this cluster. Without `region` and `other_bucket`, all its
/// routes are selected.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
pub struct RouteChoice {
    pub bucket: String,
    /// The region of the other bucket, or `REMOTE/BUCKET` for a bucket on a remote.
    pub region: Option<String>,
    pub other_bucket: Option<String>,
}

/// Says in which directions two buckets replicate, and which of them accept writes from clients.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum ReplicationMode {
    OneWay,
    /// Both buckets take writes and replicate them.
    TwoWay,
    /// Both buckets have replication rules, but only the bucket in this cluster accepts writes. After a failover, only
    /// the other bucket does.
    OneWriter,
}

/// Sets up replication between two buckets: turns versioning on, creates the other bucket if it is missing, and writes
/// the rules. The operation can safely be repeated.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EnableReplication {
    /// Without `region`, the other bucket is in this cluster. Without `other_bucket`, it has the same name.
    pub route: RouteChoice,
    pub mode: ReplicationMode,
    pub options: RuleOptions,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct ReplicationEnabled {
    pub source: BucketReference,
    pub destination: BucketReference,
    /// Whether the destination was created by this operation.
    pub created: bool,
    /// Whether the destination has a rule that replicates back to the source.
    pub two_way: bool,
    pub one_writer: bool,
    pub existing: bool,
    /// A warning that the source's owner would be unable to use the destination after a failover. This is checked only
    /// if the owner is a carried account.
    pub owner_problem: Option<String>,
    /// Describes the source's replicas from third buckets that the rule does not send on.
    pub skipped_replicas: Option<String>,
    /// Whether the destination has another owner. A replica with a built-in KMS key then gets that owner's key
    /// `default`.
    #[serde(default)]
    pub replaces_kms_keys: bool,
    /// Whether the source has object lock, and its destination on a remote lacks it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drops_locks: bool,
    /// Whether a new destination on a remote has objects, and no versioning that would keep them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaces_objects: bool,
    /// The options of a rule for a remote that the command has replaced by other options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_options: Option<String>,
    /// Set for a destination on a remote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupFacts>,
}

/// Says what happens to deletes and to encrypted objects at a remote.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub struct BackupFacts {
    /// Whether the rule sends plain deletes.
    pub sends_markers: bool,
    pub has_versioning: bool,
    /// Whether the remote's bucket has a default encryption; `None` if it does not show that setting.
    pub encrypts: Option<bool>,
}

/// Allows another region to set up replication with an existing bucket of this cluster. The administrator there can
/// then use [`EnableReplication`] for both directions. `allow: false` revokes this permission.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptReplication {
    pub route: RouteChoice,
    pub allow: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowReplication {
    /// `None` shows all buckets that have routes.
    pub bucket: Option<String>,
    /// `next` of the previous page.
    pub after: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct RouteInfo {
    pub source: BucketReference,
    pub destination: BucketReference,
    /// For a route to a remote: its options, as the flags of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<String>,
    #[serde(flatten)]
    pub status: RouteStatus,
}

#[derive(Serialize, Deserialize, Default)]
pub struct RouteList {
    pub routes: Vec<RouteInfo>,
    pub next: Option<u64>,
    /// After `disable`: the other buckets whose region has not confirmed the end of the pair.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_paired: Vec<BucketReference>,
    /// With `still_paired`: the id of this cluster, by which a region knows it after removing the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum RouteAction {
    /// Stops the delivery. Changes are still recorded.
    Pause,
    Resume,
    /// Makes the replicator compare both buckets and repair the differences in the destination.
    Resync,
    /// Removes the rules. The destination keeps its replicas.
    Disable,
}

/// Changes routes whose source is a bucket of this cluster. The answer shows the bucket's routes afterwards.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeReplication {
    pub routes: RouteChoice,
    pub action: RouteAction,
}

/// Lists the changes that were refused or slow. The replicator has set them aside and will retry them later.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListReplicationFailures {
    pub routes: RouteChoice,
    /// `next` of the previous page.
    pub after: Option<FailurePosition>,
}

/// The position at which the next page of a list of failures begins.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Default, Debug)]
#[serde(deny_unknown_fields)]
pub struct FailurePosition {
    shard: u64,
    reader: u64,
    after: Vec<u8>,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct ReplicationFailure {
    pub destination: BucketReference,
    pub key: String,
    pub version_id: String,
    /// S3's failure reason, such as `DstBucketNotFound`; or `slow` for a version that is still on its way.
    pub reason: String,
    /// The reason in words, often with the remedy.
    pub explanation: String,
    pub attempts: u32,
    /// When the change was made, in ISO 8601.
    pub since: String,
    /// The earliest time of the next attempt, in ISO 8601.
    pub next_try: String,
    pub bytes: u64,
}

#[derive(Serialize, Deserialize, Default)]
pub struct ReplicationFailureList {
    pub failures: Vec<ReplicationFailure>,
    /// `None` on the last page. A page before the last may be empty.
    pub next: Option<FailurePosition>,
}

/// Lists the directions (pairs of source and destination) that `cairn admin replication verify` checks for a bucket.
/// The list has each direction in which the bucket is the source. It also has each direction in which the bucket might
/// be the destination; only the other bucket's rules can tell for sure.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListDirections {
    pub routes: RouteChoice,
}

#[derive(Serialize, Deserialize)]
pub struct ListedDirection {
    pub direction: Direction,
    /// Describes the kinds of versions that the rules leave out. Empty if the chosen bucket is the destination.
    pub left_out: Vec<String>,
}

/// Does one step of comparing a source bucket with its destination. A step takes a few seconds. The answer is the new
/// progress, or `None` if the source has no rule for the destination. For the next step, the caller sends this progress
/// back, after emptying its list of differences.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifyReplication {
    pub direction: Direction,
    pub options: ComparisonOptions,
    pub progress: Progress,
}

/// If the bucket's owner is a carried account, compares the account and its users, keys and policies with their copies
/// in the linked regions. The answer describes each difference that remains. It also names each destination bucket
/// that belongs to another account.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifyIdentities {
    pub routes: RouteChoice,
    pub repair: bool,
}
