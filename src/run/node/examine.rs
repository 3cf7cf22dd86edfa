//! Finds out what is in the data directories.
//!
//! A dying device may block a system call for minutes. So each directory is read on a thread of its own, and the
//! process goes on without the slow ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail};
use cairn_directories::release::{self, WrongRelease};
use cairn_directories::{self as directories, HoldsMinioData};
use cairn_fragments::DiskIdentity;
use cairn_runtime::production::OpenDiskError;
use cairn_runtime::{Context, files};
use cairn_storage::{BALLAST_NAME, needs_ballast};
use cairn_types::ClusterId;
use futures::StreamExt;
use futures::future::Either;
use futures::stream::FuturesUnordered;

use super::directory_use::{Content, ExaminedDirectory, Origin, absolute};
use crate::format0;

/// Determines how long the process waits for slow directories. For example, if enough directories have answered after
/// 150 ms, the process waits 5 × 150 ms for the others. Without this wait, healthy disks that are slightly slower would
/// be left out at the start, and the first objects would lack fragments.
const STRAGGLER_WAIT_FACTOR: u32 = 5;

/// Lower and upper bound of the wait for slow directories. The wait restarts whenever a directory answers.
const STRAGGLER_WAIT_MIN: Duration = Duration::from_millis(500);
const STRAGGLER_WAIT_MAX: Duration = Duration::from_secs(1);

/// Longest wait for a new disk to open. After that, the process begins to open the next one. A new disk usually opens
/// in a tenth of this time.
const NEW_DISK_WAIT_MAX: Duration = Duration::from_secs(3);

/// Examines the configured directories, and those that `cairn admin disk add` has added. Fails if another process uses
/// a configured directory, or if the configured directories hold disks of different clusters.
pub async fn examine(configured: &[PathBuf]) -> Result<Vec<ExaminedDirectory>> {
    // Wait without a time limit until one disk is found. As long as no disk is found, this might be the first start. A
    // first start needs an answer from every directory.
    let has_disk = |found: &[Option<Result<ExaminedDirectory>>]| {
        found.iter().flatten().flatten().any(|one| one.cluster().is_some())
    };
    let found = join_until(configured.iter().map(|path| examine_one(path, Origin::Configured)), has_disk).await;
    let mut examined = Vec::new();
    for (path, found) in configured.iter().zip(found) {
        examined.push(found.transpose()?.unwrap_or_else(|| silent(path, Origin::Configured)));
    }
    let cluster = common_cluster(&examined)?;

    let mut added: BTreeSet<PathBuf> = examined.iter().flat_map(|one| one.added_directories.clone()).collect();
    added.retain(|path| !examined.iter().any(|one| Path::new(&one.path()) == path));
    let found = join_until(added.iter().map(|path| examine_one(path, Origin::Added)), |_| true).await;
    for (path, found) in added.iter().zip(found) {
        match found {
            None => examined.push(silent(path, Origin::Added)),
            Some(Ok(one)) if one.cluster().is_none_or(|own| Some(own) == cluster) => examined.push(one),
            Some(Err(error)) if error.is::<WrongRelease>() => return Err(error),
            Some(_) => tracing::warn!("{} is not used: another process or cluster has taken it over", path.display()),
        }
    }
    Ok(examined)
}

/// Calls [`make_space`] for all disks, before the first one is opened. Disks on one device share a ballast file, which
/// reserves space. So to open one disk, the ballast in another disk's directory might have to be deleted.
pub(super) async fn make_space_on_all(examined: &[ExaminedDirectory]) {
    let free = |path: &Path| {
        make_space(path);
        Ok(())
    };
    let disks = examined.iter().filter(|one| one.cluster().is_some());
    let calls: Vec<_> = disks.map(|one| in_directory(&one.directory, free)).collect();
    join_until(calls, |done| done.iter().any(Option::is_some)).await;
}

