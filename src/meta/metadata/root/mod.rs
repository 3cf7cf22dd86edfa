//! Additional duties of the root shard's leader: it tracks the *lease* of each session (the time left until the session
//! must be renewed), fences expired sessions in every shard, completes abandoned bucket deletions, and keeps the wanted
//! members in every shard. It also keeps the reports of storage nodes for the healer.
//!
//! # Invariants
//! Leases only decide when to fence. Safety comes from the shards, which refuse the work of fenced sessions. A new
//! leader gives every session a full lease before it fences any.
//!
//! # Crash
//! The next leader begins again from the stored rows. Repeating any of these commands does no harm.

mod deletions;
mod fence;
mod health;
mod leases;
mod members;
mod plan;
#[cfg(test)]
mod plan_tests;
mod shape;

use std::sync::Arc;

use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};

use self::deletions::BucketDeletions;
use self::fence::Fencing;
pub use self::health::{HealthBoard, ReceivedReport, Reports};
pub(crate) use self::leases::Leases;
pub(crate) use self::members::{of_host, run_members, set_shard_map};
pub use self::plan::{VoterCount, VoterLack};
pub use self::shape::{
    MetadataCopies, ShapeFacts, ShapeReader, ShardShape, members_for_disks, room_for_member, wanted_shape,
};
use crate::client::MetadataClient;
use crate::limits::{BACKGROUND_TIMEOUT, DELETION_CHECK_INTERVAL, LEASE_CHECK_INTERVAL};
use crate::node::Node;

/// Runs on every node until shutdown, but is active only on the leader of the root shard.
pub(crate) async fn run(node: Arc<Node>) {
    let context = node.context().clone();
    let client = MetadataClient::new(context.clone(), node.directory().clone());
    let mut duties =
        Duties { node, client, fencing: Fencing::default(), deletions: BucketDeletions::default(), next_check: None };
    loop {
        let pause = context.clock.sleep_about(LEASE_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        duties.turn().await;
    }
}

struct Duties {
    node: Arc<Node>,
    client: MetadataClient,
    fencing: Fencing,
    deletions: BucketDeletions,
    /// Time of the next check for abandoned deletions; `None` while another node leads.
    next_check: Option<Instant>,
}

impl Duties {
    async fn turn(&mut self) {
        let clock = self.node.context().clock.clone();
        let deadline = clock.now() + BACKGROUND_TIMEOUT;
        let Some(root) = self.node.led_root() else {
            self.node.leases().end();
            self.fencing = Fencing::default();
            self.deletions = BucketDeletions::default();
            self.next_check = None;
            return;
        };
        if !self.node.leases().begin(&root, &clock, deadline).await {
            return;
        }
        self.fencing.turn(&self.node, &self.client, deadline).await;
        let now = clock.now();
        if self.next_check.is_none_or(|next| now >= next) {
            self.next_check = Some(now + DELETION_CHECK_INTERVAL);
            self.deletions.turn(&self.client, deadline + BACKGROUND_TIMEOUT).await;
        }
    }
}
