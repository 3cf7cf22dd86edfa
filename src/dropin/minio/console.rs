//! Serves a fixed web page on the port where MinIO has its web console. Cairn has no console, but scripts written for
//! MinIO wait for this port, and people open it in a browser.

use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_admin_listener::AdminPort;
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_tls::{CertificateFiles, HttpsAcceptor};
use http::{HeaderValue, Response, header};

pub(super) struct ConsolePage(Arc<AdminPort>);

impl ConsolePage {
    pub(super) async fn bind(context: &Context, address: SocketAddr, tls: &[CertificateFiles]) -> Result<Self> {
        let tls = HttpsAcceptor::start(context, tls, None).context("--certs-dir")?;
        let listener = context.net.listen(address).await.with_context(|| format!("cannot listen on {address}"))?;
        Ok(Self(Arc::new(AdminPort::for_public_page(context.clock.clone(), listener, tls))))
    }

    /// Answers every request with the page, until the process ends.
    pub(super) fn start(self, context: &Context) {
        let tasks = context.tasks.clone();
        context.tasks.spawn("console page", OnExit::Ignore, async move {
            select(tasks.shutdown_requested(), self.0.serve(&tasks, |_| ready(page()))).await;
        });
    }
}

fn page() -> Response<Bytes> {
    let mut page = Response::new(Bytes::from_static(include_bytes!("console.html")));
    page.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    page
}
