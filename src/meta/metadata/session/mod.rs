//! The session of a writer: numbers its commands and blobs, and renews itself regularly. If the session is fenced,
//! opens the next one.
//!
//! # Invariants
//! A request number is given out once per session and shard, and kept through retries (E1 in
//! docs/internals/invariants.md). A blob's sequence number is given out once (E3). A blob counts as in use until its
//! `BlobTicket` is dropped. The session tells each shard a blob floor and a list of exceptions: below the floor, only
//! the blobs in the list are still in use. Work of a fenced session fails with `SessionLost`; it never continues under
//! the next session.
//!
//! # Crash
//! A session that is no longer renewed is fenced. The garbage collector deletes every blob that the session stored but
//! did not publish.

mod election;
mod incarnation;
mod numbers;
mod reads;
mod tasks;

use std::sync::Arc;

use cairn_catalog::command::{CloseSession, Command, CommandBody, OpenSession, TypedCommand};
use cairn_catalog::format::Release;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_runtime::{Instant, OnExit, boxed};
use cairn_types::{LogIndex, NodeId, SessionId, ShardId};
use futures::future::BoxFuture;
use parking_lot::RwLock;
use tokio::sync::Notify;

pub use self::incarnation::BlobTicket;
use self::incarnation::Incarnation;
pub use self::reads::OpenRead;
use crate::client::{MetadataClient, Route, unpack_reply};
use crate::error::MetadataError;
use crate::quota::{self, Quotas};
use crate::rates::{RateDemand, RateShares};
use crate::service::{RenewAnswer, RenewCall};

/// Owner of a session.
#[derive(Clone, Debug)]
pub struct SessionOwner {
    pub node: NodeId,
    /// Human-readable purpose of the session, such as "gateway".
    pub purpose: String,
    pub release: Release,
}

impl SessionOwner {
    /// Describes a process of the current release.
    pub fn new(node: NodeId, purpose: &str) -> Self {
        Self { node, purpose: purpose.to_owned(), release: Release::Current }
    }
}

/// The session of a process that writes. If the session is fenced, a new one takes its place. The value is cheap to
/// clone, and all clones are the same session.
#[derive(Clone)]
pub struct WriterSession(Arc<State>);

pub(crate) struct State {
    client: MetadataClient,
    owner: SessionOwner,
    current: RwLock<Arc<Incarnation>>,
    /// Wakes the renewal task when a shard has refused the session as fenced.
    fenced: Notify,
    reads: Arc<reads::OpenReads>,
    quotas: Quotas,
    /// Held during a renewal, so that an older list of open reads cannot overtake a newer one.
    renewing: tokio::sync::Mutex<()>,
}

impl WriterSession {
    /// Opens a session, and spawns its background tasks in the client's context.
    #[boxed]
    pub async fn open(client: MetadataClient, owner: SessionOwner, deadline: Instant) -> Result<Self, MetadataError> {
        let session = register(&client, &owner, deadline).await?;
        let current = RwLock::new(Arc::new(Incarnation::new(session)));
        let reads = Arc::default();
        let state = Arc::new(State {
            client,
            owner,
            current,
            fenced: Notify::new(),
            reads,
            quotas: Quotas::default(),
            renewing: tokio::sync::Mutex::new(()),
        });
        let tasks = &state.client.context().tasks;
        tasks.spawn("session renewal", OnExit::Report, tasks::renew(Arc::clone(&state)));
        tasks.spawn("blob floors", OnExit::Report, tasks::raise_floors(Arc::clone(&state)));
        Ok(Self(state))
    }

    /// Returns the id of the current session.
    pub fn id(&self) -> SessionId {
        self.0.incarnation().session
    }

    pub fn client(&self) -> &MetadataClient {
        &self.0.client
    }

    pub(crate) fn quotas(&self) -> &Quotas {
        &self.0.quotas
    }

