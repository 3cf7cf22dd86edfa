//! Records the uses of access keys in the root shard, in the background.
//!
//! A process has one write under way at most. Uses that come meanwhile wait, and share the next write. Without a waiting
//! use there is no task.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::command::{KeyUse, NoteKeyUse};
use cairn_catalog::format::KEY_TERMS_FORMAT;
use cairn_catalog::limits::KEY_USES_PER_COMMAND_MAX;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::{Context, OnExit};
use cairn_types::ShardId;
use parking_lot::Mutex;

use crate::limits::{IDENTITY_WAIT_MAX, KEY_USE_ATTEMPTS_MAX, KEY_USE_PAUSE, KEY_USES_WAITING_MAX};

/// The service that an access key has called.
#[derive(Clone, Copy)]
pub enum UsedService {
    S3,
    Iam,
    Sts,
    SignIn,
    Admin,
    Swift,
    Oci,
}

impl UsedService {
    /// Returns the name in the answer to `GetAccessKeyLastUsed`. The first four are AWS's.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Iam => "iam",
            Self::Sts => "sts",
            Self::SignIn => "signin",
            Self::Admin => "admin",
            Self::Swift => "swift",
            Self::Oci => "oci",
        }
    }
}

pub(super) struct UseRecorder {
    context: Context,
    metadata: MetadataClient,
    queue: Mutex<Queue>,
}

impl UseRecorder {
    pub(super) fn new(context: Context, metadata: MetadataClient) -> Arc<Self> {
        Arc::new(Self { context, metadata, queue: Mutex::default() })
    }

    #[cold]
    pub(super) fn record(self: &Arc<Self>, used: KeyUse) {
        let needs_writer = self.queue.lock().add(used);
        if needs_writer {
            self.context.tasks.spawn("key uses", OnExit::Ignore, Arc::clone(self).write_all());
        }
    }

    async fn write_all(self: Arc<Self>) {
        loop {
            let Some(batch) = self.queue.lock().next_batch() else { return };
            for _ in 0..KEY_USE_ATTEMPTS_MAX {
                let Err(error) = self.write(&batch).await else { break };
                tracing::debug!(%error, "the uses of access keys cannot be recorded");
                if self.context.clock.within(KEY_USE_PAUSE, self.context.tasks.shutdown_requested()).await.is_ok() {
                    return;
                }
            }
        }
    }

    async fn write(&self, uses: &[KeyUse]) -> Result<(), MetadataError> {
        let deadline = || self.context.clock.now() + IDENTITY_WAIT_MAX;
        if self.metadata.format(ShardId::ROOT, deadline()).await?.format >= KEY_TERMS_FORMAT {
            let note = NoteKeyUse { uses: uses.to_vec(), ..NoteKeyUse::default() };
            return self.metadata.submit(Route::ROOT, note, deadline()).await;
        }
        for used in uses {
            let note = NoteKeyUse { id: used.id.clone(), ..NoteKeyUse::default() };
            self.metadata.submit(Route::ROOT, note, deadline()).await?;
        }
        Ok(())
    }
}

#[derive(Default)]
struct Queue {
    waiting: BTreeMap<String, KeyUse>,
    has_writer: bool,
}

impl Queue {
    /// Returns whether the caller must start the writer.
    fn add(&mut self, used: KeyUse) -> bool {
        if self.waiting.len() < KEY_USES_WAITING_MAX {
            self.waiting.insert(used.id.clone(), used);
        }
        !std::mem::replace(&mut self.has_writer, true)
    }

    /// Returns `None` if the writer must end.
    fn next_batch(&mut self) -> Option<Vec<KeyUse>> {
        let uses = std::iter::from_fn(|| Some(self.waiting.pop_first()?.1));
        let batch: Vec<_> = uses.take(KEY_USES_PER_COMMAND_MAX).collect();
        self.has_writer = !batch.is_empty();
        self.has_writer.then_some(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::{KEY_USES_PER_COMMAND_MAX, KEY_USES_WAITING_MAX, KeyUse, Queue};

    fn used(number: usize) -> KeyUse {
        KeyUse { id: number.to_string(), ..KeyUse::default() }
    }

    #[test]
    fn uses_that_come_during_a_write_share_the_next_one_and_the_writer_ends_when_none_waits() {
        let mut queue = Queue::default();
        assert!(queue.add(used(1)));
        assert_eq!(queue.next_batch(), Some(vec![used(1)]));
        assert_eq!([2, 3, 2].map(|number| queue.add(used(number))), [false; 3]);
        assert_eq!(queue.next_batch(), Some(vec![used(2), used(3)]));
        assert_eq!(queue.next_batch(), None);
        assert!(queue.add(used(1)));
    }

    #[test]
    fn the_waiting_uses_and_each_batch_are_bounded() {
        let mut queue = Queue::default();
        for number in 0..=KEY_USES_WAITING_MAX {
            queue.add(used(number));
        }
        let sizes: Vec<_> = std::iter::from_fn(|| queue.next_batch()).map(|batch| batch.len()).collect();
        assert_eq!(sizes, [KEY_USES_PER_COMMAND_MAX; KEY_USES_WAITING_MAX / KEY_USES_PER_COMMAND_MAX]);
    }
}
