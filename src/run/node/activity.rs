//! Connects the [activity](cairn_activity) of gateways with the boards of the metadata nodes.

use std::sync::Arc;

use async_trait::async_trait;
use cairn_activity::limits::CALL_WAIT_MAX;
use cairn_activity::{
    Activity, Board, BoardAnswer, BoardCall, BoardPlace, Cluster, OwnGateway, Peers, RegisteredGateway,
};
use cairn_catalog::query::{GetMembers, GetOpenSessions, MemberNode};
use cairn_gateway::Gateway;
use cairn_metadata::{MetadataClient, MetadataHandler, Route};
use cairn_rpc::{Caller, Failure, Handler, Message, Peer, Transport};
use cairn_runtime::Instant;
use cairn_telemetry::metrics;
use cairn_types::{ErrorKind, FormatNumber, NodeId, NodeState, ShardId};

use super::process::Process;
use super::status::shown_role;

const METHOD: &str = "metadata/activity";

/// From this format on, every metadata node has a board. An older node would report the call as a misuse.
const ACTIVITY_FORMAT: FormatNumber = FormatNumber(3);

/// Starts the reports of a gateway. A simulated process has no metrics, and so reports nothing.
pub(super) fn start_activity(process: &Process, gateway: &Gateway, node: NodeId) -> Arc<Activity> {
    let name = process.certified_name();
    let cluster = name.is_some().then(|| {
        let transport = process.platform.metadata_transport(&process.context, process.security());
        Box::new(MetadataNodes { client: gateway.model().metadata().clone(), transport }) as Box<dyn Cluster>
    });
    let own =
        OwnGateway { node, name: name.unwrap_or_else(|| "server".to_owned()), tracer: Arc::clone(gateway.tracer()) };
    let activity = Activity::new(process.context.clone(), own, cluster);
    if metrics::is_recording() {
        activity.start_reports(metrics::request_counts);
    }
    gateway.show_activity(Arc::clone(&activity));
    activity
}

struct MetadataNodes {
    client: MetadataClient,
    /// It has connections of its own, so that lines never delay the calls of requests.
    transport: Arc<dyn Transport>,
}

#[async_trait]
impl Cluster for MetadataNodes {
    async fn survey(&self) -> Option<Peers> {
        let deadline = self.client.context().clock.now() + CALL_WAIT_MAX;
        let is_upgrading = self.client.format(ShardId::ROOT, deadline).await.ok()?.format < ACTIVITY_FORMAT;
        let members = self.client.query(Route::ROOT, GetMembers, deadline).await.ok()?;
        let open = self.client.query(Route::ROOT, GetOpenSessions, deadline).await.ok()?;
        let present = || members.nodes.iter().filter(|member| member.row.state != NodeState::Removed);
        let place = |MemberNode { node, row, .. }: &MemberNode| BoardPlace {
            node: *node,
            name: row.profile.name.clone(),
            address: row.profile.address.clone(),
        };
        let gateway = |member: &MemberNode| RegisteredGateway {
            node: member.node,
            name: member.row.profile.name.clone(),
            has_session: open.sessions.iter().any(|session| session.row.node == member.node),
        };
        Some(Peers {
            boards: present()
                .filter(|member| !is_upgrading && member.row.profile.has_role("metadata"))
                .map(place)
                .collect(),
            gateways: present().filter(|member| shown_role(member, &open) == "gateway").map(gateway).collect(),
            is_upgrading,
        })
    }

    async fn call(&self, place: &BoardPlace, call: BoardCall) -> Option<BoardAnswer> {
        let peer = Peer::named(place.address.parse().ok()?, &place.name);
        let message = Message::of(serde_json::to_vec(&call).ok()?.into());
        let deadline = self.client.context().clock.now() + CALL_WAIT_MAX;
        let answer = self.transport.call(&peer, METHOD, message, deadline).await;
        let answer = answer.inspect_err(|error| tracing::debug!(%error, "a board of activity does not answer")).ok()?;
        serde_json::from_slice(&answer.head).ok()
    }
}

/// The service of a metadata node, with its board.
pub(super) struct WithBoard {
    pub(super) metadata: MetadataHandler,
    pub(super) board: Board,
}

#[async_trait]
impl Handler for WithBoard {
    async fn handle(
        &self,
        caller: &Caller,
        method: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure> {
        if method != "activity" {
            return self.metadata.handle(caller, method, message, deadline).await;
        }
        let call: BoardCall = serde_json::from_slice(&message.head)
            .map_err(|_| Failure::plain(ErrorKind::Invalid, "the node does not know this call to its board"))?;
        let answer = serde_json::to_vec(&self.board.answer(call).await).expect("strings and numbers always serialise");
        Ok(Message::of(answer.into()))
    }
}
