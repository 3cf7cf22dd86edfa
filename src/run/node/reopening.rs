//! Decides when a disk or a metadata member with a failed key-value engine is opened again.
//!
//! After a failed flush, RocksDB takes no writes until it is opened again, and then it lacks the unflushed rows. So the
//! whole disk or member is closed and opened, and replays its log as after a crash. That happens only when the cause
//! seems gone: until then, the failed engine can still serve reads.

use std::path::Path;
use std::time::Duration;

use cairn_directories as directories;
use cairn_runtime::disk::names_shortage;
use cairn_runtime::{Context, Instant};

use super::descriptors;
use super::examine::in_directory;

/// Shortest time from one opening to the next, after a lack of space, quota or file descriptors.
const PAUSE_AFTER_SHORTAGE: Duration = Duration::from_secs(10);

/// Shortest time from one opening to the next, after any other failure. A device that keeps failing must stay failed
/// long enough to be replaced, which by default takes up to 15 minutes (`rebuild-after`).
const PAUSE_AFTER_FAULT: Duration = Duration::from_secs(30 * 60);

/// Free file descriptors that show the end of a shortage. Opening an engine needs a few, and so does each flush.
const SPARE_DESCRIPTORS_MIN: usize = 32;

/// Returns whether the engine in `directory` should be opened again now. It was last opened at the time `opened`.
pub(super) async fn is_due(directory: &Path, opened: Instant, failure: &str) -> bool {
    let pause = if names_shortage(failure) { PAUSE_AFTER_SHORTAGE } else { PAUSE_AFTER_FAULT };
    if Context::current().clock.now() < opened + pause {
        return false;
    }
    let has_room = |path: &Path| {
        let has_descriptors = descriptors::spare().is_none_or(|spare| spare >= SPARE_DESCRIPTORS_MIN);
        Ok(has_descriptors && directories::test_write(path).is_ok())
    };
    in_directory(directory, has_room).await.unwrap_or(false)
}
