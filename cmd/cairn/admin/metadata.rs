//! The commands of `cairn admin metadata` that need a running cluster.

use std::collections::BTreeMap;

use anyhow::Result;
use cairn_admin_listener::{AddMetadataNode, NodeLine, RemoveMetadataNode};
use cairn_text::output::{OutputFormat, table};
use clap::ArgMatches;
use serde::Serialize;

use super::arguments::required;
use super::signed_client::SignedClient;
use super::status::status_page;

/// One line in the output of `cairn admin metadata list`.
#[derive(Serialize)]
struct MetadataNodeLine {
    node: u64,
    name: String,
    address: String,
    zone: String,
    up: bool,
    /// Number of shards of which this node is a member.
    members: u64,
    /// Number of shards that the node leads.
    leads: u64,
}

/// Prints each metadata node and how many shards it serves.
pub(super) fn list(client: &SignedClient, output: OutputFormat) -> Result<()> {
    let page = status_page(client)?;
    let (mut members, mut leads): (BTreeMap<u64, u64>, BTreeMap<u64, u64>) = Default::default();
    for shard in &page.shards {
        shard.members.iter().for_each(|member| *members.entry(member.node).or_default() += 1);
        shard.leader.into_iter().for_each(|leader| *leads.entry(leader).or_default() += 1);
    }
    let nodes = page.nodes.into_iter().filter(|node| node.role.split(' ').any(|role| role == "metadata"));
    let line = |node: NodeLine| MetadataNodeLine {
        members: members.get(&node.node).copied().unwrap_or_default(),
        leads: leads.get(&node.node).copied().unwrap_or_default(),
        node: node.node,
        name: node.name,
        address: node.address,
        zone: node.zone,
        up: node.up,
    };
    output.print(&nodes.map(line).collect::<Vec<_>>(), |nodes| {
        let row = |node: &MetadataNodeLine| {
            let state = if node.up { "up" } else { "down" };
            let numbers = [node.node, node.members, node.leads].map(|number| number.to_string());
            let [id, members, leads] = numbers;
            [id, node.name.clone(), state.to_owned(), members, leads, node.zone.clone()]
        };
        table(["NODE", "NAME", "STATE", "SHARDS", "LEADS", "ZONE"], &nodes.iter().map(row).collect::<Vec<_>>())
    })
}

pub(super) fn add(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let address = required(matches, "address").to_owned();
    output.print(&client.call(&AddMetadataNode { address })?, |added| {
        format!("metadata node {} is added. Within a minute it becomes a member of some shards\n", added.node)
    })
}

pub(super) fn remove(client: &SignedClient, output: OutputFormat, node: u64) -> Result<()> {
    output.print(&client.call(&RemoveMetadataNode { node })?, |_| {
        format!("node {node} serves no shard any more: stop it, then run `cairn admin node remove {node}`\n")
    })
}
