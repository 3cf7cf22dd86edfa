//! The interface through which a disk reports its lost fragments.

use async_trait::async_trait;
use cairn_types::{BlobId, DiskId, FragmentIndex, Label};

/// A fragment that its disk cannot read back any more.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostFragment {
    pub disk: DiskId,
    pub label: Label,
    pub blob: BlobId,
    pub index: FragmentIndex,
}

/// Answer to the report of a lost fragment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Noted {
    /// The loss is recorded, or the blob is not in use and needs no record.
    Yes,
    /// The loss could not be recorded now: report it again later.
    Later,
}

/// Records lost fragments in the catalog, which counts the blobs that have lost redundancy.
#[async_trait]
pub trait LostFragments: Send + Sync + 'static {
    /// Records one lost fragment. Recording the same fragment again changes nothing.
    async fn note(&self, lost: &LostFragment) -> Noted;
}
