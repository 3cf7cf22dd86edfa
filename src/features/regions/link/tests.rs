//! Two or three clusters in the simulator. Each has one metadata node and one port, and they speak real TLS.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::InitCluster;
use cairn_catalog::query::NamedAccount;
use cairn_catalog::rows::{AccountRow, NodeProfile};
use cairn_http_server::entrance::{Accepted, Entered, Entrance};
use cairn_http_server::http1::{ConnectionLimits, serve_connection};
use cairn_metadata::{
    Directory, Founder, MetadataClient, MetadataNode, NewCluster, NodeParts, NodeSettings, create_cluster,
};
use cairn_model::Model;
use cairn_model::failover::note_deletion;
use cairn_model::fake_root::model_without_disks;
use cairn_model::kms::{KeyId, KeyName};
use cairn_model::other_regions::OtherRegions;
use cairn_replication::limits::{LINK_HEAD_BYTES_MAX, LINK_STALL_MAX};
use cairn_replication::link::{LinkBody, LinkError, LinkService, empty_body, whole_body};
use cairn_replication::regions::{Contact, Invitation, Links, Region};
use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::record::Record;
use cairn_types::{AccountId, CanonicalId, ClusterId, MIB, NodeId, RegionNumber, UnixMillis};
use futures::{StreamExt, TryStreamExt, stream};

use super::joining::Joined;
use super::{HELLO, JoinError, OwnContact, Token, invite, join, own_number};
use crate::failover::PeerRegion;
use crate::limits::{CREATED_BUCKETS_MAX, LINK_HEAD_MEMORY_BYTES};
use crate::{LinkedRegions, http_link};

const HOUR: Duration = Duration::from_secs(3_600);

/// A service that sends each call back as its answer. A call whose head (its first message) is `hang`, `fail`, `cut` or
/// `drip` gets that kind of fault instead.
pub(super) struct Echo(pub(super) Model);

#[async_trait]
impl LinkService for Echo {
    async fn serve(&self, from: &Region, head: Bytes, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        let pieces: Vec<Bytes> = body.try_collect().await?;
        let clock = self.0.context().clock.clone();
        let body = match &head[..] {
            b"hang" => std::future::pending().await,
            b"fail" => return Err(LinkError::Service(format!("{} must wait", from.name))),
            b"cut" => stream::iter([Ok("half".into()), Err(LinkError::Local("lost".to_owned()))]).boxed(),
            b"drip" => stream::repeat(clock).then(async |clock| Ok(drip(&clock).await)).boxed(),
            _ => stream::iter(pieces.into_iter().map(Ok)).boxed(),
        };
        Ok((head, body))
    }
}

/// Returns one byte after a second.
async fn drip(clock: &cairn_runtime::Clock) -> Bytes {
    clock.sleep(Duration::from_secs(1)).await;
    Bytes::from_static(b".")
}

struct CountingListener {
    listener: Arc<dyn Listener>,
    accepted: AtomicUsize,
}

#[async_trait]
impl Listener for CountingListener {
    async fn accept(&self) -> std::io::Result<(BoxStream, SocketAddr)> {
        self.listener.accept().await.inspect(|_| _ = self.accepted.fetch_add(1, Ordering::Relaxed))
    }

    fn local_address(&self) -> std::io::Result<SocketAddr> {
        self.listener.local_address()
    }
}

/// Answers the calls of other regions, as the S3 port of a gateway does.
async fn serve_link(linked: LinkedRegions, listener: Arc<CountingListener>) {
    let (context, limits) = (linked.model().context(), ConnectionLimits::default());
    while let Ok((stream, peer)) = listener.accept().await {
        let (linked, clock) = (linked.clone(), context.clock.clone());
        context.tasks.spawn("link connection", OnExit::Ignore, async move {
            let accepted = Accepted { stream, peer: peer.ip(), idle_timeout: limits.idle_timeout };
            let entered = Entrance::default().enter(&clock, accepted, linked.acceptor()).await;
            let Ok(Entered { stream, client, traffic }) = entered else { return };
            let handler = |state, request| linked.answer_call(state, client, traffic, request);
            serve_connection(clock, limits, stream, std::future::pending(), handler).await;
        });
    }
}

struct Cluster {
    model: Model,
    address: SocketAddr,
    listener: Arc<CountingListener>,
}

