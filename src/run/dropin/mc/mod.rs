//! A small replacement for MinIO's client `mc`. It has only the commands that set-up scripts and health checks use.
//! Unknown commands and flags are errors.

mod admin;
mod aliases;
mod buckets;
mod event;
mod flags;
mod ilm;
mod location;
mod objects;
mod report;
mod transfer;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_http_client::{HttpClient, RequestBody};
use cairn_process::run_client;
use cairn_s3_client::{Call, Keys, Refusal};
use cairn_text::output::OutputFormat;
use clap::{Parser, Subcommand};
use http::{Method, Request};
use serde_json::json;

use self::admin::Admin;
use self::aliases::{Alias, Aliases};
use self::buckets::{Anonymous, Mb, Rb, Versioning};
use self::event::Event;
use self::flags::GlobalFlags;
use self::ilm::Ilm;
use self::objects::{Cp, Ls, Mirror, Rm, stat};
use self::transfer::Source;
use super::go_flags::respell;

const READY_PAUSE: Duration = Duration::from_millis(500);

/// Cairn's small mc, for set-up scripts and health checks
#[derive(Parser)]
#[command(name = "mc", version, args_override_self = true)]
struct Mc {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    flags: GlobalFlags,
}

#[derive(Subcommand)]
enum Command {
    /// Gives servers short names
    #[command(subcommand)]
    Alias(AliasCommand),
    /// `config host` is the old name of `alias`
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Waits until a server is ready
    Ready { alias: String },
    /// Makes buckets
    Mb(Mb),
    /// Removes buckets
    Rb(Rb),
    /// Manages the rights of clients that have no access key
    #[command(subcommand, visible_alias = "policy")]
    Anonymous(Anonymous),
    /// Turns the versioning of a bucket on or off
    Version { versioning: Versioning, target: String },
    /// Manages the lifecycle rules of a bucket
    #[command(subcommand)]
    Ilm(Ilm),
    /// Manages the rules that send the events of a bucket to targets
    #[command(subcommand)]
    Event(Event),
    /// Bounds the bytes of a bucket
    #[command(subcommand)]
    Quota(admin::quota::Quota),
    /// Lists buckets and objects
    Ls(Ls),
    /// Prints the headers of a bucket or an object; fails if it is missing
    Stat { target: String },
    /// Prints an object
    Cat { source: String },
    /// Copies files and objects
    Cp(Cp),
    /// Copies the missing files of a folder, a bucket or a whole server
    Mirror(Mirror),
    /// Removes objects
    Rm(Rm),
    /// Shows the state of a server, and manages users, groups, policies and service accounts
    #[command(subcommand)]
    Admin(Admin),
}

#[derive(Subcommand)]
enum ConfigCommand {
    #[command(subcommand)]
    Host(AliasCommand),
}

#[derive(Subcommand)]
enum AliasCommand {
    /// Checks that the server accepts the keys, and stores the alias
    #[command(visible_alias = "add")]
    Set {
        name: String,
        url: String,
        #[arg(default_value = "")]
        access_key: String,
        #[arg(default_value = "", allow_hyphen_values = true)]
        secret_key: String,
        /// Skip the check, as the real mc does. This mc always signs with version 4
        #[arg(long, value_parser = ["S3v4", "S3v2"], ignore_case = true)]
        api: Option<String>,
        /// The bucket is always named in the path
        #[arg(long = "path", alias = "lookup", value_name = "STYLE", value_parser = ["auto", "on", "path"])]
        _path: Option<String>,
    },
    #[command(visible_alias = "ls")]
    List { name: Option<String> },
    #[command(visible_alias = "rm")]
    Remove { name: String },
}

pub(super) fn has_command(name: &str) -> bool {
    <Mc as clap::CommandFactory>::command().find_subcommand(name).is_some()
}

