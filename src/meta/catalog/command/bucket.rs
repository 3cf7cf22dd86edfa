//! Commands on buckets: some go to the root shard, others to the data shards that hold keys of the bucket.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BucketId, BucketName, CanonicalId, ConfigVersion, LogIndex};

use crate::rows::{BucketSettings, BucketState};

record! {
    /// A bucket, and the configuration version under which the request was authorised.
    #[derive(Copy, Eq)]
    pub struct BucketScope without unknown {
        1 => pub bucket: BucketId,
        /// The bucket's configuration version at the time the gateway authorised the request. A shard that has recorded
        /// a newer version refuses the request.
        2 => pub config_version: ConfigVersion,
    }
}

record! {
    /// For the root shard: creates a bucket. The sender chooses a random bucket id.
    #[derive(Eq)]
    pub struct CreateBucket {
        1 => pub bucket: BucketId,
        2 => pub name: BucketName,
        3 => pub namespace: String,
        4 => pub owner: CanonicalId,
        /// Region that the bucket is created for.
        5 => pub region: String,
        /// Without a compartment, the bucket gets its owner's default. Before format 3, it always does.
        6 => pub settings: BucketSettings,
        /// Name and content of each sub-resource (such as a policy) that the bucket starts with.
        7 => pub documents: Vec<(String, Bytes)>,
    }
}

record! {
    /// For the root shard: sets or removes one sub-resource of a bucket, such as its policy. Can replace the bucket's
    /// settings in the same step. Raises the bucket's configuration version.
    #[derive(Eq)]
    pub struct SetBucketDocument {
        1 => pub bucket: BucketId,
        /// Configuration version that the sender read. The command is refused if the bucket now has a different
        /// version; 0 skips the check.
        2 => pub expected: ConfigVersion,
        /// Name of the sub-resource; empty to change only the settings.
        3 => pub sub_resource: String,
        /// The new document. If absent, the sub-resource is removed.
        4 => pub document: Option<Bytes>,
        /// The new settings. If absent, the settings are unchanged.
        5 => pub settings: Option<BucketSettings>,
    }
}

record! {
    /// For the root shard: begins the deletion of a bucket, or cancels the deletion because a shard still has objects
    /// of the bucket. Raises the bucket's configuration version, unless the bucket is already in that state.
    #[derive(Copy, Eq)]
    pub struct SetBucketState without unknown {
        1 => pub bucket: BucketId,
        2 => pub state: BucketState,
    }
}

record! {
    /// For the root shard: removes a bucket that every shard has sealed (closed to writes), and frees its name. Refused
    /// unless the bucket is being deleted.
    #[derive(Copy, Eq)]
    pub struct FinishDeleteBucket without unknown {
        1 => pub bucket: BucketId,
    }
}

record! {
    /// Removes the last rows of deleted buckets. A data shard removes their seals (the marks that block writes); the
    /// root shard removes the `DeletedBucketRow` of each.
    ///
    /// Without a seal, a late command could bring the deleted bucket back. To prevent this, a data shard remembers the
    /// log index `deleted`. From then on, it accepts an unknown bucket only if the sender has seen that bucket in the
    /// root shard at this index or later.
    #[derive(Eq)]
    pub struct ForgetBuckets {
        1 => pub buckets: Vec<BucketId>,
        /// Index of the most recent of these deletions in the root shard's log.
        2 => pub deleted: LogIndex,
    }
}

record! {
    /// For a data shard: records a bucket's configuration version. From then on the shard refuses commands authorised
    /// under an older version. If the shard does not know the bucket yet, this command creates the shard's row for the
    /// bucket (its "share").
    #[derive(Copy, Eq)]
    pub struct RecordConfiguration without unknown {
        1 => pub scope: BucketScope,
        /// An index in the root shard's log at which the bucket existed. It matters only if the data shard does not
        /// know the bucket yet. The command is then refused if this index is below `ForgottenBucketsRow::deleted`,
        /// because the bucket might have been deleted in the meantime.
        2 => pub known_at: LogIndex,
    }
}

record! {
    /// For a data shard: seals or unseals a bucket in this shard. The shard accepts no writes to a sealed bucket.
    /// Sealing is refused while the shard has a version or a delete marker of the bucket. Sealing turns open uploads
    /// into garbage.
    #[derive(Copy, Eq)]
    pub struct SealBucket without unknown {
        /// The bucket, and the configuration version returned by the preceding `SetBucketState`.
        1 => pub scope: BucketScope,
        /// `true` seals, `false` unseals.
        2 => pub sealed: bool,
        /// As in [`RecordConfiguration`].
        3 => pub known_at: LogIndex,
    }
}
