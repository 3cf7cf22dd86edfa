//! The archives of `make sources`. An image is published only together with the sources of its Debian packages.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::components;
use super::files::ReleaseFiles;
use super::record::{Built, read_recorded, write_record};
use crate::architecture::Architecture;
use crate::image::sources::name;
use crate::places::Places;

/// Writes the record of an archive that has the sources of the packages with these control files.
pub(crate) fn record_sources(archive: &Path, controls: &[String]) -> Result<()> {
    let packages = controls.iter().map(|control| components::debian_package(control)).collect::<Result<Vec<_>>>()?;
    write_record(archive, json!({"debian_packages": packages}))
}

/// The archive of each architecture.
pub(super) struct Sources(Vec<(Architecture, Built)>);

impl Sources {
    pub(super) fn read(places: &Places) -> Result<Self> {
        let mut archives = Vec::new();
        for architecture in Architecture::ALL {
            let file = places.cache.join("image").join(name(architecture));
            let archive = read_recorded(&file).with_context(|| {
                format!("cannot publish {} (get it with `make sources ARCH={}`)", file.display(), architecture.name())
            })?;
            archives.push((architecture, archive));
        }
        Ok(Self(archives))
    }

    /// Fails unless the archive has the source of each Debian package in an image.
    pub(super) fn require_complete(&self, architecture: Architecture, image: &Built) -> Result<()> {
        let archives = self.0.iter().filter(|(own, _)| *own == architecture);
        let covered: Vec<_> =
            archives.filter_map(|(_, archive)| archive.record["debian_packages"].as_array()).flatten().collect();
        for package in image.record["debian_packages"].as_array().context("the record of an image is damaged")? {
            ensure!(
                covered.contains(&package),
                "{} lacks the sources of {}. Run `make image sources ARCH={}`",
                name(architecture),
                package["purl"],
                architecture.name()
            );
        }
        Ok(())
    }

    pub(super) fn add_to(self, files: &mut ReleaseFiles) {
        for (architecture, archive) in self.0 {
            files.add(&name(architecture), archive.bytes);
        }
    }
}
