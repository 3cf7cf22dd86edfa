//! Records each account's requests, traffic and storage by the hour (`docs/internals/design/metering.md`).
//!
//! Each gateway's [`Meter`] sends counts to the root shard. After the hour, the [`UsageJob`] adds the buckets' storage
//! and moves the lines into a reserved bucket. [`read_usage`] reads from both places.

mod archive;
mod job;
mod meter;
mod storage;

use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::format::METERING_FORMAT;
use cairn_metadata::{MetadataClient, MetadataError};
use cairn_runtime::Instant;
use cairn_types::{BucketName, ShardId};

pub use self::archive::{ArchiveError, UsagePage, read_usage};
pub use self::job::UsageJob;
pub use self::meter::{Meter, Tally};
pub use self::storage::{MeasuredBucket, MeasuredPage, StoragePage, bucket_usage, measure_buckets, read_storage};
use crate::limits::CATALOG_WAIT_MAX;

/// Returns the name of a bucket in lines of usage.
pub fn bucket_label(namespace: &str, name: &BucketName) -> String {
    if namespace.is_empty() { name.as_str().to_owned() } else { [namespace, ":", name.as_str()].concat() }
}

/// Remembers that the root shard knows rate limits and usage.
#[derive(Default)]
pub(crate) struct MeteringFormat(AtomicBool);

impl MeteringFormat {
    pub(crate) async fn is_reached(&self, client: &MetadataClient, deadline: Instant) -> Result<bool, MetadataError> {
        if !self.0.load(Ordering::Relaxed) && client.format(ShardId::ROOT, deadline).await?.format >= METERING_FORMAT {
            self.0.store(true, Ordering::Relaxed);
        }
        Ok(self.0.load(Ordering::Relaxed))
    }
}

fn deadline(client: &MetadataClient) -> Instant {
    client.context().clock.now() + CATALOG_WAIT_MAX
}
