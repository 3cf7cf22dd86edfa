//! Turns the measurements of healing into a table, with the goal beside each figure.

use cairn_types::MIB;

use super::clients::Served;
use super::course::{Course, Disk};
use crate::outcome::LoadOutcome;

/// Bytes that the device transfers for each rebuilt byte in the geometry 4+2. The device reads four bytes, writes one
/// byte, and reads that byte back. The "device" is the real disk that holds all data directories of the server.
const DEVICE_BYTES_PER_REBUILT_BYTE: f64 = 6.0;
/// Bytes that the device writes for each byte of a PUT in the geometry 4+2.
const DEVICE_BYTES_PER_STORED_BYTE: f64 = 1.5;

pub(super) struct Figures {
    /// Rate of sequential writes. All disks of the server share one device.
    pub(super) device_bytes_per_second: f64,
    /// The rebuild without clients.
    pub(super) idle: Course,
    /// The rebuild while clients read and write.
    pub(super) loaded: Course,
    /// The results of the clients on the healthy server.
    pub(super) before: Served,
    /// The results of the clients during the rebuild.
    pub(super) during: Served,
    /// The move of fragments after a disk was added.
    pub(super) growth: Course,
    /// All disks after that move. The added disk is the last in the list.
    pub(super) disks: Vec<Disk>,
}

impl Figures {
    pub(super) fn render(&self) -> String {
        let Served { get, put } = &self.during;
        let clients = (get.mib_per_second() + put.mib_per_second() * DEVICE_BYTES_PER_STORED_BYTE) * MIB as f64;
        let device = self.device_bytes_per_second;
        let rows = [
            ("rebuild speed, idle", speed(&self.idle, device), "at least 50 %"),
            ("rebuild speed, under load", speed(&self.loaded, device - clients), "at least 50 %"),
            ("p99 of GET during a rebuild", latency(&self.before.get, get), "at most 2 times"),
            ("p99 of PUT during a rebuild", latency(&self.before.put, put), "at most 2 times"),
            ("spread, idle", spread(&self.idle), "all disks, at most 2 times"),
            ("spread, under load", spread(&self.loaded), "all disks, at most 2 times"),
            ("error of time left, idle", prediction(&self.idle), "at most 25 %"),
            ("error of time left, under load", prediction(&self.loaded), "at most 25 %"),
            ("adding a disk: moved", self.moved(), "at most 1.2 times"),
            ("adding a disk: difference in fullness", self.fullness(), "at most 5 points"),
        ];
        let lines = rows.map(|(name, figure, goal)| format!("| {name} | {figure} | {goal} |\n"));
        format!("| Healing | Measured | Goal |\n|---|---|---|\n{}", lines.concat())
    }

    /// Compares the bytes that were moved with the bytes that ended up on the added disk. The ideal ratio is 1.
    fn moved(&self) -> String {
        let kept = self.disks.last().map_or(0, |disk| disk.used_bytes);
        format!("{:.2} times the {} MiB of the new disk", self.growth.bytes() as f64 / kept as f64, kept / MIB)
    }

    /// Describes the difference between the fullest and the emptiest disk, in percentage points.
    fn fullness(&self) -> String {
        let levels = || self.disks.iter().map(|disk| 100.0 * disk.used_bytes as f64 / disk.capacity_bytes as f64);
        let (low, high) = (levels().fold(100.0, f64::min), levels().fold(0.0, f64::max));
        format!("{:.2} points (disks are {low:.2} to {high:.2} % full)", high - low)
    }
}

/// Describes the speed of a rebuild, as a percentage of the free bandwidth. That is the device's bandwidth minus what
/// the clients use.
fn speed(course: &Course, free_bytes_per_second: f64) -> String {
    let rate = course.bytes() as f64 / course.seconds();
    let percent = 100.0 * rate * DEVICE_BYTES_PER_REBUILT_BYTE / free_bytes_per_second;
    format!("{percent:.0} % of the free bandwidth ({:.0} MiB/s for {:.0} s)", rate / MIB as f64, course.seconds())
}

fn latency(before: &LoadOutcome, during: &LoadOutcome) -> String {
    let (old, new, rate) = (before.millis_at(0.99), during.millis_at(0.99), during.operations_per_second());
    format!("{:.1} times ({old:.1} to {new:.1} ms at {rate:.0}/s)", new / old)
}

/// Describes how evenly the rebuilt bytes were spread over the disks: how many disks received any, and how much the
/// busiest disk received compared with the average.
fn spread(course: &Course) -> String {
    let (all, active) = (course.received.len(), course.received.values().filter(|bytes| **bytes > 0).count());
    let most = course.received.values().copied().max().unwrap_or(0);
    format!("{active} of {all} disks, up to {:.1} times their share", most as f64 * all as f64 / course.bytes() as f64)
}

fn prediction(course: &Course) -> String {
    let too_short = || "unknown: pass a larger --objects".to_owned();
    course.prediction_error().map_or_else(too_short, |error| format!("{:.0} %", 100.0 * error))
}
