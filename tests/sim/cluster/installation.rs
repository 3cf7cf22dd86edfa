//! The settings, secrets and certificates that an operator gives to the processes of one cluster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_config::{Flags, Resolved, Role};
use cairn_model::ClusterKey;
use cairn_node::Rehearsal;
use cairn_runtime::sim::SimNode;
use cairn_runtime::{Context, Tasks};
use cairn_tls::{AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateOrder, Credentials, Identity, KEY_FILE};
use cairn_types::Address;
use parking_lot::Mutex;

use super::Shape;
use super::calls::Breakpoints;

/// Key pair of the root account.
pub(crate) const ACCESS_KEY: &str = "AKIASIMULATEDCLUSTER";
pub(crate) const SECRET_KEY: &str = "a-simulated-secret-forty-characters-long";
pub(crate) const REGION: &str = "us-east-1";

pub(super) const S3_PORT: u16 = 9_000;
pub(super) const ADMIN_ADDRESS: &str = "127.0.0.1:9001";
const NODE_PORT: u16 = 9_100;

/// The setting `certificates`. The directory stays empty: `Installation::credentials` stands in for its files.
pub(super) const CERTIFICATES: &str = "/etc/cairn";

/// A certificate is dated by the real clock. With this lifetime, the simulated clock never comes near its end.
const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(20 * 365 * 24 * 3_600);

pub(super) struct Installation {
    pub(super) shape: Shape,
    pub(super) cluster_key: String,
    /// The setting `metadata`. A process reads it when it starts.
    pub(super) contacts: Mutex<Vec<Address>>,
    /// The flag `--rehearsal` of a server or a metadata node.
    pub(super) rehearsal: Option<Rehearsal>,
    pub(super) breakpoints: Breakpoints,
    /// The tasks of the test's own node. They start a process again after it has exited.
    pub(super) supervisor: Tasks,
    authority: Arc<Authority>,
}

impl Installation {
    pub(super) fn new(shape: Shape) -> Arc<Self> {
        let context = Context::current();
        Arc::new(Self {
            shape,
            cluster_key: ClusterKey::generate(&context.entropy).as_str().to_owned(),
            contacts: Mutex::default(),
            rehearsal: None,
            breakpoints: Breakpoints::default(),
            supervisor: context.tasks,
            authority: Arc::new(Authority::generate().expect("an authority can be made")),
        })
    }

    /// Returns the same secrets and settings for a copy of the cluster. The caller sets the contacts.
    pub(super) fn copy(&self, rehearsal: Option<Rehearsal>) -> Arc<Self> {
        Arc::new(Self {
            shape: self.shape,
            cluster_key: self.cluster_key.clone(),
            contacts: Mutex::default(),
            rehearsal,
            breakpoints: Breakpoints::default(),
            supervisor: self.supervisor.clone(),
            authority: Arc::clone(&self.authority),
        })
    }

    /// Returns the configuration of a process. Each role takes the keys that it knows.
    pub(super) fn settings(&self, role: Role, host: &SimNode, data: Vec<String>) -> Resolved {
        let single = [
            ("listen", SocketAddr::new(host.address(), S3_PORT).to_string()),
            ("node-listen", node_address(host).to_string()),
            ("admin-listen", ADMIN_ADDRESS.to_owned()),
            ("console-listen", "off".to_owned()),
            ("certificates", CERTIFICATES.to_owned()),
            ("cluster-key", self.cluster_key.clone()),
            ("region", REGION.to_owned()),
            ("root-access-key", ACCESS_KEY.to_owned()),
            ("root-secret-key", SECRET_KEY.to_owned()),
            ("rebuild-after", format!("{}s", self.shape.rebuild_after.as_secs())),
            ("lifecycle-day", format!("{}s", self.shape.day.as_secs())),
            ("metadata-copies", self.shape.metadata_copies.to_owned()),
            ("disk-queue-size", "32MiB".to_owned()),
            // The defaults of these two keys depend on the machine that runs the test.
            ("memory", "4GiB".to_owned()),
            ("connections-max", "64".to_owned()),
        ];
        let mut flags: Flags = single.into_iter().map(|(key, value)| (key, vec![value])).collect();
        flags.insert("metadata", self.contacts.lock().iter().map(ToString::to_string).collect());
        flags.insert("data", data);
        let mut zones = self.shape.metadata_zones.iter().enumerate();
        if let Some((_, zone)) = zones.find(|(index, _)| host.name().ends_with(&format!("metadata-{index}"))) {
            flags.insert("zone", vec![(*zone).to_owned()]);
        }
        Resolved::of_flags(role, flags).expect("the settings are valid")
    }

    /// Issues a certificate. Its key and serial number do not come from the seed. That is harmless, because simulated
    /// processes make no handshakes: only the name reaches the run.
    pub(super) fn credentials(&self, role: cairn_types::Role, name: &str) -> anyhow::Result<Credentials> {
        let identity = Identity::new(role, name).map_err(anyhow::Error::msg)?;
        let order = CertificateOrder { identity, hosts: Vec::new(), lifetime: CERTIFICATE_LIFETIME };
        let (issued, directory) = (self.authority.issue(&order)?, tempfile::tempdir()?);
        std::fs::write(directory.path().join(CERTIFICATE_FILE), &issued.certificate_pem)?;
        std::fs::write(directory.path().join(KEY_FILE), &issued.key_pem)?;
        std::fs::write(directory.path().join(AUTHORITIES_FILE), self.authority.certificate_pem())?;
        Ok(Credentials::read(directory.path(), role)?)
    }
}

/// Returns the address at which other processes call a metadata node or a storage node.
pub(super) fn node_address(host: &SimNode) -> SocketAddr {
    SocketAddr::new(host.address(), NODE_PORT)
}
