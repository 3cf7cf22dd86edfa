//! Client of the catalog (the metadata of all shards). It finds the member that leads a shard, and repeats a call until
//! a member answers.
//!
//! # Invariants
//! A command keeps its request number in every attempt, so the shard applies it at most once (E1 in
//! docs/internals/invariants.md). The *shard map* assigns each key to a shard. When a shard answers that a key belongs
//! to another shard, the client fetches this map again (E4).
//!
//! # Limits
//! A query ends at its deadline. A command can outlast its deadline while its shard is alive and waits for disks, up to
//! [`DURABLE_WAIT_MAX`](cairn_runtime::limits::DURABLE_WAIT_MAX) in all.
//!
//! # Cancel safety
//! Dropping a call loses its answer; the command may still take effect.

mod attempts;
mod backup;
mod clock;
mod counts;
mod feeds;
mod leaders;
mod regions;
mod slow_leader;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody, KeyScope, TypedCommand};
use cairn_catalog::query::{Answer, GetCluster, GetMaps, MapsFound, Query, TypedQuery};
use cairn_catalog::reply::{Refusal, Reply, ReplyValue};
use cairn_catalog::rows::ClusterRow;
use cairn_placement::{ClusterMap, ShardMap};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant, boxed};
use cairn_types::record::Record;
use cairn_types::{BucketId, Epoch, Label, LogIndex, NodeId, ShardId};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use self::attempts::Attempts;
pub use self::backup::{BackupHeader, BackupPiece, BackupSource};
pub use self::clock::ClockDoubt;
use self::leaders::Leaders;
use self::slow_leader::LeaderChecks;
use crate::error::MetadataError;
use crate::permit::RecentDoubts;
use crate::service::{
    Answered, Directory, Health, MetadataService, NodeStatus, RenewAnswer, RenewCall, ReportAnswer, ReportCall,
    ServiceError,
};

/// A client of the catalog. It is cheap to clone, and all clones share what they learn about leaders and maps.
#[derive(Clone)]
pub struct MetadataClient(Arc<State>);

struct State {
    context: Context,
    directory: Directory,
    leaders: Leaders,
    leader_checks: LeaderChecks,
    map: Mutex<Option<Arc<ShardMap>>>,
    doubts: RecentDoubts,
}

/// Address of a call: a shard, or a key whose shard is looked up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Route<'a> {
    /// The shard that holds this key. The bytes need not be a valid key: they may be a listing prefix, for example.
    Key(BucketId, &'a [u8]),
    Shard(ShardId),
}

impl<'a> Route<'a> {
    pub const ROOT: Self = Self::Shard(ShardId::ROOT);

    /// Returns the route to the key of `scope`.
    pub fn of_scope(scope: &'a KeyScope) -> Self {
        Self::Key(scope.bucket, scope.key.as_bytes())
    }

    /// Returns the route to the shard that holds the row of a run. `label` names the run's bucket and object key.
    pub fn of_label(label: &'a Label) -> Self {
        Self::Key(label.bucket, label.key.as_bytes())
    }
}

/// The answer to a query, and the log index at which it was true.
#[derive(Debug)]
pub struct AnswerAt<A> {
    pub answer: A,
    /// The last command that the answer takes into account.
    pub at: LogIndex,
}

/// The answer of a member, and what is known about the earlier attempts of the call.
struct CallOutcome<T> {
    value: T,
    /// Whether an earlier attempt got no answer, and so might have taken effect.
    may_have_happened: bool,
}

impl MetadataClient {
    /// Creates a client that asks the nodes of `directory`.
    pub fn new(context: Context, directory: Directory) -> Self {
        Self(Arc::new(State {
            context,
            directory,
            leaders: Leaders::default(),
            leader_checks: LeaderChecks::default(),
            map: Mutex::default(),
            doubts: RecentDoubts::default(),
        }))
    }

    pub(crate) fn recent_doubts(&self) -> &RecentDoubts {
        &self.0.doubts
    }

    pub fn directory(&self) -> &Directory {
        &self.0.directory
    }

    /// Returns whether this client has been unable to find a leader of the root shard for longer than an election
    /// takes. This function makes no call itself.
    pub fn is_root_leaderless(&self) -> bool {
        self.0.leaders.is_leaderless(ShardId::ROOT)
    }

    /// Sends a query to the shard at `route`. A refusal is an error.
    pub async fn query<Q: TypedQuery>(
        &self,
        route: Route<'_>,
        query: Q,
        deadline: Instant,
    ) -> Result<Q::Answer, MetadataError> {
        Ok(self.query_at(route, query, deadline).await?.answer)
    }

