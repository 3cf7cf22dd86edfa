//! Reads the access key of the administrator from the environment.

use std::env;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

/// The key pair of an administrator. It does not implement `Debug`, to keep the secret out of logs.
pub(super) struct Administrator {
    pub(super) access_key: String,
    pub(super) secret_key: String,
}

/// Reads the key pair from the `CAIRN_ADMIN_…` variables, falling back to `CAIRN_ROOT_…`.
pub(super) fn from_environment() -> Result<Administrator> {
    for owner in ["ADMIN", "ROOT"] {
        let access = value(&format!("CAIRN_{owner}_ACCESS_KEY"))?;
        let secret = value(&format!("CAIRN_{owner}_SECRET_KEY"))?;
        match (access, secret) {
            (Some(access_key), Some(secret_key)) => return Ok(Administrator { access_key, secret_key }),
            (None, None) => {}
            _ => bail!(
                "CAIRN_{owner}_ACCESS_KEY and CAIRN_{owner}_SECRET_KEY must be set together: one of them is missing"
            ),
        }
    }
    bail!(
        "this command needs an administrator's key: set CAIRN_ADMIN_ACCESS_KEY and CAIRN_ADMIN_SECRET_KEY, or export \
         the two variables of the file root-credentials. In a cluster of many processes, --certificates works too"
    )
}

/// Returns the value of the environment variable `name`, or the content of the file whose path is in `{name}_FILE`.
fn value(name: &str) -> Result<Option<String>> {
    let file_name = format!("{name}_FILE");
    match (env::var(name).ok(), env::var_os(&file_name)) {
        (Some(_), Some(_)) => bail!("{name} and {file_name} are both set: remove one of them"),
        (Some(plain), None) => Ok(Some(plain)),
        (None, Some(file)) => {
            let file = PathBuf::from(file);
            let text = std::fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
            Ok(Some(text.trim_end().to_owned()))
        }
        (None, None) => Ok(None),
    }
}
