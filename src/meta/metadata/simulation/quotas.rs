//! Tests an account's quota over two shards, with racing writers, lost replies and abandoned divisions.

use std::time::Duration;

use cairn_catalog::command::{BucketScope, PutAccount, RaiseFormat, VersionCheck};
use cairn_catalog::format::QUOTA_FORMAT;
use cairn_catalog::query::FindAccount;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{Quota, QuotaBound, QuotaHolder, RESERVED_NAMESPACE};
use cairn_runtime::Context;
use cairn_runtime::sim::{SimWorld, seeds};
use cairn_types::ShardId;
use cairn_types::planted::Bug;
use futures::future::{join, join_all};

use super::support::{TestCluster, new_bucket, owner};
use crate::{MetadataError, NewBucket, Route, WriterSession, create_bucket, quota};

const FULL: MetadataError = MetadataError::Refused(Refusal::QuotaExceeded(QuotaBound::AccountBytes));

struct Tenant {
    cluster: TestCluster,
    /// Each session stands for one gateway.
    sessions: Vec<WriterSession>,
    /// One bucket in each shard.
    buckets: [BucketScope; 2],
}

impl Tenant {
    async fn new(world: &SimWorld) -> Self {
        let cluster = TestCluster::created(world, 3).await;
        for shard in [ShardId(1), ShardId(2), ShardId::ROOT] {
            cluster.client.submit(Route::Shard(shard), RaiseFormat(QUOTA_FORMAT), cluster.deadline(60)).await.unwrap();
        }
        let sessions = join_all((0..4).map(|_| cluster.session())).await;
        let mut buckets = [cluster.bucket(&sessions[0], "first").await; 2];
        while cluster.shard_of(buckets[0]).await == cluster.shard_of(buckets[1]).await {
            buckets[1] = cluster.bucket(&sessions[0], &format!("after-{}", buckets[1].bucket.0)).await;
        }
        Self { cluster, sessions, buckets }
    }

    /// Changes only the root shard, like a gateway that crashes right afterwards.
    async fn store_quota(&self, bytes: u64) {
        self.store(Quota { bytes: Some(bytes), ..Quota::default() }).await;
    }

    async fn store(&self, quota: Quota) {
        let (find, deadline) = (FindAccount { id: owner(), ..FindAccount::default() }, self.cluster.deadline(60));
        let mut row = self.cluster.client.query(Route::ROOT, find, deadline).await.unwrap().row;
        row.quota = Some(Box::new(quota));
        let put = PutAccount { id: owner(), check: VersionCheck::Is(row.version), row, ..PutAccount::default() };
        self.sessions[0].submit(Route::ROOT, put, deadline).await.unwrap();
    }

    async fn set_quota(&self, bytes: u64) {
        self.store_quota(bytes).await;
        quota::enforce(&self.sessions[0], &QuotaHolder::Account(owner())).await.unwrap();
    }

    async fn put(&self, writer: usize, key: &str, bytes: u64) -> Result<(), MetadataError> {
        let (session, bucket) = (&self.sessions[writer / 2 % self.sessions.len()], self.buckets[writer % 2]);
        self.cluster.put(session, bucket, key, &"x".repeat(bytes as usize)).await.map(drop)
    }

    /// Writes until the quota refuses. Every fourth call is dropped at a random moment, perhaps within a division.
    async fn fill(&self, writer: usize) {
        let Context { clock, entropy, .. } = &Context::current();
        loop {
            // The writers of one shard are faster, so that room must move while the others still write.
            let bytes = 1 + entropy.below(if writer.is_multiple_of(2) { 200 } else { 60 });
            let patience = Duration::from_millis(if entropy.below(4) == 0 { entropy.below(100) } else { 100_000 });
            let key = entropy.u64().to_string();
            if let Err(error) =
                clock.until(clock.now() + patience, self.put(writer, &key, bytes)).await.unwrap_or(Ok(()))
            {
                return assert_eq!(error, FULL);
            }
        }
    }

    /// Adds up the counters of the buckets, which do not depend on the account's slices.
    async fn used(&self) -> u64 {
        quota::used_by_account(&self.cluster.client, &owner()).await.unwrap().iter().map(|used| used.bytes).sum()
    }