impl Cluster {
    /// Starts a cluster with the region number 1.
    async fn start(world: &SimWorld, name: &str) -> Self {
        let node = world.add_node(name);
        let (context, address) = (node.context(), SocketAddr::new(node.address(), 9000));
        let cluster = ClusterId([name.as_bytes()[0]; 16]);
        let client = context.clone().scope(Box::pin(metadata(&context, cluster))).await;
        let model = model_without_disks(&context, client, cluster, http_link).await;
        let listener = context.net.listen(address).await.unwrap();
        let listener = Arc::new(CountingListener { listener, accepted: AtomicUsize::new(0) });
        context.tasks.spawn("s3", OnExit::Ignore, serve_link(LinkedRegions::new(model.clone()), Arc::clone(&listener)));
        Self { model, address, listener }
    }

    fn id(&self) -> ClusterId {
        self.model.replication().cluster
    }

    fn now(&self) -> Instant {
        self.model.context().clock.now()
    }

    fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    async fn invite(&self) -> Token {
        invite(&self.model, at(self.url()), None, HOUR).await.unwrap().0
    }

    async fn join(&self, token: &Token) -> Result<Joined, JoinError> {
        Box::pin(join(&self.model, token, "inviter", at(self.url()))).await
    }

    async fn names(&self) -> Vec<String> {
        let all = self.model.replication().regions.all_now().await.unwrap();
        all.iter().map(|region| region.name.clone()).collect()
    }

    async fn edit(&self, edit: impl Fn(&mut Links)) {
        let edit = |links: &mut Links| {
            edit(links);
            Ok::<_, JoinError>(())
        };
        self.model.replication().regions.change(self.model.objects().session(), edit).await.unwrap();
    }

    async fn call(&self, to: &Self, head: impl Into<Bytes>, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        self.model.replication().link.call(to.id(), "echo", head.into(), body).await
    }

    async fn hello(&self, to: &Self) -> Result<(), LinkError> {
        self.model.replication().link.call(to.id(), HELLO, Bytes::new(), empty_body()).await.map(drop)
    }
}

fn at(url: String) -> OwnContact {
    OwnContact { endpoints: vec![url], balancer_cas: Vec::new() }
}

async fn metadata(context: &Context, cluster: ClusterId) -> MetadataClient {
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let (disk, kv) = (SimDisk::new("meta", 1).mount(), SimKv::new().mount());
    let parts = NodeParts { context: context.clone(), disk, kv, directory: directory.clone() };
    let node = MetadataNode::open(parts, NodeSettings { log_file_bytes: 4 * MIB, ..NodeSettings::default() }).await;
    directory.put(NodeId(1), node.unwrap().service());
    let init = InitCluster {
        cluster,
        region: RegionNumber(1),
        region_name: "us-east-1".into(),
        root_account: CanonicalId { digits: "c0ffee".repeat(11)[..64].to_owned() },
        account: AccountRow { name: "root".into(), ..AccountRow::default() },
        access_key_id: "AKIDTESTTESTTESTTEST".into(),
        ..InitCluster::default()
    };
    let founder = Founder { node: NodeId(1), profile: NodeProfile::default(), claim: Bytes::from_static(b"the first") };
    let new = NewCluster { init, founders: vec![founder], data_shards: 1 };
    create_cluster(&client, new, context.clock.now() + HOUR).await.unwrap();
    client
}

/// Runs a test with two clusters, east and west. East has joined west.
fn with_link(test: impl AsyncFnOnce(&SimWorld, &Cluster, &Cluster)) {
    SimWorld::run(1, |world| async move {
        world.set_time_limit(3 * HOUR);
        let (east, west) = (Cluster::start(&world, "east").await, Cluster::start(&world, "west").await);
        east.join(&west.invite().await).await.unwrap();
        Box::pin(test(&world, &east, &west)).await;
    });
}

async fn all_of(body: LinkBody) -> Result<Vec<u8>, LinkError> {
    Ok(body.try_collect::<Vec<_>>().await?.concat())
}

fn refusal(result: Result<Joined, JoinError>) -> String {
    result.err().expect("the join is refused").to_string()
}

#[test]
fn joining_links_both_ways_and_makes_equal_region_numbers_differ() {
    with_link(async |_, east, west| {
        assert_eq!((east.hello(west).await, west.hello(east).await), (Ok(()), Ok(())));
        assert_eq!(own_number(&west.model).await, Ok(RegionNumber(1)));
        assert_ne!(own_number(&east.model).await.unwrap(), RegionNumber(1));
        assert_eq!(west.names().await, ["us-east-1-2"], "us-east-1 is west's own name");
    });
}

