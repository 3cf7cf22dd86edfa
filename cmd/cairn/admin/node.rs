//! The commands of `cairn admin node`.

use std::time::Duration;

use anyhow::{Result, anyhow};
use cairn_admin::node::{AdmitNode, DrainNode, HoldNode, RemoveNode};
use cairn_admin_listener::NodeSummary;
use cairn_config::duration;
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgMatches, Command, value_parser};

use super::arguments::{api_command, lose_argument, narrower_argument, required};
use super::heal;
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let node = || {
        let node = Arg::new("node").value_name("NODE").required(true).value_parser(value_parser!(u64));
        node.help("number of the node in `cairn admin node list`")
    };
    let of_node = |name, about| api_command(name, about).arg(node());
    let time = Arg::new("for").long("for").value_name("TIME").required(true);
    let time = time.help("duration of the work, such as 2h; 0s ends the hold now");
    let hold = "Announces planned work: meanwhile, the node's disks are not rebuilt elsewhere";
    Command::new("node")
        .about("Manages the nodes of the cluster")
        .subcommand_required(true)
        .subcommand(api_command("list", "Lists all nodes"))
        .subcommand(of_node("hold", hold).arg(time))
        .subcommand(
            of_node("drain", "Moves the data of all disks of a node elsewhere, so that it can be removed")
                .arg(narrower_argument()),
        )
        .subcommand(of_node("admit", "Stops draining a node, and uses the node again"))
        .subcommand(of_node("remove", "Gives up a node that is down, or was drained").arg(lose_argument()))
}

/// Prints all nodes that were not removed.
pub(super) fn list(client: &SignedClient, output: OutputFormat) -> Result<()> {
    let mut nodes = heal::page(client)?.nodes;
    nodes.retain(|node| node.state != "removed");
    output.print(&nodes, |nodes| {
        let state = |node: &NodeSummary| match node.held_minutes {
            Some(minutes) => format!("{}, planned work for {minutes} min", node.state),
            None => node.state.clone(),
        };
        let row = |node: &NodeSummary| [node.node.to_string(), node.name.clone(), node.zone.clone(), state(node)];
        table(["NODE", "NAME", "ZONE", "STATE"], &nodes.iter().map(row).collect::<Vec<_>>())
    })
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let node = *matches.get_one::<u64>("node").expect("clap requires the argument");
    match verb {
        "hold" => {
            let text = required(matches, "for");
            let time = duration(text, Duration::ZERO).map_err(|reason| anyhow!("--for: {reason}"))?;
            output.print(&client.call(&HoldNode { node, seconds: time.as_secs() })?, |_| match time.as_secs() {
                0 => format!("the work on node {node} is done\n"),
                _ => format!("disks of node {node} are not rebuilt elsewhere for {text}\n"),
            })
        }
        "drain" => output.print(&client.call(&DrainNode { node, narrower: matches.get_flag("narrower") })?, |_| {
            format!("node {node} is being drained: `cairn admin disk list` says when its disks can be removed\n")
        }),
        "admit" => output.print(&client.call(&AdmitNode { node })?, |_| format!("node {node} is used again\n")),
        "remove" => {
            let lose = *matches.get_one::<u64>("lose").expect("lose has a default");
            output.print(&client.call(&RemoveNode { node, lose })?, |_| format!("node {node} is removed\n"))
        }
        other => unreachable!("clap knows no admin node {other}"),
    }
}
