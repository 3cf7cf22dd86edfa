//! The file `cluster.json`, which lists the processes of a cluster on this machine.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::Contacts;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub(crate) struct ClusterFile {
    pub region: String,
    /// URLs at which S3 is served.
    pub endpoints: Vec<String>,
    pub root_credentials_file: PathBuf,
    /// The directory to pass as `--certificates`. Empty in a cluster of format 0.
    #[serde(default)]
    pub operator_certificates: PathBuf,
    pub processes: Vec<ProcessEntry>,
    /// True until the cluster is fully initialised. Stays true if initialisation crashes.
    #[serde(default)]
    pub is_unfinished: bool,
    /// True after a conversion from format 0, until all metadata nodes are part of the cluster again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_empty_metadata_nodes: bool,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub(crate) struct ProcessEntry {
    /// Role and number, such as `storage-1`.
    pub name: String,
    pub role: String,
    /// The main address of the process. For a gateway, this is its S3 address, and for a replicator its admin address.
    /// For other roles, it is the address for requests from other nodes.
    pub address: String,
    pub admin_address: String,
    /// Only a gateway has one, unless its configuration sets `console-listen`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub console_address: Option<String>,
    pub pid: Option<u32>,
    /// Start time of the process in ticks since boot. The system may give the same process id to another process later;
    /// the start time tells the two processes apart.
    pub started: Option<u64>,
    pub data: Vec<PathBuf>,
    pub config: PathBuf,
    pub log: PathBuf,
}

/// Identifies one process, even if the system reuses its process id.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ProcessId {
    pub pid: u32,
    /// In ticks since boot.
    pub started: u64,
}

impl ProcessEntry {
    /// Returns the most recent process of this entry. The process might have ended.
    pub(crate) fn process(&self) -> Option<ProcessId> {
        Some(ProcessId { pid: self.pid?, started: self.started? })
    }

    pub(crate) fn set_process(&mut self, process: Option<ProcessId>) {
        self.pid = process.map(|process| process.pid);
        self.started = process.map(|process| process.started);
    }
}

impl ClusterFile {
    pub(crate) fn path(directory: &Path) -> PathBuf {
        directory.join("cluster.json")
    }

    /// Reads the file; `None` if there is none.
    pub(crate) fn read(directory: &Path) -> Result<Option<Self>> {
        let path = Self::path(directory);
        match std::fs::read(&path) {
            Ok(bytes) => {
                Ok(Some(serde_json::from_slice(&bytes).with_context(|| format!("cannot read {}", path.display()))?))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Writes a new file and renames it into place, so that readers never see a partly written file.
    pub(crate) fn write(&self, directory: &Path) -> Result<()> {
        let (path, new) = (Self::path(directory), directory.join("cluster.json.new"));
        let bytes = serde_json::to_vec_pretty(self).expect("strings and numbers always serialise");
        std::fs::write(&new, bytes).with_context(|| format!("cannot write {}", new.display()))?;
        std::fs::rename(&new, &path).with_context(|| format!("cannot write {}", path.display()))
    }

    pub(crate) fn contacts(&self) -> Contacts {
        Contacts { metadata: self.addresses("metadata"), certificates: self.operator_certificates.clone() }
    }

    /// Returns the port that was chosen first when the cluster was made.
    pub(crate) fn first_port(&self) -> Option<u16> {
        let address: SocketAddr = self.processes.first()?.admin_address.parse().ok()?;
        Some(address.port())
    }

    pub(crate) fn addresses(&self, role: &str) -> Vec<String> {
        self.processes.iter().filter(|process| process.role == role).map(|process| process.address.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::ClusterFile;

    #[test]
    fn a_written_file_reads_back_and_a_missing_file_is_none() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        assert_eq!(ClusterFile::read(directory.path()).expect("a missing file is fine"), None);
        let file = ClusterFile {
            region: "eu-1".into(),
            endpoints: vec!["http://127.0.0.1:1".into()],
            root_credentials_file: directory.path().join("root-credentials"),
            operator_certificates: directory.path().join("operator"),
            processes: Vec::new(),
            is_unfinished: true,
            has_empty_metadata_nodes: false,
        };
        file.write(directory.path()).expect("written");
        assert_eq!(ClusterFile::read(directory.path()).expect("read"), Some(file));
    }
}
