//! Automatic backups of the metadata (`docs/operate/backup.md`).
//!
//! # Invariants
//! A file is removed only if the list in the metadata names it. A complete backup is removed only after three later
//! ones are complete. During an unfinished restore, nothing is written or removed. Outside the data directories,
//! nothing is changed in a rehearsal, or after another cluster with this id has used the place.
//!
//! # Crash
//! A backup is listed before its first byte, and its file gets the final name after its last byte. The next pass looks
//! at the places where a copy was begun: it removes a partial file, and counts a file with the final name as a backup.

mod claims;
mod downloads;
mod folder;
mod job;
mod limits;
mod list;
mod owner;
mod place;
mod store;
mod tidy;
mod upgrade;

use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_admin_listener::backup_file::BackupEncoder;
use cairn_catalog::rows::DiskState;
use cairn_config::BackupTo;
use cairn_directories::backups::file_name;
use cairn_jobs::Pass;
use cairn_metadata::{BackupHeader, OutsidePermit};
use cairn_model::Model;
use cairn_runtime::{Clock, Instant, boxed};
use cairn_types::NodeId;
use parking_lot::Mutex;

use self::downloads::Downloads;
use self::folder::{OwnDisk, OwnDisks};
use self::limits::{ANSWER_WAIT_MAX, REPLACE_AFTER};
use self::list::ListedBackup;
use self::place::{Copies, Place};
use self::store::{ListStore, Listed};
use self::tidy::Tenure;
pub use self::upgrade::{UpgradeBackup, order_backup};
use crate::local_disks::LocalDisks;
use crate::register;
use crate::restore_watch::last_restore;

const JOB: &str = "backup";

/// The count by which `cairn cluster upgrade finish` learns that a requested pass has written a backup.
const WRITTEN: &str = "backups written";

/// The automatic backups of a gateway or of `cairn server`.
pub(crate) struct Backups {
    model: Model,
    to: BackupTo,
    node: NodeId,
    /// `None` in a gateway.
    disks: Option<Arc<LocalDisks>>,
    store: ListStore,
    downloads: Downloads,
    started: Instant,
    /// Locked during a pass, and during the backup before an upgrade.
    work: tokio::sync::Mutex<Work>,
    /// The end of the server's last attempt to back up before its upgrade, and the error of that attempt.
    upgrade_attempt: Mutex<Option<(Instant, Option<String>)>>,
}

/// The memory of earlier passes.
#[derive(Default)]
struct Work {
    /// Whether old and partial files were removed since the last backup began.
    is_tidy: bool,
    /// The bytes after which the last backup failed. Without them, each retry would fill a device up to its reserve.
    failed_bytes: u64,
    tenure: Tenure,
}

/// A backup that is about to be written.
struct NextBackup<'a> {
    backup: ListedBackup,
    own: &'a OwnDisks,
    /// The room that a place must have.
    room_bytes: u64,
    permit: Option<&'a OutsidePermit>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    /// A backup is written only if one is due.
    Schedule,
    Request,
}

impl Backups {
    pub(crate) fn new(model: Model, to: BackupTo, node: NodeId, disks: Option<Arc<LocalDisks>>) -> Arc<Self> {
        let store = ListStore::new(model.objects().session().clone());
        let downloads = Downloads::new(model.objects().session().clone());
        let started = model.context().clock.now();
        let work = tokio::sync::Mutex::default();
        Arc::new(Self { model, to, node, disks, store, downloads, started, work, upgrade_attempt: Mutex::default() })
    }

