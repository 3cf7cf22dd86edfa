//! Copies one file or object, for our replacement of MinIO's client `mc`. The target appears complete or not at all.

use std::fs::{File, Permissions};
use std::io::{Read, Write};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail, ensure};
use bytes::{Bytes, BytesMut};
use cairn_http_client::AnswerBody;
use cairn_s3::archive::controls_unpacking;
use cairn_types::MIB;
use http::{HeaderMap, Method, header};
use serde::Deserialize;
use serde_json::json;

use super::location::{Entry, Location, Remote};
use super::report;
use super::selection::Object;
use super::tag::Tags;
use super::write_flags::WriteFlags;

/// Size of a part of a multipart upload. Parts are larger if the object would otherwise need more than [`PARTS_MAX`] of
/// them. A transfer keeps one part in memory.
const PART_BYTES: u64 = 16 * MIB;
const PARTS_MAX: u64 = 10_000;

/// The parts of a stream of unknown length double in size after each group of this many. With [`PART_BYTES`], the last
/// parts have 256 MiB, and the stream can have 968 GiB.
const PARTS_OF_ONE_SIZE: u64 = 2_000;

/// S3's limit for the body of one request.
const REQUEST_BYTES_MAX: u64 = 5 * 1024 * MIB;

/// The metadata header in which `--preserve` stores the attributes of a file, as `mode:33188/mtime:SECONDS#NANOS`.
const FILE_ATTRIBUTES: &str = "x-amz-meta-mc-attrs";

/// The headers that a copy keeps, besides `x-amz-meta-*`.
const KEPT_HEADERS: [&str; 6] =
    ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"];

/// The metadata header in which a copied object stores the ETag of its source. It is set if the source or the copy is a
/// multipart upload, because their ETags can then differ for the same content. `mc mirror` reads it.
pub(super) const SOURCE_ETAG: &str = "x-amz-meta-mc-source-etag";

/// S3's limit for the names and values of user metadata.
const METADATA_BYTES_MAX: usize = 2048;

/// The copy of one file or object.
pub(super) struct Transfer {
    pub(super) from: Location,
    pub(super) to: Location,
    /// The version of the source, if it is not the current one.
    pub(super) version: Option<String>,
    /// If `to` is a file, this becomes its modification time.
    pub(super) modified: Option<SystemTime>,
}

impl Transfer {
    pub(super) fn new(from: Location, to: Location) -> Self {
        Self { from, to, version: None, modified: None }
    }

    pub(super) async fn run(&self, flags: &WriteFlags) -> Result<()> {
        let copied = Box::pin(self.copy(flags)).await;
        self.print(copied.with_context(|| format!("cannot copy `{}` to `{}`", self.from, self.to))?)
    }

    pub(super) fn print(&self, bytes: u64) -> Result<()> {
        let Self { from, to, .. } = self;
        let fields = json!({"source": from.to_string(), "target": to.to_string(), "size": bytes});
        report::success(format_args!("`{from}` -> `{to}`"), fields)
    }

    /// Returns whether the target is a local folder. A key that ends with a slash becomes one.
    fn makes_folder(&self) -> bool {
        matches!(self.to, Location::Local(_)) && self.to.to_string().ends_with('/')
    }

    /// Returns whether the source has bytes that the copy lacks.
    pub(super) async fn leaves_bytes_behind(&self) -> Result<bool> {
        match &self.from {
            Location::Remote(object) if self.makes_folder() && !object.key().is_empty() => {
                Ok(Entry::of_object(object.client.send(object.call(Method::HEAD)).await?.headers()).bytes > 0)
            }
            _ => Ok(false),
        }
    }

    /// Returns the number of bytes.
    async fn copy(&self, flags: &WriteFlags) -> Result<u64> {
        match (&self.from, &self.to) {
            (_, Location::Local(path)) if self.makes_folder() => create_folder(path).map(|()| 0),
            (_, Location::Local(path)) => {
                let source = self.open(flags).await?;
                let attributes = source.headers.get(FILE_ATTRIBUTES).filter(|_| flags.preserve);
                let kept =
                    attributes.and_then(|text| text.to_str().ok()).map(FileAttributes::parse).unwrap_or_default();
                download(source, path, FileAttributes { modified: self.modified.or(kept.modified), ..kept }).await
            }
            // A bucket has no content of its own.
            (Location::Remote(bucket), _) if bucket.key().is_empty() => Ok(0),
            (_, Location::Remote(remote)) if remote.key().is_empty() => bail!("the target names no bucket"),
            (_, Location::Remote(remote)) => upload(self.open(flags).await?, remote, flags).await,
        }
    }

