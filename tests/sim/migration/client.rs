//! A client with keys of its own. It reads from Cairn from the start, and writes to the source until it switches.

use std::collections::{BTreeMap, BTreeSet};

use cairn_runtime::Context;
use cairn_runtime::sim::{Random, log};
use cairn_s3::header::parse_iso_date;
use http::Method;

use super::model::{Body, Change, Key, Version, Versioning};
use super::source::FakeSource;
use super::{BUCKET, sleep_ms};
use crate::client::{Answer, S3Client, S3Request, encode, version_query};
use crate::cluster::SimCluster;

const KEYS: usize = 10;

pub(super) const COPY_DESTROYED: &str = "a copy is destroyed before finish";

/// Lists the bucket's own rows, hidden or not, without the source.
pub(super) fn stored_versions(prefix: &str) -> S3Request {
    let request = S3Request::bucket(Method::GET, BUCKET).query(format!("versions=&prefix={prefix}"));
    request.header("cairn-stored-only", "true")
}

pub(super) struct Client {
    s3: S3Client,
    source: FakeSource,
    prefix: String,
    keys: Vec<Key>,
    random: Random,
    pub(super) has_switched: bool,
}

impl Client {
    /// Writes keys with some history to the source.
    pub(super) async fn new(cluster: &SimCluster, source: &FakeSource, prefix: &str) -> Self {
        let keys = (0..KEYS).map(|number| Key { name: format!("{prefix}{number:02}"), ..Key::default() }).collect();
        let (s3, random) = (S3Client::new(cluster.endpoints()), cluster.world.random());
        let mut client =
            Self { s3, source: source.clone(), prefix: prefix.to_owned(), keys, random, has_switched: false };
        for index in 0..3 * KEYS {
            client.change(index % KEYS).await;
            sleep_ms(1).await;
        }
        client
    }

    pub(super) async fn take_random_step(&mut self) {
        sleep_ms(1 + self.random.below(1_000)).await;
        let index = self.random.index(self.keys.len());
        match self.random.below(10) {
            0..3 => self.change(index).await,
            3 if self.has_switched => self.create(index).await,
            4 => self.list().await,
            _ => self.read(index).await,
        }
    }

    /// Deletes every second key in Cairn, and overwrites the others.
    pub(super) async fn overwrite_and_delete(&mut self) {
        for index in 0..self.keys.len() {
            let change = if index % 2 == 0 { Change::Delete } else { Change::Put(Body::random(&mut self.random)) };
            self.change_in_cairn(index, change).await;
        }
    }

    /// Deletes every version of one key at the source.
    pub(super) fn erase_a_key_at_the_source(&mut self) {
        let key = self.keys.iter_mut().find(|key| key.history.current().is_some()).unwrap();
        for version in key.history.0.clone() {
            key.history = self.source.change(&key.name, Change::DeleteVersion(version.id));
        }
    }

    /// Tries to create each key that the source has.
    pub(super) async fn fail_to_create_all(&mut self) {
        for index in 0..self.keys.len() {
            if self.keys[index].history.current().is_some() {
                self.create(index).await;
            }
        }
    }

    async fn change(&mut self, index: usize) {
        let key = &mut self.keys[index];
        let change = match (self.random.below(4), &key.history.0[..]) {
            (0, _) => Change::Delete,
            (1, versions @ [_, ..]) if self.source.versioning == Versioning::On => {
                Change::DeleteVersion(versions[self.random.index(versions.len())].id.clone())
            }
            _ => Change::Put(Body::random(&mut self.random)),
        };
        if self.has_switched {
            return self.change_in_cairn(index, change).await;
        }
        key.history = self.source.change(&key.name, change);
        key.once_at_source.extend(key.history.0.first().map(|version| version.body.clone()));
        log(format!("at the source, {} becomes {:?}", key.name, key.history));
    }

    async fn change_in_cairn(&mut self, index: usize, change: Change) {
        let request = match &change {
            Change::Put(body) => self.request(Method::PUT, index).body(body.0.clone()),
            Change::Delete => self.request(Method::DELETE, index),
            Change::DeleteVersion(id) => self.request(Method::DELETE, index).query(version_query(id)),
        };
        match self.send(request).await {
            Some(answer) => self.note(index, change, &answer),
            None => assert!(matches!(change, Change::DeleteVersion(_)), "a plain write needs the source"),
        }
    }

    async fn create(&mut self, index: usize) {
        let body = Body::random(&mut self.random);
        let request = self.request(Method::PUT, index).header("if-none-match", "*").body(body.0.clone());
        let Some(answer) = self.send(request).await else { return };
        if answer.status() != 412 {
            self.keys[index].check(None);
            self.note(index, Change::Put(body), &answer);
        } else if self.keys[index].history.current().is_none() {
            self.keys[index].check(Some("an object that fails If-None-Match"));
        }
    }

    fn note(&mut self, index: usize, change: Change, answer: &Answer) {
        assert!(answer.is_success(), "{change:?} gets {answer:?}");
        self.keys[index].change_in_cairn(change, answer.header("x-amz-version-id").map(str::to_owned));
    }

    pub(super) async fn read_all(&mut self) {
        for index in 0..self.keys.len() {
            self.read(index).await;
        }
    }

