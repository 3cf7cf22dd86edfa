//! Reads an object of this cluster on an administrator's order.

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_model::Model;
use cairn_model::buckets::Bucket;
use cairn_objects::{ObjectError, ReadRequest};
use cairn_runtime::boxed;
use cairn_types::ObjectKey;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};

use crate::ProofError;
use crate::settings::owner_number;

pub(crate) type OwnBody = BoxStream<'static, Result<Bytes, ProofError>>;

/// Returns the bytes of a version; `None` if the version is missing, or a delete marker.
#[boxed]
pub(crate) async fn open(
    model: &Model,
    bucket: &Bucket,
    key: ObjectKey,
    target: LookupTarget,
) -> Result<Option<OwnBody>, ProofError> {
    let found = match model.objects().open(&bucket.view(), ReadRequest { key, target, body: BodyRange::From(0) }).await
    {
        Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => return Ok(None),
        found => found?,
    };
    if found.version().is_marker() {
        return Ok(None);
    }
    let size = found.version().facts.size;
    let owner = owner_number(model, bucket).await?;
    let key = model.vault().unlock(found.version().meta.encryption.as_ref(), None, Some(owner)).await?;
    let found = found.unlocked(key).map_err(|error| ProofError(error.to_string()))?;
    Ok(Some(found.stream_even_if_archived(0..size).map_err(|error| ProofError(error.to_string())).boxed()))
}
