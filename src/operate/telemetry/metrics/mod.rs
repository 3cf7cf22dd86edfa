//! The metrics of this process.
//!
//! To count events, use the macros of the `metrics` crate. To report a current value, such as the length of a queue,
//! use [`cairn_runtime::gauges`]. In both cases, the metric needs an entry in `table`.

mod page;
mod recorder;
mod reference;
mod table;

use std::fs;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, anyhow};
use cairn_activity::Counts;
use cairn_directories::release;
use cairn_runtime::{Clock, gauges};
use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

use self::page::Labels;
use self::recorder::Values;

pub use self::page::Page;
pub use self::reference::reference;

static VALUES: LazyLock<Values> = LazyLock::new(Values::default);
static IS_RECORDING: AtomicBool = AtomicBool::new(false);

/// Starts recording metrics. Call this first: a component that was built before this call records nothing.
pub fn start(clock: &Clock, role: &'static str) -> Result<()> {
    metrics::set_global_recorder(&*VALUES).map_err(|error| anyhow!("cannot record metrics: {error}"))?;
    gauges::enable();
    IS_RECORDING.store(true, Ordering::Relaxed);
    let release = release::own().info();
    metrics::gauge!("cairn_release_format").set(release.format.0);
    metrics::gauge!("cairn_build_info", "release" => release.name, "role" => role).set(1);
    metrics::gauge!("process_start_time_seconds").set(clock.wall().seconds() as f64);
    Ok(())
}

/// Returns whether [`start`] was called. It never is in a simulation.
pub fn is_recording() -> bool {
    IS_RECORDING.load(Ordering::Relaxed)
}

/// Reads all metrics of this process.
pub fn scrape(clock: &Clock) -> Page {
    let mut page = Page::default();
    page.add("cairn_clock_timestamp_seconds", Labels::default(), clock.wall().0 as f64 / 1e3);
    VALUES.add_to(&mut page);
    page.add_samples(&gauges::read());
    add_resources(&mut page);
    page
}

/// Sums the counters of requests over all operations of clients. This is far cheaper than [`scrape`].
pub fn request_counts() -> Counts {
    VALUES.request_counts()
}

/// Adds the kernel's figures about this process. Returns `None` if `/proc` cannot be read.
fn add_resources(page: &mut Page) -> Option<()> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // Fields are numbered as in proc_pid_stat(5). Field 2 is the process name in parentheses, and may contain spaces.
    // So split only the text after it, which begins with field 3.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let field = |number: usize| fields.get(number - 3)?.parse::<f64>().ok();
    let (cpu_ticks, resident_pages) = (field(14)? + field(15)?, field(24)?);
    page.add("process_cpu_seconds_total", Labels::default(), cpu_ticks / clock_ticks_per_second() as f64);
    page.add("process_resident_memory_bytes", Labels::default(), resident_pages * page_size() as f64);
    let limit = Labels::from_iter([("limit", "open_files")]);
    page.add("cairn_limit_capacity", limit.clone(), getrlimit(Resource::Nofile).current? as f64);
    page.add("cairn_limit_used", limit, fs::read_dir("/proc/self/fd").ok()?.count() as f64);
    Some(())
}
