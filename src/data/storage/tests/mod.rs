//! A storage node in simulation, called directly and over the simulated network.

mod batches;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_erasure::{BlobEncoder, StripeNumber, cell_digest};
use cairn_fragments::{FragmentStore, StoreOptions};
use cairn_placement::{ClusterMap, MappedDisk, MappedDiskState, MappedNode};
use cairn_rpc::{CallError, HttpTransport, Message, Method, Peer, Router, Security, Transport, serve_http};
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::{
    BlobId, BlobSequence, BucketId, DiskId, Epoch, FragmentId, Geometry, GroupId, KIB, Label, MIB, NodeId, NodeState,
    ObjectKey, PerFragment, RunId, SessionId,
};
use parking_lot::Mutex;

use crate::limits::{LOOK_SHARED_FOR, ROOM_SHORT_FOR, ROOM_WITH_DATA_BYTES_MAX, WRITE_STALL_MAX};
use crate::messages::{PUT, RESERVE};
use crate::{
    FragmentService, FragmentServices, ListRange, MountedDisk, PutFragment, ReadCells, RemoteStorage, StorageDirectory,
    StorageError, StorageHandler, StorageNode, Traffic,
};

const DISK: DiskId = DiskId(4);
const PORT: u16 = 7_100;
/// The memory ("room") that the disk has for incoming fragments.
const ROOM: u64 = 512 * KIB;
/// Smallest fragment size for which the client always reserves room before sending.
const LONG: u64 = ROOM_WITH_DATA_BYTES_MAX + 1;

fn geometry() -> Geometry {
    Geometry::new(2, 1).unwrap()
}

/// Makes fragment `index` of a blob of `len` bytes. The blob has two data fragments, so each has about half of the
/// bytes. `sequence` is the number of the blob in its session.
pub(crate) fn fragment(sequence: u64, index: u8, len: u64) -> PutFragment {
    let blob = BlobId::new(SessionId(5), BlobSequence(sequence));
    let bytes = BlobEncoder::<Vec<u8>>::buffer_bytes(geometry(), len).unwrap();
    let buffers = PerFragment::from_fn(geometry(), |_| vec![0; bytes]);
    let mut encoder = BlobEncoder::new(blob, geometry(), len, buffers).unwrap();
    let body: Vec<u8> = (0..len).map(|place| (place * 7 % 253) as u8).collect();
    assert_eq!(encoder.push(&body) as u64, len);
    let index = geometry().index(index).unwrap();
    let encoded = encoder.finish().unwrap();
    let payload = Bytes::copy_from_slice(&encoded.fragments[index].buffer[..encoded.layout.payload_len()]);
    PutFragment {
        label: Label { bucket: BucketId(1), key: ObjectKey::parse("key").unwrap(), run: RunId(blob) },
        blob,
        index,
        geometry: geometry(),
        group: GroupId(1),
        epoch: Epoch(1),
        blob_bytes: len,
        payload: vec![payload.slice(..payload.len() / 3), payload.slice(payload.len() / 3..)],
        digests: encoded.fragments[index].digests.clone(),
        traffic: Traffic::Client,
    }
}

async fn storage_node(host: &SimNode) -> Arc<StorageNode> {
    let (context, directory) = (host.context(), host.disk("fragments").mount());
    let options = StoreOptions { segment_bytes: 4 * MIB, index_reserve_bytes: MIB, ..StoreOptions::new(DISK) };
    let kv = host.kv("index").mount();
    let opened =
        FragmentStore::open(Arc::clone(&directory), kv, context.entropy.clone(), &context.tasks, options).await;
    let mounted = MountedDisk { id: DISK, store: Arc::new(opened.unwrap().0), directory };
    Arc::new(StorageNode::new(context.clock.clone(), vec![mounted], ROOM))
}

/// Starts a node on a host of its own. Returns the host, the node, and a client that connects to the node from the
/// test's host.
async fn remote(world: &SimWorld) -> (SimNode, Arc<dyn FragmentService>, Arc<dyn FragmentService>) {
    let host = world.add_node("storage");
    let service: Arc<dyn FragmentService> = storage_node(&host).await;
    let client = serve(&host, Arc::new(StorageHandler::new(Arc::clone(&service), host.context().clock))).await;
    (host, service, client)
}

