//! The flags that the real `mc` takes before and after every command.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use clap::builder::FalseyValueParser;
use http::{HeaderName, HeaderValue};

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
    Ok((name.trim().parse()?, HeaderValue::from_bytes(value.trim().as_bytes())?))
}

/// Parses a size as the real `mc` does: `1k` and `1kB` are 1,000 bytes, and `1.5KiB` is 1,536 bytes.
pub(super) fn size(text: &str) -> Result<u64> {
    cairn_config::size(&text.to_ascii_lowercase(), 0, u64::MAX)
        .ok()
        .context("write a size such as 1024, 500kB or 1.5MiB")
}

/// Splits a text at each separator that is outside single and double quotes. Drops the quotes, and empty pieces.
pub(super) fn split_outside_quotes(text: &str, is_separator: fn(char) -> bool) -> Result<Vec<String>> {
    let mut pieces = Vec::new();
    let mut piece = String::new();
    let mut open_quote = None;
    for letter in text.chars() {
        match open_quote {
            Some(quote) if letter == quote => open_quote = None,
            None if matches!(letter, '"' | '\'') => open_quote = Some(letter),
            None if is_separator(letter) => pieces.push(std::mem::take(&mut piece)),
            _ => piece.push(letter),
        }
    }
    ensure!(open_quote.is_none(), "a quote is not closed");
    pieces.push(piece);
    pieces.retain(|piece| !piece.is_empty());
    Ok(pieces)
}
