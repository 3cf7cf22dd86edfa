//! Large objects, as Swift has them: a small *manifest* stands for the joined bytes of other objects, its *segments*.
//! `docs/internals/design/large-objects.md` has the design.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_types::s3::ETag;
use cairn_types::{BucketName, ObjectKey};
use serde_json::{Value, json};

use crate::checksum::{Md5, Md5Digest};
use crate::range::{ByteRange, RequestRange};
use crate::{S3Error, S3ErrorCode};

/// Says how a manifest names its segments.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LargeObject {
    /// The segments are the objects under a prefix at the time of a read.
    Dynamic { container: BucketName, prefix: String },
    /// The manifest's body lists the segments.
    Static,
}

/// The manifest behind an entry of a listing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedManifest {
    pub object: LargeObject,
    /// The ETag of the manifest's own bytes.
    pub own_etag: ETag,
    /// The size of the joined segments when the manifest was written.
    pub joined_size: u64,
}

/// Makes a PUT write a manifest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NewManifest {
    /// The request's body is stored as sent.
    Dynamic { bucket: BucketName, prefix: String },
    /// The request's body is ignored. `etag` is the ETag that the client expects of the joined object.
    Static { segments: Vec<NewSegment>, etag: Option<ETag> },
}

/// A segment as a client names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NewSegment {
    /// `etag` and `size` are those that the client expects of the whole object.
    Object {
        bucket: BucketName,
        key: ObjectKey,
        etag: Option<ETag>,
        size: Option<u64>,
        range: Option<RequestRange>,
    },
    Data(Bytes),
}

/// A segment as a static manifest stores it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Segment {
    Object(ObjectSegment),
    Data(Bytes),
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ObjectSegment {
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// The object's ETag, [`without_part_count`].
    pub hash: String,
    /// The size of the whole object in bytes.
    pub size: u64,
    /// `None` for the whole object.
    pub range: Option<ByteRange>,
    pub content_type: String,
    pub last_modified: String,
    pub is_static_manifest: bool,
}

impl Segment {
    /// Returns the number of bytes that the segment adds to its large object.
    pub fn length(&self) -> u64 {
        match self {
            Self::Object(object) => object.bytes().len,
            Self::Data(bytes) => bytes.len() as u64,
        }
    }
}

impl ObjectSegment {
    /// Returns the bytes of the object that belong to the large object.
    pub fn bytes(&self) -> ByteRange {
        self.range.unwrap_or_else(|| ByteRange::whole(self.size))
    }

    /// Returns `/bucket/key`.
    pub fn path(&self) -> String {
        format!("/{}/{}", self.bucket, self.key)
    }

    fn range_text(&self) -> Option<String> {
        self.range.map(|range| format!("{}-{}", range.offset, range.offset + range.len - 1))
    }
}

/// Returns the MD5 in an ETag of the form `MD5-N`, and any other ETag whole.
pub fn without_part_count(etag: &ETag) -> &str {
    let is_digest = |text: &str| text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    match etag.text.split_once('-') {
        Some((digest, count)) if is_digest(digest) && count.parse::<u32>().is_ok() => digest,
        _ => &etag.text,
    }
}

/// Returns Swift's ETag of a large object, followed by `-N`. Without that suffix, clients of S3 would take the tag for
/// the MD5 of the bytes.
pub fn joined_etag(segments: &[Segment]) -> ETag {
    let mut digest = Md5::new();
    for segment in segments {
        match segment {
            Segment::Data(bytes) => digest.update(Md5Digest::of(bytes).to_hex().as_bytes()),
            Segment::Object(object) => {
                digest.update(object.hash.as_bytes());
                if let Some(range) = object.range_text() {
                    digest.update(format!(":{range};").as_bytes());
                }
            }
        }
    }
    ETag::new(format!("{}-{}", digest.finish().to_hex(), segments.len()))
}

/// Returns the size of a large object in bytes; `None` if that number overflows.
pub fn joined_size(segments: &[Segment]) -> Option<u64> {
    segments.iter().try_fold(0_u64, |size, segment| size.checked_add(segment.length()))
}

/// Returns the error for a request that would lock a manifest.
pub fn not_lockable() -> S3Error {
    let message = "A large object cannot be locked, because a lock on its manifest would not protect its segments. Use \
                   a copy of it, or a multipart upload.";
    S3Error::with_message(S3ErrorCode::InvalidRequest, message)
}

/// Returns the body of a static manifest, which is also Swift's answer to `?multipart-manifest=get`.
pub fn write_stored(segments: &[Segment]) -> Bytes {
    Value::from_iter(segments.iter().map(stored_entry)).to_string().into()
}

