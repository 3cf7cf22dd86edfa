//! The mark of a bucket whose configuration is copied from another region.

use crate::buckets::Bucket;

/// A bucket has a document of this name while its configuration is a copy. The content has no meaning.
pub const COPY_DOCUMENT: &str = "replication-configured";

/// Returns whether a bucket's configuration is copied from the home region of the bucket's owner.
pub fn is_copy(bucket: &Bucket) -> bool {
    bucket.document(COPY_DOCUMENT).is_some()
}
