//! The platform of a real process: certificate files, TLS and gRPC.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use async_trait::async_trait;
use cairn_metadata::SERVICE_NAME;
use cairn_node::{MetadataPort, OpenedDisk, Platform, Sizes};
use cairn_rpc::{GrpcTransport, Router, Security, Transport, serve_grpc};
use cairn_runtime::Context;
use cairn_tls::Credentials;
use cairn_types::Role;

pub struct RealPlatform;

#[async_trait]
impl Platform for RealPlatform {
    /// Reads the files, and reloads them when they change.
    fn credentials(&self, context: &Context, directory: &Path, role: Role) -> Result<Credentials> {
        let credentials = Credentials::read(directory, role)?;
        credentials.follow(context);
        if !self.has_tls() {
            tracing::warn!("this build is only for measuring: connections between processes are not protected");
        }
        Ok(credentials)
    }

    fn has_tls(&self) -> bool {
        !cfg!(feature = "measure-without-tls")
    }

    fn metadata_transport(&self, context: &Context, security: Security) -> Arc<dyn Transport> {
        Arc::new(GrpcTransport::new(context.clone(), security))
    }

    async fn serve_metadata(&self, context: Context, port: MetadataPort) {
        serve_grpc(context, port.listener, Router::new(port.security).with(SERVICE_NAME, port.handler)).await;
    }

    fn sizes(&self) -> Sizes {
        Sizes::default()
    }

    fn rebuilds(&self) -> bool {
        true
    }

    fn note_disk(&self, _: OpenedDisk<'_>) {}

    async fn exit(&self) -> Infallible {
        std::process::exit(1)
    }
}
