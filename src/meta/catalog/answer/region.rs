//! Answers queries about the list of running replicators (the "roster") and about region documents. A region document
//! is a named row in the root shard. It holds facts about the linked regions.

use super::entry::{rest_of, rows, trailing_text};
use crate::apply::Halt;
use crate::keys::{prefix_range, region_document_key, replicators_key};
use crate::limits::{ENTRIES_PER_QUERY_MAX, REGION_DOCUMENT_BYTES_MAX};
use crate::query::{ListRegionDocuments, RegionDocument, RegionDocumentPage};
use crate::rows::{RegionDocumentRow, ReplicatorRoster};
use crate::state::{CatalogRead, read_row};

pub(super) fn replicators(state: &dyn CatalogRead) -> Result<ReplicatorRoster, Halt> {
    Ok(read_row(state, &replicators_key())?.unwrap_or_default())
}

/// Returns a page with the named document, or an empty page.
pub(super) fn document(state: &dyn CatalogRead, name: &str) -> Result<RegionDocumentPage, Halt> {
    let row = read_row(state, &region_document_key(name))?;
    let documents = row.map(|row| RegionDocument { name: name.to_owned(), row, ..RegionDocument::default() });
    Ok(RegionDocumentPage { documents: Vec::from_iter(documents), ..Default::default() })
}

/// Returns a page of the documents whose names begin with a prefix. The page ends early once its documents
/// together have `REGION_DOCUMENT_BYTES_MAX` bytes.
pub(super) fn documents(state: &dyn CatalogRead, query: &ListRegionDocuments) -> Result<RegionDocumentPage, Halt> {
    let range = prefix_range(region_document_key(&query.prefix).to_vec());
    let range = rest_of(range, &region_document_key(&query.after));
    let name_start = region_document_key("").len();
    let mut page = RegionDocumentPage::default();
    let mut bytes = 0;
    for row in rows::<RegionDocumentRow>(state, &range) {
        let (key, row) = row?;
        if page.documents.len() == ENTRIES_PER_QUERY_MAX || bytes >= REGION_DOCUMENT_BYTES_MAX {
            page.more = true;
            break;
        }
        bytes += key.len() + row.document.len();
        page.documents.push(RegionDocument { name: trailing_text(&key, name_start)?, row, ..Default::default() });
    }
    Ok(page)
}
