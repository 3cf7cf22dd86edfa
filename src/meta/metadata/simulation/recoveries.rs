//! Tests the recovery, in which one member continues alone after the others are lost. The lost members are *given up*:
//! if they return, they are refused and *quarantined* (they neither vote nor answer).

use cairn_catalog::command::{BucketScope, FinishRestore, SetBucketDocument};
use cairn_catalog::format::Release;
use cairn_catalog::query::FindBucket;
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_types::{NodeId, ShardId};

use super::support::{TestCluster, id, new_cluster, seconds};
use crate::{
    MemberFiles, RecoveredShards, Route, StartError, add_member, create_cluster, read_identity, recover_shards,
    remove_member, set_bucket_document,
};

#[test]
fn one_of_three_goes_on_alone_after_recovery_and_gets_new_members() {
    SimWorld::run(38, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        for number in 0..20 {
            cluster.put(&session, bucket, &format!("k{number}"), "kept").await.unwrap();
        }
        cluster.sleep(seconds(5)).await;
        for place in 0..3 {
            cluster.crash(place).await;
        }
        let recovered = cluster.recover(0).await;
        assert_eq!(recovered.node, id(0));
        assert!(recovered.faults.is_empty());
        assert!(recovered.shards.iter().all(|shard| shard.lost_members == [id(1), id(2)]), "{recovered:?}");
        let disk = cluster.hosts[0].disk("meta").mount();
        let identity = read_identity(disk.as_ref()).await.unwrap().unwrap();
        assert_eq!(identity.given_up, [id(1), id(2)], "the lost members must be given up");
        for number in 0..20 {
            assert_eq!(cluster.get(bucket, &format!("k{number}")).await.unwrap(), "kept");
        }
        cluster.put(&session, bucket, "after", "recovery").await.unwrap();
        add_fresh_members(&mut cluster).await;
        cluster.crash(0).await;
        assert_eq!(cluster.get(bucket, "k3").await.unwrap(), "kept");
        assert_eq!(cluster.get(bucket, "after").await.unwrap(), "recovery");
    });
}

#[test]
fn each_recovery_stops_deletions_until_it_is_finished_and_names_the_time_of_the_last_change() {
    SimWorld::run(44, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let clock = Context::current().clock;
        for _ in 0..2 {
            cluster.sleep(seconds(60)).await;
            let before = clock.wall();
            cluster.bucket(&cluster.session().await, &format!("at-{}", before.0)).await;
            cluster.sleep(seconds(1)).await;
            for place in 0..3 {
                cluster.crash(place).await;
            }
            let stopped = clock.wall();
            cluster.sleep(seconds(60)).await;
            let last_change = cluster.recover(0).await.shards.iter().filter_map(|shard| shard.last_change).max();
            assert!(last_change.is_some_and(|time| (before..=stopped).contains(&time)), "{last_change:?}");

            let row = cluster.client.cluster_row(cluster.deadline(10)).await.unwrap().unwrap();
            let restore = row.unfinished_restore().expect("deletions wait for the operator");
            assert_eq!((Some(restore.backup_taken), restore.node), (last_change, NodeId(0)));
            cluster.client.submit(Route::ROOT, FinishRestore, cluster.deadline(10)).await.unwrap();
            assert!(!cluster.client.has_unfinished_restore(cluster.deadline(10)).await.unwrap());
        }
    });
}

/// Wipes hosts 1 and 2, and adds them to the cluster under new ids, in place of the lost members.
async fn add_fresh_members(cluster: &mut TestCluster) {
    for place in 1..3 {
        cluster.hosts[place].disk("meta").wipe();
        cluster.hosts[place].kv("meta").wipe();
        cluster.boot(place).await;
        let new = NodeId(id(place).0 + 10);
        let service = cluster.client.directory().get(id(place)).unwrap();
        cluster.client.directory().remove(id(place));
        cluster.client.directory().put(new, service);
        cluster.rename(place, new);
        add_member(&cluster.client, new, cluster.deadline(120)).await.unwrap();
    }
    for lost in 1..3 {
        remove_member(&cluster.client, id(lost), cluster.deadline(120)).await.unwrap();
    }
    while cluster.node(0).health_board().lacking_voters() != Some(Vec::new()) {
        cluster.sleep(seconds(1)).await;
    }
    let map = cluster.client.refresh_shard_map(cluster.deadline(10)).await.unwrap();
    assert_eq!(map.hosts, [id(0), NodeId(12), NodeId(13)]);
}

#[test]
fn lost_members_that_return_after_a_recovery_are_refused() {
    SimWorld::run(39, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "a", "before").await.unwrap();
        cluster.sleep(seconds(5)).await;
        for place in 0..3 {
            cluster.crash(place).await;
        }
        cluster.recover(0).await;
        cluster.put(&session, bucket, "a", "after").await.unwrap();

        // The two lost members return. Together they are a majority of the old members.
        for returning in 1..3 {
            cluster.boot(returning).await;
        }
        cluster.sleep(seconds(10)).await;
        for returning in 1..3 {
            let started = cluster.node(returning).started(cluster.deadline(1)).await;
            assert!(matches!(started, Err(StartError::Quarantined(_))), "{started:?}");
        }
        assert_eq!(cluster.get(bucket, "a").await.unwrap(), "after");
        cluster.put(&session, bucket, "b", "later").await.unwrap();
        assert_eq!(cluster.get(bucket, "b").await.unwrap(), "later");
    });
}