    /// Opens the source, and adds the headers that only some copies keep.
    async fn open(&self, flags: &WriteFlags) -> Result<Source> {
        let mut source = Source::open(&self.from, self.version.as_deref()).await?;
        match (&self.from, &self.to) {
            (Location::Local(path), _) if flags.preserve => {
                let file = path.metadata()?;
                let time = format!("{}#{}", file.mtime(), file.mtime_nsec());
                let text =
                    format!("atime:{time}/gid:{}/mode:{}/mtime:{time}/uid:{}", file.gid(), file.mode(), file.uid());
                source.headers.insert(FILE_ATTRIBUTES, text.parse()?);
            }
            // Within one server, the real `mc` sends CopyObject, which keeps the tags.
            (Location::Remote(from), Location::Remote(to))
                if source.has_tags && (flags.preserve || from.host() == to.host()) =>
            {
                if let Some(tags) = Tags::of(&Object { remote: from.clone(), version: self.version.clone() }).await? {
                    source.headers.insert("x-amz-tagging", tags.to_header()?);
                }
            }
            _ => {}
        }
        Ok(source)
    }
}

/// The attributes that a new file gets instead of the usual ones.
#[derive(Default)]
pub(super) struct FileAttributes {
    modified: Option<SystemTime>,
    mode: Option<u32>,
}

impl FileAttributes {
    /// Reads the value of [`FILE_ATTRIBUTES`]. The object's writer has chosen it, so the owner and bits such as
    /// set-user-id are left out.
    fn parse(text: &str) -> Self {
        let value = |name: &str| text.split('/').find_map(|pair| pair.strip_prefix(name));
        let modified = value("mtime:").and_then(|time| {
            let (seconds, nanos) = time.split_once('#').unwrap_or((time, "0"));
            let whole = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds.parse().ok()?))?;
            whole.checked_add(Duration::from_nanos(nanos.parse().ok()?))
        });
        Self { modified, mode: value("mode:").and_then(|mode| mode.parse::<u32>().ok()).map(|mode| mode & 0o777) }
    }
}

/// A file, an object or standard input that is being read.
pub(super) struct Source {
    reader: Reader,
    /// 0 if the length is unknown.
    bytes: u64,
    headers: HeaderMap,
    has_tags: bool,
}

enum Reader {
    Local(Box<dyn Read>),
    Object(AnswerBody),
}

impl Source {
    /// The content type is guessed from `name`.
    pub(super) fn standard_input(name: &str) -> Result<Self> {
        Self::local(Box::new(std::io::stdin()), Path::new(name))
    }

