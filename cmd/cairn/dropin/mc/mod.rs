//! A small replacement for MinIO's client `mc`. It has only the commands that set-up scripts and health checks use.
//! Unknown commands and flags are errors.

mod aliases;
mod buckets;
mod location;
mod objects;
mod transfer;

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use clap::builder::FalseyValueParser;
use clap::{Parser, Subcommand};
use http::{HeaderMap, HeaderValue, Method, Request, header};

use self::aliases::{Alias, Aliases};
use self::buckets::{Anonymous, Mb, Rb, Versioning};
use self::location::{Location, Remote};
use self::objects::{Cp, Ls, Mirror, Rm};
use self::transfer::Source;
use crate::roles::run_client;
use crate::s3_client::connections::{HttpClient, Verification};
use crate::s3_client::{Call, Keys, Refusal, found};

const READY_PAUSE: Duration = Duration::from_millis(500);

/// Cairn's small mc, for set-up scripts and health checks
#[derive(Parser)]
#[command(name = "mc", version, args_override_self = true)]
struct Mc {
    #[command(subcommand)]
    command: Command,
    /// Folder of the aliases; by default ~/.mc
    #[arg(short = 'C', long, env = "MC_CONFIG_DIR", global = true)]
    config_dir: Option<PathBuf>,
    /// Accept any certificate
    #[arg(long, env = "MC_INSECURE", value_parser = FalseyValueParser::new(), global = true)]
    insecure: bool,
    /// Has no effect: this mc shows neither progress bars nor colours
    #[arg(short = 'q', long = "quiet", visible_aliases = ["no-color", "disable-pager", "debug"], global = true)]
    _quiet: bool,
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
    /// `admin info ALIAS` prints the state of a server as JSON
    Admin {
        #[arg(allow_hyphen_values = true)]
        words: Vec<String>,
    },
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
        /// Skip the check, as the real mc does
        #[arg(long, value_parser = ["S3v4"], ignore_case = true)]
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

pub(super) fn run(command_line: Vec<OsString>) -> Result<()> {
    let mc = Mc::parse_from(command_line);
    run_client(async |context| {
        let mut aliases = Aliases::read(context, mc.config_dir)?;
        if mc.insecure {
            aliases.verification = Verification::Off;
        }
        Box::pin(mc.command.run(aliases)).await
    })
}

impl Command {
    async fn run(self, aliases: Aliases) -> Result<()> {
        match self {
            Self::Alias(command) | Self::Config(ConfigCommand::Host(command)) => command.run(aliases).await,
            Self::Ready { alias } => wait_until_ready(&aliases.remote(&alias)?.client.http, &alias).await,
            Self::Mb(command) => command.run(&aliases).await,
            Self::Rb(command) => command.run(&aliases).await,
            Self::Anonymous(command) => command.run(&aliases).await,
            Self::Version { versioning, target } => versioning.set(&aliases.in_bucket(&target)?).await,
            Self::Ls(command) => command.run(&aliases).await,
            Self::Stat { target } => stat(aliases.in_bucket(&target)?).await,
            Self::Cat { source } => Source::open(&aliases.locate(&source)?).await?.write_to(&mut io::stdout()).await,
            Self::Cp(command) => command.run(&aliases).await,
            Self::Mirror(command) => command.run(&aliases).await,
            Self::Rm(command) => command.run(&aliases).await,
            Self::Admin { words } => admin(&aliases, &words).await,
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
                aliases.stored.insert(name.trim_end_matches('/').to_owned(), alias);
                aliases.write()?;
                say(format_args!("Added `{name}`."))
            }
            Self::List { name: Some(name) } => {
                say(&aliases.stored.get(&name).with_context(|| format!("there is no alias `{name}`"))?.url)
            }
            Self::List { name: None } => {
                aliases.stored.iter().try_for_each(|(name, alias)| say(format_args!("{name} {}", alias.url)))
            }
            Self::Remove { name } => {
                aliases.stored.remove(&name).with_context(|| format!("there is no alias `{name}`"))?;
                aliases.write()
            }
        }
    }
}

/// Waits until the server is ready. As in the real `mc`, there is no time limit: a container's health check has a
/// timeout of its own.
async fn wait_until_ready(client: &HttpClient, alias: &str) -> Result<()> {
    loop {
        match client.send(Request::get("/minio/health/cluster").body(Bytes::new())?).await {
            Ok(answer) if answer.status().is_success() => return say(format_args!("The cluster '{alias}' is ready")),
            Ok(answer) => eprintln!("mc: waiting for `{alias}`: it answers {}", answer.status()),
            Err(error) => eprintln!("mc: waiting for `{alias}`: {error:#}"),
        }
        client.context.clock.sleep(READY_PAUSE).await;
    }
}

async fn stat(remote: Remote) -> Result<()> {
    let location = Location::Remote(remote.clone());
    match found(remote.client.send(remote.call(Method::HEAD)).await)? {
        Some(answer) => answer
            .headers()
            .iter()
            .try_for_each(|(name, value)| say(format_args!("{name}: {}", String::from_utf8_lossy(value.as_bytes())))),
        None if !remote.key().is_empty() && location.is_folder().await? => {
            say(format_args!("`{location}` is a folder"))
        }
        None => bail!("`{location}` does not exist"),
    }
}

async fn admin(aliases: &Aliases, words: &[String]) -> Result<()> {
    let words: Vec<&str> = words.iter().map(String::as_str).filter(|word| *word != "--json").collect();
    let ["info", alias] = words[..] else {
        bail!(
            "only `mc admin info ALIAS` works. For users, keys and policies, run `cairn admin` in the server's \
             container: see \"Coming from MinIO\" in docs/operations.md"
        );
    };
    // Pretend to be `madmin-go`, MinIO's library for administration. Otherwise Cairn reads the path below as the name
    // of an object in the bucket `minio`.
    let agent = HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static("cairn-mc (like madmin-go)"))]);
    say(aliases.remote(alias)?.client.text(Call::new(Method::GET, "minio/admin/v3/info").headers(agent)).await?)
}

/// Prints a line. A closed pipe, as in `mc ls | grep -q`, is not an error.
fn say(line: impl Display) -> Result<()> {
    match writeln!(io::stdout(), "{line}") {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}
