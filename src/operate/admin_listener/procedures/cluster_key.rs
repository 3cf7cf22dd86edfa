//! The server's side of `cairn admin cluster-key`, except for `replace`, which runs without a server.

use async_trait::async_trait;
use cairn_catalog::format::KEY_ROTATION_FORMAT;
use cairn_model::{SingleKey, unfinished_upgrade};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};

/// Changes the cluster key. That needs the files in which the process keeps the key.
#[async_trait]
pub trait KeyChanger: Send + Sync + 'static {
    async fn show(&self) -> Result<ClusterKeyPage, ProcedureError>;

    async fn begin(&self, new_key: Option<SingleKey>) -> Result<ClusterKeyPage, ProcedureError>;

    async fn advance(&self, order: AdvanceKeyRotation) -> Result<ClusterKeyPage, ProcedureError>;

    async fn cancel(&self) -> Result<ClusterKeyPage, ProcedureError>;

    async fn end_sessions(&self) -> Result<ClusterKeyPage, ProcedureError>;

    async fn add(&self, key: SingleKey) -> Result<ClusterKeyPage, ProcedureError>;
}

/// The cluster keys, each named by its id.
#[derive(Serialize, Deserialize)]
pub struct ClusterKeyPage {
    /// The present key, the announced key if there is one, and the earlier keys from newest to oldest.
    pub keys: Vec<ClusterKeyLine>,
    pub is_rotating: bool,
    /// The processes for which the rotation waits, each with the reason.
    pub waiting_for: Vec<String>,
    /// The key files of the answering process. Empty if the key is in a setting.
    pub files: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct ClusterKeyLine {
    pub id: String,
    pub state: ClusterKeyState,
    /// When the next key took its place, in milliseconds since 1970.
    pub retired: Option<u64>,
    /// A restore with the wrong key names this mark of the right one. Absent for a lost key.
    pub backup_mark: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterKeyState {
    /// Encrypts everything new.
    Present,
    /// Becomes the present key once all processes have it.
    Announced,
    /// Only decrypts.
    Earlier,
    /// The cluster cannot decrypt what this key has encrypted.
    Lost,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowClusterKey {}

/// Announces a new key, unless a rotation is under way.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeginKeyRotation {
    /// 64 hexadecimal digits. Without them, the process makes a key and writes it to its key files.
    pub new_key: Option<String>,
}

/// Takes the next steps of a rotation, as far as the processes are ready. It is safe to repeat the request.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceKeyRotation {
    /// Id of the new key.
    pub id: String,
    /// Whether to go on without the gateways and replicators that are stopped.
    #[serde(default)]
    pub skips_stopped: bool,
}

/// Withdraws the announced key.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelKeyRotation {}

/// Ends all sessions that were begun under an earlier cluster key.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndOldSessions {}

/// Stores a key for decrypting, such as a lost key that has turned up.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddClusterKey {
    /// 64 hexadecimal digits.
    pub key: String,
}

impl ClusterKeyPage {
    pub fn id_of(&self, state: ClusterKeyState) -> Option<&str> {
        self.keys.iter().find(|key| key.state == state).map(|key| key.id.as_str())
    }
}

impl Procedure for ShowClusterKey {
    type Answer = ClusterKeyPage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        parts.cluster_key.show().await
    }
}

impl Procedure for BeginKeyRotation {
    type Answer = ClusterKeyPage;
    const HAS_SECRET: bool = true;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        let new_key = self.new_key.as_deref().map(SingleKey::parse).transpose().map_err(ProcedureError::invalid)?;
        require_format(parts).await?;
        parts.cluster_key.begin(new_key).await
    }
}

impl Procedure for AdvanceKeyRotation {
    type Answer = ClusterKeyPage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        parts.cluster_key.advance(self).await
    }
}

impl Procedure for CancelKeyRotation {
    type Answer = ClusterKeyPage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        parts.cluster_key.cancel().await
    }
}

impl Procedure for EndOldSessions {
    type Answer = ClusterKeyPage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        parts.cluster_key.end_sessions().await
    }
}

impl Procedure for AddClusterKey {
    type Answer = ClusterKeyPage;
    const HAS_SECRET: bool = true;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ClusterKeyPage, ProcedureError> {
        let key = SingleKey::parse(&self.key).map_err(ProcedureError::invalid)?;
        require_format(parts).await?;
        parts.cluster_key.add(key).await
    }
}

async fn require_format(parts: &ProcessParts) -> Result<(), ProcedureError> {
    let Some(advice) = unfinished_upgrade(&parts.model, KEY_ROTATION_FORMAT).await? else { return Ok(()) };
    Err(ProcedureError::unfinished_upgrade(format!("a change of the cluster key needs a finished upgrade. {advice}")))
}
