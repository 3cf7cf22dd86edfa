//! Counts the manifests of large objects that a comparison meets. Two equal manifests do not show that both sides can
//! read the object, because its bytes are in other objects, its segments.

use cairn_catalog::rows::{LargeBody, SegmentPrefix};
use cairn_types::record::record;
use serde::{Deserialize, Serialize};

use crate::limits::SEGMENT_BUCKETS_NAMED_MAX;

record! {
    #[derive(Eq, Serialize, Deserialize)]
    pub struct Manifests without unknown {
        1 => pub count: u64,
        /// The first other buckets that hold segments of dynamic large objects. The row of a static one names none.
        2 => pub segment_buckets: Vec<String>,
    }
}

impl Manifests {
    /// Counts one manifest of the bucket with the name `own_bucket`.
    pub fn of(large: &LargeBody, own_bucket: &str) -> Self {
        let is_elsewhere = |segments: &SegmentPrefix| {
            segments.bucket.as_str() != own_bucket && segments.written_in.as_ref() != Some(&segments.bucket)
        };
        let segment_buckets = match large {
            LargeBody::Dynamic(segments) if is_elsewhere(segments) => vec![segments.bucket.to_string()],
            LargeBody::Dynamic(_) | LargeBody::Static(_) => Vec::new(),
        };
        Self { count: 1, segment_buckets }
    }

    pub fn add(sum: &mut Option<Self>, other: Option<&Self>) {
        let Some(other) = other else { return };
        let sum = sum.get_or_insert_default();
        sum.count = sum.count.saturating_add(other.count);
        sum.segment_buckets.extend_from_slice(&other.segment_buckets);
        sum.segment_buckets.sort();
        sum.segment_buckets.dedup();
        sum.segment_buckets.truncate(SEGMENT_BUCKETS_NAMED_MAX);
    }

    /// Says what the comparison has left open.
    pub fn words(&self) -> String {
        let places = match self.segment_buckets.as_slice() {
            [] => String::new(),
            buckets => format!(". Other buckets with such segments include: {}", buckets.join(", ")),
        };
        format!(
            "for {} large objects, only the manifest was compared. A copy of such an object can be read only together \
             with its unchanged segments{places}",
            self.count
        )
    }
}
