//! Runs a replicator with the keys, the link and the data path of a gateway.

use std::sync::Arc;

use cairn_replication::replicator::Replicator;
use cairn_runtime::Tasks;

use crate::Gateway;

impl Gateway {
    /// Replicates until `tasks` is shut down. The gateway need not serve a listener.
    pub async fn run_replicator(&self, tasks: &Tasks) {
        Replicator::new(self.replication().clone(), Some(Arc::new(self.clone()))).run(tasks).await;
    }
}