    fn local(reader: Box<dyn Read>, name: &Path) -> Result<Self> {
        let kind = mime_guess::from_path(name).first_raw().unwrap_or("application/octet-stream");
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, kind.parse()?)]);
        Ok(Self { bytes: 0, reader: Reader::Local(reader), headers, has_tags: false })
    }

    pub(super) async fn open(location: &Location, version: Option<&str>) -> Result<Self> {
        match location {
            Location::Local(path) => {
                ensure!(version.is_none(), "the file `{location}` has no versions");
                let file = File::open(path).with_context(|| format!("cannot read `{location}`"))?;
                Ok(Self { bytes: file.metadata()?.len(), ..Self::local(Box::new(file), path)? })
            }
            Location::Remote(remote) if remote.key().is_empty() => bail!("`{location}` is not an object"),
            Location::Remote(remote) => {
                let object = Object { remote: remote.clone(), version: version.map(str::to_owned) };
                let (head, body) = remote.client.send(object.call(Method::GET)).await?.into_parts();
                let kept = head.headers.iter().filter(|(name, _)| is_kept(name.as_str()));
                let mut headers: HeaderMap = kept.map(|(name, value)| (name.clone(), value.clone())).collect();
                let bytes = body.announced_bytes().unwrap_or(0);
                headers.remove(SOURCE_ETAG);
                if let Some(etag) = head.headers.get(header::ETAG)
                    && (bytes >= PART_BYTES || etag.as_bytes().contains(&b'-'))
                {
                    let used: usize = headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
                    // Leave `SOURCE_ETAG` out if the user metadata would then exceed its size limit. Every later run of
                    // `mc mirror` then treats the copy as outdated.
                    if used + SOURCE_ETAG.len() + etag.len() <= METADATA_BYTES_MAX {
                        headers.insert(SOURCE_ETAG, etag.clone());
                    }
                }
                let has_tags = head.headers.get("x-amz-tagging-count").is_some_and(|count| count != "0");
                Ok(Self { headers, bytes, reader: Reader::Object(body), has_tags })
            }
        }
    }

    /// Returns the number of bytes.
    pub(super) async fn write_to(mut self, output: &mut impl Write) -> Result<u64> {
        let mut bytes = 0;
        while let Some(piece) = self.next_piece().await? {
            output.write_all(&piece)?;
            bytes += piece.len() as u64;
        }
        output.flush()?;
        Ok(bytes)
    }

    pub(super) async fn next_piece(&mut self) -> Result<Option<Bytes>> {
        match &mut self.reader {
            Reader::Object(body) => Ok(body.next_piece().await?),
            Reader::Local(file) => {
                let mut piece = Vec::new();
                Ok((file.take(MIB).read_to_end(&mut piece)? > 0).then(|| piece.into()))
            }
        }
    }

    /// Reads the next part. Only the last part can be shorter than `wanted`. Returns no bytes at the end of the source.
    async fn next_part(&mut self, wanted: u64) -> Result<Bytes> {
        let mut part = BytesMut::new();
        while (part.len() as u64) < wanted
            && let Some(piece) = self.next_piece().await?
        {
            part.extend_from_slice(&piece);
        }
        Ok(part.freeze())
    }
}

/// Returns whether a copy keeps this header. Headers that ask the server to unpack an archive are dropped. Otherwise
/// the server would unpack the copy.
pub(super) fn is_kept(header: &str) -> bool {
    match header.strip_prefix("x-amz-meta-") {
        Some(name) => !controls_unpacking(name),
        None => KEPT_HEADERS.contains(&header),
    }
}

/// Returns the number of bytes.
pub(super) async fn download(source: Source, path: &Path, attributes: FileAttributes) -> Result<u64> {
    // Write directly to a device such as /dev/null. The rename below would replace it with a regular file.
    if path.exists() && !path.is_file() {
        return source.write_to(&mut File::create(path)?).await;
    }
    let path = std::path::absolute(path)?;
    let folder = path.parent().context("the target has no name")?;
    create_folder(folder)?;
    // The temporary name is random. A process id would not be unique: processes in different containers often have the
    // same id, and may share a volume.
    let unfinished = folder.join(format!(".mc-{:x}", cairn_runtime::production::system_entropy().u64()));
    let mut file = File::create_new(&unfinished)?;
    let written = source.write_to(&mut file).await;
    let saved = written.and_then(|bytes| {
        if let Some(modified) = attributes.modified {
            unless_refused(file.set_modified(modified), "time", &path)?;
        }
        if let Some(mode) = attributes.mode {
            unless_refused(file.set_permissions(Permissions::from_mode(mode)), "mode", &path)?;
        }
        file.sync_all()?;
        std::fs::rename(&unfinished, &path)?;
        File::open(folder)?.sync_all()?;
        Ok(bytes)
    });
    saved.inspect_err(|_| {
        let _ = std::fs::remove_file(&unfinished);
    })
}

/// Turns the error of a file system that does not let this user set an attribute, such as exFAT, into a warning.
fn unless_refused(set: std::io::Result<()>, attribute: &str, path: &Path) -> std::io::Result<()> {
    use std::io::ErrorKind::{InvalidInput, PermissionDenied, Unsupported};
    match set {
        Err(error) if matches!(error.kind(), PermissionDenied | Unsupported | InvalidInput) => {
            eprintln!("mc: {} is copied without its {attribute}: {error}", path.display());
            Ok(())
        }
        set => set,
    }
}

