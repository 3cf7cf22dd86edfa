//! Raises the format number of a shard, and keeps processes of older releases out of the cluster.
//!
//! # Invariants
//! An upgrade is finished with two commands: `RequireRelease` shuts out old releases, and `RaiseFormat` switches a
//! shard to the new format.
//!
//! A storage node or gateway of an old release cannot start unnoticed. A storage node registers before it opens a disk,
//! and a gateway opens a session before it serves. Both steps are commands to the root shard, like `RequireRelease`, so
//! they have a definite order. If the old process's command comes first, `RequireRelease` is refused and the
//! upgrade cannot be finished. If `RequireRelease` comes first, the old process is refused.
//!
//! This check does not cover metadata nodes, because a metadata node has to be running before it can register. So the
//! sender of `RaiseFormat` asks each metadata node for its release.

use cairn_types::{FormatNumber, NodeId, NodeState};

use super::draft::Draft;
use super::halt::Halt;
use super::members::find;
use crate::format::format_of;
use crate::keys::{Table, format_key, node_key, prefix_range, root_prefix};
use crate::reply::Refusal;
use crate::rows::{FormatRow, LeaseRow, NodeRow, ReleaseInfo};
use crate::state::{ReadError, decode_row};

/// Raises the format number. The number never falls. If this member's release does not know the new format, returns an
/// error that stops the process.
pub(super) fn raise(draft: &mut Draft<'_>, &to: &FormatNumber) -> Result<(), Halt> {
    draft.shard.release.check_knows(to)?;
    let row = format_of(draft.state, draft.shard.shard)?;
    if to > row.format {
        draft.put(format_key(draft.shard.shard), &FormatRow { format: to, ..row });
    }
    Ok(())
}

/// Records that every process must know the format of `release` from now on.
pub(super) fn require(draft: &mut Draft<'_>, release: &ReleaseInfo) -> Result<(), Halt> {
    let row = format_of(draft.state, draft.shard.shard)?;
    if row.required.as_ref().is_some_and(|required| required.format >= release.format) {
        return Ok(());
    }
    if let Some(node) = find_older_node(draft, release.format)? {
        return Err(Refusal::ReleaseTooOld(node).into());
    }
    draft.put(format_key(draft.shard.shard), &FormatRow { required: Some(release.clone()), ..row });
    Ok(())
}

/// Refuses a process whose release is older than the required one.
pub(super) fn check_release(draft: &Draft<'_>, node: NodeId, release: &ReleaseInfo) -> Result<(), Halt> {
    let Some(required) = format_of(draft.state, draft.shard.shard)?.required else { return Ok(()) };
    if release.format < required.format {
        return Err(Refusal::ReleaseTooOld(node).into());
    }
    Ok(())
}

/// Returns a storage node or a running gateway whose release is too old for `format`. A gateway without a session is
/// ignored: it keeps no data, and may never come back.
fn find_older_node(draft: &Draft<'_>, format: FormatNumber) -> Result<Option<NodeId>, ReadError> {
    let is_present_as = |row: &NodeRow, role: &str| row.state != NodeState::Removed && row.profile.has_role(role);
    let is_older_storage = |row: &NodeRow| is_present_as(row, "storage") && row.profile.release.format < format;
    if let Some((node, _)) = find(draft, Table::Node, is_older_storage)? {
        return Ok(Some(NodeId(node)));
    }
    // Each open session has a `LeaseRow`, which names the node and the release of its process.
    let leases = prefix_range(root_prefix(Table::Lease));
    for row in draft.state.scan(&leases.start[..]..&leases.end[..]) {
        let (key, value) = row?;
        let LeaseRow { node, release, .. } = decode_row(&key, value)?;
        if release.format < format && draft.get(&node_key(node))?.is_some_and(|row| is_present_as(&row, "gateway")) {
            return Ok(Some(node));
        }
    }
    Ok(None)
}
