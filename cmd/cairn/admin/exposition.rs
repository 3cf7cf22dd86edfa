//! Formats the status page as metrics, in the text format of Prometheus.
//!
//! The text is generated from scratch each time, so that a removed node or disk leaves no metrics behind. If a value is
//! unknown, its sample is omitted; `cairn_problems{kind="unknown"}` signals that data is missing.

use std::fmt::{Display, Write as _};
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::{Clock, Instant};
use tokio::sync::Mutex;

use super::problems::{ProblemKind, problems};
use super::status::{DiskLine, StatusPage, StatusSource};

/// How long the metrics text is cached. Building a status page sends a request to every node, and Prometheus may scrape
/// every gateway.
const FRESH_MAX: Duration = Duration::from_secs(10);

pub(super) struct ClusterMetrics {
    clock: Clock,
    source: Arc<dyn StatusSource>,
    /// The cached text and its creation time. The lock is held during a refresh, so concurrent requests wait for the
    /// new text.
    last: Mutex<Option<(Instant, String)>>,
}

impl ClusterMetrics {
    pub(super) fn new(clock: Clock, source: Arc<dyn StatusSource>) -> Self {
        Self { clock, source, last: Mutex::default() }
    }

    pub(super) async fn text(&self) -> String {
        let mut last = self.last.lock().await;
        if let Some((made, text)) = &*last
            && self.clock.now() < *made + FRESH_MAX
        {
            return text.clone();
        }
        let text = exposition(&self.source.status().await);
        *last = Some((self.clock.now(), text.clone()));
        text
    }
}

fn exposition(page: &StatusPage) -> String {
    let mut out = Exposition::default();
    out.gauge("cairn_node_up", "Whether a node answers.");
    for node in &page.nodes {
        out.sample(&[("node", &node.node), ("name", &node.name), ("role", &node.role)], u64::from(node.up));
    }
    disks(&page.disks, &mut out);
    out.gauge("cairn_shard_has_leader", "Whether a shard has a leader: without one it takes no writes.");
    for shard in &page.shards {
        out.sample(&[("shard", &shard.shard)], u64::from(shard.leader.is_some()));
    }
    out.gauge("cairn_shard_lag_entries", "Log entries that a member of a shard lacks.");
    for shard in &page.shards {
        for member in &shard.members {
            let labels: [(&str, &dyn Display); 2] = [("shard", &shard.shard), ("node", &member.node)];
            member.lag_entries.into_iter().for_each(|lag| out.sample(&labels, lag));
        }
    }
    let counts = [
        ("cairn_degraded_versions", "Object versions and parts below full redundancy.", page.degraded_versions),
        ("cairn_degraded_blobs", "Blobs below full redundancy.", page.degraded_blobs),
        ("cairn_garbage_rows", "Deleted objects and parts whose space is still to be collected.", page.garbage_rows),
        ("cairn_impaired_groups", "Placement groups with a missing disk.", page.groups.as_ref().map(|it| it.impaired)),
    ];
    for (name, help, value) in counts {
        out.gauge(name, help);
        value.into_iter().for_each(|value| out.sample(&[], value));
    }
    out.gauge("cairn_problems", "What an operator must act on; `cairn admin status` says more.");
    let found = problems(page);
    for kind in ProblemKind::ALL {
        let count = found.iter().filter(|problem| problem.kind == kind).count() as u64;
        out.sample(&[("kind", &kind.label())], count);
    }
    out.text
}

type DiskValue = fn(&DiskLine) -> u64;