    async fn read(&mut self, index: usize) {
        let began = Context::current().clock.now();
        let (answer, key) = (self.send(self.request(Method::GET, index)).await, &self.keys[index]);
        let Some(answer) = answer else { return assert!(!key.is_claimed(), "reading {key:?} needs the source") };
        assert!(matches!(answer.status(), 200 | 404), "{answer:?}");
        let body = answer.is_success().then_some(Body(answer.body));
        if key.is_claimed() || !self.source.has_failed_since(began) || !key.once_at_source.contains(&body) {
            key.check(body.as_ref().map(Body::etag).as_deref());
        }
    }

    async fn list(&mut self) {
        let (mut listed, mut token) = (Vec::new(), Some(String::new()));
        while let Some(next) = token {
            let query = format!("list-type=2&max-keys=4&prefix={}{next}", self.prefix);
            let Some(page) = self.send(S3Request::bucket(Method::GET, BUCKET).query(query)).await else { return };
            assert_eq!(page.status(), 200);
            let entries = page.elements(&["Contents"]).into_iter();
            listed.extend(entries.map(|(_, entry)| (entry.text("Key").unwrap(), entry.etag().unwrap())));
            token =
                page.text("NextContinuationToken").map(|token| format!("&continuation-token={}", encode(&token, b"")));
        }
        assert!(listed.is_sorted_by(|one, other| one.0 < other.0), "a listing is not sorted: {listed:?}");
        let mut listed = BTreeMap::from_iter(listed);
        self.keys.iter().for_each(|key| key.check(listed.remove(&key.name).as_deref()));
        assert!(listed.is_empty(), "a listing has unknown keys: {listed:?}");
    }

    /// Checks that Cairn itself has exactly the versions of the model, with their ids, order and times.
    pub(super) async fn check_stored_versions(&mut self, symptom: &str) {
        let request = stored_versions(&self.prefix);
        let listed = self.send(request).await.unwrap().elements(&["Version", "DeleteMarker"]);
        for key in &self.keys {
            let stored = listed.iter().map(|(_, entry)| entry).filter(|entry| entry.text("Key").unwrap() == key.name);
            let found: Vec<_> = stored.clone().map(|entry| (entry.text("VersionId").unwrap(), entry.etag())).collect();
            let expected =
                key.history.0.iter().map(|version| (version.id.clone(), version.body.as_ref().map(Body::etag)));
            assert_eq!(found, Vec::from_iter(expected), "{symptom}: {}", key.name);
            // If the source's clock is ahead, an import below a client's version gets an earlier time.
            for (entry, version) in stored.zip(&key.history.0).filter(|_| !key.was_changed) {
                assert_eq!(parse_iso_date(&entry.text("LastModified").unwrap()), version.time, "{key:?}");
            }
        }
    }

    /// Returns the versions that Cairn has stored at an earlier call, and has lost although the client has not deleted
    /// them. A null version that is replaced keeps its id.
    pub(super) async fn destroyed_copies(&mut self) -> Vec<String> {
        let listed = self.s3.send(0, stored_versions(&self.prefix)).await.unwrap();
        assert_eq!(listed.status(), 200);
        let listed = listed.elements(&["Version", "DeleteMarker"]);
        let mut destroyed = Vec::new();
        for key in &mut self.keys {
            let entries = listed.iter().filter(|(_, entry)| entry.text("Key").unwrap() == key.name);
            let stored: BTreeSet<_> = entries.map(|(_, entry)| entry.text("VersionId").unwrap()).collect();
            destroyed.extend(key.stored.difference(&stored).map(|id| format!("version {id} of {}", key.name)));
            key.stored = stored;
        }
        destroyed
    }

    pub(super) async fn check_copies_are_kept(&mut self) {
        let destroyed = self.destroyed_copies().await;
        assert!(destroyed.is_empty(), "{COPY_DESTROYED}: {destroyed:?}");
    }

    pub(super) async fn check_detached(&mut self) {
        self.check_stored_versions("the finished bucket differs").await;
        for key in &self.keys {
            for Version { id, body, .. } in key.history.0.iter().filter(|version| version.body.is_some()) {
                let answer = self.s3.get_version(0, BUCKET, (&key.name, id)).await.unwrap();
                assert_eq!(Some(Body(answer.body)), *body, "version {id} of {}", key.name);
            }
        }
    }

    fn request(&self, method: Method, index: usize) -> S3Request {
        S3Request::key(method, BUCKET, &self.keys[index].name)
    }

    /// Returns `None` for a 503 or a broken download, which only a fault of the source excuses.
    async fn send(&mut self, request: S3Request) -> Option<Answer> {
        let (began, about) =
            (Context::current().clock.now(), format!("{} {}?{}", request.method, request.path, request.query));
        let answer = self.s3.send(self.random.index(self.s3.gateways()), request).await;
        let outcome = answer.as_ref().map(|answer| (answer.status(), answer.etag(), answer.header("x-amz-version-id")));
        log(format!("{about}: {outcome:?}"));
        let is_served = answer.as_ref().is_ok_and(|answer| answer.status() != 503);
        assert!(is_served || self.source.has_failed_since(began), "{about} fails while the source works: {answer:?}");
        answer.ok().filter(|_| is_served)
    }
}