/// Examines one directory. Fails only if a process has the directory open, or if MinIO or a later release has used it.
/// Any other error gives `Content::Unreadable`.
pub(super) async fn examine_one(directory: &Path, origin: Origin) -> Result<ExaminedDirectory> {
    // Skip a directory that is still being read, so that a hanging directory blocks at most one thread.
    let Some(occupied) = files::occupy(directory) else { return Ok(silent(directory, origin)) };
    let path = directory.to_owned();
    let found = files::blocking(async move {
        let found = read(&path, origin).await;
        drop(occupied);
        found
    });
    match found.await.unwrap_or_else(|error| Err(error.into())) {
        Err(error) if error.is::<WrongRelease>() || error.is::<HoldsMinioData>() => Err(error),
        Err(error) if !matches!(error.downcast_ref(), Some(OpenDiskError::InUse { .. })) => {
            Ok(ExaminedDirectory::new(directory, origin, Content::Unreadable(format!("{error:#}"))))
        }
        found => found,
    }
}

/// Returns whether a thread is still reading the directory at this absolute path, for example because its device hangs.
pub(super) fn is_being_read(path: &Path) -> bool {
    files::occupied().iter().any(|directory| Path::new(&absolute(directory)) == path)
}

fn silent(directory: &Path, origin: Origin) -> ExaminedDirectory {
    ExaminedDirectory::new(directory, origin, Content::Unreadable("the device does not answer".to_owned()))
}

async fn read(directory: &Path, origin: Origin) -> Result<ExaminedDirectory> {
    directories::refuse_minio_data(directory)?;
    // Ignore an unreadable `format` file, because the disk can still be used. `open_disk` gets the format from the root
    // shard, and writes the file again.
    if let Err(error) = release::check_directory(directory)
        && error.is::<WrongRelease>()
    {
        return Err(error);
    }
    let content = identity(directory).await?.map_or(Content::Nothing, Content::Disk);
    Ok(ExaminedDirectory {
        exists: files::try_exists(directory)?,
        is_mount_point: directories::is_mount_point(directory),
        claim: directories::known_claim(directory)?,
        node_claim: directories::known_node_claim(directory)?,
        added_directories: directories::added_directories(directory)?,
        given_up: directories::known_given_up(directory)?,
        given_up_below: directories::known_given_up_below(directory)?,
        revoked: directories::known_refusals(directory)?.revoked,
        needs_conversion: format0::is_due(directory),
        is_rehearsal: directories::is_rehearsal(directory)?,
        ..ExaminedDirectory::new(directory, origin, content)
    })
}

/// Deletes the ballast (a file that only reserves space) if the device is full, because journals and key-value engines
/// need free space to open. Call this only for a disk of this cluster.
pub(super) fn make_space(directory: &Path) {
    let Ok(space) = files::space(directory) else { return };
    let ballast = directory.join(directories::FRAGMENTS).join(BALLAST_NAME);
    if needs_ballast(space.free_bytes) && files::remove_file(&ballast).is_ok() {
        tracing::warn!(
            "the device of {} is full: its ballast file was deleted, so that the disk can start. Free some space soon",
            directory.display()
        );
    }
}

async fn identity(directory: &Path) -> Result<Option<DiskIdentity>> {
    if !files::try_exists(&directory.join(directories::FRAGMENTS))? {
        return Ok(None);
    }
    let disk = directories::open(directory, directories::FRAGMENTS)?;
    Ok(DiskIdentity::read(disk.as_ref()).await?)
}

/// Returns the cluster that all disks belong to, or `None` if there is no disk. Fails if the clusters differ.
fn common_cluster(examined: &[ExaminedDirectory]) -> Result<Option<ClusterId>> {
    let mut disks = examined.iter().filter_map(|one| Some((one.cluster()?, one.directory.display())));
    let Some((cluster, first)) = disks.next() else { return Ok(None) };
    match disks.find(|(other, _)| *other != cluster) {
        Some((other, directory)) => bail!(
            "the directories belong to different clusters: {directory} to cluster {other}, {first} to cluster {cluster}"
        ),
        None => Ok(Some(cluster)),
    }
}

