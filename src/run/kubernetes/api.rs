//! Reads and creates objects of the Kubernetes API, with the service account of this pod.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
use cairn_http_client::{Endpoint, Origin, RequestBody, Trust};
use cairn_process::{Answer, exchange};
use http::Request;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use serde_json::Value;

use super::read;

/// The directory with the token, the namespace and the API server's certificate authority.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

pub(super) struct Api {
    url: String,
    endpoint: Endpoint,
}

impl Api {
    pub(super) fn of_this_pod() -> Result<Self> {
        let variable = |name| std::env::var(name).context("this command works only in a pod of Kubernetes");
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let url =
            if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") };
        let invalid = || format!("the address of Kubernetes, {url:?}, is not a valid URL");
        let origin = Origin::of(&url.parse().with_context(invalid)?).with_context(invalid)?;
        let endpoint = Endpoint::new(origin, &Trust::Only(Path::new(SERVICE_ACCOUNT).join("ca.crt")))?;
        Ok(Self { url, endpoint })
    }

    /// Returns the object `name` of a collection such as `nodes`, or `None` if there is no such object.
    pub(super) fn get(&self, collection: &str, name: &str) -> Result<Option<Value>> {
        let answer = self.send("GET", &format!("{collection}/{name}"), b"")?;
        match answer.status {
            200 => Ok(Some(serde_json::from_str(&answer.body).context("the answer of Kubernetes is not JSON")?)),
            404 => Ok(None),
            _ => Err(refusal(&answer)),
        }
    }

    /// Creates an object, unless one with its name exists. Returns whether the object is new.
    pub(super) fn create(&self, collection: &str, object: &Value) -> Result<bool> {
        let answer = self.send("POST", collection, object.to_string().as_bytes())?;
        match answer.status {
            200..=202 => Ok(true),
            409 => Ok(false),
            _ => Err(refusal(&answer)),
        }
    }

    fn send(&self, method: &str, path: &str, body: &[u8]) -> Result<Answer> {
        // Read the token for each request, because Kubernetes replaces it before it expires.
        let request = Request::builder()
            .method(method)
            .uri(format!("/api/v1/{path}"))
            .header(AUTHORIZATION, format!("Bearer {}", account_file("token")?))
            .header(CONTENT_TYPE, "application/json")
            .body(RequestBody::Whole(body.to_vec().into()))?;
        exchange(&self.endpoint, request)
            .map_err(|error| anyhow!("cannot reach Kubernetes at {}: {}", self.url, error.root_cause()))
    }
}

/// Returns the API path of a resource in the namespace of this pod, such as `namespaces/default/secrets`.
pub(super) fn in_own_namespace(resource: &str) -> Result<String> {
    Ok(format!("namespaces/{}/{resource}", account_file("namespace")?))
}

fn account_file(name: &str) -> Result<String> {
    Ok(read(&Path::new(SERVICE_ACCOUNT).join(name))?.trim_end().to_owned())
}

fn refusal(answer: &Answer) -> anyhow::Error {
    let status: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    anyhow!("Kubernetes refuses the request: {}", status["message"].as_str().unwrap_or(&answer.line))
}
