//! Measures the OSS dialect and image processing against their goals (docs/internals/benchmarks-features.md).

mod dialects;
mod images;

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use tokio::task::JoinSet;

use crate::arguments::IdentityArguments;
use crate::connection::{BodyHandling, Connection};
use crate::drive::runtime;
use crate::figure::Figure;
use crate::operation::expect;
use crate::pieces::Pieces;
use crate::server_process::ServerProcess;
use crate::signature::{Signer, UnsignedRequest};
use crate::target::{BenchTarget, Endpoint};

/// Both sides of a comparison take turns, so that the machine's changing speed favours neither.
const ROUNDS: u32 = 8;
const CONNECTIONS: usize = 32;
static SMALL_OBJECT: [u8; 4_096] = [b'x'; 4_096];

/// Runs `cairn bench oss` and prints its table.
pub(crate) fn run(arguments: &IdentityArguments) -> Result<()> {
    let IdentityArguments { dir, binary, seconds } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let directory = tempfile::Builder::new().prefix("oss-").tempdir_in(dir)?;
    let photo = images::make_photo(directory.path())?;
    let binary = binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let server = ServerProcess::start_with_flags(&binary, directory.path(), 6, None, &["--memory", "512MiB"])?;
    Request::put("", &[]).send(&server)?;
    Figure::print_head();
    dialects::compare(&server, Duration::from_secs(*seconds))?;
    images::measure(&server, &photo, Duration::from_secs(*seconds))
}

#[derive(Clone, Copy)]
struct Request<'a> {
    method: &'static str,
    key: &'a str,
    /// In canonical form.
    query: &'a str,
    body: &'a [u8],
}

impl<'a> Request<'a> {
    fn put(key: &'a str, body: &'a [u8]) -> Self {
        Self { method: "PUT", key, query: "", body }
    }

    fn get(key: &'a str) -> Self {
        Self { method: "GET", key, query: "", body: &[] }
    }

    fn signed_for_s3(self, target: &BenchTarget) -> Bytes {
        let head = Signer::new(target).sign(&UnsignedRequest {
            method: self.method,
            path: &format!("/{}/{}", target.bucket, self.key),
            query: self.query,
            payload: "UNSIGNED-PAYLOAD",
            decoded_length: None,
            body_length: self.body.len() as u64,
            extra_headers: "",
        });
        [&head.bytes[..], self.body].concat().into()
    }

    fn send(self, server: &ServerProcess) -> Result<()> {
        let target = server.target();
        repeat(&target.endpoint, vec![self.signed_for_s3(&target)], Duration::ZERO, OnSlowDown::Fail).map(drop)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OnSlowDown {
    Fail,
    /// Waits for a tenth of a second, as an SDK would.
    Pause,
}

/// Sends each request on its own connection, once and then again until `time` is over. Counts the successes.
fn repeat(endpoint: &Endpoint, requests: Vec<Bytes>, time: Duration, on_slow_down: OnSlowDown) -> Result<u64> {
    let end = Instant::now() + time;
    runtime()?.block_on(async {
        let client = |request| repeat_one(Connection::new(endpoint), request, end, on_slow_down);
        requests.into_iter().map(client).collect::<JoinSet<_>>().join_all().await.into_iter().sum()
    })
}

async fn repeat_one(mut connection: Connection, request: Bytes, end: Instant, on_slow_down: OnSlowDown) -> Result<u64> {
    let mut count = 0;
    loop {
        let mut pieces = Pieces::default();
        pieces.push(request.clone());
        let answer = connection.exchange(pieces, BodyHandling::Count).await?;
        if answer.status == 503 && on_slow_down == OnSlowDown::Pause {
            tokio::time::sleep(Duration::from_millis(100)).await;
        } else {
            expect(&answer, 200)?;
            count += 1;
        }
        if Instant::now() >= end {
            return Ok(count);
        }
    }
}

fn cpu_seconds(server: &ServerProcess) -> Result<f64> {
    server.probe()?.snapshot()?.cpu_seconds.context("the server's CPU time is unknown")
}
