//! A gateway's process.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use cairn_gateway::{Gateway, GatewaySettings};
use cairn_metadata::{MetadataClient, SessionOwner, WriterSession};
use cairn_model::{Components, Model, ModelSettings};
use cairn_objects::{Objects, Settings};
use cairn_regions::{LinkedRegions, http_link};
use cairn_repair::{Collector, CollectorSettings};
use cairn_rpc::{HttpTransport, Security, Transport};
use cairn_runtime::sim::SimNode;
use cairn_runtime::{Context, OnExit};
use cairn_storage::{FragmentServices, StorageDirectory};
use cairn_types::{KIB, MIB};

use super::founding::{REGION, Secrets};
use super::{Healing, S3_PORT, deadline, directory, registration};

/// The parts of a gateway's process that perform an operator's commands.
#[derive(Clone)]
pub(super) struct RunningGateway {
    pub(super) gateway: Gateway,
    pub(super) objects: Objects,
    pub(super) collector: Collector,
}

/// Starts a gateway as `cmd/cairn` does. Must be called in a task of the simulated node `host`.
pub(super) async fn start(
    host: SimNode,
    metadata: Vec<SimNode>,
    secrets: Arc<Secrets>,
    healing: Healing,
) -> RunningGateway {
    let context = Context::current();
    let client = MetadataClient::new(context.clone(), directory(&context, &metadata));
    let cluster = registration::cluster(&client, deadline()).await;
    let profile = registration::profile(&host, S3_PORT, "gateway");
    let node = registration::node(&client, cluster.cluster, profile, deadline()).await;
    let owner = SessionOwner::new(node, "gateway");
    let session = WriterSession::open(client, owner, deadline()).await.expect("the cluster takes its writers");
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    let directory = Arc::new(StorageDirectory::new(context.clone(), transport, BTreeMap::new()));
    directory.watch();
    let services: Arc<dyn FragmentServices> = directory;
    let collector =
        Collector::new(context.clone(), session.client().clone(), Arc::clone(&services), CollectorSettings::default());
    context.tasks.spawn("collector", OnExit::Report, collector.clone().run(session.clone()));
    let objects = Objects::new(context.clone(), session, services, settings());
    objects.refresh_placement().await.expect("there is a map");
    if healing != Healing::Off {
        objects.start_reencoding();
    }
    let components = Components {
        context: context.clone(),
        cluster: cluster.cluster,
        objects: objects.clone(),
        cluster_key: secrets.cluster_key(context.entropy.clone()),
    };
    let model = Model::new(components, ModelSettings::new(REGION), http_link);
    let regions = Arc::new(LinkedRegions::new(model.clone()));
    let gateway = Gateway::new(model, regions, GatewaySettings::new(REGION).expect("it is a region"));
    let listener = context.net.listen(SocketAddr::new(host.address(), S3_PORT)).await.expect("the port is free");
    let serving = gateway.clone();
    context.tasks.spawn("s3", OnExit::Report, async move { serving.serve(listener).await });
    RunningGateway { gateway, objects, collector }
}

/// Settings with small blobs, so that even the short bodies of the simulated clients consist of many blobs.
fn settings() -> Settings {
    Settings::small_for_tests(4 * KIB, 256 * KIB, 16 * MIB)
}
