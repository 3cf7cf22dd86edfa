//! Stores the backlog that a linked region has announced: the changes that the region has yet to deliver to this
//! cluster. After the loss of that region, this backlog shows how much is missing.

use cairn_catalog::command::VersionCheck;
use cairn_runtime::boxed;
use cairn_types::record::{Record, record};
use cairn_types::{ClusterId, UnixMillis};

use super::{LocalSite, RegionBacklog, SiteError, Sites};
use crate::limits::ANNOUNCEMENT_PAUSE_MS;

record! {
    /// The document `announced/CLUSTER` in the root shard.
    #[derive(Eq)]
    pub struct Announced {
        1 => pub backlog: RegionBacklog,
        /// When the region first announced this backlog, by this cluster's clock.
        2 => pub received: UnixMillis,
    }
}

/// Returns the last backlog that the region `from` has announced to this cluster.
#[boxed]
pub async fn announced(sites: &Sites, from: ClusterId) -> Result<Option<Announced>, SiteError> {
    sites.local().announced(from).await
}

impl LocalSite {
    /// Stores an announcement. A repeated backlog is not stored again, so an idle link costs no Raft commands.
    pub(super) async fn store_announcement(&self, from: ClusterId, backlog: RegionBacklog) -> Result<(), SiteError> {
        let now = self.context.clock.wall();
        let is_good_enough =
            |known: Announced| known.backlog == backlog || now.0.abs_diff(known.received.0) < ANNOUNCEMENT_PAUSE_MS;
        if self.announced(from).await?.is_some_and(is_good_enough) {
            return Ok(());
        }
        let document = Announced { backlog, received: now, ..Announced::default() }.encode();
        let any = VersionCheck::Any;
        self.objects.session().put_region_document(&document_name(from), any, document, self.deadline()).await?;
        Ok(())
    }

    async fn announced(&self, from: ClusterId) -> Result<Option<Announced>, SiteError> {
        let row = self.objects.metadata().region_document(&document_name(from), self.deadline()).await?;
        Ok(row.and_then(|row| Announced::decode(row.document).ok()))
    }
}

fn document_name(from: ClusterId) -> String {
    format!("announced/{from}")
}
