//! Client of the catalog: finds the member that leads a shard, and repeats a call until a member answers.
//!
//! # Invariants
//! E1: a command keeps its request number in every attempt, so the shard applies it at most once. E4: when a shard
//! answers that a key belongs to another shard, the client looks the shard map up again.
//!
//! # Cancel safety
//! Dropping a call loses its answer; the command may still take effect.

mod attempts;
mod backup;
mod counts;
mod feeds;
mod leaders;
mod regions;
mod route;

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody};
use cairn_catalog::query::{Answer, MapsFound, Query};
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::{ClusterRow, Nothing};
use cairn_placement::{ClusterMap, ShardMap};
use cairn_runtime::{Context, Instant};
use cairn_types::record::Record;
use cairn_types::{Epoch, LogIndex, NodeId, ShardId};
use parking_lot::Mutex;

use self::attempts::Attempts;
pub use self::backup::{BackupHeader, BackupPiece, BackupSource};
use self::leaders::Leaders;
pub use self::route::Route;
use crate::error::MetadataError;
use crate::service::{
    Answered, Directory, Health, MetadataService, NodeStatus, RenewCall, ReportAnswer, ReportCall, ServiceError,
};

/// A client of the catalog. It is cheap to clone, and all clones share what they learn about leaders and maps.
#[derive(Clone)]
pub struct MetadataClient(Arc<State>);

struct State {
    context: Context,
    directory: Directory,
    leaders: Leaders,
    map: Mutex<Option<Arc<ShardMap>>>,
}

/// The answer of a member, and what is known about the earlier attempts of the call.
struct CallOutcome<T> {
    value: T,
    /// Whether an earlier attempt without an answer may have taken effect.
    may_have_happened: bool,
}

impl MetadataClient {
    /// Creates a client that asks the nodes of `directory`.
    pub fn new(context: Context, directory: Directory) -> Self {
        Self(Arc::new(State { context, directory, leaders: Leaders::default(), map: Mutex::default() }))
    }

    pub fn directory(&self) -> &Directory {
        &self.0.directory
    }

    /// Returns whether this client's calls have found no leader of the root shard for longer than an election takes.
    /// Makes no call itself.
    pub fn is_root_leaderless(&self) -> bool {
        self.0.leaders.is_leaderless(ShardId::ROOT)
    }

    /// Sends a query to the shard at `route`. A refusal is an error.
    pub async fn query(&self, route: Route<'_>, query: Query, deadline: Instant) -> Result<Answer, MetadataError> {
        self.query_at(route, query, deadline).await.map(|answered| answered.answer)
    }

    /// Like [`MetadataClient::query`], but also returns the index of the last command that the answer takes into
    /// account.
    pub async fn query_at(&self, route: Route<'_>, query: Query, deadline: Instant) -> Result<Answered, MetadataError> {
        let query = Arc::new(query);
        let mut shard = self.shard_of(route, deadline).await?;
        loop {
            let answered = self.ask(shard, &query, deadline).await?;
            let Answer::Refused(refusal) = answered.answer else { return Ok(answered) };
            shard = self.reroute(route, shard, refusal, deadline).await?;
        }
    }

    /// Proposes a command without a session. Only for commands that may be applied any number of times. A refusal is an
    /// error.
    pub async fn submit(&self, route: Route<'_>, body: CommandBody, deadline: Instant) -> Result<Reply, MetadataError> {
        let command = Arc::new(Command { body, ..Command::default() });
        let mut shard = self.shard_of(route, deadline).await?;
        loop {
            match self.submit_to(shard, Arc::clone(&command), deadline).await {
                Err(MetadataError::Refused(refusal)) => {
                    shard = self.reroute(route, shard, refusal, deadline).await?;
                }
                result => return result,
            }
        }
    }

    /// Proposes a command to one shard, and retries until the shard replies.
    ///
    /// A shard normally answers a retry with its stored reply, but it forgets the replies of a fenced session. So if
    /// one attempt gets no answer and a retry finds the session fenced, the result is `MetadataError::Unknown`.
    pub(crate) async fn submit_to(
        &self,
        shard: ShardId,
        command: Arc<Command>,
        deadline: Instant,
    ) -> Result<Reply, MetadataError> {
        let propose = |service: Arc<dyn MetadataService>, until| {
            let command = Arc::clone(&command);
            async move { service.submit(shard, command, until).await }
        };
        let outcome = self.call(shard, deadline, propose).await?;
        match outcome.value {
            Reply::Refused(Refusal::Fenced(_)) if outcome.may_have_happened => Err(MetadataError::Unknown { shard }),
            Reply::Refused(refusal) => Err(MetadataError::Refused(refusal)),
            reply => Ok(reply),
        }
    }

