//! Reads a whole blob given only its location, without looking up a version.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::BodyStretch;
use cairn_catalog::rows::BlobPlace;
use cairn_types::Label;

use super::fetch::fetch_window;
use super::walk::{Window, window_of};
use crate::error::ReadError;
use crate::objects::Core;

/// Reads the verified bytes of a blob in order.
pub(crate) struct BlobReader<'a> {
    core: &'a Arc<Core>,
    label: &'a Label,
    /// A manifest entry that describes a body made of only this blob. It lets this reader use `window_of`, as reads of
    /// objects do.
    stretch: BodyStretch,
    position: u64,
}

impl<'a> BlobReader<'a> {
    /// Begins to read a blob. `label` is the label of the blob's run.
    pub(crate) fn new(core: &'a Arc<Core>, label: &'a Label, place: &BlobPlace) -> Self {
        let (length, blobs) = (place.length, vec![place.clone()]);
        let stretch = BodyStretch { run: label.run, length, blobs, ..BodyStretch::default() };
        Self { core, label, stretch, position: 0 }
    }

    /// Returns the next bytes, or `None` at the end of the blob.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Bytes>>, ReadError> {
        if self.position == self.stretch.length {
            return Ok(None);
        }
        let window = window_of(&self.stretch, self.position..self.stretch.length)?;
        let Window::Blob(window) = window else { return Err(ReadError::Manifest) };
        self.position += window.len();
        let fetched = fetch_window(self.core, self.label.clone(), &window).await;
        fetched.map(Some).map_err(|failed| failed.error)
    }
}
