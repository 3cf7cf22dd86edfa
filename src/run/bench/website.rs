//! Compares a GET on the website port with an anonymous GET on the S3 port
//! (docs/internals/benchmarks-features.md).

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use cairn_types::KIB;
use serde_json::json;
use tokio::task::JoinSet;

use crate::arguments::IdentityArguments;
use crate::connection::{BodyHandling, Connection};
use crate::drive::run_request;
use crate::figure::Figure;
use crate::keys::KeySet;
use crate::load::Workload;
use crate::operation::{Operation, expect};
use crate::payload::PayloadSigning;
use crate::pieces::Pieces;
use crate::server_process::{ServerProcess, free_address};
use crate::size::ByteSize;
use crate::table::{Plan, row};
use crate::target::Endpoint;

/// The two ports take turns, so that the machine's changing speed favours neither.
const ROUNDS: u32 = 8;
const PAGE_BYTES: u64 = 4 * KIB;
const WEBSITE: &str = "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument></WebsiteConfiguration>";

/// Runs `cairn bench website` and prints its table.
pub(crate) fn run(arguments: &IdentityArguments) -> Result<()> {
    let IdentityArguments { dir, binary, seconds } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let directory = tempfile::Builder::new().prefix("website-").tempdir_in(dir)?;
    let (binary, address) = (binary.clone().map_or_else(std::env::current_exe, Ok)?, free_address()?);
    let flags = ["--website-listen", &address, "--website-domain", "test", "--domain", "test"];
    let server = ServerProcess::start_with_flags(&binary, directory.path(), 6, None, &flags)?;
    let plan = Plan { time: Duration::from_secs(*seconds) / ROUNDS, list_keys: 0, payload: PayloadSigning::Chunked };
    let (target, load) =
        (server.target(), row(&plan, "site", Workload::Put, ByteSize(PAGE_BYTES), KeySet::new("pages")));
    let objects = format!("arn:aws:s3:::{}/*", target.bucket);
    let public = json!({"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": objects});
    run_request(&load, &target, async |worker| {
        worker.make_bucket().await?;
        worker.run(&Operation::Put(0)).await?;
        expect(&worker.configure("policy=", json!({"Statement": public}).to_string()).await?, 204)?;
        expect(&worker.configure("website=", WEBSITE.to_owned()).await?, 200)
    })?;

    let request = Bytes::from(format!("GET /{} HTTP/1.1\r\nHost: {}.test\r\n\r\n", load.keys.key(0), target.bucket));
    let ports: [Endpoint; 2] = [format!("http://{address}").parse()?, target.endpoint.clone()];
    let cpu = || server.probe()?.snapshot()?.cpu_seconds.context("the server's CPU time is unknown");
    let (mut used, mut requests) = ([0.0; 2], [0; 2]);
    for side in (0..ROUNDS).flat_map(|round| if round % 2 == 0 { [0, 1] } else { [1, 0] }) {
        let before = cpu()?;
        requests[side] += run_request(&load, &target, async |_| {
            let visitor = |_| visit(Connection::new(&ports[side]), request.clone(), plan.time);
            (0..load.connections).map(visitor).collect::<JoinSet<_>>().join_all().await.into_iter().sum::<Result<u64>>()
        })?;
        used[side] += cpu()? - before;
    }
    let [value, base] = [0, 1].map(|side| used[side] * 1e6 / requests[side] as f64);
    Figure::print_head();
    Figure { name: "CPU µs of an anonymous GET 4 KiB, website and S3", value, base, goal: "at most 1.1" }.print();
    Ok(())
}

/// Repeats `request` for some time, and returns the number of answers.
async fn visit(mut connection: Connection, request: Bytes, time: Duration) -> Result<u64> {
    let (began, mut count) = (Instant::now(), 0);
    while began.elapsed() < time {
        let mut pieces = Pieces::default();
        pieces.push(request.clone());
        let answer = connection.exchange(pieces, BodyHandling::Count).await?;
        expect(&answer, 200)?;
        ensure!(answer.length == PAGE_BYTES, "the page has {} bytes instead of {PAGE_BYTES}", answer.length);
        count += 1;
    }
    Ok(count)
}
