//! The history of a run: every operation of every client, with its answer and its times.

use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::sim::SimWorld;
use parking_lot::Mutex;

use super::ETag;

/// An operation on one key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Act {
    /// Writes the body with this ETag, by a PUT, a copy or a CompleteMultipartUpload.
    Write(ETag),
    /// Writes the body only if the key does not exist (`If-None-Match: *`).
    Create(ETag),
    /// A write with `If-Match`. The fields are the expected current ETag and the ETag of the new body.
    Replace(ETag, ETag),
    Delete,
    /// A read that returned this ETag, or `None` if the key did not exist.
    Read(Option<ETag>),
}

/// The result of an operation, as far as the client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    /// The operation took effect.
    Done,
    /// The condition did not hold.
    Refused,
    /// The client got no answer, or a server error. The operation may have taken effect, or may still do so.
    Unknown,
}

/// One operation of one client on one key.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) client: usize,
    pub(crate) key: String,
    pub(crate) act: Act,
    pub(crate) outcome: Outcome,
    pub(crate) began: Duration,
    pub(crate) ended: Duration,
}

/// One page of a listing.
#[derive(Clone, Debug)]
pub(crate) struct ListedPage {
    pub(crate) client: usize,
    pub(crate) began: Duration,
    pub(crate) ended: Duration,
    /// The page begins after this key.
    pub(crate) after: String,
    /// Whether more keys follow the last one.
    pub(crate) is_truncated: bool,
    pub(crate) objects: Vec<(String, ETag)>,
}

impl ListedPage {
    /// Returns the ETag that the page shows for a key, or `Some(None)` if the page lacks the key. Returns `None` if the
    /// key lies outside the range of the page.
    pub(crate) fn says(&self, key: &str) -> Option<Option<&ETag>> {
        let last = self.objects.last().map(|(last, _)| last.as_str());
        let covers = key > self.after.as_str() && (!self.is_truncated || last.is_some_and(|last| key <= last));
        covers.then(|| self.objects.iter().find(|(listed, _)| listed == key).map(|(_, etag)| etag))
    }
}

/// The history of a run. Clones share it.
#[derive(Clone)]
pub(crate) struct History {
    world: SimWorld,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
struct Seen {
    entries: Vec<Entry>,
    pages: Vec<ListedPage>,
}

impl History {
    pub(crate) fn new(world: &SimWorld) -> Self {
        Self { world: world.clone(), seen: Arc::default() }
    }

    pub(crate) fn now(&self) -> Duration {
        self.world.elapsed()
    }

    /// Records an operation that began at `began` and ends now.
    pub(crate) fn note(&self, client: usize, key: &str, act: Act, outcome: Outcome, began: Duration) {
        let entry = Entry { client, key: key.to_owned(), act, outcome, began, ended: self.now() };
        self.seen.lock().entries.push(entry);
    }

    pub(crate) fn note_page(&self, page: ListedPage) {
        self.seen.lock().pages.push(page);
    }

    pub(crate) fn entries(&self) -> Vec<Entry> {
        self.seen.lock().entries.clone()
    }

    pub(crate) fn pages(&self) -> Vec<ListedPage> {
        self.seen.lock().pages.clone()
    }
}
