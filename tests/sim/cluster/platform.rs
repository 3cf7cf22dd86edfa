//! All the ways in which a simulated process differs from a real one, apart from the seams of `cairn_runtime`.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_metadata::SERVICE_NAME;
use cairn_node::{MetadataPort, OpenedDisk, Platform, Sizes};
use cairn_objects::Settings;
use cairn_rpc::{HttpTransport, Router, Security, Transport, serve_http};
use cairn_runtime::Context;
use cairn_tls::Credentials;
use cairn_types::{KIB, MIB, Role};

use super::Machine;
use super::calls::ServiceWithBreakpoints;

#[async_trait]
impl Platform for Machine {
    fn credentials(&self, _: &Context, _: &Path, role: Role) -> anyhow::Result<Credentials> {
        self.installation.credentials(role, &self.name)
    }

    fn has_tls(&self) -> bool {
        false
    }

    fn metadata_transport(&self, context: &Context, security: Security) -> Arc<dyn Transport> {
        Arc::new(HttpTransport::new(context.clone(), security))
    }

    async fn serve_metadata(&self, context: Context, port: MetadataPort) {
        let _shown = self.show_member(port.node);
        let breakpoints = self.installation.breakpoints.clone();
        let service = ServiceWithBreakpoints { service: port.handler, node: self.name.clone(), breakpoints };
        serve_http(context, port.listener, Router::new(port.security).with(SERVICE_NAME, Arc::new(service))).await;
    }

    /// With these sizes, every run fills and deletes some log files, and even short bodies consist of many blobs.
    fn sizes(&self) -> Sizes {
        Sizes {
            data_shards: self.installation.shape.data_shards,
            log_file_bytes: MIB,
            objects: Some(Settings::small_for_tests(4 * KIB, 256 * KIB, self.installation.shape.upload_bytes)),
        }
    }

    fn rebuilds(&self) -> bool {
        self.installation.shape.rebuilds
    }

    fn note_disk(&self, opened: OpenedDisk<'_>) {
        self.note_opened(&opened);
    }

    async fn exit(&self) -> Infallible {
        self.restart_by_supervisor();
        std::future::pending().await
    }
}
