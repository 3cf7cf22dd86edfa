//! The commands `ls`, `stat`, `cp`, `mirror` and `rm` of our replacement for MinIO's client `mc`.

use anyhow::{Context as _, Result, bail};
use cairn_s3_client::found;
use clap::Args;
use futures::StreamExt as _;
use http::{HeaderMap, Method};
use serde_json::json;
use time::OffsetDateTime;
use time::format_description::well_known::{Rfc2822, Rfc3339};
use time::macros::format_description;

use super::aliases::Aliases;
use super::location::{Depth, Entry, Listing, Location, Remote};
use super::{report, transfer};

/// Number of files that are copied or removed at the same time.
const TRANSFERS_MAX: usize = 8;

#[derive(Args)]
pub(super) struct Ls {
    #[arg(required = true)]
    targets: Vec<String>,
    #[arg(short, long)]
    recursive: bool,
}

impl Ls {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let depth = if self.recursive { Depth::Recursive } else { Depth::OneLevel };
        for target in &self.targets {
            let target = aliases.locate(target)?;
            let listing = match &target {
                Location::Remote(remote) if !target.is_folder().await? => remote.list_prefix(depth).await?,
                _ => target.list(depth).await?,
            };
            for (name, entry) in listing.iter().filter(|(name, _)| !name.is_empty()) {
                Self::print(name, entry)?;
            }
        }
        Ok(())
    }

    /// Prints the same columns as the real `mc`, because scripts pick columns by their position.
    fn print(name: &str, entry: &Entry) -> Result<()> {
        let (kind, class) = if name.ends_with('/') { ("folder", "") } else { ("file", " STANDARD") };
        let etag = entry.etag.as_deref().unwrap_or_default().trim_matches('"');
        let modified = entry.modified.format(&Rfc3339)?;
        let fields = json!({"type": kind, "key": name, "size": entry.bytes, "lastModified": modified, "etag": etag});
        let time = entry.modified.format(format_description!("[year]-[month]-[day] [hour]:[minute]:[second]"))?;
        report::success(format_args!("[{time} UTC] {:>6}B{class} {name}", entry.bytes), fields)
    }
}

pub(super) async fn stat(remote: Remote) -> Result<()> {
    let location = Location::Remote(remote.clone());
    let folder = json!({"name": location.name(), "type": "folder", "size": 0});
    let Some(answer) = found(remote.client.send(remote.call(Method::HEAD)).await)? else {
        if remote.key().is_empty() || !location.is_folder().await? {
            bail!("`{location}` does not exist");
        }
        return report::success(format_args!("`{location}` is a folder"), folder);
    };
    let mut headers =
        answer.headers().iter().map(|(name, value)| (name.as_str(), String::from_utf8_lossy(value.as_bytes())));
    if !report::is_json() {
        return headers.try_for_each(|(name, value)| report::line(format_args!("{name}: {value}")));
    }
    if remote.key().is_empty() {
        return report::silent_success(folder);
    }
    let mut fields = json!({"name": location.name(), "type": "file", "metadata": {}});
    for (name, value) in headers {
        match name {
            "content-length" => fields["size"] = value.parse::<u64>()?.into(),
            "etag" => fields["etag"] = value.trim_matches('"').into(),
            "last-modified" => {
                fields["lastModified"] = OffsetDateTime::parse(&value, &Rfc2822)?.format(&Rfc3339)?.into()
            }
            "x-amz-version-id" => fields["versionID"] = value.into(),
            name if transfer::is_kept(name) => fields["metadata"][capitalised(name)] = value.into(),
            _ => {}
        }
    }
    report::silent_success(fields)
}

/// Spells the name of a header as the real `mc` does: `Content-Type`.
fn capitalised(header: &str) -> String {
    let before = std::iter::once('-').chain(header.chars());
    header
        .chars()
        .zip(before)
        .map(|(letter, before)| if before == '-' { letter.to_ascii_uppercase() } else { letter })
        .collect()
}

