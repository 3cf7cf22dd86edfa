//! Checks that Cairn has destroyed nothing in doubt. The oracle reads objects and tries keys as a client does, and
//! compares the answers with its own model. It believes no status and no report.

use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::sim::log;

use super::objects::{MIGRATED, Name, PHOTOS};
use super::stage::{Side, Stage};
use super::{now, sleep};
use crate::checks::assert_kept;
use crate::client::S3Client;

/// An object that cannot be read for this long is gone. Nothing is down while the oracle reads.
const READ_PATIENCE: Duration = Duration::from_secs(20);

/// Pause between two attempts to read an object, and between two tries of a revoked key.
const LOOK_PAUSE: Duration = Duration::from_secs(1);

impl Stage {
    /// Checks that some place has each object that no client has deleted and no rule names.
    pub(super) async fn check_objects(&self) {
        let is_somewhere = async |name: &Name, body: &Bytes| {
            (name.bucket == MIGRATED && self.source.body_of(&name.key).as_ref() == Some(body))
                || has(self.client(Side::East, name.bucket), name, body).await
                || (name.bucket == PHOTOS && has(self.client(Side::West, name.bucket), name, body).await)
        };
        assert_kept("doubt", self.find_each("gone from every place", is_somewhere).await);
    }

    /// Checks that east alone serves these objects. That must hold once all doubts have ended.
    pub(super) async fn check_objects_in_east(&self) {
        let is_in_east = async |name: &Name, body: &Bytes| has(self.client(Side::East, name.bucket), name, body).await;
        assert_kept("D1", self.find_each("gone from east", is_in_east).await);
    }

    async fn find_each(&self, symptom: &str, is_there: impl AsyncFn(&Name, &Bytes) -> bool) -> Result<(), String> {
        let promised = |name: &Name| self.objects.borrow().promised(name, now());
        let mut missing = self.objects.borrow().names();
        missing.retain(|name| promised(name).is_some());
        log(format!("oracle: looks for {} objects", missing.len()));
        assert!(missing.len() >= 5, "the oracle has objects to look for");
        let give_up = now() + READ_PATIENCE;
        loop {
            for name in std::mem::take(&mut missing) {
                let Some(body) = promised(&name) else { continue };
                if !is_there(&name, &body).await && promised(&name).is_some() {
                    missing.push(name);
                }
            }
            if missing.is_empty() {
                return Ok(());
            }
            if now() >= give_up {
                let names: Vec<_> = missing.iter().map(|name| format!("{}/{}", name.bucket, name.key)).collect();
                return Err(format!("{symptom}: {}", names.join(", ")));
            }
            sleep(LOOK_PAUSE).await;
        }
    }

    /// Checks for ever that each region which has refused the revoked key goes on refusing it.
    pub(super) async fn watch_revoked_key(&self) {
        loop {
            let sides = self.refusing.borrow().clone();
            for side in sides {
                let works = self.takes_worker_key(side).await == Some(true) && self.refusing.borrow().contains(&side);
                assert_kept(
                    "doubt",
                    if works { Err(format!("a revoked key works again in {side:?}")) } else { Ok(()) },
                );
            }
            sleep(LOOK_PAUSE).await;
        }
    }

    /// Returns whether a region takes the key that the operator revokes, or `None` if the region does not say.
    pub(super) async fn takes_worker_key(&self, side: Side) -> Option<bool> {
        let answer = self.worker.at(side).get(0, PHOTOS, "absent").await.ok()?;
        match answer.code()?.as_str() {
            "NoSuchKey" => Some(true),
            "InvalidAccessKeyId" => Some(false),
            _ => None,
        }
    }
}

pub(super) async fn has(client: &S3Client, name: &Name, body: &Bytes) -> bool {
    match client.get(0, name.bucket, &name.key).await {
        Ok(answer) if answer.is_success() => {
            assert!(answer.body == body, "D6 is broken: {name:?} has other bytes");
            true
        }
        Ok(_) | Err(_) => false,
    }
}
