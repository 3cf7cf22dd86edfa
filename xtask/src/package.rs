//! `make package`: builds a `.tar.gz` and a `.deb`, without root (`docs/start/install.md`).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::apt::Apt;
use crate::architecture::Architecture;
use crate::places::Places;
use crate::publish::Build;
use crate::run::Profile;
use crate::tree::{Entry, Tree, list, make_empty, read};
use crate::{VERSION, command, compile, elf, emulator, licences, packages};

/// The programs that packing needs, each with its Debian package.
const TOOLS: [(&str, &str); 6] = [
    ("readelf", "binutils"),
    ("strip", "binutils"),
    ("tar", "tar"),
    ("gzip", "gzip"),
    ("dpkg-deb", "dpkg"),
    ("dpkg-shlibdeps", "dpkg-dev"),
];

/// The packages of the shared libraries that the binary may need.
const LIBRARIES: [&str; 2] = ["libc6", "libgcc-s1"];

/// The path of the binary in the units of `deploy/systemd`.
const BINARY_IN_UNITS: &str = "/usr/local/bin/cairn";

/// The places of the files in one kind of package.
struct Layout {
    /// The folder in the archive that holds `bin`, `lib` and `share`.
    folder: PathBuf,
    installed_binary: &'static str,
    /// Debian's zsh searches `vendor-completions` below `/usr`, but `site-functions` below `/usr/local`.
    zsh_completions: &'static str,
}

/// Compiles the binary, or takes the one that `--binary` names, and writes both packages into the cache.
pub(crate) fn build(places: &Places, arguments: &[String]) -> Result<()> {
    let mut architecture = Architecture::HOST;
    let mut profile = Profile::Release;
    let mut given = None;
    for option in arguments.chunks(2) {
        match option {
            [flag, name] if flag == "--arch" => architecture = Architecture::parse(name)?,
            [flag, name] if flag == "--profile" => profile = Profile::parse(name)?,
            [flag, path] if flag == "--binary" => given = Some(PathBuf::from(path)),
            _ => bail!("usage: xtask package [--arch amd64|arm64] [--profile release|quick] [--binary FILE]"),
        }
    }
    // Look for the tools first, so that a missing one is noticed before the long compilation.
    packages::ensure_cross_tools(architecture)?;
    require_tools()?;
    let build = Build::begin(places, architecture, given.is_none().then_some(profile));
    let binary = given.map_or_else(|| compile::binary(places, architecture, profile), Ok)?;
    architecture.require_binary(&binary)?;
    elf::require_standalone(&binary)?;

    let folder = places.cache.join("package");
    let scratch = folder.join(format!("scratch-{}", architecture.name()));
    make_empty(&scratch)?;
    let stripped = scratch.join("cairn");
    command::run(Command::new(architecture.tool("strip")).arg("-o").arg(&stripped).arg(&binary))?;
    let job = Job { places, architecture, binary: &stripped, scratch: &scratch };
    let libraries = job.library_packages()?;
    for finished in [job.write_tarball()?, job.write_deb(&libraries)?] {
        let package = folder.join(finished.strip_prefix(&scratch)?);
        fs::rename(&finished, &package).with_context(|| format!("cannot write {}", package.display()))?;
        build.record(&package, &[])?;
        let mebibytes = fs::metadata(&package)?.len() as f64 / f64::from(1 << 20);
        println!("{mebibytes:.1} MiB  {}", package.display());
    }
    Ok(fs::remove_dir_all(&scratch)?)
}

/// Returns the file names of both packages.
pub(crate) fn names(architecture: Architecture) -> [String; 2] {
    [format!("{}.tar.gz", tarball_folder(architecture)), deb_name(architecture)]
}

fn tarball_folder(architecture: Architecture) -> String {
    format!("cairn-{VERSION}-linux-{}", architecture.name())
}

fn deb_name(architecture: Architecture) -> String {
    format!("cairn_{VERSION}_{}.deb", architecture.name())
}

fn require_tools() -> Result<()> {
    let missing = TOOLS.into_iter().filter(|(tool, _)| !command::is_installed(tool));
    let (tools, mut packages): (Vec<_>, Vec<_>) = missing.unzip();
    packages.dedup();
    ensure!(tools.is_empty(), "missing: {}. Run: sudo apt-get install {}", tools.join(", "), packages.join(" "));
    Ok(())
}

struct Job<'a> {
    places: &'a Places,
    architecture: Architecture,
    /// The stripped binary.
    binary: &'a Path,
    scratch: &'a Path,
}

