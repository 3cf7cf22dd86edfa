//! The only client of a bucket. After each request it lists the bucket, and has the differences checked.

use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::sim::{Random, log};
use cairn_runtime::{Context, Instant};
use http::Method;

use super::check::{Deed, Interval, Version};
use super::rule::{DAY, Rule, TAG};
use super::sleep;
use crate::checks::assert_kept;
use crate::client::{Answer, S3Client, S3Request, version_query, with_digest};
use crate::cluster::{SimCluster, deadline};
use crate::workload::etag_of;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Unversioned,
    /// Has versioning and object lock.
    Versioned,
    /// Gets its versions by replication, at times that the client does not know. So only G3 is checked.
    Destination,
}

pub(super) struct Bucket {
    pub(super) name: &'static str,
    /// The last listing.
    pub(super) versions: Vec<Version>,
    kind: Kind,
    s3: S3Client,
    random: Random,
    rules: Vec<Rule>,
    gone: Vec<Version>,
    start: Instant,
    /// When the last listing was asked for.
    listed: Duration,
}

impl Bucket {
    pub(super) async fn create(cluster: &SimCluster, name: &'static str, kind: Kind) -> Self {
        let s3 = S3Client::new(cluster.endpoints());
        assert!(s3.create_bucket(0, name).await.unwrap().is_success());
        if kind != Kind::Unversioned {
            assert!(s3.put_versioning(0, name, "Enabled").await.unwrap().is_success());
            assert!(s3.enable_locks(0, name).await.unwrap().is_success());
        }
        let (random, start) = (cluster.world.random(), Context::current().clock.now());
        let (versions, rules, gone, listed) = Default::default();
        Self { name, versions, kind, s3, random, rules, gone, start, listed }
    }

    pub(super) async fn take_random_step(&mut self) {
        let key = ["data/a1", "data/a2", "data/b1", "data/b2"][self.random.index(4)];
        let objects = self.objects(key);
        let chosen = (!objects.is_empty()).then(|| objects[self.random.index(objects.len())].clone());
        match (self.random.below(12), chosen) {
            (0, _) => self.draw_rules().await,
            (1, _) => {
                self.perform(S3Request::key(Method::DELETE, self.name, key), Deed::Delete { key: key.into() }).await;
            }
            (2 | 3, Some(version)) => self.switch_tag(version).await,
            (4 | 5, Some(version)) if self.kind == Kind::Versioned => self.switch_hold(version).await,
            (6 | 7, Some(version)) => drop(self.read(&version).await),
            (number, _) => self.put(key, number % 2 == 0).await,
        }
        sleep(Duration::from_millis(self.random.below(1_000))).await;
        self.look(Deed::Nothing).await;
    }

    /// Returns the versions under a prefix, without the delete markers.
    pub(super) fn objects(&self, prefix: &str) -> Vec<Version> {
        let is_wanted = |version: &&Version| version.key.starts_with(prefix) && version.etag.is_some();
        self.versions.iter().filter(is_wanted).cloned().collect()
    }

    /// Writes a body that is inline if the key ends with "2".
    pub(super) async fn put(&mut self, key: &str, is_tagged: bool) {
        let mut body = vec![0; if key.ends_with('2') { 100 } else { 5_000 + self.random.index(20_000) }];
        self.random.fill(&mut body);
        let deed = Deed::Put { key: key.into(), etag: etag_of(&body), is_tagged };
        let request = S3Request::key(Method::PUT, self.name, key).body(Bytes::from(body));
        self.perform(if is_tagged { request.header("x-amz-tagging", "old=yes") } else { request }, deed).await;
    }

    pub(super) async fn switch_tag(&mut self, version: Version) {
        let document = format!("<Tagging><TagSet>{}</TagSet></Tagging>", if version.is_tagged { "" } else { TAG });
        self.change("tagging", document, Version { is_tagged: !version.is_tagged, ..version }).await;
    }

    pub(super) async fn switch_hold(&mut self, version: Version) {
        let document =
            format!("<LegalHold><Status>{}</Status></LegalHold>", if version.is_held { "OFF" } else { "ON" });
        self.change("legal-hold", document, Version { is_held: !version.is_held, ..version }).await;
    }

    pub(super) async fn draw_rules(&mut self) {
        let rules = Rule::draw(&mut self.random);
        self.set_rules(rules).await;
    }

