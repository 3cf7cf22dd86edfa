//! Looking up a version to read.

use std::sync::Arc;

use cairn_catalog::query::{Answer, BodyRange, LookupVersion, Query, VersionTarget};
use cairn_metadata::Route;
use cairn_types::ObjectKey;

use super::object_read::ObjectRead;
use crate::bucket_view::BucketView;
use crate::error::LookupError;
use crate::objects::{Objects, unexpected_answer};

/// The version to read, and the position in its body where reading will begin.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    pub key: ObjectKey,
    pub target: VersionTarget,
    /// Where reading will probably begin. The lookup also returns the part of the manifest for this position; reading
    /// elsewhere needs another query. Use [`BodyRange::Nothing`] if only metadata is needed.
    pub body: BodyRange,
}

impl Objects {
    /// Looks up a version. The look-up is linearizable. A delete marker counts as a version.
    pub async fn open(&self, bucket: &BucketView, request: ReadRequest) -> Result<ObjectRead, LookupError> {
        let scope = bucket.key_scope(&request.key);
        let reads_body = !matches!(request.body, BodyRange::Nothing(_));
        let lookup = LookupVersion {
            scope: scope.clone(),
            target: request.target,
            body: request.body,
            ..LookupVersion::default()
        };
        let (route, deadline) = (Route::of_scope(&scope), self.0.catalog_deadline());
        let answered = self.metadata().query_at(route, Query::LookupVersion(lookup), deadline).await?;
        let Answer::Version(found) = answered.answer else { return Err(LookupError::Metadata(unexpected_answer())) };
        // Inline bytes have arrived with the row, so they need no protection from garbage collection.
        let open = if reads_body && found.stretches.iter().any(|stretch| stretch.inline.is_none()) {
            let map = self.metadata().shard_map(deadline).await?;
            let shard = map.shard_for(scope.bucket, scope.key.as_bytes());
            shard.map(|shard| Arc::new(self.session().open_read(shard.id, answered.at)))
        } else {
            None
        };
        Ok(ObjectRead::new(Arc::clone(&self.0), scope, *found, open))
    }
}
