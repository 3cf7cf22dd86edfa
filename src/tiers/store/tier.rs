//! One tier: the names of its objects, their labels, listing and deleting.

use std::sync::Arc;

use cairn_catalog::rows::{TierRow, TierState};
use cairn_http_client::HttpError;
use cairn_remotes::CallError;
use cairn_runtime::boxed;
use cairn_types::TierObjectId;

use super::bucket::Server;
use super::gates::Gates;
use super::list::TierStoreParts;
use super::sealed::{ObjectLabel, Seal, trailer_bytes};
use crate::error::TierError;
use crate::limits::LABEL_GUESS_BYTES;

/// A tier with the settings that it had when it was looked up. All calls are safe to cancel. A cancelled upload leaves
/// bytes behind, which [`Tier::delete`] removes.
#[derive(Clone)]
pub struct Tier {
    pub(super) parts: Arc<TierStoreParts>,
    pub(super) gates: Arc<Gates>,
    /// The beginning of all names, with the last slash.
    pub(super) folder: String,
    row: Arc<TierRow>,
    /// An error if the row is unusable. The other tiers still work then.
    server: Arc<Result<Server, String>>,
}

impl Tier {
    pub(super) fn new(parts: Arc<TierStoreParts>, row: TierRow, gates: Arc<Gates>) -> Self {
        let server = Arc::new(parts.secret_of(&row).and_then(|secret| Server::new(&parts.context, &row, secret)));
        Self { folder: format!("{}/{}/", parts.cluster, row.name), parts, gates, row: Arc::new(row), server }
    }

    pub fn row(&self) -> &TierRow {
        &self.row
    }

    pub fn accepts_moves(&self) -> bool {
        self.row.state == TierState::Open
    }

    /// Returns the key of an object in the tier's bucket.
    pub fn object_name(&self, id: TierObjectId) -> String {
        format!("{}{id}", self.folder)
    }

    /// Reads the label of an object. Raises no alarm.
    #[boxed]
    pub async fn label(&self, id: TierObjectId) -> Result<ObjectLabel, TierError> {
        let _place = self.gates.other_calls.take().await;
        let (server, object) = (self.server()?, self.object_name(id));
        let mut tail = server.tail(&object, LABEL_GUESS_BYTES).await.map_err(|error| self.failed_read(id, error))?;
        let needed = trailer_bytes(&tail).map_err(|_| self.damaged(id))?;
        if needed > tail.len() {
            tail = server.tail(&object, needed).await.map_err(|error| self.failed_read(id, error))?;
        }
        let keys = self.parts.key.keys();
        let label = keys.all().find_map(|key| Seal { key, id }.open_trailer(&tail).ok());
        label.ok_or_else(|| self.damaged(id))
    }

    /// Checks that the server answers and accepts the key, by asking for an object that never exists.
    pub(crate) async fn reach(&self) -> Result<(), TierError> {
        match self.label(TierObjectId::default()).await {
            Err(error) if error.loss().is_none() => Err(error),
            _ => Ok(()),
        }
    }

    /// Returns the next objects in ascending order, or nothing at the end.
    #[boxed]
    pub async fn list(&self, after: Option<TierObjectId>) -> Result<Vec<TierObjectId>, TierError> {
        let _place = self.gates.other_calls.take().await;
        let parse = |name: &str| TierObjectId::parse(name).filter(|id| Some(*id) > after);
        let listed = self.server()?.list(&self.folder, after.map(|id| id.to_string()), parse).await;
        let ids = listed.map_err(|error| self.failed(error))?;
        if ids.is_sorted() { Ok(ids) } else { Err(self.unavailable("the server's listing is not sorted")) }
    }

    /// Deletes an object, its unfinished uploads, and its old versions in a versioned bucket. Safe to repeat.
    #[boxed]
    pub async fn delete(&self, id: TierObjectId) -> Result<(), TierError> {
        let _place = self.gates.other_calls.take().await;
        let (server, object) = (self.server()?, self.object_name(id));
        // Abort first. Otherwise an upload could be completed between the two calls.
        server.abort_uploads(&object).await.map_err(|error| self.failed(error))?;
        server.delete(&object).await.map_err(|error| self.failed(error))
    }

    pub(super) fn server(&self) -> Result<&Server, TierError> {
        (*self.server).as_ref().map_err(|reason| self.unavailable(reason))
    }

    /// Counts a failed call, and returns its error.
    pub(super) fn unavailable(&self, reason: &str) -> TierError {
        metrics::counter!("cairn_tier_failed_calls_total").increment(1);
        TierError::Unavailable { tier: self.row.name.clone(), reason: reason.to_owned() }
    }

    pub(super) fn damaged(&self, id: TierObjectId) -> TierError {
        TierError::Damaged { tier: self.row.name.clone(), object: self.object_name(id) }
    }

    pub(super) fn failed(&self, error: CallError) -> TierError {
        match error {
            CallError::Http(HttpError::Body(own)) => TierError::Source(own),
            error => self.unavailable(&format!("{}: {error}", self.row.endpoint)),
        }
    }

    /// Converts the error of a GET. An object counts as missing only if the server says so: a proxy's 404 has no code.
    pub(super) fn failed_read(&self, id: TierObjectId, error: CallError) -> TierError {
        if error.has_code("NoSuchKey") {
            TierError::Missing { tier: self.row.name.clone(), object: self.object_name(id) }
        } else if error.has_status(416) {
            self.damaged(id)
        } else {
            self.failed(error)
        }
    }
}
