//! Multipart uploads at a remote. The root shard remembers each open upload. So the next replicator continues it or
//! aborts it, and never touches an upload of the remote's other clients.

use std::collections::BTreeMap;
use std::ops::Range;

use cairn_catalog::command::VersionCheck;
use cairn_catalog::query::Exported;
use cairn_catalog::rows::{BucketAddress, ReaderId, VersionName};
use cairn_metadata::{NoPermit, OutsidePermit, Partner};
use cairn_remotes::{Call, CallError, Fault, Multipart, Payload, RemoteBucket, RemoteError, Writing};
use cairn_runtime::boxed;
use cairn_types::record::{Record, record};
use cairn_types::{BucketId, Digest128, ObjectKey, VersionOrder};
use futures::{StreamExt, TryStreamExt, stream};

use super::body::{Original, Stored};
use super::omissions::{LeftOut, Offer};
use super::{Outbound, failed, remote_of};
use crate::Replication;
use crate::limits::{ARRIVING_UPLOAD_AGE_MAX, PARTS_IN_FLIGHT, REMOTE_PARTS_MAX};
use crate::site::{SiteError, reason};

const DOCUMENT_PREFIX: &str = "remote-upload/";

record! {
    /// An open upload. A route has at most one for each key.
    pub struct OpenUpload {
        1 => pub bucket: BucketId,
        2 => pub version: VersionName,
        3 => pub destination: BucketAddress,
        4 => pub remote_key: String,
        5 => pub id: String,
        /// Digest of the version's stamps and of the length of a part. An upload goes on only while both are the same.
        6 => pub basis: Digest128,
        /// The mark of an upload that began without some attributes (`omissions.rs`).
        50 => pub left_out: Option<String>,
    }
}

fn document_name(bucket: BucketId, destination: &BucketAddress, key: &ObjectKey) -> String {
    format!("{DOCUMENT_PREFIX}{}/{}/{:032x}", bucket.0, ReaderId::of(destination), Digest128::of(0, key.as_bytes()).0)
}

impl OpenUpload {
    fn name(&self) -> String {
        document_name(self.bucket, &self.destination, &self.version.key)
    }

    fn at<'a>(&'a self, bucket: &'a RemoteBucket) -> Multipart<'a> {
        bucket.upload(&self.remote_key, &self.id)
    }
}

/// An [`OpenUpload`] with the version of its document.
struct Remembered {
    upload: OpenUpload,
    check: VersionCheck,
}

impl Remembered {
    #[boxed]
    async fn abort(&self, replication: &Replication, permit: &OutsidePermit) -> Result<(), SiteError> {
        abort(replication, permit, &self.upload).await?;
        self.forget(replication).await
    }

    async fn forget(&self, replication: &Replication) -> Result<(), SiteError> {
        Ok(replication
            .session()
            .delete_region_document(&self.upload.name(), self.check.clone(), replication.deadline())
            .await?)
    }
}

async fn abort(replication: &Replication, permit: &OutsidePermit, upload: &OpenUpload) -> Result<(), SiteError> {
    let (remote, bucket) = (remote_of(&upload.destination).unwrap_or_default(), upload.destination.name.as_str());
    let problem = match replication.remotes.bucket(remote, bucket).await {
        Err(error @ RemoteError::Unknown(_)) => error.to_string(),
        client => match upload.at(&client?).abort(permit).await {
            Err(error) if is_gone(&error) || error.has_code("NoSuchBucket") => return Ok(()),
            Err(error) if error.fault() == Fault::Refused => error.to_string(),
            answer => return answer.map_err(|error| SiteError::unavailable(&error)),
        },
    };
    tracing::warn!(remote, bucket, key = upload.remote_key, problem, "an unfinished upload stays at the remote");
    Ok(())
}

fn is_gone(error: &CallError) -> bool {
    error.fault() == Fault::Missing
}

fn put_failed(error: CallError) -> SiteError {
    failed(reason::DST_PUT_NOT_PERMITTED, &error)
}

