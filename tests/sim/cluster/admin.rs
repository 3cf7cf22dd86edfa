//! Sends the requests of `cairn admin` and the health checks to the admin port of a process. The port listens on the
//! loopback address, so a request comes from the machine itself.

use bytes::Bytes;
use cairn_admin_listener::AdminOperation;
use cairn_model::admin::SERVICE;
use cairn_runtime::sim::{SimNodeState, log};
use cairn_runtime::{Context, OnExit};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::payload::PayloadMode;
use cairn_types::UnixMillis;
use http::header::HOST;
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use sha2::{Digest, Sha256};

use super::installation::ADMIN_ADDRESS;
use super::{ACCESS_KEY, Machine, PATIENCE, REGION, SECRET_KEY, SimCluster};

/// The log of a run shows this much of an answer. A piece of a backup is far longer.
const LOGGED_CHARACTERS_MAX: usize = 1_000;

impl SimCluster {
    /// Performs an operation of the admin API at the first gateway. The error is the body of the refusal.
    pub(crate) async fn admin<O: AdminOperation>(&self, operation: &O) -> Result<O::Answer, String> {
        let body = String::from_utf8(operation.body()).expect("JSON is text");
        let request = signed(&O::METHOD, O::PATH, body.clone().into(), self.clock().wall());
        let answer = self.first_gateway.ask(request).await;
        let (Ok(text) | Err(text)) = &answer;
        log(format!("admin at {} {} {body}: {text:.LOGGED_CHARACTERS_MAX$}", self.first_gateway.name, O::PATH));
        Ok(serde_json::from_str(&answer?).expect("the answer has the operation's type"))
    }
}

impl Machine {
    /// Requests a health check such as `/health/ready`. The error is the reason that the process gives.
    pub(crate) async fn check_health(&self, path: &str) -> Result<(), String> {
        let request = Request::get(path).header(HOST, ADMIN_ADDRESS).body(Bytes::new()).expect("a good request");
        self.ask(request).await.map(drop)
    }

    async fn ask(&self, request: Request<Bytes>) -> Result<String, String> {
        if self.host.state() != SimNodeState::Running {
            return Err(format!("{} is down", self.name));
        }
        let exchanged = Context::current().clock.within(PATIENCE, self.host.spawn("admin", exchange(request))).await;
        let answer = exchanged.expect("the admin port answers").map_err(|stopped| stopped.to_string())?;
        answer.map_err(|error| error.to_string())
    }
}

async fn exchange(request: Request<Bytes>) -> anyhow::Result<String> {
    let context = Context::current();
    let stream = context.net.connect(&ADMIN_ADDRESS.parse()?).await?;
    let (mut sender, connection) = handshake(TokioIo::new(stream)).await?;
    context.tasks.spawn("admin client", OnExit::Ignore, connection);
    let (head, body) = sender.send_request(request.map(Full::new)).await?.into_parts();
    let text = String::from_utf8(body.collect().await?.to_bytes().into())?;
    anyhow::ensure!(head.status.is_success(), text);
    Ok(text)
}

fn signed(method: &Method, path: &str, body: Bytes, now: UnixMillis) -> Request<Bytes> {
    let payload = PayloadMode::Signed(Sha256::digest(&body).into());
    let mut request =
        Request::builder().method(method).uri(path).header(HOST, ADMIN_ADDRESS).body(body).expect("a good request");
    let signer = Signer::new(ACCESS_KEY.to_owned(), SecretKey::new(SECRET_KEY.to_owned()), REGION.to_owned());
    let unsigned = UnsignedRequest { method, path, query: None };
    signer.with_service(SERVICE).sign_headers(unsigned, request.headers_mut(), payload, now).expect("it can be signed");
    request
}
