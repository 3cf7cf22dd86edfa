//! Measures how a server heals (docs/internals/benchmarks-features.md).
//!
//! The benchmark stores objects in a server with eight disks. The server loses one disk while it is idle, and another
//! one under load. Then it gets a new disk. At least six disks are left at all times, so the geometry stays 4 + 2.

mod clients;
mod course;
mod figures;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use self::clients::Clients;
use self::course::{Course, wait_for_page, watch_healthy};
use self::figures::Figures;
use crate::arguments::HealingArguments;
use crate::floor::{FLOOR_TIME, measure_floor};
use crate::server_process::ServerProcess;

/// Runs `cairn bench healing` and prints its table.
pub(crate) fn run(arguments: &HealingArguments) -> Result<()> {
    fs::create_dir_all(&arguments.dir).with_context(|| format!("could not create {}", arguments.dir.display()))?;
    let floor = measure_floor(&arguments.dir, FLOOR_TIME)?;
    let directory = tempfile::Builder::new().prefix("healing-").tempdir_in(&arguments.dir)?;
    let binary = arguments.binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let machine = Machine { binary, directory: directory.path() };

    eprintln!("storing objects …");
    let server = machine.start(8)?;
    let clients = Clients::fill(&server.target(), arguments.objects)?;

    eprintln!("rebuild, idle …");
    let server = machine.lose_last_disk(server)?;
    let idle = Course::watch(&server)?;

    eprintln!("rebuild, under load …");
    let ((), before) = clients.during(&server.target(), || watch_healthy(&server))?;
    let server = machine.lose_last_disk(server)?;
    let (loaded, during) = clients.during(&server.target(), || Course::watch(&server))?;

    eprintln!("adding a disk …");
    drop(server);
    fs::create_dir(directory.path().join("disk7"))?;
    let server = machine.start(7)?;
    let growth = Course::watch(&server)?;
    let disks = growth.wait_for_sweep(&server)?;

    let device_bytes_per_second = floor.write_gb_per_second * 1e9;
    let figures = Figures { device_bytes_per_second, idle, loaded, before, during, growth, disks };
    print!("{}\n{}", figures.render(), floor.render());
    Ok(())
}

/// Starts one server after another, always on the same data directories.
struct Machine<'a> {
    binary: PathBuf,
    directory: &'a Path,
}

impl Machine<'_> {
    fn start(&self, disks: usize) -> Result<ServerProcess> {
        ServerProcess::start(&self.binary, self.directory, disks)
    }

    /// Starts the server again without its last disk, and removes that disk with `cairn admin disk remove`. Rebuilding
    /// then begins at once.
    fn lose_last_disk(&self, server: ServerProcess) -> Result<ServerProcess> {
        let count = wait_for_page(&server, |page| page.places_not_whole == 0)?.disks.len();
        drop(server);
        let name = format!("disk{count}");
        fs::remove_dir_all(self.directory.join(&name))?;
        let server = self.start(count - 1)?;
        let page = wait_for_page(&server, |page| page.missing().count() == 1)?;
        let lost = page.missing().next().expect("one disk is missing");
        server.administer(&["disk", "remove", &lost.disk.to_string()])?;
        Ok(server)
    }
}
