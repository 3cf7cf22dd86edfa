//! Test fragments with predictable content, and a store on simulated devices.
#![allow(unreachable_pub, reason = "shared by the test modules")]

pub mod hooked_kv;

use bytes::Bytes;
use cairn_erasure::{BlobLayout, cell_digest};
use cairn_fragments::{Fragment, FragmentStore, OpenStoreError, StoreOptions, StoreRecovered};
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_runtime::{Clock, Context};
use cairn_types::{
    BlobId, BlobSequence, BucketId, DiskId, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, Label, ObjectKey,
    RunId, SessionId,
};

pub fn clock() -> Clock {
    Context::current().clock
}

pub fn geometry() -> Geometry {
    Geometry::new(1, 1).expect("valid")
}

pub fn index() -> FragmentIndex {
    geometry().index(1).expect("in the geometry")
}

pub fn blob(session: u64, sequence: u64) -> BlobId {
    BlobId::new(SessionId(session), BlobSequence(sequence))
}

pub fn fragment_id(session: u64, sequence: u64) -> FragmentId {
    FragmentId::new(blob(session, sequence), index())
}

/// Builds a fragment with a payload of length `bytes`. The content is derived from the blob id.
pub fn fragment(blob: BlobId, bytes: u64) -> Fragment {
    let layout = BlobLayout::new(geometry(), bytes).expect("a good length");
    let seed = blob.sequence.0 * 7 + blob.session.0;
    let payload: Bytes = (0..bytes).map(|i| (i * 31 + seed) as u8).collect::<Vec<_>>().into();
    let digest = |stripe| cell_digest(blob, stripe, index(), &payload[layout.cell_in_payload(stripe)]);
    let digests = layout.stripes().map(digest).collect();
    Fragment {
        label: Label {
            bucket: BucketId(9),
            key: ObjectKey::parse(format!("key-{}", blob.sequence.0)).expect("a good key"),
            run: RunId(blob),
        },
        blob,
        index: index(),
        geometry: geometry(),
        group: GroupId(1 + (blob.sequence.0 % 2) as u32),
        epoch: Epoch(3),
        blob_bytes: bytes,
        payload: vec![payload.slice(..payload.len() / 2), payload.slice(payload.len() / 2..)],
        digests,
    }
}

pub fn options() -> StoreOptions {
    StoreOptions { segment_bytes: 192 * 1_024, index_reserve_bytes: 0, spares_max: 1, ..StoreOptions::new(DiskId(5)) }
}

pub async fn try_open(disk: &SimDisk, kv: &SimKv) -> Result<(FragmentStore, StoreRecovered), OpenStoreError> {
    open_with(disk, kv, options()).await
}

pub async fn open_with(
    disk: &SimDisk,
    kv: &SimKv,
    options: StoreOptions,
) -> Result<(FragmentStore, StoreRecovered), OpenStoreError> {
    let context = Context::current();
    FragmentStore::open(disk.mount(), kv.mount(), context.entropy.clone(), &context.tasks, options).await
}

pub async fn open(disk: &SimDisk, kv: &SimKv) -> FragmentStore {
    try_open(disk, kv).await.expect("opens").0
}

pub fn sim<T, F: Future<Output = T>>(seed: u64, main: impl FnOnce() -> F) -> T {
    SimWorld::run(seed, |_| async move { main().await }).value
}

/// Panics unless the store returns exactly the bytes of `expected`.
pub async fn assert_reads(store: &FragmentStore, expected: &Fragment) {
    let layout = expected.layout().expect("sound");
    let cells = store.get_cells(expected.id(), cairn_erasure::StripeNumber(0), layout.stripe_count());
    let cells = cells.await.unwrap_or_else(|error| panic!("blob {}: {error:?}", expected.blob));
    assert!(cells.payload == expected.payload.concat(), "wrong bytes for blob {}", expected.blob);
    assert_eq!(cells.digests, expected.digests);
}
