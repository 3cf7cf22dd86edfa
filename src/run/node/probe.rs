//! Refuses a new data directory whose file system lacks a call that Cairn needs.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, anyhow, ensure};
use cairn_directories::{FRAGMENTS, has_metadata, known_claim};
use cairn_runtime::files::{self, Findings, MissingCall};

/// Probes a directory before anything is written to it, and creates it if it is missing. The caller holds the findings
/// while it uses the directory, so that the status can show them.
///
/// Only a new directory is refused. An earlier release may have worked in a used one, for example without `rmdir`.
pub fn probe_directory(directory: &Path) -> Result<Arc<Findings>> {
    if !files::exists(directory) {
        // The caller's first write reports a failure.
        let _ = files::create_dir_all(directory);
    }
    let findings = files::probe(directory);
    if let Some(missing) = findings.missing {
        ensure!(!is_new(directory), refusal(directory, missing));
        tracing::error!(
            "{} may fail: {missing}. Stop Cairn, and move the directory to another file system, such as ext4 or XFS: \
             see docs/deploy/file-systems.md",
            directory.display()
        );
    }
    Ok(findings)
}

/// Refuses an existing directory whose file system lacks a call, even if the directory holds a disk.
pub(super) fn refuse_if_lacking(directory: &Path) -> Result<()> {
    files::probe(directory).missing.map_or(Ok(()), |missing| Err(refusal(directory, missing)))
}

fn refusal(directory: &Path, missing: MissingCall) -> anyhow::Error {
    anyhow!(
        "cannot use {}: {missing}. Choose a directory on another file system, such as ext4 or XFS, or mount this one \
         with other options: see docs/deploy/file-systems.md",
        directory.display()
    )
}

/// Returns whether the directory certainly has neither a disk nor a metadata member.
fn is_new(directory: &Path) -> bool {
    // A disk of format 0 may lack a claim.
    let has_identity = files::try_exists(&directory.join(FRAGMENTS).join("identity"));
    matches!((known_claim(directory), has_identity, has_metadata(directory)), (Ok(None), Ok(false), Ok(false)))
}