/// Serves `handler` on `host`, and returns a client that connects from the test's host.
async fn serve(host: &SimNode, handler: Arc<StorageHandler>) -> Arc<dyn FragmentService> {
    let context = host.context();
    let listener = context.net.listen(SocketAddr::new(host.address(), PORT)).await.unwrap();
    let router = Router::new(Security::NONE).with("storage", handler);
    context.tasks.spawn("rpc", OnExit::Ignore, serve_http(context.clone(), listener, router));
    let here = Context::current();
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(here.clone(), Security::NONE));
    let client = RemoteStorage::new(here, transport, SocketAddr::new(host.address(), PORT).into());
    Arc::new(client)
}

fn after(millis: u64) -> Instant {
    Context::current().clock.now() + Duration::from_millis(millis)
}

async fn put(service: &Arc<dyn FragmentService>, fragment: PutFragment) -> Result<(), StorageError> {
    let bytes = fragment.payload.iter().map(Bytes::len).sum::<usize>() as u64;
    let room = service.reserve(DISK, bytes, after(1_000)).await?;
    service.put(room, fragment, after(5_000)).await
}

#[test]
fn a_leaving_node_stores_promised_fragments_and_takes_no_others() {
    SimWorld::run(31, |world| async move {
        let host = world.add_node("storage");
        let handler = Arc::new(StorageHandler::new(storage_node(&host).await, host.context().clock));
        let client = serve(&host, Arc::clone(&handler)).await;
        let room = client.reserve(DISK, LONG, after(60_000)).await.unwrap();

        let (clock, patience) = (Context::current().clock, Duration::from_secs(5));
        let mut leaving = std::pin::pin!(handler.leave());
        assert!(clock.within(patience, &mut leaving).await.is_err(), "a promise is open");
        assert_eq!(client.reserve(DISK, LONG, after(1_000)).await.err(), Some(StorageError::Unreachable));
        assert_eq!(put(&client, fragment(1, 0, 10)).await, Err(StorageError::Unreachable));
        client.put(room, fragment(2, 0, 500_000), after(5_000)).await.unwrap();
        clock.within(patience, leaving).await.unwrap();
    });
}

#[test]
fn a_recheck_finds_a_returned_disk_before_the_next_ping() {
    SimWorld::run(32, |world| async move {
        let (host, ..) = remote(&world).await;
        let here = Context::current();
        let directory =
            StorageDirectory::new(here.clone(), Arc::new(HttpTransport::new(here, Security::NONE)), BTreeMap::new());
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        directory.note(DISK, false);
        assert!(!directory.takes_writes(DISK));
        directory.recheck_down_disks().await;
        assert!(directory.takes_writes(DISK));
    });
}

async fn stores_reads_and_deletes(service: &Arc<dyn FragmentService>) {
    let (first, second) = (fragment(1, 0, 500_000), fragment(2, 2, 1_000));
    put(service, first.clone()).await.unwrap();
    put(service, first.clone()).await.unwrap();
    put(service, second.clone()).await.unwrap();
    let names = vec![first.id(), FragmentId::new(first.blob, second.index), second.id()];
    assert_eq!(service.contains(DISK, names, after(1_000)).await.unwrap(), [true, false, true]);

    let wanted =
        ReadCells { blob: first.blob, index: first.index, first_stripe: 1, stripes: 2, traffic: Traffic::Client };
    let cells = service.read_cells(DISK, wanted, after(1_000)).await.unwrap();
    assert_eq!(cells.payload[..], first.payload.concat()[65_536..3 * 65_536]);
    let digest = cell_digest(first.blob, StripeNumber(1), first.index, &cells.payload[..65_536]);
    assert_eq!((cells.digests.len(), cells.digests[0]), (2, digest));

    let listed = service.list(DISK, ListRange::default(), 1, after(1_000)).await.unwrap();
    assert_eq!((listed[0].id.blob, listed[0].label.clone()), (first.blob, first.label.clone()));
    let rest = service
        .list(DISK, ListRange { after: Some(first.id()), ..ListRange::default() }, 10, after(1_000))
        .await
        .unwrap();
    assert_eq!(rest.iter().map(|found| found.id.blob).collect::<Vec<_>>(), [second.blob]);

    service.delete(DISK, vec![first.id()], after(1_000)).await.unwrap();
    service.delete(DISK, vec![first.id()], after(1_000)).await.unwrap();
    let gone = service.read_cells(DISK, wanted, after(1_000)).await;
    assert_eq!(gone.unwrap_err(), StorageError::NoSuchFragment);

    let digests = service.digests(DISK, vec![second.group, GroupId(999)], after(1_000)).await.unwrap().unwrap();
    assert_eq!(digests.iter().map(|digest| digest.fragments).collect::<Vec<_>>(), [1, 0]);
    service.raise_epochs(DISK, vec![(second.group, second.epoch)], after(1_000)).await.unwrap();
    let moved = |epoch| crate::MovedCopies { group: second.group, epoch, fragments: vec![second.id()] };
    let outdated = moved(Epoch(second.epoch.0 - 1));
    assert_eq!(service.delete_moved(DISK, outdated, after(1_000)).await, Err(StorageError::StaleEpoch));
    assert_eq!(service.contains(DISK, vec![second.id()], after(1_000)).await.unwrap(), [true]);
    service.delete_moved(DISK, moved(second.epoch), after(1_000)).await.unwrap();
    assert_eq!(service.contains(DISK, vec![second.id()], after(1_000)).await.unwrap(), [false]);

    put(service, fragment(9, 0, 10)).await.unwrap();
    put(service, fragment(10, 0, 10)).await.unwrap();
    let status = service.status(after(1_000)).await.unwrap();
    assert_eq!((status[0].disk, status[0].writable, status[0].fragments), (DISK, true, 2));
    assert_eq!(service.reserve(DiskId(5), LONG, after(100)).await.err(), Some(StorageError::NoSuchDisk(DiskId(5))));
}

