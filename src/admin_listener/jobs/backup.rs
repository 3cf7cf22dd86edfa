//! The server's side of `cairn admin metadata backup`, `check-restore` and `finish-restore`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use async_trait::async_trait;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use crate::Job;
use crate::backup_file::BackupEncoder;
use cairn_catalog::command;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{BackupHeader, BackupSource, MetadataClient, Route};
use cairn_model::admin::AdminOperation;
use cairn_objects::Objects;
use cairn_repair::{BlobStore, CheckPosition, Collector, LostObject};
use cairn_runtime::Clock;
use cairn_types::{ErrorKind, HasKind as _, Label, NodeId, ShardId};
use serde::{Deserialize, Serialize};

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(60);

/// Longest time for one step of `check-restore`: a little less than the time for which `cairn admin` waits for an
/// answer.
const CHECK_STEP_MAX: Duration = Duration::from_secs(3_500);

/// Maximum number of attempts to store a blob that `check-restore` has encoded again. An attempt succeeds only if all
/// fragments are stored, so it can fail because of one slow disk.
const STORE_ATTEMPTS_MAX: u32 = 5;
const STORE_PAUSE: Duration = Duration::from_secs(1);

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
    /// A position in the first unfinished shard, in base64. The check continues after this position.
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

impl AdminOperation for ReadBackup {
    const PATH: &'static str = "metadata/backup";
    type Answer = BackupBytes;
}

impl AdminOperation for CheckRestore {
    const PATH: &'static str = "metadata/check-restore";
    type Answer = RestoreReport;
}

impl AdminOperation for FinishRestore {
    const PATH: &'static str = "metadata/finish-restore";
    type Answer = FinishedRestore;
}

pub struct BackupJobs {
    pub clock: Clock,
    pub client: MetadataClient,
    pub collector: Collector,
    pub objects: Objects,
    pub encoder: BackupEncoder,
    pub is_server: bool,
}

impl BackupJobs {
    pub fn by_path(self) -> [(&'static str, Job); 3] {
        let jobs = Arc::new(self);
        [jobs.job(Self::read_backup), jobs.job(Self::check_restore), jobs.job(Self::finish_restore)]
    }

    fn job<O, F>(self: &Arc<Self>, perform: fn(Arc<Self>, O) -> F) -> (&'static str, Job)
    where
        O: AdminOperation + 'static,
        F: Future<Output = Result<O::Answer>> + Send + 'static,
    {
        let jobs = Arc::clone(self);
        let job: Job = Arc::new(move |body| {
            let work = serde_json::from_slice(&body).map(|request| perform(Arc::clone(&jobs), request));
            Box::pin(async move { Ok(serde_json::to_value(work.context("the request is not valid")?.await?)?) })
        });
        (O::PATH, job)
    }

    /// Begins a backup, or returns the next piece of each unfinished shard. Each call reads from all these shards,
    /// instead of finishing one shard first. The reason is that a node drops its snapshot of a shard if nobody reads
    /// from it for some time.
    async fn read_backup(self: Arc<Self>, request: ReadBackup) -> Result<BackupBytes> {
        let Some(backup) = &request.backup else { return self.begin_backup().await };
        let id = backup.parse().context("the id of the backup is not valid")?;
        let (mut bytes, mut sources) = (Vec::new(), Vec::new());
        for (shard, node) in request.sources {
            let source = BackupSource { shard: ShardId(shard), node: NodeId(node) };
            let piece = self.client.backup_piece(id, source, request.piece, self.clock.now() + ANSWER_WAIT_MAX).await;
            let piece = piece.with_context(|| format!("node {node} stopped copying shard {shard}: back up again"))?;
            bytes.extend(self.encoder.piece(&piece));
            sources.extend((!piece.is_last).then_some((shard, node)));
        }
        let next =
            (!sources.is_empty()).then(|| ReadBackup { backup: request.backup, piece: request.piece + 1, sources });
        Ok(BackupBytes { base64: BASE64_STANDARD.encode(bytes), next })
    }

    async fn begin_backup(&self) -> Result<BackupBytes> {
        let header = self.client.begin_backup(self.clock.now() + ANSWER_WAIT_MAX).await?;
        let header = BackupHeader { is_server: self.is_server, ..header };
        let sources = header.sources.iter().map(|source| (source.shard.0, source.node.0)).collect();
        let next = Some(ReadBackup { backup: Some(header.id.to_string()), piece: 0, sources });
        Ok(BackupBytes { base64: BASE64_STANDARD.encode(self.encoder.header(&header)), next })
    }

    async fn check_restore(self: Arc<Self>, request: CheckRestore) -> Result<RestoreReport> {
        let from =
            CheckPosition { shards_done: request.shards_done, after: BASE64_STANDARD.decode(request.after)?.into() };
        let step = self.collector.check_restore(from, self.as_ref(), self.clock.now() + CHECK_STEP_MAX).await?;
        self.objects.refresh_placement().await?;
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
        })
    }

    async fn finish_restore(self: Arc<Self>, _: FinishRestore) -> Result<FinishedRestore> {
        let cluster = self.client.cluster_row(self.clock.now() + ANSWER_WAIT_MAX).await?;
        let was_under_way = cluster.is_some_and(|row| row.unfinished_restore().is_some());
        self.client.submit(Route::ROOT, command::FinishRestore, self.clock.now() + ANSWER_WAIT_MAX).await?;
        Ok(FinishedRestore { was_under_way })
    }
}

#[async_trait]
impl BlobStore for BackupJobs {
    async fn store_again(&self, label: &Label, old: &BlobPlace, bytes: &[u8]) -> Result<(), String> {
        let mut reason = String::new();
        for _ in 0..STORE_ATTEMPTS_MAX {
            match self.objects.reencode_from(label, old, Some(bytes)).await {
                Ok(_) => return Ok(()),
                // The object was deleted meanwhile.
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
                Err(error) => reason = format!("{:#}", anyhow::Error::new(error)),
            }
            self.clock.sleep(STORE_PAUSE).await;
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
