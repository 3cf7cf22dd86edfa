//! `cairn kubernetes join`: adds new metadata pods to the cluster, so that an operator only has to raise `replicas`.
//!
//! Storage nodes and gateways register themselves. A metadata node has no right to do so: an operator must add it. This
//! command adds only empty nodes (those without a node id), and skips the names of removed nodes. So it never undoes an
//! operator's removal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use cairn_catalog::query::MemberNode;
use cairn_cluster::{Contacts, certificates_argument, metadata_argument};
use cairn_metadata::{MetadataClient, RemoteMetadata};
use cairn_node::Trust;
use cairn_node::register;
use cairn_rpc::{Peer, Transport};
use cairn_runtime::pause::doubled;
use cairn_runtime::production::stop_requested;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant};
use cairn_types::{NodeId, NodeState};
use clap::{ArgMatches, Command, value_parser};

use super::{option, value};

/// Pause between two searches for new pods, and the longest wait for one answer.
const SEARCH_INTERVAL: Duration = Duration::from_secs(3);

/// Pause after a node could not be added. It doubles with each failure, because each failed attempt may leave another
/// unused node id in the cluster.
const FAILURE_PAUSE_MIN: Duration = Duration::from_secs(30);
const FAILURE_PAUSE_MAX: Duration = Duration::from_secs(6 * 3_600);

pub(super) fn command() -> Command {
    Command::new("join").about("Adds each new metadata pod to the cluster. Runs until it is stopped").args([
        option("set", "name of the metadata pods' StatefulSet and of its headless service").required(true),
        option("port", "port of the metadata nodes").default_value("7000").value_parser(value_parser!(u16)),
        metadata_argument(),
        certificates_argument(),
    ])
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let contacts = Contacts::of(matches)?;
    cairn_process::run_client(async |context| {
        let trust = contacts.trust(&context)?;
        let mut joiner = Joiner {
            client: contacts.client(&context).await?,
            transport: trust.metadata_transport(),
            context,
            trust,
            set: value::<String>(matches, "set").clone(),
            port: *value(matches, "port"),
            unfinished: BTreeMap::new(),
            reported: BTreeSet::new(),
        };
        select(stop_requested(), joiner.search_always()).await;
        Ok(())
    })
}

struct Joiner {
    context: Context,
    client: MetadataClient,
    trust: Trust,
    transport: Arc<dyn Transport>,
    set: String,
    port: u16,
    /// Addresses of the nodes whose addition has failed. Such a node may have an id already.
    unfinished: BTreeMap<String, Retry>,
    /// The unused nodes that were already reported to the operator. An unused node has an id, but no shards.
    reported: BTreeSet<NodeId>,
}

/// The next attempt to add a node.
struct Retry {
    at: Instant,
    /// The pause between the last failure and `at`.
    pause: Duration,
}

impl Joiner {
    async fn search_always(&mut self) {
        loop {
            if let Err(error) = self.search().await {
                println!("waiting for the cluster: {error:#}");
            }
            self.context.clock.sleep(SEARCH_INTERVAL).await;
        }
    }