#[test]
fn a_join_that_crashed_before_its_last_step_can_be_repeated() {
    with_link(async |world, _, west| {
        let (north, token) = (Cluster::start(world, "north").await, west.invite().await);
        assert!(north.join(&token).await.unwrap().is_renumbered);
        north.edit(|links| links.regions.clear()).await;
        for _ in 0..2 {
            let again = north.join(&token).await.unwrap();
            assert_eq!((again.given_name.as_str(), again.is_renumbered), ("us-east-1-3", false));
        }
        assert_eq!((north.hello(west).await, west.hello(&north).await), (Ok(()), Ok(())));
    });
}

#[test]
fn a_repeated_join_cannot_redirect_the_link() {
    with_link(async |world, _, west| {
        let (north, token) = (Cluster::start(world, "north").await, west.invite().await);
        north.join(&token).await.unwrap();
        let before = west.model.replication().regions.all_now().await.unwrap();
        let mut other = at(north.url());
        other.endpoints.push("https://thief.example.org:443".to_owned());
        Box::pin(join(&north.model, &token, "inviter", other)).await.unwrap();
        assert_eq!(west.model.replication().regions.all_now().await.unwrap(), before);
    });
}

#[test]
fn the_hanging_calls_of_one_region_do_not_delay_another_region() {
    with_link(async |world, east, west| {
        let north = Cluster::start(world, "north").await;
        north.join(&west.invite().await).await.unwrap();
        // Each call holds the memory of its head, because its body never ends.
        let hang = |_| east.call(west, vec![0; LINK_HEAD_BYTES_MAX], stream::pending().boxed());
        let hanging = futures::future::join_all((0..LINK_HEAD_MEMORY_BYTES / LINK_HEAD_BYTES_MAX as u64).map(hang));
        let other = async {
            north.model.context().clock.sleep(LINK_STALL_MAX / 2).await;
            let began = north.now();
            drop(north.call(west, "echo", empty_body()).await.unwrap());
            assert!(north.now() - began < Duration::from_secs(1));
        };
        futures::join!(hanging, other);
    });
}

#[test]
fn a_region_cannot_carry_an_account_with_an_id_of_a_deleted_account() {
    with_link(async |_, east, west| {
        let id = |digits: &str| CanonicalId { digits: digits.repeat(32) };
        note_deletion(&west.model, &id("aa"), AccountId { number: 1 }).await.unwrap();
        let peer = PeerRegion::new(&east.model, west.id());
        for (digits, number, is_free) in [("aa", 1, false), ("aa", 2, false), ("bb", 1, false), ("bb", 2, true)] {
            let (name, email) = ("shop".to_owned(), "shop@example.org".to_owned());
            let row = AccountRow { account: AccountId { number }, name, email, ..AccountRow::default() };
            match Box::pin(peer.carry(NamedAccount { id: id(digits), row, ..NamedAccount::default() })).await {
                Ok(()) => assert!(is_free, "{digits} {number}"),
                Err(error) => assert!(!is_free && error.to_string().contains("a deleted account"), "{error}"),
            }
        }
    });
}

#[test]
fn a_region_cannot_destroy_a_kms_key_with_a_deletion_date_in_the_past() {
    with_link(async |_, _, west| {
        let keys = west.model.key_catalog();
        let id = KeyId { account: AccountId { number: 123_456_789_012 }, name: KeyName::parse("pictures").unwrap() };
        keys.create(&id, "", None).await.unwrap();
        let before = keys.find(&id).await.unwrap().key;
        let mut settings = keys.settings_of(id.account).await.unwrap().remove("pictures").unwrap();
        for delete_at in [Some(UnixMillis(1)), None] {
            settings.delete_at = delete_at;
            keys.give_settings(&id, &settings).await.unwrap();
            west.model.context().clock.sleep(Duration::from_secs(1)).await;
        }
        assert!(keys.find(&id).await.unwrap().key == before, "the KMS key must keep its secret bytes");
    });
}