pub(crate) async fn has_open_uploads(replication: &Replication) -> Result<bool, SiteError> {
    Ok(!replication.metadata().region_documents(DOCUMENT_PREFIX, replication.deadline()).await?.is_empty())
}

/// Aborts the uploads whose bucket, rule or version is gone, and very old ones. Goes on after an error, and returns it.
/// Does nothing while the cluster is in doubt.
#[boxed]
pub async fn abort_unneeded_uploads(replication: &Replication) -> Result<(), SiteError> {
    let mut result = Ok(());
    for document in replication.metadata().region_documents(DOCUMENT_PREFIX, replication.deadline()).await? {
        let Ok(upload) = OpenUpload::decode(document.row.document) else { continue };
        let permit = match replication.metadata().permit_outside(&Partner::Remote, replication.deadline()).await {
            Err(NoPermit::Doubt(_)) => break,
            permit => permit?,
        };
        if permit.now().since(document.row.modified) < ARRIVING_UPLOAD_AGE_MAX
            && let Some(bucket) = replication.bucket_by_id(upload.bucket).await?
            && bucket.route_to(&upload.destination).is_some()
            && let [Exported::Version(_)] =
                replication.objects.export(&bucket.view, std::slice::from_ref(&upload.version), 0).await?[..]
        {
            continue;
        }
        result = Remembered { upload, check: VersionCheck::Is(document.row.version) }
            .abort(replication, &permit)
            .await
            .and(result);
    }
    result
}

impl Outbound {
    #[boxed]
    async fn upload_of(&self, key: &ObjectKey) -> Result<Option<Remembered>, SiteError> {
        let replication = &self.shipper.replication;
        let name = document_name(self.shipper.source.view.id, &self.shipper.route.destination, key);
        let Some(row) = replication.metadata().region_document(&name, replication.deadline()).await? else {
            return Ok(None);
        };
        let upload = OpenUpload::decode(row.document).map_err(|error| SiteError::unavailable(&error))?;
        Ok(Some(Remembered { upload, check: VersionCheck::Is(row.version) }))
    }

    /// Aborts the upload that an earlier attempt has left for a version that needs nothing more.
    pub(super) async fn abort_upload_of(
        &self,
        key: &ObjectKey,
        is_settled: &(dyn Fn(VersionOrder) -> bool + Sync),
    ) -> Result<(), SiteError> {
        match self.upload_of(key).await?.filter(|left| is_settled(left.upload.version.order)) {
            Some(left) => left.abort(&self.shipper.replication, self.permit()?).await,
            None => Ok(()),
        }
    }
}

