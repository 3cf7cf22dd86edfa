//! Finds, reads and stores the cluster key, which encrypts the secrets in the metadata.
//!
//! A key file has one key. The file of the same name with `.kept` at its end has further keys, one on each line.
//!
//! # Crash
//! A key leaves a key file only after it is durable in the file `.kept`, and it never leaves that file.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use cairn_catalog::rows::ClusterRow;
use cairn_model::key_history::KeyHistory;
use cairn_model::{ClusterKey, ClusterKeyError, SingleKey, WrongClusterKey};
use cairn_runtime::{Entropy, files};
use cairn_text::text_file;
use zeroize::Zeroizing;

use crate::CLUSTER_KEY_FILE;
use crate::credentials::{self, Secret};

/// The end of every refusal for a missing or wrong key.
pub const LOST_KEY_ADVICE: &str = "If the key is lost for good, `cairn admin cluster-key replace` installs a new one, \
                                   and unencrypted objects can be read again";

/// So much of a damaged key file is kept. A key with one missing digit can still be guessed.
const DAMAGED_CHARACTERS_MAX: usize = 256;

/// Where the cluster key comes from.
#[derive(Clone)]
pub enum ClusterKeySource {
    File(PathBuf),
    /// The key itself, from the environment or the configuration file. Cairn never writes it to disk.
    Value(Secret),
    /// The copies in data directories. They differ if a disk was away during a rotation.
    Copies(Vec<PathBuf>),
}

/// The keys that a source holds.
#[derive(Default)]
pub struct StoredKeys {
    /// The keys in the key files or in the setting.
    pub main: Vec<SingleKey>,
    /// The keys in the files `.kept`.
    pub kept: Vec<SingleKey>,
    /// The reasons why some files gave no key.
    pub faults: Vec<anyhow::Error>,
}

/// Returns the files `cluster-key` in these data directories, or `None` if there is none.
pub fn known_cluster_key(data: &[PathBuf]) -> Option<ClusterKeySource> {
    let copies = data.iter().map(|directory| directory.join(CLUSTER_KEY_FILE));
    let copies: Vec<PathBuf> = copies.filter(|copy| files::exists(copy) || files::exists(&kept_file(copy))).collect();
    (!copies.is_empty()).then_some(ClusterKeySource::Copies(copies))
}

/// Returns whether a data directory has a readable copy of the cluster key with this id.
pub fn holds_cluster_key(directory: &Path, key_id: &[u8]) -> bool {
    ClusterKeySource::File(directory.join(CLUSTER_KEY_FILE)).stored().all().any(|key| key.id() == key_id)
}

impl StoredKeys {
    pub fn all(&self) -> impl Iterator<Item = &SingleKey> {
        self.main.iter().chain(&self.kept)
    }

    fn add_file(&mut self, path: &Path) {
        let read = text_file::read(path).map(Zeroizing::new);
        match read.and_then(|text| parse(&text).with_context(|| format!("cannot read {}", path.display()))) {
            Ok(keys) => self.main.extend(keys),
            Err(fault) => self.faults.push(fault),
        }
        match read_kept(path) {
            Ok(text) => self.kept.extend(text.lines().flat_map(SingleKey::parse)),
            Err(fault) => self.faults.push(fault),
        }
    }
}

impl ClusterKeySource {
    pub fn stored(&self) -> StoredKeys {
        let mut stored = StoredKeys::default();
        match self {
            Self::File(path) => stored.add_file(path),
            Self::Copies(paths) => paths.iter().for_each(|path| stored.add_file(path)),
            Self::Value(Secret(text)) => match parse(text).context("cannot read cluster-key") {
                Ok(keys) => stored.main = keys,
                Err(fault) => stored.faults.push(fault),
            },
        }
        stored
    }

    /// Returns all keys of the source. The first one encrypts, until [`unlock_cluster_key`] chooses the right one.
    pub fn read(&self, entropy: &Entropy) -> Result<ClusterKey> {
        let (first, others) = self.first_and_others()?;
        Ok(ClusterKey::new(first, others, entropy.clone()))
    }

