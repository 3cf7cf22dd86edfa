//! Chooses and opens the console's port.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use cairn_config::{Common, ConsoleListen, S3Settings};
use cairn_runtime::Context;
use cairn_runtime::net::Listener;
use cairn_tls::CertificateFiles;

pub(super) struct ConsoleListener {
    /// `None` if the admin port has the console's address, as in the configurations of format 0.
    pub(super) own: Option<Arc<dyn Listener>>,
    pub(super) url: String,
}

impl ConsoleListener {
    /// Returns `None` if the process has no console. Call it after all other ports are open, because they come first.
    pub(super) async fn bind(context: &Context, common: &Common, s3: &S3Settings) -> Result<Option<Self>> {
        let Some(address) = s3.console.listen.address() else { return Ok(None) };
        if overlap(address, common.admin_listen) {
            tracing::info!("the console shares the address and the TLS of admin-listen");
            return Ok(Some(Self { own: None, url: url_of(common.admin_listen, &common.admin_certificates) }));
        }
        let listener = match context.net.listen(address).await {
            Err(error) if matches!(s3.console.listen, ConsoleListen::Default(_)) => {
                tracing::warn!(%error, "there is no console, because {address} is taken: set console-listen");
                return Ok(None);
            }
            bound => bound.with_context(|| format!("console-listen: cannot listen on {address}"))?,
        };
        if s3.console.is_insecure && s3.certificates.is_empty() {
            tracing::warn!(
                "insecure-console is set: people can sign in without TLS, so the network sees their secrets"
            );
        }
        Ok(Some(Self { url: url_of(listener.local_address()?, &s3.certificates), own: Some(listener) }))
    }
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let share_an_address = one.ip() == other.ip() || one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && share_an_address
}

/// Returns a URL that a browser on this machine can open.
fn url_of(address: SocketAddr, certificates: &[CertificateFiles]) -> String {
    let scheme = if certificates.is_empty() { "http" } else { "https" };
    if address.ip().is_unspecified() {
        format!("{scheme}://localhost:{}", address.port())
    } else {
        format!("{scheme}://{address}")
    }
}
