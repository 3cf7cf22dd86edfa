//! Tells one store from another, so that a host name that has moved is noticed.
//!
//! No sign depends on the node, the release or the certificate of a store. A proxy can hide signs, so a missing sign
//! proves nothing. Only two different values of one sign do.

use std::fmt;

use cairn_runtime::boxed;
use cairn_types::record::record;
use http::{HeaderMap, Response, StatusCode};

use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::error::{CallError, printable};
use crate::head::header_text;
use crate::limits::{MINIO_INFO_BYTES_MAX, MINIO_INFO_WAIT_MAX};
use crate::loop_mark::LoopMark;
use crate::operation::Reading;
use crate::provenance::BucketIdentity;
use crate::remote::Remote;

const CAIRN: &str = "Cairn";
const MINIO: &str = "MinIO";
const NEITHER: &str = "other";

/// The beginnings of the header `Server` that name a store. Any other value may be that of a proxy.
const SERVERS: [&str; 7] = [CAIRN, MINIO, "SeaweedFS", "Ceph", "AmazonS3", "AliyunOSS", "UploadServer"];

record! {
    /// An empty text means that the sign is unknown.
    #[derive(Eq)]
    pub struct StoreSigns {
        /// The product that the header `Server` names.
        1 => pub server: String,
        /// `Cairn`, `MinIO` or `other`. The store's behaviour shows this sign through any proxy.
        2 => pub kind: String,
        /// The cluster and bucket of a Cairn, or the deployment id of a MinIO.
        3 => pub id: String,
        4 => pub is_own_cluster: bool,
    }
}

record! {
    /// The store that must answer the calls of a migration.
    #[derive(Eq)]
    pub struct StorePin {
        1 => pub signs: StoreSigns,
        /// The endpoint at which a pass has met a wrong store. No call goes there until the right one is back.
        2 => pub wrong_endpoint: String,
    }
}

/// The wrong place to which an address leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Astray {
    ThisCluster,
    /// This cluster was allowed, but the bucket is incomplete.
    OwnMigratingBucket,
    AnotherStore,
}

/// The store that has answered at an address.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Answerer {
    pub signs: StoreSigns,
    /// Whether the store knows the key and the bucket.
    pub has_admitted: bool,
}

impl StoreSigns {
    /// Reads the signs that any answer has, also a refusal.
    pub(crate) fn of(headers: &HeaderMap) -> Self {
        let server = server_of(headers).unwrap_or_default();
        let is_own_cluster = headers.contains_key(LoopMark::OWN_CLUSTER);
        let identity = header_text(headers, BucketIdentity::ANSWER).and_then(BucketIdentity::parse);
        let kind = match server {
            _ if is_own_cluster || identity.is_some() => CAIRN,
            CAIRN | MINIO | "" => server,
            _ => NEITHER,
        };
        let id = identity.map(|identity| identity.to_string()).unwrap_or_default();
        Self { server: server.to_owned(), kind: kind.to_owned(), id, is_own_cluster, ..Self::default() }
    }

    /// Returns whether `found` is certainly another store.
    pub fn is_contradicted_by(&self, found: &Self) -> bool {
        let differ = |one: &str, other: &str| !one.is_empty() && !other.is_empty() && one != other;
        let has_same_id = !self.id.is_empty() && self.id == found.id;
        !has_same_id
            && (differ(&self.id, &found.id) || differ(&self.kind, &found.kind) || differ(&self.server, &found.server))
    }

    /// Returns whether `found` shows the id, or else the kind, as far as they are known here.
    pub fn is_confirmed_by(&self, found: &Self) -> bool {
        if self.id.is_empty() { self.kind.is_empty() || self.kind == found.kind } else { self.id == found.id }
    }

