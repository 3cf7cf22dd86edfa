//! Lets the data path read from tiers, and keeps the marks of lost objects in step with these reads.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::TierFinding;
use cairn_catalog::rows::TierLossKind;
use cairn_metadata::Route;
use cairn_objects::{Objects, TierFailure, TierRange, TierReader};
use cairn_runtime::OnExit;
use cairn_runtime::select::select;
use cairn_types::HasKind;
use futures::stream::BoxStream;
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use tokio::sync::Semaphore;

use super::marks::Marks;
use crate::limits::{MARK_WAIT_MAX, MARKS_AT_ONCE, RECHECKS_AT_ONCE};
use crate::{Purpose, TierError, TierRead, TierStore};

/// Makes `objects` read tiered versions from the tiers of `store`.
pub fn read_through(objects: &Objects, store: &TierStore) {
    objects.read_tiers_with(Arc::new(Reader {
        store: store.clone(),
        marks: Arc::new(Semaphore::new(MARKS_AT_ONCE)),
        rechecks: Arc::new(Semaphore::new(RECHECKS_AT_ONCE)),
    }));
}

#[derive(Clone)]
struct Reader {
    store: TierStore,
    marks: Arc<Semaphore>,
    rechecks: Arc<Semaphore>,
}

/// One read, with the work that follows from its result.
struct Reading {
    reader: Reader,
    wanted: TierRange,
}

impl TierReader for Reader {
    fn read(&self, wanted: TierRange) -> BoxStream<'static, Result<Bytes, TierFailure>> {
        let reading = Arc::new(Reading { reader: self.clone(), wanted });
        let mut received = 0;
        let pieces = Arc::clone(&reading).open().try_flatten_stream().then(move |piece: Result<Bytes, TierError>| {
            let reading = Arc::clone(&reading);
            // The caller stops at the last byte, and never sees the end of the stream.
            if let Ok(piece) = &piece {
                received += piece.len() as u64;
                if received == reading.wanted.object.length {
                    Arc::clone(&reading).start_recheck();
                }
            }
            async move {
                if let Some(kind) = piece.as_ref().err().and_then(TierError::loss) {
                    Box::pin(reading.mark(kind)).await;
                }
                piece
            }
        });
        pieces.map_err(|error| TierFailure { kind: error.kind(), message: error.to_string() }).boxed()
    }
}

impl Reading {
    async fn open(self: Arc<Self>) -> Result<BoxStream<'static, Result<Bytes, TierError>>, TierError> {
        let TierRange { object, range, bucket, key, is_background } = &self.wanted;
        let purpose = if *is_background { Purpose::Background } else { Purpose::Client };
        let about = format!("{} in the bucket with id {}", key.as_str().escape_debug(), bucket.0);
        let read = TierRead { id: object.id, length: object.length, range: range.clone(), about, purpose };
        self.reader.store.get(&object.tier).await?.read(read).await
    }

    /// Stores a loss in a task of its own, which a client cannot drop.
    async fn mark(self: Arc<Self>, kind: TierLossKind) {
        let context = self.reader.store.parts().context.clone();
        let place = Arc::clone(&self.reader.marks).acquire_owned().await;
        let task = context.tasks.spawn("mark of a tier's loss", OnExit::Ignore, async move {
            let _place = place;
            if let Err(error) = self.marks().note(self.route(), &self.wanted.object, TierFinding::Lost(kind)).await {
                tracing::warn!(%error, "cannot store the loss on a tier; `cairn admin tier check --read` finds it again");
            }
        });
        let _ = context.clock.within(MARK_WAIT_MAX, task).await;
    }

    /// Follows a successful read of the whole body, without delaying that read.
    fn start_recheck(self: Arc<Self>) {
        let Ok(place) = Arc::clone(&self.reader.rechecks).try_acquire_owned() else { return };
        let context = self.reader.store.parts().context.clone();
        let tasks = context.tasks.clone();
        context.tasks.spawn("recheck of a tier's loss", OnExit::Ignore, async move {
            let _place = place;
            // After an error, the mark stays.
            let _ = select(tasks.shutdown_requested(), Box::pin(self.recheck())).await;
        });
    }

    /// Reads a marked object again. The first read has left out the label, and may be older than the mark.
    async fn recheck(&self) -> Result<(), TierError> {
        let Some(row) = self.marks().find(self.route(), &self.wanted.object).await? else { return Ok(()) };
        let tier = self.reader.store.get(&row.object.tier).await?;
        self.marks().prove_whole(&tier, &row).await
    }

    fn marks(&self) -> Marks<'_> {
        Marks(&self.reader.store.parts().metadata)
    }

    fn route(&self) -> Route<'_> {
        Route::Key(self.wanted.bucket, self.wanted.key.as_bytes())
    }
}
