//! The *procedures*: operations that do more than read or change the metadata, such as garbage collection.

use std::sync::Arc;

use cairn_activity::Activity;
use cairn_jobs::{Overview, Runner};
use cairn_metadata::MetadataClient;
use cairn_model::Model;
use cairn_objects::Objects;
use cairn_repair::Collector;
use cairn_runtime::{Context, boxed};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::backup_file::BackupEncoder;

mod activity;
mod backup;
mod backup_place;
mod cluster_key;
mod collect;
mod error;
mod job;
mod metadata_nodes;
mod outlook;
mod verify;

pub use activity::{ReadTrace, ShowActivity, StartTrace};
pub use backup::{CheckRestore, FinishRestore, LostLine, ReadBackup, RestoreReport};
pub use backup_place::{BackupPlaceOwner, ReclaimBackups};
pub use cluster_key::{
    AddClusterKey, AdvanceKeyRotation, BeginKeyRotation, CancelKeyRotation, ClusterKeyLine, ClusterKeyPage,
    ClusterKeyState, EndOldSessions, KeyChanger, ShowClusterKey,
};
pub use collect::CollectNow;
pub use error::ProcedureError;
pub use job::{JobLine, JobList, ListJobs, PauseJob, ResumeJob, RunJob};
pub use metadata_nodes::{AddMetadataNode, MetadataNodes, RemoveMetadataNode};
pub use outlook::{IncompleteBucket, RestoreOutlook, ShowRestoreOutlook, StandingRule};
pub use verify::Verify;

/// The server's side of a procedure. The implementing type holds the parameters. A procedure can take hours, so the
/// log gets a line when it begins. That line has the request's whole body, unless the body has a secret.
pub trait Procedure: DeserializeOwned + Send {
    type Answer: Serialize + DeserializeOwned + Send;

    /// Whether the body must stay out of the log.
    const HAS_SECRET: bool = false;

    fn parse(body: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(body)
    }

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<Self::Answer, ProcedureError>;
}

/// The parts of a process with which procedures work.
pub struct ProcessParts {
    pub activity: Arc<Activity>,
    pub context: Context,
    pub client: MetadataClient,
    pub cluster_key: Arc<dyn KeyChanger>,
    pub collector: Collector,
    pub objects: Objects,
    pub encoder: BackupEncoder,
    pub backups: Arc<dyn BackupPlaceOwner>,
    pub metadata: MetadataPlace,
    pub model: Model,
    pub runner: Runner,
    pub overview: Arc<Overview>,
}

/// The place where the cluster keeps its metadata.
#[derive(Clone)]
pub enum MetadataPlace {
    /// The process is `cairn server`, which creates metadata members on its own disks automatically.
    OwnDisks,
    Nodes(Arc<dyn MetadataNodes>),
}
