//! The commands of `cairn admin`, performed by the first gateway. The simulated gateway has no admin port, so a signed
//! request goes directly to its `AdminApi`.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_admin_listener::AdminApi;
use cairn_catalog::command::FinishRestore;
use cairn_catalog::query::MemberNode;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_model::admin::{AdminFailure, AdminOperation, DiskAction, DiskControl, DiskOrder, PATH_PREFIX, SERVICE};
use cairn_objects::Objects;
use cairn_placement::{fitting_target, growth};
use cairn_repair::{BlobStore, CheckPosition, RestoreCheck, change_map};
use cairn_runtime::sim::log;
use cairn_runtime::{Context, Instant};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::payload::PayloadMode;
use cairn_types::{DiskId, Label};
use http::header::HOST;
use http::{Method, Request};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::{ACCESS_KEY, Machine, REGION, RunningGateway, SECRET_KEY, SimCluster, deadline};

impl SimCluster {
    /// Performs an operation of the admin API. The error is the message that the command prints.
    pub(crate) async fn admin<O: AdminOperation>(&self, operation: &O) -> Result<O::Answer, String> {
        let RunningGateway { gateway, objects, .. } = self.running_gateway();
        let orders = Orders { machines: Arc::clone(&self.machines), client: objects.metadata().clone() };
        let api = AdminApi::new(gateway.model().clone(), gateway.signature_rules(), Arc::new(orders));
        let body = serde_json::to_string(operation).expect("an operation can be written as JSON");
        let request = signed(O::PATH, body.clone().into());
        let answer = self.gateways[0].spawn("admin", async move { api.answer(request).await }).await;
        let answer = answer.expect("the first gateway runs");
        log(format!("admin {} {body}: {}", O::PATH, String::from_utf8_lossy(&answer.body)));
        if answer.status.is_success() {
            return Ok(serde_json::from_slice(&answer.body).expect("the answer has the operation's type"));
        }
        Err(serde_json::from_slice::<AdminFailure>(&answer.body).expect("a failure has a message").message)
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

pub(crate) fn signed(operation: &str, body: Bytes) -> Request<Bytes> {
    let path = format!("{PATH_PREFIX}{operation}");
    let payload = PayloadMode::Signed(Sha256::digest(&body).into());
    let mut request = Request::post(&path).header(HOST, "gateway").body(body).expect("a good request");
    let signer = Signer::new(ACCESS_KEY.to_owned(), SecretKey::new(SECRET_KEY.to_owned()), REGION.to_owned());
    let unsigned = UnsignedRequest { method: &Method::POST, path: &path, query: None };
    let now = Context::current().clock.wall();
    signer.with_service(SERVICE).sign_headers(unsigned, request.headers_mut(), payload, now).expect("it can be signed");
    request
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
