//! Runs `cairn bench`: turns its arguments into loads (streams of S3 requests), runs them, and prints the report.

use std::fs;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use cairn_s3::auth::SecretKey;

use crate::arguments::{BenchArguments, BenchCommand, FloorArguments, RunArguments, TableArguments};
use crate::drive::{drive, make_bucket, run_request, set_policy};
use crate::floor::{FLOOR_TIME, measure_cpu_costs, measure_floor};
use crate::keys::KeySet;
use crate::limits::DELETE_KEYS;
use crate::load::{Load, Pace, PolicyChoice, Stop, Workload};
use crate::payload::LoadPayload;
use crate::server_process::ServerProcess;
use crate::server_use::ServerProbe;
use crate::table::{Plan, TableRow, canonical_rows, fail_on_errors, render};
use crate::target::{BenchTarget, Endpoint};

/// Runs `cairn bench` and prints its report. Blocks the thread. If an operation fails, the function still prints the
/// report, and then returns an error.
pub fn run(arguments: BenchArguments) -> Result<()> {
    match arguments.command {
        BenchCommand::Run(arguments) => run_one(&arguments),
        BenchCommand::Table(arguments) => run_table(&arguments),
        BenchCommand::Healing(arguments) => crate::healing::run(&arguments),
        BenchCommand::Replication(arguments) => crate::replication::run(&arguments),
        BenchCommand::Lifecycle(arguments) => crate::lifecycle::run(&arguments),
        BenchCommand::Logs(arguments) => crate::logs::run(&arguments),
        BenchCommand::Select(arguments) => crate::select::run(&arguments),
        BenchCommand::Tenants(arguments) => crate::tenants::run(&arguments),
        BenchCommand::Events(arguments) => crate::events::run(&arguments),
        BenchCommand::Website(arguments) => crate::website::run(&arguments),
        BenchCommand::Oss(arguments) => crate::oss::run(&arguments),
        BenchCommand::Delays(arguments) => crate::delays::run(&arguments),
        BenchCommand::Tls(arguments) => crate::tls_cost::run(&arguments),
        BenchCommand::Identity(arguments) => crate::identity::run(&arguments),
        BenchCommand::Floor(arguments) => run_floor(&arguments),
    }
}

fn secret_key(arguments: &RunArguments) -> Result<String> {
    if let Some(secret_key) = &arguments.secret_key {
        eprintln!(
            "warning: --secret-key: other users of this machine can see this secret in the list of processes. Use the \
             variable AWS_SECRET_ACCESS_KEY instead"
        );
        return Ok(secret_key.clone());
    }
    std::env::var("AWS_SECRET_ACCESS_KEY")
        .context("set the secret key in the environment variable AWS_SECRET_ACCESS_KEY")
}

fn run_one(arguments: &RunArguments) -> Result<()> {
    let target = BenchTarget {
        endpoint: endpoint_of(arguments)?,
        bucket: arguments.bucket.clone(),
        region: arguments.region.clone(),
        access_key: arguments.access_key.clone(),
        secret_key: SecretKey::new(secret_key(arguments)?),
        session_token: None,
    };
    let probe = ServerProbe { pid: arguments.pid, metrics: arguments.metrics_url.clone() };
    let load = load_of(arguments)?;
    make_bucket(&load, &target)?;
    if arguments.stored {
        check_stored(&load, &target)?;
    } else {
        prepare(&load, arguments.objects, &target)?;
    }
    let row = measured(&load, &target, &probe)?;
    if arguments.json {
        println!("{:#}", row.outcome.to_json());
    } else {
        print!("{}", render(std::slice::from_ref(&row)));
    }
    fail_on_errors(&[row])
}

fn endpoint_of(arguments: &RunArguments) -> Result<Endpoint> {
    let endpoint = arguments.endpoint.clone();
    match &arguments.ca_file {
        None => Ok(endpoint),
        Some(ca_file) if endpoint.has_tls() => Ok(endpoint.with_tls(ca_file.clone())),
        Some(_) => bail!("--ca-file needs an endpoint that begins with https://"),
    }
}

fn load_of(arguments: &RunArguments) -> Result<Load> {
    if arguments.rate.is_some_and(|rate| rate.is_nan() || rate <= 0.0) {
        bail!("--rate must be greater than 0");
    }
    let prefix = arguments.prefix.clone().unwrap_or_else(|| format!("run-{}", std::process::id()));
    let keys = if arguments.stored { KeySet::stored(&prefix, arguments.objects) } else { KeySet::new(&prefix) };
    let time = arguments.seconds;
    Ok(Load {
        name: format!("{:?} {}", arguments.workload, arguments.size),
        workload: arguments.workload,
        keys: Arc::new(keys.in_folders(arguments.folders)),
        payload: LoadPayload::new(arguments.size, arguments.payload),
        connections: arguments.connections.max(1),
        threads: arguments.threads.max(1),
        pace: arguments.rate.map_or(Pace::Closed, |per_second| Pace::Open { per_second }),
        stop: arguments.operations.map_or(Stop::After(time), |operations| Stop::Either { time, operations }),
        policy: PolicyChoice::None,
    })
}

