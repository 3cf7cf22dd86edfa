//! Sends complete HTTP requests to a gateway. Its root shard is a fake that counts the bucket lookups.

use std::future::pending;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_catalog::query::{AccessKeyFound, Answer, BucketFound, MapsFound, Query, VersionFound};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketRow, BucketSettings, MapRow, ObjectMeta, VersionRow};
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{ConnectionLimits, serve_connection};
use cairn_model::fake_root::{FakeRoot, NoRegions};
use cairn_placement::ShardMap;
use cairn_policy::KeptPolicy;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit, sim};
use cairn_s3::checksum::Md5Digest;
use cairn_types::record::Record;
use cairn_types::s3::ObjectOwnership;
use cairn_types::{BucketId, BucketName, CanonicalId, NodeId, VersionOrder};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::answer;
use crate::gateway::Gateway;
use crate::settings::GatewaySettings;

mod decisions;

const PUBLIC: &str =
    r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}}"#;

/// The answers of a fake root shard with one bucket and one access key. It also acts as the data shard: every object
/// lookup finds an object tagged with `tag`.
#[derive(Clone)]
struct Photos {
    policy: &'static str,
    tag: (&'static str, &'static str),
    key: Option<AccessKeyFound>,
    is_replicated: bool,
    ownership: ObjectOwnership,
    /// Number of queries for the bucket.
    asked: Arc<AtomicUsize>,
}

impl Photos {
    fn under(policy: &'static str) -> Self {
        Self {
            policy,
            tag: ("a", "b"),
            key: None,
            is_replicated: false,
            ownership: ObjectOwnership::ObjectWriter,
            asked: Arc::default(),
        }
    }

    /// Returns a bucket that owns all its objects. Its policy can allow a read before the object is looked up.
    fn without_acls(policy: &'static str) -> Self {
        Self { ownership: ObjectOwnership::BucketOwnerEnforced, ..Self::under(policy) }
    }

    fn answer(&self, query: &Query) -> Answer {
        match query {
            Query::FindBucket(_) => {
                self.asked.fetch_add(1, Ordering::Relaxed);
                let row = BucketRow {
                    name: BucketName::parse("photos").expect("a name"),
                    owner: owner(),
                    settings: BucketSettings { ownership: self.ownership, ..BucketSettings::default() },
                    ..BucketRow::default()
                };
                let policy = KeptPolicy { text: self.policy.to_owned(), users: Vec::new() };
                let mut documents = vec![("policy".to_owned(), policy.encode())];
                documents.extend(self.is_replicated.then(|| ("replication".to_owned(), bytes::Bytes::new())));
                Answer::Bucket(Box::new(BucketFound { bucket: BucketId(7), row, documents, ..BucketFound::default() }))
            }
            Query::LookupVersion(_) => {
                let version = version(self.tag);
                Answer::Version(Box::new(VersionFound { version, latest: true, ..VersionFound::default() }))
            }
            Query::Maps => {
                let document = ShardMap::initial(1, &[NodeId(1)]).encode();
                let shards = Some(MapRow { document, ..MapRow::default() });
                Answer::Maps(MapsFound { shards, ..MapsFound::default() })
            }
            Query::FindAccessKey(_) if self.key.is_some() => {
                Answer::AccessKey(Box::new(self.key.clone().unwrap_or_default()))
            }
            _ => Answer::Refused(Refusal::NoSuchEntity),
        }
    }

    fn root(&self) -> FakeRoot {
        let photos = self.clone();
        FakeRoot::new(move |query| Ok(photos.answer(query)))
    }
}

fn owner() -> CanonicalId {
    CanonicalId { digits: "a".repeat(64) }
}

/// Returns a private version with one tag.
fn version((key, value): (&str, &str)) -> VersionRow {
    let tags = vec![(key.to_owned(), value.to_owned())];
    let order = VersionOrder { time: 5, ..VersionOrder::default() };
    VersionRow {
        order,
        null: true,
        meta: ObjectMeta { owner: owner(), tags, ..ObjectMeta::default() },
        ..VersionRow::default()
    }
}

/// Returns a gateway that sends all its queries to `root`.
async fn gateway_of(root: &FakeRoot, context: &Context) -> Gateway {
    Gateway::new(root.model(context).await, Arc::new(NoRegions), GatewaySettings::new("us-east-1").expect("a region"))
}