    /// Like [`MetadataClient::query`], but also returns the index of the last command that the answer takes into
    /// account.
    pub async fn query_at<Q: TypedQuery>(
        &self,
        route: Route<'_>,
        query: Q,
        deadline: Instant,
    ) -> Result<AnswerAt<Q::Answer>, MetadataError> {
        let (shard, Answered { answer, at, .. }) =
            self.send_query(route, Arc::new(query.into_query()), deadline).await?;
        Ok(AnswerAt { answer: unpack_answer::<Q>(shard, answer)?, at })
    }

    /// Returns the shard that answered, and its answer.
    fn send_query<'a>(
        &'a self,
        route: Route<'a>,
        query: Arc<Query>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(ShardId, Answered), MetadataError>> {
        Box::pin(async move {
            let mut shard = self.shard_of(route, deadline).await?;
            loop {
                let answered = self.ask(shard, &query, deadline).await?;
                let Answer::Refused(refusal) = answered.answer else { return Ok((shard, answered)) };
                shard = self.reroute(route, shard, refusal, deadline).await?;
            }
        })
    }

    /// Proposes a command without a session. A retry can then apply the command again, so use this only for commands
    /// that are safe to repeat. A refusal is an error.
    pub async fn submit<C: TypedCommand>(
        &self,
        route: Route<'_>,
        command: C,
        deadline: Instant,
    ) -> Result<C::Reply, MetadataError> {
        let (shard, reply) = self.send_command(route, command.into_body(), deadline).await?;
        unpack_reply(shard, reply)
    }

    /// Returns the shard that replied, and its reply.
    fn send_command<'a>(
        &'a self,
        route: Route<'a>,
        body: CommandBody,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(ShardId, Reply), MetadataError>> {
        Box::pin(async move {
            let command = Arc::new(Command { body, ..Command::default() });
            let mut shard = self.shard_of(route, deadline).await?;
            loop {
                match self.submit_to(shard, Arc::clone(&command), deadline).await {
                    Err(MetadataError::Refused(refusal)) => {
                        shard = self.reroute(route, shard, refusal, deadline).await?;
                    }
                    result => return Ok((shard, result?)),
                }
            }
        })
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
        let attempts = Attempts::of_command(shard, self.0.context.clock.now(), deadline);
        let outcome = self.call_with(attempts, propose).await?;
        match outcome.value {
            Reply::Refused(Refusal::Fenced) if outcome.may_have_happened => Err(MetadataError::Unknown { shard }),
            Reply::Refused(refusal) => Err(MetadataError::Refused(refusal)),
            reply => Ok(reply),
        }
    }

    /// Renews a session, so that it is not fenced.
    pub(crate) async fn renew(&self, call: RenewCall, deadline: Instant) -> Result<RenewAnswer, MetadataError> {
        let renew = |service: Arc<dyn MetadataService>, until| {
            let call = call.clone();
            async move { service.renew(call, until).await }
        };
        let answer = self.call(ShardId::ROOT, deadline, renew).await.map_err(nothing_happened)?;
        Ok(answer.value)
    }

    /// Finds the oldest unfinished read in each shard, among all sessions. Returns the log index at which that read
    /// began. Data that became garbage at or after this index must not be deleted yet, because that read might still
    /// need it.
    #[boxed]
    pub async fn oldest_reads(&self, deadline: Instant) -> Result<BTreeMap<ShardId, LogIndex>, MetadataError> {
        let ask = |service: Arc<dyn MetadataService>, until| async move { service.oldest_reads(until).await };
        self.call(ShardId::ROOT, deadline, ask).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Sends a storage node's report to the leader of the root shard, and returns the work assigned to the node. Lists
    /// in the report that exceed their limits are truncated.
    #[boxed]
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
    #[boxed]
    pub async fn health(&self, deadline: Instant) -> Result<Health, MetadataError> {
        let ask = |service: Arc<dyn MetadataService>, until| async move { service.health(until).await };
        self.call(ShardId::ROOT, deadline, ask).await.map(|outcome| outcome.value).map_err(nothing_happened)
    }

    /// Returns the status of every node in the directory, or the reason why a node does not answer.
    #[boxed]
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
        Ok(self.query(Route::ROOT, GetCluster, deadline).await?.cluster)
    }

    /// Returns whether the cluster was restored or recovered, and an administrator has not yet confirmed the result.
    /// Until then the cluster must delete nothing.
    pub async fn has_unfinished_restore(&self, deadline: Instant) -> Result<bool, MetadataError> {
        Ok(self.cluster_row(deadline).await?.is_some_and(|row| row.unfinished_restore().is_some()))
    }