pub(super) fn run(command_line: Vec<OsString>) -> ExitCode {
    let Mc { command, flags } = Mc::parse_from(respell(&<Mc as clap::CommandFactory>::command(), command_line));
    report::choose(if flags.json { OutputFormat::Json } else { OutputFormat::Text });
    if flags.speed_limit.is_some() {
        report::remark("--limit-upload and --limit-download are ignored");
    }
    let result = run_client(async |context| Box::pin(command.run(Aliases::read(context, flags)?)).await);
    result.inspect_err(report::fatal).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

impl Command {
    async fn run(self, aliases: Aliases) -> Result<()> {
        match self {
            Self::Alias(command) | Self::Config(ConfigCommand::Host(command)) => command.run(aliases).await,
            Self::Ready { alias } => wait_until_ready(&aliases.remote(&alias)?.client.http, &alias).await,
            Self::Mb(command) => command.run(&aliases).await,
            Self::Rb(command) => command.run(&aliases).await,
            Self::Anonymous(command) => command.run(&aliases).await,
            Self::Version { versioning, target } => {
                versioning.set(&aliases.in_bucket(&target)?).await?;
                report::silent_success(json!({"url": target, "versioning": {"status": versioning.status()}}))
            }
            Self::Ilm(command) => command.run(&aliases).await,
            Self::Event(command) => command.run(&aliases).await,
            Self::Quota(command) => command.run(&aliases).await,
            Self::Ls(command) => command.run(&aliases).await,
            Self::Stat { target } => stat(aliases.in_bucket(&target)?).await,
            Self::Cat { source } => Source::open(&aliases.locate(&source)?).await?.write_to(&mut io::stdout()).await,
            Self::Cp(command) => command.run(&aliases).await,
            Self::Mirror(command) => command.run(&aliases).await,
            Self::Rm(command) => command.run(&aliases).await,
            Self::Admin(command) => command.run(&aliases).await,
        }
    }
}

impl AliasCommand {
    async fn run(self, mut aliases: Aliases) -> Result<()> {
        match self {
            Self::Set { name, url, access_key, secret_key, api, .. } => {
                let alias = Alias::new(url, Keys { access_key, secret_key });
                let client = aliases.client(alias.clone())?;
                // Test the alias by listing the buckets. Scripts rely on this test: they repeat the command until the
                // server is up. `AccessDenied` counts as success, because a valid key pair might lack the right to
                // list.
                if api.is_none()
                    && let Err(error) = client.send(Call::new(Method::GET, "")).await
                    && error.downcast_ref::<Refusal>().is_none_or(|refusal| refusal.code != "AccessDenied")
                {
                    return Err(error.context(format!("the alias `{name}` is not stored")));
                }
                let fields = json!({"alias": name, "URL": alias.url});
                aliases.stored.insert(name.trim_end_matches('/').to_owned(), alias);
                aliases.write()?;
                report::success(format_args!("Added `{name}`."), fields)
            }
            Self::List { name: Some(name) } => {
                let url = &aliases.stored.get(&name).with_context(|| format!("there is no alias `{name}`"))?.url;
                report::success(url, json!({"alias": name, "URL": url}))
            }
            Self::List { name: None } => aliases.stored.iter().try_for_each(|(name, Alias { url, .. })| {
                report::success(format_args!("{name} {url}"), json!({"alias": name, "URL": url}))
            }),
            Self::Remove { name } => {
                aliases.stored.remove(&name).with_context(|| format!("there is no alias `{name}`"))?;
                aliases.write()?;
                report::silent_success(json!({"alias": name}))
            }
        }
    }
}

/// Waits until the server is ready. As in the real `mc`, there is no time limit: a container's health check has a
/// timeout of its own.
async fn wait_until_ready(client: &HttpClient, alias: &str) -> Result<()> {
    loop {
        let sent = client.send(Request::get("/minio/health/cluster").body(RequestBody::empty())?).await;
        match sent.with_context(|| format!("cannot reach {}", client.endpoint().address())) {
            Ok(answer) if answer.status().is_success() => {
                let fields = json!({"alias": alias, "healthy": true});
                return report::success(format_args!("The cluster '{alias}' is ready"), fields);
            }
            Ok(answer) => report::remark(format_args!("waiting for `{alias}`: it answers {}", answer.status())),
            Err(error) => report::remark(format_args!("waiting for `{alias}`: {error:#}")),
        }
        client.clock().sleep(READY_PAUSE).await;
    }
}
