//! Notices that the two disks of a server have each run alone.
//!
//! A sole voter needs no other member. So its disk can start and take writes, although `metadata recover` has given it
//! up on the learner's disk. That voter cannot know of the recovery. When both disks meet again, the voter is set aside
//! like any member that was given up, and only its files have those writes. The status says so until the operator
//! deletes the note in that directory.

use std::path::Path;

use anyhow::Result;
use cairn_directories as directories;
use cairn_jobs::{Problem, ProblemKind};
use cairn_metadata::{IdentityRecord, MetadataNode, preview_recovery, root_voters};
use cairn_runtime::{Context, boxed};
use cairn_types::Generation;

use super::examine::in_directory;
use super::recover::open_files;

/// Leaves a note in `path` if its stopped member was a sole voter, and has had a start of which `running` know nothing.
#[boxed]
pub(super) async fn note(context: &Context, path: &Path, old: &IdentityRecord, running: &[MetadataNode]) -> Result<()> {
    let known = running.iter().filter_map(|member| member.known_generation(old.node)).max();
    // A member that has only just joined has heard of no start.
    let has_run_alone = known.unwrap_or(Generation(1)) < old.generation;
    // Files that cannot be read offer no changes.
    if has_run_alone && was_sole_voter(context, path).await.unwrap_or(false) {
        let member = old.node;
        in_directory(path, move |path| directories::note_divergence(path, member)).await?;
        tracing::error!("{}", problem(path).text);
    }
    Ok(())
}

async fn was_sole_voter(context: &Context, path: &Path) -> Result<bool> {
    let voters = root_voters(context, in_directory(path, open_files).await?).await?;
    let shards = preview_recovery(context, in_directory(path, open_files).await?).await?;
    Ok(voters == 1 && !shards.iter().any(|shard| shard.was_learner))
}

/// Describes a directory that has the note.
pub(super) fn problem(path: &Path) -> Problem {
    let text = format!(
        "the old metadata in {} has run without the member that was recovered or restored. It is set aside, and may \
         hold acknowledged changes that this server lacks. Fetch them from a copy of that disk (see \
         docs/operate/metadata-members.md), and then delete the file {}",
        path.display(),
        path.join(directories::DIVERGED).display()
    );
    Problem::new(ProblemKind::MetadataMember, text)
}
