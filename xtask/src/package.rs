//! `make package`: builds a `.tar.gz` and a `.deb` for this machine's architecture, without root
//! (`docs/start/install.md`).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::architecture::Architecture;
use crate::places::Places;
use crate::run::Profile;
use crate::tree::{Entry, Tree, list, make_empty, read};
use crate::{command, compile, licences};

/// All crates of the workspace have the same version.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The programs that packing needs, each with its Debian package.
const TOOLS: [(&str, &str); 6] = [
    ("readelf", "binutils"),
    ("strip", "binutils"),
    ("tar", "tar"),
    ("gzip", "gzip"),
    ("dpkg-deb", "dpkg"),
    ("dpkg-shlibdeps", "dpkg-dev"),
];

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

/// Compiles the release binary, or takes the one that `--binary` names, and writes both packages into the cache.
pub(crate) fn build(places: &Places, arguments: &[String]) -> Result<()> {
    let given = match arguments {
        [] => None,
        [flag, path] if flag == "--binary" => Some(PathBuf::from(path)),
        _ => bail!("usage: xtask package [--binary FILE]"),
    };
    // Look for the tools first, so that a missing one is noticed before the long compilation.
    require_tools()?;
    let binary = given.map_or_else(|| compile::binary(places, Architecture::HOST, Profile::Release), Ok)?;
    require_standalone(&binary)?;

    let folder = places.cache.join("package");
    let scratch = folder.join("scratch");
    make_empty(&scratch)?;
    let stripped = scratch.join("cairn");
    command::run(Command::new("strip").arg("-o").arg(&stripped).arg(&binary))?;
    let job = Job { places, binary: &stripped, scratch: &scratch };
    for finished in [job.write_tarball()?, job.write_deb()?] {
        let package = folder.join(finished.strip_prefix(&scratch)?);
        fs::rename(&finished, &package).with_context(|| format!("cannot write {}", package.display()))?;
        let mebibytes = fs::metadata(&package)?.len() as f64 / f64::from(1 << 20);
        println!("{mebibytes:.1} MiB  {}", package.display());
    }
    Ok(fs::remove_dir_all(&scratch)?)
}

fn require_tools() -> Result<()> {
    let missing = TOOLS.into_iter().filter(|(tool, _)| !command::is_installed(tool));
    let (tools, mut packages): (Vec<_>, Vec<_>) = missing.unzip();
    packages.dedup();
    ensure!(tools.is_empty(), "missing: {}. Run: sudo apt-get install {}", tools.join(", "), packages.join(" "));
    Ok(())
}

/// Refuses a binary that would run only beside this machine's build cache.
fn require_standalone(binary: &Path) -> Result<()> {
    let table = command::text(Command::new("readelf").env("LC_ALL", "C").arg("--dynamic").arg(binary))?;
    // The lines look like `0x1d (RUNPATH)  Library runpath: [/some/folder]`.
    let is_local = |line: &&str| ["(RPATH)", "(RUNPATH)", "[librocksdb"].iter().any(|mark| line.contains(mark));
    let needs: Vec<_> =
        table.lines().filter(is_local).filter_map(|line| Some(line.split_once(')')?.1.trim())).collect();
    ensure!(
        needs.is_empty(),
        "{} would not run on another machine ({}). Pack a binary without an rpath and with RocksDB linked in, as \
         `make package` builds it",
        binary.display(),
        needs.join("; ")
    );
    Ok(())
}

struct Job<'a> {
    places: &'a Places,
    /// The stripped binary.
    binary: &'a Path,
    scratch: &'a Path,
}

impl Job<'_> {
    /// Writes an archive with one folder, whose content belongs into `/usr/local`. Returns its path.
    fn write_tarball(&self) -> Result<PathBuf> {
        let name = format!("cairn-{VERSION}-linux-{}", Architecture::HOST.name());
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
    fn write_deb(&self) -> Result<PathBuf> {
        let layout =
            Layout { folder: "usr".into(), installed_binary: "/usr/bin/cairn", zsh_completions: "vendor-completions" };
        let mut tree = self.files(&layout)?;
        tree.add("usr/share/doc/cairn/copyright", Entry::Link("LICENSE"));
        let control = self.control(&tree)?;
        tree.add("DEBIAN/control", Entry::File(control.into()));
        for script in ["postinst", "prerm", "postrm"] {
            let text = read(&self.places.checkout.join("deploy/debian").join(script))?;
            tree.add(format!("DEBIAN/{script}"), Entry::Program(text));
        }
        let root = self.scratch.join("deb");
        tree.write_folder(&root)?;
        let package = self.scratch.join(format!("cairn_{VERSION}_{}.deb", Architecture::HOST.name()));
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
            let script = command::output(Command::new(self.binary).args(["completions", shell]))?;
            tree.add(folder.join("share").join(path), Entry::File(script));
        }
        licences::add(&mut tree, &folder.join("share/doc/cairn"), self.places, Architecture::HOST)?;
        Ok(tree)
    }

    /// Returns the description of the Debian package. It depends on `passwd` because `postinst` calls `useradd`.
    fn control(&self, files: &Tree) -> Result<String> {
        let (architecture, libraries) = (Architecture::HOST.name(), self.library_packages()?);
        let kibibytes = files.bytes().div_ceil(1024);
        Ok(format!(
            "\
Package: cairn
Version: {VERSION}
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
        ))
    }

    /// Returns the packages of the shared libraries that the binary needs, such as `libc6 (>= 2.34)`.
    fn library_packages(&self) -> Result<String> {
        // dpkg-shlibdeps needs the file `debian/control`, and warns unless a folder `DEBIAN` is above the binary.
        let folder = self.scratch.join("debian/cairn");
        fs::create_dir_all(folder.join("DEBIAN"))?;
        fs::write(self.scratch.join("debian/control"), "")?;
        let binary = folder.join("cairn");
        fs::copy(self.binary, &binary)?;
        let said = command::text(Command::new("dpkg-shlibdeps").arg("-O").arg(&binary).current_dir(self.scratch))?;
        let packages = said.lines().find_map(|line| line.strip_prefix("shlibs:Depends="));
        Ok(packages.context("dpkg-shlibdeps has found no libraries in the binary")?.to_owned())
    }
}
