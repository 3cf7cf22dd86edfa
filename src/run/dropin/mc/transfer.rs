//! Copies one file or object, for our replacement of MinIO's client `mc`. The target appears complete or not at all.

use std::fs::File;
use std::io::{Read as _, Write};
use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context as _, Result, bail};
use bytes::{Bytes, BytesMut};
use cairn_http_client::AnswerBody;
use cairn_s3::archive::controls_unpacking;
use cairn_types::MIB;
use http::{HeaderMap, HeaderName, Method, header};
use serde::Deserialize;
use serde_json::json;

use super::location::{Location, Remote};
use super::report;

/// Size of a part of a multipart upload. Parts are larger if the object would otherwise need more than [`PARTS_MAX`] of
/// them. A transfer keeps one part in memory.
const PART_BYTES: u64 = 16 * MIB;
const PARTS_MAX: u64 = 10_000;

/// The headers that a copy keeps, besides `x-amz-meta-*`.
const KEPT_HEADERS: [&str; 6] =
    ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"];

/// The metadata header in which a copied object stores the ETag of its source. It is set if the source or the copy is a
/// multipart upload, because their ETags can then differ for the same content. `mc mirror` reads it.
pub(super) const SOURCE_ETAG: &str = "x-amz-meta-mc-source-etag";

/// S3's limit for the names and values of user metadata.
const METADATA_BYTES_MAX: usize = 2048;

/// Copies `from` to `to`. If `to` is an object, it also gets the headers in `attributes`. If `to` is a file, `modified`
/// becomes its modification time.
pub(super) async fn copy(
    from: &Location,
    to: &Location,
    attributes: &HeaderMap,
    modified: Option<SystemTime>,
) -> Result<()> {
    let copied = async {
        match (from, to) {
            (_, Location::Local(path)) if to.to_string().ends_with('/') => create_folder(path).map(|()| 0),
            (_, Location::Local(path)) => {
                let source = Source::open(from).await?;
                let bytes = source.bytes;
                download(source, path, modified).await.map(|()| bytes)
            }
            // A bucket has no content of its own.
            (Location::Remote(bucket), _) if bucket.key().is_empty() => Ok(0),
            (_, Location::Remote(remote)) if remote.key().is_empty() => bail!("the target names no bucket"),
            (_, Location::Remote(remote)) => {
                let mut source = Source::open(from).await?;
                source.headers.extend(attributes.clone());
                let bytes = source.bytes;
                upload(source, remote).await.map(|()| bytes)
            }
        }
    };
    let bytes = copied.await.with_context(|| format!("cannot copy `{from}` to `{to}`"))?;
    let fields = json!({"source": from.to_string(), "target": to.to_string(), "size": bytes});
    report::success(format_args!("`{from}` -> `{to}`"), fields)
}

/// A file or an object that is being read.
pub(super) struct Source {
    reader: Reader,
    bytes: u64,
    headers: HeaderMap,
}

enum Reader {
    File(File),
    Object(AnswerBody),
}

impl Source {
    pub(super) async fn open(location: &Location) -> Result<Self> {
        match location {
            Location::Local(path) => {
                let file = File::open(path)?;
                let kind = mime_guess::from_path(path).first_raw().unwrap_or("application/octet-stream");
                let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, kind.parse()?)]);
                Ok(Self { bytes: file.metadata()?.len(), reader: Reader::File(file), headers })
            }
            Location::Remote(remote) if remote.key().is_empty() => bail!("`{location}` is not an object"),
            Location::Remote(remote) => {
                let (head, body) = remote.client.send(remote.call(Method::GET)).await?.into_parts();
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
                Ok(Self { headers, bytes, reader: Reader::Object(body) })
            }
        }
    }

    pub(super) async fn write_to(mut self, output: &mut impl Write) -> Result<()> {
        while let Some(piece) = self.next_piece().await? {
            output.write_all(&piece)?;
        }
        Ok(output.flush()?)
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>> {
        match &mut self.reader {
            Reader::Object(body) => Ok(body.next_piece().await?),
            Reader::File(file) => {
                let mut piece = Vec::new();
                Ok((file.take(MIB).read_to_end(&mut piece)? > 0).then(|| piece.into()))
            }
        }
    }

    /// Reads the next part. Only the last part can be shorter than [`PART_BYTES`]. Returns no bytes at the end of the
    /// source.
    async fn next_part(&mut self) -> Result<Bytes> {
        let wanted = PART_BYTES.max(self.bytes.div_ceil(PARTS_MAX));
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

/// Parses the value of `--attr`, such as `Cache-Control=max-age=60;owner=sales`.
pub(super) fn attributes(text: &str) -> Result<HeaderMap> {
    let parse = |pair: &str| {
        let (name, value) = pair.split_once('=').context("write NAME=VALUE;NAME=VALUE")?;
        let name = name.trim().to_lowercase();
        let name = if is_kept(&name) || name.starts_with("x-amz-") { name } else { format!("x-amz-meta-{name}") };
        Ok((HeaderName::try_from(name)?, value.parse()?))
    };
    text.split_terminator(';').map(parse).collect()
}

async fn download(source: Source, path: &Path, modified: Option<SystemTime>) -> Result<()> {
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
    let saved = written.and_then(|()| {
        if let Some(modified) = modified {
            file.set_modified(modified)?;
        }
        file.sync_all()?;
        std::fs::rename(&unfinished, &path)?;
        Ok(File::open(folder)?.sync_all()?)
    });
    saved.inspect_err(|_| {
        let _ = std::fs::remove_file(&unfinished);
    })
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

async fn upload(mut source: Source, target: &Remote) -> Result<()> {
    #[derive(Deserialize)]
    struct Begun {
        #[serde(rename = "UploadId")]
        id: String,
    }

    let (client, headers) = (&target.client, source.headers.clone());
    let first = source.next_part().await?;
    if (first.len() as u64) < PART_BYTES {
        return client.send(target.call(Method::PUT).headers(headers).body(first)).await.map(drop);
    }
    let Begun { id } = client.xml(target.call(Method::POST).query("uploads", "").headers(headers)).await?;
    let uploaded = upload_parts(first, source, target, &id).await;
    if uploaded.is_err()
        && let Err(error) = client.send(target.call(Method::DELETE).query("uploadId", &id)).await
    {
        report::remark(format_args!("the unfinished upload {id} stays on the server: {error:#}"));
    }
    uploaded
}

async fn upload_parts(mut part: Bytes, mut rest: Source, target: &Remote, id: &str) -> Result<()> {
    let mut parts = Vec::new();
    while !part.is_empty() {
        let number = (parts.len() + 1).to_string();
        let call = target.call(Method::PUT).query("partNumber", &number).query("uploadId", id).body(part);
        let answer = target.client.send(call).await?;
        let etag = answer.headers().get(header::ETAG).context("the server sent no ETag for a part")?.to_str()?;
        parts.push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"));
        part = rest.next_part().await?;
    }
    let document = format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat());
    let answer = target.client.text(target.call(Method::POST).query("uploadId", id).body(document)).await?;
    // This operation can fail after the server has sent the status 200.
    if !answer.contains("<CompleteMultipartUploadResult") {
        bail!("the server did not complete the upload: {answer:.300}");
    }
    Ok(())
}