#[test]
fn pings_that_arrive_together_share_one_look_at_an_idle_device() {
    SimWorld::run(1, |world| async move {
        let host = world.add_node("local");
        let service: Arc<dyn FragmentService> = storage_node(&host).await;
        // Each look at the device finds another capacity.
        let ping = async |capacity| {
            host.disk("fragments").set_capacity(capacity * MIB);
            service.status(after(1_000)).await.unwrap()[0].capacity_bytes / MIB
        };
        assert_eq!([ping(1_001).await, ping(1_002).await], [1_001, 1_001]);
        Context::current().clock.sleep(LOOK_SHARED_FOR).await;
        assert_eq!(ping(1_003).await, 1_003);
        put(&service, fragment(1, 0, 10)).await.unwrap();
        assert_eq!(ping(1_004).await, 1_004);
    });
}

#[test]
fn a_node_behaves_the_same_for_local_and_remote_callers() {
    SimWorld::run(1, |world| async move {
        let host = world.add_node("local");
        let local: Arc<dyn FragmentService> = storage_node(&host).await;
        stores_reads_and_deletes(&local).await;
        let (_host, _, client) = remote(&world).await;
        stores_reads_and_deletes(&client).await;
    });
}

#[test]
fn a_fragment_that_was_changed_on_its_way_is_not_stored() {
    SimWorld::run(2, |world| async move {
        let (_host, service, client) = remote(&world).await;
        let mut changed = fragment(1, 0, 100_000);
        let mut bytes = changed.payload.concat();
        bytes[7] ^= 1;
        changed.payload = vec![bytes.into()];
        let name = vec![changed.id()];
        assert!(matches!(put(&client, changed).await, Err(StorageError::Invalid(_))));
        assert_eq!(service.contains(DISK, name, after(1_000)).await.unwrap(), [false]);
    });
}

#[test]
fn reserved_room_is_limited_and_released_after_use() {
    SimWorld::run(3, |world| async move {
        let (_host, service, client) = remote(&world).await;
        let first = client.reserve(DISK, ROOM - 1_024, after(60_000)).await.unwrap();
        assert_eq!(service.reserve(DISK, 2_048, after(500)).await.err(), Some(StorageError::Busy));
        assert_eq!(client.reserve(DISK, LONG, after(500)).await.err(), Some(StorageError::Busy));
        // The room is given back unused.
        drop(first);
        let second = client.reserve(DISK, ROOM, after(1_000)).await.unwrap();
        let long = fragment(1, 0, 4 * ROOM);
        assert!(service.put(too_small_room(&service).await, long, after(1_000)).await.is_err());
        // The room is given back by a put.
        client.put(second, fragment(2, 0, 1_000), after(1_000)).await.unwrap();
        drop(service.reserve(DISK, ROOM, after(1_000)).await.unwrap());
    });
}

