//! Measures how long a stop, a failover and a change of credentials take, and the CPU time of an idle cluster
//! (docs/internals/benchmarks-features.md).
//!
//! Tests check that these things happen, but a busy machine would break a limit on their time. So the times are
//! measured here. A wrong outcome is an error; a time above the promise is only printed.

mod clients;

use std::fs;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use cairn_s3::auth::SecretKey;
use cairn_tls::{CERTIFICATE_FILE, Credentials, PemFile};
use cairn_types::Role;
use serde::Deserialize;

use self::clients::{GatewayClient, Outcome, StorageClient, certificate_of};
use crate::arguments::DelaysArguments;
use crate::limits::DELAY_TIMEOUT;
use crate::server_process::{ClusterProcesses, ProcessEntry, ServerProcess};
use crate::server_use::wait_until;
use crate::target::BenchTarget;

const DISKS: usize = 6;
const GATEWAYS: usize = 2;
/// Each bucket lands in a random one of eight shards, so 40 buckets almost surely reach a shard of the killed node.
const BUCKETS: usize = 40;
/// Storage nodes poll all shards for a minute after their start. The cluster counts as idle after that.
const SETTLING_TIME: Duration = Duration::from_secs(65);
/// Long enough for two passes of the most frequent jobs, and for the kernel's steps of 10 ms to hardly matter.
const IDLE_TIME: Duration = Duration::from_secs(30);
const NO_PROMISE: &str = "–";

/// Runs `cairn bench delays` and prints its table, one row after each measurement.
pub(crate) fn run(arguments: &DelaysArguments) -> Result<()> {
    fs::create_dir_all(&arguments.dir).with_context(|| format!("could not create {}", arguments.dir.display()))?;
    let binary = arguments.binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let new_directory = || tempfile::Builder::new().prefix("delays-").tempdir_in(&arguments.dir);
    println!("| Delay | Measured | Promised |\n|---|---|---|");

    let directory = new_directory()?;
    let server = ServerProcess::start(&binary, directory.path(), DISKS)?;
    print_row("stop of an idle server", server.time_stop(), NO_PROMISE)?;

    let directory = new_directory()?;
    let cluster = ClusterProcesses::start(&binary, directory.path(), GATEWAYS)?;
    print_row("stop of an idle cluster", cluster.time_stop(), NO_PROMISE)?;

    // The promises are X6, X7 and L1 of docs/internals/invariants.md, and those of docs/operate/certificates.md.
    let directory = new_directory()?;
    let cluster = ClusterProcesses::start(&binary, directory.path(), GATEWAYS)?;
    println!("| CPU of an idle cluster | {:.1} % of a core | {NO_PROMISE} |", idle_percent(&cluster)?);
    print_row("access key deleted, until the other gateway refuses it", delete_key(&cluster), "5 s")?;
    print_row("certificate revoked, until every storage node refuses it", revoke(&cluster), "5 s")?;
    print_row("certificates renewed, until every node presents its new one", renew(&cluster), "10 s")?;
    // This row comes last, because the killed node stays down.
    print_row("leader killed, until writes succeed", kill_leader(&cluster), "30 s (a new leader: 10 s)")
}

fn print_row(name: &str, time: Result<Duration>, promise: &str) -> Result<()> {
    let seconds = time.with_context(|| format!("could not measure the row \"{name}\""))?.as_secs_f64();
    println!("| {name} | {seconds:.2} s | {promise} |");
    Ok(())
}

/// Returns the share of one core that a cluster without clients takes, in percent.
fn idle_percent(cluster: &ClusterProcesses) -> Result<f64> {
    thread::sleep(SETTLING_TIME);
    let before = cluster.cpu_seconds()?;
    let start = Instant::now();
    thread::sleep(IDLE_TIME);
    Ok(100.0 * (cluster.cpu_seconds()? - before) / start.elapsed().as_secs_f64())
}

/// Deletes an access key through the first gateway. Returns the time until the second gateway refuses the key.
fn delete_key(cluster: &ClusterProcesses) -> Result<Duration> {
    #[derive(Deserialize)]
    struct Account {
        access_key: String,
        secret_key: String,
    }

    let create = ["admin", "account", "create", "delays", "--email", "delays@example.org", "--json"];
    let Account { access_key, secret_key } = serde_json::from_slice(&output_of(&mut cluster.command(&create)?)?)?;
    let target = BenchTarget { access_key, secret_key: SecretKey::new(secret_key), ..cluster.target(1)? };
    let mut client = GatewayClient::new(&target)?;
    ensure!(client.list_buckets()? == Outcome::Served, "the key was refused before its deletion");
    let start = Instant::now();
    output_of(&mut cluster.command(&["admin", "key", "delete", &target.access_key])?)?;
    wait_until(DELAY_TIMEOUT, || Ok(client.list_buckets()? == Outcome::Refused))?;
    Ok(start.elapsed())
}