/// Creates a folder and its missing parents. Syncs them, so that they survive a power cut.
pub(super) fn create_folder(folder: &Path) -> Result<()> {
    let folder = std::path::absolute(folder)?;
    let missing = folder.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    std::fs::create_dir_all(&folder)?;
    for parent in folder.ancestors().skip(1).take(missing) {
        File::open(parent)?.sync_all()?;
    }
    Ok(())
}

/// Returns the size of the part that follows `done` others. `first` is the size of the first part.
fn part_bytes(first: u64, source_bytes: u64, done: u64) -> u64 {
    let doublings = if source_bytes == 0 { done / PARTS_OF_ONE_SIZE } else { 0 };
    // A part can exceed its size by one piece of the source.
    (first << doublings).max(source_bytes.div_ceil(PARTS_MAX)).min(REQUEST_BYTES_MAX - MIB)
}

/// Returns the number of bytes.
pub(super) async fn upload(mut source: Source, target: &Remote, flags: &WriteFlags) -> Result<u64> {
    #[derive(Deserialize)]
    struct Begun {
        #[serde(rename = "UploadId")]
        id: String,
    }

    let client = &target.client;
    let mut headers = source.headers.clone();
    headers.extend(flags.headers(target)?);
    let mut size = flags.part_size.unwrap_or(PART_BYTES);
    if flags.disable_multipart {
        ensure!(source.bytes < REQUEST_BYTES_MAX - MIB, "a file of 5 GiB needs parts: remove --disable-multipart");
        size = size.max(source.bytes + 1);
    }
    let wanted = part_bytes(size, source.bytes, 0);
    let first = source.next_part(wanted).await?;
    let bytes = first.len() as u64;
    if bytes < wanted {
        return client.send(target.call(Method::PUT).headers(headers).body(first)).await.map(|_| bytes);
    }
    let Begun { id } = client.xml(target.call(Method::POST).query("uploads", "").headers(headers)).await?;
    let uploaded = upload_parts(first, source, target, &id, size).await;
    if uploaded.is_err()
        && let Err(error) = client.send(target.call(Method::DELETE).query("uploadId", &id)).await
    {
        report::remark(format_args!("the unfinished upload {id} stays on the server: {error:#}"));
    }
    uploaded
}

async fn upload_parts(mut part: Bytes, mut rest: Source, target: &Remote, id: &str, size: u64) -> Result<u64> {
    let mut parts = Vec::new();
    let mut bytes = 0;
    while !part.is_empty() {
        ensure!((parts.len() as u64) < PARTS_MAX, "the source needs more than {PARTS_MAX} parts: raise --part-size");
        bytes += part.len() as u64;
        let number = (parts.len() + 1).to_string();
        let call = target.call(Method::PUT).query("partNumber", &number).query("uploadId", id).body(part);
        let answer = target.client.send(call).await?;
        let etag = answer.headers().get(header::ETAG).context("the server sent no ETag for a part")?.to_str()?;
        parts.push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"));
        part = rest.next_part(part_bytes(size, rest.bytes, parts.len() as u64)).await?;
    }
    let document = format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat());
    let answer = target.client.text(target.call(Method::POST).query("uploadId", id).body(document)).await?;
    // This operation can fail after the server has sent the status 200.
    if !answer.contains("<CompleteMultipartUploadResult") {
        bail!("the server did not complete the upload: {answer:.300}");
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use cairn_types::MIB;

    use super::{FileAttributes, PART_BYTES, PARTS_MAX, part_bytes};

    #[test]
    fn a_long_stream_fits_into_the_parts_of_one_upload_with_little_memory() {
        let sizes: Vec<_> = (0..PARTS_MAX).map(|done| part_bytes(PART_BYTES, 0, done)).collect();
        assert_eq!(sizes.iter().max(), Some(&(256 * MIB)));
        assert_eq!(sizes.iter().sum::<u64>() >> 30, 968);
    }

    #[test]
    fn an_object_cannot_make_its_copy_set_user_id() {
        assert_eq!(FileAttributes::parse(&format!("mode:{}/uid:0", 0o104_755)).mode, Some(0o755));
    }
}
