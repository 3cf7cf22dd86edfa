//! Races between threads. The simulator has only one thread and cannot show them, so a node runs on the production
//! runtime here.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::BucketScope;
use cairn_catalog::query::{LookupTarget, LookupVersion};
use cairn_runtime::production::{KvBudget, KvProfile, ProductionRuntime, RealDisk, RocksKv};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::s3::Precondition;
use cairn_types::{MIB, NodeId};

use super::support::{lookup, new_bucket, new_cluster, publish, seconds, small_settings};
use crate::{
    Directory, MetadataClient, MetadataNode, NodeParts, Route, SessionOwner, WriterSession, create_bucket,
    create_cluster,
};

const THREADS: usize = 4;
const OVERWRITES: usize = 400;

fn deadline() -> Instant {
    Context::current().clock.now() + seconds(60)
}

/// Opens a node in `folder`, and a client in the same process.
async fn open_node(folder: &Path) -> (MetadataNode, MetadataClient) {
    let context = Context::current();
    let directory = Directory::new();
    let budget = KvBudget::new(16 * MIB as usize, 16 * MIB as usize);
    let kv = RocksKv::open(&folder.join("rows"), KvProfile::Metadata, &budget).unwrap();
    let parts = NodeParts {
        context: context.clone(),
        disk: Arc::new(RealDisk::open(folder).unwrap()),
        kv: Arc::new(kv),
        directory: directory.clone(),
    };
    let node = MetadataNode::open(parts, small_settings()).await.unwrap();
    // The node has no id yet, so register it under the id that it will get.
    directory.put(NodeId(1), node.service());
    (node, MetadataClient::new(context, directory))
}

async fn overwrite(session: Arc<WriterSession>, bucket: BucketScope) {
    for number in 0..OVERWRITES {
        let body = publish(bucket, "a", &format!("body {number}"), Precondition::default());
        session.submit(Route::Key(bucket.bucket, b"a"), body, deadline()).await.unwrap();
    }
}

/// Reads the key until `is_over`; returns the number of reads.
async fn read(client: MetadataClient, bucket: BucketScope, is_over: Arc<AtomicBool>) -> usize {
    let latest = lookup(bucket, "a");
    let null = LookupVersion { target: LookupTarget::Null, ..latest.clone() };
    let mut count = 0;
    while !is_over.load(Ordering::Relaxed) {
        for query in [&latest, &null] {
            let route = Route::Key(bucket.bucket, b"a");
            let answer = client.query(route, query.clone(), deadline()).await;
            assert!(answer.is_ok(), "after {count} reads: {answer:?}");
            count += 1;
        }
        tokio::task::yield_now().await;
    }
    count
}

#[test]
fn a_key_can_be_read_at_every_moment_while_it_is_overwritten() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = ProductionRuntime::new(THREADS).unwrap();
    runtime.block_on(async {
        let (node, client) = open_node(folder.path()).await;
        create_cluster(&client, new_cluster(1), deadline()).await.unwrap();
        let owner = SessionOwner::new(NodeId(99), "test");
        let session = Arc::new(WriterSession::open(client.clone(), owner, deadline()).await.unwrap());
        let bucket = create_bucket(&session, new_bucket("first"), deadline()).await.unwrap();
        let first = publish(bucket, "a", "first", Precondition::default());
        session.submit(Route::Key(bucket.bucket, b"a"), first, deadline()).await.unwrap();

        let is_over = Arc::new(AtomicBool::new(false));
        let tasks = Context::current().tasks;
        let readers: Vec<_> = (0..THREADS)
            .map(|_| tasks.spawn("reader", OnExit::Ignore, read(client.clone(), bucket, Arc::clone(&is_over))))
            .collect();
        let writers = (0..THREADS).map(|_| overwrite(Arc::clone(&session), bucket));
        futures::future::join_all(writers).await;
        is_over.store(true, Ordering::Relaxed);
        for reader in readers {
            assert!(reader.await.expect("no read failed") > 0);
        }
        node.stop().await;
    });
    runtime.shutdown(seconds(5));
}
