//! The lists of components (SBOMs) of a release, in the JSON form of CycloneDX 1.6.
//!
//! A list has no time and no serial number, so that the same build always gives the same bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::architecture::Architecture;
use crate::cpp_library::{self, CppLibrary};
use crate::places::Places;
use crate::static_libraries::{Kind, StaticLibrary};
use crate::toolchain::Toolchain;
use crate::{VERSION, apt, command};

/// A library in C or C++ that a crate brings along. The crate's version ends with that of the library: `0.19.0+11.8.1`.
struct Library {
    in_crate: &'static str,
    name: &'static str,
    /// The package URL, up to the version.
    url: &'static str,
    licence: &'static str,
}

const LIBRARIES: [Library; 5] = [
    Library { in_crate: "bzip2-sys", name: "bzip2", url: "pkg:generic/bzip2@", licence: "bzip2-1.0.6" },
    Library {
        in_crate: "librocksdb-sys",
        name: "rocksdb",
        url: "pkg:github/facebook/rocksdb@v",
        licence: "Apache-2.0 OR GPL-2.0-only",
    },
    Library { in_crate: "lz4-sys", name: "lz4", url: "pkg:github/lz4/lz4@v", licence: "BSD-2-Clause" },
    Library {
        in_crate: "tikv-jemalloc-sys",
        name: "jemalloc",
        url: "pkg:github/jemalloc/jemalloc@",
        licence: "BSD-2-Clause",
    },
    Library {
        in_crate: "zstd-sys",
        name: "zstd",
        url: "pkg:github/facebook/zstd@v",
        licence: "BSD-3-Clause OR GPL-2.0-only",
    },
];

/// Returns the list of a `.deb` or a `.tar.gz`.
pub(super) fn of_package(file_name: &str, sha256: &str, components: &Value) -> Vec<u8> {
    let url = format!("pkg:generic/cairn@{}?file_name={}", encoded(VERSION), encoded(file_name));
    let mut subject = component("application", "cairn", VERSION, &url);
    subject["hashes"] = hashes(sha256);
    document(&subject, components)
}

/// Returns the list of the image whose manifest has this digest.
pub(super) fn of_image(name: &str, architecture: Architecture, digest: &str, components: &Value) -> Vec<u8> {
    let url = format!("pkg:oci/{name}@{digest}?arch={}", architecture.name());
    let mut subject = component("container", name, VERSION, &url);
    subject["hashes"] = hashes(digest.trim_start_matches("sha256:"));
    document(&subject, components)
}

fn document(subject: &Value, components: &Value) -> Vec<u8> {
    let document = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"component": subject},
        "components": components,
    });
    format!("{document:#}\n").into()
}

/// Returns the components of the binary that `compile::binary` builds on this machine.
pub(super) fn of_binary(places: &Places, architecture: Architecture) -> Result<Vec<Value>> {
    let checksums = checksums_of_crates(places)?;
    let from_debian = StaticLibrary::linked(architecture)?;
    let mut components = Vec::new();
    for line in linked_crates(places, architecture)? {
        let (name, rest) = line.split_once(" v").with_context(|| format!("cannot understand cargo's line {line:?}"))?;
        let (version, licence) = rest.split_once('|').with_context(|| format!("{name} has no licence"))?;
        // Cairn's own crates have their folder after the version.
        if version.contains(" (/") {
            continue;
        }
        let checksum = checksums.get(&format!("{name} {version}"));
        let mut listed = component("library", name, version, &format!("pkg:cargo/{name}@{}", encoded(version)));
        listed["hashes"] =
            hashes(checksum.with_context(|| format!("Cargo.lock has no checksum for {name} {version}"))?);
        components.push(licensed(listed, &spdx_expression(licence)));
        if let Some(library) = LIBRARIES.iter().find(|library| library.in_crate == name) {
            components.push(library.linked(version, &from_debian)?);
        }
    }
    let rust = rust_version(places, architecture)?;
    let standard_library =
        component("library", "rust-std", &rust, &format!("pkg:github/rust-lang/rust@{rust}#library"));
    components.push(licensed(standard_library, "MIT OR Apache-2.0"));
    let gcc = CppLibrary::of(architecture)?.version;
    let listed = component("library", "libstdc++", &gcc, &format!("pkg:generic/{}@{gcc}", encoded("libstdc++")));
    components.push(licensed(listed, cpp_library::LICENCE));
    Ok(components)
}

pub(super) fn rust_version(places: &Places, architecture: Architecture) -> Result<String> {
    let said = command::text(Command::new(Toolchain::ensure(places, architecture)?.rustc()).arg("--version"))?;
    Ok(said.split_whitespace().nth(1).context("rustc names no version")?.to_owned())
}

