//! `mc quota`, which sends admin calls.

use anyhow::{Result, ensure};
use clap::Subcommand;
use http::Method;
use serde_json::json;

use super::super::flags::size;
use super::server::call;
use super::{Aliases, report};

#[derive(Subcommand)]
pub(in crate::mc) enum Quota {
    Set {
        target: String,
        /// Such as 10GiB
        #[arg(long, alias = "hard", value_parser = size)]
        size: u64,
    },
    Info {
        target: String,
    },
    Clear {
        target: String,
    },
}

impl Quota {
    pub(in crate::mc) async fn run(self, aliases: &Aliases) -> Result<()> {
        let (target, new) = match self {
            Self::Set { target, size } => (target, Some(size)),
            Self::Clear { target } => (target, Some(0)),
            Self::Info { target } => (target, None),
        };
        let remote = aliases.in_bucket(&target)?;
        ensure!(remote.key().is_empty(), "a quota is for a whole bucket");
        let bucket = remote.bucket();
        if let Some(size) = new {
            let body = json!({"size": size, "quotatype": "hard"}).to_string();
            remote.ask(call(Method::PUT, "set-bucket-quota").query("bucket", bucket).body(body)).await?;
        }
        let stored = remote.ask(call(Method::GET, "get-bucket-quota").query("bucket", bucket)).await?;
        let Some(size) = stored["size"].as_u64().filter(|_| stored["quotatype"] == "hard") else {
            return report::success(format_args!("`{bucket}` has no quota of bytes."), json!({"bucket": bucket}));
        };
        let fields = json!({"bucket": bucket, "quota": size, "type": "hard"});
        report::success(format_args!("`{bucket}` has a quota of {size} bytes."), fields)
    }
}
