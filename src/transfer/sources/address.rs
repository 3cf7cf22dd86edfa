//! Says where a source is, and opens it.

use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use cairn_encryption::KeyRing;
use cairn_http_client::OutboundAllow;
use cairn_remotes::{ListQuery, Remotes, StorePin, printable};
use cairn_runtime::{Context, boxed};
use cairn_types::record::{record, record_choice};

use crate::azure::AzureSource;
use crate::error::SourceError;
use crate::folder::FolderSource;
use crate::pacing::OpenSource;
use crate::s3::S3Source;
use crate::source::Source;
use crate::url::Url;
use crate::url_list::{ListFile, UrlList};
use crate::web_client::WebClient;
use crate::web_origin::WebOrigin;

record! {
    #[derive(Eq)]
    pub struct S3Address {
        1 => pub remote: String,
        2 => pub bucket: String,
        /// The store that must answer. From format 3 on, `start` or the next pass sets it.
        40 => pub pin: Option<StorePin>,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListAddress {
        /// An absolute path on the replicators, or the list's own URL without password and query.
        1 => pub place: String,
        /// The whole URL, encrypted with the cluster key for this place. Empty for a path.
        2 => pub wrapped_url: Bytes,
    }
}

record_choice! {
    #[derive(Eq)]
    pub enum SourceAddress {
        1 => S3(S3Address),
        /// The name of a remote that is an Azure container.
        2 => Azure(String),
        /// An absolute path on the replicators.
        3 => Folder(String),
        /// The place of a list of URLs.
        4 => HttpList(ListAddress),
        /// The URL to which keys are appended.
        5 => Web(String),
    }
}

impl SourceAddress {
    pub fn as_s3(&self) -> Option<&S3Address> {
        if let Self::S3(address) = self { Some(address) } else { None }
    }

    pub fn s3(remote: &str, bucket: &str) -> Self {
        Self::S3(S3Address { remote: remote.to_owned(), bucket: bucket.to_owned(), ..S3Address::default() })
    }

    pub fn folder(path: &str) -> Result<Self, String> {
        absolute_path(path).map(Self::Folder)
    }

    pub fn web(url: &str) -> Result<Self, String> {
        let url = Url::parse(url)?;
        if url.login().is_some() || !url.query().is_empty() {
            return Err("the URL of an origin can have neither a password nor a query".to_owned());
        }
        Ok(Self::Web(format!("{}{}/", url.server(), url.path().trim_end_matches('/'))))
    }

    /// Returns whether both addresses name one source, perhaps with different secrets or pins.
    pub fn is_same_place(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::HttpList(one), Self::HttpList(other)) => one.place == other.place,
            (Self::S3(one), Self::S3(other)) => one.remote == other.remote && one.bucket == other.bucket,
            _ => self == other,
        }
    }

    pub fn is_s3(&self) -> bool {
        matches!(self, Self::S3(_))
    }

    /// Returns the name of the remote that the source needs.
    pub fn remote(&self) -> Option<&str> {
        match self {
            Self::S3(S3Address { remote, .. }) | Self::Azure(remote) => Some(remote),
            Self::Folder(_) | Self::HttpList(_) | Self::Web(_) => None,
        }
    }
}

fn absolute_path(text: &str) -> Result<String, String> {
    let path = Path::new(text);
    if !path.is_absolute() || path.components().any(|name| name == Component::ParentDir) {
        return Err("the path must begin with `/` and contain no `..`".to_owned());
    }
    Ok(PathBuf::from_iter(path.components()).to_string_lossy().into_owned())
}

impl fmt::Display for SourceAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::S3(address) => write!(f, "{}/{}", address.remote, printable(&address.bucket)),
            Self::Azure(text) | Self::Folder(text) | Self::Web(text) => f.write_str(&printable(text)),
            Self::HttpList(list) => f.write_str(&printable(&list.place)),
        }
    }
}

/// Everything that a process needs to open sources.
#[derive(Clone)]
pub struct Sources {
    pub context: Context,
    pub remotes: Remotes,
    pub outbound_allow: OutboundAllow,
    pub import_roots: Vec<PathBuf>,
    /// Whether this process is a `cairn server`, so that no other process can have other import roots.
    pub is_only_process: bool,
    /// Encrypts the URLs of lists.
    pub key: KeyRing,
}

impl Sources {
    /// Prepares a source without calling it. Fails if this process cannot read it. Keep the result: it holds the limits
    /// and the source's health, and follows the changes of its remote.
    pub fn open(&self, address: &SourceAddress) -> Result<OpenSource, SourceError> {
        let Self { context, remotes, .. } = self;
        let source: Arc<dyn Source> = match address {
            SourceAddress::S3(address) => Arc::new(S3Source::new(remotes.clone(), address.clone())),
            SourceAddress::Azure(name) => Arc::new(AzureSource::new(context, remotes.clone(), name)),
            SourceAddress::Folder(path) => Arc::new(self.folder(path)?),
            SourceAddress::HttpList(list) => {
                // The lines of a file are the administrator's. Those of a list with a URL are chosen by its server.
                let is_served = !list.wrapped_url.is_empty();
                let client = WebClient::new(context, is_served.then(|| self.outbound_allow.clone()))
                    .called_by(remotes.cluster());
                Arc::new(UrlList::new(context, self.list_file(list)?, client))
            }
            SourceAddress::Web(url) => Arc::new(WebOrigin::new(context, Url::parse(url).map_err(unavailable)?)),
        };
        Ok(OpenSource::new(&context.clock, source))
    }

    /// Checks that a source can be listed. The gateway of a cluster accepts a path that only replicators may have.
    #[boxed]
    pub async fn check(&self, address: &SourceAddress) -> Result<(), SourceError> {
        match self.open(address) {
            Err(_) if !self.is_only_process => Ok(()),
            source => source?.background().list(ListQuery { max: 1, ..ListQuery::default() }, None).await.map(drop),
        }
    }

    /// Returns the address of the list of URLs that has this path or URL.
    pub fn url_list(&self, place: &str) -> Result<SourceAddress, String> {
        let mut list = ListAddress::default();
        if place.contains("://") {
            let url = Url::parse(place)?;
            list.place = format!("{}{}", url.server(), url.path());
            list.wrapped_url = self.key.wrap(&[list.place.as_bytes()], self.context.entropy.bytes(), place.as_bytes());
        } else {
            list.place = absolute_path(place)?;
        }
        Ok(SourceAddress::HttpList(list))
    }

    fn folder(&self, path: &str) -> Result<FolderSource, SourceError> {
        FolderSource::new(&self.context.clock, &self.import_roots, path.as_ref()).ok_or_else(|| {
            unavailable(format!("the setting import-roots of this process does not include {}", printable(path)))
        })
    }

    fn list_file(&self, list: &ListAddress) -> Result<ListFile, SourceError> {
        if list.wrapped_url.is_empty() {
            let (folder, name) = list.place.split_at(list.place.rfind('/').map_or(0, |slash| slash + 1));
            return Ok(ListFile::Local { folder: self.folder(folder)?, name: name.to_owned() });
        }
        let url = self.key.unwrap(&[list.place.as_bytes()], &list.wrapped_url).map_err(unavailable)?;
        let url = Url::parse(&String::from_utf8_lossy(&url)).map_err(unavailable)?;
        let client = WebClient::new(&self.context, None).called_by(self.remotes.cluster());
        Ok(ListFile::Web { client: Box::new(client), url })
    }
}

fn unavailable(reason: impl fmt::Display) -> SourceError {
    SourceError::Unavailable(reason.to_string())
}
