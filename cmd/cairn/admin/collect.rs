//! `cairn admin collect`: runs the garbage collector now, to free the space of deleted objects.

use anyhow::Result;
use cairn_model::admin::AdminOperation;
use cairn_text::output::OutputFormat;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::signed_client::SignedClient;

/// Runs one pass of the garbage collector. The answer has a count for each kind of work, such as `fragments_deleted`.
#[derive(Serialize, Deserialize)]
struct CollectNow {}

impl AdminOperation for CollectNow {
    const PATH: &'static str = "collect";
    type Answer = Map<String, Value>;
}

pub(super) fn run(client: &SignedClient, output: OutputFormat) -> Result<()> {
    eprintln!("collecting garbage: this may take a while");
    let lines = |counts: &Map<String, Value>| counts.iter().map(|(what, count)| format!("{what}: {count}\n")).collect();
    output.print(&client.call(&CollectNow {})?, lines)
}
