//! Checks the layers of src/README.md: a crate may use only the crates of its own folder and of the folders below it.
//! That also holds for the dependencies of tests and build scripts.
//!
//! The pure crates have stricter rules. The only workspace crate that they can use is `cairn-types`. They must not use
//! a library for async, I/O, clocks or randomness.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, MetadataCommand, Package};

use super::verdict;
use crate::places::Places;
use crate::tree;

/// The folders that hold crates, from the top layer to the lowest.
const LAYERS: &[&str] = &[
    "xtask",
    "tests",
    "cmd",
    "src/run",
    "src/operate",
    "src/gateway",
    "src/features",
    "src/model",
    "src/transfer",
    "src/data",
    "src/meta",
    "src/protocol",
    "src/base",
];

/// The simulated cluster in `tests/cluster`. The tests of any crate may use it.
const TEST_CLUSTER: &str = "cairn-test-cluster";

const TYPES: &str = "cairn-types";

/// The crates that are functions over values.
const PURE: &[&str] = &[
    TYPES,
    "cairn-boxed",
    "cairn-catalog",
    "cairn-encryption",
    "cairn-erasure",
    "cairn-images",
    "cairn-md5",
    "cairn-placement",
    "cairn-policy",
    "cairn-s3",
    "cairn-select",
];

/// Libraries that a pure crate may not use, because they bring async, I/O, a clock or randomness.
const IMPURE_LIBRARIES: &[&str] = &[
    "async-trait",
    "axum",
    "fastrand",
    "futures",
    "getrandom",
    "hyper",
    "hyper-util",
    "mio",
    "rand",
    "rand_chacha",
    "rand_core",
    "rocksdb",
    "rustix",
    "socket2",
    "tokio",
    "tokio-util",
    "tonic",
    "uuid",
];

/// A crate of the workspace.
struct Crate {
    name: String,
    /// Relative to the checkout.
    folder: PathBuf,
    dependencies: Vec<Dependency>,
}

struct Dependency {
    name: String,
    is_only_for_tests: bool,
}

impl Crate {
    fn of(package: &Package, checkout: &Path) -> Result<Self> {
        let manifest = package.manifest_path.as_std_path();
        let folder = manifest.parent().and_then(|folder| folder.strip_prefix(checkout).ok());
        let folder = folder.with_context(|| format!("{} is outside the checkout", manifest.display()))?;
        let dependencies = package.dependencies.iter().map(|dependency| Dependency {
            name: dependency.name.clone(),
            is_only_for_tests: dependency.kind == DependencyKind::Development,
        });
        Ok(Self { name: package.name.to_string(), folder: folder.to_owned(), dependencies: dependencies.collect() })
    }

    /// Returns the index of the crate's layer in [`LAYERS`].
    fn depth(&self) -> Option<usize> {
        LAYERS.iter().position(|layer| self.folder.starts_with(layer))
    }
}

pub(crate) fn check(places: &Places) -> Result<()> {
    let metadata = MetadataCommand::new().current_dir(&places.checkout).no_deps().exec()?;
    let checkout = metadata.workspace_root.as_std_path();
    let crates = metadata.workspace_packages().into_iter().map(|package| Crate::of(package, checkout));
    let mut faults = faults(&crates.collect::<Result<Vec<_>>>()?);
    faults.extend(strays(checkout)?);
    verdict(&faults)
}

/// Returns one message for each crate directly in `src/` that is not a layer. Cargo overlooks one that nothing uses.
fn strays(checkout: &Path) -> Result<Vec<String>> {
    let mut folders = tree::list(&checkout.join("src"))?;
    folders.retain(|folder| folder.join("Cargo.toml").exists() && !LAYERS.iter().any(|layer| folder.ends_with(layer)));
    Ok(folders.iter().map(|folder| in_no_layer(folder)).collect())
}

fn in_no_layer(folder: &Path) -> String {
    format!("{} is in no layer: move it into a folder of src/README.md", folder.display())
}

/// Returns one message for each violation of the rules.
fn faults(crates: &[Crate]) -> Vec<String> {
    let mut faults = Vec::new();
    for user in crates {
        if user.depth().is_none() {
            faults.push(in_no_layer(&user.folder));
        }
        for dependency in &user.dependencies {
            faults.extend(match crates.iter().find(|used| used.name == dependency.name) {
                Some(used) if used.name == TEST_CLUSTER && dependency.is_only_for_tests => None,
                Some(used) => fault_of_arrow(user, used),
                None => fault_of_library(user, dependency),
            });
        }
    }
    faults
}

fn fault_of_arrow(user: &Crate, used: &Crate) -> Option<String> {
    let arrow = format!("{} -> {}", user.folder.display(), used.folder.display());
    if used.depth()? < user.depth()? {
        return Some(format!("{arrow} points up: a crate may use only its own folder and those below (src/README.md)"));
    }
    let is_impure = PURE.contains(&user.name.as_str()) && used.name != TYPES;
    is_impure.then(|| format!("{arrow}: a pure crate may use no crate of the workspace except {TYPES}"))
}

