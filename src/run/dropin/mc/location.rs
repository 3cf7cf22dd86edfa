//! Finds, lists and removes local files and S3 objects through one interface, for our replacement of MinIO's client
//! `mc`.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::Metadata;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use anyhow::{Context as _, Result, bail};
use cairn_s3::address::percent_decode;
use cairn_s3_client::{Call, S3Client, bucket_and_key, found};
use http::Method;
use serde::Deserialize;
use serde_json::json;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::report;

#[derive(Clone)]
pub(super) enum Location {
    Local(PathBuf),
    Remote(Remote),
}

#[derive(Clone)]
pub(super) struct Remote {
    pub(super) client: Rc<S3Client>,
    pub(super) alias: String,
    /// `BUCKET/KEY`, `BUCKET`, or empty for the whole server.
    pub(super) path: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    OneLevel,
    Recursive,
}

/// The content of a folder, by relative name. Names of folders and buckets end with `/`.
pub(super) type Listing = BTreeMap<String, Entry>;

pub(super) struct Entry {
    pub(super) bytes: u64,
    pub(super) modified: OffsetDateTime,
    pub(super) etag: Option<String>,
}

impl Entry {
    const FOLDER: Self = Self { bytes: 0, modified: OffsetDateTime::UNIX_EPOCH, etag: None };

    fn of_file(metadata: &Metadata) -> Result<Self> {
        Ok(Self { bytes: metadata.len(), modified: metadata.modified()?.into(), etag: None })
    }
}

impl Location {
    /// Returns the location of `name` in this folder. In a local folder, some names are refused: `../x` would lead out
    /// of the folder, and `a//b` would become the same file as `a/b`.
    pub(super) fn join(&self, name: &str) -> Result<Self> {
        let stays_inside = || name.split_terminator('/').all(|part| !matches!(part, "" | "." | ".."));
        match self {
            Self::Remote(remote) => Ok(Self::Remote(remote.join(name))),
            Self::Local(folder) if stays_inside() => Ok(Self::Local(folder.join(name))),
            Self::Local(_) => bail!("the key `{name}` cannot be a file inside `{self}`"),
        }
    }

    /// Returns whether this folder is `outer` or lies inside it. Two host names count as two servers, even if both
    /// names lead to the same server.
    pub(super) fn is_inside(&self, outer: &Self) -> Result<bool> {
        Ok(match (self, outer) {
            (Self::Local(inner), Self::Local(outer)) => {
                outer.exists() && inner.canonicalize()?.starts_with(outer.canonicalize()?)
            }
            (Self::Remote(inner), Self::Remote(outer)) => {
                inner.client.http.endpoint().host_header() == outer.client.http.endpoint().host_header()
                    && inner.join("").path.starts_with(&outer.join("").path)
            }
            _ => false,
        })
    }

    /// Returns whether a listing of this folder leaves out `name`. It does if some component of the path `name` is a
    /// special file (such as a socket) or a symbolic link to a folder.
    pub(super) fn skips(&self, name: &str) -> bool {
        let Self::Local(folder) = self else { return false };
        let mut path = folder.clone();
        name.split('/').any(|part| {
            path.push(part);
            path.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir()) && !path.is_file()
        })
    }

    /// Returns the text after the last slash. It is empty for `photos/` and for `.`.
    pub(super) fn name(&self) -> String {
        let path = match self {
            Self::Local(path) => path.to_string_lossy(),
            Self::Remote(remote) => remote.path.as_str().into(),
        };
        path.rsplit('/').next().filter(|name| !matches!(*name, "." | "..")).unwrap_or_default().to_owned()
    }

    /// Returns whether a file or an object has exactly this name.
    pub(super) async fn is_file(&self) -> Result<bool> {
        match self {
            Self::Local(path) => Ok(path.exists() && !path.is_dir()),
            Self::Remote(remote) if remote.key().is_empty() || remote.path.ends_with('/') => Ok(false),
            Self::Remote(remote) => Ok(found(remote.client.send(remote.call(Method::HEAD)).await)?.is_some()),
        }
    }

    /// Returns whether this is a local folder, a bucket, or a folder that contains objects.
    pub(super) async fn is_folder(&self) -> Result<bool> {
        match self {
            Self::Local(path) => Ok(path.is_dir()),
            Self::Remote(remote) if remote.key().is_empty() => Ok(true),
            Self::Remote(remote) => {
                let page: Page = remote.client.xml(remote.join("").list_call().query("max-keys", "1")).await?;
                Ok(!page.contents.is_empty())
            }
        }
    }

    /// Lists this folder. A recursive listing has no entries for subfolders. So if one of its names ends with `/`, that
    /// is a bucket, or an object whose key ends with `/`.
    pub(super) async fn list(&self, depth: Depth) -> Result<Listing> {
        let listing = match self {
            Self::Local(folder) => list_files(folder, depth),
            Self::Remote(remote) if remote.path.is_empty() => remote.list_buckets(depth).await,
            Self::Remote(remote) => remote.join("").list_prefix(depth).await,
        };
        listing.with_context(|| format!("cannot list `{self}`"))
    }

    /// Removes a file or an object. Never removes a bucket.
    pub(super) async fn remove(&self) -> Result<()> {
        let removed = match self {
            Self::Local(path) => std::fs::remove_file(path).map_err(Into::into),
            Self::Remote(remote) if remote.key().is_empty() => return Ok(()),
            Self::Remote(remote) => remote.client.send(remote.call(Method::DELETE)).await.map(drop),
        };
        removed.with_context(|| format!("cannot remove `{self}`"))?;
        report::success(format_args!("Removed `{self}`."), json!({"key": self.to_string()}))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => write!(f, "{}", path.display()),
            Self::Remote(remote) => write!(f, "{}/{}", remote.alias, remote.path),
        }
    }
}

