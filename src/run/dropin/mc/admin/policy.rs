//! `mc admin policy`.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use cairn_policy::{DialectWarning, dialect_warnings};
use cairn_text::text_file;
use clap::{Args, Subcommand};
use http::Method;
use serde_json::json;

use super::server::call;
use super::{Aliases, report};

#[derive(Subcommand)]
pub(in crate::mc) enum Policy {
    /// Creates or replaces a policy
    #[command(visible_alias = "add")]
    Create {
        alias: String,
        name: String,
        file: PathBuf,
    },
    #[command(visible_alias = "ls")]
    List {
        alias: String,
    },
    Info {
        alias: String,
        name: String,
    },
    #[command(visible_alias = "rm")]
    Remove {
        alias: String,
        name: String,
    },
    Attach(Attachment),
    Detach(Attachment),
    /// Replaces all policies of user=NAME or group=NAME, as older scripts do
    Set {
        alias: String,
        policies: String,
        holder: String,
    },
}

#[derive(Args)]
pub(in crate::mc) struct Attachment {
    alias: String,
    #[arg(required = true)]
    policies: Vec<String>,
    #[arg(short, long, required_unless_present = "group", conflicts_with = "group")]
    user: Option<String>,
    #[arg(short, long)]
    group: Option<String>,
}

impl Policy {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let done = |verb: &str, name: &str| {
            report::success(format_args!("{verb} policy `{name}` successfully."), json!({"policy": name}))
        };
        match self {
            Self::Create { alias, name, file } => {
                let document = text_file::read(&file)?;
                // The server extends a `Deny` to versions.
                let remains = |warning: &&DialectWarning| !matches!(warning, DialectWarning::VersionsNotDenied { .. });
                dialect_warnings(document.as_bytes()).iter().filter(remains).for_each(report::remark);
                aliases
                    .remote(&alias)?
                    .ask(call(Method::PUT, "add-canned-policy").query("name", &name).body(document))
                    .await?;
                done("Created", &name)
            }
            Self::List { alias } => {
                let all = aliases.remote(&alias)?.ask(call(Method::GET, "list-canned-policies")).await?;
                all.as_object()
                    .into_iter()
                    .flatten()
                    .try_for_each(|(name, _)| report::success(name, json!({"policy": name})))
            }
            Self::Info { alias, name } => {
                let info = aliases
                    .remote(&alias)?
                    .ask(call(Method::GET, "info-canned-policy").query("name", &name).query("v", "2"))
                    .await?;
                report::success(&info, json!({"policy": name, "policyInfo": info}))
            }
            Self::Remove { alias, name } => {
                aliases.remote(&alias)?.ask(call(Method::DELETE, "remove-canned-policy").query("name", &name)).await?;
                done("Removed", &name)
            }
            Self::Attach(attachment) => attachment.send(aliases, "Attach").await,
            Self::Detach(attachment) => attachment.send(aliases, "Detach").await,
            Self::Set { alias, policies, holder } => {
                let holder = holder.split_once('=').filter(|(kind, _)| matches!(*kind, "user" | "group"));
                let (kind, name) = holder.context("write user=NAME or group=NAME")?;
                let set = call(Method::PUT, "set-user-or-group-policy")
                    .query("policyName", &policies)
                    .query("userOrGroup", name);
                aliases.remote(&alias)?.ask(set.query("isGroup", &(kind == "group").to_string())).await?;
                done("Set", &policies)
            }
        }
    }
}

impl Attachment {
    async fn send(self, aliases: &Aliases, verb: &str) -> Result<()> {
        let Self { alias, policies, user, group } = self;
        let (kind, name) = if user.is_some() { ("user", user) } else { ("group", group) };
        let change = call(Method::POST, &format!("idp/builtin/policy/{}", verb.to_lowercase()));
        aliases.remote(&alias)?.ask_in_secret(change, &json!({"policies": policies, kind: name})).await?;
        report::success(
            format_args!("{verb}ed Policies: [{}]", policies.join(" ")),
            json!({format!("policies{verb}ed"): policies, kind: name}),
        )
    }
}
