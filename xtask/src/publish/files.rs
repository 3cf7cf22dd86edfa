//! The files of a release: the packages, the lists of components, Debian's sources, and `SHA256SUMS`.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use super::components;
use super::record::{Expected, sha256};
use crate::architecture::Architecture;
use crate::package;
use crate::places::Places;
use crate::tree::{Entry, Tree};

/// The content of each file, by its name.
#[derive(Default)]
pub(super) struct ReleaseFiles(BTreeMap<String, Vec<u8>>);

impl ReleaseFiles {
    pub(super) fn add(&mut self, name: &str, bytes: Vec<u8>) {
        self.0.insert(name.to_owned(), bytes);
    }

    /// Adds both packages of each architecture, each with its list of components.
    pub(super) fn add_packages(&mut self, places: &Places, expected: &Expected) -> Result<()> {
        for architecture in Architecture::ALL {
            for name in package::names(architecture) {
                let built = expected.read(&places.cache.join("package").join(&name), architecture, "package")?;
                let list = components::of_package(&name, &sha256(&built.bytes), &built.record["components"]);
                self.add(&format!("{name}.cdx.json"), list);
                self.add(&name, built.bytes);
            }
        }
        Ok(())
    }

    /// Replaces the content of `folder` with the files and their checksums.
    pub(super) fn write(self, folder: &Path) -> Result<()> {
        let mut tree = Tree::default();
        let mut sums = String::new();
        for (name, bytes) in self.0 {
            sums += &format!("{}  {name}\n", sha256(&bytes));
            tree.add(name, Entry::File(bytes));
        }
        tree.add("SHA256SUMS", Entry::File(sums.into()));
        tree.write_folder(folder)
    }
}
