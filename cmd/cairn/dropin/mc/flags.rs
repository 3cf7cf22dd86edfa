//! The flags that the real `mc` takes before and after every command.

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use clap::builder::FalseyValueParser;
use http::{HeaderName, HeaderValue};

/// The global flags without a value.
const SWITCHES: [&str; 7] = ["json", "insecure", "quiet", "no-color", "disable-pager", "dp", "debug"];

#[derive(Args)]
pub(super) struct GlobalFlags {
    /// Folder of the aliases; by default ~/.mc
    #[arg(short = 'C', long, env = "MC_CONFIG_DIR", global = true)]
    pub(super) config_dir: Option<PathBuf>,
    /// Print one JSON object per line
    #[arg(long, env = "MC_JSON", value_parser = FalseyValueParser::new(), global = true)]
    pub(super) json: bool,
    /// Accept any certificate
    #[arg(long, env = "MC_INSECURE", value_parser = FalseyValueParser::new(), global = true)]
    pub(super) insecure: bool,
    /// Connect to this IP address instead of looking the host up
    #[arg(long, env = "MC_RESOLVE", value_name = "HOST:PORT=IP", value_parser = resolution, value_delimiter = ',')]
    #[arg(global = true)]
    pub(super) resolve: Vec<Resolution>,
    /// Add this header to every S3 request
    #[arg(short = 'H', long, value_name = "NAME:VALUE", value_parser = header, global = true)]
    pub(super) custom_header: Vec<(HeaderName, HeaderValue)>,
    /// Has no effect, apart from a warning: this mc does not limit its speed
    #[arg(long = "limit-upload", visible_alias = "limit-download", value_name = "RATE", global = true)]
    pub(super) speed_limit: Option<String>,
    /// Has no effect: this mc waits up to 15 minutes for a server
    #[arg(long = "conn-read-deadline", visible_alias = "conn-write-deadline", value_name = "TIME", global = true)]
    _deadline: Option<String>,
    /// Has no effect: this mc shows neither progress bars nor colours
    #[arg(short = 'q', long = "quiet", visible_aliases = ["no-color", "disable-pager", "dp", "debug"], global = true)]
    _quiet: bool,
}

#[derive(Clone)]
pub(super) struct Resolution {
    /// `HOST:PORT` or `HOST`, as in the URL of an alias.
    pub(super) host: String,
    pub(super) ip: IpAddr,
}

fn resolution(text: &str) -> Result<Resolution> {
    let (host, ip) = text.split_once('=').context("write HOST:PORT=IP")?;
    Ok(Resolution { host: host.to_owned(), ip: ip.parse()? })
}

fn header(text: &str) -> Result<(HeaderName, HeaderValue)> {
    let (name, value) = text.split_once(':').context("write NAME:VALUE")?;
    Ok((name.trim().parse()?, value.trim().parse()?))
}

/// Rewrites the spellings that programs in Go also take: `-json` and `--json=true` become `--json`, and `--json=false`
/// is dropped.
pub(super) fn respell(word: OsString) -> Option<OsString> {
    let Some(flag) = word.to_str().and_then(|word| word.strip_prefix('-')) else { return Some(word) };
    let flag = flag.strip_prefix('-').unwrap_or(flag);
    match flag.split_once('=').unwrap_or((flag, "true")) {
        (name, "true" | "1") if SWITCHES.contains(&name) => Some(format!("--{name}").into()),
        (name, "false" | "0") if SWITCHES.contains(&name) => None,
        _ => Some(word),
    }
}
