//! Compares the CPU time of requests under a transit key with that under a built-in key.
//!
//! A thread stands in for Vault. That does not change the result, because the server calls Vault only once a minute.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

use anyhow::Result;
use serde_json::{Value, json};

use super::{Side, compare};
use crate::drive::run_request;
use crate::figure::Figure;
use crate::load::Workload;
use crate::server_process::ServerProcess;
use crate::table::Plan;

pub(super) fn measure(server: &ServerProcess, plan: &Plan) -> Result<()> {
    server.administer(&["kms", "service", "add", "vault", "--url", &start_stand_in()?, "--login", "token"])?;
    server.administer(&["kms", "create", "transit", "--transit", "key"])?;
    server.administer(&["kms", "create", "built-in"])?;
    let (transit, built_in) = (encrypted(server, plan, "transit")?, encrypted(server, plan, "built-in")?);
    for (name, workload) in [
        ("CPU µs of PUT 4 KiB, with a transit key and a built-in one", Workload::Put),
        ("CPU µs of GET 4 KiB, with a transit key and a built-in one", Workload::Get),
    ] {
        let [value, base] = compare(server, [&transit, &built_in], workload)?;
        Figure { name, value, base, goal: "at most 1.05" }.print();
    }
    Ok(())
}

/// Makes a bucket whose default encryption is the key of the same name.
fn encrypted(server: &ServerProcess, plan: &Plan, key: &str) -> Result<Side> {
    let side = Side::new(server, plan, key)?;
    run_request(&side.puts, &side.target, async |worker| worker.set_kms_key(key).await)?;
    side.fill().map(|()| side)
}

/// Starts a transit engine whose ciphertext is the plaintext, and returns its URL. It ends with the process.
fn start_stand_in() -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    std::thread::spawn(move || listener.incoming().try_for_each(|stream| answer(&stream?)));
    Ok(url)
}

fn answer(mut stream: &TcpStream) -> Result<()> {
    let (mut reader, mut length) = (BufReader::new(stream), 0);
    for line in reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        length = line.to_lowercase().strip_prefix("content-length: ").map_or(Ok(length), str::parse)?;
    }
    let request: Value = serde_json::from_reader(reader.take(length)).unwrap_or_default();
    let body =
        json!({ "data": { "ciphertext": request["plaintext"], "plaintext": request["ciphertext"] } }).to_string();
    Ok(write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())?)
}
