//! Keeps a *ballast* on each device: a file that only occupies space. Cairn removes it when other programs have filled
//! the device. A device is a file system. Several of Cairn's disks (directories) can be on one device.
//!
//! Each disk leaves some space free as a reserve, so Cairn itself never fills a device. But other programs can. On a
//! completely full device, Cairn can neither record a delete nor open an index, so it could never free any space.
//! Removing the ballast makes both possible again.
//!
//! # Limits
//! One file of [`BALLAST_BYTES`] per device. It is created when the device is more than half full and has less than
//! [`BALLAST_FREE_MAX`] free.

use std::io;
use std::sync::Arc;

use cairn_runtime::Context;
use cairn_runtime::disk::{Disk, File, Space};
use cairn_runtime::select::{Either, select};

use crate::limits::{BALLAST_BYTES, BALLAST_FREE_MAX, BALLAST_FREE_MIN, BALLAST_INTERVAL, BALLAST_WRITE_BYTES};

/// Name of the ballast file in the directory of a disk. The file may be removed at any time.
pub const BALLAST_NAME: &str = "ballast";

pub(crate) struct Ballast {
    directory: Arc<dyn Disk>,
    /// Whether this process has created the file, or has found the file of an earlier process complete.
    is_made: bool,
    /// The largest size that the device has reported. A ZFS dataset shrinks as other datasets fill its pool, so by its
    /// present size it may never be half full.
    device_bytes: u64,
}

/// Returns whether a device is so full that it needs the ballast's space. The ballast must then be removed.
pub const fn needs_ballast(free_bytes: u64) -> bool {
    free_bytes < BALLAST_FREE_MIN
}

/// Returns whether a device has begun to fill and still has space for the ballast.
fn should_have_ballast(space: Space) -> bool {
    (3 * BALLAST_BYTES..BALLAST_FREE_MAX.min(space.total_bytes / 2)).contains(&space.free_bytes)
}

impl Ballast {
    pub(crate) fn new(directory: Arc<dyn Disk>) -> Self {
        Self { directory, is_made: false, device_bytes: 0 }
    }

    /// Creates and removes the ballast as free space changes, until shutdown. A device needs only one ballast, so all
    /// disks on one device share the lock `keeper`. Only the disk that holds this lock keeps a ballast.
    pub(crate) async fn keep(mut self, context: Context, keeper: Arc<tokio::sync::Mutex<()>>) {
        if keeper.try_lock().is_err() {
            // Another disk keeps the ballast now. Remove any ballast file that this disk created before a restart.
            let _ = remove(self.directory.as_ref()).await;
        }
        let Either::Right(_held) = select(context.tasks.shutdown_requested(), keeper.lock()).await else { return };
        loop {
            if let Err(error) = self.adjust().await {
                tracing::debug!(
                    directory = self.directory.label(), %error,
                    "cannot create or remove the ballast file, which reserves space; the next check tries again"
                );
            }
            let pause = context.clock.sleep_about(BALLAST_INTERVAL);
            if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
                return;
            }
        }
    }

    /// Creates the ballast when the device starts to fill up, and removes it when the device is full.
    async fn adjust(&mut self) -> io::Result<()> {
        let directory = self.directory.as_ref();
        let space = directory.space().await?;
        self.device_bytes = self.device_bytes.max(space.total_bytes);
        if needs_ballast(space.free_bytes) {
            self.is_made = false;
            if remove(directory).await? {
                tracing::warn!(
                    directory = directory.label(),
                    "the device is full: a placeholder file (the ballast) was removed so that deletes still \
                     work; free some space soon. A snapshot keeps the space of removed files in use"
                );
            }
        } else if !self.is_made && should_have_ballast(Space { total_bytes: self.device_bytes, ..space }) {
            ensure(directory, BALLAST_BYTES).await?;
            self.is_made = true;
        }
        Ok(())
    }
}

/// Creates the ballast, unless a complete one exists. Replacing that one would cost its space for good if a snapshot
/// holds it.
async fn ensure(directory: &dyn Disk, bytes: u64) -> io::Result<()> {
    let occupied = match directory.open(BALLAST_NAME).await {
        Ok(file) => file.occupied_bytes().await?,
        Err(_) => 0,
    };
    // File systems count the space of a file only roughly.
    if occupied >= bytes - bytes / 8 {
        return Ok(());
    }
    remove(directory).await?;
    create(directory, bytes).await
}

