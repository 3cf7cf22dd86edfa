//! Measures the cost of TLS (docs/internals/benchmarks-features.md).
//!
//! Each load runs once without TLS and once with TLS, which gives a pair of rows. TLS on the S3 port is measured on
//! `cairn server`, which has no connections between processes. TLS between processes is measured on a cluster whose S3
//! port speaks plain HTTP. So within a pair, only one kind of connection changes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use cairn_tls::{Authority, CertificateFiles, CertificateOrder, Identity};
use cairn_types::{GIB, KIB, MIB, Role};
use tempfile::TempDir;

use crate::arguments::TlsArguments;
use crate::drive::{drive, make_bucket};
use crate::floor::{FLOOR_TIME, aes_gcm};
use crate::keys::KeySet;
use crate::load::{Load, Workload};
use crate::payload::PayloadSigning;
use crate::server_process::{ClusterProcesses, ServerProcess};
use crate::server_use::{ServerProbe, ServerUse};
use crate::size::ByteSize;
use crate::table::{Plan, TableRow, fail_on_errors, render, row};
use crate::target::BenchTarget;

/// The small size shows the cost per request, and the large one the cost per byte.
const SIZES: [ByteSize; 2] = [ByteSize(4 * KIB), ByteSize(4 * MIB)];
const DISKS: usize = 6;

/// Runs `cairn bench tls` and prints its table.
pub(crate) fn run(arguments: &TlsArguments) -> Result<()> {
    let TlsArguments { dir, binary, binary_without_tls, seconds } = arguments;
    fs::metadata(binary_without_tls).with_context(|| format!("could not find {}", binary_without_tls.display()))?;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let binary = binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let floor = aes_gcm(FLOOR_TIME);
    // The bodies are not signed. Otherwise the server would spend so much time on SHA-256 that the cost of TLS would be
    // hard to see.
    let plan = Plan { time: Duration::from_secs(*seconds), list_keys: 0, payload: PayloadSigning::Unsigned };
    let bench = Bench { directory: dir.clone(), plan };
    let mut rows = in_pairs(bench.plain_server(&binary)?, bench.tls_server(&binary)?);
    let without_tls = bench.cluster(binary_without_tls, "between processes, plain")?;
    rows.extend(in_pairs(without_tls, bench.cluster(&binary, "between processes, TLS")?));
    println!("{}", render(&rows));
    let cost = GIB as f64 / (floor * 1e9);
    println!(
        "machine floor, per core: AES-128-GCM {floor:.2} GB/s, or {cost:.2} CPU s/GiB at each end of a connection"
    );
    fail_on_errors(&rows)
}

fn in_pairs(without_tls: Vec<TableRow>, with_tls: Vec<TableRow>) -> Vec<TableRow> {
    without_tls.into_iter().zip(with_tls).flat_map(<[TableRow; 2]>::from).collect()
}

/// Runs the same loads against fresh servers, one server at a time.
struct Bench {
    directory: PathBuf,
    plan: Plan,
}

impl Bench {
    fn plain_server(&self, binary: &Path) -> Result<Vec<TableRow>> {
        let directory = self.new_directory()?;
        let server = ServerProcess::start(binary, directory.path(), DISKS)?;
        self.measure("S3, plain", &server.target(), &[server.probe()?])
    }

    fn tls_server(&self, binary: &Path) -> Result<Vec<TableRow>> {
        let directory = self.new_directory()?;
        let (authority, ca_file) = (Authority::generate()?, directory.path().join("ca.crt"));
        fs::write(&ca_file, authority.certificate_pem())?;
        let certificate = issue(&authority, directory.path())?;
        let server = ServerProcess::start_with(binary, directory.path(), DISKS, Some(&certificate))?;
        let mut target = server.target();
        target.endpoint = target.endpoint.with_tls(ca_file);
        self.measure("S3, TLS", &target, &[server.probe()?])
    }

    fn cluster(&self, binary: &Path, label: &str) -> Result<Vec<TableRow>> {
        let directory = self.new_directory()?;
        let cluster = ClusterProcesses::start(binary, directory.path(), 1)?;
        self.measure(label, &cluster.target(0)?, &cluster.probes())
    }

    fn new_directory(&self) -> Result<TempDir> {
        Ok(tempfile::Builder::new().prefix("tls-").tempdir_in(&self.directory)?)
    }

    fn measure(&self, label: &str, target: &BenchTarget, probes: &[ServerProbe]) -> Result<Vec<TableRow>> {
        let mut rows = Vec::new();
        for size in SIZES {
            let keys = KeySet::new(&format!("size-{}", size.0));
            let put = row(&self.plan, &format!("PUT {size}, {label}"), Workload::Put, size, keys);
            let get = Load { name: format!("GET {size}, {label}"), workload: Workload::Get, ..put.clone() };
            make_bucket(&put, target)?;
            for load in [put, get] {
                eprintln!("{} …", load.name);
                let before = cpu_seconds(probes)?;
                let mut outcome = drive(&load, target)?;
                outcome.server =
                    Some(ServerUse { cpu_seconds: Some(cpu_seconds(probes)? - before), ..ServerUse::default() });
                rows.push(TableRow::new(&load, outcome));
            }
        }
        Ok(rows)
    }
}

/// Returns the CPU time that all these processes have used so far.
fn cpu_seconds(probes: &[ServerProbe]) -> Result<f64> {
    probes.iter().map(|probe| probe.snapshot()?.cpu_seconds.context("the CPU time of a process is unknown")).sum()
}

/// Writes a certificate for 127.0.0.1 into `directory`.
fn issue(authority: &Authority, directory: &Path) -> Result<CertificateFiles> {
    let identity = Identity::new(Role::Gateway, "benchmark").map_err(anyhow::Error::msg)?;
    let order =
        CertificateOrder { identity, hosts: vec!["127.0.0.1".to_owned()], lifetime: Duration::from_secs(86_400) };
    let issued = authority.issue(&order)?;
    let files = CertificateFiles { chain: directory.join("tls.crt"), key: directory.join("tls.key") };
    fs::write(&files.chain, issued.certificate_pem)?;
    fs::write(&files.key, issued.key_pem)?;
    Ok(files)
}
