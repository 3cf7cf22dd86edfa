//! Deletes one key or version, for DeleteObject and DeleteObjects.

use cairn_catalog::command::DeleteConditions;
use cairn_catalog::reply::Deleted;
use cairn_imports::through::IfMissing;
use cairn_objects::{BucketView, DeleteRequest};
use cairn_s3::S3Error;
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::operation::DeleteTarget;
use cairn_types::VersionId;
use cairn_types::s3::VersionSelector;

use super::preconditions::delete_conditions;
use crate::access::{AuthorisedBucket, retry_on_change};
use crate::request::{CallFailure, Exchange};

/// The delete of one key or version.
pub(crate) struct Deletion {
    /// The request without the governance bypass. [`Self::request`] decides about the bypass.
    request: DeleteRequest,
    version_id: Option<VersionId>,
    bypass: GovernanceBypass,
}

impl Deletion {
    pub(crate) fn new(exchange: &Exchange, target: DeleteTarget, bypass: GovernanceBypass) -> Result<Self, S3Error> {
        let request = DeleteRequest {
            key: target.key,
            target: VersionSelector::from(target.version_id.clone()),
            conditions: delete_conditions(target.conditions)?,
            bypass_governance: false,
            owner: exchange.writer(),
        };
        Ok(Self { request, version_id: target.version_id, bypass })
    }

    /// Returns the request to send to the shard, and the view of the bucket for which the request is valid.
    pub(crate) async fn request(&self, bucket: &mut AuthorisedBucket) -> Result<(BucketView, DeleteRequest), S3Error> {
        let bypass_governance = bucket.may_bypass(self.bypass, &self.request.key, self.version_id.clone()).await?;
        Ok((bucket.view(), DeleteRequest { bypass_governance, ..self.request.clone() }))
    }

    /// Returns whether the delete depends on an object that the source of a migration may have. Only [`Self::run`] can
    /// perform such a delete.
    pub(crate) fn needs_source(&self, bucket: &AuthorisedBucket) -> bool {
        bucket.is_migrating() && (self.version_id.is_some() || self.is_conditional())
    }

    fn is_conditional(&self) -> bool {
        self.request.conditions != DeleteConditions::default()
    }

    /// Returns the id that the version has here, if that is another one.
    async fn prepare(&self, bucket: &AuthorisedBucket) -> Result<Option<VersionId>, CallFailure> {
        let DeleteRequest { key, conditions, .. } = &self.request;
        if self.is_conditional() {
            let if_missing = if conditions.etag.is_some() { IfMissing::Fails } else { IfMissing::Proceeds };
            bucket.prepare_change(key, self.version_id.as_ref(), if_missing).await?;
        }
        let Some(id) = &self.version_id else { return Ok(None) };
        bucket.prepare_removal(key, id).await?;
        let renamed = bucket.renamed_copy(key, id).await?;
        if let Some(id) = &renamed {
            bucket.prepare_removal(key, id).await?;
        }
        Ok(renamed)
    }

    /// Deletes the hidden copies of a key whose last listed version, `id`, a client has deleted.
    async fn erase_hidden(
        &self,
        bucket: &mut AuthorisedBucket,
        id: &VersionId,
        removed: bool,
    ) -> Result<(), CallFailure> {
        for hidden in bucket.hidden_remains(&self.request.key, id, removed).await? {
            let (view, request) = self.request(bucket).await?;
            let target = VersionSelector::from(Some(hidden));
            let request = DeleteRequest { target, conditions: DeleteConditions::default(), ..request };
            bucket.objects().delete(&view, request).await?;
        }
        Ok(())
    }

    /// Deletes the key or version with a call of its own.
    pub(crate) async fn run(&self, bucket: &mut AuthorisedBucket) -> Result<Deleted, S3Error> {
        let deleted = retry_on_change!(bucket, async {
            let (view, mut request) = self.request(bucket).await?;
            if self.needs_source(bucket)
                && let Some(renamed) = self.prepare(bucket).await?
            {
                request.target = VersionSelector::from(Some(renamed));
            }
            bucket.objects().delete(&view, request).await.map_err(CallFailure::from)
        })?;
        if let Some(id) = self.version_id.as_ref().filter(|_| bucket.is_migrating()) {
            retry_on_change!(bucket, Box::pin(self.erase_hidden(bucket, id, deleted.version.is_some())))?;
        }
        Ok(deleted)
    }
}
