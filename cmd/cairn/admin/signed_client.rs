//! Calls the admin API. Each request is authenticated by an administrator's signature or an operator's certificate.

use std::env;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use cairn_admin_listener::AdminOperation;
use cairn_cluster::Contacts;
use cairn_http_client::RequestBody;
use cairn_model::admin::{AdminFailure, SERVICE};
use cairn_runtime::{Clock, Context};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::payload::PayloadMode;
use clap::ArgMatches;
use http::{HeaderMap, HeaderValue, Method, Request};
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use super::arguments::required;
use super::endpoint::AdminEndpoint;

/// Region used to sign requests. Every admin listener accepts it, regardless of the cluster's real region.
const REGION: &str = "us-east-1";

pub(crate) struct SignedClient {
    endpoint: AdminEndpoint,
    /// Signs requests with the administrator's key pair. `None` if an operator's certificate is used instead.
    signer: Option<Signer>,
    pub(super) clock: Clock,
}

const OLDER_SERVER: &str = "The server may run an earlier release than this command: upgrade the server first";

/// The server does not know the operation. Holds the server's message.
#[derive(Debug)]
pub(crate) struct NoSuchOperation(String);

impl std::fmt::Display for NoSuchOperation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "NoSuchOperation: {}. {OLDER_SERVER}", self.0)
    }
}

impl SignedClient {
    /// Uses the operator's certificate if the command names one, and otherwise the key pair in the environment.
    pub(super) async fn of(matches: &ArgMatches, context: &Context) -> Result<Self> {
        let (url, clock) = (required(matches, "endpoint"), context.clock.clone());
        if matches.contains_id("certificates") {
            let trust = Contacts::of(matches)?.informed_trust(context).await?;
            let endpoint = AdminEndpoint::for_operator(url, &trust.credentials)?;
            return Ok(Self { endpoint, signer: None, clock });
        }
        let GivenPair { access_key, secret_key } = key_from_environment()?;
        let signer = Signer::new(access_key, SecretKey::new(secret_key), REGION.to_owned()).with_service(SERVICE);
        Ok(Self { endpoint: AdminEndpoint::new(url, matches.get_one("ca-file"))?, signer: Some(signer), clock })
    }

    pub(crate) fn call<O: AdminOperation>(&self, operation: &O) -> Result<O::Answer> {
        self.send(&O::METHOD, O::PATH, &operation.body())
    }

    fn send<T: DeserializeOwned>(&self, method: &Method, path: &str, body: &[u8]) -> Result<T> {
        let mut request = Request::builder().method(method).uri(path).body(RequestBody::Whole(body.to_vec().into()))?;
        *request.headers_mut() = self.sign(method, path, body)?;
        let answer = self.endpoint.send(request)?;
        if answer.status == 200 {
            return serde_json::from_str(&answer.body)
                .context("cannot read the answer: does the server run the same version as this command?");
        }
        match serde_json::from_str::<AdminFailure>(&answer.body) {
            Ok(AdminFailure { code, message }) if code == "NoSuchOperation" => bail!(NoSuchOperation(message)),
            Ok(AdminFailure { code, message }) if code == "MalformedRequest" && message.contains("unknown field") => {
                bail!("{code}: {message}. {OLDER_SERVER}")
            }
            Ok(failure) => bail!("{}: {}", failure.code, failure.message),
            Err(_) if answer.body.contains("<Error>") => bail!(
                "{} refuses the request with {}: this is an S3 port, and the command needs Cairn's admin listener",
                self.endpoint.url,
                answer.line
            ),
            Err(_) => {
                bail!("{} refuses the request with {}: {}", self.endpoint.url, answer.line, answer.body.trim_end())
            }
        }
    }

    fn sign(&self, method: &Method, path: &str, body: &[u8]) -> Result<HeaderMap> {
        let Some(signer) = &self.signer else { return Ok(HeaderMap::new()) };
        let mut headers = HeaderMap::new();
        headers.insert("host", self.endpoint.address().to_string().parse()?);
        headers.insert("content-type", HeaderValue::from_static("application/json"));
        let request = UnsignedRequest { method, path, query: None };
        let payload = PayloadMode::Signed(Sha256::digest(body).into());
        signer.sign_headers(request, &mut headers, payload, self.clock.wall()).context("cannot sign the request")?;
        Ok(headers)
    }
}

/// A key pair from the environment or from a file. It does not implement `Debug`, to keep the secret out of logs.
pub(super) struct GivenPair {
    pub(super) access_key: String,
    pub(super) secret_key: String,
}

impl GivenPair {
    /// Reads the access key and the secret key. Returns `None` unless the text has two lines.
    pub(super) fn of_lines(text: &str) -> Option<Self> {
        let lines: Vec<&str> = text.trim().lines().map(str::trim).collect();
        let [access_key, secret_key] = lines[..] else { return None };
        Some(Self { access_key: access_key.to_owned(), secret_key: secret_key.to_owned() })
    }
}

/// Reads the key pair from the `CAIRN_ADMIN_…` variables, falling back to `CAIRN_ROOT_…`.
fn key_from_environment() -> Result<GivenPair> {
    for owner in ["ADMIN", "ROOT"] {
        if let Some(pair) = pair_from_environment(owner)? {
            return Ok(pair);
        }
    }
    bail!(
        "this command needs an administrator's key: run `. DIRECTORY/env.sh` with the first data directory of `cairn \
         server` or the folder of `cairn cluster up`, or set CAIRN_ADMIN_ACCESS_KEY and CAIRN_ADMIN_SECRET_KEY. In a \
         cluster of many processes, --certificates works too"
    )
}

/// Reads `CAIRN_{owner}_ACCESS_KEY` and `CAIRN_{owner}_SECRET_KEY`. Returns `None` if neither is set.
pub(super) fn pair_from_environment(owner: &str) -> Result<Option<GivenPair>> {
    let access = variable(&format!("CAIRN_{owner}_ACCESS_KEY"))?;
    let secret = variable(&format!("CAIRN_{owner}_SECRET_KEY"))?;
    match (access, secret) {
        (Some(access_key), Some(secret_key)) => Ok(Some(GivenPair { access_key, secret_key })),
        (None, None) => Ok(None),
        _ => {
            bail!("CAIRN_{owner}_ACCESS_KEY and CAIRN_{owner}_SECRET_KEY must be set together: one of them is missing")
        }
    }
}

/// Returns the value of the environment variable `name`, or the content of the file whose path is in `{name}_FILE`.
pub(super) fn variable(name: &str) -> Result<Option<String>> {
    let file_name = format!("{name}_FILE");
    match (env::var_os(name), env::var_os(&file_name)) {
        (Some(_), Some(_)) => bail!("{name} and {file_name} are both set: remove one of them"),
        (Some(plain), None) => Ok(Some(plain.to_string_lossy().into_owned())),
        (None, Some(file)) => cairn_text::text_file::read_value(&PathBuf::from(file)).map(Some),
        (None, None) => Ok(None),
    }
}
