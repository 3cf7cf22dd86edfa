//! The trait that every kind of source implements.

use std::ops::Range;

use bytes::Bytes;
use cairn_http_client::AnswerBody;
use cairn_remotes::{Extent, ListCursor, ListQuery, ObjectHead, ObjectName, Versions};
use cairn_runtime::boxed;
use cairn_s3::acl::AccessControlPolicy;
use cairn_s3::checksum::{ChecksumValue, Md5Digest};
use cairn_types::UnixMillis;
use cairn_types::s3::Retention;
use futures::StreamExt;
use futures::stream::{self, BoxStream};

use crate::azure::AzureCursor;
use crate::error::SourceError;
use crate::folder::FolderCursor;

/// All keys are the source's own, with their whole prefix. All calls are safe to cancel.
pub trait Source: Send + Sync {
    fn abilities(&self) -> Abilities;

    /// Returns the first page of `query`, or the page at `cursor`. Only S3 knows delimiters.
    #[boxed]
    async fn list(&self, query: ListQuery<'_>, cursor: Option<Cursor>) -> Result<Page, SourceError>;

    /// Returns the entries that a listing would show for one key. A missing key has none.
    #[boxed]
    async fn versions_of(&self, key: &str, versions: Versions) -> Result<Vec<Entry>, SourceError>;

    #[boxed]
    async fn head(&self, name: ObjectName<'_>) -> Result<ObjectHead, SourceError>;

    /// Begins to read exactly this version, or fails with `Changed` or `Missing`.
    #[boxed]
    async fn open(&self, entry: &Entry, extent: Extent) -> Result<Opened, SourceError>;

    /// Returns the tags, sorted.
    #[boxed]
    async fn tags(&self, _entry: &Entry) -> Result<Vec<(String, String)>, SourceError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn acl(&self, _entry: &Entry) -> Result<Option<AccessControlPolicy>, SourceError> {
        Ok(None)
    }

    #[boxed]
    async fn retention(&self, _entry: &Entry) -> Result<Option<Retention>, SourceError> {
        Ok(None)
    }

    #[boxed]
    async fn legal_hold(&self, _entry: &Entry) -> Result<bool, SourceError> {
        Ok(false)
    }

    /// Returns whether the source serves `a/b`, but leaves it out of all listings while the key `a` exists.
    #[boxed]
    async fn hides_nested_keys(&self) -> Result<bool, SourceError> {
        Ok(false)
    }

    /// Returns how far the source's clock is ahead of ours, judged by its answers so far.
    fn clock_offset_millis(&self) -> i64 {
        0
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Abilities {
    /// Whether a listing can begin at any key cheaply. Otherwise it reads and skips the earlier keys.
    pub seeks: bool,
    /// Whether [`Extent::Range`] works.
    pub ranges: bool,
}

/// An object, a version or a delete marker in a listing.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Entry {
    /// Can be too long for Cairn, or no UTF-8.
    pub key: Bytes,
    pub kind: EntryKind,
    /// `None` if the listing shows no versions. Empty for the null version.
    pub version_id: Option<String>,
    pub is_latest: bool,
    pub size: Option<u64>,
    pub modified: Option<UnixMillis>,
    /// A file's `ctime`. `mv` and `cp -p` give a new file an old `modified`, but cannot set this time.
    pub changed: Option<UnixMillis>,
    /// An S3 source's ETag, as given and without quotes. For other sources, any text that changes with the bytes.
    pub etag: String,
    /// The MD5 that the listing promises. Never taken from an ETag.
    pub md5: Option<Md5Digest>,
    /// The source's name of the storage class. Empty for the standard class.
    pub class: String,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum EntryKind {
    #[default]
    Object,
    DeleteMarker,
    /// Something that is only reported, with this reason: for example, a symbolic link.
    Unreadable(String),
}

impl Entry {
    /// Begins the entry of a source that has no versions.
    pub(crate) fn unversioned(key: Bytes) -> Self {
        Self { key, is_latest: true, ..Self::default() }
    }

    /// Describes the version that [`Source::head`] has found, so that it can be opened. Its time has whole seconds.
    pub fn of_head(name: ObjectName<'_>, head: &ObjectHead) -> Self {
        Self {
            key: Bytes::from(name.key.to_owned()),
            version_id: Some(head.version_id.clone()),
            is_latest: name.version_id.is_none(),
            size: head.size,
            modified: head.modified,
            etag: head.etag.clone(),
            class: head.class.clone(),
            ..Self::default()
        }
    }

    /// Returns the version id. It is empty for a version without an id.
    pub fn id(&self) -> &str {
        self.version_id.as_deref().unwrap_or_default()
    }

    pub fn is_marker(&self) -> bool {
        self.kind == EntryKind::DeleteMarker
    }

    /// Returns the name for a request. A latest null version gets no id, because not every store knows `null`.
    pub fn name(&self) -> Result<ObjectName<'_>, SourceError> {
        let key = str::from_utf8(&self.key).map_err(|_| SourceError::Refused("the key is not UTF-8".to_owned()))?;
        Ok(ObjectName { key, version_id: self.version_id.as_deref().filter(|id| !(id.is_empty() && self.is_latest)) })
    }
}

#[derive(Default, Debug)]
pub struct Page {
    /// Sorted by the bytes of the key. All versions of a key are on one page, newest first.
    pub entries: Vec<Entry>,
    pub prefixes: Vec<Bytes>,
    /// `None` at the end.
    pub next: Option<Cursor>,
}

/// Continues a listing. After a restart, begin a new listing after the last key instead.
#[derive(Clone, Debug)]
pub enum Cursor {
    S3(Box<ListCursor>),
    Azure(Box<AzureCursor>),
    Folder(Box<FolderCursor>),
    /// Bytes that only the source understands.
    Token(Bytes),
}

/// Ends with an error if bytes are missing. The reader checks the checksums.
pub type Body = BoxStream<'static, Result<Bytes, SourceError>>;

pub struct Opened {
    pub head: ObjectHead,
    /// The position of `body` in the object. `None` for a whole body of unknown length.
    pub range: Option<Range<u64>>,
    /// For [`Extent::Part`]: the checksum of the part.
    pub part_checksum: Option<ChecksumValue>,
    pub body: Body,
}

/// Streams an HTTP answer, which must have `length` bytes if that is given.
pub(crate) fn body_of(answer: AnswerBody, length: Option<u64>) -> Body {
    let pieces = stream::try_unfold((answer, 0), move |(mut answer, before)| async move {
        let piece = answer.next_piece().await.map_err(|error| SourceError::Cut(error.to_string()))?;
        let read = before + piece.as_ref().map_or(0, |piece| piece.len() as u64);
        match length {
            Some(length) if read > length || read < length && piece.is_none() => {
                Err(SourceError::Cut(format!("it has {read} bytes instead of {length}")))
            }
            _ => Ok(piece.map(|piece| (piece, (answer, read)))),
        }
    });
    pieces.boxed()
}
