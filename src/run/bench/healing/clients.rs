//! The S3 clients of `cairn bench healing`. They read and write while the server rebuilds lost fragments.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use cairn_types::{KIB, MIB};

use crate::drive::{checked, make_bucket};
use crate::keys::KeySet;
use crate::load::{Load, Pace, PolicyChoice, Stop, Workload};
use crate::outcome::LoadOutcome;
use crate::payload::{LoadPayload, PayloadSigning};
use crate::size::ByteSize;
use crate::target::BenchTarget;

/// Number of objects that the clients read.
const OBJECTS_READ: u64 = 500;
/// The clients run in slices of this length. After each slice they check whether they should stop.
const SLICE: Duration = Duration::from_secs(2);

/// Two loads that GET and PUT objects of 256 KiB at a fixed rate (open loop).
pub(super) struct Clients {
    get: Load,
    put: Load,
}

/// The results of [`Clients`].
pub(super) struct Served {
    pub(super) get: LoadOutcome,
    pub(super) put: LoadOutcome,
}

impl Clients {
    /// Stores `objects` objects of 4 MiB as fast as possible. Also stores the small objects that the clients will read.
    ///
    /// The clients' rate is taken from this step, so that a slower machine gets a lighter load. For example, if 50
    /// large objects were stored per second, the clients will send 50 GETs and 50 PUTs per second.
    pub(super) fn fill(target: &BenchTarget, objects: u64) -> Result<Self> {
        let large = puts("large", ByteSize(4 * MIB), objects);
        make_bucket(&large, target)?;
        let pace = Pace::Open { per_second: checked(&large, target)?.operations_per_second() };
        let small = puts("read", ByteSize(256 * KIB), OBJECTS_READ);
        checked(&small, target)?;
        let get = Load { workload: Workload::Get, pace, stop: Stop::After(SLICE), ..small };
        let put = Load { workload: Workload::Put, keys: Arc::new(KeySet::new("written")), ..get.clone() };
        Ok(Self { get, put })
    }

    /// Runs the clients until `work` returns.
    pub(super) fn during<T>(&self, target: &BenchTarget, work: impl FnOnce() -> Result<T>) -> Result<(T, Served)> {
        let is_over = &AtomicBool::new(false);
        thread::scope(|scope| {
            let threads = [&self.get, &self.put].map(|load| scope.spawn(move || repeat(load, target, is_over)));
            let result = work();
            is_over.store(true, Ordering::Relaxed);
            let [get, put] =
                threads.map(|thread| thread.join().map_err(|_| anyhow!("a thread of the client panicked")));
            Ok((result?, Served { get: get??, put: put?? }))
        })
    }
}

fn repeat(load: &Load, target: &BenchTarget, is_over: &AtomicBool) -> Result<LoadOutcome> {
    let mut total = LoadOutcome::new(&load.name);
    while !is_over.load(Ordering::Relaxed) {
        let mut slice = checked(load, target)?;
        // Slices run one after the other, so their durations must be summed. `add` does not do that: it is made for
        // parallel workers, and keeps only the longer of two durations.
        slice.elapsed += total.elapsed;
        total.add(slice)?;
    }
    Ok(total)
}

fn puts(name: &str, size: ByteSize, objects: u64) -> Load {
    Load {
        name: name.to_owned(),
        workload: Workload::Put,
        keys: Arc::new(KeySet::new(name)),
        payload: LoadPayload::new(size, PayloadSigning::Unsigned),
        connections: 8,
        threads: 1,
        pace: Pace::Closed,
        stop: Stop::Operations(objects),
        policy: PolicyChoice::None,
    }
}
