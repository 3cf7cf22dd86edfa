//! The list of automatic backups (`docs/internals/formats/backup.md`), and the decisions that follow from it.

use bytes::Bytes;
use cairn_catalog::rows::ClusterRestore;
use cairn_types::record::record;
use cairn_types::{FormatNumber, NodeId, UnixMillis};

use super::claims::Claim;
use super::limits::{CLOCK_SLACK, INTERVAL, KEPT, LISTED_MAX};

record! {
    pub struct BackupList {
        /// In the order in which the backups began. No clock decides which backups are the last ones.
        1 => pub backups: Vec<ListedBackup>,
        /// The marks that this cluster may have left in owner records. The last used claim is the last one.
        2 => pub claims: Vec<Claim>,
        /// The value of `backup-to` at which this cluster last found another cluster's mark.
        3 => pub contested: String,
    }
}

record! {
    pub struct ListedBackup {
        /// The name of its file in each place.
        1 => pub name: String,
        2 => pub taken: UnixMillis,
        /// The places that may have a partial copy. They are listed before the first byte is written, so that a crash
        /// leaves no unlisted file.
        3 => pub begun: Vec<String>,
        /// 0 if the size is unknown.
        4 => pub bytes: u64,
        /// The value of `backup-to`.
        5 => pub destination: String,
        /// The folders or the bucket with a complete copy, in the form of `backup-to`.
        6 => pub places: Vec<String>,
        /// The mount point above the folder that `backup-to` names; empty for the root file system.
        7 => pub mount_point: String,
        8 => pub key_id: Bytes,
        9 => pub format: FormatNumber,
        /// The gateway or server that wrote the backup.
        10 => pub node: NodeId,
        /// The cluster's last restore or recovery.
        11 => pub restore: Option<ClusterRestore>,
        /// The data directories of that server.
        12 => pub data: Vec<String>,
    }
}

impl ListedBackup {
    pub(super) fn is_complete(&self) -> bool {
        !self.places.is_empty()
    }

    /// Returns whether both backups come from one cluster. A restored cluster, and a server on copied disks, inherit
    /// the list of a cluster that may still run and need its files.
    pub(super) fn has_origin_of(&self, other: &Self) -> bool {
        let shares_disks = self.data == other.data || self.data.iter().any(|path| other.data.contains(path));
        self.restore == other.restore && shares_disks
    }
}

impl BackupList {
    pub(super) fn last(&self) -> Option<&ListedBackup> {
        self.backups.iter().rfind(|backup| backup.is_complete())
    }

    /// Returns the name of the backup that `next` succeeds. A restored or copied cluster begins a series of its own.
    pub(super) fn predecessor_of(&self, next: &ListedBackup) -> Option<&str> {
        let is_beside = |backup: &&ListedBackup| backup.is_complete() && backup.destination == next.destination;
        let last = self.backups.iter().rfind(is_beside)?;
        last.has_origin_of(next).then_some(last.name.as_str())
    }

    /// Returns whether it is time for `next`, which describes a backup that would begin now.
    pub(super) fn is_due(&self, next: &ListedBackup) -> bool {
        self.last().is_none_or(|last| {
            next.taken.since(last.taken) >= INTERVAL
                || last.taken.since(next.taken) > CLOCK_SLACK
                || (&last.destination, &last.key_id, last.format) != (&next.destination, &next.key_id, next.format)
                || !last.has_origin_of(next)
        })
    }

    /// Returns the complete backups that are older than the kept ones.
    pub(super) fn surplus(&self) -> Vec<ListedBackup> {
        self.backups.iter().rev().filter(|backup| backup.is_complete()).skip(KEPT).cloned().collect()
    }

    /// Adds a backup, or replaces the one with its name. A full list forgets the oldest failed backup, or else the
    /// oldest one. The files of that backup stay.
    pub(super) fn put(&mut self, backup: ListedBackup) {
        if let Some(known) = self.backups.iter_mut().find(|known| known.name == backup.name) {
            *known = backup;
            return;
        }
        if self.backups.len() >= LISTED_MAX {
            let oldest = self.backups.iter().position(|known| !known.is_complete()).unwrap_or(0);
            self.backups.remove(oldest);
        }
        self.backups.push(backup);
    }