    /// Returns the digits of the first key.
    pub fn text(&self) -> Result<Zeroizing<String>> {
        Ok(self.first_and_others()?.0.text())
    }

    fn first_and_others(&self) -> Result<(SingleKey, Vec<SingleKey>)> {
        let StoredKeys { main, kept, faults } = self.stored();
        let mut keys = main.into_iter().chain(kept);
        let first = keys.next().ok_or_else(|| faults.into_iter().next().unwrap_or_else(|| ClusterKeyError.into()))?;
        Ok((first, keys.collect()))
    }

    /// Writes a new key to the file if the file does not exist.
    pub fn ensure(&self, entropy: &Entropy) -> Result<()> {
        match self {
            Self::File(path) => ensure_cluster_key(path, entropy),
            Self::Value(_) | Self::Copies(_) => Ok(()),
        }
    }
}

/// Parses one key, or several that white space separates. So a file `.kept` can serve as a key file.
fn parse(text: &str) -> Result<Vec<SingleKey>, ClusterKeyError> {
    let words = text.lines().filter(|line| !line.starts_with('#')).flat_map(str::split_whitespace);
    let keys: Vec<SingleKey> = words.map(SingleKey::parse).collect::<Result<_, _>>()?;
    if keys.is_empty() { Err(ClusterKeyError) } else { Ok(keys) }
}

/// Returns the path of the file that keeps the further keys of a key file.
pub fn kept_file(key_file: &Path) -> PathBuf {
    let mut name = key_file.as_os_str().to_owned();
    name.push(".kept");
    name.into()
}

/// Returns the text of the file `.kept`, which is empty if there is no such file.
fn read_kept(key_file: &Path) -> Result<Zeroizing<String>> {
    read_leniently(&kept_file(key_file))
}

/// Reads a file even if it is missing, or if some bytes are no text.
fn read_leniently(path: &Path) -> Result<Zeroizing<String>> {
    if !files::exists(path) {
        return Ok(Zeroizing::default());
    }
    let bytes = Zeroizing::new(files::read(path).with_context(|| format!("cannot read {}", path.display()))?);
    Ok(Zeroizing::new(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned()))
}

/// Writes a new cluster key to `path` if there is no file yet.
pub fn ensure_cluster_key(path: &Path, entropy: &Entropy) -> Result<()> {
    if files::exists(path) { Ok(()) } else { credentials::write_private(path, &ClusterKey::generate(entropy)) }
}

/// Adds keys to the file `.kept` of a key file.
pub fn keep_keys(key_file: &Path, keys: &[SingleKey]) -> Result<()> {
    keep(key_file, keys, None)
}

fn keep(key_file: &Path, keys: &[SingleKey], damaged: Option<&str>) -> Result<()> {
    let before = read_kept(key_file)?;
    let mut text = before.clone();
    for key in keys {
        if !text.lines().flat_map(SingleKey::parse).any(|known| known == *key) {
            text.extend([format!("\n# key {key}\n").as_str(), key.text().as_str(), "\n"]);
        }
    }
    if let Some(damaged) = damaged {
        let start = damaged.chars().take(DAMAGED_CHARACTERS_MAX).flat_map(char::escape_default);
        let line = Zeroizing::new("\n# a damaged key file: ".chars().chain(start).chain(['\n']).collect::<String>());
        if !text.contains(line.as_str()) {
            text.push_str(&line);
        }
    }
    if text == before { Ok(()) } else { credentials::write_private(&kept_file(key_file), &text) }
}

/// Makes `main` the key of a key file, and adds `others` to its file `.kept`. The former key goes there too.
pub fn store_keys(key_file: &Path, main: &SingleKey, others: &[SingleKey]) -> Result<()> {
    let text = read_leniently(key_file)?;
    let former = parse(&text).unwrap_or_default();
    let damaged = (former.is_empty() && !text.trim().is_empty()).then_some(text.as_str());
    let kept: Vec<SingleKey> = others.iter().chain(&former).filter(|key| *key != main).cloned().collect();
    keep(key_file, &kept, damaged)?;
    if former == std::slice::from_ref(main) { Ok(()) } else { credentials::write_private(key_file, &main.text()) }
}