    /// Writes a backup if the occasion calls for one, and removes old files. Returns whether a backup was written.
    #[boxed]
    async fn tend(&self, occasion: Occasion, pass: Option<&Pass>) -> Result<bool> {
        if self.to == BackupTo::Off {
            return Ok(false);
        }
        let mut work = self.work.lock().await;
        let mut listed = self.store.read(self.deadline()).await?;
        // Before its format, the metadata cannot list a backup. So daily backups would never be removed.
        if listed.is_restoring() || (occasion == Occasion::Schedule && !listed.is_stored()) {
            return Ok(false);
        }
        let own = self.own_disks().await?;
        let next = self.describe_next(&listed, &own);
        // Each pass reads the owner record, so that an original soon notices its copy. A silent place is a failure only
        // if a backup is due.
        let permit = self.permit(&listed, &own).await;
        if self.has_named_place() && matches!(permit, Ok(None)) {
            return Ok(false);
        }
        if (!work.is_tidy || work.tenure.has_postponed)
            && let Ok(permit) = &permit
        {
            listed = self.tidy(&next, &own, permit.as_ref(), &mut work.tenure).await?;
            work.is_tidy = true;
        }
        let room_bytes = match occasion {
            // The metadata may have shrunk, so a request goes by no earlier size.
            Occasion::Request => 0,
            _ if !listed.list.is_due(&next) && self.is_last_whole(&listed, &own).await => return Ok(false),
            _ => listed.list.last().map_or(0, |last| last.bytes).max(work.failed_bytes),
        };
        let permit = permit?;
        work.is_tidy = false;
        let to_write = NextBackup { backup: next.clone(), own: &own, room_bytes, permit: permit.as_ref() };
        let written = self.write(&listed, to_write, &mut work, pass).await;
        // The backup may have taken long, so ask again. The next pass repeats a failed attempt to tidy up, and reports
        // its error.
        if let Ok(permit) = self.permit(&listed, &own).await {
            work.is_tidy = self.tidy(&next, &own, permit.as_ref(), &mut work.tenure).await.is_ok();
        }
        written
    }

    /// Returns `false` if another cluster has just used the place.
    #[boxed]
    async fn write(&self, listed: &Listed, next: NextBackup<'_>, work: &mut Work, pass: Option<&Pass>) -> Result<bool> {
        let NextBackup { mut backup, own, room_bytes, permit } = next;
        let places = self.choose_places(listed, &mut backup, own, room_bytes).await?;
        // The backup then has the new mark, so that a restore from the newest backup raises no alarm.
        if let Some(permit) = permit
            && !self.claim_place(listed, own, permit).await?
        {
            return Ok(false);
        }
        let mut listed = self.store.read(self.deadline()).await?;
        let random = self.model.context().entropy.u64() as u32;
        backup.name = file_name(listed.cluster.cluster, backup.taken, listed.list.predecessor_of(&backup), random);
        backup.begun = places.iter().map(|place| place.text.clone()).collect();
        listed.list.put(backup.clone());
        self.store.write(&mut listed).await?;

        let name = backup.name.clone();
        work.tenure.note_backup(&name, &listed, self.clock().now());
        let expected_bytes = listed.list.last().map_or(0, |last| last.bytes).max(work.failed_bytes);
        let mut copies = Copies::new(&places, permit, &name, expected_bytes);
        let copied = self.copy_metadata(&mut copies, pass).await;
        work.failed_bytes = if copied.is_ok() { 0 } else { copies.bytes };
        copied?;

        let mut listed = self.store.read(self.deadline()).await?;
        backup.bytes = copies.bytes;
        backup.places = copies.places();
        backup.begun.retain(|place| !backup.places.contains(place));
        tracing::info!(bytes = backup.bytes, "the metadata is backed up to {name} in {}", backup.places.join(" and "));
        listed.list.put(backup);
        self.store.write(&mut listed).await?;
        if let Some((_, failure)) = &mut *self.upgrade_attempt.lock() {
            *failure = None;
        }
        Ok(true)
    }

    /// Returns places with room for `bytes`, and notes the mount point of a configured folder in `backup`.
    async fn choose_places(
        &self,
        listed: &Listed,
        backup: &mut ListedBackup,
        own: &OwnDisks,
        bytes: u64,
    ) -> Result<Vec<Place>> {
        if self.to == BackupTo::DataDirectories {
            let mut places = Vec::new();
            let mut failure = None;
            for folder in own.choose(bytes).await? {
                match folder.prepare(bytes).await {
                    Ok(_) => places.push(folder.into()),
                    Err(error) => failure = Some(error.context(folder.path.display().to_string())),
                }
            }
            return failure.filter(|_| places.is_empty()).map_or(Ok(places), Err);
        }
        let text = backup.destination.clone();
        let mount_point = listed.list.mount_point_of(self.node, &text);
        let place = Place::open(&text, mount_point, own, self.model.remotes()).await.with_context(|| text.clone())?;
        ensure!(
            place.cluster().await != Some(listed.cluster.cluster),
            "{text} is in this cluster itself, and could not be read without the metadata: name another place in \
             `backup-to`"
        );
        if let Some(folder) = place.folder() {
            backup.mount_point = folder.prepare(bytes).await.context(text)?;
        }
        Ok(vec![place])
    }