impl Job<'_> {
    /// Writes an archive with one folder, whose content belongs into `/usr/local`. Returns its path.
    fn write_tarball(&self) -> Result<PathBuf> {
        let name = tarball_folder(self.architecture);
        let layout = Layout {
            folder: PathBuf::from(&name),
            installed_binary: BINARY_IN_UNITS,
            zsh_completions: "site-functions",
        };
        let archive = self.scratch.join(format!("{name}.tar"));
        self.files(&layout)?.write_tar(self.scratch, &archive)?;
        command::run(Command::new("gzip").arg("--no-name").arg(&archive))?;
        Ok(archive.with_extension("tar.gz"))
    }

    /// Writes the Debian package, and returns its path.
    fn write_deb(&self, libraries: &str) -> Result<PathBuf> {
        let layout =
            Layout { folder: "usr".into(), installed_binary: "/usr/bin/cairn", zsh_completions: "vendor-completions" };
        let mut tree = self.files(&layout)?;
        tree.add("usr/share/doc/cairn/copyright", Entry::Link("LICENSE"));
        let control = self.control(&tree, libraries);
        tree.add("DEBIAN/control", Entry::File(control.into()));
        for script in ["postinst", "prerm", "postrm"] {
            let text = read(&self.places.checkout.join("deploy/debian").join(script))?;
            tree.add(format!("DEBIAN/{script}"), Entry::Program(text));
        }
        let root = self.scratch.join("deb");
        tree.write_folder(&root)?;
        let package = self.scratch.join(deb_name(self.architecture));
        let mut dpkg = Command::new("dpkg-deb");
        // The default, xz, would take several times as long as gzip.
        command::output(dpkg.args(["--root-owner-group", "-Zgzip", "-z6", "--build"]).arg(&root).arg(&package))?;
        Ok(package)
    }

    /// Returns the files that both packages have.
    fn files(&self, layout: &Layout) -> Result<Tree> {
        let folder = &layout.folder;
        let mut tree = Tree::default();
        tree.add(folder.join("bin/cairn"), Entry::Program(read(self.binary)?));
        let units = self.places.checkout.join("deploy/systemd");
        for unit in list(&units)? {
            let text = String::from_utf8(read(&unit)?)?.replace(BINARY_IN_UNITS, layout.installed_binary);
            tree.add(folder.join("lib/systemd/system").join(unit.strip_prefix(&units)?), Entry::File(text.into()));
        }
        for (shell, path) in [
            ("bash", "bash-completion/completions/cairn"),
            ("zsh", &format!("zsh/{}/_cairn", layout.zsh_completions)),
            ("fish", "fish/vendor_completions.d/cairn.fish"),
        ] {
            let script =
                command::output(emulator::command(self.architecture, self.binary).args(["completions", shell]))?;
            tree.add(folder.join("share").join(path), Entry::File(script));
        }
        licences::add(&mut tree, &folder.join("share/doc/cairn"), self.places, self.architecture)?;
        Ok(tree)
    }

    /// Returns the description of the Debian package. It depends on `passwd` because `postinst` calls `useradd`.
    fn control(&self, files: &Tree, libraries: &str) -> String {
        let architecture = self.architecture.name();
        // dpkg sorts `1.0.0~rc.1` before `1.0.0`, but `1.0.0-rc.1` after it.
        let version = VERSION.replace('-', "~");
        let kibibytes = files.bytes().div_ceil(1024);
        format!(
            "\
Package: cairn
Version: {version}
Architecture: {architecture}
Maintainer: The Cairn maintainers
Installed-Size: {kibibytes}
Depends: {libraries}, passwd
Recommends: ca-certificates
Section: net
Priority: optional
Description: S3-compatible object storage as a cluster
 Cairn runs as one process or as a cluster of many. The package has a systemd
 unit for each role, and starts none of them.
"
        )
    }

    /// Returns the packages of the shared libraries that the binary needs, such as `libc6 (>= 2.34)`. Fails if the
    /// distribution's libraries are too old for it, which dpkg-shlibdeps only warns of.
    fn library_packages(&self) -> Result<String> {
        // dpkg-shlibdeps needs the file `debian/control`, and warns unless a folder `DEBIAN` is above the binary.
        let folder = self.scratch.join("debian/cairn");
        fs::create_dir_all(folder.join("DEBIAN"))?;
        fs::write(self.scratch.join("debian/control"), "")?;
        let binary = folder.join("cairn");
        fs::copy(self.binary, &binary)?;
        let mut search = Command::new("dpkg-shlibdeps");
        let folders = ["lib", "usr/lib"].map(|folder| Path::new(folder).join(self.architecture.gnu_target()));
        let roots = if self.architecture == Architecture::HOST {
            // Search the distribution's folders first. The loader may prefer a compiler's own libraries, which belong
            // to no package.
            search.args(folders.iter().map(|folder| format!("-l/{}", folder.display())));
            vec![PathBuf::from("/")]
        } else {
            let unpacked = self.unpack_libraries()?;
            search.env("DEB_HOST_ARCH", self.architecture.name()).env("CC", self.architecture.tool("gcc"));
            search.args(unpacked.iter().map(|folder| format!("-S{}", folder.display())));
            unpacked.iter().map(|folder| self.scratch.join(folder)).collect()
        };
        let folders: Vec<_> = roots.iter().flat_map(|root| folders.iter().map(|folder| root.join(folder))).collect();
        elf::require_versions(&binary, |name| {
            folders.iter().map(|folder| folder.join(name)).find(|file| file.exists())
        })?;
        let said = command::text(search.arg("-O").arg(&binary).current_dir(self.scratch))?;
        let packages = said.lines().find_map(|line| line.strip_prefix("shlibs:Depends="));
        Ok(packages.context("dpkg-shlibdeps has found no libraries in the binary")?.to_owned())
    }

    /// Unpacks the libraries of another architecture with their lists of symbols, and returns their folders. The cross
    /// compiler's own libraries lack these lists, so the package would accept any version of them.
    fn unpack_libraries(&self) -> Result<Vec<PathBuf>> {
        let apt = Apt::update(self.scratch, self.architecture)?;
        let unpack = |package: &str| {
            let folder = Path::new("debian").join(package);
            let mut dpkg = Command::new("dpkg-deb");
            command::run(dpkg.arg("--raw-extract").arg(apt.download(package)?).arg(&folder).current_dir(self.scratch))?;
            Ok(folder)
        };
        LIBRARIES.into_iter().map(unpack).collect()
    }
}
