//! Remembers when an administrator last downloaded a backup. The time has a document of its own, so that a download
//! never gets in the way of the job's changes to the list.

use anyhow::Result;
use cairn_catalog::command::VersionCheck;
use cairn_catalog::format::BACKUPS_FORMAT;
use cairn_metadata::{MetadataClient, RootDocuments, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::{Record as _, record};
use cairn_types::{ShardId, UnixMillis};

const KIND: &str = "backups";
const NAME: &str = "download";

record! {
    pub struct LastDownload {
        /// When a gateway handed out the last piece.
        1 => pub ended: UnixMillis,
    }
}

pub(super) struct Downloads {
    client: MetadataClient,
    documents: RootDocuments,
}

impl Downloads {
    pub(super) fn new(session: WriterSession) -> Self {
        Self { client: session.client().clone(), documents: RootDocuments::new(session, KIND) }
    }

    /// Does nothing before [`BACKUPS_FORMAT`].
    #[boxed]
    pub(super) async fn note(&self, deadline: Instant) -> Result<()> {
        if self.client.format(ShardId::ROOT, deadline).await?.format >= BACKUPS_FORMAT {
            let download = LastDownload { ended: self.client.context().clock.wall(), ..LastDownload::default() };
            self.documents.put(NAME, VersionCheck::Any, Some(download.encode()), deadline).await?;
        }
        Ok(())
    }

    #[boxed]
    pub(super) async fn last(&self, deadline: Instant) -> Result<Option<UnixMillis>> {
        let Some(row) = self.documents.get(NAME, deadline).await? else { return Ok(None) };
        Ok(Some(LastDownload::decode(row.document)?.ended))
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record as _;

    use super::{LastDownload, UnixMillis};

    #[test]
    fn the_time_of_a_download_keeps_its_bytes() {
        let download = LastDownload { ended: UnixMillis(5), ..LastDownload::default() };
        assert_eq!(download.encode()[..], [8, 5]);
        assert_eq!(LastDownload::decode(download.encode()).unwrap(), download);
    }
}
