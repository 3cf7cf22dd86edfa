//! Turns a login at `rclone serve` into the configuration of an S3 backend with the user's own keys. So rclone holds no
//! key of its own, and the gateway decides every access.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cairn_http_client::Endpoint;
use cairn_runtime::Context;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Call, Keys, S3Client};

/// rclone waits for the program without a limit, and starts one for each attempt to log in.
const CHECK_TIME_MAX: Duration = Duration::from_secs(10);

/// The JSON that rclone sends. It has `public_key` instead of `pass` if the client offers an SSH key.
#[derive(Deserialize)]
struct Input {
    user: String,
    pass: Option<String>,
}

pub struct Login {
    keys: Keys,
    /// The user's top folder: empty for all buckets, or else a path with a slash at the end. Without the slash, rclone
    /// would look for an object of that name.
    root: String,
}

impl Login {
    /// Reads rclone's input. The user is `ACCESS_KEY`, `ACCESS_KEY/BUCKET` or `ACCESS_KEY/BUCKET/FOLDER`.
    pub fn parse(input: &str) -> Result<Self> {
        // rclone logs the error, and the text of serde's error can quote the password.
        let input: Option<Input> = serde_json::from_str(input).ok();
        let Input { user, pass } = input.context(r#"the input must be JSON: {"user": "KEY", "pass": "SECRET"}"#)?;
        let secret_key = pass.filter(|pass| !pass.is_empty()).context("log in with the secret key as the password")?;
        let (access_key, path) = user.split_once('/').unwrap_or((user.as_str(), ""));
        let root = if path.is_empty() || path.ends_with('/') { path.to_owned() } else { format!("{path}/") };
        ensure!(
            !access_key.is_empty() && root.split_terminator('/').all(|name| !matches!(name, "" | "." | "..")),
            "the user must be ACCESS_KEY, ACCESS_KEY/BUCKET or ACCESS_KEY/BUCKET/FOLDER"
        );
        Ok(Self { keys: Keys { access_key: access_key.to_owned(), secret_key }, root })
    }

    /// Verifies the keys at `endpoint`, whose URL is `url`. Returns the backend's configuration, with the secret key.
    ///
    /// rclone remembers the first password that is accepted for a user. So without the check, a wrong password would
    /// lock the right one out.
    pub async fn backend(self, context: &Context, endpoint: Endpoint, url: &str) -> Result<Value> {
        let access_key = self.keys.access_key.clone();
        let client = S3Client::new(context, endpoint, Some(self.keys));
        let checked = context.clock.within(CHECK_TIME_MAX, verify_keys(&client)).await;
        checked.ok().with_context(|| format!("{url} does not answer"))?.context("the login is not accepted")?;
        Ok(json!({
            "type": "s3",
            "_root": self.root,
            "provider": "Other",
            "endpoint": url,
            // Every cluster accepts this region besides its own.
            "region": "us-east-1",
            "access_key_id": access_key,
            "secret_access_key": client.secret_key(),
            // rclone checks a bucket by creating it, which needs another right and resets the bucket's ACL.
            "no_check_bucket": "true",
            // Keeps empty folders.
            "directory_markers": "true",
            // XML cannot hold every key.
            "list_url_encode": "true",
        }))
    }
}

/// Calls GetCallerIdentity, which succeeds for every valid key, whatever its policies say.
async fn verify_keys(client: &S3Client) -> Result<()> {
    let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"))]);
    let call = Call::new(Method::POST, "").headers(headers).body("Action=GetCallerIdentity&Version=2011-06-15");
    let answer = client.text(Call { service: "sts", ..call }).await?;
    ensure!(answer.contains("<GetCallerIdentityResult"), "the endpoint is not an S3 port of Cairn");
    Ok(())
}
