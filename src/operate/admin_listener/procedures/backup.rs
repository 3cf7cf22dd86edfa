//! The server's side of `cairn admin metadata backup`, `check-restore` and `finish-restore`.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cairn_catalog::command;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{BackupHeader, BackupSource, Route, ServiceError};
use cairn_repair::{BlobStore, LostObject};
use cairn_runtime::boxed;
use cairn_tiers::{CheckPosition, LostVersion};
use cairn_types::{ErrorKind, HasKind as _, Label, NodeId, ShardId, TierObjectId};
use serde::{Deserialize, Serialize};

use super::verify::position;
use super::{MetadataPlace, Procedure, ProcedureError, ProcessParts};
use crate::limits::{ANSWER_WAIT_MAX, CHECK_STEP_MAX, STORE_ATTEMPTS_MAX, STORE_PAUSE};

/// Asks for the next bytes of a backup file. The request holds all state of the download, so any gateway can answer it.
#[derive(Serialize, Deserialize, Default)]
pub struct ReadBackup {
    /// The id of the backup; `None` begins a new one.
    pub backup: Option<String>,
    /// The index of the piece to read from each shard, starting at 0. A shard is copied in pieces of about 1 MiB.
    pub piece: u64,
    /// The shards that are not fully copied yet, as pairs: the id of the shard, and the id of the node that provides
    /// the copy.
    pub sources: Vec<(u32, u64)>,
}

#[derive(Serialize, Deserialize)]
pub struct BackupBytes {
    pub base64: String,
    /// The request for the following bytes. `None` at the end of the file.
    pub next: Option<ReadBackup>,
}

/// Asks for one step of the check that compares the restored metadata with the fragments on the disks. The fields say
/// where the step begins.
#[derive(Serialize, Deserialize, Default)]
pub struct CheckRestore {
    pub shards_done: usize,
    /// A position on the tiers, or in the first unfinished shard (in base64). The check continues after this position.
    pub after: String,
}

#[derive(Serialize, Deserialize, Default)]
pub struct RestoreReport {
    pub blobs: u64,
    pub moved_fragments: u64,
    pub reencoded_blobs: u64,
    pub disks_down: BTreeSet<u64>,
    pub lost: BTreeSet<LostLine>,
    /// Objects whose data was found, but could not be stored again because of `store_failure`.
    pub not_stored: BTreeSet<LostLine>,
    pub store_failure: Option<String>,
    /// Number of versions that moved to a tier after the backup, and are readable again.
    #[serde(default)]
    pub found_on_tiers: u64,
    /// The tiers that could not be checked completely, each with the reason.
    #[serde(default)]
    pub unchecked_tiers: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<CheckRestore>,
}

/// An object in the lists of a `RestoreReport`.
#[derive(Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
pub struct LostLine {
    pub namespace: String,
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
    pub upload: Option<String>,
    /// The id of the object's run (its list of blobs). It is set only for a renamed object whose current key is
    /// unknown. `key` is then its earlier key. Without this field, two such objects could have equal entries, and
    /// `finish-restore --lose` would count them as one object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
}

/// Finishes a restore. Between the restore and this request, the cluster deletes no fragments.
#[derive(Serialize, Deserialize)]
pub struct FinishRestore {}

#[derive(Serialize, Deserialize)]
pub struct FinishedRestore {
    /// `false` if the cluster was never restored, or if its restore was already finished.
    pub was_under_way: bool,
}

impl Procedure for ReadBackup {
    type Answer = BackupBytes;

    /// Begins a backup, or returns the next piece of each unfinished shard. Each call reads from all these shards,
    /// instead of finishing one shard first. The reason is that a node drops its snapshot of a shard if nobody reads
    /// from it for some time.
    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<BackupBytes, ProcedureError> {
        let Some(backup) = &self.backup else { return begin_backup(parts).await };
        let invalid = |error| ProcedureError::invalid(format!("the id of the backup is not valid: {error}"));
        let id: u64 = backup.parse().map_err(invalid)?;
        let (mut bytes, mut sources) = (Vec::new(), Vec::new());
        for (shard, node) in self.sources {
            let source = BackupSource { shard: ShardId(shard), node: NodeId(node) };
            let piece =
                parts.client.backup_piece(id, source, self.piece, parts.context.clock.now() + ANSWER_WAIT_MAX).await;
            let piece = piece.map_err(|error| piece_failed(error, source))?;
            bytes.extend(parts.encoder.piece(&piece));
            sources.extend((!piece.is_last).then_some((shard, node)));
        }
        if sources.is_empty() && !bytes.is_empty() {
            parts.backups.note_download().await;
        }
        let next = (!sources.is_empty()).then(|| ReadBackup { backup: self.backup, piece: self.piece + 1, sources });
        Ok(BackupBytes { base64: BASE64_STANDARD.encode(bytes), next })
    }
}

fn piece_failed(error: ServiceError, BackupSource { shard, node }: BackupSource) -> ProcedureError {
    // A node calls the request invalid if it has dropped its snapshot, or is at another piece.
    let error = if matches!(error, ServiceError::Invalid) { ProcedureError::conflict(error) } else { error.into() };
    error.context(format!("node {} stopped copying shard {}: back up again", node.0, shard.0))
}

