//! The bucket commands of our replacement for MinIO's client `mc`: `mb` (make bucket), `rb` (remove bucket),
//! `anonymous` and `version`.

use std::path::PathBuf;

use anyhow::{Result, bail};
use cairn_s3_client::Call;
use cairn_s3_client::anonymous::{self, Access, policy_call};
use cairn_text::text_file;
use clap::{Args, Subcommand, ValueEnum};
use http::{HeaderMap, HeaderValue, Method};
use serde_json::json;

use super::aliases::Aliases;
use super::location::{Location, Remote};
use super::objects::remove_content;
use super::report;

#[derive(Args)]
pub(super) struct Mb {
    /// ALIAS/BUCKET or ALIAS/BUCKET/FOLDER
    #[arg(required = true)]
    targets: Vec<String>,
    #[arg(short = 'p', long)]
    ignore_existing: bool,
    #[arg(short = 'l', long)]
    with_lock: bool,
    #[arg(long)]
    with_versioning: bool,
    /// Has no effect: a bucket is in the region of its server
    #[arg(long = "region", value_name = "NAME")]
    _region: Option<String>,
}

impl Mb {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let mut headers = HeaderMap::new();
        if self.with_lock {
            headers.insert("x-amz-bucket-object-lock-enabled", HeaderValue::from_static("true"));
        }
        let mut existing = Vec::new();
        for target in &self.targets {
            let remote = aliases.in_bucket(target)?;
            let is_new = remote.client.make_bucket(remote.bucket(), headers.clone()).await?;
            if !remote.key().is_empty() {
                remote.client.send(remote.join("").call(Method::PUT)).await?;
            } else if !is_new && !self.ignore_existing {
                existing.push(target.as_str());
                continue;
            }
            if self.with_versioning {
                Versioning::Enable.set(&remote).await?;
            }
            report::success(format_args!("The bucket `{target}` is ready."), json!({"bucket": target, "region": ""}))?;
        }
        if !existing.is_empty() {
            bail!("you already own {}: add --ignore-existing to accept that", existing.join(", "));
        }
        Ok(())
    }
}

#[derive(Args)]
pub(super) struct Rb {
    #[arg(required = true)]
    targets: Vec<String>,
    /// Remove the objects first. Refused for a bucket with versions
    #[arg(long)]
    force: bool,
}

impl Rb {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        for target in &self.targets {
            let remote = aliases.in_bucket(target)?;
            if !remote.key().is_empty() {
                bail!("`{target}` is not a bucket");
            }
            if self.force {
                if remote.client.text(remote.call(Method::GET).query("versioning", "")).await?.contains("<Status>") {
                    bail!("`{target}` keeps versions, which this mc cannot remove: use another S3 client");
                }
                remove_content(&Location::Remote(remote.clone())).await?;
            }
            remote.client.send(remote.call(Method::DELETE)).await?;
            report::success(format_args!("Removed `{target}`."), json!({"bucket": target}))?;
        }
        Ok(())
    }
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Versioning {
    Enable,
    Suspend,
}

impl Versioning {
    pub(super) fn status(self) -> &'static str {
        match self {
            Self::Enable => "Enabled",
            Self::Suspend => "Suspended",
        }
    }

    pub(super) async fn set(self, remote: &Remote) -> Result<()> {
        let status = self.status();
        let document = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        let call = Call::new(Method::PUT, remote.bucket()).query("versioning", "").body(document);
        remote.client.send(call).await.map(drop)
    }
}

#[derive(Subcommand)]
pub(super) enum Anonymous {
    /// Sets what anonymous clients may do in a bucket or under a prefix
    Set { access: Access, target: String },
    /// Prints the access to a bucket or a prefix
    Get { target: String },
    /// Replaces the policy of a bucket
    SetJson { file: PathBuf, target: String },
    // The old forms without `set`, such as `mc policy download ALIAS/BUCKET`.
    #[command(hide = true, alias = "none")]
    Private { target: String },
    #[command(hide = true)]
    Download { target: String },
    #[command(hide = true)]
    Upload { target: String },
    #[command(hide = true)]
    Public { target: String },
}

impl Anonymous {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        match self {
            Self::Set { access, target } => set_access(aliases, &target, access).await,
            Self::Private { target } => set_access(aliases, &target, Access::Private).await,
            Self::Download { target } => set_access(aliases, &target, Access::Download).await,
            Self::Upload { target } => set_access(aliases, &target, Access::Upload).await,
            Self::Public { target } => set_access(aliases, &target, Access::Public).await,
            Self::Get { target } => {
                let remote = aliases.in_bucket(&target)?;
                print_access("get", &target, anonymous::get(&remote.client, &remote.path).await?)
            }
            Self::SetJson { file, target } => {
                let policy = text_file::read(&file)?;
                let remote = aliases.in_bucket(&target)?;
                remote.client.send(policy_call(Method::PUT, &remote.path).body(policy)).await?;
                report::silent_success(json!({"operation": "set-json", "bucket": target, "permission": "custom"}))
            }
        }
    }
}

async fn set_access(aliases: &Aliases, target: &str, access: Access) -> Result<()> {
    let remote = aliases.in_bucket(target)?;
    // `set` returns whether the ACL or other statements in the policy allow anonymous access.
    if anonymous::set(&remote.client, &remote.path, access).await? && access == Access::Private {
        report::remark(format_args!(
            "the ACL or other statements in the policy of `{}` still allow anonymous access",
            remote.bucket()
        ));
        return report::silent_success(json!({"operation": "set", "bucket": target, "permission": "custom"}));
    }
    print_access("set", target, Some(access))
}

fn print_access(operation: &'static str, target: &str, access: Option<Access>) -> Result<()> {
    let level = access.and_then(|access| access.to_possible_value());
    let level = level.as_ref().map_or("custom", |level| level.get_name());
    let fields = json!({"operation": operation, "bucket": target, "permission": level});
    report::success(format_args!("Anonymous access to `{target}` is `{level}`."), fields)
}
