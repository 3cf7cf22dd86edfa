//! The commands of `cairn admin`, performed by the first gateway. The simulated gateway has no admin port, so an
//! operation is called directly.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_admin_listener::AdminOperation;
use cairn_catalog::command::FinishRestore;
use cairn_catalog::query::MemberNode;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_model::Model;
use cairn_model::admin::{Administrator, DiskAction, DiskControl, DiskOrder, Perform, ProvenSender};
use cairn_objects::Objects;
use cairn_placement::{fitting_target, growth};
use cairn_repair::{BlobStore, CheckPosition, RestoreCheck, change_map};
use cairn_runtime::Instant;
use cairn_runtime::sim::log;
use cairn_types::{DiskId, Label};
use parking_lot::Mutex;

use super::{Machine, RunningGateway, SimCluster, deadline};

impl SimCluster {
    /// Performs an operation of the admin API. The error is the message that the command prints.
    pub(crate) async fn admin<O: Perform + AdminOperation + 'static>(
        &self,
        operation: &O,
    ) -> Result<<O as Perform>::Answer, String> {
        let RunningGateway { gateway, objects, .. } = self.running_gateway();
        let orders = Orders { machines: Arc::clone(&self.machines), client: objects.metadata().clone() };
        let work = perform::<O>(gateway.model().clone(), Arc::new(orders), operation.body());
        self.gateways[0].spawn("admin", work).await.expect("the first gateway runs")
    }

    /// Runs `cairn admin metadata check-restore`.
    pub(crate) async fn check_restore(&self) -> Result<RestoreCheck, String> {
        let RunningGateway { objects, collector, .. } = self.running_gateway();
        let check = async move {
            let store = StoreAgain(objects);
            let checked = collector.check_restore(CheckPosition::default(), &store, deadline()).await;
            store.0.refresh_placement().await.map_err(|error| error.to_string())?;
            checked.map_err(|error| error.to_string())
        };
        let checked = self.gateways[0].spawn("admin", check).await.expect("the first gateway runs");
        log(format!("check-restore: {checked:?}"));
        assert!(checked.iter().all(|step| step.next.is_none()), "a run has so few blobs that one step checks them");
        checked
    }

    /// Lets the cluster delete fragments again, as the last step of `cairn admin metadata finish-restore` does.
    pub(crate) async fn finish_restore(&self) {
        self.catalog.submit(Route::ROOT, FinishRestore, deadline()).await.expect("the root shard answers");
    }

    fn running_gateway(&self) -> RunningGateway {
        self.first_gateway.lock().clone().expect("the first gateway has started")
    }
}

pub(crate) async fn perform<O: Perform + AdminOperation>(
    model: Model,
    disks: Arc<dyn DiskControl>,
    body: Vec<u8>,
) -> Result<<O as Perform>::Answer, String> {
    let by = Administrator::new(model, disks, ProvenSender::new("root", "the simulator".to_owned()));
    let done = match serde_json::from_slice::<O>(&body).expect("the operation's own JSON").perform(&by).await {
        Ok(answer) => by.confirm_home().await.map(|()| answer),
        Err(error) => Err(error),
    };
    let done = done.map_err(|error| error.to_string());
    log(format!("admin {} {}: {}", O::PATH, String::from_utf8_lossy(&body), serde_json::json!(done)));
    done
}

/// Takes the place of the orders that `cmd/cairn` sends to the directories of a storage node.
struct Orders {
    machines: Arc<Mutex<Vec<Machine>>>,
    client: MetadataClient,
}

#[async_trait]
impl DiskControl for Orders {
    async fn order(&self, node: &MemberNode, order: DiskOrder) -> Result<Option<DiskId>, String> {
        let silent = || format!("node {} does not answer", node.node.0);
        let is_asked = |machine: &&Machine| machine.is_running() && machine.node() == node.node;
        let machine = self.machines.lock().iter().find(is_asked).cloned().ok_or_else(silent)?;
        let bay = machine.bays().into_iter().find(|bay| bay.directory == order.directory);
        let bay = bay.ok_or_else(|| format!("nothing is mounted on {}", order.directory))?;
        match (order.action, bay.drive.disk) {
            (DiskAction::CheckEmpty { .. }, None) => Ok(None),
            (DiskAction::Add, None) => machine.add(order.directory).await.map(Some).ok_or_else(silent),
            (DiskAction::Add, Some(disk)) => Ok(Some(disk)),
            (DiskAction::CheckPresent(wanted) | DiskAction::Test(wanted) | DiskAction::Admit(wanted), Some(disk))
                if disk.0 == wanted && bay.is_served =>
            {
                Ok(Some(disk))
            }
            (DiskAction::Close(disk), _) => {
                machine.close(DiskId(disk));
                Ok(None)
            }
            (action, found) => Err(format!("{action:?} fails, because {} holds {found:?}", order.directory)),
        }
    }

    async fn working_disks(&self) -> BTreeMap<DiskId, u64> {
        let machines = self.machines.lock();
        let served = machines.iter().flat_map(Machine::bays).filter(|bay| bay.is_served);
        // The bays do not know the openings of their disks.
        served.filter_map(|bay| Some((bay.drive.disk?, 0))).collect()
    }

    async fn narrow_target(&self, deadline: Instant) -> Result<(), MetadataError> {
        let narrowed = change_map(&self.client, deadline, |map| {
            map.target = fitting_target(map).unwrap_or(map.target);
            if let Some(growth) = growth(map) {
                map.grow(growth);
            }
            Ok(())
        });
        narrowed.await.map(drop)
    }
}

struct StoreAgain(Objects);

#[async_trait]
impl BlobStore for StoreAgain {
    async fn store_again(&self, label: &Label, old: &BlobPlace, bytes: &[u8]) -> Result<(), String> {
        self.0.reencode_from(label, old, Some(bytes)).await.map(drop).map_err(|error| error.to_string())
    }
}