async fn begin_backup(parts: &ProcessParts) -> Result<BackupBytes, ProcedureError> {
    let header = parts.client.begin_backup(parts.context.clock.now() + ANSWER_WAIT_MAX).await?;
    let header = BackupHeader { is_server: matches!(parts.metadata, MetadataPlace::OwnDisks), ..header };
    let sources = header.sources.iter().map(|source| (source.shard.0, source.node.0)).collect();
    let next = Some(ReadBackup { backup: Some(header.id.to_string()), piece: 0, sources });
    Ok(BackupBytes { base64: BASE64_STANDARD.encode(parts.encoder.header(&header)), next })
}

impl Procedure for CheckRestore {
    type Answer = RestoreReport;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<RestoreReport, ProcedureError> {
        // The tiers come first: a version that is found there has no fragments that could count as lost.
        if let Some(from) = self.tier_position()?
            && let Some(report) = check_tiers(parts, from).await?
        {
            return Ok(report);
        }
        let after = if self.after.starts_with(TIER_POSITION) { "" } else { &self.after };
        let from = position(self.shards_done, after)?;
        let step = parts.collector.check_restore(from, parts, parts.context.clock.now() + CHECK_STEP_MAX).await?;
        parts.objects.refresh_placement().await?;
        Ok(RestoreReport {
            blobs: step.blobs,
            moved_fragments: step.moved_fragments,
            reencoded_blobs: step.reencoded_blobs,
            disks_down: step.disks_down.iter().map(|disk| disk.0).collect(),
            lost: step.lost.into_iter().map(line).collect(),
            not_stored: step.not_stored.into_iter().map(line).collect(),
            store_failure: step.store_failure,
            next: step
                .next
                .map(|at| CheckRestore { shards_done: at.shards_done, after: BASE64_STANDARD.encode(at.after) }),
            ..RestoreReport::default()
        })
    }
}

/// Begins a position on the tiers. Such positions travel in `after`, which clients of every release send back.
const TIER_POSITION: &str = "tiers:";

impl CheckRestore {
    /// Returns `None` if the tiers are done.
    fn tier_position(&self) -> Result<Option<CheckPosition>, ProcedureError> {
        let Some(text) = self.after.strip_prefix(TIER_POSITION) else {
            return Ok((self.shards_done == 0 && self.after.is_empty()).then(CheckPosition::default));
        };
        let parsed = text.split_once(':').and_then(|(done, id)| Some((done.parse().ok()?, TierObjectId::parse(id))));
        let (listings_done, after) = parsed.ok_or_else(|| ProcedureError::invalid("the position is not valid"))?;
        Ok(Some(CheckPosition { listings_done, after }))
    }
}

/// Runs one step on the tiers. Returns `None` if no step is left.
async fn check_tiers(parts: &ProcessParts, from: CheckPosition) -> Result<Option<RestoreReport>, ProcedureError> {
    let step = parts.model.tier_mover().check_restore(from).await?;
    let Some(next) = step.next else { return Ok(None) };
    let id = next.after.map(|id| id.to_string()).unwrap_or_default();
    let lost = |LostVersion { namespace, bucket, key, version }| {
        line(LostObject { namespace, bucket, key, version: Some(version), ..LostObject::default() })
    };
    let failure = step.failure.map(|(tier, error)| (tier, format!("{:#}", anyhow::Error::new(error))));
    Ok(Some(RestoreReport {
        found_on_tiers: step.adopted,
        lost: step.lost.into_iter().map(lost).collect(),
        unchecked_tiers: failure.into_iter().collect(),
        next: Some(CheckRestore { shards_done: 0, after: format!("{TIER_POSITION}{}:{id}", next.listings_done) }),
        ..RestoreReport::default()
    }))
}

impl Procedure for FinishRestore {
    type Answer = FinishedRestore;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<FinishedRestore, ProcedureError> {
        let cluster = parts.client.cluster_row(parts.context.clock.now() + ANSWER_WAIT_MAX).await?;
        let was_under_way = cluster.is_some_and(|row| row.unfinished_restore().is_some());
        parts.client.submit(Route::ROOT, command::FinishRestore, parts.context.clock.now() + ANSWER_WAIT_MAX).await?;
        Ok(FinishedRestore { was_under_way })
    }
}

#[async_trait]
impl BlobStore for ProcessParts {
    async fn store_again(&self, label: &Label, old: &BlobPlace, bytes: &[u8]) -> Result<(), String> {
        let mut reason = String::new();
        for _ in 0..STORE_ATTEMPTS_MAX {
            match self.objects.reencode_from(label, old, Some(bytes)).await {
                Ok(_) => return Ok(()),
                // The object was deleted meanwhile.
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
                Err(error) => reason = format!("{:#}", anyhow::Error::new(error)),
            }
            self.context.clock.sleep(STORE_PAUSE).await;
        }
        Err(reason)
    }
}

fn line(lost: LostObject) -> LostLine {
    LostLine {
        namespace: lost.namespace,
        bucket: lost.bucket,
        key: lost.key.as_str().to_owned(),
        version: lost.version.map(|id| id.to_string()),
        upload: lost.upload.map(|id| id.to_string()),
        run: lost.run.map(|run| run.0.to_string()),
    }
}