#[test]
fn creations_that_run_at_once_do_not_exceed_the_limit_of_created_buckets() {
    with_link(async |_, east, west| {
        let service = LinkedRegions::new(west.model.clone()).link_service("admin").unwrap();
        let from = Region { cluster: east.id(), ..Region::default() };
        let create = async |number: usize| {
            let source = serde_json::json!({
                "owner": "aa".repeat(32), "object_lock": false, "owner_enforced": true, "two_way": false
            });
            let bucket = format!("made-{number}");
            let request = serde_json::json!({ "bucket": bucket, "caller": "source", "task": { "prepare": source } });
            let (_, body) = service.serve(&from, request.to_string().into(), empty_body()).await.unwrap();
            String::from_utf8(all_of(body).await.unwrap()).unwrap().trim().to_owned()
        };
        let created = r#"{"Ok":true}"#;
        assert_eq!(create(0).await, created);
        let answers = futures::future::join_all((1..CREATED_BUCKETS_MAX + 20).map(&create)).await;
        assert!(answers.iter().filter(|answer| *answer == created).count() < CREATED_BUCKETS_MAX);
        assert!(answers.iter().any(|answer| answer.contains("a region can create")), "{answers:?}");
    });
}

#[test]
fn an_invitation_cannot_take_over_the_link_of_another_region() {
    with_link(async |world, east, west| {
        // The impostor has the cluster id of east, because its name begins with the same letter.
        let impostor = Cluster::start(world, "evil").await;
        assert!(refusal(impostor.join(&west.invite().await).await).contains("linked already"));
        assert_eq!((east.hello(west).await, west.hello(east).await), (Ok(()), Ok(())));
        assert!(impostor.names().await.is_empty());
    });
}

#[test]
fn of_two_clusters_that_join_with_one_token_at_once_one_wins() {
    with_link(async |world, _, west| {
        let (north, south) = (Cluster::start(world, "north").await, Cluster::start(world, "south").await);
        let token = west.invite().await;
        let (first, second) = futures::join!(north.join(&token), south.join(&token));
        assert_ne!(first.is_ok(), second.is_ok());
        assert!(refusal(first.and(second)).contains("used already"));
        assert_eq!(west.names().await.len(), 2);
    });
}

#[test]
fn calls_with_heads_and_bodies_share_one_connection() {
    with_link(async |_, east, west| {
        let before = west.listener.accepted.load(Ordering::Relaxed);
        for (head_bytes, body_bytes) in [(0, 0), (5, 0), (0, 5), (LINK_HEAD_BYTES_MAX, 700_001), (9, 9)] {
            let pattern = |length| (0..length).map(|at| (at % 251) as u8).collect::<Vec<u8>>();
            let (head, body) = (pattern(head_bytes), pattern(body_bytes));
            let answer = east.call(west, head.clone(), whole_body(body.clone().into())).await.unwrap();
            assert!(answer.0 == head && all_of(answer.1).await.unwrap() == body, "{head_bytes} + {body_bytes}");
            // Together these pauses exceed the timeout for a slow upload. They must not close the connection.
            east.model.context().clock.sleep(Duration::from_secs(25)).await;
            east.hello(west).await.unwrap();
        }
        let unread = whole_body(vec![0; 1 << 20].into());
        drop(east.model.replication().link.call(west.id(), HELLO, Bytes::new(), unread).await.unwrap());
        east.hello(west).await.unwrap();
        assert_eq!(west.listener.accepted.load(Ordering::Relaxed), before + 1);
    });
}

#[test]
fn each_failure_of_a_call_has_its_own_error() {
    with_link(async |_, east, west| {
        let link = &east.model.replication().link;
        let failed = east.call(west, "fail", empty_body()).await.err();
        assert_eq!(failed, Some(LinkError::Service("us-east-1-2 must wait".to_owned())));
        let unknown = link.call(west.id(), "newer", Bytes::new(), empty_body()).await.err();
        assert!(matches!(unknown, Some(LinkError::IncompatibleRelease(_))), "{unknown:?}");
        assert_eq!(east.hello(east).await, Err(LinkError::NotLinked));

        let lost = LinkError::Local("a disk is gone".to_owned());
        let body = stream::iter([Ok("half".into()), Err(lost.clone())]).boxed();
        assert_eq!(east.call(west, "echo", body).await.err(), Some(lost));
        let cut = async { all_of(east.call(west, "cut", empty_body()).await?.1).await }.await;
        assert!(matches!(cut, Err(LinkError::Unreachable(_))), "{cut:?}");
        east.hello(west).await.unwrap();
    });
}

