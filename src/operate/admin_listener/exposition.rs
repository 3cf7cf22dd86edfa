//! Turns the status page (the data behind `cairn admin status`) into Prometheus metrics for the whole cluster.
//!
//! The samples are made from scratch each time, so that a removed node or disk leaves no metrics behind. If a value is
//! unknown, its sample is omitted; `cairn_problems{kind="unknown"}` signals that data is missing.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use cairn_jobs::ProblemKind;
use cairn_runtime::Context;
use cairn_runtime::gauges::Samples;
use cairn_telemetry::metrics::Page;

use super::may_fail::MayFail;
use super::problems::problems;
use super::status::{Detail, DiskLine, ShardLine, StatusPage, StatusSource, SurveyCache};

/// How long the samples are cached. Building a status page sends a request to every node, and Prometheus may scrape
/// every gateway.
const FRESH_MAX: Duration = Duration::from_secs(10);

pub(super) struct ClusterMetrics {
    context: Context,
    source: Arc<dyn StatusSource>,
    cache: SurveyCache<Arc<Samples>>,
}

impl ClusterMetrics {
    pub(super) fn new(context: Context, source: Arc<dyn StatusSource>) -> Self {
        Self { context, source, cache: SurveyCache::default() }
    }

    pub(super) async fn add_to(&self, page: &mut Page) {
        let source = Arc::clone(&self.source);
        let survey = async move { Arc::new(samples_of(&source.status(Detail::Full).await)) };
        if let Some(samples) = self.cache.get(&self.context, FRESH_MAX, survey).await {
            page.add_samples(&samples);
        }
    }
}

fn samples_of(page: &StatusPage) -> Samples {
    let mut out = Samples::default();
    for node in &page.nodes {
        let role = node.registered_role();
        out.add("cairn_node_up", &[("node", &node.node), ("name", &node.name), ("role", &role)], node.up.into());
    }
    page.disks.iter().for_each(|disk| add_disk(disk, &mut out));
    page.shards.iter().for_each(|shard| add_shard(shard, &mut out));
    for job in &page.jobs {
        out.add("cairn_job_overdue", &[("name", &job.name)], job.overdue.into());
        out.add("cairn_job_paused", &[("name", &job.name)], job.is_paused().into());
        out.add("cairn_job_failed_buckets", &[("name", &job.name)], job.failed_buckets.len() as u64);
    }
    let counts = [
        ("cairn_degraded_versions", page.degraded_versions),
        ("cairn_degraded_blobs", page.degraded_blobs),
        ("cairn_backup_age_seconds", page.backup.as_ref().and_then(|backup| backup.age_seconds)),
        ("cairn_garbage_rows", page.garbage_rows),
        ("cairn_impaired_groups", page.groups.as_ref().map(|groups| groups.impaired)),
    ];
    for (name, value) in counts {
        value.into_iter().for_each(|value| out.add(name, &[], value));
    }
    for (unit, line) in page.may_fail.iter().flat_map(MayFail::lines) {
        for (without, margin) in [("loss", &line.without_loss), ("pause", &line.without_pause)] {
            out.add("cairn_may_fail", &[("unit", &unit), ("without", &without)], margin.count.into());
        }
    }
    let found = problems(page);
    for kind in ProblemKind::ALL {
        let count = found.iter().filter(|problem| problem.kind == *kind && !problem.is_notice()).count() as u64;
        out.add("cairn_problems", &[("kind", &kind.label())], count);
    }
    out
}

fn add_disk(disk: &DiskLine, out: &mut Samples) {
    let labels: [(_, &dyn Display); 2] = [("disk", &disk.disk), ("node", &disk.node)];
    let is_active = disk.state == "active" && disk.missing_bytes == 0;
    out.add("cairn_disk_active", &[labels[0], labels[1], ("state", &disk.state)], is_active.into());
    // Omit the sizes of an unreachable disk. The status page shows zeros for it, but the real values are unknown.
    if matches!(disk.state.as_str(), "down" | "missing") {
        return;
    }
    out.add("cairn_disk_capacity_bytes", &labels, disk.capacity_bytes);
    out.add("cairn_disk_free_bytes", &labels, disk.free_bytes);
    out.add("cairn_disk_used_bytes", &labels, disk.used_bytes);
    out.add("cairn_disk_live_bytes", &labels, disk.live_bytes);
    out.add("cairn_disk_missing_bytes", &labels, disk.missing_bytes);
    out.add("cairn_disk_fragments", &labels, disk.fragments);
    out.add("cairn_disk_unchecked_seconds", &labels, disk.unchecked_seconds);
}

fn add_shard(shard: &ShardLine, out: &mut Samples) {
    // `shard.leader` alone is not enough. When a shard has lost its majority, its remaining members still report the
    // last leader, because no election takes place.
    let voters = || shard.members.iter().filter(|member| !member.is_learner);
    let working = || voters().filter(|member| member.failure.is_none());
    let has_majority = 2 * working().count() > voters().count();
    let has_leader = has_majority && working().any(|member| Some(member.node) == shard.leader);
    out.add("cairn_shard_has_leader", &[("shard", &shard.shard)], has_leader.into());
    for member in &shard.members {
        if let Some(lag) = member.lag_entries {
            out.add("cairn_shard_lag_entries", &[("shard", &shard.shard), ("node", &member.node)], lag);
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_metadata::MetadataError;
    use cairn_runtime::sim::SimWorld;
    use cairn_types::NodeId;
    use parking_lot::Mutex;

    use super::{Arc, ClusterMetrics, Context, Duration, Page, StatusSource, samples_of};
    use crate::{ClusterVerdict, DiskLine, HealPage, MemberLine, NodeLine, ShardLine, StatusPage};

    /// A fake cluster that counts how many status pages it has built. Building a page takes a second.
    #[derive(Default)]
    struct SlowCluster(Mutex<u32>);

    #[async_trait::async_trait]
    impl StatusSource for SlowCluster {
        async fn status(&self, _: crate::Detail) -> StatusPage {
            *self.0.lock() += 1;
            Context::current().clock.sleep(Duration::from_secs(1)).await;
            StatusPage::default()
        }

        async fn heal(&self) -> Result<HealPage, MetadataError> {
            unreachable!("the metrics need only the status page")
        }

        async fn verdict(&self, _: Option<NodeId>) -> ClusterVerdict {
            unreachable!("the metrics need only the status page")
        }
    }

    #[test]
    fn a_flood_of_scrapers_who_hang_up_causes_one_status_page() {
        SimWorld::run(1, |_| async {
            let (context, cluster) = (Context::current(), Arc::<SlowCluster>::default());
            let metrics = ClusterMetrics::new(context.clone(), Arc::clone(&cluster) as _);
            for _ in 0..500 {
                let _ = context.clock.within(Duration::from_millis(5), metrics.add_to(&mut Page::default())).await;
            }
            assert_eq!(*cluster.0.lock(), 1);
        });
    }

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
        let mut shown = Page::default();
        shown.add_samples(&samples_of(&page));
        let text = shown.to_string();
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
