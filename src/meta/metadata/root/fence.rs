//! Fences sessions that were not renewed in time. First removes them from the root shard's list of open sessions, then
//! makes every data shard (every shard other than the root) refuse them.

use std::collections::BTreeMap;

use cairn_catalog::command::{Fence, FenceSessions};
use cairn_catalog::query::OpenSessions;
use cairn_runtime::Instant;
use cairn_types::{SessionId, ShardId};

use super::leases::open_sessions;
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::node::Node;

/// The horizon that this leader has sent to each shard. The horizon is a session id. A shard fences every session with
/// a lower id, unless the session is listed as live.
#[derive(Default)]
pub(super) struct Fencing {
    sent: BTreeMap<ShardId, SessionId>,
}

impl Fencing {
    /// Fences expired sessions in the root shard, and sends the root shard's horizon to each data shard that has not
    /// received this horizon yet.
    pub(super) async fn turn(&mut self, node: &Node, client: &MetadataClient, deadline: Instant) {
        if let Err(error) = self.try_turn(node, client, deadline).await {
            tracing::warn!(%error, "cannot end (fence) expired sessions; the next check tries again");
        }
    }

    async fn try_turn(&mut self, node: &Node, client: &MetadataClient, deadline: Instant) -> Result<(), MetadataError> {
        let Some(root) = node.led_root() else { return Ok(()) };
        let unavailable = |_| MetadataError::Unavailable { shard: ShardId::ROOT };
        let mut open = open_sessions(&root, deadline).await.map_err(unavailable)?;
        let expired = node.leases().expired(&open, node.context().clock.now());
        if !expired.is_empty() {
            tracing::warn!(
                sessions = expired.len(),
                "ending (fencing) expired sessions: their processes have stopped or cannot reach the metadata nodes"
            );
            let command = FenceSessions { sessions: expired, ..FenceSessions::default() };
            client.submit(Route::ROOT, command, deadline).await?;
            open = open_sessions(&root, deadline).await.map_err(unavailable)?;
        }
        self.send_horizon(client, &open, deadline).await
    }

    async fn send_horizon(
        &mut self,
        client: &MetadataClient,
        open: &OpenSessions,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        if open.horizon == SessionId::default() {
            return Ok(());
        }
        let map = client.shard_map(deadline).await?;
        let behind: Vec<ShardId> =
            map.shards.iter().map(|shard| shard.id).filter(|id| self.is_behind(*id, open)).collect();
        // All fences are sent at once, so that a shard without a leader does not hold up the others.
        let fences = behind.into_iter().map(|shard| {
            let live = open.sessions.iter().map(|session| session.session.0).collect();
            let command = Fence { horizon: open.horizon, live, ..Fence::default() };
            async move { client.submit(Route::Shard(shard), command, deadline).await.map(|()| shard) }
        });
        let results = futures::future::join_all(fences).await;
        self.sent.extend(results.iter().flatten().map(|shard| (*shard, open.horizon)));
        results.into_iter().try_for_each(|result| result.map(drop))
    }

    fn is_behind(&self, shard: ShardId, open: &OpenSessions) -> bool {
        self.sent.get(&shard).is_none_or(|sent| *sent < open.horizon)
    }
}