#[derive(Args)]
pub(super) struct Cp {
    /// The sources, then the target
    #[arg(required = true)]
    paths: Vec<String>,
    /// Copy folders: `photos` copies the folder, `photos/` only its content
    #[arg(short, long)]
    recursive: bool,
    /// Headers and metadata, such as "Cache-Control=max-age=60;owner=sales"
    #[arg(long, value_parser = transfer::attributes, default_value = "")]
    attr: HeaderMap,
}

impl Cp {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let Some((target, sources @ [_, ..])) = self.paths.split_last() else { bail!("name a source and a target") };
        let target = aliases.locate(target)?;
        // Ignore an error of `is_folder`: the call fails for a user who has the right to upload, but not to list. If
        // the error has another cause, the upload will report it.
        let into_folder = sources.len() > 1 || target.name().is_empty() || target.is_folder().await.unwrap_or(false);
        for source in sources {
            let source = aliases.locate(source)?;
            let inside = target.join(&source.name())?;
            if source.is_file().await? {
                transfer::copy(&source, if into_folder { &inside } else { &target }, &self.attr, None).await?;
            } else if !source.is_folder().await? {
                bail!("`{source}` does not exist");
            } else if self.recursive {
                let listing = source.list(Depth::Recursive).await?;
                let copy =
                    async |name: &str| transfer::copy(&source.join(name)?, &inside.join(name)?, &self.attr, None).await;
                for_each(listing.keys().filter(|name| !name.is_empty()), copy).await?;
            } else {
                bail!("`{source}` is a folder: add --recursive");
            }
        }
        Ok(())
    }
}

#[derive(Args)]
pub(super) struct Mirror {
    source: String,
    target: String,
    /// Replace files that have changed, judged by their ETag or else by size and time
    #[arg(long, alias = "force")]
    overwrite: bool,
    /// Remove files that the source does not have
    #[arg(long)]
    remove: bool,
    /// Leave out names that match this pattern, such as "*.tmp"
    #[arg(long)]
    exclude: Vec<glob::Pattern>,
}

impl Mirror {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        let (source, target) = (aliases.locate(&self.source)?, aliases.locate(&self.target)?);
        // Fail if the source does not exist. If a mistyped source counted as empty, `--remove` would delete everything
        // in the target.
        if !source.is_folder().await? {
            bail!("there is no folder `{source}`");
        }
        if source.is_inside(&target)? {
            bail!("`{source}` is inside `{target}`, so the mirror could change its own source");
        }
        if let (Location::Remote(server), Location::Local(folder)) = (&source, &target)
            && server.path.is_empty()
            && !self.target.starts_with(['.', '/'])
            && !folder.exists()
        {
            bail!("`{target}` is not an alias: run `mc alias set` first. For a new folder, write `./{target}`");
        }
        let wanted = self.list(&source).await?;
        prepare(&target, &wanted).await?;
        let present = self.list(&target).await?;
        let copy = async |name: &str| -> Result<()> {
            let (from, to, entry) = (source.join(name)?, target.join(name)?, &wanted[name]);
            if let Some(old) = present.get(name) {
                if name.ends_with('/') || !is_outdated(&to, old, entry).await? {
                    return Ok(());
                }
                if !self.overwrite {
                    report::remark(format_args!("`{name}` has changed, but is kept: add --overwrite to replace it"));
                    return Ok(());
                }
            }
            // A local copy gets the source's modification time from the listing. If the source changes
            // during the copy, the source is then newer than the copy, and the next mirror notices the change.
            transfer::copy(&from, &to, &HeaderMap::new(), Some(entry.modified.into())).await
        };
        for_each(wanted.keys(), copy).await?;
        let surplus = present.keys().filter(|name| self.remove && !wanted.contains_key(*name) && !source.skips(name));
        for_each(surplus, async |name| target.join(name)?.remove().await).await
    }

    async fn list(&self, folder: &Location) -> Result<Listing> {
        let mut listing = folder.list(Depth::Recursive).await?;
        listing.retain(|name, _| !name.is_empty() && !self.exclude.iter().any(|pattern| pattern.matches(name)));
        Ok(listing)
    }
}

