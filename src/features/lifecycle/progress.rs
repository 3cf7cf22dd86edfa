//! The stored place of the walk in one bucket. It names keys and never a shard, because shards may split.

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, VersionCursor};
use cairn_types::record::{record, record_choice};
use cairn_types::s3::StorageClass;
use cairn_types::{Digest128, UnixMillis};

record_choice! {
    /// The next step of a walk. The stages follow each other in this order, and lead back to `Done`.
    pub enum Stage {
        1 => Done,
        2 => Uploads(ListPosition),
        3 => Versions(VersionCursor),
        /// All versions are read, and the inventories lack only their manifests.
        4 => Manifests,
    }
}

record! {
    /// The moves to one class that a walk has found due.
    #[derive(Eq)]
    pub struct DueMoves {
        1 => pub class: StorageClass,
        /// The position from which versions remain to be moved.
        2 => pub from: VersionCursor,
        /// Since when the oldest move is due.
        3 => pub since: UnixMillis,
    }
}

record! {
    /// The running walk of a bucket, or the last one.
    pub struct Progress {
        1 => pub stage: Stage,
        2 => pub began: UnixMillis,
        /// Digest of the lifecycle document with which the walk began. Other rules need another walk.
        3 => pub rules: Digest128,
        /// When the first walk with these rules began. No action counts as due before.
        4 => pub rules_since: UnixMillis,
        /// The last request of an operator before the walk began.
        5 => pub request: u64,
        /// Since when actions have waited for this walk. Absent once it is done.
        6 => pub due_since: Option<UnixMillis>,
        /// The earliest date of an action that this walk has left for a later one.
        7 => pub upcoming: Option<UnixMillis>,
        /// At most one entry for each class.
        8 => pub moves: Vec<DueMoves>,
        /// The state of the inventories. It covers exactly the versions before `stage`.
        9 => pub reports: Bytes,
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{Digest128, DueMoves, Progress, Stage, StorageClass, UnixMillis, VersionCursor};

    #[test]
    fn the_stored_form_of_a_place_never_changes() {
        let from = VersionCursor { raw: "k".into() };
        let progress = Progress {
            stage: Stage::Versions(from.clone()),
            began: UnixMillis(2),
            rules: Digest128(3),
            rules_since: UnixMillis(4),
            request: 5,
            due_since: Some(UnixMillis(6)),
            upcoming: Some(UnixMillis(7)),
            moves: vec![DueMoves { class: StorageClass::Glacier, from, since: UnixMillis(8), ..DueMoves::default() }],
            reports: "r".into(),
            ..Progress::default()
        };
        let golden =
            "0a051a030a016b10021a100000000000000000000000000000000320042805300638074209080612030a016b18084a0172";
        assert_eq!(format!("{:x}", progress.encode()), golden);
        assert_eq!(Progress::decode(progress.encode()), Ok(progress));
    }
}