fn fault_of_library(user: &Crate, library: &Dependency) -> Option<String> {
    let is_impure = IMPURE_LIBRARIES.contains(&library.name.as_str()) && !library.is_only_for_tests;
    (is_impure && PURE.contains(&user.name.as_str())).then(|| {
        format!("{} may not use {}: a pure crate has no async, I/O, clock or randomness", user.name, library.name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the crate in a folder such as `src/data/storage`, whose name is then `cairn-storage`.
    fn in_folder(folder: &str) -> Crate {
        let name = match folder {
            "tests/cluster" => TEST_CLUSTER.to_owned(),
            _ => format!("cairn-{}", folder.rsplit('/').next().unwrap()),
        };
        Crate { name, folder: folder.into(), dependencies: Vec::new() }
    }

    impl Crate {
        /// Returns the faults if the crate uses `used`: the folder of another crate, or the name of a library.
        fn using(self, used: &str) -> Vec<String> {
            self.faults_with(used, false)
        }

        fn using_in_tests(self, used: &str) -> Vec<String> {
            self.faults_with(used, true)
        }

        fn faults_with(mut self, used: &str, is_only_for_tests: bool) -> Vec<String> {
            let other = used.contains('/').then(|| in_folder(used));
            let name = other.as_ref().map_or(used, |other| &other.name).to_owned();
            self.dependencies.push(Dependency { name, is_only_for_tests });
            faults(&Vec::from_iter(other.into_iter().chain([self])))
        }
    }

    #[test]
    fn an_arrow_that_points_up_fails_the_check() {
        assert_eq!(
            in_folder("src/meta/metadata").using("src/data/storage"),
            ["src/meta/metadata -> src/data/storage points up: \
              a crate may use only its own folder and those below (src/README.md)"]
        );
    }

    #[test]
    fn an_arrow_may_point_down_or_stay_in_its_folder() {
        assert!(in_folder("src/data/storage").using("src/base/rpc").is_empty());
        assert!(in_folder("src/data/objects").using("src/data/storage").is_empty());
    }

    #[test]
    fn the_folder_decides_the_layer_and_not_the_name() {
        assert!(in_folder("src/run/storage").using("src/gateway").is_empty());
        assert_eq!(in_folder("src/data/storage").using("src/gateway").len(), 1);
    }

    #[test]
    fn the_test_cluster_may_be_used_only_by_tests() {
        assert!(in_folder("src/meta/jobs").using_in_tests("tests/cluster").is_empty());
        assert_eq!(in_folder("src/run/node").using("tests/cluster").len(), 1);
    }

    #[test]
    fn a_pure_crate_may_use_no_workspace_crate_except_types() {
        assert!(in_folder("src/meta/catalog").using("src/base/types").is_empty());
        assert_eq!(in_folder("src/meta/catalog").using("src/meta/placement").len(), 1);
        assert_eq!(in_folder("src/meta/catalog").using("src/base/runtime").len(), 1);
    }

    #[test]
    fn a_pure_crate_may_use_tokio_only_in_tests() {
        assert_eq!(in_folder("src/protocol/s3").using("tokio").len(), 1);
        assert!(in_folder("src/base/runtime").using("tokio").is_empty());
        assert!(in_folder("src/protocol/s3").using_in_tests("tokio").is_empty());
    }

    #[test]
    fn a_test_dependency_that_points_up_fails_the_check() {
        assert_eq!(in_folder("src/base/runtime").using_in_tests("src/data/storage").len(), 1);
    }

    #[test]
    fn a_crate_in_no_layer_fails_the_check() {
        assert_eq!(faults(&[in_folder("src/util")]).len(), 1);
        assert_eq!(faults(&[in_folder("src/basement/util")]).len(), 1);
    }

    #[test]
    fn a_crate_directly_in_src_fails_the_check_unless_it_is_a_layer() {
        let checkout = tempfile::tempdir().unwrap();
        for name in ["src/gateway", "src/util", "src/data/storage"] {
            let folder = checkout.path().join(name);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("Cargo.toml"), "").unwrap();
        }
        assert_eq!(strays(checkout.path()).unwrap(), [in_no_layer(&checkout.path().join("src/util"))]);
    }

    #[test]
    fn the_table_in_the_readme_has_these_folders_in_this_order() {
        let page = std::fs::read_to_string(Places::find().unwrap().checkout.join("src/README.md")).unwrap();
        let rows = page.lines().filter_map(|line| line.strip_prefix("| [`")?.split_once("/`]"));
        let folders = LAYERS.iter().filter_map(|layer| layer.strip_prefix("src/"));
        assert_eq!(Vec::from_iter(rows.map(|(folder, _)| folder)), Vec::from_iter(folders));
    }

    #[test]
    fn the_workspace_itself_passes() {
        check(&Places::find().unwrap()).unwrap();
    }
}
