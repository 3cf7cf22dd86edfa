//! Collects the licences of Cairn and of everything that is compiled into its binary.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

use crate::architecture::Architecture;
use crate::cpp_library::{self, CppLibrary};
use crate::places::Places;
use crate::toolchain::Toolchain;
use crate::tree::{Entry, Tree, list, read};

const FILE_PREFIXES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];
/// Levels of folders that are searched inside a crate. Bundled C code has its own licence: `liblz4/lib/LICENSE`.
const DEPTH: usize = 2;

/// Adds the licences to `folder` of the tree.
pub(crate) fn add(tree: &mut Tree, folder: &Path, places: &Places, architecture: Architecture) -> Result<()> {
    tree.add(folder.join("LICENSE"), Entry::File(read(&places.checkout.join("LICENSE"))?));
    let (standard_library, name) = Toolchain::ensure(places, architecture)?.licences();
    tree.add(folder.join(name), Entry::File(read(&standard_library)?));
    // Compilers keep this licence in no fixed place, and its exception demands no copy of the text.
    let notice = format!(
        "libstdc++ of GCC {}: {}\nhttps://gcc.gnu.org/onlinedocs/libstdc++/manual/license.html\n",
        CppLibrary::of(architecture)?.version,
        cpp_library::LICENCE
    );
    tree.add(folder.join("libstdc++.txt"), Entry::File(notice.into()));

    let options = ["--locked", "--filter-platform", architecture.rust_target()].map(str::to_owned);
    let metadata = MetadataCommand::new().current_dir(&places.checkout).other_options(options).exec()?;
    let mut summary = String::new();
    for package in dependencies(&metadata)? {
        let name = format!("{}-{}", package.name, package.version);
        summary += &format!("{name}: {}\n", package.license.as_deref().unwrap_or("see its folder"));
        let sources = package.manifest_path.parent().context("a manifest is in no folder")?.as_std_path();
        for file in licence_files(sources, DEPTH)? {
            tree.add(folder.join("crates").join(&name).join(file.strip_prefix(sources)?), Entry::File(read(&file)?));
        }
    }
    tree.add(folder.join("crates.txt"), Entry::File(summary.into()));
    Ok(())
}

/// Returns the crates from registries that the binary depends on, without those for tests and build scripts.
fn dependencies(metadata: &Metadata) -> Result<Vec<&Package>> {
    let graph = metadata.resolve.as_ref().context("cargo did not resolve the dependencies")?;
    let cairn = metadata.packages.iter().find(|package| package.name.as_str() == "cairn");
    let mut waiting = vec![&cairn.context("the workspace has no package cairn")?.id];
    let mut found = BTreeSet::new();
    while let Some(id) = waiting.pop() {
        if found.insert(id) {
            let edges = graph[id].deps.iter();
            let linked = edges.filter(|edge| edge.dep_kinds.iter().any(|usage| usage.kind == DependencyKind::Normal));
            waiting.extend(linked.map(|edge| &edge.pkg));
        }
    }
    Ok(found.into_iter().map(|id| &metadata[id]).filter(|package| package.source.is_some()).collect())
}

fn licence_files(folder: &Path, depth: usize) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in list(folder)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
        if path.is_dir() && depth > 0 {
            files.extend(licence_files(&path, depth - 1)?);
        } else if path.is_file() && FILE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            files.push(path);
        }
    }
    Ok(files)
}