    /// Asks the pods for their status in the order of their numbers, and adds the empty ones. Stops at the first pod
    /// that neither answers nor appears in the roster (the root shard's list of nodes).
    async fn search(&mut self) -> Result<()> {
        let clock = self.context.clock.clone();
        // This call fails until `cairn kubernetes setup` has created the cluster, because `setup` writes the shard map
        // as its last step. That is intended: until then, `setup` needs the empty nodes as the cluster's first members.
        let map = self.client.refresh_shard_map(clock.now() + SEARCH_INTERVAL).await?;
        for number in 0..=u16::MAX {
            let name = format!("{}-{number}", self.set);
            let address = format!("{name}.{}:{}", self.set, self.port);
            let node = RemoteMetadata::new(Arc::clone(&self.transport), Peer::contact(address.parse()?));
            let status = node.probe(clock.now() + SEARCH_INTERVAL).await.ok();
            if status.as_ref().is_some_and(|status| register::keeps_metadata(&map, status.node)) {
                // The node has been added in the meantime, perhaps by an operator. Cancel the retry. Otherwise, if an
                // operator removed the node before the retry is due, the retry would add it again.
                self.unfinished.remove(&address);
            }
            if self.unfinished.get(&address).is_some_and(|retry| clock.now() < retry.at) {
                continue;
            }
            if let Some(status) = &status
                && status.node != NodeId(0)
                && !self.unfinished.contains_key(&address)
            {
                // A node with an id but without shards may be half added or half removed. Both cases look the same, so
                // leave the decision to an operator.
                if !register::keeps_metadata(&map, status.node) && self.reported.insert(status.node) {
                    println!("{name} is unused. Unless you are removing it, run `cairn admin metadata add {address}`");
                }
                continue;
            }
            // Read the roster after the probe. A node empties itself as soon as it is removed. An older roster might
            // not show the removal yet, so the empty node would be added again.
            let roster = self.trust.read_roster(&self.client, clock.now() + SEARCH_INTERVAL).await?;
            match (status, newest_state(&roster.nodes, &name)) {
                (None, None) => break,
                (Some(_), state) if state != Some(NodeState::Removed) => {
                    let Some(added) = self.add(address).await else { continue };
                    // Leave the pod's old node ids to an operator: the old volume might only be unmounted.
                    for NodeId(old) in other_ids(&roster.nodes, &name, added) {
                        println!(
                            "{name} was node {old} before. Unless its old volume will return, run \
                             `cairn admin metadata remove {old}` and `cairn admin node remove {old}`"
                        );
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds the node at `address`, and returns its id. Logs a failure.
    async fn add(&mut self, address: String) -> Option<NodeId> {
        match cairn_node::add_metadata_node(&self.context, &self.client, &self.trust, &address).await {
            Ok(node) => {
                println!("{address} is added as metadata node {}", node.0);
                self.unfinished.remove(&address);
                Some(node)
            }
            Err(error) => {
                let pause = next_pause(self.unfinished.get(&address).map(|retry| retry.pause));
                println!("cannot add {address}: {error:#}");
                println!("the next attempt is in {} s, or run `cairn admin metadata add {address}`", pause.as_secs());
                self.unfinished.insert(address, Retry { at: self.context.clock.now() + pause, pause });
                None
            }
        }
    }
}

/// Returns the pause after a failure. `last` is the previous pause; `None` after the first failure.
fn next_pause(last: Option<Duration>) -> Duration {
    last.map_or(FAILURE_PAUSE_MIN, |last| doubled(last, 1, FAILURE_PAUSE_MAX))
}

/// Returns the state of the newest node with this name. Older nodes with the same name may be left over from a failed
/// addition, or from a pod whose volume was emptied.
fn newest_state(nodes: &[MemberNode], name: &str) -> Option<NodeState> {
    let named = nodes.iter().filter(|node| node.row.profile.name == name);
    named.max_by_key(|node| node.node).map(|node| node.row.state)
}

/// Returns the ids other than `current` that are still registered under this name.
fn other_ids(nodes: &[MemberNode], name: &str, current: NodeId) -> Vec<NodeId> {
    let named = nodes.iter().filter(|node| node.row.profile.name == name && node.row.state != NodeState::Removed);
    named.map(|node| node.node).filter(|node| *node != current).collect()
}

#[cfg(test)]
mod tests {
    use super::{Duration, MemberNode, NodeId, NodeState, newest_state, next_pause, other_ids};

    #[test]
    fn a_pod_that_cannot_be_added_uses_up_few_node_ids() {
        let pauses = || std::iter::successors(Some(next_pause(None)), |last| Some(next_pause(Some(*last))));
        assert!(pauses().take(2).sum::<Duration>() < Duration::from_secs(120));
        assert!(pauses().take(15).sum::<Duration>() > Duration::from_secs(24 * 3_600));
    }

    #[test]
    fn an_older_row_with_the_same_name_does_not_hide_a_removal() {
        let nodes = [(4, NodeState::Active), (9, NodeState::Removed)].map(|(id, state)| {
            let mut node = MemberNode { node: NodeId(id), ..MemberNode::default() };
            node.row.profile.name.push_str("metadata-3");
            node.row.state = state;
            node
        });
        assert_eq!(newest_state(&nodes, "metadata-3"), Some(NodeState::Removed));
        assert_eq!(newest_state(&nodes, "metadata-4"), None);
        assert_eq!(other_ids(&nodes, "metadata-3", NodeId(11)), [NodeId(4)]);
        assert_eq!(other_ids(&nodes, "metadata-3", NodeId(4)), []);
    }
}