    pub(super) async fn set_rules(&mut self, rules: Vec<Rule>) {
        let request = |method| S3Request::bucket(method, self.name).query("lifecycle=");
        let xml: String = rules.iter().map(Rule::xml).collect();
        let request = match rules.is_empty() {
            true => request(Method::DELETE),
            false => {
                with_digest(request(Method::PUT), format!("<LifecycleConfiguration>{xml}</LifecycleConfiguration>"))
            }
        };
        self.perform(request, Deed::SetRules(rules)).await;
    }

    /// Reads a version, and returns the status. The version may have expired, and its tier may be down.
    pub(super) async fn read(&self, version: &Version) -> Option<u16> {
        let answer = self.s3.get_version(0, self.name, (&version.key, &version.id)).await.ok()?;
        match answer.status() {
            200 => assert_eq!(Some(etag_of(&answer.body)), version.etag, "D6 is broken: {version:?}"),
            status => assert!(matches!(status, 404 | 503), "D1 is broken: {version:?} gives {answer:?}"),
        }
        Some(answer.status())
    }

    /// Lists the bucket until `is_reached` holds.
    pub(super) async fn wait_until(&mut self, what: &str, is_reached: impl Fn(&Self) -> bool) {
        let give_up = deadline();
        while !is_reached(self) {
            assert!(Context::current().clock.now() < give_up, "liveness is broken: {what}: {:?}", self.versions);
            sleep(DAY / 4).await;
            self.look(Deed::Nothing).await;
        }
    }

    /// Lists the bucket, and checks the differences from the last listing.
    pub(super) async fn look(&mut self, deed: Deed) {
        let asked = self.elapsed();
        let listing = self.send(S3Request::bucket(Method::GET, self.name).query("versions=")).await;
        assert_eq!(listing.text("IsTruncated").as_deref(), Some("false"), "{listing:?}");
        let entries = listing.elements(&["Version", "DeleteMarker"]);
        let after: Vec<_> = entries.iter().map(|(_, entry)| self.version_of(entry, &deed)).collect();
        if let Some(back) = after.iter().find(|version| version.is_in(&self.gone)) {
            panic!("G3 is broken: an expired version is back in {}: {back:?}", self.name);
        }
        if self.kind != Kind::Destination {
            let interval = Interval {
                is_versioned: self.kind == Kind::Versioned,
                rules: &self.rules,
                before: &self.versions,
                deed: &deed,
                after: &after,
                began: self.listed,
                ended: self.elapsed(),
            };
            assert_kept("D9", interval.check());
        }
        self.gone.extend(self.versions.iter().filter(|old| !old.is_in(&after)).cloned());
        (self.versions, self.listed) = (after, asked);
        if let Deed::SetRules(rules) = deed {
            self.rules = rules;
        }
    }

    /// Adds the client's knowledge to an entry of a listing.
    fn version_of(&self, entry: &Answer, deed: &Deed) -> Version {
        let text = |name| entry.text(name).unwrap_or_default();
        let mut new = Version { key: text("Key"), id: text("VersionId"), etag: entry.etag(), ..Version::default() };
        new.written = self.listed;
        new.is_tagged = new.etag.is_some() && matches!(deed, Deed::Put { is_tagged: true, .. });
        let known = match deed {
            Deed::Change(changed) if changed.is(&new) => changed.clone(),
            _ => self.versions.iter().find(|old| old.is(&new)).cloned().unwrap_or(new),
        };
        let superseded = known.superseded.or_else(|| (text("IsLatest") == "false").then_some(self.listed));
        Version { class: text("StorageClass"), superseded, ..known }
    }

    async fn change(&mut self, resource: &str, document: String, changed: Version) {
        let query = format!("{resource}=&{}", version_query(&changed.id));
        let request = with_digest(S3Request::key(Method::PUT, self.name, &changed.key).query(query), document);
        self.perform(request, Deed::Change(changed)).await;
    }

    async fn perform(&mut self, request: S3Request, deed: Deed) {
        log(format!("client of {}: {deed:?}", self.name));
        let answer = self.send(request).await;
        let has_expired = answer.status() == 404 && matches!(deed, Deed::Change(_));
        assert!(answer.is_success() || has_expired, "{deed:?} gives {answer:?}");
        self.look(deed).await;
    }

    /// Repeats a request until its outcome is known. No fault touches the gateway, so an answer always comes.
    async fn send(&self, request: S3Request) -> Answer {
        let give_up = deadline();
        loop {
            let answer = self.s3.send(0, request.clone()).await.unwrap();
            if !answer.is_unknown() {
                return answer;
            }
            assert!(Context::current().clock.now() < give_up, "L1 is broken: {answer:?}");
            sleep(DAY / 4).await;
        }
    }

    fn elapsed(&self) -> Duration {
        Context::current().clock.now() - self.start
    }
}