#[test]
fn a_short_fragment_is_stored_with_one_call() {
    SimWorld::run(9, |world| async move {
        let (host, ..) = remote(&world).await;
        let (client, methods) = recording_client(&host);
        put(&client, fragment(1, 0, 100_000)).await.unwrap();
        assert_eq!(methods.lock().drain(..).collect::<Vec<_>>(), [PUT]);
        put(&client, fragment(2, 0, 2 * ROOM - 1)).await.unwrap();
        assert_eq!(methods.lock().drain(..).collect::<Vec<_>>(), [RESERVE, PUT]);
    });
}

#[test]
fn a_short_fragment_waits_in_line_where_there_is_no_room() {
    SimWorld::run(10, |world| async move {
        let (host, service, _) = remote(&world).await;
        let (client, methods) = recording_client(&host);
        let held = service.reserve(DISK, ROOM, after(1_000)).await.unwrap();
        let (waiting, clock) = (Arc::clone(&client), Context::current().clock);
        let stored = Context::current()
            .tasks
            .spawn("put", OnExit::Ignore, async move { put(&waiting, fragment(1, 0, 100_000)).await });
        clock.sleep(Duration::from_secs(1)).await;
        drop(held);
        stored.await.unwrap().unwrap();
        assert_eq!(methods.lock().drain(..).collect::<Vec<_>>(), [PUT, RESERVE, PUT]);
        put(&client, fragment(2, 0, 100_000)).await.unwrap();
        assert_eq!(
            methods.lock().drain(..).collect::<Vec<_>>(),
            [RESERVE, PUT],
            "after a refusal, room is reserved first"
        );
        clock.sleep(ROOM_SHORT_FOR).await;
        put(&client, fragment(3, 0, 100_000)).await.unwrap();
        assert_eq!(methods.lock().drain(..).collect::<Vec<_>>(), [PUT]);
    });
}

#[test]
fn a_node_reports_its_status_while_calls_wait_for_a_disk() {
    SimWorld::run(11, |world| async move {
        let (_host, service, client) = remote(&world).await;
        let held = service.reserve(DISK, ROOM, after(1_000)).await.unwrap();
        let waiting: Vec<_> = (0..100)
            .map(|_| {
                let client = Arc::clone(&client);
                let reserve = async move { client.reserve(DISK, LONG, after(60_000)).await.map(drop) };
                Context::current().tasks.spawn("waiting", OnExit::Ignore, reserve)
            })
            .collect();
        Context::current().clock.sleep(Duration::from_secs(1)).await;
        assert_eq!(client.status(after(800)).await.unwrap().len(), 1);
        drop(held);
        for waited in futures::future::join_all(waiting).await {
            waited.unwrap().unwrap();
        }
    });
}

/// Creates a client for the node on `host`. The client records the methods that it calls.
fn recording_client(host: &SimNode) -> (Arc<dyn FragmentService>, Arc<Mutex<Vec<Method>>>) {
    let (here, methods) = (Context::current(), Arc::default());
    let transport =
        RecordingTransport { inner: HttpTransport::new(here.clone(), Security::NONE), methods: Arc::clone(&methods) };
    let client = RemoteStorage::new(here, Arc::new(transport), SocketAddr::new(host.address(), PORT).into());
    (Arc::new(client), methods)
}

struct RecordingTransport {
    inner: HttpTransport,
    methods: Arc<Mutex<Vec<Method>>>,
}

#[async_trait]
impl Transport for RecordingTransport {
    async fn call(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.methods.lock().push(method);
        self.inner.call(peer, method, message, deadline).await
    }
}

/// Creates a reservation of one byte, which is too small for the fragment.
async fn too_small_room(service: &Arc<dyn FragmentService>) -> crate::Reservation {
    crate::Reservation { disk: DISK, bytes: 1, guard: Box::new(NoGuard(Arc::clone(service))) }
}