    /// Adds the signs that the same store shows now.
    #[must_use]
    pub fn completed_by(&self, found: &Self) -> Self {
        let newest = |old: &String, new: &String| if new.is_empty() { old.clone() } else { new.clone() };
        Self {
            server: newest(&self.server, &found.server),
            kind: newest(&self.kind, &found.kind),
            id: newest(&self.id, &found.id),
            ..self.clone()
        }
    }
}

impl StorePin {
    pub fn to(signs: StoreSigns) -> Self {
        Self { signs, ..Self::default() }
    }
}

/// Judges a single answer by its headers. A connection can lead to another server than the one before it.
pub(crate) fn astray_answer<B>(pin: Option<&StorePin>, answer: &Response<B>) -> Option<Astray> {
    let is_own_cluster = answer.headers().contains_key(LoopMark::OWN_CLUSTER);
    if is_own_cluster && pin.is_some_and(|pin| !pin.signs.is_own_cluster) {
        return Some(Astray::ThisCluster);
    }
    if is_own_cluster && answer.status() == StatusCode::MISDIRECTED_REQUEST {
        return Some(Astray::OwnMigratingBucket);
    }
    let pinned = &pin?.signs.server;
    (!pinned.is_empty() && server_of(answer.headers())? != pinned).then_some(Astray::AnotherStore)
}

fn server_of(headers: &HeaderMap) -> Option<&'static str> {
    let text = header_text(headers, "server")?;
    SERVERS.into_iter().find(|server| text.starts_with(server))
}

impl Remote {
    /// Asks who answers for `bucket`, with at most three requests. Nothing is remembered from earlier calls.
    #[boxed]
    pub async fn answerer(&self, bucket: &str) -> Result<Answerer, CallError> {
        let unusable = |error: crate::RemoteError| CallError::Other(error.to_string());
        let client = self.bucket(bucket).map_err(unusable)?.with_loop_mark();
        let head = client.open(&Call::read(Reading::HeadBucket, "").header(BucketIdentity::QUESTION, "true")).await;
        let mut found = match head {
            Ok(answer) => Answerer { signs: StoreSigns::of(answer.headers()), has_admitted: true },
            Err(CallError::Refused(refusal)) if matches!(refusal.status, 400..=405 | 501) => {
                Answerer { signs: *refusal.signs, has_admitted: false }
            }
            Err(error) => return Err(error),
        };
        if found.signs.kind.is_empty() {
            found.signs.kind = kind_behind_proxy(&client).await.unwrap_or_default().to_owned();
        }
        if found.signs.kind == MINIO {
            found.signs.id = deployment_id(&self.server().map_err(unusable)?.service()).await.unwrap_or_default();
        }
        Ok(found)
    }
}

/// MinIO refuses this prefix with a code of its own, and a Cairn has shown itself already.
async fn kind_behind_proxy(bucket: &RemoteBucket) -> Option<&'static str> {
    let call = Call::read(Reading::ListObjects, "").query("max-keys", "1").query("prefix", "cairn-probe/./");
    match bucket.element(&call).await {
        Ok(_) => Some(NEITHER),
        Err(CallError::Refused(refusal)) if refusal.code.starts_with("XMinioInvalid") => Some(MINIO),
        Err(_) => None,
    }
}

/// MinIO names its deployment in no answer of S3. Its header `x-amz-id-2` differs from node to node.
async fn deployment_id(service: &RemoteBucket) -> Option<String> {
    let call = Call::read(Reading::MinioInfo, "").query("metrics", "false");
    let info = service.clock().within(MINIO_INFO_WAIT_MAX, service.fetch(&call, MINIO_INFO_BYTES_MAX)).await;
    let info: serde_json::Value = serde_json::from_slice(&info.ok()?.ok()?).ok()?;
    info["deploymentID"].as_str().map(printable)
}

impl fmt::Display for StoreSigns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match (self.kind.as_str(), self.server.as_str()) {
            (CAIRN | MINIO, _) => &self.kind,
            (NEITHER, "") => "a server that is neither Cairn nor MinIO",
            (_, "") => "an unknown server",
            (_, server) => server,
        };
        f.write_str(format!("{name} {}", self.id).trim_end())
    }
}

