//! Tells a broken object from an outage. Both give the same errors, so another object of the source is read.

use cairn_runtime::{Instant, boxed};
use cairn_sources::{Entry, EntryKind, Extent, ListQuery};
use tokio::sync::Mutex;

use super::turn::Turn;
use crate::limits::RETRY_PAUSE_MAX;

/// The failing keys of a turn share their tests, so an outage costs few further requests.
#[derive(Default)]
pub(super) struct Witness(Mutex<Option<Test>>);

enum Test {
    Passed { began: Instant, object: Box<Entry> },
    Failed { ended: Instant },
}

impl Witness {
    /// Returns whether the source serves another object, just after the key with the entries `failed` has failed.
    #[boxed]
    pub(super) async fn source_works(&self, turn: &Turn, failed: &[Entry]) -> bool {
        let asked = turn.clock().now();
        let mut last = self.0.lock().await;
        let object = match &*last {
            Some(Test::Passed { began, .. }) if *began >= asked => return true,
            Some(Test::Failed { ended }) if asked < *ended + RETRY_PAUSE_MAX => return false,
            Some(Test::Passed { object, .. }) => Some(object.clone()),
            Some(Test::Failed { .. }) | None => choose(turn, failed).await,
        };
        let began = turn.clock().now();
        if let Some(object) = object
            && turn.importer.source().open(&object, Extent::Whole).await.is_ok()
        {
            *last = Some(Test::Passed { began, object });
            return true;
        }
        *last = Some(Test::Failed { ended: turn.clock().now() });
        false
    }
}

/// Chooses an object from the source's first page, or from the page after the failed key. The choice is random, so that
/// an unreadable object does not spoil every test.
async fn choose(turn: &Turn, failed: &[Entry]) -> Option<Box<Entry>> {
    let (source, migration) = (turn.importer.source(), turn.importer.migration());
    let first = ListQuery { prefix: &migration.source_prefix, versions: migration.versions(), ..ListQuery::default() };
    let mut objects = source.list(first, None).await.ok()?.entries;
    if let Some(failed) = failed.first().filter(|_| source.abilities().seeks) {
        objects.extend(source.list(ListQuery { after: &failed.key, ..first }, None).await.ok()?.entries);
    }
    let failing = turn.failing.lock();
    objects.retain(|entry| {
        entry.kind == EntryKind::Object
            && migration.local_key(&entry.key).is_some_and(|key| !failing.contains_key(&key))
    });
    let at = turn.importer.model().context().entropy.below(objects.len().max(1) as u64);
    objects.into_iter().nth(at as usize).map(Box::new)
}
