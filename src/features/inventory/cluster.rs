//! Connects the reports to a cluster.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_model::Model;
use cairn_model::buckets::Bucket;
use cairn_model::delivery::{Deliverer, DeliveryRequest};
use cairn_model::other_regions::OtherRegions;
use cairn_runtime::Context;
use cairn_s3::S3Error;
use cairn_types::{BucketId, UnixMillis};

use crate::Reports;

/// Opens the reports of buckets. Clones are cheap.
#[derive(Clone)]
pub struct Inventory {
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) day: Duration,
}

impl Inventory {
    /// `day` is 24 hours, except in tests.
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>, day: Duration) -> Self {
        let cluster = RealCluster { context: model.context().clone(), deliverer: Deliverer::new(model, regions) };
        Self { cluster: Arc::new(cluster), day }
    }

    /// Opens the reports of `bucket` with their stored state, which is empty at first. Unfinished reports go on.
    pub fn open(&self, bucket: Arc<Bucket>, state: Bytes) -> Reports {
        Reports::open(self.clone(), bucket, state)
    }
}

/// Everything that reports need from outside. Tests replace it, to fail at each write.
#[async_trait]
pub(crate) trait Cluster: Send + Sync {
    fn now(&self) -> UnixMillis;

    fn random(&self) -> [u8; 16];

    /// Returns the present state of the bucket that has the name of `bucket`.
    async fn reload(&self, bucket: &Bucket) -> Result<Option<Arc<Bucket>>, S3Error>;

    async fn check(&self, request: &DeliveryRequest<'_>) -> Result<BucketId, S3Error>;

    async fn deliver(&self, request: &DeliveryRequest<'_>, body: Bytes) -> Result<BucketId, S3Error>;
}

struct RealCluster {
    context: Context,
    deliverer: Deliverer,
}

#[async_trait]
impl Cluster for RealCluster {
    fn now(&self) -> UnixMillis {
        self.context.clock.wall()
    }

    fn random(&self) -> [u8; 16] {
        self.context.entropy.bytes()
    }

    async fn reload(&self, bucket: &Bucket) -> Result<Option<Arc<Bucket>>, S3Error> {
        self.deliverer.find_bucket(bucket, &bucket.access.name).await
    }

    async fn check(&self, request: &DeliveryRequest<'_>) -> Result<BucketId, S3Error> {
        self.deliverer.check(request).await
    }

    async fn deliver(&self, request: &DeliveryRequest<'_>, body: Bytes) -> Result<BucketId, S3Error> {
        self.deliverer.deliver(request, body).await
    }
}
