//! `mc admin user` and `mc admin group`.

use anyhow::{Context as _, Result};
use cairn_text::text_file;
use clap::Subcommand;
use http::Method;
use serde_json::{Value, json};

use super::server::{call, show, text};
use super::{Aliases, Remote, ServiceAccount, report};

#[derive(Subcommand)]
pub(in crate::mc) enum User {
    /// Adds a user, or sets its secret. Missing arguments come from the lines of standard input
    Add {
        alias: String,
        name: Option<String>,
        #[arg(allow_hyphen_values = true)]
        secret: Option<String>,
    },
    #[command(visible_alias = "ls")]
    List {
        alias: String,
    },
    Info {
        alias: String,
        name: String,
    },
    Enable {
        alias: String,
        name: String,
    },
    /// Stops all keys of a user
    Disable {
        alias: String,
        name: String,
    },
    /// Removes a user with all keys
    #[command(visible_alias = "rm")]
    Remove {
        alias: String,
        name: String,
    },
    /// Manages service accounts: further keys of a user
    #[command(subcommand)]
    Svcacct(ServiceAccount),
}

impl User {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        match self {
            Self::Add { alias, name, secret } => {
                let input = if secret.is_none() { text_file::read_standard_input()? } else { String::new() };
                let mut words = name.as_deref().into_iter().chain(secret.as_deref()).chain(input.lines());
                let (name, secret) = words.next().zip(words.next()).context("a user needs a name and a secret")?;
                let add = call(Method::PUT, "add-user").query("accessKey", name);
                aliases.remote(&alias)?.ask_in_secret(add, &json!({"secretKey": secret, "status": "enabled"})).await?;
                done("Added", name)
            }
            Self::List { alias } => {
                let users = aliases.remote(&alias)?.ask(call(Method::GET, "list-users")).await?;
                users.as_object().into_iter().flatten().try_for_each(|(name, user)| {
                    let line = format!("{:9}  {name:20}  {}", text(&user["status"]), text(&user["policyName"]));
                    report::success(line, fields(name, user))
                })
            }
            Self::Info { alias, name } => {
                let user =
                    aliases.remote(&alias)?.ask(call(Method::GET, "user-info").query("accessKey", &name)).await?;
                show(
                    &[("AccessKey", "accessKey"), ("Status", "userStatus"), ("PolicyName", "policyName")],
                    fields(&name, &user),
                )?;
                if report::is_json() {
                    Ok(())
                } else {
                    report::line(format_args!("MemberOf: [{}]", text(&user["memberOf"])))
                }
            }
            Self::Enable { alias, name } => set_status("Enabled", &aliases.remote(&alias)?, &name).await,
            Self::Disable { alias, name } => set_status("Disabled", &aliases.remote(&alias)?, &name).await,
            Self::Remove { alias, name } => {
                aliases.remote(&alias)?.ask(call(Method::DELETE, "remove-user").query("accessKey", &name)).await?;
                done("Removed", &name)
            }
            Self::Svcacct(command) => command.run(aliases).await,
        }
    }
}

async fn set_status(status: &'static str, server: &Remote, name: &str) -> Result<()> {
    server
        .ask(call(Method::PUT, "set-user-status").query("accessKey", name).query("status", &status.to_lowercase()))
        .await?;
    done(status, name)
}

fn done(verb: &'static str, name: &str) -> Result<()> {
    report::success(format_args!("{verb} user `{name}` successfully."), json!({"accessKey": name}))
}

fn fields(name: &str, user: &Value) -> Value {
    let groups: Value = user["memberOf"].as_array().into_iter().flatten().map(|name| json!({"name": name})).collect();
    json!({"accessKey": name, "userStatus": user["status"], "policyName": user["policyName"], "memberOf": groups})
}

#[derive(Subcommand)]
pub(in crate::mc) enum Group {
    /// Adds users to a new or existing group
    Add {
        alias: String,
        group: String,
        #[arg(required = true)]
        members: Vec<String>,
    },
    #[command(visible_alias = "ls")]
    List {
        alias: String,
    },
    Info {
        alias: String,
        group: String,
    },
    /// Removes members, or else the empty group
    #[command(visible_alias = "rm")]
    Remove {
        alias: String,
        group: String,
        members: Vec<String>,
    },
}

impl Group {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let is_remove = matches!(self, Self::Remove { .. });
        match self {
            Self::Add { alias, group, members } | Self::Remove { alias, group, members } => {
                let body = json!({"group": group, "members": members, "isRemove": is_remove});
                aliases.remote(&alias)?.ask(call(Method::PUT, "update-group-members").body(body.to_string())).await?;
                let verb = if members.is_empty() { "Removed" } else { "Changed the members of" };
                report::success(
                    format_args!("{verb} group `{group}` successfully."),
                    json!({"groupName": group, "members": members}),
                )
            }
            Self::List { alias } => {
                let groups = aliases.remote(&alias)?.ask(call(Method::GET, "groups")).await?;
                if report::is_json() {
                    return report::silent_success(json!({"groups": groups}));
                }
                groups.as_array().into_iter().flatten().map(text).try_for_each(report::line)
            }
            Self::Info { alias, group } => {
                let found = aliases.remote(&alias)?.ask(call(Method::GET, "group").query("group", &group)).await?;
                let (status, policy, members) = (&found["status"], &found["policy"], &found["members"]);
                show(
                    &[("Group", "groupName"), ("Policy", "groupPolicy"), ("Members", "members")],
                    json!({"groupName": group, "groupStatus": status, "groupPolicy": policy, "members": members}),
                )
            }
        }
    }
}
