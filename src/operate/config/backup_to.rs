//! The setting `backup-to`.

use std::fmt;
use std::path::{Component, Path, PathBuf};

/// Where the job `backup` writes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BackupTo {
    Off,
    /// The default of `cairn server`: up to two of its data directories.
    DataDirectories,
    Place(BackupPlace),
}

/// A place for backups. Its text is also stored in the list of backups, so the form never changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BackupPlace {
    Folder(PathBuf),
    Bucket {
        remote: String,
        bucket: String,
        /// Empty, or with a slash at its end.
        prefix: String,
    },
}

impl BackupTo {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text == "off" { Ok(Self::Off) } else { BackupPlace::parse(text).map(Self::Place) }
    }
}

impl BackupPlace {
    pub fn parse(text: &str) -> Result<Self, String> {
        let wrong =
            || format!("{text:?} is neither a folder that begins with `/`, nor REMOTE/BUCKET[/PREFIX], nor off");
        let path = Path::new(text);
        if path.is_absolute() {
            if path.components().any(|component| component == Component::ParentDir) {
                return Err(format!("{text:?} must contain no `..`"));
            }
            return Ok(Self::Folder(path.components().collect()));
        }
        let parts: Vec<_> = text.strip_suffix('/').unwrap_or(text).split('/').collect();
        let is_plain = |part: &&str| !matches!(*part, "" | "." | ".." | "~") && !part.contains('\\');
        match &parts[..] {
            [remote, bucket, prefix @ ..] if parts.iter().all(is_plain) => Ok(Self::Bucket {
                remote: (*remote).to_owned(),
                bucket: (*bucket).to_owned(),
                prefix: prefix.iter().flat_map(|part| [*part, "/"]).collect(),
            }),
            _ => Err(wrong()),
        }
    }
}

impl fmt::Display for BackupTo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("off"),
            Self::DataDirectories => f.write_str("data directories"),
            Self::Place(place) => place.fmt(f),
        }
    }
}

impl fmt::Display for BackupPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => write!(f, "{}", path.display()),
            Self::Bucket { remote, bucket, prefix } => {
                f.write_str(format!("{remote}/{bucket}/{prefix}").trim_end_matches('/'))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BackupPlace, BackupTo};

    #[test]
    fn a_place_has_one_text_which_parses_to_the_same_place() {
        for (given, stored) in [("/mnt//b/", "/mnt/b"), ("aws/b/", "aws/b"), ("aws/b/one/two/", "aws/b/one/two")] {
            let place = BackupPlace::parse(given).unwrap();
            assert_eq!(place.to_string(), stored);
            assert_eq!(BackupPlace::parse(stored), Ok(place));
        }
    }

    #[test]
    fn relative_folders_and_urls_are_refused() {
        for text in ["", "backups", "./backups", "../backups", "~/backups", "s3://bucket/x", "/mnt/../b", "aws//x"] {
            assert!(BackupTo::parse(text).is_err(), "{text}");
        }
        assert_eq!(BackupTo::parse("off"), Ok(BackupTo::Off));
    }
}
