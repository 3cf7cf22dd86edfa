//! Compares a thumbnail with that of `vipsthumbnail`, and measures plain GETs during a flood of thumbnails.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use cairn_types::MIB;

use super::{CONNECTIONS, OnSlowDown, ROUNDS, Request, SMALL_OBJECT, cpu_seconds, repeat};
use crate::figure::Figure;
use crate::random::Random;
use crate::server_process::ServerProcess;

const THUMBNAIL: Request<'static> =
    Request { method: "GET", key: "photo", query: "x-oss-process=image%2Fresize%2Cw_400", body: &[] };
/// More than the queue takes from one account.
const FLOOD_CONNECTIONS: usize = 160;

/// Writes a JPEG of 12 megapixels. Its grain makes the file about as large as that of a phone.
pub(super) fn make_photo(directory: &Path) -> Result<PathBuf> {
    let (mut random, mut file) = (Random::new(1), b"P6 4000 3000 255\n".to_vec());
    for (x, y) in (0..3_000).flat_map(|y| (0..4_000).map(move |x| (x, y))) {
        let grain = random.below(28);
        file.extend([x / 20, y / 15, x * y / 5_000 % 200].map(|value: u64| (value + grain) as u8));
    }
    fs::write(directory.join("photo.ppm"), file)?;
    run_vips(Command::new("vips").args(["copy", "photo.ppm", "photo.jpg[Q=89]"]).current_dir(directory))?;
    Ok(directory.join("photo.jpg"))
}

pub(super) fn measure(server: &ServerProcess, photo: &Path, time: Duration) -> Result<()> {
    Request::put(THUMBNAIL.key, &fs::read(photo)?).send(server)?;
    let (mut own, before) = (0.0, children_cpu_seconds()?);
    for _ in 0..ROUNDS {
        let start = cpu_seconds(server)?;
        THUMBNAIL.send(server)?;
        own += cpu_seconds(server)? - start;
        run_vips(Command::new("vipsthumbnail").arg(photo).args(["--size", "400x", "-o", "thumbnail.jpg[Q=85]"]))?;
    }
    let [value, base] = [own, children_cpu_seconds()? - before].map(|seconds| seconds * 1e3 / f64::from(ROUNDS));
    let name = "CPU ms of a thumbnail of 12 megapixels, Cairn and vipsthumbnail";
    Figure { name, value, base, goal: "at most 2" }.print();
    flood(server, time)
}

fn flood(server: &ServerProcess, time: Duration) -> Result<()> {
    Request::put("plain", &SMALL_OBJECT).send(server)?;
    let (target, probe) = (server.target(), server.probe()?);
    let load = |request: Request<'_>, connections, on_slow_down| {
        repeat(&target.endpoint, vec![request.signed_for_s3(&target); connections], time, on_slow_down)
    };
    let plain = || load(Request::get("plain"), CONNECTIONS, OnSlowDown::Fail);
    let alone = plain()?;
    probe.reset_peak();
    let (flooded, thumbnails) = thread::scope(|scope| {
        let flood = scope.spawn(|| load(THUMBNAIL, FLOOD_CONNECTIONS, OnSlowDown::Pause));
        (plain(), flood.join().expect("the flood does not panic"))
    });
    ensure!(thumbnails? > 0, "the server refused all thumbnails of the flood");
    THUMBNAIL.send(server)?;
    let [value, base] = [flooded?, alone].map(|count| count as f64 / time.as_secs_f64());
    let name = "GETs 4 KiB per second, during a flood of thumbnails and alone";
    Figure { name, value, base, goal: "at least 0.4" }.print();
    let value = probe.snapshot()?.peak_bytes.context("the memory of the server is unknown")? as f64 / MIB as f64;
    Figure { name: "peak MiB of the server during that flood, and its budget", value, base: 512.0, goal: "below 1" }
        .print();
    Ok(())
}

fn run_vips(command: &mut Command) -> Result<()> {
    let output =
        command.env("VIPS_CONCURRENCY", "1").output().context("could not start vips: install libvips-tools")?;
    ensure!(output.status.success(), "vips failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Returns the CPU time of the child processes that have ended: the fields `cutime` and `cstime`.
fn children_cpu_seconds() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks = fields.skip(13).take(2).map(str::parse::<f64>).sum::<Result<f64, _>>()?;
    Ok(ticks / rustix::param::clock_ticks_per_second() as f64)
}
