//! Reads MinIO's environment variables (`MINIO_*`) when Cairn is run as `minio server`.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail};

use crate::credentials::RootPair;

/// The server refuses to start if the name of a variable begins with one of these prefixes. The text next to each
/// prefix says what would go wrong if Cairn ignored the variable.
const REFUSED: [(&str, &str); 4] = [
    ("MINIO_KMS_", "objects would not be encrypted with your keys (CAIRN_ENCRYPT_ALL=true uses Cairn's own keys)"),
    ("MINIO_NOTIFY_", "no event would be delivered"),
    ("MINIO_IDENTITY_", "your identity provider would not decide who gets access"),
    ("MINIO_POLICY_", "your policy service would not decide which requests are allowed"),
];

/// The variables that have not been used yet. At the end, the server warns about each variable that is still unused. An
/// empty variable counts as not set.
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Reads the environment, and the file that `MINIO_CONFIG_ENV_FILE` names. The file wins, as in MinIO.
    pub(super) fn read() -> Result<Self> {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let mut all: BTreeMap<_, _> = std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect();
        if let Some(file) = all.remove("MINIO_CONFIG_ENV_FILE").filter(|file| !file.is_empty()) {
            let lines = std::fs::read_to_string(&file);
            let lines = lines.with_context(|| format!("MINIO_CONFIG_ENV_FILE: cannot read {file}"))?;
            all.extend(lines.lines().filter_map(assignment));
        }
        all.retain(|name, value| name.starts_with("MINIO_") && !value.is_empty());
        for (prefix, harm) in REFUSED {
            let names: Vec<&str> = all.keys().map(String::as_str).filter(|name| name.starts_with(prefix)).collect();
            if !names.is_empty() {
                bail!("Cairn does not support {prefix}*, so {harm}. To start anyway, remove {}", names.join(", "));
            }
        }
        if let Some(switch) = all.remove("MINIO_API_ROOT_ACCESS")
            && !matches!(switch.to_lowercase().as_str(), "on" | "true" | "enabled" | "1")
        {
            bail!("Cairn would still accept the root key pair. To start anyway, remove MINIO_API_ROOT_ACCESS");
        }
        Ok(Self(all))
    }

    /// Returns the value of the first of these variables that is set, and marks the variable as used.
    pub(super) fn take(&mut self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.0.remove(*name))
    }

    /// Returns the root key pair, if one is set. `MINIO_ACCESS_KEY` and `MINIO_SECRET_KEY` count only if
    /// `MINIO_ROOT_USER` and `MINIO_ROOT_PASSWORD` are unset.
    pub(super) fn take_root_pair(&mut self) -> Result<Option<RootPair>> {
        for (user, password) in [("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), ("MINIO_ACCESS_KEY", "MINIO_SECRET_KEY")] {
            match (self.take_secret(user)?, self.take_secret(password)?) {
                (None, None) => {}
                (Some(access_key), Some(secret_key)) => {
                    let pair = RootPair { access_key, secret_key }.checked();
                    return pair.map(Some).with_context(|| format!("{user} or {password} is not valid"));
                }
                _ => bail!("{user} and {password} must be set together: one of them is missing"),
            }
        }
        Ok(None)
    }

    /// Returns the content of the file that the variable `NAME_FILE` names, or else the value of the variable `NAME`. A
    /// relative path is first looked up in /run/secrets, where Docker mounts secrets.
    fn take_secret(&mut self, name: &str) -> Result<Option<String>> {
        let Some(file) = self.take(&[&format!("{name}_FILE")]) else { return Ok(self.take(&[name])) };
        let text = std::fs::read_to_string(Path::new("/run/secrets").join(&file))
            .or_else(|_| std::fs::read_to_string(&file))
            .with_context(|| format!("{name}_FILE: cannot read {file}"))?;
        Ok(Some(text.trim().to_owned()))
    }

    pub(super) fn unused(self) -> impl Iterator<Item = String> {
        self.0.into_keys()
    }
}

/// Parses a line such as `export NAME="value"`.
fn assignment(line: &str) -> Option<(String, String)> {
    let (name, value) = line.trim().trim_start_matches("export ").split_once('=')?;
    let unquoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    Some((name.trim().to_owned(), unquoted.unwrap_or(value).to_owned()))
}
