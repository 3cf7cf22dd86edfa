//! The few things in which a simulated process differs from a real one, beyond the seams of `cairn_runtime`.
//!
//! TLS and gRPC use the system's randomness and clocks of their own, so a simulation cannot repeat them. `cairn-process`
//! has the real platform, and `tests/sim` has the simulated one.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use async_trait::async_trait;
use cairn_metadata::limits::DATA_SHARDS;
use cairn_metadata::{MetadataNode, NodeSettings};
use cairn_rpc::{Handler, Security, Transport};
use cairn_runtime::Context;
use cairn_runtime::net::Listener;
use cairn_storage::StorageNode;
use cairn_tls::Credentials;
use cairn_types::Role;
use cairn_types::{DiskId, NodeId};

#[async_trait]
pub trait Platform: Send + Sync {
    /// Returns the certificate in `directory`, which must have this role.
    fn credentials(&self, context: &Context, directory: &Path, role: Role) -> Result<Credentials>;

    /// Returns whether the connections between processes have TLS. Without it, every caller has all rights.
    fn has_tls(&self) -> bool;

    /// Returns a new transport for calls to metadata nodes.
    fn metadata_transport(&self, context: &Context, security: Security) -> Arc<dyn Transport>;

    /// Answers the calls of such transports until the tasks of `context` are shut down.
    async fn serve_metadata(&self, context: Context, port: MetadataPort);

    fn sizes(&self) -> Sizes;

    /// Returns whether lost fragments are rebuilt, and outdated blobs re-encoded. Some simulations do without both,
    /// because they would hide a bug that loses fragments.
    fn rebuilds(&self) -> bool;

    /// Learns that the process has opened a disk.
    fn note_disk(&self, opened: OpenedDisk<'_>);

    /// Ends the process at once, with status 1.
    async fn exit(&self) -> Infallible;
}

/// The port of a metadata node.
pub struct MetadataPort {
    pub listener: Arc<dyn Listener>,
    pub security: Security,
    /// Passes calls to `node`.
    pub handler: Arc<dyn Handler>,
    pub node: MetadataNode,
}

pub struct OpenedDisk<'a> {
    pub directory: &'a Path,
    pub disk: DiskId,
    pub node: NodeId,
    /// Lists the disk until it is closed.
    pub storage: &'a Arc<StorageNode>,
}

/// Sizes that no setting changes. A simulation shrinks them, so that little data takes every path.
pub struct Sizes {
    /// Number of shards in a new cluster, besides the root shard.
    pub data_shards: u32,
    /// Length of a file of the Raft log.
    pub log_file_bytes: u64,
    /// If set, replaces the configured sizes of the data path.
    pub objects: Option<cairn_objects::Settings>,
}

impl Default for Sizes {
    fn default() -> Self {
        Self { data_shards: DATA_SHARDS, log_file_bytes: NodeSettings::default().log_file_bytes, objects: None }
    }
}
