//! The keys with which calls to one server are signed: a stored pair, or those in a file that another program renews.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use cairn_runtime::{Clock, Instant, files};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use cairn_text::text_file;
use serde_json::Value;
use tokio::sync::Mutex;

use crate::limits::{CREDENTIAL_BYTES_MAX, CREDENTIALS_AGE_MAX, CREDENTIALS_READ_WAIT_MAX};

pub(crate) struct Keys {
    pub(crate) access_key: String,
    pub(crate) secret: SecretKey,
    session_token: Option<String>,
}

pub(crate) enum Credentials {
    Stored(Arc<Keys>),
    File { path: PathBuf, last: Mutex<Option<Reading>> },
}

pub(crate) struct Reading {
    keys: Arc<Keys>,
    tried: Instant,
    has_failed: bool,
}

impl Keys {
    pub(crate) fn pair(access_key: &str, secret: &str) -> Self {
        Self { access_key: access_key.to_owned(), secret: SecretKey::new(secret.to_owned()), session_token: None }
    }

    pub(crate) fn signer(&self, region: &str) -> Signer {
        let secret = SecretKey::new(self.secret.expose().to_owned());
        let signer = Signer::new(self.access_key.clone(), secret, region.to_owned());
        match &self.session_token {
            Some(token) => signer.with_session_token(token.clone()),
            None => signer,
        }
    }

    /// Reads JSON as STS and `aws configure export-credentials` print it, AWS's file `credentials`, or lines of
    /// variables. The errors repeat nothing of the text.
    fn parse(text: &str) -> Result<Self, &'static str> {
        let values = if text.trim_start().starts_with('{') { values_of_json(text)? } else { values_of_lines(text)? };
        let value = |names: &[&str]| names.iter().find_map(|name| values.get(*name)).filter(|text| !text.is_empty());
        let access_key = value(&["accesskeyid", "accesskey"]).ok_or("it has no AccessKeyId or aws_access_key_id")?;
        let secret =
            value(&["secretaccesskey", "secretkey"]).ok_or("it has no SecretAccessKey or aws_secret_access_key")?;
        let token = value(&["sessiontoken", "securitytoken", "token"]);
        let is_line = |text: &String| text.len() <= CREDENTIAL_BYTES_MAX && !text.contains(char::is_control);
        if ![access_key, secret].into_iter().chain(token).all(is_line) {
            return Err("a key or the token is too long, or has a control character");
        }
        Ok(Self { session_token: token.cloned(), ..Self::pair(access_key, secret) })
    }

    fn equals(&self, other: &Self) -> bool {
        self.access_key == other.access_key
            && self.secret.expose() == other.secret.expose()
            && self.session_token == other.session_token
    }
}

impl Credentials {
    /// Returns the same `Arc` as long as the keys stay the same. If the file can no longer be read, returns its last
    /// keys: its writer may be in the middle of replacing it, and the server knows whether they still hold.
    pub(crate) async fn current(&self, clock: &Clock) -> Result<Arc<Keys>, String> {
        let (path, last) = match self {
            Self::Stored(keys) => return Ok(Arc::clone(keys)),
            Self::File { path, last } => (path, last),
        };
        // Other calls wait for the reading, because the last keys may have expired during a quiet hour.
        let mut last = last.lock().await;
        if let Some(last) = last.as_ref().filter(|last| clock.now() < last.tried + CREDENTIALS_AGE_MAX) {
            return Ok(Arc::clone(&last.keys));
        }
        let read = read(clock, path.clone()).await;
        let (keys, has_failed) = match (read, last.as_ref()) {
            (Ok(new), Some(old)) if new.equals(&old.keys) => (Arc::clone(&old.keys), false),
            (Ok(new), _) => (Arc::new(new), false),
            (Err(reason), Some(old)) => {
                if !old.has_failed {
                    tracing::warn!(reason, "the last credentials stay in use");
                }
                (Arc::clone(&old.keys), true)
            }
            (Err(reason), None) => return Err(reason),
        };
        *last = Some(Reading { keys: Arc::clone(&keys), tried: clock.now(), has_failed });
        Ok(keys)
    }
}