/// Sends one anonymous request and returns the whole answer.
async fn send(context: &Context, gateway: &Gateway, head: &str, body: &str) -> String {
    let (mut client, server) = duplex(1 << 20);
    let (clock, gateway) = (context.clock.clone(), gateway.clone());
    context.tasks.spawn("connection", OnExit::Ignore, async move {
        let peer = Client::plain(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let handler = |link, request| answer(gateway.clone(), link, peer, request);
        serve_connection(clock, ConnectionLimits::default(), Box::new(server), pending::<()>(), handler).await;
    });
    let length = body.len();
    let request = format!("{head}\r\nhost: 127.0.0.1:9000\r\ncontent-length: {length}\r\n\r\n{body}");
    client.write_all(request.as_bytes()).await.expect("the gateway listens");
    client.shutdown().await.expect("the gateway listens");
    let mut all = Vec::new();
    client.read_to_end(&mut all).await.expect("the gateway answers");
    String::from_utf8(all).expect("text")
}

/// Returns the head and the document of a batch delete with 1,000 keys.
fn thousand_deletes() -> (String, String) {
    let keys: String = (0..1_000).map(|number| format!("<Object><Key>{number}</Key></Object>")).collect();
    let document = format!("<Delete>{keys}</Delete>");
    let md5 = STANDARD.encode(Md5Digest::of(document.as_bytes()).0);
    (format!("POST /photos?delete HTTP/1.1\r\ncontent-md5: {md5}"), document)
}

#[test]
fn a_batch_delete_lets_other_tasks_run_between_its_decisions() {
    sim::run(3, |context| async move {
        let gateway = gateway_of(&Photos::under(PUBLIC).root(), &context).await;
        let (head, document) = thousand_deletes();
        let turns = AtomicUsize::new(0);
        let other = async {
            loop {
                turns.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
            }
        };
        let Either::Left(refused) = select(send(&context, &gateway, &head, &document), other).await;
        assert!(refused.contains("<Code>AccessDenied</Code>"), "{refused}");
        assert!(turns.load(Ordering::Relaxed) >= 1_000);
    });
}

#[test]
fn a_refused_batch_delete_looks_up_its_bucket_once() {
    sim::run(1, |context| async move {
        let photos = Photos::under(PUBLIC);
        let gateway = gateway_of(&photos.root(), &context).await;
        let (head, document) = thousand_deletes();
        for lookups in 1..=2 {
            let refused = send(&context, &gateway, &head, &document).await;
            assert_eq!(refused.matches("<Code>AccessDenied</Code>").count(), 1_000, "{refused}");
            assert_eq!(photos.asked.load(Ordering::Relaxed), lookups);
        }
    });
}

#[test]
fn public_objects_are_read_without_another_bucket_lookup() {
    sim::run(2, |context| async move {
        let photos = Photos::under(PUBLIC);
        let gateway = gateway_of(&photos.root(), &context).await;
        for _ in 0..10 {
            let found = send(&context, &gateway, "HEAD /photos/tagged HTTP/1.1", "").await;
            assert!(found.starts_with("HTTP/1.1 200 "), "{found}");
            assert!(!found.contains("x-amz-tagging-count"), "the tag count must be hidden: {found}");
        }
        assert_eq!(photos.asked.load(Ordering::Relaxed), 1);
    });
}

#[test]
fn an_anonymous_read_may_not_override_the_headers_of_its_answer() {
    sim::run(2, |context| async move {
        let gateway = gateway_of(&Photos::under(PUBLIC).root(), &context).await;
        for method in ["GET", "HEAD"] {
            let head = format!("{method} /photos/a?response-content-type=text/html HTTP/1.1");
            let refused = send(&context, &gateway, &head, "").await;
            assert!(refused.starts_with("HTTP/1.1 400 "), "{refused}");
            assert_eq!(refused.contains("<Code>InvalidRequest</Code>"), method == "GET", "{refused}");
        }
    });
}

#[test]
fn a_write_is_refused_while_the_encryption_rule_of_its_bucket_cannot_be_read() {
    const WRITABLE: &str =
        r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}}"#;
    sim::run(1, |context| async move {
        let root = FakeRoot::new(|query| {
            let mut answer = Photos::under(WRITABLE).answer(query);
            if let Answer::Bucket(found) = &mut answer {
                found.documents.push(("encryption".to_owned(), "<Newer/>".into()));
            }
            Ok(answer)
        });
        let answer = send(&context, &gateway_of(&root, &context).await, "PUT /photos/a HTTP/1.1", "secret").await;
        assert!(answer.starts_with("HTTP/1.1 5") && answer.contains("cannot be read"), "{answer}");
    });
}
