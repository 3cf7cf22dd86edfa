//! Queries about uploads and parts.

use cairn_types::record::record;
use cairn_types::{ObjectKey, UploadId};

use crate::command::KeyScope;
use crate::rows::{PartRow, UploadRow};

record! {
    pub struct GetUpload {
        1 => pub scope: KeyScope,
        2 => pub upload: UploadId,
    }
}

record! {
    /// Asks for an open upload and its parts.
    pub struct ListParts {
        1 => pub scope: KeyScope,
        2 => pub upload: UploadId,
        /// Returns parts with higher numbers.
        3 => pub after: u16,
        /// Maximum number of parts.
        4 => pub max: u32,
    }
}

record! {
    /// Asks for the parts of an upload. It also works after the upload was completed and became a version. The answer
    /// might then include parts that the version does not use, and that wait to be deleted. The version's `PartIndex`
    /// says which parts belong to the version.
    pub struct PartRows {
        1 => pub scope: KeyScope,
        2 => pub upload: UploadId,
        /// Returns parts with higher numbers.
        3 => pub after: u16,
        /// Maximum number of parts.
        4 => pub max: u32,
        /// Object key under which the part rows are stored, if it differs from the key in `scope`. The keys differ
        /// after a rename. The caller takes the value from the version's `UploadPlace::home`.
        5 => pub home: Option<ObjectKey>,
    }
}

record! {
    pub struct PartWithNumber {
        1 => pub number: u16,
        2 => pub part: PartRow,
    }
}

record! {
    pub struct PartPage {
        /// The row of the open upload. Set only in the answer to [`ListParts`].
        1 => pub upload: Option<UploadRow>,
        /// Parts, sorted by number.
        2 => pub parts: Vec<PartWithNumber>,
        3 => pub more: bool,
    }
}
