//! Finds out whether a device still answers, by reading one sector whenever the storage node is asked for its status.
//! Also notices a device whose writes hang without an error.
//!
//! This probe read waits in the same queue as the reads of clients, so on a busy device it might take many seconds. A
//! slow probe read alone therefore does not mean that the device hangs. The device counts as hanging only if it
//! finishes no other read or write while the probe read waits.
//!
//! The read would keep a disk from ever sleeping. So the only disk of `cairn server` *rests* while nothing uses it: no
//! other disk could take over from it anyway. Its next use starts the probe again.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_fragments::{Appends, DiskIdentity};
use cairn_runtime::Instant;
use cairn_runtime::disk::{Disk, File, ReadMode};
use cairn_runtime::limits::SPIN_UP_MAX;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};

use crate::limits::{DEVICE_SILENCE_MAX, PROBED_AFTER_USE, READ_ERRORS_MAX, READ_STALL_MAX};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DeviceState {
    Working,
    /// The device has finished nothing for [`DEVICE_SILENCE_MAX`].
    Hanging,
    /// Probe reads have kept failing for the duration [`READ_ERRORS_MAX`], or one probe read has waited for
    /// [`READ_STALL_MAX`].
    Unreadable,
}

#[derive(Default)]
pub(crate) struct DeviceProbe {
    /// The file that the probe reads: the disk's identity file. The first probe read opens it.
    file: Arc<OnceLock<Arc<dyn File>>>,
    /// The probe read in progress, and its start time.
    reading: Option<(Instant, Reading)>,
    /// Start time of the first read in the current series of failed reads.
    errors_since: Option<Instant>,
    /// When the device last finished a read or write other than the probe read.
    last_progress: Option<Instant>,
    /// When the last probe read ended.
    last_answer: Option<Instant>,
    /// The mark of the last call of [`DeviceProbe::rest`], and the time at which that mark was first seen.
    last_use: Option<(u64, Instant)>,
    /// When a probe read was last left out.
    last_rest: Option<Instant>,
}

/// A probe read. Resolves to `true` if the device responded without an error.
type Reading = Shared<BoxFuture<'static, bool>>;

impl DeviceProbe {
    /// Returns the probe read in progress, or begins a new one.
    pub(crate) fn read(&mut self, directory: &Arc<dyn Disk>, now: Instant) -> Reading {
        let (directory, known) = (Arc::clone(directory), Arc::clone(&self.file));
        let begin = || {
            let read = async move {
                let file = match known.get() {
                    Some(file) => Arc::clone(file),
                    None => match DiskIdentity::open_file(directory.as_ref()).await {
                        Ok(file) => Arc::clone(known.get_or_init(|| file)),
                        // "Not found" is an answer too, so the device counts as working.
                        Err(error) => return error.kind() == io::ErrorKind::NotFound,
                    },
                };
                // Bypass the page cache, which could serve the read even if the device is dead.
                file.read_at(0, 1, ReadMode::Direct).await.is_ok()
            };
            (now, read.boxed().shared())
        };
        self.reading.get_or_insert_with(begin).1.clone()
    }

    /// Decides whether the probe read is left out, and then returns the age of the device's last answer. `use_mark`
    /// must change with each use of the device. A device that fails or hangs never rests.
    pub(crate) fn rest(&mut self, use_mark: u64, now: Instant) -> Option<Duration> {
        let used = self.last_use.filter(|(known, _)| *known == use_mark).map_or(now, |(_, seen)| seen);
        self.last_use = Some((use_mark, used));
        let answered = self.last_answer.filter(|answered| *answered >= used)?;
        if self.reading.is_some() || self.errors_since.is_some() || now < used + PROBED_AFTER_USE {
            return None;
        }
        self.last_rest = Some(now);
        Some(now.saturating_duration_since(answered))
    }

    /// Returns whether the device has rested so recently that it may still be spinning up.
    pub(crate) fn may_spin_up(&self, now: Instant) -> bool {
        self.last_rest.is_some_and(|rested| now < rested + SPIN_UP_MAX)
    }

    /// Records that the device has finished some other read or write.
    pub(crate) fn note_progress(&mut self, now: Instant) {
        self.last_progress = Some(now);
    }

