//! Pings all storage nodes, to detect early when a node goes down or comes back.
//!
//! # Concurrency
//! All nodes are asked at once. The results are noted when every node has answered or timed out.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_runtime::OnExit;
use cairn_runtime::select::{Either, select};
use cairn_types::NodeId;

use crate::directory::StorageDirectory;
use crate::error::StorageError;
use crate::limits::{PING_INTERVAL, PING_WAIT_MAX};
use crate::service::{DiskStatus, FragmentService};

enum PingResult {
    /// The node answered with the status of its disks.
    Answered(Vec<DiskStatus>),
    /// The node is unreachable, or it answered with an error.
    Gone,
    /// No answer came in time: the node may be dead or only busy.
    Late,
}

impl StorageDirectory {
    /// Polls the status of every node until shutdown. So writes can avoid a dead node without failing on it first.
    /// Writes use the node again once it is back.
    pub fn watch(self: &Arc<Self>) {
        let directory = Arc::clone(self);
        self.context().tasks.spawn("storage ping", OnExit::Report, async move {
            let (clock, tasks) = (directory.context().clock.clone(), directory.context().tasks.clone());
            let mut late = BTreeSet::new();
            loop {
                directory.ping(&mut late).await;
                if let Either::Left(()) = select(tasks.shutdown_requested(), clock.sleep_about(PING_INTERVAL)).await {
                    return;
                }
            }
        });
    }

    /// Pings every node once. `late` holds the nodes whose previous ping timed out.
    pub(crate) async fn ping(&self, late: &mut BTreeSet<NodeId>) {
        let each = self.nodes().into_iter().map(async |(node, service)| (node, self.ask(service).await));
        for (node, result) in futures::future::join_all(each).await {
            self.note_ping(node, result, late);
        }
    }

    async fn ask(&self, service: Arc<dyn FragmentService>) -> PingResult {
        let deadline = self.context().clock.now() + PING_WAIT_MAX;
        match self.context().clock.until(deadline, service.status(deadline)).await {
            Ok(Ok(disks)) => PingResult::Answered(disks),
            Ok(Err(StorageError::Lost | StorageError::Busy)) | Err(_) => PingResult::Late,
            Ok(Err(_)) => PingResult::Gone,
        }
    }

    /// Records the result of a ping. After one timeout the node may merely be short of CPU time, so it counts as down
    /// only after two timeouts in a row.
    fn note_ping(&self, node: NodeId, result: PingResult, late: &mut BTreeSet<NodeId>) {
        let was_late = late.remove(&node);
        match result {
            PingResult::Answered(disks) => self.note_disks(node, &disks),
            PingResult::Gone => self.note_node_down(node),
            PingResult::Late => {
                late.insert(node);
                if was_late {
                    self.note_node_down(node);
                }
            }
        }
    }
}
