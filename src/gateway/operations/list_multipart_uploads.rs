//! `GET /bucket?uploads`: lists the multipart uploads that are in progress.

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, ListedUpload, UploadPosition};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{ListMultipartUploads, ListMultipartUploadsOutput, PageStart, UploadEntry, UploadListEntry};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Owners, Reply};
use crate::steps::facts::upload_checksum;
use crate::steps::listing;

impl Serve for ListMultipartUploads {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucketMultipartUploads)],
            served_in: ServedIn::AnyRegion,
            freshness: listing::freshness(self.max_uploads),
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let objects = exchange.gateway.objects();
        let query = listing::request(&self.scope, position(&self), self.max_uploads);
        let page = retry_on_change!(bucket, |view| objects.list_uploads(&view, query.clone()))?;
        let is_truncated = page.next.is_some();
        let accounts = page.entries.iter().flat_map(|upload| [&upload.initiator, &upload.owner]).collect();
        let owners = Owners::of(exchange, accounts).await;
        let entries = listing::merged(
            page.entries,
            page.prefixes,
            |upload| upload.key.as_bytes(),
            |upload| UploadListEntry::Upload(entry(upload, &owners)),
            UploadListEntry::CommonPrefix,
        );
        Ok(ListMultipartUploadsOutput { request: self, entries, is_truncated }.into())
    }
}

/// Returns where the listing starts: after the upload id marker if there is one, otherwise after the key marker.
fn position(list: &ListMultipartUploads) -> ListPosition {
    match (list.position(), list.upload_marker()) {
        (Some(PageStart::AfterKey(key)), Some(upload)) => {
            let position = UploadPosition { key: Bytes::from(key), upload, ..UploadPosition::default() };
            ListPosition::AfterUpload(position)
        }
        (start, _) => listing::position(start),
    }
}

fn entry(listed: ListedUpload, owners: &Owners) -> UploadEntry {
    UploadEntry {
        key: listed.key.as_str().to_owned(),
        upload_id: listed.upload,
        initiator: owners.show(&listed.initiator),
        owner: owners.show(&listed.owner),
        initiated: listed.initiated,
        checksum: upload_checksum(listed.checksum.as_ref()),
        storage_class: listed.class,
    }
}