impl Original<'_> {
    #[boxed]
    pub(super) async fn put_in_parts(&self, parts: &[Range<u64>]) -> Result<Stored, SiteError> {
        let replication = &self.outbound.shipper.replication;
        let basis = Digest128::of(parts[0].end, &self.row.stamps.as_deref().map(Record::encode).unwrap_or_default());
        let (remembered, arrived) = match self.resume(basis).await? {
            Some(resumed) => resumed,
            None => (self.begin(basis).await?, BTreeMap::new()),
        };
        let upload = &remembered.upload;
        let sends: Vec<_> = (1..)
            .zip(parts)
            .map(|(number, range)| self.put_part(upload, number, range, arrived.get(&number)))
            .collect();
        let etags: Vec<String> = stream::iter(sends).buffered(PARTS_IN_FLIGHT).try_collect().await?;
        let open = upload.at(&self.outbound.bucket);
        let complete = |post| open.completion(post, &etags);
        let permit = self.outbound.permit()?;
        let answer = self.outbound.replace(permit, self.replacement(Writing::CompleteUpload, 0), &complete).await;
        match &answer {
            Ok(_) => remembered.forget(replication).await?,
            // After a conflict, S3 demands a new upload.
            Err(error) if error.fault() == Fault::Changed || is_gone(error) => {
                remembered.abort(replication, permit).await?
            }
            Err(_) => {}
        }
        Ok(Stored {
            answer: answer.map_err(put_failed)?,
            left_out: LeftOut(upload.left_out.clone().unwrap_or_default()),
        })
    }

    /// Returns the open upload of this version, with the ETag of each part that has arrived.
    async fn resume(&self, basis: Digest128) -> Result<Option<(Remembered, BTreeMap<u64, String>)>, SiteError> {
        let Some(known) = self.outbound.upload_of(&self.state.key).await? else { return Ok(None) };
        if known.upload.version == self.name() && known.upload.basis == basis {
            match self.list_parts(&known.upload).await {
                // SeaweedFS lists no parts for an upload that is gone.
                Ok(arrived) if arrived.is_empty() => {}
                Ok(arrived) => return Ok(Some((known, arrived))),
                Err(error) if is_gone(&error) || error.fault() == Fault::Refused => {}
                Err(error) => return Err(SiteError::unavailable(&error)),
            }
        }
        known.abort(&self.outbound.shipper.replication, self.outbound.permit()?).await.map(|()| None)
    }

    async fn list_parts(&self, upload: &OpenUpload) -> Result<BTreeMap<u64, String>, CallError> {
        let (mut parts, mut after) = (BTreeMap::new(), 0);
        loop {
            let call = upload.at(&self.outbound.bucket).list_parts().query("part-number-marker", after.to_string());
            let page = self.outbound.remote(0).await.element(&call).await?;
            for part in &page.children {
                let number = part.value("PartNumber").and_then(|number| number.parse::<u64>().ok());
                parts.extend(number.map(|number| (number, part.exact("ETag").to_owned())));
            }
            let last = parts.keys().next_back().copied().unwrap_or(0);
            if page.value("IsTruncated") != Some("true") || last <= after || last >= REMOTE_PARTS_MAX {
                return Ok(parts);
            }
            after = last;
        }
    }

    #[boxed]
    async fn begin(&self, basis: Digest128) -> Result<Remembered, SiteError> {
        let shipper = &self.outbound.shipper;
        let permit = self.outbound.permit()?;
        let mut offer = Offer::whole(&self.row.meta);
        let id = loop {
            let call = self.describe(Call::change(permit, Writing::CreateUpload, &self.state.remote_key), &offer);
            match self.outbound.remote(0).await.begin(call).await {
                Ok(begun) => break begun.id().to_owned(),
                Err(error) => offer = self.offer_after(&offer, &error)?,
            }
        };
        let upload = OpenUpload {
            bucket: shipper.source.view.id,
            version: self.name(),
            destination: shipper.route.destination.clone(),
            remote_key: self.state.remote_key.clone(),
            id,
            basis,
            left_out: Some(offer.left_out.0).filter(|mark| !mark.is_empty()),
            ..OpenUpload::default()
        };
        let (replication, name) = (&shipper.replication, upload.name());
        match replication
            .session()
            .put_region_document(&name, VersionCheck::Absent, upload.encode(), replication.deadline())
            .await
        {
            Ok(version) => Ok(Remembered { upload, check: VersionCheck::Is(version) }),
            Err(error) => {
                abort(replication, permit, &upload).await?;
                Err(error.into())
            }
        }
    }

    /// Returns the part's ETag. The remote has checked the MD5 of a part that has `arrived`.
    async fn put_part(
        &self,
        upload: &OpenUpload,
        number: u64,
        range: &Range<u64>,
        arrived: Option<&String>,
    ) -> Result<String, SiteError> {
        match arrived {
            Some(etag) => Ok(etag.clone()),
            None => self.send_part(upload, number, range).await,
        }
    }

    #[boxed]
    async fn send_part(&self, upload: &OpenUpload, number: u64, range: &Range<u64>) -> Result<String, SiteError> {
        let piece = self.read(range.clone()).await?;
        let (open, upload) = (|| piece.stream(), upload.at(self.outbound.remote(piece.length).await));
        let call = piece.attach(
            upload.part(self.outbound.permit()?, number),
            Payload::Stream { length: piece.length, open: &open },
        );
        upload.put_part(&call).await.map_err(put_failed)
    }
}
