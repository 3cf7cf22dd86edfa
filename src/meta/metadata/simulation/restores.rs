//! Backups of a running cluster, and restores from them.

use cairn_catalog::command::{BucketScope, CommandBody, DeleteObject};
use cairn_catalog::format::Release;
use cairn_catalog::reply::Refusal;
use cairn_runtime::sim::SimWorld;
use cairn_types::NodeId;

use super::support::{TestCluster, id, scope, seconds};
use crate::limits::EXPORT_IDLE;
use crate::{
    BackupHeader, BackupPiece, ExportCall, ExportStep, MemberFiles, MetadataError, Restore, RestoreError,
    RestoredMember, Route, delete_bucket,
};

/// Reads all pieces of a backup. Each shard must fit into one piece.
async fn pieces_of(cluster: &TestCluster, header: &BackupHeader) -> Vec<BackupPiece> {
    let read =
        header.sources.iter().map(|source| cluster.client.backup_piece(header.id, *source, 0, cluster.deadline(60)));
    futures::future::try_join_all(read).await.unwrap()
}

/// Wipes the only host, restores the backup there, and cuts the power before the node's first start.
async fn restore(
    cluster: &mut TestCluster,
    header: &BackupHeader,
    pieces: &[BackupPiece],
) -> Result<NodeId, RestoreError> {
    cluster.crash(0).await;
    cluster.sleep(seconds(1)).await;
    let (disk, kv) = (cluster.hosts[0].disk("meta"), cluster.hosts[0].kv("meta"));
    disk.wipe();
    kv.wipe();
    let context = cluster.hosts[0].restart();
    let mut restore =
        Restore::new(MemberFiles { disk: disk.mount(), kv: kv.mount(), release: Release::Current }, header.clone());
    for piece in pieces {
        restore.add(piece.clone()).await?;
    }
    let node = restore.finish(&context, RestoredMember { profile: Default::default(), claim: "new".into() }).await?;
    cluster.crash(0).await;
    cluster.boot(0).await;
    cluster.node(0).started(cluster.deadline(60)).await.unwrap();
    Ok(node)
}

#[test]
fn two_restores_of_one_backup_refuse_old_sessions_and_repeat_no_id() {
    SimWorld::run(1, |world| async move {
        let mut cluster = TestCluster::created(&world, 1).await;
        let mut session = cluster.session().await;
        let mut bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "key", "in the backup").await.unwrap();
        let header = cluster.client.begin_backup(cluster.deadline(60)).await.unwrap();
        cluster.put(&session, bucket, "key", "during the backup").await.unwrap();
        let (pieces, mut last_node) = (pieces_of(&cluster, &header).await, id(0));
        for _ in 0..2 {
            session = cluster.session().await;
            let old_session = session.id();
            let old_mark = cluster.client.recovery_mark(cluster.deadline(60)).await.unwrap();
            let node = restore(&mut cluster, &header, &pieces).await.unwrap();
            assert!(node > std::mem::replace(&mut last_node, node));
            let Err(MetadataError::Refused(Refusal::StaleConfiguration(config_version))) =
                cluster.get(bucket, "key").await
            else {
                panic!("a cached configuration must be refused");
            };
            bucket = BucketScope { config_version, ..bucket };
            let late = cluster.put(&session, bucket, "key", "from the old session").await;
            assert_eq!(late.unwrap_err(), MetadataError::SessionLost { session: old_session });
            assert_eq!(cluster.get(bucket, "key").await.unwrap(), "in the backup");
            assert!(cluster.session().await.id() > old_session);
            assert_ne!(cluster.client.recovery_mark(cluster.deadline(60)).await.unwrap(), old_mark);
            assert!(cluster.client.has_unfinished_restore(cluster.deadline(60)).await.unwrap());
        }
    });
}

#[test]
fn a_backup_with_a_missing_or_repeated_piece_is_refused() {
    SimWorld::run(2, |world| async move {
        let mut cluster = TestCluster::created(&world, 1).await;
        let header = cluster.client.begin_backup(cluster.deadline(60)).await.unwrap();
        let pieces = pieces_of(&cluster, &header).await;
        assert!(matches!(restore(&mut cluster, &header, &pieces[1..]).await, Err(RestoreError::CutOff(_))));
        let twice = [&pieces[..], &pieces[..1]].concat();
        assert!(matches!(restore(&mut cluster, &header, &twice).await, Err(RestoreError::WrongPiece(_))));
    });
}

#[test]
fn a_view_notices_the_deletion_of_its_bucket_and_is_dropped_when_nobody_reads_it() {
    SimWorld::run(3, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "key", "text").await.unwrap();
        let backup = cluster.client.begin_backup(cluster.deadline(60)).await.unwrap().id;
        let (shard, service) = (cluster.shard_of(bucket).await, cluster.client.directory().get(id(0)).unwrap());
        let call = ExportCall { backup, shard, step: ExportStep::CheckBuckets, ..ExportCall::default() };
        let check = || service.export(call.clone(), cluster.deadline(60));
        let delete = DeleteObject { scope: scope(bucket, "key"), ..DeleteObject::default() };
        session
            .submit(Route::Shard(shard), CommandBody::DeleteObject(delete.into()), cluster.deadline(60))
            .await
            .unwrap();
        assert!(!check().await.unwrap().has_sealed_bucket);
        delete_bucket(&session, bucket.bucket, cluster.deadline(60)).await.unwrap();
        assert!(check().await.unwrap().has_sealed_bucket);
        cluster.sleep(EXPORT_IDLE + seconds(5)).await;
        assert!(check().await.is_err());
    });
}