struct NoGuard(#[allow(dead_code, reason = "only held, never read")] Arc<dyn FragmentService>);

impl crate::RoomGuard for NoGuard {
    fn into_any(self: Box<Self>) -> Box<dyn std::any::Any> {
        self
    }
}

#[test]
fn the_reservation_of_a_crashed_caller_expires() {
    SimWorld::run(4, |world| async move {
        let (_host, service, client) = remote(&world).await;
        let caller = world.add_node("caller");
        let held = client.reserve(DISK, ROOM, after(3_000)).await.unwrap();
        // Never dropped: the process crashed and cannot release the room.
        std::mem::forget(held);
        drop(caller);
        assert_eq!(client.reserve(DISK, ROOM, after(1_000)).await.err(), Some(StorageError::Busy));
        Context::current().clock.sleep(Duration::from_secs(3)).await;
        drop(client.reserve(DISK, ROOM, after(1_000)).await.unwrap());
        drop(service.reserve(DISK, ROOM, after(1_000)).await.unwrap());
    });
}

fn map(address: SocketAddr) -> ClusterMap {
    let mut map = ClusterMap { epoch: Epoch(1), ..ClusterMap::default() };
    map.put_node(MappedNode {
        id: NodeId(1),
        state: NodeState::Active,
        storage_address: address.to_string(),
        ..MappedNode::default()
    });
    map.put_disk(MappedDisk { id: DISK, node: NodeId(1), state: MappedDiskState::Active, ..MappedDisk::default() });
    map
}

#[test]
fn a_node_that_went_away_is_noticed_and_so_is_its_return() {
    SimWorld::run(5, |world| async move {
        let (host, ..) = remote(&world).await;
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let directory = Arc::new(StorageDirectory::new(context.clone(), transport, BTreeMap::new()));
        assert!(!directory.is_up(DISK), "nothing is known yet");
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        assert!(directory.is_up(DISK));
        assert!(directory.of(DiskId(9)).is_none());
        directory.watch();
        host.crash().await;
        context.clock.sleep(Duration::from_secs(8)).await;
        assert!(!directory.is_up(DISK));
        let mut drained = map(SocketAddr::new(host.address(), PORT));
        drained.epoch = Epoch(2);
        drained.disks[0].state = MappedDiskState::Draining;
        directory.follow(&drained);
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        directory.note(DISK, true);
        assert!(!directory.takes_writes(DISK), "the older map changed nothing, and a draining disk takes no writes");
        assert!(directory.is_up(DISK), "it serves reads");
    });
}

#[test]
fn one_missed_ping_does_not_mark_a_node_as_down() {
    SimWorld::run(7, |world| async move {
        let (host, ..) = remote(&world).await;
        let gateway = world.add_node("gateway");
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(gateway.context(), Security::NONE));
        let directory = StorageDirectory::new(gateway.context(), transport, BTreeMap::new());
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        let mut late = BTreeSet::new();
        directory.ping(&mut late).await;
        world.net().cut(gateway.address(), host.address());
        directory.ping(&mut late).await;
        assert!(directory.is_up(DISK), "after one missed ping, the node may just be busy");
        directory.ping(&mut late).await;
        assert!(!directory.is_up(DISK), "two missed pings mark the node as down");
        world.net().heal(gateway.address(), host.address());
        directory.ping(&mut late).await;
        assert!(directory.is_up(DISK));
    });
}

#[test]
fn a_disk_missing_from_the_node_status_counts_as_down() {
    SimWorld::run(8, |world| async move {
        let (host, ..) = remote(&world).await;
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let directory = StorageDirectory::new(context.clone(), transport, BTreeMap::new());
        let mut map = map(SocketAddr::new(host.address(), PORT));
        map.put_disk(MappedDisk {
            id: DiskId(9),
            node: NodeId(1),
            state: MappedDiskState::Active,
            ..MappedDisk::default()
        });
        directory.follow(&map);
        directory.ping(&mut BTreeSet::new()).await;
        assert!(directory.is_up(DISK));
        assert!(!directory.is_up(DiskId(9)), "the node does not report disk 9");
    });
}

#[test]
fn a_full_disk_reports_its_missing_bytes_and_serves_only_reads() {
    SimWorld::run(9, |world| async move {
        let (host, _, client) = remote(&world).await;
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let directory = StorageDirectory::new(context.clone(), transport, BTreeMap::new());
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        put(&client, fragment(1, 0, 100_000)).await.unwrap();
        let device = host.disk("fragments");
        device.set_capacity(8 * MIB);
        let status = client.status(after(1_000)).await.unwrap();
        assert!((MIB..9 * MIB).contains(&status[0].missing_bytes), "{status:?}");
        directory.ping(&mut BTreeSet::new()).await;
        assert_eq!((directory.is_up(DISK), directory.takes_writes(DISK)), (true, false));

        device.set_capacity(8 * MIB + status[0].missing_bytes);
        context.clock.sleep(LOOK_SHARED_FOR).await;
        assert_eq!(client.status(after(1_000)).await.unwrap()[0].missing_bytes, 0);
        directory.ping(&mut BTreeSet::new()).await;
        assert!(directory.takes_writes(DISK));
        put(&client, fragment(2, 0, 100_000)).await.unwrap();
    });
}

