//! Chooses the names, addresses and directories for the processes of `cairn cluster up`, and writes their
//! configurations.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use cairn_config::Role;
use cairn_directories::cluster_key::ensure_cluster_key;
use cairn_directories::credentials::{self, ROOT_PAIR_FILE, RootPair};
use cairn_runtime::Entropy;
use clap::ArgMatches;
use clap::parser::ValueSource;

use super::cert_directory::{CertificateDirectory, OPERATOR};
use super::file::{ClusterFile, ProcessEntry};
use super::ports::HeldPorts;

/// The number of processes of each role, the name of the region, and the ports.
pub(crate) struct Shape {
    metadata: u16,
    storage: u16,
    gateways: u16,
    replicators: u16,
    /// `None` gives no node a zone.
    zones: Option<u16>,
    region: String,
    /// `None` chooses the ports at random.
    first_port: Option<u16>,
    /// Names of the arguments that the operator set explicitly. The other arguments have their default values.
    given: Vec<&'static str>,
}

impl Shape {
    /// Returns the shape that the command line asks for.
    pub(crate) fn of(matches: &ArgMatches) -> Self {
        let count = |name: &str| *matches.get_one::<u16>(name).expect("counts have defaults");
        let is_given =
            |name: &&str| matches.value_source(name).is_some_and(|source| source != ValueSource::DefaultValue);
        let names = ["metadata", "storage", "gateways", "replicators", "region", "first-port"];
        Self {
            given: names.into_iter().filter(is_given).collect(),
            metadata: count("metadata"),
            storage: count("storage"),
            gateways: count("gateways"),
            replicators: count("replicators"),
            zones: matches.get_one::<u16>("zones").copied(),
            region: matches.get_one::<String>("region").expect("region has a default").clone(),
            first_port: matches.get_one::<u16>("first-port").copied(),
        }
    }

    /// Returns the zone of a node. Neighbours share a zone: five nodes in three zones are in 1, 1, 2, 2 and 3.
    fn zone_of(&self, process: &ProcessEntry, file: &ClusterFile) -> Option<String> {
        let zones = self.zones.filter(|_| matches!(process.role.as_str(), "metadata" | "storage"))?;
        let peers = || file.processes.iter().filter(|peer| peer.role == process.role);
        let place = peers().position(|peer| peer.name == process.name)?;
        Some(format!("zone-{}", 1 + place * usize::from(zones) / peers().count()))
    }

    /// Returns the operator's arguments that disagree with the existing cluster, such as `--storage 8` for a cluster
    /// with six storage nodes. These arguments have no effect. Each entry is the argument's name and the cluster's
    /// actual value.
    pub(crate) fn ignored_by(&self, file: &ClusterFile) -> Vec<(&'static str, String)> {
        let count = |role| file.addresses(role).len();
        let differs = |name: &&str| match *name {
            "metadata" => count("metadata") != usize::from(self.metadata),
            "storage" => count("storage") != usize::from(self.storage),
            "gateways" => count("gateway") != usize::from(self.gateways),
            "replicators" => count("replicator") != usize::from(self.replicators),
            "first-port" => file.first_port() != self.first_port,
            _ => file.region != self.region,
        };
        let present = |name| match name {
            "region" => file.region.clone(),
            "first-port" => file.first_port().unwrap_or_default().to_string(),
            name => count(name.trim_end_matches('s')).to_string(),
        };
        self.given.iter().copied().filter(differs).map(|name| (name, present(name))).collect()
    }
}

/// Name of the file with the cluster key.
const CLUSTER_KEY_FILE: &str = "cluster-key";

/// Name of the folder with the certificate authority and all certificates.
pub(super) const CERTIFICATES: &str = "certificates";

