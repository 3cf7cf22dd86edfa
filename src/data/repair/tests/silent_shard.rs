//! Tests of healing while one shard does not answer (is "silent"). Healing goes on, and the number of endangered blobs
//! is unknown meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_catalog::command::Command;
use cairn_catalog::query::Query;
use cairn_catalog::reply::Reply;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{
    Answered, AppendAnswer, AppendCall, ChangeMembersCall, Directory, ExportAnswer, ExportCall, Health, HelloAnswer,
    HelloCall, HostCall, JoinClusterAnswer, JoinClusterCall, MetadataClient, MetadataService, NewBucket, NodeStatus,
    Redundancy, RenewAnswer, RenewCall, ReportAnswer, ReportCall, ServiceError, SnapshotAnswer, SnapshotCall,
    TransferCall, VoteAnswer, VoteCall, create_bucket,
};
use cairn_runtime::Instant;
use cairn_test_cluster::owner;
use cairn_types::{BucketName, DiskId, LogIndex, NodeId, ShardId};

use super::healing::MINUTE;
use super::support::{Cluster, on_cluster};
use crate::limits::AUDIT_INTERVAL;

impl Cluster {
    /// Cuts `client` off from the shard of the bucket, and returns that shard. Healers and fillers use this client.
    async fn silence_shard(&mut self) -> ShardId {
        self.cut_off_shard(Unanswered::Everything).await
    }

    async fn cut_off_shard(&mut self, unanswered: Unanswered) -> ShardId {
        let (directory, silent) = (Directory::new(), self.shard().await);
        directory.put(NodeId(1), Arc::new(WithSilentShard { node: self.metadata.service(), silent, unanswered }));
        self.base.client = MetadataClient::new(self.context.clone(), directory);
        silent
    }

    /// Makes `put` write to a bucket in another shard from now on.
    async fn change_shard(&mut self) {
        let first = self.shard().await;
        for number in 0.. {
            let new = NewBucket {
                name: BucketName::parse(format!("bucket-{number}").as_str()).unwrap(),
                namespace: String::new(),
                owner: owner(),
                region: "test".into(),
                settings: BucketSettings::default(),
                documents: Vec::new(),
            };
            self.bucket = create_bucket(&self.session, new, self.deadline(60)).await.unwrap();
            if self.shard().await != first {
                return;
            }
        }
    }

    async fn assert_count_is_unknown(&self, silent: ShardId) {
        match self.health().await.redundancy {
            Redundancy::Unknown(unknown) => assert_eq!(unknown.shards, [silent]),
            Redundancy::Known(blobs) => panic!("shard {silent} has not confirmed {blobs:?}"),
        }
    }
}

#[test]
fn a_removed_disk_is_rebuilt_while_a_shard_is_silent_and_the_count_is_unknown() {
    on_cluster(51, |mut cluster| async move {
        cluster.put("a", 3).await;
        cluster.change_shard().await;
        cluster.put("b", 4).await;
        let silent = cluster.silence_shard().await;
        cluster.heal().await;
        cluster.sleep(30).await;
        cluster.assert_count_is_unknown(silent).await;

        cluster.remove_disk(2).await;
        cluster.sleep(5 * MINUTE).await;
        assert!(cluster.is_whole().await);
        assert_eq!(cluster.blobs_on(4).await.len(), 7, "the blobs of both shards are rebuilt");
        cluster.assert_count_is_unknown(silent).await;
    });
}

#[test]
fn an_outdated_group_that_only_a_silent_shard_uses_is_rebuilt_too() {
    on_cluster(52, |mut cluster| async move {
        // `put` always writes to a group that keeps three copies. That group is outdated, because with four nodes the
        // target geometry is 2 + 2.
        cluster.put("a", 3).await;
        cluster.silence_shard().await;
        cluster.heal().await;
        cluster.remove_disk(2).await;
        cluster.sleep(5 * MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3);
    });
}

#[test]
fn a_place_is_not_whole_while_it_lacks_a_blob_of_a_silent_shard() {
    on_cluster(53, |mut cluster| async move {
        (1..=3).for_each(|disk| cluster.faults(disk).corrupts_writes = true);
        cluster.put("rotten", 1).await;
        (1..=3).for_each(|disk| cluster.clear_faults(disk));
        cluster.put("good", 5).await;
        cluster.silence_shard().await;
        cluster.heal().await;
        cluster.remove_disk(2).await;
        cluster.sleep(5 * MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 5);
        assert!(!cluster.is_whole().await, "the shard has yet to record the loss");
        let health = cluster.health().await;
        assert!(health.disks.iter().any(|disk| disk.disk == DiskId(4) && disk.places_not_whole > 0), "{health:?}");
    });
}

#[test]
fn an_old_copy_of_a_disk_awaits_its_audit_while_a_silent_shard_cannot_record_the_losses() {
    on_cluster(54, |mut cluster| async move {
        cluster.put("a", 5).await;
        cluster.forget_blobs(2, &cluster.blobs_on(2).await[1..]).await;
        cluster.silence_shard().await;
        cluster.heal().await;
        cluster.sleep(2 * MINUTE).await;
        let health = cluster.health().await;
        assert!(health.disks.iter().any(|disk| disk.disk == DiskId(2) && disk.awaits_audit), "{health:?}");
    });
}