impl fmt::Display for Astray {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ThisCluster => "this cluster",
            Self::OwnMigratingBucket => "a migrating bucket of this cluster",
            Self::AnotherStore => "another store",
        })
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;
    use http::Response;

    use super::{Astray, StorePin, StoreSigns, astray_answer};

    fn answer(status: u16, headers: &[(&str, &str)]) -> Response<()> {
        let answer = Response::builder().status(status);
        headers.iter().fold(answer, |answer, (name, value)| answer.header(*name, *value)).body(()).unwrap()
    }

    fn signs_of(server: &str) -> StoreSigns {
        StoreSigns::of(answer(200, &[("server", server)]).headers())
    }

    fn minio(id: &str) -> StoreSigns {
        StoreSigns { id: id.to_owned(), ..signs_of("MinIO") }
    }

    #[test]
    fn an_upgrade_or_a_new_balancer_contradicts_nothing() {
        assert_eq!(signs_of("SeaweedFS 30GB 3.80"), signs_of("SeaweedFS S3"));
        assert_eq!(signs_of("nginx/1.26"), StoreSigns::default());
        let behind_balancer = StoreSigns { server: String::new(), ..minio("a") };
        assert!(!minio("a").is_contradicted_by(&behind_balancer) && minio("a").is_confirmed_by(&behind_balancer));
        assert_eq!(minio("").completed_by(&behind_balancer), minio("a"));
    }

    #[test]
    fn another_id_kind_or_product_is_another_store() {
        assert!(minio("a").is_contradicted_by(&minio("b")));
        assert!(minio("a").is_contradicted_by(&StoreSigns { kind: "other".into(), ..StoreSigns::default() }));
        assert!(signs_of("AmazonS3").is_contradicted_by(&signs_of("Ceph Object Gateway (squid)")));
    }

    #[test]
    fn a_missing_id_neither_contradicts_nor_confirms() {
        assert!(!minio("a").is_contradicted_by(&minio("")) && !minio("a").is_confirmed_by(&minio("")));
    }

    #[test]
    fn any_answer_of_the_own_cluster_is_astray_unless_the_operator_has_chosen_it() {
        let own = |status| answer(status, &[("server", "nginx"), ("x-cairn-own-cluster", "true")]);
        let foreign = StorePin::to(minio("a"));
        let chosen = StorePin::to(StoreSigns::of(own(200).headers()));
        for status in [200, 403, 404] {
            assert_eq!(astray_answer(Some(&foreign), &own(status)), Some(Astray::ThisCluster));
            assert_eq!([Some(&chosen), None].map(|pin| astray_answer(pin, &own(status))), [None, None]);
        }
        assert_eq!(
            [Some(&chosen), None].map(|pin| astray_answer(pin, &own(421))),
            [Some(Astray::OwnMigratingBucket); 2]
        );
    }

    #[test]
    fn an_answer_of_another_product_is_astray_and_that_of_a_proxy_is_not() {
        let judge = |server| astray_answer(Some(&StorePin::to(minio("a"))), &answer(404, &[("server", server)]));
        assert_eq!(["Cairn", "MinIO", "nginx"].map(judge), [Some(Astray::AnotherStore), None, None]);
    }

    #[test]
    fn a_stored_pin_keeps_its_layout() {
        let stored = &b"\x0a\x0b\x0a\x01s\x12\x01k\x1a\x01i\x20\x01\x12\x01e"[..];
        let pin = StorePin::decode(stored).unwrap();
        assert_eq!([&pin.signs.server, &pin.signs.kind, &pin.signs.id, &pin.wrong_endpoint], ["s", "k", "i", "e"]);
        assert!(pin.signs.is_own_cluster);
        assert_eq!(pin.encode(), stored);
    }
}
