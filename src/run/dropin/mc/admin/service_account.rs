//! `mc admin user svcacct` and `mc admin accesskey`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_policy::{IdentityPolicy, PolicyError};
use cairn_runtime::Context;
use cairn_s3::header::parse_iso_date;
use cairn_text::text_file;
use cairn_types::UnixMillis;
use clap::{Args, Subcommand};
use http::Method;
use serde_json::{Value, json};

use super::server::{call, show, text};
use super::{Aliases, Remote, report};

#[derive(Subcommand)]
pub(in crate::mc) enum ServiceAccount {
    #[command(visible_alias = "create")]
    Add {
        alias: String,
        /// By default, the owner of the alias
        user: Option<String>,
        #[arg(long)]
        access_key: Option<String>,
        #[command(flatten)]
        settings: Box<Settings>,
    },
    #[command(visible_alias = "set")]
    Edit {
        alias: String,
        access_key: String,
        #[command(flatten)]
        settings: Box<Settings>,
    },
    #[command(visible_alias = "ls")]
    List {
        alias: String,
        user: Option<String>,
    },
    Info {
        alias: String,
        access_key: String,
    },
    Enable {
        alias: String,
        access_key: String,
    },
    Disable {
        alias: String,
        access_key: String,
    },
    #[command(visible_alias = "rm")]
    Remove {
        alias: String,
        access_key: String,
    },
}

#[derive(Args)]
pub(in crate::mc) struct Settings {
    #[arg(long, allow_hyphen_values = true)]
    secret_key: Option<String>,
    /// File with a policy that narrows the rights of the user
    #[arg(long)]
    policy: Option<PathBuf>,
    #[arg(long)]
    name: Option<String>,
    #[arg(long, alias = "comment")]
    description: Option<String>,
    /// Such as 2030-01-31 or 2030-01-31T18:00:00+01:00. Without a zone, UTC applies
    #[arg(long, value_parser = expiry)]
    expiry: Option<UnixMillis>,
    /// Such as 24h
    #[arg(long, conflicts_with = "expiry", value_parser = duration)]
    expiry_duration: Option<Duration>,
}

fn expiry(text: &str) -> Result<UnixMillis> {
    ["", "Z", ":00Z", "T00:00:00Z"]
        .iter()
        .find_map(|rest| parse_iso_date(&format!("{text}{rest}")))
        .context("write YYYY-MM-DD")
}

/// Parses a duration as `mc` writes it, such as `1h30m`.
fn duration(text: &str) -> Result<Duration, String> {
    text.split_inclusive(char::is_alphabetic).try_fold(Duration::ZERO, |sum, part| {
        let part = cairn_config::duration(&part.replace('m', "min"), Duration::ZERO);
        Ok(sum.saturating_add(part.map_err(|_| "write a duration such as 1h30m")?))
    })
}

impl Settings {
    /// Returns the given settings under these names.
    fn json(self, names: [&str; 5]) -> Result<Value> {
        let policy = self.policy.as_deref().map(text_file::read).transpose()?;
        // `Value` would hide a repeated key from the server.
        if let Some(Err(error @ PolicyError::Json { .. })) =
            policy.as_ref().map(|text| IdentityPolicy::parse_inline(text.as_bytes()))
        {
            return Err(error.into());
        }
        let policy =
            policy.as_deref().map(serde_json::from_str::<Value>).transpose().context("the policy is not JSON")?;
        let from_now =
            |time: Duration| UnixMillis(Context::current().clock.wall().0.saturating_add(time.as_millis() as u64));
        let expiry = self.expiry_duration.map(from_now).or(self.expiry).map(|time| time.to_string());
        let values = [json!(self.secret_key), json!(policy), json!(self.name), json!(self.description), json!(expiry)];
        Ok(names.into_iter().zip(values).filter(|(_, value)| !value.is_null()).collect())
    }
}

impl ServiceAccount {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        match self {
            Self::Add { alias, user, access_key, settings } => {
                let mut body = settings.json(["secretKey", "policy", "name", "description", "expiration"])?;
                body["targetUser"] = user.unwrap_or_default().into();
                body["accessKey"] = access_key.unwrap_or_default().into();
                let answer =
                    aliases.remote(&alias)?.ask_in_secret(call(Method::PUT, "add-service-account"), &body).await?;
                show(&[("Access Key", "accessKey"), ("Secret Key", "secretKey")], answer["credentials"].clone())
            }
            Self::Edit { alias, access_key, settings } => {
                let body =
                    settings.json(["newSecretKey", "newPolicy", "newName", "newDescription", "newExpiration"])?;
                update(&aliases.remote(&alias)?, &access_key, body).await
            }
            Self::Enable { alias, access_key } => {
                update(&aliases.remote(&alias)?, &access_key, json!({"newStatus": "on"})).await
            }
            Self::Disable { alias, access_key } => {
                update(&aliases.remote(&alias)?, &access_key, json!({"newStatus": "off"})).await
            }
            Self::List { alias, user } => {
                let list = call(Method::GET, "list-service-accounts").query("user", &user.unwrap_or_default());
                let answer = aliases.remote(&alias)?.ask(list).await?;
                let mut all = answer["accounts"].as_array().into_iter().flatten().filter(|one| one.is_object());
                all.try_for_each(|one| report::success(text(&one["accessKey"]), one.clone()))
            }
            Self::Info { alias, access_key } => {
                let info = call(Method::GET, "info-service-account").query("accessKey", &access_key);
                let lines = [
                    ("AccessKey", "accessKey"),
                    ("ParentUser", "parentUser"),
                    ("Status", "accountStatus"),
                    ("Name", "name"),
                    ("Description", "description"),
                    ("Policy", "policy"),
                    ("Expiration", "expiration"),
                ];
                show(&lines, aliases.remote(&alias)?.ask(info).await?)
            }
            Self::Remove { alias, access_key } => {
                aliases
                    .remote(&alias)?
                    .ask(call(Method::DELETE, "delete-service-account").query("accessKey", &access_key))
                    .await?;
                report::success(
                    format_args!("Removed service account `{access_key}` successfully."),
                    json!({"accessKey": access_key}),
                )
            }
        }
    }
}

async fn update(server: &Remote, access_key: &str, body: Value) -> Result<()> {
    server.ask_in_secret(call(Method::POST, "update-service-account").query("accessKey", access_key), &body).await?;
    report::success(
        format_args!("Edited service account `{access_key}` successfully."),
        json!({"accessKey": access_key}),
    )
}
