//! Sends admin calls, and encrypts the bodies that hold secrets.

use anyhow::{Context as _, Result};
use cairn_iam::minio::cipher;
use cairn_runtime::Context;
use cairn_s3_client::{Call, DOCUMENT_BYTES_MAX};
use http::{HeaderMap, HeaderValue, Method, header};
use serde_json::Value;

use super::{Remote, report};

/// Begins a call. It claims to come from `madmin-go`, MinIO's library for administration. Otherwise Cairn reads its
/// path as the name of an object in the bucket `minio`.
pub(super) fn call(method: Method, name: &str) -> Call {
    let agent = HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static("cairn-mc (like madmin-go)"))]);
    Call::new(method, &format!("minio/admin/v3/{name}")).headers(agent)
}

impl Remote {
    /// Returns the answer, which is `Null` if it has no body. A body that is not JSON is encrypted.
    pub(super) async fn ask(&self, call: Call) -> Result<Value> {
        let body = self.client.send(call).await?.body_mut().read_to_end(DOCUMENT_BYTES_MAX).await?;
        if body.is_empty() {
            return Ok(Value::Null);
        }
        let decrypted = || serde_json::from_slice(&cipher::decrypt(self.client.secret_key(), &body)?).ok();
        serde_json::from_slice(&body).ok().or_else(decrypted).context("the server's answer is unexpected")
    }

    pub(super) async fn ask_in_secret(&self, call: Call, body: &Value) -> Result<Value> {
        self.ask(call.body(cipher::encrypt(
            self.client.secret_key(),
            &Context::current().entropy,
            body.to_string().as_bytes(),
        )))
        .await
    }
}

/// Returns a text, or a list of texts with commas between them.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Array(all) => all.iter().map(text).collect::<Vec<_>>().join(","),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

/// Prints `fields` as JSON, or else one line for each pair of a title and the name of a field.
pub(super) fn show(lines: &[(&str, &str)], fields: Value) -> Result<()> {
    anyhow::ensure!(fields.is_object(), "the server's answer is unexpected");
    if report::is_json() {
        return report::silent_success(fields);
    }
    lines.iter().try_for_each(|(title, field)| report::line(format_args!("{title}: {}", text(&fields[field]))))
}
