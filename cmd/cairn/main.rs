//! The `cairn` binary. It runs the roles of a cluster (`server`, `metadata`, `storage`, `gateway`) and the commands of
//! its operators (`cluster`, `admin`, `config`, `bench`).

mod admin;
mod bench;
mod braces;
mod cli;
mod cluster;
mod config;
mod credentials;
mod directories;
mod examples;
mod founding;
mod release;
mod roles;
mod root_key;
mod telemetry;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    match cli::run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !error.is::<roles::AlreadyLogged>() {
                eprintln!("cairn: {error:#}");
            }
            ExitCode::FAILURE
        }
    }
}