    /// Renews a session's lease; returns `false` if the session is over.
    pub(crate) async fn renew(&self, call: RenewCall, deadline: Instant) -> Result<bool, MetadataError> {
        let renew = |service: Arc<dyn MetadataService>, until| {
            let call = call.clone();
            async move { service.renew(call, until).await }
        };
        let answer = self.call(ShardId::ROOT, deadline, renew).await.map_err(nothing_happened)?;
        Ok(answer.value.is_open)
    }

    /// Returns, for each shard, the log index of the oldest read that any session has open. Garbage created at or after
    /// this index must not be collected yet.
    pub async fn oldest_reads(&self, deadline: Instant) -> Result<BTreeMap<ShardId, LogIndex>, MetadataError> {
        let ask = |service: Arc<dyn MetadataService>, until| async move { service.oldest_reads(until).await };
        self.call(ShardId::ROOT, deadline, ask).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Sends a storage node's report to the leader of the root shard, and returns the work assigned to the node. Lists
    /// in the report that exceed their limits are truncated.
    pub async fn report(&self, mut call: ReportCall, deadline: Instant) -> Result<ReportAnswer, MetadataError> {
        call.shorten();
        let report = |service: Arc<dyn MetadataService>, until| {
            let call = call.clone();
            async move { service.report(call, until).await }
        };
        self.call(ShardId::ROOT, deadline, report).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Returns the healer's summary: how many blobs are at risk, the progress of rebuilds, and which resources the
    /// cluster lacks.
    pub async fn health(&self, deadline: Instant) -> Result<Health, MetadataError> {
        let ask = |service: Arc<dyn MetadataService>, until| async move { service.health(until).await };
        self.call(ShardId::ROOT, deadline, ask).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Returns the status of every node in the directory, or the reason why a node does not answer.
    pub async fn status(&self, deadline: Instant) -> Vec<(NodeId, Result<NodeStatus, ServiceError>)> {
        let ask = async |node| {
            let Some(service) = self.0.directory.get(node) else { return (node, Err(ServiceError::Unreachable)) };
            let status = self.0.context.clock.until(deadline, service.status(deadline)).await;
            (node, status.unwrap_or(Err(ServiceError::Unreachable)))
        };
        futures::future::join_all(self.0.directory.nodes().into_iter().map(ask)).await
    }

    /// Returns the row of the cluster; `None` before the cluster is created.
    pub async fn cluster_row(&self, deadline: Instant) -> Result<Option<ClusterRow>, MetadataError> {
        match self.query(Route::ROOT, Query::Cluster(Nothing::default()), deadline).await? {
            Answer::Cluster(state) => Ok(state.cluster),
            _ => Err(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }),
        }
    }

    /// Returns whether the cluster was restored from a backup and an administrator has not yet confirmed the restore.
    /// Until then the cluster must delete nothing.
    pub async fn has_unfinished_restore(&self, deadline: Instant) -> Result<bool, MetadataError> {
        Ok(self.cluster_row(deadline).await?.is_some_and(|row| row.unfinished_restore().is_some()))
    }

    /// Returns the shard map; looks it up only if it is not known yet.
    pub async fn shard_map(&self, deadline: Instant) -> Result<Arc<ShardMap>, MetadataError> {
        let known = self.0.map.lock().clone();
        match known {
            Some(map) => Ok(map),
            None => self.refresh_shard_map(deadline).await,
        }
    }

    /// Looks the shard map up, even if one is known.
    pub async fn refresh_shard_map(&self, deadline: Instant) -> Result<Arc<ShardMap>, MetadataError> {
        let found = self.maps(deadline).await?;
        let row = found.shards.ok_or(MetadataError::Unavailable { shard: ShardId::ROOT })?;
        let map = ShardMap::decode(row.document).map_err(|_| MetadataError::Corrupt { shard: ShardId::ROOT })?;
        let mut known = self.0.map.lock();
        if known.as_ref().is_none_or(|known| known.epoch <= map.epoch) {
            *known = Some(Arc::new(map));
        }
        Ok(Arc::clone(known.as_ref().expect("the map was set above or is newer")))
    }

    /// Returns the map of placement groups and its epoch; `None` before there is one.
    pub async fn cluster_map(&self, deadline: Instant) -> Result<Option<(Epoch, ClusterMap)>, MetadataError> {
        let Some(row) = self.maps(deadline).await?.groups else { return Ok(None) };
        let map = ClusterMap::decode(row.document).map_err(|_| MetadataError::Corrupt { shard: ShardId::ROOT })?;
        Ok(Some((row.epoch, map)))
    }

    /// Returns the shard map and the map of placement groups from the root shard.
    pub async fn maps(&self, deadline: Instant) -> Result<MapsFound, MetadataError> {
        let query = Arc::new(Query::Maps(Nothing::default()));
        match self.ask(ShardId::ROOT, &query, deadline).await?.answer {
            Answer::Maps(found) => Ok(found),
            Answer::Refused(refusal) => Err(MetadataError::Refused(refusal)),
            _ => Err(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }),
        }
    }

    pub async fn shard_of(&self, route: Route<'_>, deadline: Instant) -> Result<ShardId, MetadataError> {
        match route {
            Route::Shard(shard) => Ok(shard),
            Route::Key(bucket, key) => {
                let map = self.shard_map(deadline).await?;
                let shard = map.shard_for(bucket, key).ok_or(MetadataError::Corrupt { shard: ShardId::ROOT })?;
                Ok(shard.id)
            }
        }
    }

    /// Decides where to send a call after `shard` refused it. If the key belongs to another shard according to the
    /// newest map, returns that shard; otherwise returns the refusal as an error.
    pub(crate) async fn reroute(
        &self,
        route: Route<'_>,
        shard: ShardId,
        refusal: Refusal,
        deadline: Instant,
    ) -> Result<ShardId, MetadataError> {
        if !matches!((&refusal, route), (Refusal::WrongShard(_), Route::Key(..))) {
            return Err(MetadataError::Refused(refusal));
        }
        self.refresh_shard_map(deadline).await?;
        let other = self.shard_of(route, deadline).await?;
        if other == shard { Err(MetadataError::Refused(refusal)) } else { Ok(other) }
    }

    pub fn context(&self) -> &Context {
        &self.0.context
    }

    /// Sends a query to `shard` and returns the answer, even if it is a refusal.
    async fn ask(&self, shard: ShardId, query: &Arc<Query>, deadline: Instant) -> Result<Answered, MetadataError> {
        let ask = |service: Arc<dyn MetadataService>, until| {
            let query = Arc::clone(query);
            async move { service.query(shard, query, until).await }
        };
        self.call(shard, deadline, ask).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Calls members of `shard` until one of them answers. Gives up at the deadline, or earlier if a leader was lost
    /// and no new one is found in time.
    async fn call<T, F>(
        &self,
        shard: ShardId,
        deadline: Instant,
        call: impl Fn(Arc<dyn MetadataService>, Instant) -> F,
    ) -> Result<CallOutcome<T>, MetadataError>
    where
        F: Future<Output = Result<T, ServiceError>>,
    {
        let State { context, leaders, directory, .. } = &*self.0;
        let mut attempts = Attempts::new(shard, context.clock.now(), deadline);
        loop {
            let asked = context.clock.now();
            let node = leaders.next(shard, || self.candidates(shard));
            let result = match node.and_then(|node| directory.get(node)) {
                None => Err(ServiceError::Unreachable),
                Some(service) => {
                    let until = attempts.attempt_deadline(asked, leaders.search_end(shard, &attempts));
                    let answer = context.clock.until(until, call(service, until)).await;
                    answer.unwrap_or(Err(ServiceError::Unknown))
                }
            };
            match result {
                Ok(value) => {
                    leaders.found(shard, node);
                    return Ok(CallOutcome { value, may_have_happened: attempts.may_have_happened() });
                }
                Err(error) => {
                    leaders.failed(shard, node, &error, asked);
                    let search_end = leaders.search_end(shard, &attempts);
                    let pause = attempts.failed(error, context.clock.now(), search_end, &context.entropy)?;
                    context.clock.sleep(pause).await;
                }
            }
        }
    }

    /// Returns the nodes that may lead `shard`. Its members according to the shard map come first. All other nodes
    /// follow, because a member may have moved since the map was read.
    fn candidates(&self, shard: ShardId) -> Vec<NodeId> {
        let known = self.0.map.lock().clone();
        let members = known.as_ref().and_then(|map| map.members(shard)).unwrap_or_default();
        let mut nodes = self.0.directory.nodes();
        nodes.sort_by_key(|node| !members.contains(node));
        nodes
    }
}

/// Turns `Unknown` into `Unavailable`. Used for calls that change nothing, where it does not matter whether the call
/// was executed.
fn nothing_happened(error: MetadataError) -> MetadataError {
    match error {
        MetadataError::Unknown { shard } => MetadataError::Unavailable { shard },
        other => other,
    }
}