    /// Proposes a command under a new request number, and repeats it until the shard replies. Returns a refusal by the
    /// shard as an error. A write that outgrows its shard's slice of a quota first gets unused room of other shards.
    ///
    /// # Cancel safety
    /// Dropping the call loses the reply; the command may still take effect, once.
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
            let incarnation = self.0.incarnation();
            let client = &self.0.client;
            let mut shard = client.shard_of(route, deadline).await?;
            let mut command = Command { session: incarnation.session, body, ..Command::default() };
            loop {
                let number = incarnation.numbers.take(shard);
                command.number = number.number();
                command.request_floor = number.floor();
                let shared = Arc::new(command);
                let result = client.submit_to(shard, Arc::clone(&shared), deadline).await;
                let Err(MetadataError::Refused(refusal)) = result else { return Ok((shard, result?)) };
                if self.0.is_over(&incarnation, &refusal) {
                    return Err(MetadataError::SessionLost { session: incarnation.session });
                }
                // An open number would make the shard keep all later replies.
                drop(number);
                if matches!(refusal, Refusal::SliceTooSmall(_) | Refusal::OwnerUnknown(_)) {
                    Box::pin(quota::make_room(self, route, shard, refusal, deadline)).await?;
                } else {
                    shard = client.reroute(route, shard, refusal, deadline).await?;
                }
                command = Arc::unwrap_or_clone(shared);
            }
        })
    }

    /// Allocates the next blob id of the current session.
    pub fn next_blob(&self) -> BlobTicket {
        BlobTicket::take(self.0.incarnation())
    }

    /// Registers a read of an object. `at` is the log index that `shard` had reached when the object was looked up.
    /// Data that becomes garbage after `at` is kept until the returned `OpenRead` is dropped.
    pub fn open_read(&self, shard: ShardId, at: LogIndex) -> OpenRead {
        OpenRead::begin(Arc::clone(&self.0.reads), shard, at)
    }

    /// Tells every shard which blobs are no longer in use, without waiting for the background task to do it.
    #[boxed]
    pub async fn raise_floors(&self, deadline: Instant) -> Result<(), MetadataError> {
        tasks::raise_floors_once(&self.0, deadline).await
    }

    /// Renews the lease now, and reports a gateway's demand with it. Returns `None` if the session has ended.
    #[boxed]
    pub async fn renew_with(&self, demand: RateDemand, deadline: Instant) -> Result<Option<RateShares>, MetadataError> {
        Ok(self.0.renew(self.id(), Some(demand), deadline).await?.shares)
    }

    /// Ends the session for good, without waiting for it to expire.
    #[boxed]
    pub async fn close(&self, deadline: Instant) -> Result<(), MetadataError> {
        let session = self.0.incarnation().end();
        let close = CloseSession { session };
        // A stopping process does not wait for slow disks: the session expires by itself.
        let closed = self.0.client.context().clock.until(deadline, self.0.client.submit(Route::ROOT, close, deadline));
        match closed.await.unwrap_or(Err(MetadataError::Unknown { shard: ShardId::ROOT })) {
            Ok(()) | Err(MetadataError::Refused(Refusal::NoSuchSession)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

impl State {
    pub(crate) fn incarnation(&self) -> Arc<Incarnation> {
        Arc::clone(&self.current.read())
    }

    async fn renew(
        &self,
        session: SessionId,
        demand: Option<RateDemand>,
        deadline: Instant,
    ) -> Result<RenewAnswer, MetadataError> {
        let _renewing = self.renewing.lock().await;
        let call = RenewCall { session, oldest_reads: self.reads.oldest(), demand, ..RenewCall::default() };
        self.client.renew(call, deadline).await
    }

    /// Notes that a shard refused the session as fenced, and wakes the task that opens the next one.
    fn note_fenced(&self, incarnation: &Incarnation) {
        incarnation.set_fenced();
        self.fenced.notify_one();
    }

    /// Returns whether the command was refused because of a lost session. Either the command's own session is fenced,
    /// or the command names a blob of an earlier session.
    fn is_over(&self, incarnation: &Incarnation, refusal: &Refusal) -> bool {
        match refusal {
            Refusal::Fenced => {
                self.note_fenced(incarnation);
                true
            }
            Refusal::BlobNotIntroducible(blob) => blob.session != incarnation.session,
            _ => false,
        }
    }
}

/// Opens a session in the root shard.
pub(crate) async fn register(
    client: &MetadataClient,
    owner: &SessionOwner,
    deadline: Instant,
) -> Result<SessionId, MetadataError> {
    let open = OpenSession {
        node: owner.node,
        purpose: owner.purpose.clone(),
        release: owner.release.info(),
        ..OpenSession::default()
    };
    client.submit(Route::ROOT, open, deadline).await
}
