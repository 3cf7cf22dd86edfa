//! Tests whether a server and a key can do all that a tier needs.

use std::ops::Range;

use bytes::Bytes;
use cairn_encryption::SEGMENT_BYTES;
use cairn_metadata::OutsidePermit;
use cairn_runtime::boxed;
use cairn_types::TierObjectId;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};

use super::bucket::Server;
use super::owner::TierPermit;
use super::tier::Tier;
use crate::error::TierError;
use crate::limits::{PROBE_AGE_MAX_MILLIS, PROBE_STEP_MAX};

/// Two segments, so that a read can begin in the middle of the object.
const LENGTH: u64 = SEGMENT_BYTES + 1;

/// One test object. Errors are sentences for the operator.
pub struct Probe {
    tier: Tier,
    id: TierObjectId,
    permit: TierPermit,
}

impl Probe {
    pub(super) fn new(permit: OutsidePermit, mut tier: Tier, id: TierObjectId) -> Self {
        // Test objects have their own folder, so that nothing mistakes them for versions.
        tier.folder.insert_str(tier.folder.len() - 1, ".probe");
        Self { tier, id, permit: TierPermit::for_probe(permit) }
    }

    pub fn object_name(&self) -> String {
        self.tier.object_name(self.id)
    }

    /// Returns the region for which the server has accepted signatures.
    pub fn region(&self) -> String {
        self.tier.server().map(Server::region).unwrap_or_default()
    }

    /// Writes the object. Call [`Probe::finish`] after a success.
    #[boxed]
    pub async fn write(&self) -> Result<(), String> {
        // List first. A server may refuse an upload by closing the connection, and its reason is then lost.
        for old in self.step("list", Box::pin(self.tier.list(None))).await? {
            if old.created().0.saturating_add(PROBE_AGE_MAX_MILLIS) < self.id.created().0 {
                self.step("delete from", Box::pin(self.tier.delete(&self.permit, old))).await?;
            }
        }
        let zeros = |range: Range<u64>| stream::iter([Ok(Bytes::from(vec![0; range.count()]))]).boxed();
        self.step("write to", Box::pin(self.tier.upload(&self.permit, self.id, b"", LENGTH, &zeros))).await.map(drop)
    }

    /// Reads the object, deletes it, and checks that it is gone.
    #[boxed]
    pub async fn finish(&self) -> Result<(), String> {
        let read =
            self.step("read from", Box::pin(self.tier.authenticate(self.id, LENGTH, SEGMENT_BYTES..LENGTH))).await;
        let delete = async {
            self.tier.delete(&self.permit, self.id).await?;
            match self.tier.label(self.id).await {
                Err(TierError::Missing { .. }) => Ok(()),
                Err(error) => Err(error),
                Ok(_) => Err(self.tier.unavailable("a deleted object is still there")),
            }
        };
        read.and(self.step("delete from", Box::pin(delete)).await)
    }

    async fn step<T>(&self, verb: &str, work: BoxFuture<'_, Result<T, TierError>>) -> Result<T, String> {
        let row = self.tier.row();
        let reason = match self.tier.parts.context.clock.within(PROBE_STEP_MAX, work).await {
            Ok(Ok(result)) => return Ok(result),
            Ok(Err(TierError::Unavailable { reason, .. })) => reason,
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("{} does not answer", row.endpoint),
        };
        Err(format!("cannot {verb} the bucket '{}': {reason}", row.bucket))
    }
}
