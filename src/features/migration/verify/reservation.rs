//! The reservations of a verdict: what the proof could not see, and what changes when the migration ends.

use serde::{Deserialize, Serialize};

use crate::expiry::Expiring;

/// A reservation alone does not prevent the verdict "equal". Its text names no bucket, so that a command can print it
/// once for many buckets.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Reservation {
    /// `hidden-keys`, `hidden-versions`, `named-keys`, `one-listing`, `skipped-keys`, `object-count`,
    /// `open-uploads`, `unread-settings`, `quota`, `lifecycle-expiry`, `large-objects` or `bucket-metadata`.
    pub kind: String,
    pub text: String,
}

impl Reservation {
    pub(crate) const EXPIRY: &str = "lifecycle-expiry";

    pub(crate) fn new(kind: &str, text: impl Into<String>) -> Self {
        Self { kind: kind.to_owned(), text: text.into() }
    }

    pub(crate) fn hidden_keys() -> Self {
        Self::new(
            "hidden-keys",
            "MinIO lists no key such as a/b while the key a exists. Such a key is seen only if a client has read it or \
             you name it: see `cairn migrate keys --help`",
        )
    }

    pub(crate) fn open_uploads() -> Self {
        Self::new(
            "open-uploads",
            "the source has an open multipart upload. If it is completed there after `finish`, its object does not \
             reach Cairn",
        )
    }

    pub(crate) fn bucket_metadata() -> Self {
        Self::new(
            "bucket-metadata",
            "the source's bucket has metadata or keys for temporary URLs, which S3 does not show. They are left out: \
             set them again through Swift or OCI's API",
        )
    }

    pub(crate) fn one_listing() -> Self {
        Self::new("one-listing", "the source has only one usable listing, so a key that this listing skips is not seen")
    }

    pub(crate) fn expiry(expiring: &Expiring) -> Option<Self> {
        let text = || format!("as soon as the migration ends, lifecycle {expiring}");
        (!expiring.is_empty()).then(|| Self::new(Self::EXPIRY, text()))
    }
}
