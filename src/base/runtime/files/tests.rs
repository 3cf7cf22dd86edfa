//! The real and the simulated file system give the same answers.

use std::fs::TryLockError;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::{IdleBuffers, WriteMode};
use crate::disk::{read_file, replace_file};
use crate::files;
use crate::kv::{self, KvWrite};
use crate::production::{KvBudget, KvProfile, OpenDiskError};
use crate::sim::{Random, SimWorld};

const BUFFERS: IdleBuffers = IdleBuffers { bytes_max: 1 << 20, has_gauges: false };

/// Makes random calls on a few paths below `root`, and describes each call with its result.
fn random_calls(root: &Path, seed: u64) -> Vec<String> {
    let mut random = Random::new(seed);
    let call = |number: usize| {
        let mut path = || -> PathBuf { (0..=random.index(2)).map(|_| ["a", "b", "c"][random.index(3)]).collect() };
        let (one, other, kind) = (path(), path(), random.index(10));
        let (path, content, done) = (root.join(&one), number.to_string(), |()| String::new());
        let result = match kind {
            0 => files::write(&path, content.as_bytes(), WriteMode::NewPrivate).map(done),
            1 => files::write(&path, content.as_bytes(), WriteMode::Overwrite).map(done),
            2 => files::create_dir_all(&path).map(done),
            3 => files::remove_file(&path).map(done),
            4 => files::remove_dir_all(&path).map(done),
            5 => files::rename(&path, &root.join(&other)).map(done),
            6 => files::read_to_string(&path),
            7 => files::try_exists(&path).map(|exists| exists.to_string()),
            8 => files::write(&path, content.as_bytes(), WriteMode::Append).map(done),
            _ => files::names(&path).and_then(Iterator::collect::<io::Result<Vec<_>>>).map(|mut names| {
                names.sort();
                format!("{names:?}")
            }),
        };
        // XFS refuses a rename onto a full folder with `EEXIST`, which POSIX allows.
        let error_kind = |error: io::Error| match error.kind() {
            io::ErrorKind::DirectoryNotEmpty => io::ErrorKind::AlreadyExists,
            other => other,
        };
        format!("call {kind} with {one:?} and {other:?}: {:?}", result.map_err(error_kind))
    };
    (0..300).map(call).collect()
}

#[test]
fn random_calls_have_the_same_results_on_both_file_systems() {
    for seed in 0..10 {
        let real = random_calls(tempfile::tempdir().unwrap().path(), seed);
        SimWorld::run(seed, move |_| async move {
            for (simulated, real) in random_calls(Path::new("/"), seed).iter().zip(&real) {
                assert_eq!(simulated, real);
            }
        });
    }
}

async fn check_locks_and_renames(root: &Path) {
    let (old, new, budget) = (root.join("old"), root.join("new"), KvBudget::new(1 << 20, 8 << 20));
    let open_engine = |folder: &Path| files::open_engine(&folder.join("rows"), KvProfile::Metadata, &budget);
    files::create_dir_all(&old.join("disk")).unwrap();
    let (disk, engine) = (files::open_disk(&old.join("disk"), BUFFERS).unwrap(), open_engine(&old).unwrap());
    let (lock, mark, id) = (files::try_lock(&old).unwrap(), files::occupy(root).unwrap(), files::id(&old).unwrap());
    assert!(matches!(files::open_disk(&old.join("disk"), BUFFERS), Err(OpenDiskError::InUse { .. })));
    assert!(matches!(files::try_lock(&old), Err(TryLockError::WouldBlock)));
    assert!(open_engine(&old).is_err() && files::occupy(root).is_none());
    replace_file(disk.as_ref(), "file", Bytes::from("content")).await.unwrap();
    engine.write(vec![KvWrite::Put("key".into(), "value".into())]).await.unwrap();
    engine.flush().await.unwrap();
    files::blocking(async move { drop((disk, engine, lock, mark)) }).await.unwrap();

    files::rename(&old, &new).unwrap();
    assert_eq!(files::id(&new).unwrap(), id);
    assert!(files::try_lock(&new).is_ok() && files::occupy(root).is_some());
    let row = kv::read(open_engine(&new).unwrap().as_ref(), |view| view.get(b"key")).await;
    assert_eq!(row.unwrap().unwrap().unwrap(), "value");
    assert!(files::read(&new.join("disk/file")).unwrap().starts_with(b"content"));
    files::remove_file(&new.join("disk/file")).unwrap();
    let disk = files::open_disk(&new.join("disk"), BUFFERS).unwrap();
    assert_eq!(read_file(disk.as_ref(), "file").await.unwrap_err().kind(), io::ErrorKind::NotFound);
}

#[tokio::test]
async fn real_disks_and_engines_are_locked_while_open_and_follow_their_folder() {
    check_locks_and_renames(tempfile::tempdir().unwrap().path()).await;
}

#[test]
fn simulated_disks_and_engines_are_locked_while_open_and_follow_their_folder() {
    SimWorld::run(1, |_| check_locks_and_renames(Path::new("/data")));
}

#[test]
fn a_volume_takes_its_files_to_another_node_and_leaves_an_empty_mount_point() {
    SimWorld::run(1, |world| async move {
        let (first, second, point) = (world.add_node("first"), world.add_node("second"), Path::new("/data"));
        first.mount(point, &first.new_volume());
        let is_mounted = || files::id(point).unwrap().device != files::id(&point.join("..")).unwrap().device;
        let look = async || (is_mounted(), files::names(point).unwrap().count());
        let disk = first.context().scope(async { files::open_disk(point, BUFFERS).unwrap() }).await;
        replace_file(disk.as_ref(), "file", Bytes::new()).await.unwrap();

        second.mount(point, &first.unmount(point).unwrap());
        assert_eq!(first.context().scope(look()).await, (false, 0));
        assert_eq!(second.context().scope(look()).await, (true, 1));
        assert!(disk.open("file").await.is_err());
    });
}