    /// Reads from all shards in turn, because a node drops a view that nobody reads for some time.
    async fn copy_metadata(&self, copies: &mut Copies<'_>, pass: Option<&Pass>) -> Result<()> {
        let client = self.model.metadata();
        let key_id = self.model.cluster_key().id();
        let header = BackupHeader { is_server: self.disks.is_some(), ..client.begin_backup(self.deadline()).await? };
        let encoder = BackupEncoder::new(self.model.cluster_key(), self.model.context().entropy.clone());
        let mut bytes = encoder.header(&header);
        let mut sources = header.sources.clone();
        let mut number = 0;
        while !sources.is_empty() {
            let began = self.clock().now();
            for source in std::mem::take(&mut sources) {
                let piece = match client.backup_piece(header.id, source, number, self.deadline()).await {
                    Ok(piece) => piece,
                    Err(error) => bail!("node {} stopped copying shard {}: {error}", source.node.0, source.shard.0),
                };
                bytes.extend(encoder.piece(&piece));
                sources.extend((!piece.is_last).then_some(source));
            }
            if let Some(pass) = pass {
                pass.count("bytes", bytes.len() as u64);
                pass.rest(began).await;
            }
            copies.append(std::mem::take(&mut bytes).into()).await?;
            number += 1;
        }
        // Such a file would need both keys.
        ensure!(self.model.cluster_key().id() == key_id, "the cluster key was rotated during the backup");
        copies.finish().await
    }

    /// Returns `false` if a file of the last backup is gone, for example with its disk.
    async fn is_last_whole(&self, listed: &Listed, own: &OwnDisks) -> bool {
        let Some(last) = listed.list.last() else { return false };
        if self.clock().wall().since(last.taken) < REPLACE_AFTER {
            return true;
        }
        for text in &last.places {
            let Ok(place) = Place::open(text, &last.mount_point, own, self.model.remotes()).await else { continue };
            // The silence of a remote says nothing about its objects.
            if !place.has(&last.name).await.unwrap_or_else(|_| place.folder().is_none()) {
                return false;
            }
        }
        true
    }

    /// Describes a backup that would begin now. The backup gets its name when it is written.
    fn describe_next(&self, listed: &Listed, own: &OwnDisks) -> ListedBackup {
        ListedBackup {
            taken: self.clock().wall(),
            destination: self.to.to_string(),
            key_id: self.model.cluster_key().id(),
            format: listed.format,
            node: self.node,
            restore: last_restore(&listed.cluster),
            data: own.disks.iter().map(|disk| disk.directory.display().to_string()).collect(),
            ..ListedBackup::default()
        }
    }

    async fn own_disks(&self) -> Result<OwnDisks> {
        let Some(local) = &self.disks else { return Ok(OwnDisks::default()) };
        let members = register::members(self.model.metadata(), self.deadline()).await?;
        let mut disks = Vec::new();
        for directory in local.directories() {
            let open = local.open_in(&directory);
            let mut active = members.disks.iter().filter(|disk| disk.row.state == DiskState::Active);
            let row = open.as_ref().and_then(|(claim, _)| active.find(|disk| disk.row.claim == claim));
            let device = row.and_then(|disk| disk.row.device.parse().ok());
            disks.push(OwnDisk { directory: directory.path.clone(), open, device, is_active: row.is_some() });
        }
        Ok(OwnDisks { disks, segment_bytes: local.options.segment_bytes })
    }

    fn clock(&self) -> &Clock {
        &self.model.context().clock
    }

    fn deadline(&self) -> Instant {
        self.clock().now() + ANSWER_WAIT_MAX
    }
}
