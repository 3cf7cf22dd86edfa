//! Errors of garbage collection.

use std::fmt;

use cairn_metadata::MetadataError;
use cairn_storage::StorageError;
use cairn_types::{DiskId, Epoch, ErrorKind, GroupId, HasKind, ShardId};

/// The step that a shard was asked to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShardStep {
    ListGarbage,
    /// List the runs of objects and parts.
    ListRuns,
    /// Split the garbage row of an upload or bucket into one row per run.
    Unroll,
    /// Read the blobs of a run.
    ReadRun,
    /// Remove the rows of deleted runs.
    FinishRows,
    /// Say whether fragments may be deleted.
    CheckFragments,
    ListDegraded,
    /// Note that a missing fragment became durable late.
    ClearDegraded,
    /// Note that a fragment is missing.
    MarkDegraded,
    ReadCluster,
    /// For each lost blob, find its object.
    NameObjects,
}

impl fmt::Display for ShardStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ListGarbage => "list garbage",
            Self::ListRuns => "list the runs of objects",
            Self::Unroll => "split a deleted upload or bucket into smaller pieces of garbage",
            Self::ReadRun => "read the blobs of a run",
            Self::FinishRows => "remove the rows of collected runs",
            Self::CheckFragments => "check fragments",
            Self::ListDegraded => "list degraded blobs",
            Self::ClearDegraded => "record fragments that were stored late",
            Self::MarkDegraded => "record missing fragments",
            Self::ReadCluster => "read the row of the cluster",
            Self::NameObjects => "find the names of objects",
        })
    }
}

/// The step that a disk was asked to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskStep {
    List,
    Delete,
    /// Say whether the disk has certain fragments, without reading them.
    Contains,
    /// Read fragments back.
    Verify,
}

impl fmt::Display for DiskStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::List => "list fragments",
            Self::Delete => "delete fragments",
            Self::Contains => "look for fragments that were stored late",
            Self::Verify => "read fragments back",
        })
    }
}

/// Why a part of a garbage collection round was not done. The next round tries that part again.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum CollectError {
    #[error("could not look up the shard map or the cluster map")]
    Maps(#[source] MetadataError),
    #[error("the cluster has no cluster map")]
    NoPlacementMap,
    /// The collector could not find out which reads are in progress. So it kept garbage that a reader might still need.
    #[error("could not find out which reads are still in progress")]
    OldestReads(#[source] MetadataError),
    /// A call to a shard failed.
    #[error("could not {step} in shard {shard}")]
    Shard {
        shard: ShardId,
        step: ShardStep,
        #[source]
        source: MetadataError,
    },
    /// A call to a disk failed, although the disk is up.
    #[error("could not {step} on disk {disk}")]
    Disk {
        disk: DiskId,
        step: DiskStep,
        #[source]
        source: StorageError,
    },
    /// The blob's placement group is missing in the cluster map, or the map has only an older epoch of the group.
    #[error("the cluster map does not have group {group} at {epoch}")]
    UnknownGroup { group: GroupId, epoch: Epoch },
    /// No shard is responsible for the bucket and object key that these fragments were written for.
    #[error("disk {disk} has {fragments} fragments for which no shard is responsible")]
    NoOwner {
        disk: DiskId,
        /// Number of fragments.
        fragments: u64,
    },
    #[error("nothing is deleted after a restore or recovery until you run `cairn admin metadata finish-restore`")]
    UnfinishedRestore,
    /// The round reached its time limit, or splitting one garbage row took more than `UNROLL_STEPS_MAX` steps.
    #[error("this round of garbage collection reached its limit of time or steps; the next round continues")]
    Deadline,
}

impl HasKind for CollectError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Maps(source) | Self::OldestReads(source) | Self::Shard { source, .. } => source.kind(),
            Self::Disk { source, .. } => source.kind(),
            Self::NoPlacementMap | Self::NoOwner { .. } | Self::Deadline => ErrorKind::Unavailable,
            Self::UnfinishedRestore => ErrorKind::Conflict,
            Self::UnknownGroup { .. } => ErrorKind::Bug,
        }
    }
}
