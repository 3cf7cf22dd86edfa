//! The clients of the paired bucket. They write to the region that the operator has sent them to.

use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::Context;
use cairn_runtime::sim::{Random, log};

use super::oracle::{Version, Written};
use super::region::Region;
use super::{BUCKET, Stage};
use crate::client::{Answer, NoAnswer};

const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Longest pause between two requests, in milliseconds. The replication catches up in some of these pauses.
const PAUSE_MAX_MS: u64 = 3_000;

/// Longest pause within a multipart upload, in milliseconds. The operator takes whole steps meanwhile.
const UPLOAD_PAUSE_MAX_MS: u64 = 8_000;

pub(super) struct Client<'a> {
    pub(super) stage: &'a Stage,
    pub(super) random: Random,
}

impl Client<'_> {
    pub(super) async fn work_for_ever(mut self) {
        loop {
            self.pause(PAUSE_MAX_MS).await;
            let (region, key) = (self.stage.writer(), KEYS[self.random.index(KEYS.len())]);
            match self.random.below(10) {
                0..=3 => self.put(&region, key).await,
                4 => drop(self.upload_slowly(&region, key).await),
                5 | 6 => self.note(&region, key, region.s3.delete(0, BUCKET, key).await, None),
                7 | 8 => self.remove(&region).await,
                _ => self.rename(&region, key).await,
            }
        }
    }

    pub(super) async fn put(&mut self, region: &Region, key: &str) {
        let body = self.body();
        self.note(region, key, region.s3.put(0, BUCKET, key, body.clone()).await, Some(body));
    }

    async fn upload_slowly(&mut self, region: &Region, key: &str) -> Option<()> {
        let (body, id) = (self.body(), region.s3.create_upload(0, BUCKET, key).await.ok()?.text("UploadId")?);
        let etag = region.s3.upload_part(0, (BUCKET, key, &id), 1, body.clone()).await.ok()?.etag()?;
        self.pause(UPLOAD_PAUSE_MAX_MS).await;
        self.note(region, key, region.s3.complete_upload(0, (BUCKET, key, &id), &[etag]).await, Some(body));
        Some(())
    }

    /// Removes a version or a delete marker by its id.
    async fn remove(&mut self, region: &Region) {
        let Some((version, written)) = self.take_version() else { return };
        let answer = region.s3.delete_version(0, BUCKET, (&version.key, &version.id)).await;
        let must_travel = written.body.is_none() || self.stage.replicates_deletes;
        if answer.is_ok_and(|answer| answer.is_success()) && must_travel {
            log(format!("{} has removed {version:?}", region.name()));
            self.stage.ledger.lock().removed.insert(version, Context::current().clock.now());
        }
    }

    fn take_version(&mut self) -> Option<(Version, Written)> {
        let mut ledger = self.stage.ledger.lock();
        let version = ledger.kept.keys().nth(self.random.index(ledger.kept.len().max(1)))?.clone();
        ledger.unwanted.insert(version.clone());
        ledger.kept.remove_entry(&version)
    }

    /// Writes a version under a key of its own, and renames it to `key`. The ledger keeps neither version, so only
    /// the comparison of the current versions judges the result.
    async fn rename(&mut self, region: &Region, key: &str) {
        let from = format!("draft-{}", self.random.u64());
        let _ = region.s3.put(0, BUCKET, &from, self.body()).await;
        self.pause(PAUSE_MAX_MS).await;
        let answer = self.stage.writer().s3.rename(0, BUCKET, (&from, key)).await;
        if answer.is_ok_and(|answer| answer.is_success()) {
            self.stage.ledger.lock().renamed.insert(from);
        }
    }

    /// Adds a new version to the ledger, if its write was acknowledged.
    fn note(&self, region: &Region, key: &str, answer: Result<Answer, NoAnswer>, body: Option<Bytes>) {
        let Some(answer) = answer.ok().filter(Answer::is_success) else { return };
        let id = answer.header("x-amz-version-id").expect("the bucket has versioning").to_owned();
        let version = Version { key: key.to_owned(), id };
        log(format!("{} has written {version:?}", region.name()));
        self.stage.ledger.lock().kept.insert(version, Written { body, acknowledged: Context::current().clock.now() });
    }

    /// Returns a body that is stored inline, or one that is stored in fragments.
    fn body(&mut self) -> Bytes {
        let mut body = vec![0; [100, 30_000][self.random.index(2)]];
        self.random.fill(&mut body);
        body.into()
    }

    async fn pause(&mut self, longest_ms: u64) {
        Context::current().clock.sleep(Duration::from_millis(self.random.below(longest_ms))).await;
    }
}
