//! The server's side of `cairn admin heal verify`.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cairn_repair::CheckPosition;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};
use crate::limits::{READ_STEP_MAX, VERIFY_WAIT_MAX};

/// Compares all blobs with the fragments on the disks.
#[derive(Serialize, Deserialize, Default)]
#[serde(default)]
pub struct Verify {
    /// Whether the disks read all data. Each request then does one step, from the position below.
    pub read: bool,
    pub shards_done: usize,
    /// Position within the next shard, in Base64.
    pub after: String,
}

/// The redundancy of blobs, computed from the fragments that the disks really hold.
#[derive(Serialize, Deserialize)]
pub struct Verified {
    pub blobs: u64,
    pub unreadable: u64,
    pub can_lose: BTreeMap<u8, u64>,
    pub disks_down: u64,
    /// Number of lost fragments that could not be recorded in the metadata.
    #[serde(default)]
    pub unrecorded: u64,
    /// Number of versions whose bytes are on tiers. This check does not cover them.
    #[serde(default)]
    pub on_tiers: u64,
    /// Whether the data was read. Release 0.1.0 ignores the request to do so.
    #[serde(default)]
    pub read: bool,
    /// The request for the next step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<Verify>,
}

impl Procedure for Verify {
    type Answer = Verified;

    /// An empty body asks for the defaults.
    fn parse(body: &[u8]) -> serde_json::Result<Self> {
        if body.is_empty() { Ok(Self::default()) } else { serde_json::from_slice(body) }
    }

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<Verified, ProcedureError> {
        let ProcessParts { context, client, collector, model, .. } = parts;
        let deadline = context.clock.now() + if self.read { READ_STEP_MAX } else { VERIFY_WAIT_MAX };
        let mut on_tiers = 0;
        for tier in model.tier_store().all().await? {
            on_tiers += cairn_tiers::usage(client, &tier.row().name, deadline).await?.versions;
        }
        let (found, next) = if self.read {
            collector.verify_data(position(self.shards_done, &self.after)?, deadline).await?
        } else {
            (collector.verify_redundancy(deadline).await?, None)
        };
        Ok(Verified {
            blobs: found.blobs,
            unreadable: found.unreadable,
            can_lose: found.can_lose,
            disks_down: found.disks_down.len() as u64,
            unrecorded: found.unrecorded,
            on_tiers,
            read: self.read,
            next: next.map(|at| Self {
                read: true,
                shards_done: at.shards_done,
                after: BASE64_STANDARD.encode(at.after),
            }),
        })
    }
}

impl Verified {
    /// Adds the answer of the next step. `disks_down` becomes the highest number of any step.
    pub fn add(&mut self, step: Self) {
        self.blobs += step.blobs;
        self.unreadable += step.unreadable;
        step.can_lose.into_iter().for_each(|(spare, blobs)| *self.can_lose.entry(spare).or_default() += blobs);
        self.disks_down = self.disks_down.max(step.disks_down);
        self.unrecorded += step.unrecorded;
        self.read &= step.read;
        self.next = step.next;
    }
}

/// Decodes the position at which a step of a check begins.
pub(super) fn position(shards_done: usize, after: &str) -> Result<CheckPosition, ProcedureError> {
    let invalid = |error| ProcedureError::invalid(format!("the position is not valid: {error}"));
    Ok(CheckPosition { shards_done, after: BASE64_STANDARD.decode(after).map_err(invalid)?.into() })
}
