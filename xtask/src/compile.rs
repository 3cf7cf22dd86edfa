//! Compiles the `cairn` binary for a container image or a package. The build is reproducible: the same sources give
//! the same bytes in every checkout.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::architecture::Architecture;
use crate::cpp_library::CppLibrary;
use crate::places::Places;
use crate::rocksdb::RocksDb;
use crate::run::Profile;
use crate::static_libraries::StaticLibrary;
use crate::toolchain::Toolchain;
use crate::{command, emulator, packages, zstd};

/// jemalloc is built for a page size, and aborts if the kernel's pages are larger. Kernels for arm64 use pages of 4, 16
/// or 64 KiB, so we build for 2^16 bytes.
const ARM64_PAGE_BITS: &str = "16";

/// Builds the binary and everything that it needs. Returns its path.
pub(crate) fn binary(places: &Places, architecture: Architecture, profile: Profile) -> Result<PathBuf> {
    let target = architecture.rust_target();
    let mut cargo = cargo(places, architecture, &Toolchain::ensure(places, architecture)?)?;
    cargo.args(["build", "--locked", "--package", "cairn", "--profile", profile.name(), "--target", target]);
    RocksDb::Own(architecture).ensure(places)?;
    command::run(&mut cargo)?;
    Ok(places.target.join(target).join(profile.folder()).join("cairn"))
}

/// Installs the compilers for `architecture`, and returns a cargo command that uses them. The caller adds `--target`.
pub(crate) fn cargo(places: &Places, architecture: Architecture, toolchain: &Toolchain) -> Result<Command> {
    packages::ensure_build()?;
    packages::ensure_cross_tools(architecture)?;
    let mut cargo = RocksDb::Own(architecture).cargo(places);
    toolchain.select(&mut cargo);
    // Overrule the user's environment. The binary is stripped, and incremental builds are not reproducible.
    cargo.env("CARGO_PROFILE_RELEASE_DEBUG", "false").env("CARGO_INCREMENTAL", "0");
    set_flags(&mut cargo, places, &CppLibrary::of(architecture)?.flag(&places.cache)?);
    if architecture == Architecture::Arm64 {
        cargo.env_remove(packages::OWN_JEMALLOC).env("JEMALLOC_SYS_WITH_LG_PAGE", ARM64_PAGE_BITS);
    }
    if architecture != Architecture::HOST {
        let prefix = format!("CARGO_TARGET_{}", architecture.rust_target().to_uppercase().replace('-', "_"));
        cargo.env(format!("{prefix}_LINKER"), architecture.tool("gcc"));
        cargo.env(format!("{prefix}_RUNNER"), emulator::program(architecture));
        cargo.env_remove(packages::OWN_JEMALLOC).env_remove(zstd::USE_PKG_CONFIG);
        cargo.env("BINDGEN_EXTRA_CLANG_ARGS", format!("--sysroot=/usr/{}", architecture.gnu_target()));
    }
    for library in StaticLibrary::linked(architecture)? {
        library.link(&mut cargo, &places.cache)?;
    }
    Ok(cargo)
}

/// Replaces the user's own compiler flags, because an image must not be built with `target-cpu=native`. The new ones
/// are `link_flag`, and flags that keep this machine's paths out of the messages of panics and assertions.
fn set_flags(cargo: &mut Command, places: &Places, link_flag: &str) {
    let folders = [(&places.checkout, "/cairn"), (&places.cargo_home(), "/cargo"), (&places.target, "/target")];
    let pairs = folders.map(|(folder, name)| format!("{}={name}", folder.display()));
    let for_rust = pairs.each_ref().map(|pair| format!("--remap-path-prefix={pair}"));
    // Leave the checkout out of the C flags. It has no C sources, and a space in its path would split the flag in two.
    let for_c: Vec<_> = pairs[1..].iter().map(|pair| format!("-ffile-prefix-map={pair}")).collect();
    let for_rust = format!("{}\x1f{link_flag}", for_rust.join("\x1f"));
    cargo.env("CARGO_ENCODED_RUSTFLAGS", for_rust).env("CFLAGS", for_c.join(" "));
}
