//! Performs the calls that other buckets make to the buckets of this cluster, directly or over the link.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::rows::BucketAddress;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::record::Record;
use futures::{FutureExt, StreamExt};

use super::admission::Visit;
use super::calls::{BucketCall, BucketDescription, Request, SiteAnswer, SiteCall};
use super::{AskedKeys, LocalSite, Origin, ReplicationRight, SiteError, reason, slow};
use crate::limits::PIECE_BYTES;
use crate::link::{LinkBody, LinkError, LinkService, empty_body};
use crate::regions::Region;

impl LocalSite {
    /// Performs a call. If the call fails, the returned answer describes the failure.
    pub(super) async fn answer(&self, origin: Origin, call: SiteCall, body: &mut LinkBody) -> (SiteAnswer, LinkBody) {
        // Boxed, so that the futures of callers do not reserve space for the largest kind of call.
        Box::pin(self.perform(origin, call, body)).await.unwrap_or_else(|error| {
            let answer = match error {
                SiteError::Refused(failure) => SiteAnswer::Refused(failure),
                SiteError::Replaced => SiteAnswer::Replaced,
                SiteError::Protocol(text) => SiteAnswer::Malformed(text),
                // Here `SourceChanged` means that the called bucket has changed. The next call reads that bucket again.
                error @ (SiteError::Link(_)
                | SiteError::Unavailable(_)
                | SiteError::SourceChanged
                | SiteError::Waits(_)) => SiteAnswer::Unavailable(format!("at the destination: {error}")),
            };
            (answer, empty_body())
        })
    }

    async fn perform(
        &self,
        origin: Origin,
        call: SiteCall,
        body: &mut LinkBody,
    ) -> Result<(SiteAnswer, LinkBody), SiteError> {
        let answer = match call {
            SiteCall::RecoveryMark => self.recovery_mark(origin).await?,
            SiteCall::Announce(backlog) => {
                if let Origin::Cluster(from) = origin {
                    self.store_announcement(from, backlog, body).await?;
                }
                self.recovery_mark(origin).await?
            }
            SiteCall::Describe(address) => self.describe(origin, &address).await?,
            SiteCall::Stamp(call) => match origin {
                Origin::Cluster(from) => SiteAnswer::Stamp(self.answer_stamp(from, &call).await?),
                Origin::Restore => return Err(SiteError::protocol("only a region has stamps")),
            },
            SiteCall::Bucket(call) => return self.visit(origin, *call, body).await,
        };
        Ok((answer, empty_body()))
    }

    async fn visit(
        &self,
        origin: Origin,
        mut call: BucketCall,
        body: &mut LinkBody,
    ) -> Result<(SiteAnswer, LinkBody), SiteError> {
        let Some(bucket) = self.bucket(&call.bucket).await? else {
            let message = format!("the bucket '{}' does not exist", call.bucket.name);
            return Err(SiteError::refused(reason::DST_BUCKET_NOT_FOUND, message));
        };
        if bucket.is_being_deleted() {
            return Err(SiteError::Unavailable(format!("the bucket '{}' is being deleted", call.bucket.name)));
        }
        if call.expected_owner.is_some_and(|expected| expected != bucket.row.owner) {
            let message = format!("the bucket '{}' was deleted, and another account has its name", call.bucket.name);
            return Err(SiteError::refused(reason::DST_BUCKET_NOT_FOUND, message));
        }
        let is_write = call.request.is_change();
        if let Origin::Cluster(from) = origin
            && let Some(epoch) = call.request.epoch_mut()
        {
            self.admit_sender(from, call.counter, epoch).await?;
        }
        // A handover compares the two buckets of a disabled account, so that account may still read its own bucket.
        if matches!(origin, Origin::Cluster(_))
            && (is_write || call.caller.owner != bucket.row.owner)
            && self.host.is_paused(&bucket.row.owner).await?
        {
            // Unlike a refusal, this leaves the changes in the caller's feed.
            return Err(SiteError::Unavailable("the destination's account is disabled".to_owned()));
        }
        let visit = Visit::begin(self, origin, call.caller, bucket).await?;
        let answer = match call.request {
            Request::Deliver(batch) => visit.deliver(batch, body).await?,
            Request::BeginUpload(begin) => visit.begin_upload(begin).await?,
            Request::DeliverPart(part) => visit.deliver_part(part, body).await?,
            Request::Digests(ranges) => visit.digests(ranges).await?,
            Request::List(range) => visit.list(range).await?,
            Request::Export(names) => visit.export(&names.names.0).await?,
            Request::Holds(names) => visit.holds(&names.names.0).await?,
            Request::Returning(names) => visit.returning(&names.names.0).await?,
            Request::Admits(asked) => {
                visit.require_on(ReplicationRight::Object, AskedKeys::SomeWithPrefix(&asked.prefix)).await?;
                SiteAnswer::Done
            }
            Request::BodyDigest(piece) => visit.body_digest(&piece).await?,
            Request::Offer(name) => visit.offer(name).await?,
            Request::Parts(from) => visit.parts(&from).await?,
            Request::Fetch(piece) => return visit.fetch(&piece).await,
        };
        Ok((answer, empty_body()))
    }

