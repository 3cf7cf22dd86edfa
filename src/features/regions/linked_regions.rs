//! The `LinkedRegions` type, which a process builds to answer other regions or to run a replicator.

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_http_server::entrance::{Client, Traffic};
use cairn_http_server::http1::{ConnectionState, ResponseBody};
use cairn_model::Model;
use cairn_model::other_regions::{Heard, OtherRegions};
use cairn_replication::replicator::{Replicator, ReplicatorJobs};
use cairn_runtime::{Tasks, boxed};
use cairn_tls::LinkAcceptor;
use cairn_types::ClusterId;
use http::{Request, Response};
use hyper::body::Incoming;

use crate::failover::{PeerRegion, Watches};
use crate::link::{LinkPort, LinkSecrets, answer_call};

/// Answers the calls of linked regions, and follows their failovers. Clones are cheap and share all state.
#[derive(Clone)]
pub struct LinkedRegions(Arc<Core>);

struct Core {
    model: Model,
    link_port: LinkPort,
    watches: Watches,
}

impl LinkedRegions {
    pub fn new(model: Model) -> Self {
        let replication = model.replication();
        let link_port = LinkPort::new(replication.cluster, replication.regions.clone(), LinkSecrets::of(&model));
        Self(Arc::new(Core { model, link_port, watches: Watches::default() }))
    }

    /// Runs a replicator until `tasks` is shut down. The replicator also keeps carried accounts and paired buckets up
    /// to date.
    #[boxed]
    pub async fn run_replicator(&self, tasks: &Tasks, jobs: ReplicatorJobs) {
        Replicator::new(self.model().replication().clone(), Some(Arc::new(self.clone())), jobs).run(tasks).await;
    }

    pub(crate) fn model(&self) -> &Model {
        &self.0.model
    }

    pub(crate) fn link_port(&self) -> &LinkPort {
        &self.0.link_port
    }

    pub(crate) fn watches(&self) -> &Watches {
        &self.0.watches
    }
}

#[async_trait]
impl OtherRegions for LinkedRegions {
    async fn acceptor(&self) -> io::Result<LinkAcceptor> {
        self.link_port().acceptor().await
    }

    async fn answer_call(
        &self,
        connection: Arc<ConnectionState>,
        client: Client,
        traffic: Traffic,
        request: Request<Incoming>,
    ) -> Response<ResponseBody> {
        answer_call(self, connection, client, traffic, request).await
    }

    fn recently_heard(&self, region: ClusterId) -> Option<Heard> {
        self.watches().recent(self.model(), region)
    }

    async fn ask_before_write(&self, region: ClusterId) -> Heard {
        self.watches().ask_before_write(PeerRegion::new(self.model(), region)).await
    }
}