    /// Checks that the quota has held, and that no room was lost.
    async fn assert_fills_exactly(&self, quota: u64) {
        self.cluster.sleep(Duration::from_secs(2)).await;
        let used = self.used().await;
        assert!(used <= quota, "the quota was passed: {used} of {quota} bytes");
        assert!(quota - used < 200, "writers were refused at {used} of {quota} bytes");
        assert_eq!(self.put(0, "one too many", quota - used + 1).await, Err(FULL));
        assert_eq!(self.put(1, &format!("rest of {quota}"), quota - used).await, Ok(()));
    }
}

#[test]
fn sixty_four_writers_over_two_shards_never_pass_a_quota_by_a_byte() {
    for seed in seeds(0..3) {
        SimWorld::run(seed, |world| async move {
            let mut tenant = Tenant::new(&world).await;
            world.net().reset_one_in(500);
            for quota in [8_000, 16_000] {
                tenant.set_quota(quota).await;
                let leader = tenant.cluster.leader(ShardId(1)).await;
                let crash = async {
                    tenant.cluster.sleep(Duration::from_millis(Context::current().entropy.below(200))).await;
                    tenant.cluster.hosts[leader].crash().await;
                };
                join(join_all((0..64).map(|writer| tenant.fill(writer))), crash).await;
                tenant.cluster.boot(leader).await;
                tenant.assert_fills_exactly(quota).await;
            }
        });
    }
}

#[test]
fn a_slice_that_is_given_before_it_is_taken_is_found() {
    let test = sixty_four_writers_over_two_shards_never_pass_a_quota_by_a_byte;
    Bug::SliceGivenBeforeTaken.assert_found_by(test, "the quota was passed");
}

#[test]
fn a_quota_that_is_set_under_load_counts_every_byte() {
    SimWorld::run(71, |world| async move {
        let tenant = Tenant::new(&world).await;
        join(join_all((0..4).map(|writer| tenant.fill(writer))), tenant.set_quota(20_000)).await;
        tenant.assert_fills_exactly(20_000).await;
    });
}

#[test]
fn an_account_above_a_lowered_quota_can_only_shrink() {
    SimWorld::run(72, |world| async move {
        let tenant = Tenant::new(&world).await;
        let is_enforced = async || quota::is_enforced(&tenant.cluster.client, &QuotaHolder::Account(owner())).await;
        tenant.put(0, "a", 100).await.unwrap();
        tenant.put(1, "b", 100).await.unwrap();
        for bytes in [1_000, 150] {
            tenant.store_quota(bytes).await;
            assert_eq!(is_enforced().await, Ok(false));
            tenant.set_quota(bytes).await;
            assert_eq!(is_enforced().await, Ok(true));
        }
        tenant.put(0, "a", 60).await.unwrap();
        assert_eq!(tenant.put(0, "a", 61).await, Err(FULL));
        tenant.put(0, "a", 10).await.unwrap();
        tenant.assert_fills_exactly(150).await;
    });
}

#[test]
fn a_reserved_bucket_is_outside_the_quota_of_its_owner() {
    SimWorld::run(73, |world| async move {
        let tenant = Tenant::new(&world).await;
        let (cluster, session) = (&tenant.cluster, &tenant.sessions[0]);
        let owned = quota::used_by_account(&cluster.client, &owner()).await.unwrap().len() as u64;
        tenant.set_quota(100).await;
        tenant.store(Quota { bytes: Some(100), buckets: Some(owned), ..Quota::default() }).await;
        let new = NewBucket { namespace: RESERVED_NAMESPACE.to_owned(), ..new_bucket("usage") };
        let reserved = create_bucket(session, new, cluster.deadline(60)).await.unwrap();
        cluster.put(session, reserved, "hour", &"x".repeat(101)).await.unwrap();

        tenant.store(Quota { bytes: Some(100), buckets: Some(owned + 1), ..Quota::default() }).await;
        cluster.bucket(session, "last").await;
        tenant.assert_fills_exactly(100).await;
    });
}
