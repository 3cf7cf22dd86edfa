//! `cairn admin metadata recover` and `remove --data`, which work on the directories of stopped processes.

use std::path::PathBuf;

use anyhow::Result;
use cairn_metadata::limits::DATA_SHARDS;
use cairn_process::run_client;
use cairn_text::output::OutputFormat;
use cairn_types::NodeId;

pub(crate) fn recover(data: &[PathBuf], output: OutputFormat) -> Result<()> {
    let recovery = run_client(async |context| cairn_node::recover::recover(&context, data, DATA_SHARDS).await)?;
    output.print(&recovery, |recovery| recovery.text.clone())
}

pub(crate) fn remove(data: &[PathBuf], member: NodeId, output: OutputFormat) -> Result<()> {
    run_client(async |context| cairn_node::recover::remove(&context, data, member).await)?;
    output.print(&serde_json::json!({}), |_| {
        format!("metadata member {} is given up. Start the server again: it adds a new member\n", member.0)
    })
}
