//! The handle for all work on tiered versions, and its calls to the shards.

use cairn_catalog::command::{AdvanceTierObject, KeyScope, TierStep, TypedCommand};
use cairn_catalog::query::{LookupTarget, LookupVersion};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{TierObject, VersionRow};
use cairn_metadata::{DeletionPermit, MetadataClient, MetadataError, Route};
use cairn_objects::Objects;
use cairn_runtime::{Context, Instant};
use cairn_types::{BucketId, ConfigVersion, ErrorKind, FormatNumber, HasKind, ObjectKey, ShardId};

use super::error::MoveError;
use super::marks::Marks;
use crate::limits::SHARD_CALL_MAX;
use crate::{TierError, TierStore};

/// Moves versions to tiers and back. Cheap to clone.
#[derive(Clone)]
pub struct Mover {
    pub(super) context: Context,
    pub(super) objects: Objects,
    pub(super) store: TierStore,
}

impl Mover {
    pub fn new(context: Context, objects: Objects, store: TierStore) -> Self {
        Self { context, objects, store }
    }

    pub(super) fn metadata(&self) -> &MetadataClient {
        self.objects.metadata()
    }

    pub(super) fn marks(&self) -> Marks<'_> {
        Marks(self.metadata())
    }

    pub(super) fn deadline(&self) -> Instant {
        self.context.clock.now() + SHARD_CALL_MAX
    }

    pub(super) async fn submit(&self, route: Route<'_>, command: impl TypedCommand) -> Result<(), MoveError> {
        self.objects.session().submit(route, command.into_body(), self.deadline()).await?;
        Ok(())
    }

    pub(super) async fn advance(&self, route: Route<'_>, object: &TierObject, step: TierStep) -> Result<(), MoveError> {
        self.submit(route, AdvanceTierObject { object: object.clone(), step, ..AdvanceTierObject::default() }).await
    }

    pub(super) async fn permit_deletion(&self) -> Result<DeletionPermit, MoveError> {
        Ok(self.metadata().permit_deletion(self.deadline()).await.map_err(TierError::from)?)
    }

    /// Returns whether the metadata comes from a backup, so that no move has begun since. Changes need a permit instead.
    pub(super) async fn is_frozen(&self) -> Result<bool, MoveError> {
        Ok(self.metadata().doubts(self.deadline()).await?.has_unfinished_restore)
    }

    pub(super) async fn has_format(&self, format: FormatNumber) -> Result<bool, MoveError> {
        Ok(self.metadata().format(ShardId::ROOT, self.deadline()).await?.format >= format)
    }

    /// Looks up a version, whatever the configuration of its bucket is.
    pub(super) async fn find(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        target: LookupTarget,
    ) -> Result<Option<VersionRow>, MoveError> {
        let scope = KeyScope { config_version: ConfigVersion(u64::MAX), ..scope_of(bucket, key) };
        let lookup = LookupVersion { scope, target, ..LookupVersion::default() };
        match self.metadata().query(Route::Key(bucket, key.as_bytes()), lookup, self.deadline()).await {
            Ok(found) => Ok(Some(found.version)),
            Err(MetadataError::Refused(Refusal::UnknownBucket)) => Ok(None),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

/// Returns the scope for a command that does not depend on the bucket's configuration.
pub(super) fn scope_of(bucket: BucketId, key: &ObjectKey) -> KeyScope {
    KeyScope { bucket, key: key.clone(), ..KeyScope::default() }
}
