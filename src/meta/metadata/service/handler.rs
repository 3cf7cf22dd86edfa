//! Serves RPC calls from other processes.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::CommandBody;
use cairn_catalog::query::{GetMembers, GetRoster, TypedQuery};
use cairn_rpc::{Caller, Failure, Handler, Message};
use cairn_runtime::Instant;
use cairn_tls::Credentials;
use cairn_types::record::Record;
use cairn_types::{ErrorKind, NodeId, ShardId};

use super::calls::{OldestReads, QueryCall, SubmitCall};
use super::{HelloCall, MetadataService, ReportCall, ServiceError, SnapshotCall, TransferCall, rights};
use crate::raft::{AppendCall, VoteCall};

/// Forwards `metadata/…` calls to a node in this process.
pub struct MetadataHandler {
    service: Arc<dyn MetadataService>,
    credentials: Option<Credentials>,
}

impl MetadataHandler {
    pub fn new(service: Arc<dyn MetadataService>) -> Self {
        Self { service, credentials: None }
    }

    /// Adds two things to the node's status: the name in its certificate, and the peers that the node refuses.
    #[must_use]
    pub fn with_credentials(self, credentials: Credentials) -> Self {
        Self { credentials: Some(credentials), ..self }
    }

    async fn submit(&self, caller: &Caller, head: Bytes, deadline: Instant) -> Result<Bytes, Failure> {
        let call: SubmitCall = decode(head)?;
        rights::check_command(caller, &call.command)?;
        self.check_registration(caller, &call, deadline).await?;
        encode(self.service.submit(call.shard, Arc::new(call.command), deadline).await)
    }

    /// Refuses to register a node or a disk in the name of another node. Reads the list of nodes from the shard itself,
    /// because this process's copy of that list (the *roster*) might be a few seconds old.
    async fn check_registration(&self, caller: &Caller, call: &SubmitCall, deadline: Instant) -> Result<(), Failure> {
        let Some(identity) = caller.identity() else { return Ok(()) };
        match &call.command.body {
            CommandBody::RegisterNode(register) => {
                let roster = self.ask(call.shard, GetRoster, deadline).await?;
                let is_allowed = rights::may_register_node(identity, register, &roster);
                caller.require(
                    is_allowed,
                    "register a node that has another name or role, was removed, or exists already",
                )
            }
            CommandBody::RegisterDisk(register) => {
                rights::check_disk(caller, register, &self.ask(call.shard, GetMembers, deadline).await?)
            }
            _ => Ok(()),
        }
    }

    /// Sends a query to this node's own member of `shard`.
    async fn ask<Q: TypedQuery>(&self, shard: ShardId, query: Q, deadline: Instant) -> Result<Q::Answer, Failure> {
        let answered = self.service.query(shard, Arc::new(query.into_query()), deadline).await;
        let answer = answered.and_then(|answered| Q::unpack(answered.answer).ok_or(ServiceError::Invalid));
        answer.map_err(|error| Failure::from(&error))
    }

    async fn status(&self, deadline: Instant) -> Result<Bytes, Failure> {
        let mut status = self.service.status(deadline).await;
        if let (Ok(status), Some(credentials)) = (&mut status, &self.credentials) {
            status.name = credentials.certificate().identity.name().to_owned();
            // `refusals` returns the peers that this node refuses. They are taken from the roster: this process's
            // copy of the list of nodes and revoked certificates.
            // Read `has_fresh_roster` before the refusals. Otherwise a new roster could arrive between the two reads,
            // and the status would report outdated refusals as fresh.
            status.has_fresh_roster = credentials.has_fresh_roster();
            status.set_refusals(&credentials.refusals());
        }
        encode(status)
    }

    async fn query(&self, caller: &Caller, head: Bytes, deadline: Instant) -> Result<Bytes, Failure> {
        let call: QueryCall = decode(head)?;
        rights::check_query(caller, &call.query)?;
        encode(self.service.query(call.shard, Arc::new(call.query), deadline).await)
    }

    async fn oldest_reads(&self, deadline: Instant) -> Result<Bytes, Failure> {
        let reads = self.service.oldest_reads(deadline).await;
        encode(reads.map(|reads| OldestReads { reads, ..OldestReads::default() }))
    }
}

fn decode<C: Record>(head: Bytes) -> Result<C, Failure> {
    C::decode(head).map_err(|_| Failure::from(&ServiceError::Invalid))
}

/// A call that contains the node id of its sender.
trait FromNode: Record {
    fn sender(&self) -> NodeId;
}

impl FromNode for AppendCall {
    fn sender(&self) -> NodeId {
        self.from
    }
}

impl FromNode for VoteCall {
    fn sender(&self) -> NodeId {
        self.from
    }
}

impl FromNode for SnapshotCall {
    fn sender(&self) -> NodeId {
        self.from
    }
}

impl FromNode for TransferCall {
    fn sender(&self) -> NodeId {
        self.from
    }
}

impl FromNode for HelloCall {
    fn sender(&self) -> NodeId {
        self.node
    }
}

impl FromNode for ReportCall {
    fn sender(&self) -> NodeId {
        self.node
    }
}

/// Decodes a call. Refuses the call if the sender's id in it does not belong to the real caller.
fn decode_own<C: FromNode>(caller: &Caller, head: Bytes) -> Result<C, Failure> {
    let call: C = decode(head)?;
    caller.require_node(call.sender())?;
    Ok(call)
}

fn encode<A: Record>(result: Result<A, ServiceError>) -> Result<Bytes, Failure> {
    result.map(|answer| answer.encode()).map_err(|error| Failure::from(&error))
}

#[async_trait]
impl Handler for MetadataHandler {
    async fn handle(
        &self,
        caller: &Caller,
        method: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure> {
        let (service, head) = (&self.service, message.head);
        let answer = match method {
            "submit" => self.submit(caller, head, deadline).await,
            "query" => self.query(caller, head, deadline).await,
            "append" => encode(service.append(decode_own(caller, head)?, deadline).await),
            "vote" => encode(service.vote(decode_own(caller, head)?, deadline).await),
            "pre-vote" => encode(service.pre_vote(decode_own(caller, head)?, deadline).await),
            "snapshot" => encode(service.snapshot(decode_own(caller, head)?, deadline).await),
            "transfer" => encode(service.transfer(decode_own(caller, head)?, deadline).await),
            "renew" => encode(service.renew(decode(head)?, deadline).await),
            "export" => encode(service.export(decode(head)?, deadline).await),
            "oldest-reads" => self.oldest_reads(deadline).await,
            "report" => encode(service.report(decode_own(caller, head)?, deadline).await),
            "health" => encode(service.health(deadline).await),
            "status" => self.status(deadline).await,
            "hello" => encode(service.hello(decode_own(caller, head)?, deadline).await),
            "join" => encode(service.join(decode(head)?, deadline).await),
            "host" => encode(service.host(decode(head)?, deadline).await),
            "change-members" => encode(service.change_members(decode(head)?, deadline).await),
            _ => Err(Failure::plain(ErrorKind::Invalid, "the metadata service has no such method")),
        };
        answer.map(Message::of)
    }
}
