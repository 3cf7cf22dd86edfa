//! The `cairn` binary. It runs the roles of a cluster (`server`, `metadata`, `storage`, `gateway`, `replicator`) and
//! the commands of its operators (`cluster`, `admin`, `config`, `bench`).

mod admin;
mod backup_file;
mod bench;
mod braces;
mod cli;
mod cluster;
mod config;
mod credentials;
mod directories;
mod dropin;
mod examples;
mod founding;
mod kubernetes;
mod release;
mod roles;
mod root_key;
mod telemetry;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    dropin::run().unwrap_or_else(|| exit_code("cairn", cli::run()))
}

/// Prints the error of a program, and returns its exit status.
fn exit_code(program: &str, result: anyhow::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !error.is::<roles::AlreadyLogged>() {
                eprintln!("{program}: {error:#}");
            }
            ExitCode::FAILURE
        }
    }
}
