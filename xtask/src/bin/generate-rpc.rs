//! Generates Rust code from `proto/` into the folder that the argument names. It needs no `protoc`.
//!
//! This is a program of its own, behind the feature `generate-rpc`, so that other commands do not compile its crates.

use anyhow::{Context, Result};

fn main() -> Result<()> {
    let folder = std::env::args_os().nth(1).context("usage: generate-rpc FOLDER")?;
    let files = protox::compile(["cairn/rpc/v1/peer.proto"], ["proto"])?;
    Ok(tonic_prost_build::configure().bytes(".").out_dir(folder).compile_fds(files)?)
}