fn list_files(top: &Path, depth: Depth) -> Result<Listing> {
    let (mut listing, mut folders) = (Listing::new(), vec![String::new()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(top.join(&folder))? {
            let entry = entry?;
            let name = entry.file_name();
            let name = format!("{folder}{}", name.to_str().with_context(|| format!("{name:?} is not UTF-8"))?);
            let metadata = std::fs::metadata(entry.path()).with_context(|| format!("cannot read {name}"))?;
            if metadata.is_file() {
                listing.insert(name, Entry::of_file(&metadata)?);
            } else if !entry.file_type()?.is_dir() {
                // A link to a folder could form a loop, or let `mirror --remove` delete files elsewhere.
                report::remark(format_args!("`{name}` is skipped: it is a special file or a link to a folder"));
            } else if depth == Depth::Recursive {
                folders.push(name + "/");
            } else {
                listing.insert(name + "/", Entry::of_file(&metadata)?);
            }
        }
    }
    Ok(listing)
}

impl Remote {
    pub(super) fn bucket(&self) -> &str {
        bucket_and_key(&self.path).0
    }

    pub(super) fn key(&self) -> &str {
        bucket_and_key(&self.path).1
    }

    pub(super) fn call(&self, method: Method) -> Call {
        Call::new(method, &self.path)
    }

    pub(super) fn join(&self, name: &str) -> Self {
        let slash = if self.path.is_empty() || self.path.ends_with('/') { "" } else { "/" };
        Self { path: format!("{}{slash}{name}", self.path), ..self.clone() }
    }

    fn list_call(&self) -> Call {
        let call = Call::new(Method::GET, self.bucket());
        call.query("list-type", "2").query("encoding-type", "url").query("prefix", self.key())
    }

    /// Lists the keys that begin with this path. The names omit the path up to its last slash: for the path
    /// `bucket/photos/a`, the key `photos/ant.jpg` is listed as `ant.jpg`.
    pub(super) async fn list_prefix(&self, depth: Depth) -> Result<Listing> {
        let folder = self.key().trim_end_matches(|character| character != '/');
        let name = |encoded: &str| -> Result<String> {
            let key = String::from_utf8(percent_decode(&encoded.replace('+', " "))?.into_owned())?;
            Ok(key.strip_prefix(folder).context("the server lists a key with another prefix")?.to_owned())
        };
        let (mut listing, mut call) = (Listing::new(), self.list_call());
        loop {
            if depth == Depth::OneLevel {
                call = call.query("delimiter", "/");
            }
            let page: Page = self.client.xml(call).await?;
            for object in page.contents {
                let modified = OffsetDateTime::parse(&object.last_modified, &Rfc3339)?;
                listing.insert(name(&object.key)?, Entry { bytes: object.size, modified, etag: object.e_tag });
            }
            for folder in page.common_prefixes {
                listing.insert(name(&folder.prefix)?, Entry::FOLDER);
            }
            if !page.is_truncated {
                return Ok(listing);
            }
            let token = page.next_continuation_token.context("the truncated listing has no continuation token")?;
            call = self.list_call().query("continuation-token", &token);
        }
    }

    async fn list_buckets(&self, depth: Depth) -> Result<Listing> {
        let mut listing = Listing::new();
        for bucket in self.client.xml::<BucketPage>(self.call(Method::GET)).await?.buckets.bucket {
            let folder = bucket.name + "/";
            if depth == Depth::Recursive {
                let objects = self.join(&folder).list_prefix(depth).await?;
                listing.extend(objects.into_iter().map(|(key, entry)| (format!("{folder}{key}"), entry)));
            }
            let modified = OffsetDateTime::parse(&bucket.creation_date, &Rfc3339)?;
            listing.insert(folder, Entry { modified, ..Entry::FOLDER });
        }
        Ok(listing)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Page {
    /// Whether more pages follow. The field has no default, so that another kind of XML document fails to parse and
    /// never counts as an empty listing.
    is_truncated: bool,
    next_continuation_token: Option<String>,
    #[serde(default)]
    contents: Vec<ListedObject>,
    #[serde(default)]
    common_prefixes: Vec<ListedFolder>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedObject {
    key: String,
    size: u64,
    last_modified: String,
    e_tag: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedFolder {
    prefix: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BucketPage {
    buckets: ListedBuckets,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedBuckets {
    #[serde(default)]
    bucket: Vec<ListedBucket>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedBucket {
    name: String,
    creation_date: String,
}
