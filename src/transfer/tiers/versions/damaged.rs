//! Spaces the downloads of objects that a tier has lost or changed. Providers bill each download, and it fails only at
//! the first wrong byte.

use std::collections::BTreeMap;

use cairn_catalog::rows::TierObjectRow;
use cairn_objects::ObjectError;
use cairn_runtime::Instant;
use cairn_types::{ErrorKind, HasKind, TierObjectId};
use parking_lot::Mutex;

use super::rows::TierWork;
use crate::limits::{DAMAGED_OBJECTS_MAX, DAMAGED_RETRY_PAUSE};

#[derive(Default)]
pub(super) struct DamagedObjects(Mutex<BTreeMap<TierObjectId, FailedDownload>>);

struct FailedDownload {
    error: ObjectError,
    retry: Instant,
    /// The operator's request that the download served. A newer request ends the pause.
    request: Option<u64>,
}

impl DamagedObjects {
    pub(super) fn forget(&self, id: TierObjectId) {
        self.0.lock().remove(&id);
    }
}

impl TierWork<'_> {
    /// Runs `download`, or repeats the error of a recent download that found the object damaged.
    pub(super) async fn unless_damaged(
        &self,
        row: &TierObjectRow,
        download: impl Future<Output = Result<(), ObjectError>>,
    ) -> Result<(), ObjectError> {
        let (clock, request) = (&self.mover.context.clock, self.pass.request());
        let is_paused = |failed: &FailedDownload| clock.now() < failed.retry && failed.request >= request;
        if let Some(failed) = self.damaged.0.lock().get(&row.object.id).filter(|failed| is_paused(failed)) {
            return Err(failed.error.clone());
        }
        let result = download.await;
        let mut damaged = self.damaged.0.lock();
        damaged.remove(&row.object.id);
        if let Some(error) = result.clone().err().filter(|error| error.kind() == ErrorKind::Corrupt) {
            damaged.retain(|_, failed| is_paused(failed));
            if damaged.len() < DAMAGED_OBJECTS_MAX {
                damaged
                    .insert(row.object.id, FailedDownload { error, retry: clock.now() + DAMAGED_RETRY_PAUSE, request });
            }
        }
        result
    }
}
