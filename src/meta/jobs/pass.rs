//! The handle through which a pass learns its share of the work, reports progress and stores its places.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::PutJobPlace;
use cairn_catalog::query::FindJobPlace;
use cairn_metadata::{MetadataError, Route, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::BucketId;

use crate::runner::Worker;
use crate::{Assignment, Plan, Runner, RunsOn, Seat, deadline};

/// One pass of a job. Clones share their state.
#[derive(Clone)]
pub struct Pass {
    worker: Arc<Worker>,
    plan: Plan,
}

/// The place in a bucket at which a job goes on after a crash. It is removed with the bucket, or with its last rules.
#[derive(Clone, Debug)]
pub struct Place {
    /// The place, as the job has encoded it; empty if there is none.
    pub bytes: Bytes,
    bucket: BucketId,
    version: u64,
}

impl Pass {
    pub(crate) fn begin(worker: Arc<Worker>, plan: Plan) -> Self {
        worker.report.lock().begin(worker.clock().wall());
        let pass = Self { worker, plan };
        pass.take_new_request();
        pass
    }

    /// Returns a pass for a test that calls a job directly. The pass owns every bucket, and stores no report.
    pub fn alone(plan: Plan, session: WriterSession) -> Self {
        let runner = Runner::without_orders(session.client().clone(), None);
        Self::begin(Worker::new(runner, plan.name, Seat::Gateway(session)), plan)
    }

    /// Returns whether this worker has to handle the bucket.
    pub fn owns(&self, bucket: BucketId) -> bool {
        let divided = self.worker.seat.assignment().filter(|_| self.plan.runs_on == RunsOn::EachReplicator);
        divided.is_none_or(|assignment| assignment.looks_after(bucket))
    }

    /// Returns a replicator's position in the roster, for a job that divides the work within a bucket.
    pub fn assignment(&self) -> Option<Assignment> {
        self.worker.seat.assignment()
    }

    /// Returns the number of the operator's request that this pass serves. Such a pass should also do the work that it
    /// would otherwise leave for later. After a crash, the next pass gets the same number.
    pub fn request(&self) -> Option<u64> {
        self.worker.report.lock().request()
    }

    /// Returns a request that has arrived during the pass, which then serves it. Otherwise the next pass does.
    pub fn take_new_request(&self) -> Option<u64> {
        self.worker.open_request().inspect(|request| self.worker.report.lock().take_request(*request))
    }

    /// Adds to one of the counts that show the progress of the pass.
    pub fn count(&self, what: &'static str, amount: u64) {
        self.worker.report.lock().count(what, amount, self.worker.clock().wall());
    }

    /// Names a bucket that the job cannot handle. It stays listed until a pass succeeds without naming it.
    pub fn fail_bucket(&self, name: &str, error: &dyn Display) {
        self.worker.report.lock().fail_bucket(name, &error.to_string());
    }

    /// Takes a bucket off the list of failed buckets before the pass ends.
    pub fn clear_bucket(&self, name: &str) {
        self.worker.report.lock().clear_bucket(name);
    }

    /// Returns the names of the failed buckets, for a test with [`Pass::alone`].
    pub fn failed_buckets(&self) -> Vec<String> {
        self.worker.report.lock().row_with_pass().failed_buckets.into_iter().map(|(name, _)| name).collect()
    }

    /// Records a success in the middle of a pass that keeps finding new work.
    pub fn note_success(&self) {
        self.worker.report.lock().note_success(self.worker.clock().wall());
    }

    /// Treats this moment as the end of a successful pass that has served the request `served`. For a pass that keeps
    /// finding new work.
    pub fn settle(&self, served: Option<u64>) {
        self.worker.report.lock().settle(served, self.worker.clock().wall());
    }

    /// Sleeps so long that the work since `began` makes up [`Plan::busy_percent`] of the time.
    pub async fn rest(&self, began: Instant) {
        let (clock, busy) = (self.worker.clock(), self.plan.busy_percent.max(1));
        if busy < 100 {
            clock.sleep((clock.now() - began) * (100 - busy) / busy).await;
        }
    }

    /// Reads the job's place in a bucket. Needs format 2.
    #[boxed]
    pub async fn place(&self, bucket: BucketId) -> Result<Place, MetadataError> {
        let (client, query) = (self.worker.client(), FindJobPlace { job: self.plan.name.to_owned(), bucket });
        let row = client.query(Route::ROOT, query, deadline(client)).await?;
        Ok(Place { bytes: row.place, bucket, version: row.version })
    }

    /// Replaces a place; empty `bytes` remove it. The shard refuses with `VersionDiffers` if the place or the roster
    /// has changed. After any error, read the place again before going on in the bucket.
    ///
    /// # Panics
    /// In a job of storage nodes, which have no session.
    #[boxed]
    pub async fn store_place(&self, place: &mut Place, bytes: Bytes) -> Result<(), MetadataError> {
        let session = self.worker.seat.session().expect("jobs of storage nodes store no places");
        let put = PutJobPlace {
            job: self.plan.name.to_owned(),
            bucket: place.bucket,
            epoch: self.worker.seat.epoch(),
            expected: place.version,
            place: bytes.clone(),
            ..PutJobPlace::default()
        };
        place.version = session.submit(Route::ROOT, put, deadline(session.client())).await?;
        place.bytes = bytes;
        Ok(())
    }
}
