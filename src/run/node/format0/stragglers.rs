//! Checks an old member that was missing during the conversion, before it is set aside.
//!
//! Such a member is usually out of date. But if the converted directories were copies, and the old release has run
//! since, it has changes that the converted metadata lacks. So the new member keeps a file that says how far each shard
//! was applied.

use std::path::{Path, PathBuf};
use std::slice;

use anyhow::{Context as _, Result, ensure};
use cairn_directories::credentials;
use cairn_directories::{METADATA, ROWS};
use cairn_metadata::LogIdRecord;
use cairn_runtime::production::KvBudget;
use cairn_runtime::{Context, files};
use cairn_types::{ClusterId, ShardId};

use super::members::{self, Positions};
use super::{ENGINE_BYTES, old_cluster};

fn file_in(directory: &Path) -> PathBuf {
    directory.join(METADATA).join("converted-positions.txt")
}

/// Durably stores the positions with the new member in `directory`.
pub(super) fn keep(directory: &Path, positions: &Positions) -> Result<()> {
    let lines = positions.iter().map(|(shard, id)| format!("{} {} {}\n", shard.0, id.term, id.index_plus_1));
    credentials::write_private(&file_in(directory), &lines.collect::<String>())
}

/// Returns `None` if the member in `directory` was not made by a conversion.
fn kept(directory: &Path) -> Result<Option<Positions>> {
    let path = file_in(directory);
    if !files::exists(&path) {
        return Ok(None);
    }
    let position = |line: &str| {
        let [shard, term, index] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let id = LogIdRecord { term: term.parse().ok()?, index_plus_1: index.parse().ok()? };
        Some((ShardId(shard.parse().ok()?), id))
    };
    let unreadable = || format!("cannot read {}", path.display());
    let text = files::read_to_string(&path).with_context(unreadable)?;
    text.lines().map(position).collect::<Option<_>>().map(Some).with_context(unreadable)
}

/// Fails if an old member of `cluster` is running, or has a command that the member in `converted` lacks.
pub(super) async fn check(
    context: &Context,
    directories: &[PathBuf],
    converted: &Path,
    cluster: ClusterId,
) -> Result<()> {
    let mut ahead = Vec::new();
    for directory in directories.iter().filter(|directory| old_cluster(directory) == Some(cluster)) {
        let Some(positions) = kept(converted)? else { return Ok(()) };
        let old = members::open(slice::from_ref(directory), &KvBudget::new(ENGINE_BYTES, ENGINE_BYTES)).await?;
        if let Some(member) = old.usable.first()
            && member.is_ahead(context, &positions).await
        {
            ahead.push(directory.display().to_string());
        }
    }
    let (converted, ahead) = (converted.display(), ahead.join(" and "));
    ensure!(
        ahead.is_empty(),
        "the metadata in {converted} was converted without some commands that are in {ahead}. Nothing was changed. If \
         a recovery gave those members up, or if a later release has served this data, move the folders {METADATA} \
         and {ROWS} out of {ahead}. If {converted} was an old copy, leave it out or copy it again, and convert the \
         newest members"
    );
    Ok(())
}
