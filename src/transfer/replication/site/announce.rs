//! Stores the backlog that a linked region has announced: the changes that the region has yet to deliver to this
//! cluster. After the loss of that region, this backlog shows how much is missing.

use cairn_catalog::command::VersionCheck;
use cairn_runtime::boxed;
use cairn_types::record::{Record, record};
use cairn_types::{ClusterId, UnixMillis};
use futures::TryStreamExt;

use super::{Incomplete, IncompleteBucket, LocalSite, RegionBacklog, SiteError, Sites, printable};
use crate::limits::{ANNOUNCED_BUCKETS_MAX, ANNOUNCEMENT_BODY_BYTES_MAX, ANNOUNCEMENT_PAUSE_MS};
use crate::link::LinkBody;

/// The name of an announcement's document is this prefix, followed by the cluster id of the announcing region.
pub(crate) const ANNOUNCED_PREFIX: &str = "announced/";

record! {
    /// The document `announced/CLUSTER` in the root shard.
    #[derive(Eq)]
    pub struct Announced {
        1 => pub backlog: RegionBacklog,
        /// When the region first announced this backlog, by this cluster's clock.
        2 => pub received: UnixMillis,
        /// The buckets that lack more than `backlog` counts. Absent if that is unknown: the region runs release 0.1.0,
        /// or this cluster has not reached format 2.
        3 => pub incomplete: Option<Incomplete>,
    }
}

impl Announced {
    /// Returns whether the region had delivered everything that its rules select.
    pub fn is_nothing_waiting(&self) -> bool {
        self.backlog.versions == 0 && self.incomplete.as_ref().is_some_and(|incomplete| incomplete.count == Some(0))
    }

    fn named_buckets(&self) -> usize {
        self.incomplete.as_ref().map_or(0, |incomplete| incomplete.buckets.len())
    }
}

/// Returns the last backlog that the region `from` has announced to this cluster.
#[boxed]
pub async fn announced(sites: &Sites, from: ClusterId) -> Result<Option<Announced>, SiteError> {
    sites.local().announced(from).await
}

impl LocalSite {
    /// Stores an announcement. A repeated backlog is not stored again, so an idle link costs no Raft commands.
    pub(super) async fn store_announcement(
        &self,
        from: ClusterId,
        backlog: RegionBacklog,
        body: &mut LinkBody,
    ) -> Result<(), SiteError> {
        let incomplete = read_incomplete(body).await?;
        let incomplete = if self.has_second_copy_format().await? { incomplete } else { None };
        let new = Announced { backlog, incomplete, received: self.context.clock.wall(), ..Announced::default() };
        let is_good_enough = |known: Announced| {
            // A further incomplete bucket is stored at once, because this may be the region's last announcement.
            let is_too_soon = new.received.0.abs_diff(known.received.0) < ANNOUNCEMENT_PAUSE_MS
                && new.named_buckets() <= known.named_buckets();
            is_too_soon || (known.backlog == new.backlog && known.incomplete == new.incomplete)
        };
        if self.announced(from).await?.is_some_and(is_good_enough) {
            return Ok(());
        }
        let (any, document) = (VersionCheck::Any, new.encode());
        self.objects.session().put_region_document(&document_name(from), any, document, self.deadline()).await?;
        Ok(())
    }

    async fn announced(&self, from: ClusterId) -> Result<Option<Announced>, SiteError> {
        let row = self.objects.metadata().region_document(&document_name(from), self.deadline()).await?;
        Ok(row.and_then(|row| Announced::decode(row.document).ok()))
    }
}

/// Reads the body of an announcement. Returns `None` if the body is empty.
async fn read_incomplete(body: &mut LinkBody) -> Result<Option<Incomplete>, SiteError> {
    let mut bytes = Vec::new();
    while let Some(piece) = body.try_next().await? {
        if bytes.len() + piece.len() > ANNOUNCEMENT_BODY_BYTES_MAX {
            return Err(SiteError::protocol("the body of the announcement is too long"));
        }
        bytes.extend_from_slice(&piece);
    }
    let Incomplete { count, buckets, .. } = Incomplete::decode(bytes).map_err(SiteError::protocol)?;
    let checked = |bucket: &IncompleteBucket| IncompleteBucket {
        name: printable(&bucket.name),
        cause: printable(&bucket.cause),
        ..IncompleteBucket::default()
    };
    Ok(count.map(|count| Incomplete {
        count: Some(count.max(buckets.len() as u64)),
        buckets: buckets.iter().take(ANNOUNCED_BUCKETS_MAX).map(checked).collect(),
        ..Incomplete::default()
    }))
}

fn document_name(from: ClusterId) -> String {
    format!("{ANNOUNCED_PREFIX}{from}")
}
