//! Runs programs of another architecture with QEMU's emulation of a Linux process.

use std::path::Path;
use std::process::Command;

use crate::architecture::Architecture;

/// Returns the name of QEMU's program for an architecture, as Debian's `qemu-user-static` has it.
pub(crate) fn program(architecture: Architecture) -> &'static str {
    match architecture {
        Architecture::Amd64 => "qemu-x86_64-static",
        Architecture::Arm64 => "qemu-aarch64-static",
    }
}

/// Returns the variable that shows QEMU the libraries of the cross compiler.
pub(crate) fn libraries(architecture: Architecture) -> (&'static str, String) {
    ("QEMU_LD_PREFIX", format!("/usr/{}", architecture.gnu_target()))
}

/// Returns the command that runs `binary`, emulated unless it has this machine's architecture.
pub(crate) fn command(architecture: Architecture, binary: &Path) -> Command {
    if architecture == Architecture::HOST {
        return Command::new(binary);
    }
    let mut qemu = Command::new(program(architecture));
    qemu.envs([libraries(architecture)]).arg(binary);
    qemu
}
