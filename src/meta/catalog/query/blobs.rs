//! Queries about runs, garbage and missing fragments.
//!
//! A run's own row lists its first blobs. A long run lists the rest in further rows, called *overflow pages*. A *label*
//! says where the row of a run is: it consists of bucket id, object key and run id. Every fragment is stored with its
//! run's label.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::{BlobId, Label, LogIndex};

use crate::rows::{BlobPlace, DegradedBlob, FragmentSet, GarbageId, GarbageRow, GroupCount, RunRow};

record! {
    /// Asks for a run and one page of its blobs.
    pub struct RunBlobs {
        /// Label of the run.
        1 => pub label: Label,
        /// 0 for the blobs in the run's row, or the number of an overflow page.
        2 => pub page: u32,
    }
}

record! {
    /// A run and one page of its blobs.
    pub struct RunPage {
        /// The row of the run, without its blobs.
        1 => pub run: RunRow,
        /// Blobs of the requested page.
        2 => pub blobs: Vec<BlobPlace>,
        /// Whether further pages follow.
        3 => pub more: bool,
    }
}

record! {
    /// Identifies the blob of a fragment on a disk.
    #[derive(Eq)]
    pub struct BlobCheck {
        /// The label stored with the fragment.
        1 => pub label: Label,
        /// Blob that the fragment belongs to.
        2 => pub blob: BlobId,
    }
}

record! {
    /// Asks whether fragments can be deleted. The caller must run this query as a linearizable read.
    #[derive(Eq)]
    pub struct CheckBlobs {
        /// At most [`BLOBS_PER_CHECK_MAX`](crate::limits::BLOBS_PER_CHECK_MAX) blobs.
        1 => pub blobs: Vec<BlobCheck>,
    }
}

record_enum! {
    /// Whether the fragments of a blob can be deleted.
    pub enum BlobState {
        /// Keep them: a command might still add the blob to a run.
        1 => Undecided,
        /// Keep them: a version or part uses the blob.
        2 => Referenced,
        /// Keep them for now: the blob's run is garbage. The garbage collector deletes them when it processes the run's
        /// garbage row.
        3 => Garbage,
        /// Delete them: no run references the blob, and none ever will.
        4 => Collectable,
        /// The label belongs to another shard. Ask that shard.
        5 => WrongShard,
    }
}

record! {
    /// Answer to [`CheckBlobs`].
    #[derive(Eq)]
    pub struct CheckedBlobs {
        /// One state per blob, in the order of the query.
        1 => pub states: Vec<BlobState>,
        /// One set per blob, in the order of the query. For a referenced blob, the set holds the fragments recorded as
        /// missing. For any other blob, it is empty.
        2 => pub missing: Vec<FragmentSet>,
    }
}

record! {
    /// Asks for all runs in the shard that are not garbage, page by page.
    #[derive(Eq)]
    pub struct ListRuns {
        /// [`RunsPage::next`] of the previous page; empty for the first page.
        1 => pub after: Bytes,
        /// Maximum number of runs.
        2 => pub max: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedRun {
        1 => pub label: Label,
        /// The blobs in the run's row.
        2 => pub blobs: Vec<BlobPlace>,
        /// Number of overflow pages, which list the remaining blobs. Read them with [`RunBlobs`].
        3 => pub pages: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct RunsPage {
        /// Runs, sorted by bucket id and object key.
        1 => pub runs: Vec<ListedRun>,
        /// Position for the next query; empty after the last page. Even an empty page can be followed by more pages.
        2 => pub next: Bytes,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListGarbage {
        /// Returns rows after this one.
        1 => pub after: GarbageId,
        /// Returns only rows created before this log index; 0 means all rows. The caller passes the index at which the
        /// oldest unfinished read began, because that read might still need data that became garbage later.
        2 => pub before: LogIndex,
        /// Maximum number of rows.
        3 => pub max: u32,
    }
}

record! {
    /// A garbage row, with the blobs of its run.
    pub struct GarbageEntry {
        1 => pub id: GarbageId,
        2 => pub row: GarbageRow,
        /// For a run: the blobs in its row.
        3 => pub blobs: Vec<BlobPlace>,
        /// For a run: number of overflow pages of blobs.
        4 => pub pages: u32,
    }
}

record! {
    pub struct GarbagePage {
        /// Garbage rows, sorted by id.
        1 => pub entries: Vec<GarbageEntry>,
        2 => pub more: bool,
    }
}

record! {
    /// Asks for the number of blobs for each combination of placement group and set of missing fragments.
    #[derive(Eq)]
    pub struct GroupCounts {
        /// [`GroupCountsPage::next`] of the previous page; empty for the first page.
        1 => pub after: Bytes,
        /// Target number of counts per page. A page may have a few more, because a group's counts are never split
        /// across pages.
        2 => pub max: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct GroupCountsPage {
        /// Counts by group and missing fragments. Blobs of garbage runs are not counted.
        1 => pub counts: Vec<GroupCount>,
        /// Position for the next query; empty after the last page.
        2 => pub next: Bytes,
    }
}

record! {
    /// Asks for the blobs that have missing fragments.
    #[derive(Eq)]
    pub struct ListDegraded {
        /// [`DegradedPage::next`] of the previous page; empty for the first page.
        1 => pub after: Bytes,
        /// Maximum number of runs.
        2 => pub max: u32,
    }
}

record! {
    /// A run with blobs that have missing fragments.
    pub struct DegradedEntry {
        /// Label of the run.
        1 => pub label: Label,
        /// Only the blobs that have missing fragments.
        2 => pub blobs: Vec<DegradedBlob>,
    }
}

record! {
    pub struct DegradedPage {
        1 => pub entries: Vec<DegradedEntry>,
        /// Position for the next query; empty after the last page.
        2 => pub next: Bytes,
    }
}