/// Lays out a new cluster in `directory`: keys, certificates, configurations, empty data directories. `given` is the
/// root key pair that the operator has configured, if any. If an earlier attempt was interrupted, its keys are kept.
/// The chosen ports are returned still bound.
pub(crate) fn lay_out(
    directory: &Path,
    shape: &Shape,
    given: Option<RootPair>,
    entropy: &Entropy,
) -> Result<(ClusterFile, HeldPorts)> {
    std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let directory = &directory.canonicalize().with_context(|| format!("cannot find {}", directory.display()))?;
    cairn_node::probe_directory(directory)?;
    let root_credentials_file = match (given, credentials::read(directory)?) {
        (None, Some(_)) => directory.join(ROOT_PAIR_FILE),
        (Some(given), Some(kept)) if (&given.access_key, &given.secret_key) == (&kept.access_key, &kept.secret_key) => {
            directory.join(ROOT_PAIR_FILE)
        }
        (given, _) => credentials::write(directory, &given.unwrap_or_else(|| credentials::generate(entropy)))?,
    };
    ensure_cluster_key(&cluster_key_file(directory), entropy)?;
    let certificates = CertificateDirectory::create(&directory.join(CERTIFICATES))?;
    let mut ports = HeldPorts::default();
    let mut processes = Vec::new();
    for (role, count) in [
        (Role::Metadata, shape.metadata),
        (Role::Storage, shape.storage),
        (Role::Gateway, shape.gateways),
        (Role::Replicator, shape.replicators),
    ] {
        for number in 1..=count {
            let process = entry(directory, role.name(), number, || ports.choose(shape.first_port, entropy))?;
            certificates.issue_if_missing(
                role.in_certificate().expect("every role except `server` has a certificate"),
                &process.name,
            )?;
            processes.push(process);
        }
    }
    ports.propose_consoles(shape.first_port, &mut processes);
    let gateways = processes.iter().filter(|process: &&ProcessEntry| process.role == "gateway");
    let endpoints = gateways.map(|process| format!("http://{}", process.address)).collect();
    let region = shape.region.clone();
    let operator_certificates = certificates.folder_of(OPERATOR);
    let file = ClusterFile {
        region,
        endpoints,
        root_credentials_file,
        operator_certificates,
        processes,
        is_unfinished: true,
        has_empty_metadata_nodes: false,
    };
    file.processes.iter().try_for_each(|process| write_config(directory, process, &file, shape))?;
    Ok((file, ports))
}

/// Returns the path of the file with the cluster key.
pub(crate) fn cluster_key_file(directory: &Path) -> PathBuf {
    directory.join(CLUSTER_KEY_FILE)
}

fn entry(
    directory: &Path,
    role: &str,
    number: u16,
    mut new_address: impl FnMut() -> Result<String>,
) -> Result<ProcessEntry> {
    let name = format!("{role}-{number}");
    let home = directory.join(&name);
    let data = match role {
        "metadata" => vec![home.join("data")],
        "storage" => vec![home.join("disk1")],
        _ => Vec::new(),
    };
    for directory in data.iter().chain([&home]) {
        std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    }
    let admin_address = new_address()?;
    Ok(ProcessEntry {
        address: if role == "replicator" { admin_address.clone() } else { new_address()? },
        admin_address,
        console_address: None,
        pid: None,
        started: None,
        data,
        config: home.join("config.toml"),
        log: home.join("log"),
        role: role.to_owned(),
        name,
    })
}

fn write_config(directory: &Path, process: &ProcessEntry, file: &ClusterFile, shape: &Shape) -> Result<()> {
    let metadata = file.addresses("metadata");
    let certificates = directory.join(CERTIFICATES).join(&process.name);
    let mut text = format!(
        "certificates = {certificates:?}\nmetadata = {metadata:?}\nadmin-listen = {:?}\n",
        process.admin_address
    );
    if process.role == "gateway" {
        text += &format!("listen = {:?}\ncluster-key-file = {:?}\n", process.address, cluster_key_file(directory));
        // A trial cluster has no load balancer to wait for.
        text += "stop-delay = \"0s\"\n";
    } else if process.role == "replicator" {
        text += &format!("cluster-key-file = {:?}\n", cluster_key_file(directory));
    } else {
        text += &format!("node-listen = {:?}\ndata = {:?}\n", process.address, process.data);
    }
    if let Some(zone) = shape.zone_of(process, file) {
        text += &format!("zone = {zone:?}\n");
    }
    if process.role == "storage" {
        // Use small segments (the files that hold fragments), so that a trial cluster can run on a small device. A
        // storage node reserves free space for two segments.
        text += "segment-size = \"64MiB\"\n";
    }
    std::fs::write(&process.config, text).with_context(|| format!("cannot write {}", process.config.display()))
}
