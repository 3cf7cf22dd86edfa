//! Tests of real engines whose files hang or cannot be created.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use rustix::fs::{CWD, FileType, Mode, OFlags};

use super::{KvBudget, KvProfile, RocksKv};
use crate::kv::{Kv, KvWrite, lasting_failure};

/// Keeps a broken test from hanging.
const DEADLINE: Duration = Duration::from_secs(30);

async fn engine_with_a_row(path: &Path) -> RocksKv {
    let kv = RocksKv::open(path, KvProfile::Index, &KvBudget::new(8 << 20, 16 << 20)).expect("the folder is free");
    kv.write(vec![KvWrite::Put(Bytes::from("a"), Bytes::from("1"))]).await.expect("the engine takes writes");
    kv
}

/// Returns the paths that the first data files of a new engine can get.
fn first_data_files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    (1..30).map(move |number| folder.join(format!("{number:06}.sst")))
}

/// Makes the next flush of an engine hang until this value is dropped: opening a named pipe waits for a reader.
struct HangingFiles(PathBuf);

impl HangingFiles {
    fn new(folder: &Path) -> Self {
        for path in first_data_files(folder) {
            rustix::fs::mknodat(CWD, path, FileType::Fifo, Mode::RUSR | Mode::WUSR, 0).expect("the name is free");
        }
        Self(folder.to_owned())
    }
}

impl Drop for HangingFiles {
    fn drop(&mut self) {
        for path in first_data_files(&self.0) {
            let _reader = rustix::fs::open(&path, OFlags::RDONLY | OFlags::NONBLOCK, Mode::empty());
            let _ = std::fs::remove_file(path);
        }
    }
}

#[tokio::test]
async fn engines_whose_flushes_hang_do_not_stop_another_engine() {
    let folders = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let healthy = engine_with_a_row(folders[0].path()).await;
    let mut hanging = Vec::new();
    let flushes = async {
        for folder in &folders[1..] {
            let kv = engine_with_a_row(folder.path()).await;
            hanging.push((HangingFiles::new(folder.path()), kv.clone()));
            // One poll starts the flush.
            assert!(futures::FutureExt::now_or_never(kv.flush()).is_none());
            while kv.0.db.property_int_value("rocksdb.num-running-flushes").unwrap() != Some(1) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
        healthy.flush().await
    };
    let flushed = tokio::time::timeout(DEADLINE, flushes).await;
    let (files, _engines): (Vec<_>, Vec<_>) = hanging.into_iter().unzip();
    drop(files);
    flushed.expect("every engine gets a thread for its flush").unwrap();
}

/// RocksDB logs a write stall on the writer's thread. A log file on a hanging device would block that thread.
#[tokio::test]
async fn an_engine_keeps_no_log_file_on_its_device() {
    let folder = tempfile::tempdir().unwrap();
    let _kv = engine_with_a_row(folder.path()).await;
    assert!(!folder.path().join("LOG").exists());
}

#[tokio::test]
async fn a_failed_flush_is_reported_until_the_engine_is_opened_again() {
    let folder = tempfile::tempdir().unwrap();
    let kv = engine_with_a_row(folder.path()).await;
    assert!(lasting_failure(&kv).is_none());
    first_data_files(folder.path()).for_each(|path| std::fs::create_dir(path).unwrap());
    assert!(kv.flush().await.is_err());
    first_data_files(folder.path()).for_each(|path| drop(std::fs::remove_dir(path)));
    assert!(lasting_failure(&kv).is_some());
    drop(kv);
    engine_with_a_row(folder.path()).await.flush().await.unwrap();
}
