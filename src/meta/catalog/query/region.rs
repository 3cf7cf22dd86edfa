//! Queries about region documents. A region document is a named row in the root shard with facts about the regions that
//! this cluster is linked to.

use cairn_types::record::record;

use crate::rows::RegionDocumentRow;

record! {
    /// Asks for the region documents whose names begin with a prefix, in the order of their names.
    #[derive(Eq)]
    pub struct ListRegionDocuments without unknown {
        1 => pub prefix: String,
        /// Returns documents with later names; empty for the first page.
        2 => pub after: String,
    }
}

record! {
    #[derive(Eq)]
    pub struct RegionDocument {
        1 => pub name: String,
        2 => pub row: RegionDocumentRow,
    }
}

record! {
    #[derive(Eq)]
    pub struct RegionDocumentPage {
        1 => pub documents: Vec<RegionDocument>,
        2 => pub more: bool,
    }
}