/// Prepares the target of a mirror. A local target folder is created. If the target is a whole server, the buckets in
/// `wanted` are created there.
async fn prepare(target: &Location, wanted: &Listing) -> Result<()> {
    match target {
        Location::Local(folder) => transfer::create_folder(folder)?,
        Location::Remote(server) if server.path.is_empty() => {
            let mut buckets: Vec<_> = wanted.keys().filter_map(|name| Some(name.split_once('/')?.0)).collect();
            buckets.dedup();
            for bucket in buckets {
                server.client.make_bucket(bucket, HeaderMap::new()).await?;
            }
        }
        Location::Remote(_) => {}
    }
    Ok(())
}

/// Returns whether the existing `copy` at `target` differs from its `source`. Two objects are compared by ETag. If a
/// local file is involved, size and modification time decide.
async fn is_outdated(target: &Location, copy: &Entry, source: &Entry) -> Result<bool> {
    let (Location::Remote(object), Some(old), Some(new)) = (target, &copy.etag, &source.etag) else {
        return Ok(copy.bytes != source.bytes || copy.modified < source.modified);
    };
    // The ETag of a multipart upload contains a dash. Such an ETag depends on the size of the parts, so it can differ
    // for the same content. For such objects, `transfer::copy` stores the source's ETag in the copy's metadata. Compare
    // that stored ETag with the source's current one.
    if old == new || !(old.contains('-') || new.contains('-')) {
        return Ok(old != new);
    }
    let answer = object.client.send(object.call(Method::HEAD)).await;
    let answer = answer.with_context(|| format!("cannot read `{target}`"))?;
    Ok(answer.headers().get(transfer::SOURCE_ETAG).is_none_or(|noted| noted.as_bytes() != new.as_bytes()))
}

#[derive(Args)]
pub(super) struct Rm {
    #[arg(required = true)]
    targets: Vec<String>,
    /// Remove all objects in a folder or bucket
    #[arg(short, long, requires = "force")]
    recursive: bool,
    /// Allow --recursive, and accept that an object is missing
    #[arg(long)]
    force: bool,
    /// Allow removing the objects of all buckets
    #[arg(long)]
    dangerous: bool,
}

impl Rm {
    pub(super) async fn run(self, aliases: &Aliases) -> Result<()> {
        for target in &self.targets {
            let remote = if self.dangerous { aliases.remote(target)? } else { aliases.in_bucket(target)? };
            let target = Location::Remote(remote);
            if target.is_file().await? {
                target.remove().await?;
            } else if !self.recursive && (!self.force || target.is_folder().await?) {
                bail!("there is no object `{target}`. To remove a folder, add --recursive --force");
            }
            if self.recursive {
                remove_content(&target).await?;
            }
        }
        Ok(())
    }
}

pub(super) async fn remove_content(folder: &Location) -> Result<()> {
    for_each(folder.list(Depth::Recursive).await?.keys(), async |name| folder.join(name)?.remove().await).await
}

/// Does `work` for each name. After a failure it goes on with the other names, and fails at the end.
async fn for_each(names: impl Iterator<Item = &String>, work: impl AsyncFn(&str) -> Result<()>) -> Result<()> {
    let mut results = futures::stream::iter(names).map(|name| work(name)).buffer_unordered(TRANSFERS_MAX);
    let mut failures = 0;
    while let Some(result) = results.next().await {
        if let Err(error) = result {
            report::failure(&error);
            failures += 1;
        }
    }
    if failures > 0 {
        bail!("{failures} of the files failed");
    }
    Ok(())
}
