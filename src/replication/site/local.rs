//! The local site: performs the calls that other buckets make to the buckets of this cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, BucketState};
use cairn_metadata::{MetadataError, Route};
use cairn_objects::Objects;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::{Context, Instant};
use cairn_types::record::Record;
use cairn_types::{BucketName, ClusterId};
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;

use super::admission::Visit;
use super::calls::{BucketCall, BucketDescription, Request, SiteAnswer, SiteCall};
use super::{LocalBucket, SiteError, SiteHost, reason, slow};
use crate::limits::{BATCH_MEMORY_BYTES, PIECE_BYTES, SITE_CATALOG_WAIT_MAX};
use crate::link::{LinkBody, LinkError, LinkService, empty_body};
use crate::regions::Region;

pub(crate) struct LocalSite {
    pub(super) context: Context,
    pub(super) objects: Objects,
    pub(super) cluster: ClusterId,
    pub(super) host: Arc<dyn SiteHost>,
    /// Memory for the bodies of batches that arrive.
    pub(super) arriving: Budgets,
    /// Memory for the bodies of batches that this process ships.
    pub(crate) leaving: Budgets,
}

/// The proven origin of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    /// This cluster, or the linked region whose key came with the call.
    Cluster(ClusterId),
    /// This process, which fetches a lost version back.
    Restore,
}

/// One memory budget for each cluster, so that a hung region cannot take the memory of the others.
#[derive(Default)]
pub(crate) struct Budgets(Mutex<BTreeMap<ClusterId, ByteBudget>>);

impl Budgets {
    pub(crate) fn of(&self, cluster: ClusterId) -> ByteBudget {
        self.0.lock().entry(cluster).or_insert_with(|| ByteBudget::new(BATCH_MEMORY_BYTES)).clone()
    }
}

impl LocalSite {
    pub(crate) fn new(context: Context, objects: Objects, cluster: ClusterId, host: Arc<dyn SiteHost>) -> Self {
        Self { context, objects, cluster, host, arriving: Budgets::default(), leaving: Budgets::default() }
    }

    /// Performs a call. A failure becomes an answer too.
    pub(super) async fn answer(&self, origin: Origin, call: SiteCall, body: &mut LinkBody) -> (SiteAnswer, LinkBody) {
        // Boxed, so that the futures of callers do not reserve space for the largest kind of call.
        Box::pin(self.perform(origin, call, body)).await.unwrap_or_else(|error| {
            let answer = match error {
                SiteError::Refused(failure) => SiteAnswer::Refused(failure),
                SiteError::Replaced => SiteAnswer::Replaced,
                SiteError::Protocol(text) => SiteAnswer::Malformed(text),
                // Here `SourceChanged` means that the called bucket has changed. The next call reads that bucket again.
                error @ (SiteError::Link(_) | SiteError::Unavailable(_) | SiteError::SourceChanged) => {
                    SiteAnswer::Unavailable(format!("at the destination: {error}"))
                }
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
            SiteCall::RecoveryMark => self.recovery_mark().await?,
            SiteCall::Announce(backlog) => {
                if let Origin::Cluster(from) = origin {
                    self.store_announcement(from, backlog).await?;
                }
                self.recovery_mark().await?
            }
            SiteCall::Describe(address) => self.describe(&address).await?,
            SiteCall::Bucket(call) => return self.visit(origin, *call, body).await,
        };
        Ok((answer, empty_body()))
    }

    async fn visit(
        &self,
        origin: Origin,
        call: BucketCall,
        body: &mut LinkBody,
    ) -> Result<(SiteAnswer, LinkBody), SiteError> {
        let Some(bucket) = self.bucket(&call.bucket).await? else {
            let message = format!("the bucket '{}' does not exist", call.bucket.name);
            return Err(SiteError::refused(reason::DST_BUCKET_NOT_FOUND, message));
        };
        if call.expected_owner.is_some_and(|expected| expected != bucket.row.owner) {
            let message = format!("the bucket '{}' was deleted, and another account has its name", call.bucket.name);
            return Err(SiteError::refused(reason::DST_BUCKET_NOT_FOUND, message));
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
            Request::BodyDigest(piece) => visit.body_digest(&piece).await?,
            Request::Offer(name) => visit.offer(name).await?,
            Request::Parts(from) => visit.parts(&from).await?,
            Request::Fetch(piece) => return visit.fetch(&piece).await,
        };
        Ok((answer, empty_body()))
    }

    async fn recovery_mark(&self) -> Result<SiteAnswer, SiteError> {
        Ok(SiteAnswer::RecoveryMark(self.objects.metadata().recovery_mark(self.deadline()).await?))
    }

    async fn describe(&self, address: &BucketAddress) -> Result<SiteAnswer, SiteError> {
        let Some(bucket) = self.bucket(address).await? else { return Ok(SiteAnswer::NotFound) };
        let (versioning, object_lock) = (bucket.view.versioning, bucket.view.object_lock);
        let owner = bucket.row.owner.clone();
        Ok(SiteAnswer::Bucket(BucketDescription {
            versioning,
            object_lock,
            id: bucket.view.id,
            owner,
            ..BucketDescription::default()
        }))
    }

    pub(crate) async fn bucket(&self, address: &BucketAddress) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        if address.cluster != self.cluster || !is_well_formed(address) {
            return Ok(None);
        }
        let (namespace, name) = (address.namespace.clone(), address.name.clone());
        self.find_bucket(FindBucket { namespace, name, ..FindBucket::default() }).await
    }

    pub(crate) async fn find_bucket(&self, find: FindBucket) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        match self.objects.metadata().query(Route::ROOT, find, self.deadline()).await {
            Ok(found) if found.row.state == BucketState::Deleting => Ok(None),
            Ok(found) => Ok(Some(Arc::new(LocalBucket::of(self.cluster, *found)))),
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the deadline of a call to the catalog that begins now.
    pub(super) fn deadline(&self) -> Instant {
        self.context.clock.now() + SITE_CATALOG_WAIT_MAX
    }
}

/// Returns whether a bucket can have this address.
pub(super) fn is_well_formed(address: &BucketAddress) -> bool {
    BucketName::parse(&address.name).is_ok() && cairn_s3::address::Namespace::parse(&address.namespace).is_ok()
}

/// Answers the calls of linked regions.
pub(super) struct SiteService(pub(super) Arc<LocalSite>);

#[async_trait]
impl LinkService for SiteService {
    async fn serve(&self, from: &Region, head: Bytes, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        // Fused, because the body may already have ended when its rest is skipped.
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

/// Returns whether a call may take very long. A listing may have to skip millions of versions that are not the
/// caller's, and must not stop among them, because its cursor would reveal their keys.
fn may_be_slow(call: &SiteCall) -> bool {
    matches!(call, SiteCall::Bucket(call) if matches!(call.request, Request::List(_)))
}

/// Reads the rest of a refused body. Otherwise the connection may close before the caller has read the refusal, and the
/// caller would take the refusal for an outage. Only short bodies need this: before a long body, the caller always
/// makes a call without a body, and learns of the refusal there.
async fn skip_rest(mut body: LinkBody) {
    let mut skipped = 0;
    while skipped <= PIECE_BYTES
        && let Some(Ok(piece)) = body.next().await
    {
        skipped += piece.len() as u64;
    }
}