/// Stores the objects that the workload will read, list or delete. This is not measured, and any error ends the run.
fn prepare(load: &Load, objects: u64, target: &BenchTarget) -> Result<()> {
    if load.workload == Workload::Put || objects == 0 {
        return Ok(());
    }
    let puts = Load {
        name: "prepare".to_owned(),
        workload: Workload::Put,
        pace: Pace::Closed,
        stop: Stop::Operations(objects),
        ..load.clone()
    };
    let outcome = drive(&puts, target)?;
    match outcome.first_error {
        Some(error) => bail!("could not store the objects that the workload needs: {error}"),
        None => Ok(()),
    }
}

/// Checks the first and the last object that a load can reach, for the workloads whose own answers prove too little: a
/// copy does not report its size, and the deletion of a missing key succeeds.
pub(crate) fn check_stored(load: &Load, target: &BenchTarget) -> Result<()> {
    let operations = match load.stop {
        Stop::Operations(operations) | Stop::Either { operations, .. } => operations,
        Stop::After(_) => u64::MAX,
    };
    let reached = match load.workload {
        Workload::Copy => u64::MAX,
        Workload::Delete => operations,
        Workload::DeleteObjects => operations.saturating_mul(DELETE_KEYS),
        _ => 0,
    };
    let Some(last) = load.keys.made().min(reached).checked_sub(1) else { return Ok(()) };
    run_request(load, target, async |worker| {
        for number in [0, last] {
            let checked = match load.workload {
                Workload::Copy => worker.describe(number).await.map(drop),
                _ => worker.refuse_if_missing(number).await,
            };
            checked.with_context(|| {
                let key = load.keys.key(number);
                format!("--stored needs the object {key}: give --objects, --folders and --size of the earlier run")
            })?;
        }
        Ok(())
    })
}

/// Runs a load and measures the server's CPU time, memory and disk writes during it.
fn measured(load: &Load, target: &BenchTarget, probe: &ServerProbe) -> Result<TableRow> {
    probe.reset_peak();
    let before = probe.snapshot()?;
    let mut outcome = drive(load, target)?;
    outcome.server = Some(probe.snapshot()?.since(&before));
    Ok(TableRow::new(load, outcome))
}

fn run_table(arguments: &TableArguments) -> Result<()> {
    fs::create_dir_all(&arguments.dir).with_context(|| format!("could not create {}", arguments.dir.display()))?;
    let floor = measure_floor(&arguments.dir, FLOOR_TIME)?;
    let directory = tempfile::Builder::new().prefix("table-").tempdir_in(&arguments.dir)?;
    let binary = arguments.binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let server = ServerProcess::start(&binary, directory.path(), 6)?;
    let idle = server.probe()?.snapshot()?.resident_bytes;
    let rows = measure_rows(arguments, &server)?;
    drop(server);
    if arguments.json {
        let rows: Vec<_> = rows.iter().map(|row| row.outcome.to_json()).collect();
        println!("{:#}", serde_json::json!({ "rows": rows, "floor": floor, "idle_bytes": idle }));
    } else {
        print!("{}\n{}{}", render(&rows), crate::table::render_memory(idle, &rows), floor.render());
    }
    fail_on_errors(&rows)
}

fn measure_rows(arguments: &TableArguments, server: &ServerProcess) -> Result<Vec<TableRow>> {
    let plan = Plan { time: arguments.seconds, list_keys: arguments.list_keys, payload: arguments.payload };
    let (target, probe) = (server.target(), server.probe()?);
    let wanted = |name: &str| arguments.only.as_deref().is_none_or(|only| name.contains(only));
    let loads = canonical_rows(&plan);
    if let Some(first) = loads.first() {
        make_bucket(first, &target)?;
    }
    let mut rows = Vec::new();
    for load in &loads {
        // Each load is one row of the printed table. A load that stores objects always runs, because later loads need
        // these objects.
        if !wanted(&load.name) && load.workload != Workload::Put {
            continue;
        }
        eprintln!("{} …", load.name);
        if load.workload == Workload::Mixed {
            prepare(load, MIXED_OBJECTS, &target)?;
        }
        if load.policy != PolicyChoice::None {
            set_policy(load, load.policy, &target)?;
        }
        let row = measured(load, &target, &probe)?;
        if load.policy != PolicyChoice::None {
            set_policy(load, PolicyChoice::None, &target)?;
        }
        if wanted(&load.name) {
            rows.push(row);
        }
    }
    Ok(rows)
}

/// Number of objects that are stored before a load with `Workload::Mixed`, so that it has something to read.
const MIXED_OBJECTS: u64 = 50;

/// Measures and prints the peak rates of this machine's CPU and disk (the "floor"), or its CPU costs.
fn run_floor(arguments: &FloorArguments) -> Result<()> {
    if arguments.cpu {
        println!("{}", serde_json::to_string_pretty(&measure_cpu_costs(&arguments.dir, arguments.seconds)?)?);
        return Ok(());
    }
    let floor = measure_floor(&arguments.dir, arguments.seconds)?;
    print!("{}", floor.render());
    Ok(())
}
