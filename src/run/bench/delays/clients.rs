//! Sends single requests to gateways and nodes, and tells an expected refusal from every other failure.

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use cairn_runtime::net::BoxStream;
use cairn_tls::Credentials;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::CertificateDer;

use crate::connection::{BodyHandling, Connection, HttpAnswer};
use crate::limits::{DELAY_TIMEOUT, REQUEST_TIMEOUT};
use crate::pieces::Pieces;
use crate::server_process::ProcessEntry;
use crate::server_use::wait_until;
use crate::signature::{EMPTY_SHA256, Signer, UnsignedRequest};
use crate::target::BenchTarget;

/// A call that every role may make (docs/internals/formats/rpc.md).
const STATUS_CALL: &str = "POST /cairn/v1/storage/status HTTP/1.1\r\nhost: peer\r\ncontent-length: 0\r\n\
                           x-cairn-head: 0\r\nx-cairn-remaining-ms: 60000\r\n\r\n";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Served,
    Refused,
}

/// One connection to the S3 port of a gateway.
pub(super) struct GatewayClient {
    runtime: Runtime,
    connection: Connection,
    signer: Signer,
}

impl GatewayClient {
    pub(super) fn new(target: &BenchTarget) -> Result<Self> {
        Ok(Self { runtime: runtime()?, connection: Connection::new(&target.endpoint), signer: Signer::new(target) })
    }

    /// Returns whether the gateway knows the access key.
    pub(super) fn list_buckets(&mut self) -> Result<Outcome> {
        outcome(&self.send("GET", "/")?, "InvalidAccessKeyId")
    }

    /// Creates a bucket or an empty object. Tries again after status 500 or 503, as S3 clients do.
    pub(super) fn put_until_served(&mut self, path: &str) -> Result<()> {
        wait_until(DELAY_TIMEOUT, || match self.send("PUT", path)?.status {
            200 => Ok(true),
            500 | 503 => Ok(false),
            status => bail!("the server answered with status {status}"),
        })
        .with_context(|| format!("PUT {path} failed"))
    }

    fn send(&mut self, method: &str, path: &str) -> Result<HttpAnswer> {
        let head = self.signer.sign(&UnsignedRequest {
            method,
            path,
            query: "",
            payload: EMPTY_SHA256,
            decoded_length: None,
            body_length: 0,
            extra_headers: "",
        });
        finish(&self.runtime, exchange(&mut self.connection, head.bytes))
    }
}

/// One connection to a storage node, with a client certificate.
pub(super) struct StorageClient {
    runtime: Runtime,
    connection: Connection,
}

impl StorageClient {
    pub(super) fn connect(node: &ProcessEntry, credentials: &Credentials) -> Result<Self> {
        let runtime = runtime()?;
        let stream = finish(&runtime, handshake(node, credentials))?;
        Ok(Self { runtime, connection: Connection::over(Box::new(stream), &node.endpoint()?) })
    }

    /// Returns whether the node accepts the certificate or knows that it is revoked.
    pub(super) fn ask_status(&mut self) -> Result<Outcome> {
        outcome(&finish(&self.runtime, exchange(&mut self.connection, STATUS_CALL.into()))?, "is revoked")
    }
}

/// Returns the certificate that a node presents on a new connection.
pub(super) fn certificate_of(node: &ProcessEntry, credentials: &Credentials) -> Result<CertificateDer<'static>> {
    finish(&runtime()?, async {
        let stream = handshake(node, credentials).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        chain.first().cloned().with_context(|| format!("{} presented no certificate", node.name))
    })
}

async fn handshake(node: &ProcessEntry, credentials: &Credentials) -> Result<TlsStream<BoxStream>> {
    let stream = node.endpoint()?.connect().await.with_context(|| format!("could not connect to {}", node.name))?;
    Ok(TlsConnector::from(credentials.client_config()).connect(node.name.clone().try_into()?, stream).await?)
}

async fn exchange(connection: &mut Connection, head: Bytes) -> Result<HttpAnswer> {
    let mut request = Pieces::default();
    request.push(head);
    connection.exchange(request, BodyHandling::Keep).await
}

/// Accepts a success, or a refusal that gives this reason. Any other answer is an error.
fn outcome(answer: &HttpAnswer, reason: &str) -> Result<Outcome> {
    let body = String::from_utf8_lossy(&answer.body);
    match answer.status {
        200 => Ok(Outcome::Served),
        _ if body.contains(reason) => Ok(Outcome::Refused),
        status => bail!("the server answered with status {status}: {body}"),
    }
}

fn runtime() -> Result<Runtime> {
    Ok(Builder::new_current_thread().enable_all().build()?)
}

fn finish<T>(runtime: &Runtime, request: impl Future<Output = Result<T>>) -> Result<T> {
    // A tokio timer can only be created within a runtime.
    let answered = async { tokio::time::timeout(REQUEST_TIMEOUT, request).await };
    runtime.block_on(answered).context("the server did not answer in time")?
}
