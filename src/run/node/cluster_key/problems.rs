//! Tells the status page when the cluster key is in danger, or when a change of it is incomplete.

use cairn_directories::hex;
use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind, ProblemSource};
use cairn_model::key_history::KeyHistory;
use cairn_runtime::boxed;

use super::keeper::{KeyKeeper, running_processes};
use super::rotation::name_of;
use crate::register;

pub(super) const ONLY_IN_MEMORY: &str = "has the cluster key only in its memory, and could not start again: do not \
                                         stop it. Put its key file back. If the key is lost, run `cairn admin \
                                         cluster-key rotate --new-key-file FILE`";

impl ProblemSource for KeyKeeper {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        let cluster = self.client().cluster_row(inquiry.deadline).await?.unwrap_or_default();
        let history = KeyHistory::of(&cluster);
        let own = self.files.lock().clone();
        let mut endangered = Vec::from_iter(own.lacks_key.then_some(self.node));
        if !self.is_only_process && history.keys.holders.iter().any(|holder| holder.lacks_key) {
            let running = running_processes(self.client(), inquiry.deadline).await?;
            endangered.extend(history.reporting(&running, |holder| holder.lacks_key));
            endangered.sort();
            endangered.dedup();
        }
        let mut problems = Vec::new();
        if !endangered.is_empty() {
            let nodes = register::members(self.client(), inquiry.deadline).await.map(|all| all.nodes);
            let nodes = nodes.unwrap_or_default();
            let text = |node| format!("{} {ONLY_IN_MEMORY}", name_of(&nodes, node));
            problems.extend(endangered.into_iter().map(|node| Problem::new(ProblemKind::ClusterKey, text(node))));
        }
        let present = hex(&history.present);
        let mut notices = Vec::from_iter(own.copy_fault.map(|fault| format!("a disk lacks the cluster key: {fault}")));
        if history.is_rotating() {
            notices.push("a rotation of the cluster key is incomplete: run `cairn admin cluster-key rotate`".into());
        } else if cluster.restore.is_some() && !self.key.held().spare.is_empty() {
            notices.push(format!(
                "the restored metadata uses cluster key {present}, and does not know the other keys in the key files. \
                 Run `cairn admin cluster-key rotate`, which stores them"
            ));
        } else if own.has_key_aside {
            notices.push(format!("cluster key {present} is not in the key file, but in its file .kept: copy both"));
        }
        problems.extend(notices.into_iter().map(|text| Problem::notice(ProblemKind::ClusterKey, text)));
        Ok(problems)
    }
}