    /// For a region, a reclaim of the link counts as a recovery, so that the region compares its buckets. A copy may
    /// have changed replicas or received deliveries, and a snapshot of the disks lacks replicas.
    async fn recovery_mark(&self, origin: Origin) -> Result<SiteAnswer, SiteError> {
        let mark = self.objects.metadata().recovery_mark(self.deadline()).await?;
        let reclaims = match origin {
            Origin::Cluster(region) if region != self.cluster => self.reclaim_mark(region).await?,
            Origin::Cluster(_) | Origin::Restore => 0,
        };
        Ok(SiteAnswer::RecoveryMark(mark.wrapping_add(reclaims)))
    }

    async fn describe(&self, origin: Origin, address: &BucketAddress) -> Result<SiteAnswer, SiteError> {
        let Some(bucket) = self.bucket(address).await? else { return Ok(SiteAnswer::NotFound) };
        let (versioning, object_lock) = (bucket.view.versioning, bucket.view.object_lock);
        let owner = bucket.row.owner.clone();
        // A region that shares the account has its keys, and so could read the policy anyway.
        let policy = match (bucket.document(BucketConfiguration::Policy.parameter()), origin) {
            (Some(policy), Origin::Cluster(region)) if region != self.cluster => {
                self.host.is_carried(&owner, region).await?.then(|| policy.clone())
            }
            _ => None,
        };
        Ok(SiteAnswer::Bucket(BucketDescription {
            policy,
            versioning,
            object_lock,
            id: bucket.view.id,
            owner,
            ..BucketDescription::default()
        }))
    }
}

/// Answers the calls of linked regions.
pub(super) struct SiteService(pub(super) Arc<LocalSite>);

#[async_trait]
impl LinkService for SiteService {
    async fn serve(&self, from: &Region, head: Bytes, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        // Use `fuse`, because `skip_rest` may poll the body after it has ended.
        let mut body = body.fuse().boxed();
        let origin = Origin::Cluster(from.cluster);
        let (answer, answer_body) = match SiteCall::decode(head) {
            Ok(call) if may_be_slow(&call) => {
                let site = Arc::clone(&self.0);
                let work = async move { site.answer(origin, call, &mut empty_body()).await.0 };
                slow::answer(self.0.context.clock.clone(), work.boxed()).await
            }
            Ok(call) => self.0.answer(origin, call, &mut body).await,
            Err(error) => (SiteAnswer::Malformed(error.to_string()), empty_body()),
        };
        skip_rest(body).await;
        Ok((answer.encode(), answer_body))
    }
}

/// Returns whether a call may take very long. A listing might need to skip millions of versions that do not belong to
/// the caller. It must not stop at such a version, because the returned cursor would reveal that version's key.
fn may_be_slow(call: &SiteCall) -> bool {
    matches!(call, SiteCall::Bucket(call) if matches!(call.request, Request::List(_)))
}

/// Reads the rest of a refused body. Otherwise the connection may close before the caller has read the refusal, and the
/// caller would see an outage instead. Only short bodies need this: before a long body, the caller always makes a call
/// without a body, and learns of the refusal there.
async fn skip_rest(mut body: LinkBody) {
    let mut skipped = 0;
    while skipped <= PIECE_BYTES
        && let Some(Ok(piece)) = body.next().await
    {
        skipped += piece.len() as u64;
    }
}
