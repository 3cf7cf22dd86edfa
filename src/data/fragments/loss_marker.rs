//! Remembers across restarts that a disk may have lost fragments and cannot tell which ones.
//!
//! For example, if a segment file vanishes, the index is rebuilt from the other segments and then looks healthy. Only a
//! comparison with the metadata finds the lost fragments, and the process may crash before that comparison ends.
//!
//! # Crash
//! The marker is an empty file. It is made durable before the index is rebuilt or updated, because the updated index no
//! longer shows that something was lost.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_runtime::disk::Disk;

const NAME: &str = "unverified";

pub(crate) struct LossMarker {
    directory: Arc<dyn Disk>,
    is_set: AtomicBool,
}

impl LossMarker {
    pub(crate) async fn read(directory: Arc<dyn Disk>) -> Self {
        let is_absent = directory.open(NAME).await.is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
        Self { directory, is_set: AtomicBool::new(!is_absent) }
    }

    /// Sets the marker. A failure is only logged, because a disk that cannot write must still open and serve reads.
    pub(crate) async fn set(&self) {
        if self.is_set.swap(true, Ordering::Relaxed) {
            return;
        }
        let store = async {
            self.directory.create(NAME, 0).await?;
            self.directory.sync_names().await
        };
        if let Err(error) = store.await {
            tracing::warn!(
                directory = self.directory.label(), %error,
                "cannot record that the disk may have lost fragments: run `cairn admin heal verify` after a restart"
            );
        }
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Relaxed)
    }

    pub(crate) async fn clear(&self) {
        self.is_set.store(false, Ordering::Relaxed);
        // Ignore an error: if the file stays, the only cost is one more comparison after the next start.
        let _ = self.directory.remove(NAME).await;
    }
}
