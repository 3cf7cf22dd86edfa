//! Names of the files in a journal's folder: `<id, 16 hexadecimal digits>.journal` or `.spare`, and `fence`.

use crate::position::FileId;

/// A parsed file name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Name {
    /// A file with records.
    Journal(FileId),
    /// Allocated disk space without records. A spare that was a journal file before keeps the id of that file. A newly
    /// created spare has the id of the journal file that it is meant to become.
    Spare(FileId),
    /// The file that [`crate::fence`] writes after a failure.
    Fence,
}

impl Name {
    /// Returns the path of the file within `folder`.
    pub(crate) fn in_folder(self, folder: &str) -> String {
        match self {
            Self::Journal(id) => format!("{folder}/{:016x}.journal", id.0),
            Self::Spare(id) => format!("{folder}/{:016x}.spare", id.0),
            Self::Fence => format!("{folder}/fence"),
        }
    }

    /// Parses a file name without its folder.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        if name == "fence" {
            return Some(Self::Fence);
        }
        let (digits, ending) = name.split_once('.')?;
        let is_digits = digits.len() == 16 && digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let id = FileId(u64::from_str_radix(digits, 16).ok().filter(|_| is_digits)?);
        match ending {
            "journal" => Some(Self::Journal(id)),
            "spare" => Some(Self::Spare(id)),
            _ => None,
        }
    }
}
