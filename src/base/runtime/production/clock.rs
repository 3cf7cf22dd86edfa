//! The clocks of the operating system.
#![allow(unsafe_code, reason = "the standard library offers neither the boot clock nor `adjtimex`")]

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cairn_types::UnixMillis;

use crate::clock::WallClock;

/// The system clock. A time before 1970 is treated as 1970.
pub(super) struct SystemWall;

impl WallClock for SystemWall {
    fn wall(&self) -> UnixMillis {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
    }

    fn since_boot(&self) -> Duration {
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: the pointer is valid for the call.
        let result = unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &raw mut time) };
        assert_eq!(result, 0, "Linux has a boot clock");
        Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
    }

    /// A sandbox that forbids the call, such as systemd's `ProtectClock`, makes the answer `false`.
    fn is_synchronised(&self) -> bool {
        // SAFETY: the structure holds only integers, so zero is a valid value.
        let mut state: libc::timex = unsafe { std::mem::zeroed() };
        // SAFETY: the pointer is valid for the call. With `modes` 0 the call only reads.
        let result = unsafe { libc::adjtimex(&raw mut state) };
        result >= 0 && result != libc::TIME_ERROR
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, SystemWall, WallClock};

    #[test]
    fn the_boot_clock_runs() {
        let before = SystemWall.since_boot();
        std::thread::sleep(Duration::from_millis(2));
        assert!(SystemWall.since_boot() >= before + Duration::from_millis(2));
    }
}