/// Creates a ballast file that really occupies `bytes`. On some file systems, such as ZFS, allocating takes no space.
async fn create(directory: &dyn Disk, bytes: u64) -> io::Result<()> {
    let before = directory.space().await?.free_bytes;
    let file = directory.create(BALLAST_NAME, bytes).await?;
    let taken = before.saturating_sub(directory.space().await?.free_bytes);
    // Other writers change the free space too, and ZFS counts their writes of several seconds at once.
    let taken = taken.min(file.occupied_bytes().await?);
    if taken < bytes / 2 { fill(file.as_ref(), bytes).await } else { Ok(()) }
}

/// Writes random bytes, which a file system can neither compress nor deduplicate.
async fn fill(file: &dyn File, bytes: u64) -> io::Result<()> {
    let entropy = Context::current().entropy;
    for offset in (0..bytes).step_by(BALLAST_WRITE_BYTES as usize) {
        let mut piece = vec![0; BALLAST_WRITE_BYTES as usize];
        entropy.fill(&mut piece);
        file.write_synced(offset, vec![piece.into()]).await?;
    }
    Ok(())
}

/// Removes the ballast file; returns `false` if there was none.
async fn remove(directory: &dyn Disk) -> io::Result<bool> {
    match directory.remove(BALLAST_NAME).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        removed => removed.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::{SimDisk, SimWorld};
    use cairn_types::{GIB, MIB};

    use super::{BALLAST_NAME, Ballast, create, ensure};

    #[test]
    fn the_ballast_occupies_space_even_where_allocating_does_not() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 7);
            disk.set_copy_on_write();
            create(disk.mount().as_ref(), 2 * MIB).await.unwrap();
            let space = disk.mount().space().await.unwrap();
            assert_eq!(space.total_bytes - space.free_bytes, 2 * MIB);
        });
    }

    #[test]
    fn the_writes_of_another_program_do_not_pass_for_the_ballast() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 7);
            disk.set_copy_on_write();
            disk.set_capacity(GIB);
            let directory = disk.mount();
            let other = async {
                assert!(
                    directory.space().await.is_ok_and(|space| space.free_bytes == GIB),
                    "the ballast is still empty"
                );
                disk.set_capacity(GIB / 2);
            };
            futures::future::join(create(directory.as_ref(), 2 * MIB), other).await.0.unwrap();
            assert_eq!(directory.space().await.unwrap().free_bytes, GIB / 2 - 2 * MIB);
        });
    }

    #[test]
    fn only_an_incomplete_ballast_is_written_again() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 7);
            disk.set_copy_on_write();
            let directory = disk.mount();
            directory.create(BALLAST_NAME, 2 * MIB).await.unwrap();
            let content = async || {
                ensure(directory.as_ref(), 2 * MIB).await.unwrap();
                cairn_runtime::disk::read_file(directory.as_ref(), BALLAST_NAME).await.unwrap().slice(..32)
            };
            let first = content().await;
            assert_ne!(first[..], [0; 32]);
            assert_eq!(content().await, first);
        });
    }

    #[test]
    fn a_dataset_gets_a_ballast_when_other_datasets_fill_its_pool() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 7);
            let mut ballast = Ballast::new(disk.mount());
            for size in [8 * GIB, 2 * GIB] {
                disk.set_capacity(size);
                ballast.adjust().await.unwrap();
            }
            assert_eq!(disk.mount().space().await.unwrap().free_bytes, 2 * GIB - 320 * MIB);
        });
    }

    #[test]
    fn the_ballast_is_removed_when_another_program_fills_the_device() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 7);
            disk.set_capacity(4 * GIB);
            let directory = disk.mount();
            let free = async || directory.space().await.unwrap().free_bytes;
            let mut ballast = Ballast::new(disk.mount());
            ballast.adjust().await.unwrap();
            assert_eq!(free().await, 4 * GIB, "an almost empty device has no ballast");
            directory.create("other", 3 * GIB).await.unwrap();
            for _ in 0..2 {
                ballast.adjust().await.unwrap();
                assert_eq!(free().await, GIB - 320 * MIB);
            }
            directory.create("another", free().await).await.unwrap();
            for _ in 0..2 {
                ballast.adjust().await.unwrap();
                assert_eq!(free().await, 320 * MIB);
            }
            directory.remove("another").await.unwrap();
            ballast.adjust().await.unwrap();
            assert_eq!(free().await, GIB - 320 * MIB, "made again");
        });
    }
}
