//! Checks rules that the compiler cannot enforce. They cover layers, licences, module names, documents, and the tests
//! that the S3 reference names.

pub(crate) mod claims;
pub(crate) mod dialect;
pub(crate) mod documents;
pub(crate) mod layers;
pub(crate) mod licences;
pub(crate) mod module_names;

use anyhow::{Result, bail};

/// Returns an error that lists all faults, if there are any.
fn verdict(faults: &[String]) -> Result<()> {
    if faults.is_empty() {
        return Ok(());
    }
    bail!("{} error(s):\n  {}", faults.len(), faults.join("\n  "))
}