    /// Returns the cached shard map. Fetches the map from the root shard only if none is cached.
    pub async fn shard_map(&self, deadline: Instant) -> Result<Arc<ShardMap>, MetadataError> {
        let known = self.0.map.lock().clone();
        match known {
            Some(map) => Ok(map),
            None => self.refresh_shard_map(deadline).await,
        }
    }

    /// Fetches the shard map from the root shard, and updates the cache.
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
    #[boxed]
    pub async fn maps(&self, deadline: Instant) -> Result<MapsFound, MetadataError> {
        // This calls `ask` directly, because `query` may itself need the shard map.
        let answered = self.ask(ShardId::ROOT, &Arc::new(GetMaps.into_query()), deadline).await?;
        unpack_answer::<GetMaps>(ShardId::ROOT, answered.answer)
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
        if !matches!((&refusal, route), (Refusal::WrongShard, Route::Key(..))) {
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
    fn call<T, F>(
        &self,
        shard: ShardId,
        deadline: Instant,
        call: impl Fn(Arc<dyn MetadataService>, Instant) -> F,
    ) -> impl Future<Output = Result<CallOutcome<T>, MetadataError>>
    where
        F: Future<Output = Result<T, ServiceError>>,
    {
        self.call_with(Attempts::new(shard, self.0.context.clock.now(), deadline), call)
    }

    async fn call_with<T, F>(
        &self,
        mut attempts: Attempts,
        call: impl Fn(Arc<dyn MetadataService>, Instant) -> F,
    ) -> Result<CallOutcome<T>, MetadataError>
    where
        F: Future<Output = Result<T, ServiceError>>,
    {
        let State { context, leaders, directory, .. } = &*self.0;
        let shard = attempts.shard();
        loop {
            let asked = context.clock.now();
            let node = leaders.next(shard, || self.candidates(shard));
            let result = match node.and_then(|node| Some((node, directory.get(node)?))) {
                None => Err(ServiceError::Unreachable),
                Some((node, service)) => {
                    let until = attempts.attempt_deadline(asked, leaders.search_end(shard, &attempts));
                    let answer = pin!(call(service, attempts.deadline_max()));
                    let give_up = async {
                        context.clock.sleep(until.saturating_duration_since(asked) / 2).await;
                        self.outwait(node, &mut attempts, until).await;
                    };
                    match select(answer, give_up).await {
                        Either::Left(answer) => answer,
                        Either::Right(()) => Err(ServiceError::Unknown),
                    }
                }
            };
            match result {
                Ok(value) => {
                    leaders.found(shard, node);
                    return Ok(CallOutcome { value, may_have_happened: attempts.may_have_happened() });
                }
                Err(error) => {
                    // A slow leader was not lost before its last sign of life.
                    leaders.failed(
                        shard,
                        node,
                        &error,
                        attempts.last_slow_sign().map_or(asked, |sign| sign.max(asked)),
                    );
                    let search_end = leaders.search_end(shard, &attempts);
                    let pause = attempts.failed(error, context.clock.now(), search_end, &context.entropy)?;
                    context.clock.sleep(pause).await;
                }
            }
        }
    }

    /// Returns the nodes that might be the leader of `shard`. Its members according to the shard map come first. All
    /// other nodes follow, because a member may have moved after the map was read.
    fn candidates(&self, shard: ShardId) -> Vec<NodeId> {
        let known = self.0.map.lock().clone();
        let members = known.as_ref().and_then(|map| map.members(shard)).unwrap_or_default();
        let mut nodes = self.0.directory.nodes();
        nodes.sort_by_key(|node| !members.contains(node));
        nodes
    }
}

fn unpack_answer<Q: TypedQuery>(shard: ShardId, answer: Answer) -> Result<Q::Answer, MetadataError> {
    match answer {
        Answer::Refused(refusal) => Err(MetadataError::Refused(refusal)),
        answer => Q::unpack(answer).ok_or(MetadataError::UnexpectedAnswer { shard }),
    }
}

pub(crate) fn unpack_reply<R: ReplyValue>(shard: ShardId, reply: Reply) -> Result<R, MetadataError> {
    R::unpack(reply).ok_or(MetadataError::UnexpectedAnswer { shard })
}

/// Turns `Unknown` into `Unavailable`. Used for calls that change nothing, where it does not matter whether the call
/// was executed.
pub(crate) fn nothing_happened(error: MetadataError) -> MetadataError {
    match error {
        MetadataError::Unknown { shard } => MetadataError::Unavailable { shard },
        other => other,
    }
}
