//! Measures the cost of access logs against its goal (docs/internals/benchmarks-features.md).

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::arguments::IdentityArguments;
use crate::drive::run_request;
use crate::figure::Figure;
use crate::identity::{ROUNDS, Side, compare};
use crate::load::Workload;
use crate::payload::PayloadSigning;
use crate::server_process::ServerProcess;
use crate::table::Plan;

const LOGGING: &str = "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket>\
                       <TargetPrefix>log/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>";

/// Runs `cairn bench logs` and prints its table.
pub(crate) fn run(arguments: &IdentityArguments) -> Result<()> {
    let IdentityArguments { dir, binary, seconds } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let directory = tempfile::Builder::new().prefix("logs-").tempdir_in(dir)?;
    let server = ServerProcess::start(&binary.clone().map_or_else(std::env::current_exe, Ok)?, directory.path(), 6)?;
    let plan = Plan { time: Duration::from_secs(*seconds) / ROUNDS, list_keys: 0, payload: PayloadSigning::Unsigned };
    let side = |bucket| Side::new(&server, &plan, bucket);
    let (logged, plain, logs) = (side("logged")?, side("plain")?, side("logs")?);
    let policy = json!({"Statement": {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::logs/*",
    }});
    configure(&logs, "policy=", policy.to_string())?;
    configure(&logged, "logging=", LOGGING.to_owned())?;
    logged.fill()?;
    plain.fill()?;
    let [value, base] = compare(&server, [&logged, &plain], Workload::Put)?;
    Figure::print_head();
    Figure { name: "CPU µs of PUT 4 KiB, with and without access logs", value, base, goal: "at most 1.05" }.print();
    Ok(())
}

fn configure(side: &Side, query: &str, document: String) -> Result<()> {
    let answer = run_request(&side.puts, &side.target, async |worker| worker.configure(query, document).await)?;
    ensure!(answer.status < 300, "PUT ?{query} has failed: {}", String::from_utf8_lossy(&answer.body));
    Ok(())
}
