//! `cairn admin collect`: runs the garbage collector now, to free the space of deleted objects.

use std::collections::BTreeMap;

use anyhow::Result;
use cairn_admin_listener::CollectNow;
use cairn_text::output::OutputFormat;

use super::signed_client::SignedClient;

pub(super) fn run(client: &SignedClient, output: OutputFormat) -> Result<()> {
    eprintln!("collecting garbage: this may take a while");
    let lines =
        |counts: &BTreeMap<String, u64>| counts.iter().map(|(what, count)| format!("{what}: {count}\n")).collect();
    output.print(&client.call(&CollectNow {})?, lines)
}