/// Returns a line `NAME vVERSION|LICENCE` for each crate in the binary. `cargo metadata` would also name macros, and
/// the crates behind features that only tests switch on.
fn linked_crates(places: &Places, architecture: Architecture) -> Result<BTreeSet<String>> {
    let mut cargo = command::cargo(places);
    cargo.args(["tree", "--locked", "--package=cairn", "--edges=normal,no-proc-macro", "--prefix=none"]);
    cargo.args(["--color=never", "--format={p}|{l}", "--target", architecture.rust_target()]);
    Ok(command::text(&mut cargo)?.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

/// Returns the SHA-256 of each downloaded crate, by `NAME VERSION`.
fn checksums_of_crates(places: &Places) -> Result<BTreeMap<String, String>> {
    let lock: toml::Table = toml::from_str(&fs::read_to_string(places.checkout.join("Cargo.lock"))?)?;
    let crates = lock.get("package").and_then(toml::Value::as_array).context("Cargo.lock lists no packages")?;
    let entry = |package: &toml::Value| {
        let field = |name| package.get(name).and_then(toml::Value::as_str);
        Some((format!("{} {}", field("name")?, field("version")?), field("checksum")?.to_owned()))
    };
    Ok(crates.iter().filter_map(entry).collect())
}

impl Library {
    /// Returns the copy of the library that a build links: Debian's, or the one in the crate.
    fn linked(&self, crate_version: &str, from_debian: &[StaticLibrary]) -> Result<Value> {
        let is_this = |library: &StaticLibrary| match library.kind {
            Kind::Jemalloc => self.name == "jemalloc",
            Kind::Zstandard => self.name == "zstd",
        };
        if let Some(library) = from_debian.iter().find(|library| is_this(library)) {
            return Ok(licensed(debian_package(&library.control)?, self.licence));
        }
        let version = library_version(crate_version);
        let version =
            version.with_context(|| format!("{} does not name the version of {}", self.in_crate, self.name))?;
        Ok(licensed(component("library", self.name, version, &format!("{}{version}", self.url)), self.licence))
    }
}

/// Returns `1.10.0` for `1.11.1+lz4-1.10.0`.
fn library_version(crate_version: &str) -> Option<&str> {
    let (_, library) = crate_version.split_once('+')?;
    let mut words = library.split('-').map(|word| word.trim_start_matches("zstd."));
    words.find(|word| word.contains('.') && word.split('.').all(|number| number.parse::<u32>().is_ok()))
}

/// Returns the component for the control file of a package of this machine's distribution.
pub(super) fn debian_package(control: &str) -> Result<Value> {
    let system = fs::read_to_string("/etc/os-release").context("cannot read /etc/os-release")?;
    debian_package_of(control, &system)
}

fn debian_package_of(control: &str, os_release: &str) -> Result<Value> {
    let required = |name| apt::field(control, name);
    let system = |key| os_release.lines().find_map(|line| Some(line.strip_prefix(key)?.trim_matches('"')));
    let name = required("Package")?;
    let version = required("Version")?;
    let vendor = system("ID=").context("/etc/os-release has no ID")?;
    let mut url = format!("pkg:deb/{vendor}/{}@{}?arch={}", encoded(name), encoded(version), required("Architecture")?);
    if let Some(release) = system("VERSION_ID=") {
        url += &format!("&distro={vendor}-{release}");
    }
    // Debian files its advisories under the source package, such as `glibc` for `libc6`.
    let source = apt::Source::of(control)?;
    if source.version != version {
        url += &format!("&upstream={}%40{}", encoded(source.name), encoded(source.version));
    } else if source.name != name {
        url += &format!("&upstream={}", encoded(source.name));
    }
    Ok(component("library", name, version, &url))
}

fn component(kind: &str, name: &str, version: &str, url: &str) -> Value {
    json!({"type": kind, "bom-ref": url, "name": name, "version": version, "purl": url})
}

fn licensed(mut component: Value, expression: &str) -> Value {
    if !expression.is_empty() {
        component["licenses"] = json!([{"expression": expression}]);
    }
    component
}

fn hashes(sha256: &str) -> Value {
    json!([{"alg": "SHA-256", "content": sha256}])
}

/// Old crates write `MIT/Apache-2.0` for a choice.
fn spdx_expression(licence: &str) -> String {
    licence.split('/').map(str::trim).collect::<Vec<_>>().join(" OR ")
}

/// Encodes a name or a version for a package URL. The plus is their only character that needs it.
fn encoded(text: &str) -> String {
    text.replace('+', "%2B")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_a_library_comes_from_that_of_its_crate() {
        assert_eq!(library_version("0.19.0+11.8.1"), Some("11.8.1"));
        assert_eq!(library_version("1.11.1+lz4-1.10.0"), Some("1.10.0"));
        assert_eq!(library_version("2.2.1+zstd.1.6.0"), Some("1.6.0"));
        assert_eq!(library_version("0.7.1+5.3.1-0-g81034ce1"), Some("5.3.1"));
        assert_eq!(library_version("1.1.31"), None);
    }

    #[test]
    fn the_url_of_a_debian_package_names_its_distribution_and_source() {
        let control = "Package: libstdc++6\nSource: gcc-12 (12.2.0-14)\nVersion: 12.2.0-14+b1\nArchitecture: arm64\n";
        let package = debian_package_of(control, "VERSION_ID=\"12\"\nID=debian\n").unwrap();
        let url =
            "pkg:deb/debian/libstdc%2B%2B6@12.2.0-14%2Bb1?arch=arm64&distro=debian-12&upstream=gcc-12%4012.2.0-14";
        assert_eq!(package["purl"], url);
    }
}
