//! Deletes a bucket.

use cairn_catalog::command::{FinishDeleteBucket, SealBucket, SetBucketState, TypedCommand};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketState;
use cairn_runtime::{Instant, boxed};
use cairn_types::BucketId;

use super::{BucketLookup, next_step_deadline};
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::session::WriterSession;

/// Deletes an empty bucket. First, the root shard marks the bucket as being deleted. Then every shard of the bucket
/// seals it, which means that the shard accepts no more writes to the bucket. Last, the root shard removes the bucket.
///
/// If a shard still holds a version or a delete marker, the bucket is opened again and the call fails with
/// `BucketNotEmpty`. If the caller crashes, the leader of the root shard completes the deletion or opens the bucket
/// again.
#[boxed]
pub async fn delete_bucket(session: &WriterSession, bucket: BucketId, deadline: Instant) -> Result<(), MetadataError> {
    delete_with(Submitter::Session(session), bucket, deadline).await
}

pub(crate) async fn delete_with(
    submitter: Submitter<'_>,
    bucket: BucketId,
    deadline: Instant,
) -> Result<(), MetadataError> {
    loop {
        let closing = set_state(submitter, bucket, BucketState::Deleting, deadline).await?;
        match seal(submitter, closing, deadline).await {
            Ok(()) => return finish(submitter, bucket, deadline).await,
            Err(MetadataError::Refused(refusal @ Refusal::BucketNotEmpty)) => {
                reopen(submitter, bucket, deadline).await?;
                return Err(MetadataError::Refused(refusal));
            }
            // `seal` passes on `closing`, the root shard's reply. That reply is so old that the bucket's shard can no
            // longer tell whether the bucket has been deleted since. Start again, to get a newer reply.
            Err(MetadataError::Refused(Refusal::LookupTooOld(_))) => {}
            Err(error) => return Err(error),
        }
    }
}

async fn set_state(
    submitter: Submitter<'_>,
    bucket: BucketId,
    state: BucketState,
    deadline: Instant,
) -> Result<BucketLookup, MetadataError> {
    let command = SetBucketState { bucket, state };
    submitter.submit(Route::ROOT, command, deadline).await.map(BucketLookup::from)
}

async fn seal(submitter: Submitter<'_>, closing: BucketLookup, deadline: Instant) -> Result<(), MetadataError> {
    set_seals(submitter, closing, true, deadline).await
}

/// Cancels a deletion. Marks the bucket as active in the root shard, which gives it a new configuration version. Then
/// sends this version to the bucket's shards, so that they accept writes again.
async fn reopen(submitter: Submitter<'_>, bucket: BucketId, deadline: Instant) -> Result<(), MetadataError> {
    let deadline = next_step_deadline(submitter.client(), deadline);
    let open = set_state(submitter, bucket, BucketState::Active, deadline).await?;
    set_seals(submitter, open, false, deadline).await
}

async fn set_seals(
    submitter: Submitter<'_>,
    lookup: BucketLookup,
    sealed: bool,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let BucketLookup { scope, at } = lookup;
    let deadline = next_step_deadline(submitter.client(), deadline);
    let map = submitter.client().shard_map(deadline).await?;
    for shard in map.shards_of(scope.bucket) {
        let command = SealBucket { scope, sealed, known_at: at };
        submitter.submit(Route::Shard(shard.id), command, deadline).await?;
    }
    Ok(())
}

async fn finish(submitter: Submitter<'_>, bucket: BucketId, deadline: Instant) -> Result<(), MetadataError> {
    let command = FinishDeleteBucket { bucket };
    match submitter.submit(Route::ROOT, command, next_step_deadline(submitter.client(), deadline)).await {
        // Another caller has finished the deletion.
        Ok(()) | Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Sender of the commands of a bucket deletion.
#[derive(Clone, Copy)]
pub(crate) enum Submitter<'a> {
    /// A gateway's session: every command takes effect at most once.
    Session(&'a WriterSession),
    /// The leader of the root shard. It has no session, so all its commands must be safe to repeat.
    Internal(&'a MetadataClient),
}

impl Submitter<'_> {
    pub(crate) fn client(&self) -> &MetadataClient {
        match self {
            Self::Session(session) => session.client(),
            Self::Internal(client) => client,
        }
    }

    pub(crate) async fn submit<C: TypedCommand>(
        &self,
        route: Route<'_>,
        command: C,
        deadline: Instant,
    ) -> Result<C::Reply, MetadataError> {
        match self {
            Self::Session(session) => session.submit(route, command, deadline).await,
            Self::Internal(client) => client.submit(route, command, deadline).await,
        }
    }
}
