//! The `cairn` binary. It runs the roles of a cluster (`server`, `metadata`, `storage`, `gateway`, `replicator`) and
//! the commands of its operators (`cluster`, `admin`, `config`, `bench`).
//!
//! This crate has the command line, and the commands of `cairn admin`. All else is in the libraries under `src`.

mod admin;
mod auth_proxy;
mod cli;
mod compartment;
mod completions;
mod examples;
mod guesses;
mod migrate;
#[cfg(test)]
mod reference_page;
mod rehearsal;
mod s3_endpoint;

use std::process::ExitCode;

use cairn_allocator as _;

fn main() -> ExitCode {
    cairn_dropin::run().unwrap_or_else(|| cairn_process::exit_code("cairn", cli::run()))
}
