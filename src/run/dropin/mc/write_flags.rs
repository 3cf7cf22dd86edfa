//! The flags that `cp`, `mv`, `put`, `mirror` and `pipe` share: what a new object gets besides its bytes.

use anyhow::{Context as _, Result, ensure};
use cairn_types::MIB;
use clap::Args;
use http::{HeaderMap, HeaderName, HeaderValue};
use time::OffsetDateTime;

use super::flags::{self, split_outside_quotes};
use super::location::Remote;
use super::lock::{Mode, Validity};
use super::tag::Tags;
use super::transfer::is_kept;

#[derive(Args)]
pub(super) struct WriteFlags {
    /// Headers and metadata, such as "Cache-Control=max-age=60;owner=sales"
    #[arg(long, value_parser = attributes, default_value = "")]
    attr: HeaderMap,
    /// Tags, such as "team=sales&year=2025"
    #[arg(long, value_parser = Tags::parse)]
    tags: Option<Tags>,
    #[arg(long, visible_alias = "sc", value_name = "CLASS")]
    storage_class: Option<String>,
    /// Keep the mode and the time of a file, and the tags of an object from another server
    #[arg(short = 'a', long)]
    pub(super) preserve: bool,
    #[arg(long, ignore_case = true, requires = "retention_duration")]
    retention_mode: Option<Mode>,
    /// Days or years, such as 30d or 1y
    #[arg(long, value_parser = Validity::parse, requires = "retention_mode")]
    retention_duration: Option<Validity>,
    #[arg(long, value_parser = ["on", "off"], ignore_case = true)]
    legal_hold: Option<String>,
    /// Encrypt the objects below this path with the server's key
    #[arg(long, value_name = "ALIAS/BUCKET/PREFIX", value_delimiter = ',')]
    enc_s3: Vec<String>,
    /// Encrypt the objects below this path with a key of the KMS
    #[arg(long, value_name = "ALIAS/BUCKET/PREFIX=KEY", value_delimiter = ',')]
    enc_kms: Vec<String>,
    /// The size of the parts of an upload, and so the memory that it needs; by default 16MiB
    #[arg(short = 's', long, value_name = "SIZE", value_parser = part_size)]
    pub(super) part_size: Option<u64>,
    /// Send each file in one request, which needs as much memory as the file has bytes
    #[arg(long)]
    pub(super) disable_multipart: bool,
    /// Has no effect: this mc copies eight files at a time, and the parts of each one after another
    #[arg(short = 'P', long = "max-workers", visible_aliases = ["parallel", "concurrent"], value_name = "NUMBER")]
    _workers: Option<u32>,
    /// Has no effect: this mc always sends the MD5 of an upload
    #[arg(long = "md5")]
    _md5: bool,
}

impl WriteFlags {
    /// Returns the headers that the flags add to an upload.
    pub(super) fn headers(&self, target: &Remote) -> Result<HeaderMap> {
        let mut headers = self.attr.clone();
        if let Some(tags) = &self.tags {
            headers.insert("x-amz-tagging", tags.to_header()?);
        }
        if let Some(class) = &self.storage_class {
            headers.insert("x-amz-storage-class", class.to_uppercase().parse()?);
        }
        if let Some((mode, validity)) = self.retention_mode.zip(self.retention_duration) {
            headers.insert("x-amz-object-lock-mode", HeaderValue::from_static(mode.name()));
            headers.insert("x-amz-object-lock-retain-until-date", validity.end(OffsetDateTime::now_utc())?.parse()?);
        }
        if let Some(hold) = &self.legal_hold {
            headers.insert("x-amz-object-lock-legal-hold", hold.to_uppercase().parse()?);
        }
        match self.encryption(target)? {
            Some(Encryption::ServerKey) => {
                headers.insert("x-amz-server-side-encryption", HeaderValue::from_static("AES256"));
            }
            Some(Encryption::Kms(key)) => {
                headers.insert("x-amz-server-side-encryption", HeaderValue::from_static("aws:kms"));
                headers.insert("x-amz-server-side-encryption-aws-kms-key-id", HeaderValue::from_bytes(key.as_bytes())?);
            }
            None => {}
        }
        Ok(headers)
    }

    /// Returns the encryption of the longest path that the target begins with. Fails if no path has the target's alias,
    /// because a mistyped flag would leave the object unencrypted.
    fn encryption(&self, target: &Remote) -> Result<Option<Encryption<'_>>> {
        let mut rules = Vec::from_iter(self.enc_s3.iter().map(|path| (path.as_str(), Encryption::ServerKey)));
        for rule in &self.enc_kms {
            let (path, key) = rule.rsplit_once('=').context("write --enc-kms ALIAS/BUCKET/PREFIX=KEY")?;
            rules.push((path, Encryption::Kms(key)));
        }
        let has_alias = |path: &str| path.split('/').next() == Some(&target.alias);
        ensure!(
            rules.is_empty() || rules.iter().any(|(path, _)| has_alias(path)),
            "no path of --enc-s3 or --enc-kms begins with the alias `{}`",
            target.alias
        );
        let matching = rules.into_iter().filter(|(path, _)| has_alias(path) && target.to_string().starts_with(path));
        Ok(matching.max_by_key(|(path, _)| path.len()).map(|(_, encryption)| encryption))
    }
}

enum Encryption<'a> {
    ServerKey,
    Kms(&'a str),
}

/// Parses the value of `--attr`, such as `Cache-Control=max-age=60;owner='sales;east'`.
fn attributes(text: &str) -> Result<HeaderMap> {
    let parse = |pair: &String| {
        let (name, value) = pair.split_once('=').context("write NAME=VALUE;NAME=VALUE")?;
        let name = name.trim().to_lowercase();
        let name = if is_kept(&name) || name.starts_with("x-amz-") { name } else { format!("x-amz-meta-{name}") };
        Ok((HeaderName::try_from(name)?, HeaderValue::from_bytes(value.as_bytes())?))
    };
    // If a quote is not closed, as in `author=O'Neil`, then all quotes are text.
    let pairs = split_outside_quotes(text, |letter| letter == ';');
    pairs.unwrap_or_else(|_| text.split_terminator(';').map(str::to_owned).collect()).iter().map(parse).collect()
}

fn part_size(text: &str) -> Result<u64> {
    let bytes = flags::size(text)?;
    ensure!((5 * MIB..=5 * 1024 * MIB).contains(&bytes), "a part has between 5MiB and 5GiB");
    Ok(bytes)
}
