//! The processor architectures that Cairn is built for. Debian, Rust and GCC each have their own names for them.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Architecture {
    Amd64,
    Arm64,
}

impl Architecture {
    pub(crate) const ALL: [Self; 2] = [Self::Amd64, Self::Arm64];
    pub(crate) const HOST: Self = if cfg!(target_arch = "aarch64") { Self::Arm64 } else { Self::Amd64 };

    pub(crate) fn parse(name: &str) -> Result<Self> {
        let known = Self::ALL.into_iter().find(|architecture| architecture.name() == name);
        known.with_context(|| format!("unknown architecture {name:?}: choose amd64 or arm64"))
    }

    /// Returns the name that Debian and container images use for this architecture.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    pub(crate) fn rust_target(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-unknown-linux-gnu",
            Self::Arm64 => "aarch64-unknown-linux-gnu",
        }
    }

    /// Returns the name of Debian's library folder, which is also the prefix of its cross compilers.
    pub(crate) fn gnu_target(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-linux-gnu",
            Self::Arm64 => "aarch64-linux-gnu",
        }
    }

    /// Refuses a file that is not a program for this architecture.
    pub(crate) fn require_binary(self, path: &Path) -> Result<()> {
        // The values of `e_machine`, which follows 18 bytes of an ELF file.
        let machine: u16 = match self {
            Self::Amd64 => 62,
            Self::Arm64 => 183,
        };
        let mut header = Vec::new();
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        file.take(20).read_to_end(&mut header)?;
        let fits = header.starts_with(b"\x7fELF") && header.ends_with(&machine.to_le_bytes());
        ensure!(fits, "{} is not a program for {}", path.display(), self.name());
        Ok(())
    }

    /// Returns the command of a build tool, such as `gcc` or `strip`, for this architecture.
    pub(crate) fn tool(self, name: &str) -> String {
        if self == Self::HOST { name.to_owned() } else { format!("{}-{name}", self.gnu_target()) }
    }
}
