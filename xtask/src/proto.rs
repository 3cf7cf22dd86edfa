//! Keeps the committed code of the gRPC transport equal to the code that `proto/` generates.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::command::{cargo, run};
use crate::places::Places;
use crate::tree::{make_empty, read};

const FOLDER: &str = "src/base/rpc/grpc";
/// The generator names the file after the protobuf package.
const FILE: &str = "cairn.rpc.v1.rs";

/// Fails if the committed code is outdated. Only `make test-all` checks this.
pub(crate) fn check(places: &Places) -> Result<()> {
    let scratch = places.target.join("generated-rpc");
    make_empty(&scratch)?;
    generate(places, &scratch)?;
    let committed = read(&places.checkout.join(FOLDER).join(FILE))?;
    ensure!(committed == read(&scratch.join(FILE))?, "{FOLDER}/{FILE} does not match proto/. Run: make fix");
    Ok(())
}

/// Writes the committed code again.
pub(crate) fn fix(places: &Places) -> Result<()> {
    generate(places, &places.checkout.join(FOLDER))
}

fn generate(places: &Places, folder: &Path) -> Result<()> {
    let mut generator = cargo(places);
    generator.args(["run", "--locked", "--quiet", "--profile=tool", "--package=xtask"]);
    run(generator.args(["--features=generate-rpc", "--bin=generate-rpc", "--"]).arg(folder))
}
