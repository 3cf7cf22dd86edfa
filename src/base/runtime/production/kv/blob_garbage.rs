//! Turns RocksDB's collection of blob files off while these files are large and contain little garbage.
//!
//! While collection is on, every compaction copies the values that lie in the oldest quarter of the blob files, even if
//! nothing was deleted. A bucket that only grows would write each small object again and again.
//!
//! Collection also merges files. Every flush with a large value makes a file, and each file that was read stays open.
//! So an engine that writes little needs collection even without garbage.

use parking_lot::Mutex;
use rocksdb::DB;

use crate::limits::{KV_BLOB_BYTES_PER_FILE, KV_BLOB_FILES_BASE, KV_BLOB_GARBAGE_PERCENT_MAX};

pub(super) struct BlobCollection {
    /// `None` after a failed switch, which RocksDB may have applied all the same.
    is_on: Mutex<Option<bool>>,
}

impl BlobCollection {
    /// Creates the switch of an engine that was opened with collection on.
    pub(super) fn on() -> Self {
        Self { is_on: Mutex::new(Some(true)) }
    }

    /// Switches collection on when a limit is passed, and off at half of both limits. A switch blocks for two syncs,
    /// because RocksDB writes its options to a file. Reads and writes go on meanwhile.
    pub(super) fn adjust(&self, db: &DB) -> Result<(), rocksdb::Error> {
        let number = |property| db.property_int_value(property).map(Option::unwrap_or_default);
        let (files, bytes) = (number("rocksdb.num-blob-files")?, number("rocksdb.live-blob-file-size")?);
        if files == 0 {
            return Ok(());
        }
        let garbage_percent = 100 * number("rocksdb.live-blob-file-garbage-size")? / bytes.max(1);
        let mut is_on = self.is_on.lock();
        let divisor = if *is_on == Some(true) { 2 } else { 1 };
        let is_wanted = garbage_percent > KV_BLOB_GARBAGE_PERCENT_MAX / divisor
            || files > (KV_BLOB_FILES_BASE + bytes / KV_BLOB_BYTES_PER_FILE) / divisor;
        if *is_on != Some(is_wanted) {
            *is_on = None;
            db.set_options(&[("enable_blob_garbage_collection", &is_wanted.to_string())])?;
            *is_on = Some(is_wanted);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::{Path, PathBuf};

    use bytes::Bytes;

    use crate::kv::{Kv, KvWrite};
    use crate::limits::KV_BLOB_FILES_BASE;
    use crate::production::kv::tests::flush_and_compact;
    use crate::production::kv::{KvBudget, KvProfile, RocksKv};

    const FILES: u8 = 8;
    const VALUES_PER_FILE: u8 = 16;

    fn key(file: u8, number: u8) -> Bytes {
        Bytes::from(vec![number, file])
    }

    fn value(file: u8, number: u8) -> Bytes {
        Bytes::from([file, number].repeat(4_096))
    }

    fn open(path: &Path) -> RocksKv {
        RocksKv::open(path, KvProfile::Metadata, &KvBudget::new(8 << 20, 16 << 20)).unwrap()
    }

    async fn filled(path: &Path) -> RocksKv {
        let kv = open(path);
        for file in 0..FILES {
            let puts = (0..VALUES_PER_FILE).map(|number| KvWrite::Put(key(file, number), value(file, number)));
            kv.write(puts.collect()).await.unwrap();
            kv.flush().await.unwrap();
        }
        kv
    }

    fn blob_files(kv: &RocksKv) -> BTreeSet<PathBuf> {
        let paths = std::fs::read_dir(&kv.0.path).unwrap().map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|extension| extension == "blob")).collect()
    }

    fn blob_bytes(kv: &RocksKv) -> u64 {
        kv.0.db.property_int_value("rocksdb.live-blob-file-size").unwrap().unwrap()
    }

    #[tokio::test]
    async fn large_values_are_written_once_while_nothing_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let kv = filled(folder.path()).await;
        let written = blob_files(&kv);
        assert_eq!(written.len(), usize::from(FILES));
        flush_and_compact(&kv).await;
        assert_eq!(blob_files(&kv), written);
    }

    #[tokio::test]
    async fn the_small_files_of_many_flushes_are_merged() {
        let folder = tempfile::tempdir().unwrap();
        let kv = open(folder.path());
        for file in 0..3 * KV_BLOB_FILES_BASE as u8 {
            kv.write(vec![KvWrite::Put(key(file, 0), value(file, 0))]).await.unwrap();
            flush_and_compact(&kv).await;
            assert!(kv.0.db.property_int_value("rocksdb.num-blob-files").unwrap() <= Some(KV_BLOB_FILES_BASE + 1));
        }
    }

    #[tokio::test]
    async fn deleted_values_are_collected_and_then_the_copying_ends() {
        let folder = tempfile::tempdir().unwrap();
        let kv = filled(folder.path()).await;
        let full_bytes = blob_bytes(&kv);
        // Each file keeps one value, so no file can simply be deleted.
        let deleted = (0..FILES).flat_map(|file| (1..VALUES_PER_FILE).map(move |number| key(file, number)));
        kv.write(deleted.map(KvWrite::Delete).collect()).await.unwrap();
        for _ in 0..2 * FILES {
            flush_and_compact(&kv).await;
        }
        assert!(blob_bytes(&kv) < full_bytes / 8, "{} of {full_bytes} bytes are left", blob_bytes(&kv));
        assert_eq!(*kv.0.blob_collection.is_on.lock(), Some(false));
        for file in 0..FILES {
            assert_eq!(kv.snapshot().get(&key(file, 0)).unwrap(), Some(value(file, 0)));
        }
    }
}
