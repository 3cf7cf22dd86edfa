//! The stages of the part `arm64`, which runs under QEMU (`docs/internals/testing.md#arm64`).

use std::process::Command;

use anyhow::Result;

use super::binaries::Built;
use super::part::Part;
use crate::architecture::Architecture::Arm64;
use crate::places::Places;
use crate::toolchain::Toolchain;
use crate::{clients, compile, emulator};

/// A processor as QEMU names it, and the page size of its kernel.
#[derive(Clone, Copy)]
struct Machine {
    processor: &'static str,
    page_bytes: u32,
}

/// The core of a Graviton 2, with the largest pages that Linux offers.
const SERVER: Machine = Machine { processor: "neoverse-n1", page_bytes: 64 << 10 };
/// An ARMv8.0 core, the oldest that Cairn supports.
const BOARD: Machine = Machine { processor: "cortex-a53", page_bytes: 4 << 10 };
/// Has every extension that QEMU knows. CRCs and SHA-512 take other paths there, as on a Graviton 3 or Apple's chips.
const NEWEST: Machine = Machine { processor: "max", page_bytes: 16 << 10 };

/// The arguments of `cargo test` for the tests that compare results with known values.
const CODECS: &str = "--package cairn-erasure --package cairn-md5 --package cairn-encryption";
const CHECKSUMS: &str = "--package cairn-types --package cairn-s3 -- digest:: checksum:: auth::tests::examples";

/// The arguments of pytest for the data of every release. The stand-in would only read the same data again.
const KEPT_DATA: [&str; 4] = [
    "tests/clients/test_format_0.py::test_a_server_converts_its_data_at_its_start",
    "tests/clients/test_format_0.py::test_cluster_up_converts_its_cluster_and_makes_the_certificates",
    "tests/clients/test_kept_data.py",
    "--deselect=tests/clients/test_kept_data.py::test_the_server_of_every_earlier_release_is_read_back_whole[stand-in",
];

impl Machine {
    fn stage(self, subject: &str, mut command: Command) -> (String, Command) {
        command.envs([emulator::libraries(Arm64)]);
        command.env("QEMU_CPU", self.processor).env("QEMU_PAGESIZE", self.page_bytes.to_string());
        (format!("arm64, {subject}, {} with pages of {} KiB", self.processor, self.page_bytes >> 10), command)
    }
}

/// Returns the stages of Rust tests with their names. The last one shows that Debian's Rust, the fallback of a cross
/// build, works too.
pub(super) fn golden_vectors(places: &Places) -> Result<Vec<(String, Command)>> {
    let cargo_test = |toolchain: &Toolchain, selection: &str| -> Result<Command> {
        let mut cargo = compile::cargo(places, Arm64, toolchain)?;
        cargo.args(["test", "--locked", "--no-fail-fast", "--lib", "--target", Arm64.rust_target()]);
        // The usual numbers of random cases would take minutes for each processor.
        cargo.args(selection.split(' ')).env("PROPTEST_CASES", "8");
        Ok(cargo)
    };
    let usual = Toolchain::ensure(places, Arm64)?;
    let mut stages = Vec::new();
    for machine in [SERVER, BOARD, NEWEST] {
        stages.push(machine.stage("codecs", cargo_test(&usual, CODECS)?));
        stages.push(machine.stage("checksums", cargo_test(&usual, CHECKSUMS)?));
    }
    let debians = Toolchain::debian(places, Arm64)?;
    stages.push(BOARD.stage("Debian's Rust", cargo_test(&debians, "--package cairn-md5")?));
    Ok(stages)
}

/// Returns the stages of Python tests with their names. Each has one test process, because a single emulated cluster
/// keeps two cores busy.
pub(super) fn client_tests(places: &Places, built: &Built) -> Result<Vec<(String, Command)>> {
    let pytest = |selection: &[&str]| -> Result<Command> {
        let mut pytest = clients::emulating_pytest(places, &built.binary_for(Part::Arm64))?;
        pytest.env("CAIRN_NATIVE_BIN", built.binary_for(Part::Core)).env("CAIRN_TEST_ARCHITECTURE", Arm64.name());
        pytest.args(selection);
        Ok(pytest)
    };
    Ok(vec![
        BOARD.stage("kept data", pytest(&KEPT_DATA)?),
        BOARD.stage("packages", pytest(&["tests/clients/test_package.py"])?),
        SERVER.stage("images and moved data", pytest(&["tests/clients/test_arm64.py"])?),
        // An emulated process takes seconds to start, so leave out the tests that start a store of their own.
        SERVER.stage("core", pytest(&["--part", Part::Core.name(), "-m", "shared_store"])?),
    ])
}
