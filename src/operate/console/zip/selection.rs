//! The objects, versions and folders that a visitor has selected.
//!
//! A selection does not fit into a URL, and no gateway remembers it. So the page posts it twice: first for a link, whose
//! ticket covers the selection's digest, and then as a form to that link, so that the browser streams the answer to disk.

use axum::response::{Html, IntoResponse, Response};
use http::header::CONTENT_SECURITY_POLICY;
use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::folder::busy;
use crate::json::Failure;
use crate::limits::{ARRIVING_SELECTIONS, ZIP_SELECTED_MAX, ZIP_SELECTION_BYTES_MAX};
use crate::routes::Call;
use crate::session::Session;

/// All keys are without the prefix of the folder in which the visitor has selected them.
#[derive(Deserialize)]
pub(super) struct Selection {
    pub(super) folders: Vec<String>,
    pub(super) objects: Vec<Selected>,
}

#[derive(Deserialize)]
pub(super) struct Selected {
    pub(super) key: String,
    /// The name in the ZIP file. It differs from the key for an old version.
    pub(super) name: String,
    pub(super) version_id: Option<String>,
    pub(super) size: u64,
    pub(super) modified: String,
}

impl Selection {
    pub(super) fn whole_folder() -> Self {
        Self { folders: vec![String::new()], objects: Vec::new() }
    }

    /// Returns the selection in the request's body, and its digest.
    pub(super) async fn read(call: &Call, session: &Session) -> Result<(Self, String), Failure> {
        let _place = call.shared.zips.arriving_selections.take(session, ARRIVING_SELECTIONS).ok_or_else(busy)?;
        let read = call.read_reserved(ZIP_SELECTION_BYTES_MAX).await.map_err(Failure::from);
        let (body, _memory) =
            read.map_err(|why| if why.code == "MaxMessageLengthExceeded" { too_large() } else { why })?;
        Self::parse(&body)
    }

    /// Parses `selection=JSON`, which is how a browser sends a form of the type `text/plain`.
    fn parse(body: &[u8]) -> Result<(Self, String), Failure> {
        let malformed = || Failure::invalid("The selection is malformed.");
        let json = body.trim_ascii_end().strip_prefix(b"selection=").ok_or_else(malformed)?;
        let selection: Self = serde_json::from_slice(json).map_err(|_| malformed())?;
        if selection.folders.len() + selection.objects.len() > ZIP_SELECTED_MAX {
            return Err(too_large());
        }
        // The header of an entry has 16 bits for the length of its name, and escaping can quadruple that length.
        if selection.objects.iter().any(|object| object.name.len() > 4_096) {
            return Err(malformed());
        }
        Ok((selection, hex::encode(Sha256::digest(json))))
    }
}

fn too_large() -> Failure {
    Failure::invalid(&format!(
        "A download takes at most {ZIP_SELECTED_MAX} selected items, and fewer if their names are very long. Select \
         fewer, or download their folder."
    ))
}

/// Serves an empty document, into which the page puts the form. The page itself may send no form anywhere.
pub(crate) async fn form_holder() -> Response {
    let policy = "default-src 'none'; base-uri 'none'; form-action 'self'; frame-ancestors 'self'";
    ([(CONTENT_SECURITY_POLICY, policy)], Html("<!doctype html><html lang=\"en\"><title>ZIP file</title></html>"))
        .into_response()
}

#[cfg(test)]
mod tests {
    use super::{Selection, ZIP_SELECTED_MAX};

    fn digest_of(folders: &[&str], end: &str) -> Option<String> {
        let body = format!("selection={}{end}", serde_json::json!({"folders": folders, "objects": []}));
        Selection::parse(body.as_bytes()).ok().map(|(_, digest)| digest)
    }

    #[test]
    fn the_digest_covers_the_selection_but_not_the_line_end_of_a_form() {
        assert_eq!(digest_of(&["a/"], "").unwrap(), digest_of(&["a/"], "\r\n").unwrap());
        assert_ne!(digest_of(&["a/"], "").unwrap(), digest_of(&["b/"], "").unwrap());
    }

    #[test]
    fn a_selection_has_a_limit() {
        assert!(digest_of(&vec!["a/"; ZIP_SELECTED_MAX], "").is_some());
        assert!(digest_of(&vec!["a/"; ZIP_SELECTED_MAX + 1], "").is_none());
    }
}