    /// Records the outcome of the probe read, and returns the state of the device. `result` says whether the read
    /// worked; it is `None` if the read is still running.
    pub(crate) fn note(&mut self, result: Option<bool>, now: Instant) -> DeviceState {
        // Several callers may share one read. Only the first one records its result.
        if let Some(has_worked) = result
            && let Some((began, _)) = self.reading.take()
        {
            self.errors_since = (!has_worked).then(|| self.errors_since.unwrap_or(began));
            self.last_answer = Some(now);
        }
        let waiting_since = self.reading.as_ref().map_or(now, |(began, _)| *began);
        let silent_since = self.last_progress.map_or(waiting_since, |progress| progress.max(waiting_since));
        let keeps_failing = self.errors_since.is_some_and(|since| now >= since + READ_ERRORS_MAX);
        if keeps_failing || now >= waiting_since + READ_STALL_MAX {
            DeviceState::Unreadable
        } else if now >= silent_since + DEVICE_SILENCE_MAX && !self.may_spin_up(now) {
            DeviceState::Hanging
        } else {
            DeviceState::Working
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests need some `Instant`, and never wait")]
mod tests {
    use std::time::Duration;

    use cairn_runtime::sim::SimDisk;

    use super::DeviceState::{self, Hanging, Unreadable, Working};
    use super::{DeviceProbe, Instant};

    struct Case {
        probe: DeviceProbe,
        start: Instant,
    }

    impl Case {
        fn new() -> Self {
            Self { probe: DeviceProbe::default(), start: Instant::now() }
        }

        /// Simulates a status call at the given time, and returns the state of the device.
        fn state_at(&mut self, second: u64, result: Option<bool>) -> DeviceState {
            let now = self.start + Duration::from_secs(second);
            drop(self.probe.read(&SimDisk::new("disk", 1).mount(), now));
            self.probe.note(result, now)
        }

        /// Returns the seconds since the device's last answer, if the device rests.
        fn rest_at(&mut self, second: u64, use_mark: u64) -> Option<u64> {
            self.probe.rest(use_mark, self.start + Duration::from_secs(second)).map(|age| age.as_secs())
        }
    }

    #[test]
    fn an_unused_device_rests_until_its_next_use_and_then_has_time_to_spin_up() {
        let mut case = Case::new();
        assert_eq!(case.rest_at(0, 7), None);
        case.state_at(29, Some(true));
        assert_eq!([29, 30, 600].map(|second| case.rest_at(second, 7)), [None, Some(1), Some(571)]);
        assert_eq!(case.rest_at(601, 8), None);
        assert_eq!([601, 629, 631].map(|second| case.state_at(second, None)), [Working, Working, Unreadable]);
    }

    #[test]
    fn a_device_rests_only_after_a_good_answer_since_its_last_use() {
        let mut case = Case::new();
        case.state_at(0, Some(true));
        assert_eq!([1, 100].map(|second| case.rest_at(second, 7)), [None, None]);
        for (second, result) in [(100, Some(false)), (200, None)] {
            case.state_at(second, result);
            assert_eq!(case.rest_at(second + 50, 7), None);
        }
        case.state_at(300, Some(true));
        assert_eq!(case.rest_at(301, 7), Some(1));
    }

    #[test]
    fn a_silent_device_hangs_after_four_seconds_and_works_again_with_its_first_answer() {
        let mut case = Case::new();
        let states = [0, 3, 4, 29, 30].map(|second| case.state_at(second, None));
        assert_eq!(states, [Working, Working, Hanging, Hanging, Unreadable]);
        assert_eq!(case.state_at(31, Some(true)), Working);
    }

    #[test]
    fn a_busy_device_does_not_hang_while_it_finishes_other_work() {
        let mut case = Case::new();
        case.state_at(0, None);
        case.probe.note_progress(case.start + Duration::from_secs(3));
        assert_eq!([6, 7].map(|second| case.state_at(second, None)), [Working, Hanging]);
    }

    #[test]
    fn read_errors_make_a_device_unreadable_only_if_they_last() {
        let mut case = Case::new();
        assert_eq!([case.state_at(0, Some(false)), case.state_at(2, Some(true))], [Working; 2]);
        assert_eq!([4, 7, 8].map(|second| case.state_at(second, Some(false))), [Working, Working, Unreadable]);
        assert_eq!([case.state_at(9, None), case.state_at(10, Some(true))], [Unreadable, Working]);
    }
}

/// Detects a stalled disk. A disk counts how many appends (journal writes) have begun and how many have ended. Each
/// status call compares these counts with those of the previous call.
#[derive(Default)]
pub(crate) struct StallWatch {
    /// Number of appends that had ended by the last call.
    ended: u64,
    /// Start of the current wait without progress; `None` if all appends have ended.
    waiting_since: Option<Instant>,
}

impl StallWatch {
    /// Records the current counts, and returns how long appends have been waiting without any of them ending.
    pub(crate) fn note(&mut self, appends: Appends, now: Instant) -> Duration {
        let since = self.waiting_since.filter(|_| appends.ended == self.ended).unwrap_or(now);
        *self = Self { ended: appends.ended, waiting_since: (appends.begun > appends.ended).then_some(since) };
        self.waiting_since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }
}
