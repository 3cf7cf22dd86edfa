//! Changes which keys a running migration leaves out.

use cairn_catalog::format::EXCLUSION_FORMAT;
use cairn_imports::progress::{PassKind, Stage};
use cairn_model::admin::{AdminError, Administrator};
use cairn_model::buckets::{Migration, Phase, checked_exclusions};
use cairn_runtime::boxed;
use cairn_text::output::printable;

use crate::phases::Attached;

/// Returns a warning if a client's write to an excluded key would replace an object that the client cannot see.
pub(super) fn write_back_warning(migration: &Migration) -> Option<String> {
    (migration.write_back && !migration.exclude.is_empty()).then(|| {
        "--exclude does not limit --write-back: a change of an excluded key is sent, or held if it destroys an object"
            .to_owned()
    })
}

/// Checks the patterns of `--exclude`. A process of format 2 would ignore them, and copy and serve the keys.
#[boxed]
pub(super) async fn checked(by: &Administrator, patterns: Vec<String>) -> Result<Vec<String>, AdminError> {
    if !patterns.is_empty() {
        by.require_format(EXCLUSION_FORMAT, "migrations with --exclude").await?;
    }
    checked_exclusions(patterns).map_err(AdminError::Invalid)
}

/// Adds the patterns `exclude`, and takes the patterns `include` back.
#[boxed]
pub(super) async fn change(
    by: &Administrator,
    attached: &mut Attached,
    exclude: &[String],
    include: &[String],
) -> Result<(), AdminError> {
    let name = attached.name();
    let before = attached.migration.exclude.clone();
    if let Some(unknown) = include.iter().find(|pattern| !before.contains(pattern) || exclude.contains(pattern)) {
        let present = if before.is_empty() { "none".to_owned() } else { printable(&before.join("  ")) };
        return Err(AdminError::Invalid(format!(
            "--include takes back a pattern of an earlier --exclude, but '{}' is none. {name} has: {present}",
            printable(unknown)
        )));
    }
    let wanted = before.iter().chain(exclude).filter(|pattern| !include.contains(pattern));
    let wanted = checked(by, wanted.cloned().collect()).await?;
    // One proof must judge all keys by the same patterns.
    let pass = attached.ledger().read().await?.control.pass;
    if pass.kind == PassKind::Copy || pass.stage == Stage::Idle {
        let replace = |migration: &mut Migration| {
            if migration.phase == Phase::Running && migration.exclude == before {
                migration.exclude.clone_from(&wanted);
            }
        };
        attached.change(&replace).await?;
    }
    if attached.migration.exclude != wanted {
        return Err(AdminError::Refused(format!(
            "a `finish`, `verify` or `set` of {name} is under way: change the exclusions afterwards"
        )));
    }
    attached.ledger().change(&|progress| progress.control.is_pass_requested = true).await?;
    Ok(())
}