#[test]
fn a_call_times_out_only_if_no_byte_moves() {
    with_link(async |_, east, west| {
        let began = east.now();
        assert_eq!(east.call(west, "hang", empty_body()).await.err(), Some(LinkError::TimedOut));
        assert_eq!((east.now() - began).as_secs(), LINK_STALL_MAX.as_secs());

        let clock = east.model.context().clock.clone();
        let slow = stream::repeat(clock).take(100).then(async |clock| Ok(drip(&clock).await)).boxed();
        let (_, answer) = east.call(west, "drip", slow).await.unwrap();
        assert_eq!(answer.take(100).try_collect::<Vec<_>>().await.unwrap().len(), 100);
    });
}

#[test]
fn the_link_works_again_after_a_network_that_dropped_all_packets() {
    with_link(async |world, east, west| {
        let (_, answer) = east.call(west, "drip", empty_body()).await.unwrap();
        east.hello(west).await.unwrap();
        world.net().cut(east.address.ip(), west.address.ip());
        assert_eq!(all_of(answer).await, Err(LinkError::TimedOut));
        let hello = east.hello(west).await;
        assert!(matches!(hello, Err(LinkError::Unreachable(_))), "the idle connection was given up: {hello:?}");
        world.net().heal_all();
        east.hello(west).await.unwrap();
    });
}

#[test]
fn a_silent_endpoint_delays_a_call_by_less_than_a_second() {
    with_link(async |world, east, west| {
        let silent = world.add_node("silent").address();
        world.net().cut(east.address.ip(), silent);
        east.edit(|links| links.regions[0].contact.endpoints.insert(0, format!("https://{silent}:9000"))).await;
        let began = east.now();
        east.hello(west).await.unwrap();
        assert!(east.now() - began < Duration::from_secs(1));
    });
}

#[test]
fn removing_a_region_ends_its_calls_within_five_seconds() {
    with_link(async |_, east, west| {
        let (_, answer) = east.call(west, "drip", empty_body()).await.unwrap();
        let removal = async {
            west.model.context().clock.sleep(Duration::from_secs(2)).await;
            west.edit(|links| links.regions.clear()).await;
            west.now()
        };
        let (hanging, dripped, removed) =
            futures::join!(east.call(west, "hang", empty_body()), all_of(answer), removal);
        assert_eq!(hanging.err(), Some(LinkError::KeyRefused));
        assert!(dripped.is_err() && west.now() - removed < Duration::from_secs(5));
        assert_eq!(east.hello(west).await, Err(LinkError::KeyRefused));
    });
}

#[test]
fn another_gateway_learns_of_a_new_region_at_once_and_of_a_removal_within_two_seconds() {
    with_link(async |world, east, west| {
        let context = west.model.context();
        let other = model_without_disks(context, west.model.metadata().clone(), west.id(), http_link).await;
        let regions = &other.replication().regions;
        let (north, token) = (Cluster::start(world, "north").await, west.invite().await);
        assert_eq!(regions.all().await.unwrap().len(), 1);
        north.join(&token).await.unwrap();
        assert!(regions.find(north.id()).await.unwrap().is_some());
        west.edit(|links| links.regions.clear()).await;
        context.clock.sleep(Duration::from_secs(2)).await;
        assert_eq!(regions.find(east.id()).await, Ok(None));
    });
}

#[test]
fn the_format_of_stored_links_never_changes() {
    let stored = concat!(
        "0a320a04776573741210070707070707070707070707070707071a017222090a01751201631a0162",
        "2a016b32016438014002480312080a017310041a016e1a0161"
    );
    let links = Links::decode(hex::decode(stored).unwrap()).unwrap();
    let region = Region {
        name: "west".into(),
        cluster: ClusterId([7; 16]),
        s3_region: "r".into(),
        contact: Contact {
            endpoints: vec!["u".into()],
            link_ca: "c".into(),
            balancer_cas: vec!["b".into()],
            ..Contact::default()
        },
        wrapped_key: "k".into(),
        key_digest: "d".into(),
        bytes_per_second: Some(1),
        requests_per_second: Some(2),
        linked: UnixMillis(3),
        ..Region::default()
    };
    let invitation =
        Invitation { secret_digest: "s".into(), expires: UnixMillis(4), name: "n".into(), ..Invitation::default() };
    assert_eq!(
        links,
        Links { regions: vec![region], invitations: vec![invitation], wrapped_ca: "a".into(), ..Links::default() }
    );
    assert_eq!(hex::encode(links.encode()), stored);
}