async fn read(clock: &Clock, path: PathBuf) -> Result<Keys, String> {
    let unusable = format!("the credentials file {} cannot be used", path.display());
    let reading =
        files::blocking(async move { text_file::read(&path).map_err(|error| error.root_cause().to_string()) });
    let text = match clock.within(CREDENTIALS_READ_WAIT_MAX, reading).await {
        Ok(text) => text.map_err(|error| error.to_string()).flatten(),
        Err(_) => Err("reading it takes too long".to_owned()),
    };
    text.and_then(|text| Ok(Keys::parse(&text)?)).map_err(|reason| format!("{unusable}: {reason}"))
}

type Values = BTreeMap<String, String>;

fn values_of_json(text: &str) -> Result<Values, &'static str> {
    let document: Value = serde_json::from_str(text).map_err(|_| "it is not valid JSON")?;
    let fields = document.get("Credentials").unwrap_or(&document).as_object().into_iter().flatten();
    Ok(fields.filter_map(|(name, value)| Some((plain_name(name), value.as_str()?.to_owned()))).collect())
}

/// Returns the values of the profile `default`, or of the only profile.
fn values_of_lines(text: &str) -> Result<Values, &'static str> {
    let mut profiles = BTreeMap::<&str, Values>::new();
    let mut profile = "default";
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            profile = name.trim();
        } else if let Some((name, value)) = line.trim_start_matches("export ").split_once('=') {
            let value = value.trim().trim_matches(['"', '\'']);
            profiles.entry(profile).or_default().insert(plain_name(name.trim()), value.to_owned());
        }
    }
    match profiles.remove("default") {
        Some(values) => Ok(values),
        None if profiles.len() > 1 => Err("it has several profiles, and none is called default"),
        None => Ok(profiles.into_values().next().unwrap_or_default()),
    }
}

/// Gives `AccessKeyId` and `AWS_ACCESS_KEY_ID` the same spelling.
fn plain_name(name: &str) -> String {
    name.to_ascii_lowercase().trim_start_matches("aws_").replace('_', "")
}

#[cfg(test)]
mod tests {
    use super::Keys;

    #[test]
    fn the_files_that_the_tools_of_aws_write_are_read() {
        let expected = Keys { session_token: Some("to/ken==".to_owned()), ..Keys::pair("ASIA1", "se+cret") };
        for text in [
            r#"{"Version": 1, "AccessKeyId": "ASIA1", "SecretAccessKey": "se+cret", "SessionToken": "to/ken=="}"#,
            r#"{"Credentials": {"AccessKeyId": "ASIA1", "SecretAccessKey": "se+cret", "SessionToken": "to/ken=="}}"#,
            r#"{"Code": "Success", "AccessKeyId": "ASIA1", "SecretAccessKey": "se+cret", "Token": "to/ken=="}"#,
            "[other]\naws_access_key_id = B\n[default]\n# aws_access_key_id = C\naws_access_key_id = ASIA1\n\
             aws_secret_access_key = se+cret\naws_session_token = to/ken==\n",
            "[only]\naws_access_key_id=ASIA1\naws_secret_access_key=se+cret\naws_session_token=to/ken==",
            "export AWS_ACCESS_KEY_ID=ASIA1\nexport AWS_SECRET_ACCESS_KEY='se+cret'\nAWS_SESSION_TOKEN=\"to/ken==\"",
        ] {
            assert!(Keys::parse(text).unwrap().equals(&expected), "{text}");
        }
    }

    #[test]
    fn a_file_without_a_clear_pair_is_refused() {
        for text in [
            "",
            "ASIA1\nsecret\n",
            r#"{"AccessKeyId": "ASIA1", "SecretAcc"#,
            r#"{"AccessKeyId": "ASIA1", "SecretAccessKey": ""}"#,
            r#"{"AccessKeyId": "ASIA1", "SecretAccessKey": "s", "SessionToken": "a\nb"}"#,
            "[a]\naws_access_key_id=A\naws_secret_access_key=s\n[b]\naws_access_key_id=B\naws_secret_access_key=s",
        ] {
            assert!(Keys::parse(text).is_err(), "{text}");
        }
    }
}