/// Brings the copy in a data directory up to date. During a rotation the key file gets the announced key.
pub fn copy_cluster_key(directory: &Path, key: &ClusterKey) -> Result<()> {
    let held = key.held();
    // The spare keys too: after a restore, one of them may be needed, and must outlive the disk that has it.
    let all: Vec<SingleKey> = held.all().cloned().collect();
    store_keys(&directory.join(CLUSTER_KEY_FILE), held.next.as_ref().unwrap_or(&held.present), &all)
}

/// Fails if a key file is on another device than its folder, as a link or a mounted file can be. A new file of this
/// name would then put the key on the wrong device.
pub fn check_replaceable(key_file: &Path) -> Result<()> {
    let folder = key_file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."));
    let folder = files::id(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let is_elsewhere = files::id(key_file).is_ok_and(|file| file.device != folder.device);
    ensure!(!is_elsewhere, "{} is a link to another device, or is mounted by itself", key_file.display());
    Ok(())
}

/// Makes `key` encrypt with the present key of the cluster, and opens the earlier keys. Fails if `key` does not lead to
/// the present key: new objects would be unreadable for all other gateways.
pub fn unlock_cluster_key(cluster: &ClusterRow, key: &ClusterKey) -> Result<()> {
    key.follow(&KeyHistory::of(cluster), &[]).map_err(|wrong| advise_on(&wrong))
}

/// Adds the next steps to the error for a wrong key.
pub fn advise_on(wrong: &WrongClusterKey) -> anyhow::Error {
    anyhow!("{wrong}. Put that key in place, or name a copy with --cluster-key-file. {LOST_KEY_ADVICE}")
}

/// Adds the next steps to the error for a key that cannot be read.
pub fn with_lost_key_advice(error: anyhow::Error) -> anyhow::Error {
    anyhow!("{error:#}. {LOST_KEY_ADVICE}")
}

#[cfg(test)]
mod tests {
    use super::{
        CLUSTER_KEY_FILE, ClusterKeySource, SingleKey, credentials, holds_cluster_key, kept_file, known_cluster_key,
        read_kept, store_keys,
    };

    fn key(seed: u8) -> SingleKey {
        SingleKey::parse(&format!("{seed:02x}").repeat(32)).unwrap()
    }

    #[test]
    fn a_key_file_that_gets_a_new_key_loses_none() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(CLUSTER_KEY_FILE);
        store_keys(&file, &key(1), &[key(1)]).unwrap();
        assert!(read_kept(&file).unwrap().is_empty());
        for seed in [2, 3, 3] {
            store_keys(&file, &key(seed), &[key(1)]).unwrap();
        }
        let stored = ClusterKeySource::File(file.clone()).stored();
        assert!(stored.main == [key(3)] && stored.kept == [key(1), key(2)]);
        assert!(ClusterKeySource::File(kept_file(&file)).stored().main == [key(1), key(2)]);
        assert!(holds_cluster_key(directory.path(), &key(3).id()));
        assert!(!holds_cluster_key(directory.path(), &key(4).id()));
    }

    #[test]
    fn a_damaged_copy_is_passed_over_and_its_text_is_kept() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let data = directories.each_ref().map(|directory| directory.path().to_owned());
        let damaged = data[0].join(CLUSTER_KEY_FILE);
        credentials::write_private(&damaged, &key(1).text()[1..]).unwrap();
        store_keys(&data[1].join(CLUSTER_KEY_FILE), &key(1), &[]).unwrap();
        assert!(!holds_cluster_key(&data[0], &key(1).id()));
        assert_eq!(known_cluster_key(&data).unwrap().text().unwrap(), key(1).text());

        store_keys(&damaged, &key(2), &[]).unwrap();
        assert!(read_kept(&damaged).unwrap().contains(&key(1).text()[1..]));
    }
}
