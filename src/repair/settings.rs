//! Settings of garbage collection that an operator may change.

use std::num::NonZeroU32;
use std::time::Duration;

use crate::limits::{
    FRAGMENTS_PER_SECOND_DEFAULT, GARBAGE_INTERVAL_DEFAULT, READER_GRACE_DEFAULT, SWEEP_INTERVAL_DEFAULT,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CollectorSettings {
    /// Mean pause between checks of the garbage tables, and between checks for sweeps that are due.
    pub interval: Duration,
    /// Pause between two complete sweeps of a disk.
    pub sweep_interval: Duration,
    /// Fragments that the background task checks or deletes per second and disk.
    /// [`Collector::collect_once`](crate::Collector::collect_once) has no such limit.
    pub fragments_per_second: NonZeroU32,
    /// How long the collector waits between seeing new garbage and asking for the oldest open reads. If this is shorter
    /// than two session renewal intervals, a read may fail midway, but it never returns wrong bytes.
    pub reader_grace: Duration,
}

impl Default for CollectorSettings {
    fn default() -> Self {
        Self {
            interval: GARBAGE_INTERVAL_DEFAULT,
            sweep_interval: SWEEP_INTERVAL_DEFAULT,
            fragments_per_second: NonZeroU32::new(FRAGMENTS_PER_SECOND_DEFAULT).expect("the default is not 0"),
            reader_grace: READER_GRACE_DEFAULT,
        }
    }
}