#[test]
fn disks_that_went_back_together_await_their_audit_while_their_losses_cannot_be_recorded() {
    on_cluster(55, |mut cluster| async move {
        cluster.put("a", 2).await;
        for disk in 1..=3 {
            cluster.forget_blobs(disk, &cluster.blobs_on(disk).await[1..]).await;
        }
        cluster.cut_off_shard(Unanswered::Commands).await;
        cluster.heal().await;
        cluster.sleep(5 * MINUTE).await;
        let health = cluster.health().await;
        assert!(health.disks.iter().any(|disk| disk.disk == DiskId(2) && disk.awaits_audit), "{health:?}");
    });
}

#[test]
fn a_checked_disk_that_turns_out_short_awaits_its_audit_while_its_losses_cannot_be_recorded() {
    // The lists show the loss of one disk. Only the counts show the loss of all three.
    for short in [2..=2, 1..=3] {
        on_cluster(56, |mut cluster| async move {
            cluster.put("a", 2).await;
            cluster.cut_off_shard(Unanswered::Commands).await;
            cluster.heal().await;
            cluster.wait_for_zero().await;
            for disk in short {
                cluster.forget_blobs(disk, &cluster.blobs_on(disk).await[1..]).await;
            }
            cluster.sleep(AUDIT_INTERVAL.as_secs() + 5 * MINUTE).await;
            let health = cluster.health().await;
            assert!(health.disks.iter().any(|disk| disk.disk == DiskId(2) && disk.awaits_audit), "{health:?}");
        });
    }
}

#[derive(PartialEq)]
enum Unanswered {
    Everything,
    Commands,
}

/// A metadata node that is silent about one shard.
struct WithSilentShard {
    node: Arc<dyn MetadataService>,
    silent: ShardId,
    unanswered: Unanswered,
}

impl WithSilentShard {
    fn node_for(&self, shard: ShardId) -> Result<&Arc<dyn MetadataService>, ServiceError> {
        if shard == self.silent { Err(ServiceError::NotLeader { hint: None }) } else { Ok(&self.node) }
    }
}

#[async_trait]
impl MetadataService for WithSilentShard {
    async fn submit(&self, shard: ShardId, command: Arc<Command>, until: Instant) -> Result<Reply, ServiceError> {
        self.node_for(shard)?.submit(shard, command, until).await
    }

    async fn query(&self, shard: ShardId, query: Arc<Query>, until: Instant) -> Result<Answered, ServiceError> {
        let node = if self.unanswered == Unanswered::Commands { &self.node } else { self.node_for(shard)? };
        node.query(shard, query, until).await
    }

    async fn oldest_reads(&self, until: Instant) -> Result<BTreeMap<ShardId, LogIndex>, ServiceError> {
        self.node.oldest_reads(until).await
    }

    async fn health(&self, until: Instant) -> Result<Health, ServiceError> {
        self.node.health(until).await
    }

    async fn status(&self, until: Instant) -> Result<NodeStatus, ServiceError> {
        self.node.status(until).await
    }

    async fn renew(&self, call: RenewCall, until: Instant) -> Result<RenewAnswer, ServiceError> {
        self.node.renew(call, until).await
    }

    async fn report(&self, call: ReportCall, until: Instant) -> Result<ReportAnswer, ServiceError> {
        self.node.report(call, until).await
    }

    async fn hello(&self, call: HelloCall, until: Instant) -> Result<HelloAnswer, ServiceError> {
        self.node.hello(call, until).await
    }

    async fn join(&self, call: JoinClusterCall, until: Instant) -> Result<JoinClusterAnswer, ServiceError> {
        self.node.join(call, until).await
    }

    async fn host(&self, call: HostCall, until: Instant) -> Result<(), ServiceError> {
        self.node.host(call, until).await
    }

    async fn change_members(&self, call: ChangeMembersCall, until: Instant) -> Result<(), ServiceError> {
        self.node.change_members(call, until).await
    }

    async fn append(&self, call: AppendCall, until: Instant) -> Result<AppendAnswer, ServiceError> {
        self.node.append(call, until).await
    }

    async fn vote(&self, call: VoteCall, until: Instant) -> Result<VoteAnswer, ServiceError> {
        self.node.vote(call, until).await
    }

    async fn pre_vote(&self, call: VoteCall, until: Instant) -> Result<VoteAnswer, ServiceError> {
        self.node.pre_vote(call, until).await
    }

    async fn snapshot(&self, call: SnapshotCall, until: Instant) -> Result<SnapshotAnswer, ServiceError> {
        self.node.snapshot(call, until).await
    }

    async fn export(&self, call: ExportCall, until: Instant) -> Result<ExportAnswer, ServiceError> {
        self.node.export(call, until).await
    }

    async fn transfer(&self, call: TransferCall, until: Instant) -> Result<(), ServiceError> {
        self.node.transfer(call, until).await
    }
}