/// Revokes an operator's certificate. Returns the time until every storage node refuses it on an open connection.
fn revoke(cluster: &ClusterProcesses) -> Result<Duration> {
    const NAME: &str = "leaving";
    output_of(&mut cert_command(cluster, &["issue", "operator", NAME])?)?;
    let credentials = Credentials::read(&cluster.certificates.join(NAME), Role::Operator)?;
    let mut clients = Vec::new();
    for node in cluster.with_role("storage") {
        let mut client = StorageClient::connect(node, &credentials)?;
        ensure!(client.ask_status()? == Outcome::Served, "{} refused the certificate before its revocation", node.name);
        clients.push(client);
    }
    let metadata: Vec<&str> = cluster.with_role("metadata").map(|node| node.address.as_str()).collect();
    let mut command = cert_command(cluster, &["revoke", NAME, "--metadata", &metadata.join(",")])?;
    let start = Instant::now();
    output_of(command.arg("--certificates").arg(cluster.certificates.join("operator")))?;
    // Ask every node in each round, because a node may close an idle connection.
    wait_until(DELAY_TIMEOUT, || {
        let outcomes = clients.iter_mut().map(StorageClient::ask_status).collect::<Result<Vec<_>>>()?;
        Ok(outcomes.iter().all(|outcome| *outcome == Outcome::Refused))
    })?;
    Ok(start.elapsed())
}

/// Renews all certificates. Returns the time until every metadata and storage node presents its new one.
fn renew(cluster: &ClusterProcesses) -> Result<Duration> {
    let operator = Credentials::read(&cluster.certificates.join("operator"), Role::Operator)?;
    let nodes: Vec<_> = cluster.with_role("metadata").chain(cluster.with_role("storage")).collect();
    let old = nodes.iter().map(|node| certificate_of(node, &operator)).collect::<Result<Vec<_>>>()?;
    let start = Instant::now();
    output_of(&mut cert_command(cluster, &["renew", "--all"])?)?;
    for (node, old) in nodes.into_iter().zip(old) {
        let new = PemFile::read(&cluster.certificates.join(&node.name).join(CERTIFICATE_FILE))?.certificates()?;
        ensure!(!new.contains(&old), "the certificate of {} was not renewed", node.name);
        wait_until(DELAY_TIMEOUT, || Ok(new.contains(&certificate_of(node, &operator)?)))?;
    }
    Ok(start.elapsed())
}

/// Kills the metadata node that leads the most shards. Returns the time until every bucket has taken a write.
fn kill_leader(cluster: &ClusterProcesses) -> Result<Duration> {
    let mut client = GatewayClient::new(&cluster.target(0)?)?;
    let buckets: Vec<String> = (0..BUCKETS).map(|number| format!("/delays-{number}")).collect();
    for bucket in &buckets {
        client.put_until_served(bucket)?;
        client.put_until_served(&format!("{bucket}/before"))?;
    }
    busiest_leader(cluster)?.kill()?;
    let start = Instant::now();
    for bucket in &buckets {
        client.put_until_served(&format!("{bucket}/after"))?;
    }
    Ok(start.elapsed())
}

fn busiest_leader(cluster: &ClusterProcesses) -> Result<&ProcessEntry> {
    #[derive(Deserialize)]
    struct Status {
        nodes: Vec<Node>,
        shards: Vec<Shard>,
    }
    #[derive(Deserialize)]
    struct Node {
        node: u64,
        name: String,
    }
    #[derive(Deserialize)]
    struct Shard {
        leader: Option<u64>,
    }

    let page = output_of(&mut cluster.command(&["admin", "status", "--json"])?)?;
    let Status { nodes, shards } = serde_json::from_slice(&page)?;
    let led = |node: &&Node| shards.iter().filter(|shard| shard.leader == Some(node.node)).count();
    let leader = nodes.iter().max_by_key(led).filter(|node| led(node) > 0).context("no shard has a leader")?;
    let process = cluster.with_role("metadata").find(|process| process.name == leader.name);
    process.with_context(|| format!("the cluster has no process {}", leader.name))
}

fn cert_command(cluster: &ClusterProcesses, words: &[&str]) -> Result<Command> {
    let mut command = cluster.command(&["cluster", "cert"])?;
    command.args(words).arg("--dir").arg(&cluster.certificates);
    Ok(command)
}

/// Runs a command that must succeed, and returns its output. The output must fit into a pipe (64 KiB).
fn output_of(command: &mut Command) -> Result<Vec<u8>> {
    let words = command.get_args().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let ended = wait_until(DELAY_TIMEOUT, || Ok(child.try_wait()?.is_some()));
    if ended.is_err() {
        child.kill()?;
    }
    let output = child.wait_with_output()?;
    ended.with_context(|| format!("`cairn {words}` did not end"))?;
    ensure!(output.status.success(), "`cairn {words}` failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}
