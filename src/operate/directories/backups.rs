//! Names and finds the files of automatic backups. A restore has no metadata, so the name says all that it must know.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cairn_runtime::files;
use cairn_types::{ClusterId, UnixMillis};

use crate::{AUTO_BACKUPS, added_directories};

/// A complete file of an automatic backup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BackupFile {
    pub cluster: ClusterId,
    pub path: PathBuf,
    /// Whether another of the files that were found names this one as its predecessor.
    pub has_successor: bool,
}

/// The parts of a name from [`file_name`].
struct Name {
    cluster: ClusterId,
    previous_id: u32,
    id: u32,
}

/// Returns the name of a new backup. The name links the backup to the one named `previous`, because times cannot tell
/// which backup is the newest: a clock may have been wrong, and a copy of the cluster may write to the same folder.
pub fn file_name(cluster: ClusterId, taken: UnixMillis, previous: Option<&str>, random: u32) -> String {
    let time = format!("{}.{:03}Z", taken.to_basic_iso().trim_end_matches('Z'), taken.0 % 1_000);
    let previous_id = previous.and_then(parse_name).map_or(0, |previous| previous.id);
    format!("cairn-{cluster}-{time}-{previous_id:08x}-{:08x}.backup", random.max(1))
}

/// Returns the name that a file has until it is complete.
pub fn partial_name(name: &str) -> String {
    format!("{name}.partial")
}

/// Returns the name of the record that says which cluster with this id writes its backups to a place.
pub fn owner_name(cluster: ClusterId) -> String {
    format!(".cairn-{cluster}.owner")
}

/// Returns the backups in these data directories and in those that were added by command, the newest first.
pub fn in_data_directories(data: &[PathBuf]) -> Vec<BackupFile> {
    let added = data.iter().flat_map(|directory| added_directories(directory).unwrap_or_default());
    in_folders(data.iter().cloned().chain(added).map(|directory| directory.join(AUTO_BACKUPS)))
}

/// Returns the backups in these folders. Those without a successor come first, and otherwise the later time does. Skips
/// unreadable folders.
pub fn in_folders(folders: impl IntoIterator<Item = PathBuf>) -> Vec<BackupFile> {
    let named: Vec<_> = folders.into_iter().flat_map(|folder| in_folder(&folder)).collect();
    let succeeded: BTreeSet<u32> = named.iter().map(|(name, _)| name.previous_id).collect();
    let describe = |(name, path): (Name, PathBuf)| BackupFile {
        cluster: name.cluster,
        path,
        has_successor: succeeded.contains(&name.id),
    };
    let mut found: Vec<_> = named.into_iter().map(describe).collect();
    found.sort_by_cached_key(|file| {
        (file.has_successor, Reverse(file.path.file_name().map(ToOwned::to_owned)), file.path.clone())
    });
    found.dedup();
    found
}

fn in_folder(folder: &Path) -> Vec<(Name, PathBuf)> {
    let names = files::names(folder).into_iter().flatten().map_while(Result::ok);
    names.filter_map(|name| Some((parse_name(name.to_str()?)?, folder.join(name)))).collect()
}

/// Returns `None` unless the name comes from [`file_name`].
fn parse_name(name: &str) -> Option<Name> {
    let parts: Vec<_> = name.strip_prefix("cairn-")?.strip_suffix(".backup")?.split('-').collect();
    let [cluster, time, previous_id, id] = parts[..] else { return None };
    let shape: String = time.chars().map(|letter| if letter.is_ascii_digit() { '0' } else { letter }).collect();
    let cluster = ClusterId::parse(cluster).filter(|_| shape == "00000000T000000.000Z")?;
    let parse_id = |digits: &str| u32::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 8);
    Some(Name { cluster, previous_id: parse_id(previous_id)?, id: parse_id(id)? })
}

#[cfg(test)]
mod tests {
    use cairn_runtime::files::WriteMode;
    use cairn_types::BucketName;

    use super::{AUTO_BACKUPS, ClusterId, UnixMillis, file_name, files, in_data_directories, partial_name};

    #[test]
    fn complete_backups_are_found_with_the_newest_first() {
        let made = tempfile::tempdir().unwrap();
        let data = ["a", "b", "gone"].map(|name| made.path().join(name));
        let name = |millis, random| file_name(ClusterId([7; 16]), UnixMillis(millis), None, random);
        let put = |disk: usize, name: &str| {
            let path = data[disk].join(AUTO_BACKUPS).join(name);
            files::create_dir_all(path.parent().unwrap()).unwrap();
            files::write(&path, b"", WriteMode::NewPrivate).unwrap();
            path
        };
        let expected = [put(0, &name(1_010, 1)), put(1, &name(1_010, 1)), put(1, &name(1_002, 2)), put(0, &name(9, 3))];
        put(0, &partial_name(&name(5_000, 4)));
        put(0, &format!("cairn-{}-mine-00000000-00000001.backup", ClusterId([7; 16])));
        assert_eq!(Vec::from_iter(in_data_directories(&data).into_iter().map(|file| file.path)), expected);
    }

    #[test]
    fn minio_mode_cannot_take_the_folder_for_a_bucket() {
        assert!(BucketName::parse_narrow(AUTO_BACKUPS).is_err());
    }
}
