//! Measures SelectObjectContent against its goals (docs/internals/benchmarks-features.md).

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use cairn_types::MIB;

use crate::arguments::SelectArguments;
use crate::connection::{BodyHandling, Connection};
use crate::drive::runtime;
use crate::figure::Figure;
use crate::pieces::Pieces;
use crate::random::Random;
use crate::server_process::ServerProcess;
use crate::signature::{Signer, UnsignedRequest};

const QUERY: &str =
    "SELECT COUNT(*), SUM(CAST(_4 AS INT)) FROM S3Object WHERE _3 = 'city7' AND CAST(_5 AS FLOAT) > 500";
/// The memory is compared with that for a file which is this many times smaller.
const SIZE_RATIO: usize = 16;
const ROUNDS: usize = 3;
/// The first scrub of new disks begins 10 s after a start, and takes memory. Without this wait, only the longer query
/// would run beside it.
const START_WAIT: Duration = Duration::from_secs(20);

/// Prints the result of a query as CSV, and then its CPU seconds.
const DUCKDB: &str = "
import sys, time, duckdb
database = duckdb.connect(config={'threads': 1, 'autoinstall_known_extensions': False})
database.execute('SET enable_progress_bar = false')
table = f'read_csv($1, header = false, names = {[f\"_{n}\" for n in range(1, 7)]})'
start = time.process_time()
row = database.execute(sys.argv[1].replace('S3Object', table), [sys.argv[2]]).fetchone()
print(','.join(map(str, row)), time.process_time() - start)
";

/// Runs `cairn bench select` and prints its table.
pub(crate) fn run(arguments: &SelectArguments) -> Result<()> {
    let SelectArguments { dir, binary, mebibytes, python } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let binary = binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let directory = tempfile::Builder::new().prefix("select-").tempdir_in(dir)?;
    let start = || ServerProcess::start(&binary, directory.path(), 6);

    let blocks = vec![block()?; usize::from(*mebibytes)];
    let path = directory.path().join("large.csv");
    let mut file = File::create(&path)?;
    blocks.iter().try_for_each(|block| file.write_all(block))?;
    let (expected, duckdb_seconds) = ask_duckdb(python, &path)?;

    let server = start()?;
    send(&server, Request::Put, "", &[])?;
    send(&server, Request::Put, "large", &blocks)?;
    send(&server, Request::Put, "small", &blocks[..blocks.len() / SIZE_RATIO])?;
    server.time_stop()?;
    // Each file gets a new process, so that memory which the uploads have left behind hides nothing.
    let (small, large) = (measure(start()?, "small")?, measure(start()?, "large")?);
    ensure!(large.events.contains(&format!("{expected}\n")), "DuckDB found {expected}, but Cairn {:?}", large.events);

    Figure::print_head();
    let name = "CPU seconds of a query over CSV, in Cairn and in DuckDB on one thread";
    Figure { name, value: large.cpu_seconds, base: duckdb_seconds, goal: "at most 2" }.print();
    let name = "peak MiB of the server during that query, and over a sixteenth of the file";
    Figure { name, value: large.peak_mib, base: small.peak_mib, goal: "at most 1.2" }.print();
    Ok(())
}

/// Returns a MiB of orders. Every tenth has a quoted field.
fn block() -> Result<Bytes> {
    let (mut random, mut block) = (Random::new(1), Vec::new());
    while (block.len() as u64) < MIB {
        let [id, day, city, count, euros, cents] = [1 << 30, 18, 20, 100, 1_000, 100].map(|end| random.below(end));
        let note = if id.is_multiple_of(10) { "\"fragile, keep upright\"" } else { "leave it at the front door" };
        writeln!(block, "{id},2024-03-{}T12:00:00Z,city{city},{count},{euros}.{cents:02},{note}", day + 10)?;
    }
    Ok(block.into())
}

/// Returns the result, and the CPU seconds of the best round.
fn ask_duckdb(python: &Path, file: &Path) -> Result<(String, f64)> {
    let mut best = (String::new(), f64::INFINITY);
    for _ in 0..ROUNDS {
        let output = Command::new(python).args(["-c", DUCKDB, QUERY]).arg(file).output();
        let output = output.with_context(|| format!("could not start {}", python.display()))?;
        ensure!(output.status.success(), "DuckDB failed: {}", String::from_utf8_lossy(&output.stderr));
        let (result, seconds) = str::from_utf8(&output.stdout)?.split_once(' ').context("DuckDB printed no result")?;
        best = (result.to_owned(), best.1.min(seconds.trim().parse()?));
    }
    Ok(best)
}

struct Measured {
    events: String,
    cpu_seconds: f64,
    peak_mib: f64,
}

fn measure(server: ServerProcess, key: &str) -> Result<Measured> {
    let document = [Bytes::from(format!(
        "<SelectObjectContentRequest><Expression>{QUERY}</Expression><ExpressionType>SQL</ExpressionType>\
         <InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization>\
         </SelectObjectContentRequest>"
    ))];
    let (probe, mut events, mut cpu_seconds) = (server.probe()?, String::new(), f64::INFINITY);
    thread::sleep(START_WAIT);
    probe.reset_peak();
    for _ in 0..ROUNDS {
        let before = probe.snapshot()?;
        events = send(&server, Request::Select, key, &document)?;
        ensure!(events.contains("</Stats>"), "the query failed: {events:?}");
        let used = probe.snapshot()?.since(&before).cpu_seconds.context("the CPU time of the server is unknown")?;
        cpu_seconds = cpu_seconds.min(used);
    }
    let peak_bytes = probe.snapshot()?.peak_bytes.context("the memory of the server is unknown")?;
    server.time_stop()?;
    Ok(Measured { events, cpu_seconds, peak_mib: peak_bytes as f64 / MIB as f64 })
}

#[derive(Clone, Copy)]
enum Request {
    Put,
    Select,
}

fn send(server: &ServerProcess, kind: Request, key: &str, body: &[Bytes]) -> Result<String> {
    let target = server.target();
    let (method, query) = match kind {
        Request::Put => ("PUT", ""),
        Request::Select => ("POST", "select=&select-type=2"),
    };
    let head = Signer::new(&target).sign(&UnsignedRequest {
        method,
        path: &format!("/{}/{key}", target.bucket),
        query,
        payload: "UNSIGNED-PAYLOAD",
        decoded_length: None,
        body_length: body.iter().map(|piece| piece.len() as u64).sum(),
        extra_headers: "",
    });
    let mut request = Pieces::default();
    request.push(head.bytes);
    body.iter().for_each(|piece| request.push(piece.clone()));
    let answer = runtime()?.block_on(Connection::new(&target.endpoint).exchange(request, BodyHandling::Keep))?;
    let text = String::from_utf8_lossy(&answer.body).into_owned();
    ensure!(answer.status == 200, "the server answered with status {}: {text}", answer.status);
    Ok(text)
}