fn disks(disks: &[DiskLine], out: &mut Exposition) {
    out.gauge("cairn_disk_active", "Whether a disk takes new data.");
    for disk in disks {
        let is_active = disk.state == "active" && disk.missing_bytes == 0;
        out.sample(&[("disk", &disk.disk), ("node", &disk.node), ("state", &disk.state)], u64::from(is_active));
    }
    let values: [(&str, &str, DiskValue); 4] = [
        ("cairn_disk_capacity_bytes", "Bytes of a disk's device.", |disk| disk.capacity_bytes),
        ("cairn_disk_used_bytes", "Bytes that a disk's fragments take, deleted ones included.", |disk| disk.used_bytes),
        ("cairn_disk_live_bytes", "Payload bytes of a disk's fragments.", |disk| disk.live_bytes),
        ("cairn_disk_missing_bytes", "Bytes to free before a full disk accepts writes.", |disk| disk.missing_bytes),
    ];
    for (name, help, value) in values {
        out.gauge(name, help);
        // Skip unreachable disks. The status page shows zeros for them, but the real values are unknown.
        for disk in disks.iter().filter(|disk| !matches!(disk.state.as_str(), "down" | "missing")) {
            out.sample(&[("disk", &disk.disk), ("node", &disk.node)], value(disk));
        }
    }
}

/// The text so far, and the metric that new samples belong to.
#[derive(Default)]
struct Exposition {
    text: String,
    name: &'static str,
}

impl Exposition {
    /// Begins a metric. The samples that follow belong to it.
    fn gauge(&mut self, name: &'static str, help: &str) {
        self.name = name;
        writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} gauge").expect("a String write cannot fail");
    }

    fn sample(&mut self, labels: &[(&str, &dyn Display)], value: u64) {
        let label = |(name, value): &(&str, &dyn Display)| format!("{name}=\"{}\"", escaped(&value.to_string()));
        let labels = labels.iter().map(label).collect::<Vec<_>>().join(",");
        let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
        writeln!(self.text, "{}{labels} {value}", self.name).expect("a String write cannot fail");
    }
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::exposition;
    use crate::admin::{DiskLine, MemberLine, NodeLine, ShardLine, StatusPage};

    #[test]
    fn the_numbers_of_the_status_page_become_metrics() {
        let disk = |disk, state: &str, missing_bytes| DiskLine {
            disk,
            node: 4,
            state: state.to_owned(),
            capacity_bytes: 100,
            missing_bytes,
            ..DiskLine::default()
        };
        let member = |node, lag_entries| MemberLine { node, lag_entries, ..MemberLine::default() };
        let members = vec![member(1, Some(7)), member(2, None)];
        let page = StatusPage {
            nodes: vec![NodeLine {
                node: 4,
                name: "a\"b".to_owned(),
                role: "storage".to_owned(),
                ..NodeLine::default()
            }],
            disks: vec![disk(1, "active", 0), disk(2, "down", 0), disk(3, "active", 5)],
            shards: vec![ShardLine { shard: 0, leader: Some(1), members }],
            degraded_versions: Some(3),
            ..StatusPage::default()
        };
        let text = exposition(&page);
        for line in [
            "# TYPE cairn_node_up gauge",
            "cairn_node_up{node=\"4\",name=\"a\\\"b\",role=\"storage\"} 0",
            "cairn_disk_active{disk=\"1\",node=\"4\",state=\"active\"} 1",
            "cairn_disk_active{disk=\"2\",node=\"4\",state=\"down\"} 0",
            "cairn_disk_missing_bytes{disk=\"3\",node=\"4\"} 5",
            "cairn_shard_has_leader{shard=\"0\"} 1",
            "cairn_shard_lag_entries{shard=\"0\",node=\"1\"} 7",
            "cairn_degraded_versions 3",
            "cairn_problems{kind=\"disk_full\"} 1",
            "cairn_problems{kind=\"disk_fenced\"} 0",
        ] {
            assert!(text.lines().any(|found| found == line), "no line {line}\n{text}");
        }
        assert!(!text.contains("cairn_disk_capacity_bytes{disk=\"2\""), "a disk that is down has no figures\n{text}");
        assert!(!text.contains("\ncairn_degraded_blobs "), "an unknown number has no sample\n{text}");
    }
}
