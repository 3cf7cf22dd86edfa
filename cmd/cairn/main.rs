//! The `cairn` binary. It runs the roles of a cluster (`server`, `metadata`, `storage`, `gateway`, `replicator`) and
//! the commands of its operators (`cluster`, `admin`, `config`, `bench`).
//!
//! The modules form layers. A module may use its own layer and the layers that follow in this list:
//!
//! 1. The command lines: `cli`, `examples`, `completions`, and `dropin` for the commands of MinIO.
//! 2. The commands: `admin`, `cluster`, `kubernetes`.
//! 3. The processes of a cluster: `roles`.
//! 4. The admin port of each process: `admin_listener`.
//! 5. The configuration, and the conversion of old data: `config`, `default_buckets`, `format0`.
//! 6. Requests to a cluster: `founding`, `root_key`, `register`, `s3_client`, `http_client`.
//! 7. Files and text: `telemetry`, `backup_file`, `cluster_key`, `release`, `directories`, `credentials`,
//!    `output`, `text_file`, `braces`.

mod admin;
mod admin_listener;
mod backup_file;
mod braces;
mod cli;
mod cluster;
mod cluster_key;
mod completions;
mod config;
mod credentials;
mod default_buckets;
mod directories;
mod dropin;
mod examples;
mod format0;
mod founding;
mod http_client;
mod kubernetes;
mod output;
mod register;
mod release;
mod roles;
mod root_key;
mod s3_client;
mod telemetry;
mod text_file;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    dropin::run().unwrap_or_else(|| cli::exit_code("cairn", cli::run()))
}
