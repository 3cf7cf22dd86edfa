//! `make image`: builds the container images as OCI archives, without a container engine and without root.
//!
//! # Invariants
//! The bytes of an archive depend on the sources, the compilers and Debian's packages. They never depend on the time,
//! the user, the umask or the name of a folder (`docs/internals/building.md#images`).

mod contents;
mod debian;
mod oci;
pub(crate) mod sources;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

pub(crate) use self::contents::Image;
use self::debian::{Debian, Download, PROGRAM_PACKAGES, SHELL_PACKAGES};
use self::oci::{Compression, Layer};
use crate::architecture::Architecture;
use crate::places::Places;
use crate::publish::Build;
use crate::run::Profile;
use crate::toolchain::Toolchain;
use crate::{compile, elf, licences, packages};

/// Compiles Cairn and packs both images, by default for each architecture whose Rust target is installed.
pub(crate) fn build(places: &Places, arguments: &[String]) -> Result<()> {
    let (mut profile, mut chosen) = (Profile::Release, None);
    for option in arguments.chunks(2) {
        match option {
            [flag, name] if flag == "--profile" => profile = Profile::parse(name)?,
            [flag, name] if flag == "--arch" => chosen = Some(Architecture::parse(name)?),
            _ => bail!("usage: xtask image [--arch amd64|arm64] [--profile release|quick]"),
        }
    }
    for architecture in chosen.map_or_else(|| installed_architectures(places), |chosen| Ok(vec![chosen]))? {
        // Download Debian's packages first, so that a failed download is noticed before the long compilation.
        drop(Debian::open(places, architecture, Download::Always)?);
        let build = Build::begin(places, architecture, Some(profile));
        let binary = compile::binary(places, architecture, profile)?;
        let job = Job { places, architecture, binary: &binary, compression: Compression::Gzip, build };
        job.write_archives(&places.cache.join("image"))?;
    }
    Ok(())
}

/// Packs a binary that exists already, without compression. The tests use this command.
pub(crate) fn pack(places: &Places, arguments: &[String]) -> Result<()> {
    let [architecture, binary, folder] = arguments else { bail!("usage: xtask pack amd64|arm64 BINARY FOLDER") };
    let architecture = Architecture::parse(architecture)?;
    architecture.require_binary(Path::new(binary))?;
    elf::require_standalone(Path::new(binary))?;
    packages::ensure_cross_tools(architecture)?;
    let build = Build::begin(places, architecture, None);
    let job = Job { places, architecture, binary: Path::new(binary), compression: Compression::None, build };
    job.write_archives(Path::new(folder))
}

fn installed_architectures(places: &Places) -> Result<Vec<Architecture>> {
    let toolchain = Toolchain::pinned(places)?;
    let (installed, missing): (Vec<_>, Vec<_>) =
        Architecture::ALL.into_iter().partition(|architecture| toolchain.has(*architecture));
    for architecture in missing {
        println!("skipping {0}: `make image ARCH={0}` installs its compilers", architecture.name());
    }
    Ok(installed)
}

struct Job<'a> {
    places: &'a Places,
    architecture: Architecture,
    binary: &'a Path,
    compression: Compression,
    build: Build<'a>,
}

impl Job<'_> {
    fn write_archives(&self, folder: &Path) -> Result<()> {
        let tools = Debian::open(self.places, Architecture::HOST, Download::IfMissing)?.busybox_commands()?;
        let debian = Debian::open(self.places, self.architecture, Download::IfMissing)?;
        let scratch = debian.scratch();

        let mut program = contents::program(&debian, self.binary)?;
        licences::add(&mut program, Path::new("usr/share/doc/cairn"), self.places, self.architecture)?;
        let shell = contents::shell(&debian, &tools)?;
        let program = Layer::new(&program, self.compression, &scratch)?;
        let shell = Layer::new(&shell, self.compression, &scratch)?;

        fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
        for (image, layers, packages) in [
            (Image::Cairn, vec![&program], PROGRAM_PACKAGES.to_vec()),
            (Image::CairnMinio, vec![&program, &shell], [PROGRAM_PACKAGES, SHELL_PACKAGES].concat()),
        ] {
            let layout = oci::layout(image, self.architecture, &layers);
            let archive = folder.join(image.archive(self.architecture));
            let unfinished = archive.with_extension("unfinished");
            layout.files.write_tar(&scratch, &unfinished)?;
            fs::rename(&unfinished, &archive)?;
            self.build.record(&archive, &debian.descriptions(&packages)?)?;
            let mebibytes = fs::metadata(&archive)?.len() as f64 / f64::from(1 << 20);
            println!("{}  {mebibytes:.1} MiB  {}", layout.digest, archive.display());
        }
        Ok(())
    }
}