fn stored_entry(segment: &Segment) -> Value {
    let object = match segment {
        Segment::Data(bytes) => return json!({ "data": STANDARD.encode(bytes) }),
        Segment::Object(object) => object,
    };
    let mut entry = json!({
        "name": object.path(),
        "bytes": object.size,
        "hash": object.hash,
        "content_type": object.content_type,
        "last_modified": object.last_modified,
    });
    if let Some(range) = object.range_text() {
        entry["range"] = range.into();
    }
    if object.is_static_manifest {
        entry["sub_slo"] = true.into();
    }
    entry
}

/// Reads the result of [`write_stored`]. Returns `None` for any other bytes.
pub fn parse_stored(json: &[u8]) -> Option<Vec<Segment>> {
    // A restore takes manifests from outside, and millions of tiny JSON values would fill the memory. Each value but
    // the first follows one of these bytes.
    let mut is_in_text = false;
    let mut is_escaped = false;
    let separators = json.iter().filter(|byte| {
        is_in_text ^= **byte == b'"' && !is_escaped;
        is_escaped = **byte == b'\\' && !is_escaped;
        !is_in_text && matches!(byte, b',' | b'[' | b'{')
    });
    if separators.count() > crate::limits::MANIFEST_VALUES_MAX {
        return None;
    }
    serde_json::from_slice::<Value>(json).ok()?.as_array()?.iter().map(parse_entry).collect()
}

fn parse_entry(entry: &Value) -> Option<Segment> {
    if let Some(data) = entry.get("data") {
        return Some(Segment::Data(STANDARD.decode(data.as_str()?).ok()?.into()));
    }
    let (bucket, key) = entry["name"].as_str()?.strip_prefix('/')?.split_once('/')?;
    let size = entry["bytes"].as_u64()?;
    let range = match entry.get("range") {
        Some(range) => Some(RequestRange::parse(&format!("bytes={}", range.as_str()?))?.resolve(size).ok()?),
        None => None,
    };
    Some(Segment::Object(ObjectSegment {
        bucket: BucketName::parse(bucket).ok()?,
        key: ObjectKey::parse(key.to_owned()).ok()?,
        hash: entry["hash"].as_str()?.to_owned(),
        size,
        range,
        content_type: entry["content_type"].as_str()?.to_owned(),
        last_modified: entry["last_modified"].as_str()?.to_owned(),
        is_static_manifest: entry["sub_slo"] == true,
    }))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_types::s3::ETag;
    use cairn_types::{BucketName, ObjectKey};

    use super::{ObjectSegment, Segment, joined_etag, joined_size, parse_stored, without_part_count, write_stored};
    use crate::checksum::Md5Digest;
    use crate::range::ByteRange;

    const STORED: &str = r#"[{"bytes":9,"content_type":"a/b","hash":"h","last_modified":"t","name":"/bkt/a/\"é"},
        {"data":"eHk="},
        {"bytes":9,"content_type":"a/b","hash":"h","last_modified":"t","name":"/bkt/a/\"é","range":"2-4","sub_slo":true}]"#;

    fn example() -> Vec<Segment> {
        let whole = ObjectSegment {
            bucket: BucketName::parse("bkt").expect("a name"),
            key: ObjectKey::parse("a/\"é").expect("a key"),
            hash: "h".to_owned(),
            size: 9,
            content_type: "a/b".to_owned(),
            last_modified: "t".to_owned(),
            ..ObjectSegment::default()
        };
        let range = Some(ByteRange { offset: 2, len: 3 });
        let cut = ObjectSegment { range, is_static_manifest: true, ..whole.clone() };
        vec![Segment::Object(whole), Segment::Data(Bytes::from_static(b"xy")), Segment::Object(cut)]
    }

    #[test]
    fn the_stored_form_is_stable() {
        assert_eq!(parse_stored(STORED.as_bytes()), Some(example()));
        assert_eq!(parse_stored(&write_stored(&example())), Some(example()));
    }

    #[test]
    fn other_bytes_are_no_manifest() {
        let many = format!("[{}{{\"data\":\"\"}}]", r#"{"data":""},"#.repeat(100_000));
        let outside = STORED.replace("2-4", "9-9");
        for text in ["", "{}", "[1]", "[{}]", r#"[{"data":"!"}]"#, &outside, &many] {
            assert_eq!(parse_stored(text.as_bytes()), None, "{text:.40}");
        }
    }

    #[test]
    fn the_etag_covers_hashes_ranges_and_data() {
        let text = format!("h{}h:2-4;", Md5Digest::of(b"xy").to_hex());
        assert_eq!(joined_etag(&example()).text, format!("{}-3", Md5Digest::of(text.as_bytes()).to_hex()));
        assert_eq!(joined_size(&example()), Some(14));
    }

    #[test]
    fn only_a_count_after_an_md5_is_removed() {
        let md5 = Md5Digest::of(b"").to_hex();
        assert_eq!(without_part_count(&ETag::new(format!("{md5}-12"))), md5);
        assert_eq!(without_part_count(&ETag::new("5a-1")), "5a-1");
    }
}