#[test]
fn a_disk_that_failed_a_call_is_tried_again_after_a_while() {
    SimWorld::run(6, |world| async move {
        let host = world.add_node("local");
        let node: Arc<dyn FragmentService> = storage_node(&host).await;
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let local = BTreeMap::from([(NodeId(1), node)]);
        let directory = StorageDirectory::new(context.clone(), transport, local);
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        directory.note(DISK, false);
        assert!(!directory.is_up(DISK));
        context.clock.sleep(crate::limits::DOWN_RETRY).await;
        assert!(directory.is_up(DISK));
        directory.note(DISK, false);
        directory.ping(&mut BTreeSet::new()).await;
        assert!(directory.is_up(DISK));
    });
}

#[test]
fn a_stalled_disk_gets_no_writes_until_it_has_recovered_and_does_not_delay_its_node() {
    SimWorld::run(10, |world| async move {
        let (host, _, client) = remote(&world).await;
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let directory = Arc::new(StorageDirectory::new(context.clone(), transport, BTreeMap::new()));
        directory.follow(&map(SocketAddr::new(host.address(), PORT)));
        directory.watch();
        let device = host.disk("fragments");
        device.set_latency(4 * WRITE_STALL_MAX..5 * WRITE_STALL_MAX);
        put(&client, fragment(1, 0, 1_000)).await.unwrap_err();
        context.clock.sleep(WRITE_STALL_MAX).await;
        assert_eq!((directory.is_up(DISK), directory.takes_writes(DISK)), (true, false));
        assert!(client.status(after(1_000)).await.unwrap()[0].is_hanging);
        device.set_latency(Duration::ZERO..Duration::from_millis(1));
        context.clock.sleep(5 * WRITE_STALL_MAX).await;
        assert!(directory.takes_writes(DISK));
    });
}

#[test]
fn a_read_for_rebuilding_from_another_node_waits_for_a_client() {
    SimWorld::run(11, |world| async move {
        let (host, node, client) = remote(&world).await;
        let clock = Context::current().clock;
        let slow = Duration::from_secs(1);
        host.disk("fragments").set_latency(slow..2 * slow);
        // The disk lacks this fragment, so reading it does not touch the slow device. Any delay of the read comes from
        // waiting for bandwidth.
        let absent = fragment(2, 0, 1);
        let time_of = async |traffic| {
            let began = clock.now();
            let cells = ReadCells { blob: absent.blob, index: absent.index, first_stripe: 0, stripes: 16, traffic };
            client.read_cells(DISK, cells, after(10_000)).await.unwrap_err();
            clock.now() - began
        };
        let reads = async {
            assert!(time_of(Traffic::Rebuild).await < slow, "the first read is within the share of rebuilding");
            assert!(time_of(Traffic::Client).await < slow);
            assert!(time_of(Traffic::Rebuild).await > slow);
        };
        let (_stored, ()) = futures::future::join(put(&node, fragment(1, 0, 1_000)), reads).await;
    });
}

#[test]
fn puts_that_wait_for_a_slow_sync_do_not_delay_reads() {
    SimWorld::run(12, |world| async move {
        let (host, _, client) = remote(&world).await;
        let (client, clock) = (&client, Context::current().clock);
        let old = fragment(1, 0, 1_000);
        put(client, old.clone()).await.unwrap();
        host.disk("fragments").delay_syncs(Duration::from_secs(15));
        let waiting = (2..22).map(|sequence| async move {
            let room = client.reserve(DISK, 1_000, after(1_000)).await.unwrap();
            client.put(room, fragment(sequence, 0, 1_000), after(120_000)).await.unwrap();
        });
        let others = async {
            clock.sleep(Duration::from_secs(1)).await;
            let cells =
                ReadCells { blob: old.blob, index: old.index, first_stripe: 0, stripes: 1, traffic: Traffic::Client };
            client.read_cells(DISK, cells, after(1_000)).await.unwrap();
            // This reservation expires while its put waits for a connection.
            let room = client.reserve(DISK, LONG, after(1_000)).await.unwrap();
            client.put(room, fragment(22, 0, 1_000), after(120_000)).await.unwrap();
        };
        futures::future::join(futures::future::join_all(waiting), others).await;
    });
}