#[test]
fn lost_members_that_returned_without_the_survivor_are_refused_once_it_is_there() {
    SimWorld::run(40, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        for place in 0..3 {
            cluster.crash(place).await;
        }
        cluster.recover(0).await;
        cluster.crash(0).await;
        for returning in 1..3 {
            cluster.boot(returning).await;
        }
        for returning in 1..3 {
            cluster.node(returning).started(cluster.deadline(60)).await.unwrap();
        }
        cluster.boot(0).await;
        cluster.node(0).started(cluster.deadline(60)).await.unwrap();
        cluster.sleep(seconds(20)).await;
        for returning in 1..3 {
            assert!(cluster.node(returning).quarantine().is_some());
        }
    });
}

#[test]
fn a_bucket_stays_usable_when_the_survivor_of_a_recovery_lags_behind_its_configuration() {
    SimWorld::run(41, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let old = cluster.bucket(&session, "first").await;
        cluster.sleep(seconds(5)).await;
        cluster.crash(0).await;
        let change =
            SetBucketDocument { bucket: old.bucket, sub_resource: "tagging".into(), ..SetBucketDocument::default() };
        let lost = set_bucket_document(&session, change, cluster.deadline(60)).await.unwrap();
        assert!(lost.config_version > old.config_version);
        for place in 1..3 {
            cluster.crash(place).await;
        }
        cluster.recover(0).await;

        // The newest configuration version was lost in the recovery. The first write comes from a gateway that still
        // uses this version.
        cluster.put(&session, lost, "a", "kept").await.unwrap();
        let query = FindBucket { bucket: old.bucket, ..FindBucket::default() };
        let found = cluster.client.query(Route::ROOT, query, cluster.deadline(60)).await.unwrap();
        let present = BucketScope { bucket: old.bucket, config_version: found.row.config_version };
        assert_eq!(cluster.get(present, "a").await.unwrap(), "kept");
    });
}

#[test]
fn a_node_passes_on_which_members_were_given_up_and_those_quarantine_themselves() {
    SimWorld::run(42, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.node(0).give_up(&[id(1)].into()).await.unwrap();
        let given_up = cluster.node(0).status().given_up.into_iter().collect();
        cluster.crash(0).await;
        cluster.node(1).give_up(&given_up).await.unwrap();
        assert_eq!(cluster.node(1).status().shards, []);
        cluster.crash(1).await;
        cluster.boot(1).await;
        assert!(cluster.node(1).quarantine().is_some());
    });
}

/// Runs the recovery on the stopped hosts whose indexes are in `places`, and cuts their power right afterwards.
async fn recover_shards_of(cluster: &mut TestCluster, places: &[usize]) -> RecoveredShards {
    let files = |place: &usize| {
        let host = &cluster.hosts[*place];
        host.restart();
        MemberFiles { disk: host.disk("meta").mount(), kv: host.kv("meta").mount(), release: Release::Current }
    };
    let recovered = recover_shards(&Context::current(), places.iter().map(files).collect()).await.unwrap();
    for place in places {
        cluster.crash(*place).await;
    }
    recovered
}

#[test]
fn five_nodes_recover_from_the_loss_of_two_members_of_any_shard() {
    for shard in 0..3 {
        SimWorld::run(43, move |world| async move {
            let mut cluster = TestCluster::vacant(&world, 5).await;
            create_cluster(&cluster.client, new_cluster(3), cluster.deadline(60)).await.unwrap();
            for place in 3..5 {
                add_member(&cluster.client, id(place), cluster.deadline(60)).await.unwrap();
            }
            cluster.sleep(seconds(30)).await;
            let session = cluster.session().await;
            let mut buckets = Vec::new();
            for number in 0..8 {
                buckets.push(cluster.bucket(&session, &format!("bucket-{number}")).await);
                cluster.put(&session, buckets[number], "a", "kept").await.unwrap();
            }
            cluster.sleep(seconds(2)).await;
            let map = cluster.client.refresh_shard_map(cluster.deadline(10)).await.unwrap();
            let lost = &map.members(ShardId(shard)).unwrap()[1..];
            let survivors: Vec<usize> = (0..5).filter(|place| !lost.contains(&id(*place))).collect();
            for place in 0..5 {
                assert!(cluster.node(place).status().hosted.len() < 3, "no node has all shards");
                cluster.crash(place).await;
            }
            assert_eq!(recover_shards_of(&mut cluster, &[0, 1, 2, 3]).await, RecoveredShards::default());
            let recovered = recover_shards_of(&mut cluster, &survivors).await;
            assert!(recovered.given_up.iter().eq(lost), "{recovered:?}");
            assert!(recovered.alone.values().flatten().all(|shard| shard.lost_members == lost), "{recovered:?}");
            assert_eq!(recover_shards_of(&mut cluster, &survivors).await, RecoveredShards::default());

            for place in survivors {
                cluster.boot(place).await;
            }
            cluster.sleep(seconds(10)).await;
            let is_held = cluster.client.has_unfinished_restore(cluster.deadline(60)).await.unwrap();
            assert!(is_held, "deletions must wait, also if the root shard has kept its majority");
            for node in lost {
                remove_member(&cluster.client, *node, cluster.deadline(120)).await.unwrap();
            }
            while cluster.node(cluster.leader(ShardId::ROOT).await).health_board().lacking_voters() != Some(Vec::new())
            {
                cluster.sleep(seconds(1)).await;
            }
            for bucket in buckets {
                assert_eq!(cluster.get(bucket, "a").await.unwrap(), "kept");
                cluster.put(&session, bucket, "b", "new").await.unwrap();
            }
        });
    }
}