    /// Like [`Self::put`], but forgets a backup that has no file left.
    pub(super) fn update(&mut self, backup: ListedBackup) {
        match backup.is_complete() || !backup.begun.is_empty() {
            true => self.put(backup),
            false => self.backups.retain(|known| known.name != backup.name),
        }
    }

    /// Returns the mount point on which a node last found a folder.
    pub(super) fn mount_point_of(&self, node: NodeId, folder: &str) -> &str {
        let last = self.backups.iter().rfind(|backup| backup.node == node && backup.destination == folder);
        last.map_or("", |backup| &backup.mount_point)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record as _;

    use super::{BackupList, ClusterRestore, FormatNumber, LISTED_MAX, ListedBackup, NodeId, UnixMillis};

    const HOUR: u64 = 3_600_000;

    fn at(hour: u64) -> ListedBackup {
        let data = vec!["/a".to_owned(), "/b".to_owned()];
        let taken = UnixMillis(hour * HOUR);
        ListedBackup { name: hour.to_string(), taken, places: vec!["/a".to_owned()], data, ..ListedBackup::default() }
    }

    fn failed(hour: u64) -> ListedBackup {
        ListedBackup { places: Vec::new(), ..at(hour) }
    }

    fn list(backups: impl IntoIterator<Item = ListedBackup>) -> BackupList {
        let mut list = BackupList::default();
        backups.into_iter().for_each(|backup| list.put(backup));
        list
    }

    #[test]
    fn a_backup_is_due_a_day_after_the_last_complete_one() {
        assert!(list([]).is_due(&at(1)) && list([failed(1)]).is_due(&at(1)));
        let list = list([at(100), failed(120)]);
        assert_eq!([99, 100, 123, 124].map(|hour| list.is_due(&at(hour))), [false, false, false, true]);
    }

    #[test]
    fn a_clock_that_was_ahead_neither_stops_the_backups_nor_keeps_an_old_one() {
        assert!(list([at(9_000)]).is_due(&at(100)));
        let list = list([at(9_000), at(100), at(124), at(148)]);
        assert!(!list.is_due(&at(150)));
        assert_eq!(list.surplus(), [at(9_000)]);
    }

    #[test]
    fn a_new_key_place_format_or_origin_makes_a_backup_due_at_once() {
        let restore = Some(ClusterRestore { node: NodeId(9), ..ClusterRestore::default() });
        for next in [
            ListedBackup { key_id: "new".into(), ..at(2) },
            ListedBackup { destination: "/new".to_owned(), ..at(2) },
            ListedBackup { format: FormatNumber(4), ..at(2) },
            ListedBackup { restore, ..at(2) },
            ListedBackup { data: vec!["/copy/a".to_owned()], ..at(2) },
        ] {
            assert!(list([at(1)]).is_due(&next), "{next:?}");
        }
        let with_new_disk = ListedBackup { data: vec!["/b".to_owned(), "/c".to_owned()], ..at(2) };
        assert!(!list([at(1)]).is_due(&with_new_disk));
    }

    #[test]
    fn failed_backups_never_push_a_complete_one_out() {
        let list = list([at(1), at(2), at(3)].into_iter().chain((4..200).map(failed)));
        assert_eq!((list.backups.len(), list.surplus().len()), (LISTED_MAX, 0));
        assert_eq!(list.backups[..3], [at(1), at(2), at(3)]);
    }

    #[test]
    fn the_stored_list_never_changes_its_bytes() {
        let backup = ListedBackup {
            name: "n".to_owned(),
            taken: UnixMillis(2),
            begun: vec!["b".to_owned()],
            bytes: 4,
            destination: "d".to_owned(),
            places: vec!["p".to_owned()],
            mount_point: "m".to_owned(),
            key_id: "k".into(),
            format: FormatNumber(9),
            node: NodeId(10),
            restore: Some(ClusterRestore { node: NodeId(11), ..ClusterRestore::default() }),
            data: vec!["x".to_owned()],
            ..ListedBackup::default()
        };
        let list = list([backup]);
        assert_eq!(
            hex::encode(list.encode()),
            "0a210a016e10021a016220042a01643201703a016d42016b4809500a5a02100b620178"
        );
        assert_eq!(BackupList::decode(list.encode()).unwrap(), list);
    }
}
