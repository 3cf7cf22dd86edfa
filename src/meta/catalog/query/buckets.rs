//! Queries about buckets, for the root shard.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BucketId, CanonicalId, LogIndex};

use crate::rows::BucketRow;

record! {
    /// Asks for a bucket, by name or by id.
    #[derive(Eq)]
    pub struct FindBucket {
        1 => pub namespace: String,
        /// Name as the client sent it. An invalid name simply matches no bucket.
        2 => pub name: String,
        /// Id of the bucket; 0 searches by name.
        3 => pub bucket: BucketId,
    }
}

record! {
    /// A bucket with its sub-resources.
    #[derive(Eq)]
    pub struct BucketFound {
        1 => pub bucket: BucketId,
        2 => pub row: BucketRow,
        /// Sub-resources: name and document.
        3 => pub documents: Vec<(String, Bytes)>,
    }
}

record! {
    /// Asks for buckets in the order of their names.
    #[derive(Eq)]
    pub struct ListBuckets {
        1 => pub namespace: String,
        /// Returns only buckets of this owner. If absent, returns the buckets of all owners.
        2 => pub owner: Option<CanonicalId>,
        /// Returns only names with this prefix.
        3 => pub prefix: String,
        /// Returns names after this one.
        4 => pub after: String,
        /// Maximum number of buckets.
        5 => pub max: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedBucket {
        1 => pub bucket: BucketId,
        2 => pub row: BucketRow,
    }
}

record! {
    #[derive(Eq)]
    pub struct BucketPage {
        /// Buckets, sorted by name.
        1 => pub entries: Vec<ListedBucket>,
        /// Value of `after` for the next page; absent after the last one.
        2 => pub next: Option<String>,
    }
}

record! {
    /// Asks for buckets whose deletion has begun, and for which some data shards may still have a row.
    #[derive(Copy, Eq)]
    pub struct ListDeletedBuckets without unknown {
        /// Returns buckets with higher ids.
        1 => pub after: BucketId,
    }
}

record! {
    #[derive(Copy, Eq)]
    pub struct DeletedBucket without unknown {
        1 => pub bucket: BucketId,
        /// Index of the deletion in the root shard's log; absent while the bucket still exists.
        2 => pub deleted: Option<LogIndex>,
    }
}

record! {
    #[derive(Eq)]
    pub struct DeletedBuckets {
        /// Buckets, sorted by id.
        1 => pub entries: Vec<DeletedBucket>,
        2 => pub more: bool,
    }
}
