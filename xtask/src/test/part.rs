//! The parts of `make test-all`. `tests/clients/harness/parts.py` assigns each Python test to one of them.

use anyhow::{Context, Result};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Rust,
    /// `cargo doc`, which takes too long for `make check`.
    Rustdoc,
    Core,
    Server,
    Cluster,
    Regions,
    Migration,
    Oss,
    Swift,
    Oci,
    Sdks,
    Differential,
    Apps,
    Console,
    Brokers,
    Floods,
    Faults,
    Power,
    Histories,
    Containers,
    Kubernetes,
    /// Downloads over 1 GB, so it is not in `ALL`. Only `make hadoop` runs it.
    Hadoop,
    /// Takes an hour, so it is not in `ALL`. Only `make soak` runs it.
    Soak,
    /// Compiles everything once more and runs it under emulation, so it is not in `ALL` either.
    Arm64,
}

impl Part {
    pub(super) const ALL: [Self; 21] = [
        Self::Rust,
        Self::Rustdoc,
        Self::Core,
        Self::Server,
        Self::Cluster,
        Self::Regions,
        Self::Migration,
        Self::Oss,
        Self::Swift,
        Self::Oci,
        Self::Sdks,
        Self::Differential,
        Self::Apps,
        Self::Console,
        Self::Brokers,
        Self::Floods,
        Self::Faults,
        Self::Power,
        Self::Histories,
        Self::Containers,
        Self::Kubernetes,
    ];

    pub(super) fn parse(name: &str) -> Result<Self> {
        let parts = [&Self::ALL[..], &[Self::Arm64]].concat();
        let names: Vec<&str> = parts.iter().map(|part| part.name()).collect();
        let known = parts.into_iter().find(|part| part.name() == name);
        known.with_context(|| format!("unknown part {name:?}: choose from {}", names.join(", ")))
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Rust => "rust",
            Self::Rustdoc => "rustdoc",
            Self::Core => "core",
            Self::Server => "server",
            Self::Cluster => "cluster",
            Self::Regions => "regions",
            Self::Migration => "migration",
            Self::Oss => "oss",
            Self::Swift => "swift",
            Self::Oci => "oci",
            Self::Sdks => "sdks",
            Self::Differential => "differential",
            Self::Apps => "apps",
            Self::Console => "console",
            Self::Brokers => "brokers",
            Self::Floods => "floods",
            Self::Faults => "faults",
            Self::Power => "power",
            Self::Histories => "histories",
            Self::Soak => "soak",
            Self::Containers => "containers",
            Self::Kubernetes => "kubernetes",
            Self::Hadoop => "hadoop",
            Self::Arm64 => "arm64",
        }
    }

    /// Returns whether pytest runs the part.
    pub(super) fn is_python(self) -> bool {
        !matches!(self, Self::Rust | Self::Rustdoc)
    }

    /// Returns the number of pytest workers. Each runs servers or a whole cluster, and more than two of those starve
    /// each other on two cores. The tests of `core` are light, and wait for much of their time.
    pub(super) fn workers(self) -> usize {
        if self == Self::Core { 3 } else { 2 }
    }

    /// Returns whether the part can have load tests. A search for them costs a second start of pytest, about 8 s.
    pub(super) fn may_have_load_tests(self) -> bool {
        !matches!(self, Self::Core | Self::Server | Self::Cluster | Self::Regions | Self::Differential | Self::Apps)
    }

    /// Returns whether the part has tests that run the previous release beside this build.
    pub(super) fn runs_the_previous_release(self) -> bool {
        matches!(self, Self::Faults | Self::Migration)
    }

    /// Returns whether the part packs the tested binary into images and packages. These have our own RocksDB.
    pub(super) fn packs_the_binary(self) -> bool {
        matches!(self, Self::Containers | Self::Kubernetes)
    }
}
