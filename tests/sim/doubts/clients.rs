//! The clients of east. They write and delete in all buckets, and find out whether each feature works.

use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::sim::log;

use super::objects::{BRIEF, BUCKETS, COLD, KINDS, Kind, LOGS, Name, Object, PHOTOS, WARM};
use super::oracle::has;
use super::stage::{QUOTA_BYTES, Side, Stage};
use super::{now, sleep, wait_until};
use crate::lifecycle::rule::TIER_CLASS;

/// Longest pause between two requests, in milliseconds.
const PAUSE_MAX_MS: u64 = 3_000;

/// Too long to be stored in the metadata.
const BODY_BYTES: usize = 5_000;

impl Stage {
    /// Writes and deletes. Any request may fail.
    pub(super) async fn work_for_ever(&self) {
        let mut random = self.east.cluster.world.random();
        loop {
            sleep(Duration::from_millis(random.below(PAUSE_MAX_MS))).await;
            let names = self.objects.borrow().names();
            let name = &names[random.index(names.len())];
            if random.chance(3, 4) {
                self.put(BUCKETS[random.index(BUCKETS.len())], KINDS[random.index(KINDS.len())]).await;
            } else if !self.needed.borrow().contains(name) {
                log(format!("client: deletes {name:?}"));
                self.objects.borrow_mut().remove(name);
                let _ = self.client(Side::East, name.bucket).delete(0, name.bucket, &name.key).await;
            }
        }
    }

    /// Returns a new key, and a body for it.
    pub(super) fn draw_object(&self, bucket: &'static str, kind: Kind) -> (Name, Bytes) {
        let mut random = self.east.cluster.world.random();
        let mut body = vec![0; BODY_BYTES];
        random.fill(&mut body);
        (Name { bucket, key: format!("{}{:012x}", kind.prefix, random.u64() >> 16) }, body.into())
    }

    async fn put(&self, bucket: &'static str, kind: Kind) -> Option<(Name, Bytes)> {
        let (name, body) = self.draw_object(bucket, kind);
        let sent = now();
        let answer = self.client(Side::East, bucket).put(0, bucket, &name.key, body.clone()).await.ok()?;
        log(format!("client: puts {name:?}, and gets {}", answer.status()));
        answer.is_success().then(|| {
            self.objects.borrow_mut().add(name.clone(), Object { kind, body: body.clone(), sent, acknowledged: now() });
            (name, body)
        })
    }

    /// Writes an object that no client will delete.
    pub(super) async fn put_for_good(&self, bucket: &'static str, kind: Kind) -> (Name, Bytes) {
        let (name, body) = super::repeat("a write", async || self.put(bucket, kind).await.ok_or("it fails")).await;
        self.needed.borrow_mut().insert(name.clone());
        (name, body)
    }

    /// Checks that each feature does its work. So a run cannot pass because Cairn waits for ever, or does nothing.
    pub(super) async fn check_features(&self) {
        log("client: checks that each feature works");
        let (cold, _) = self.put_for_good(LOGS, COLD).await;
        let (brief, _) = self.put_for_good(LOGS, BRIEF).await;
        let photo = self.replicate_one().await;
        let logs = self.client(Side::East, LOGS);
        wait_until("an event arrives", async || self.webhook.lock().has_event_of(&photo.key)).await;
        self.wait_until_moved(&cold).await;
        let has_expired = async || logs.get(0, LOGS, &brief.key).await.is_ok_and(|answer| answer.status() == 404);
        wait_until("an object expires", has_expired).await;
        let is_refused = async || {
            let answer = logs.put(0, LOGS, "too-large", vec![0; QUOTA_BYTES + 1].into()).await;
            answer.is_ok_and(|answer| answer.code().as_deref() == Some("QuotaExceeded"))
        };
        wait_until("the quota refuses a write", is_refused).await;
    }

    /// Writes an object, and waits until west has it.
    pub(super) async fn replicate_one(&self) -> Name {
        let (name, body) = self.put_for_good(PHOTOS, WARM).await;
        wait_until("a replica arrives", async || has(self.client(Side::West, PHOTOS), &name, &body).await).await;
        name
    }

    pub(super) async fn wait_until_moved(&self, name: &Name) {
        let has_moved = async || {
            let answer = self.client(Side::East, name.bucket).get(0, name.bucket, &name.key).await;
            answer.is_ok_and(|answer| answer.header("x-amz-storage-class") == Some(TIER_CLASS))
        };
        wait_until("an object moves to the tier", has_moved).await;
        assert!(!self.tier.names().is_empty(), "the tier has the bytes");
    }
}
