//! Keeps a policy out of the catalog as long as a gateway of an earlier release could meet it and fail to read it.

use cairn_metadata::MetadataError;
use cairn_policy::{PolicyError, require_format_1};
use cairn_runtime::boxed;
use cairn_types::{FormatNumber, ShardId};

use crate::Model;
use crate::limits::CATALOG_WAIT_MAX;

/// Returns the reason to refuse a valid policy of a bucket or user, if the cluster's format is too old for it.
#[boxed]
pub async fn refusal_by_format(model: &Model, document: &[u8]) -> Result<Option<PolicyError>, MetadataError> {
    let Err(refusal) = require_format_1(document) else { return Ok(None) };
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    // The root shard is raised last, so its format is that of the whole cluster.
    let format = model.metadata().format(ShardId::ROOT, deadline).await?.format;
    Ok((format < FormatNumber(2)).then_some(refusal))
}
