//! The traits through which a replicator sends events. `cairn-events` implements them, because it knows the
//! notification rules and the targets.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use cairn_catalog::query::{FollowedChange, ListedReader};
use cairn_catalog::rows::FeedRow;
use cairn_metadata::MetadataError;
use cairn_types::{BucketId, CanonicalId, ConfigVersion};

#[async_trait]
pub trait Outlets: Send + Sync {
    /// Reads the rules and the target of a reader. Returns `None` if the rules cannot be read, so the events must wait.
    async fn open(&self, reader: &ListedReader) -> Result<Option<Arc<dyn Outlet>>, MetadataError>;

    /// Makes sure that the bucket's rules have their readers, after a recovery of the metadata.
    async fn add_lost_readers(&self, bucket: BucketId) -> Result<(), MetadataError>;
}

/// The way from one bucket to one target.
#[async_trait]
pub trait Outlet: Send + Sync {
    /// Outlets of one group share a limit on the feeds that are followed at once.
    fn group(&self) -> String;

    /// Returns the account of the bucket.
    fn owner(&self) -> &CanonicalId;

    /// Returns the newest configuration version whose rules the outlet knows.
    fn config_version(&self) -> ConfigVersion;

    /// Returns a number that changes with the target's settings.
    fn settings(&self) -> u64;

    /// Returns whether the change gives an event for the target.
    fn wants(&self, row: &FeedRow) -> bool;

    /// Returns how often a held lane must check whether its event was skipped or its target has changed.
    fn look_pause(&self) -> Duration;

    /// Returns whether the cluster is in doubt, so that all events must wait.
    async fn is_held(&self) -> bool;

    /// Sends the events of wanted changes, which have distinct object keys. Returns how many the target has taken:
    /// all, unless it is slow or busy. Safe to cancel.
    async fn send(&self, changes: &[FollowedChange]) -> Result<usize, NotTaken>;
}

/// The first event of a batch that its target has not acknowledged.
pub struct NotTaken {
    pub index: usize,
    pub reason: String,
}