/// Runs blocking work in a directory on another thread.
pub(super) async fn in_directory<T: Send + 'static>(
    directory: &Path,
    work: impl FnOnce(&Path) -> Result<T> + Send + 'static,
) -> Result<T> {
    let directory = directory.to_owned();
    files::blocking(async move { work(&directory) }).await?
}

/// Runs all futures at once, and returns their results in order. Once `are_enough` returns true for the results
/// collected so far, the other futures get a little more time. Those that take longer are dropped, and their result is
/// `None`.
pub(super) async fn join_until<F: Future>(
    futures: impl IntoIterator<Item = F>,
    are_enough: impl Fn(&[Option<F::Output>]) -> bool,
) -> Vec<Option<F::Output>> {
    let clock = Context::current().clock;
    let began = clock.now();
    let mut running = FuturesUnordered::new();
    let mut results = Vec::new();
    for (at, future) in futures.into_iter().enumerate() {
        running.push(async move { (at, future.await) });
        results.push(None);
    }
    while !are_enough(&results)
        && let Some((at, result)) = running.next().await
    {
        results[at] = Some(result);
    }
    let wait = ((clock.now() - began) * STRAGGLER_WAIT_FACTOR).clamp(STRAGGLER_WAIT_MIN, STRAGGLER_WAIT_MAX);
    while let Ok(Some((at, result))) = clock.within(wait, running.next()).await {
        results[at] = Some(result);
    }
    results
}

/// Like [`join_until`], but starts the futures one after the other. Each starts when the previous one has finished or
/// has run for [`NEW_DISK_WAIT_MAX`].
pub(super) async fn join_in_order<F: Future>(
    futures: impl IntoIterator<Item = F>,
    are_enough: impl Fn(&[Option<F::Output>]) -> bool,
) -> Vec<Option<F::Output>> {
    let clock = Context::current().clock;
    let mut begun = Vec::new();
    for future in futures {
        let mut future = Box::pin(future);
        begun.push(match clock.within(NEW_DISK_WAIT_MAX, &mut future).await {
            Ok(result) => Either::Left(std::future::ready(result)),
            Err(_) => Either::Right(future),
        });
    }
    join_until(begun, are_enough).await
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::SimWorld;

    use super::{Context, Duration, join_in_order, join_until};

    /// Simulates three directories that answer after the given numbers of milliseconds. Returns how many of them had
    /// answered when the wait ended, and how long the wait took.
    async fn start_with(millis: [u64; 3]) -> (usize, u128) {
        let clock = Context::current().clock;
        let began = clock.now();
        let answers = millis.map(|millis| clock.sleep(Duration::from_millis(millis)));
        let results = join_until(answers, |results| results.iter().any(Option::is_some)).await;
        (results.iter().flatten().count(), (clock.now() - began).as_millis())
    }

    #[test]
    fn a_hanging_directory_is_left_behind_soon_and_equally_slow_ones_are_awaited() {
        SimWorld::run(1, |_| async {
            assert_eq!(start_with([10, 30, 600_000]).await, (2, 530));
            assert_eq!(start_with([2_000, 2_100, 600_000]).await, (2, 3_100));
            assert_eq!(start_with([1_000, 1_900, 2_800]).await, (3, 2_800));
        });
    }

    #[test]
    fn new_directories_are_opened_in_order_and_a_hanging_one_is_left_behind() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            let began = clock.now();
            let clock = &clock;
            let open = |millis| async move {
                clock.sleep(Duration::from_millis(millis)).await;
                (clock.now() - began).as_millis()
            };
            let opened = join_in_order([200, 100, 600_000, 100].into_iter().map(open), |_| true).await;
            assert_eq!(opened, [Some(200), Some(300), None, Some(3_400)]);
            assert_eq!((clock.now() - began).as_millis(), 3_900);
        });
    }
}
