//! `make sources`: archives Debian's source packages of everything that the images take from Debian. The GPL demands
//! that the publisher of an image offers them, and Debian's mirrors drop a version once it has a successor.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Result, bail};

use super::debian::{Debian, Download, PROGRAM_PACKAGES, SHELL_PACKAGES};
use crate::VERSION;
use crate::apt::{Apt, Source};
use crate::architecture::Architecture;
use crate::places::Places;
use crate::publish::record_sources;
use crate::tree::{Entry, Tree, list, make_empty, read};

/// Returns the file name of the archive.
pub(crate) fn name(architecture: Architecture) -> String {
    format!("cairn-{VERSION}-debian-sources-{}.tar", architecture.name())
}

/// Writes the archive for the packages that the last `make image` has downloaded.
pub(crate) fn build(places: &Places, arguments: &[String]) -> Result<()> {
    let architecture = match arguments {
        [] => Architecture::HOST,
        [flag, name] if flag == "--arch" => Architecture::parse(name)?,
        _ => bail!("usage: xtask sources [--arch amd64|arm64]"),
    };
    let debian = Debian::open(places, architecture, Download::IfMissing)?;
    let controls = debian.descriptions(&[PROGRAM_PACKAGES, SHELL_PACKAGES].concat())?;
    let sources = controls.iter().map(|control| Source::of(control)).collect::<Result<BTreeSet<_>>>()?;

    let scratch = debian.scratch().join("sources");
    make_empty(&scratch)?;
    let apt = Apt::update_sources(&scratch)?;
    sources.iter().try_for_each(|source| apt.download_source(source))?;
    let downloads = scratch.join("packages");
    let mut tree = Tree::default();
    for file in list(&downloads)? {
        tree.add(file.strip_prefix(&downloads)?, Entry::File(read(&file)?));
    }

    let folder = places.cache.join("image");
    fs::create_dir_all(&folder)?;
    let archive = folder.join(name(architecture));
    let unfinished = archive.with_extension("unfinished");
    tree.write_tar(&scratch, &unfinished)?;
    fs::rename(&unfinished, &archive)?;
    record_sources(&archive, &controls)?;
    println!("{}", archive.display());
    Ok(fs::remove_dir_all(scratch)?)
}
