//! Lets the data path read from tiers.

use std::sync::Arc;

use bytes::Bytes;
use cairn_objects::{Objects, TierFailure, TierRange, TierReader};
use cairn_types::HasKind;
use futures::stream::BoxStream;
use futures::{StreamExt, TryFutureExt, TryStreamExt};

use crate::{Purpose, TierRead, TierStore};

/// Makes `objects` read tiered versions from the tiers of `store`.
pub fn read_through(objects: &Objects, store: &TierStore) {
    objects.read_tiers_with(Arc::new(store.clone()));
}

impl TierReader for TierStore {
    fn read(&self, wanted: TierRange) -> BoxStream<'static, Result<Bytes, TierFailure>> {
        let TierRange { object, range, bucket, key, is_background } = wanted;
        let purpose = if is_background { Purpose::Background } else { Purpose::Client };
        let about = format!("{} in the bucket with id {}", key.as_str().escape_debug(), bucket.0);
        let (store, read) = (self.clone(), TierRead { id: object.id, length: object.length, range, about, purpose });
        let opened = async move { store.get(&object.tier).await?.read(read).await };
        opened
            .try_flatten_stream()
            .map_err(|error| TierFailure { kind: error.kind(), message: error.to_string() })
            .boxed()
    }
}
