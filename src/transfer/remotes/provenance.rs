//! The user metadata with which a copy on a remote remembers its original (`docs/internals/formats/remotes.md`).

use std::fmt;

use bytes::Bytes;
use cairn_catalog::limits::FOREIGN_ID_BYTES_MAX;
use cairn_catalog::rows::{LargeBody, SegmentPrefix, StaticManifest};
use cairn_s3::address::percent_decode;
use cairn_s3::auth::uri_encode_path;
use cairn_types::s3::{ETag, ETagKind};
use cairn_types::{BucketId, BucketName, ClusterId, ForeignId, ObjectKey, UnixMillis, VersionId};
use sha2::{Digest, Sha256};

use crate::head::{ObjectHead, md5_from_hex, unquoted};

/// The end of the year 9999. No HTTP date is later.
const LATEST_MILLIS: u64 = 253_402_300_799_999;

/// The names of the required metadata, without `x-amz-meta-`.
const NAMES: [&str; 4] = ["cairn-bucket", "cairn-etag", "cairn-last-modified", "cairn-version-id"];

/// The name of a value that is present only for an opaque ETag.
const OPAQUE: &str = "cairn-opaque-etag";

/// The name of a value that is present only for a symlink.
const SYMLINK_TARGET: &str = "cairn-symlink-target";

/// The name of a value that is present only for the manifest of a large object.
const MANIFEST: &str = "cairn-manifest";

/// The name of the digest of the copy's key and size.
const KEY_DIGEST: &str = "cairn-key-digest";

/// The name of a value that is present only if the remote has refused attributes. It names their groups.
pub const LEFT_OUT_METADATA: &str = "cairn-left-out";

/// Tells a bucket from the buckets of all clusters.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BucketIdentity {
    pub cluster: ClusterId,
    pub bucket: BucketId,
}

impl BucketIdentity {
    /// The header with which HeadBucket asks a Cairn for the identity.
    pub const QUESTION: &str = "cairn-identity";
    /// The header that holds the identity.
    pub const ANSWER: &str = "x-cairn-bucket";

    pub fn parse(text: &str) -> Option<Self> {
        let (cluster, bucket) = text.split_once('/')?;
        Some(Self { cluster: ClusterId::parse(cluster)?, bucket: BucketId(bucket.parse().ok()?) })
    }
}

impl fmt::Display for BucketIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cluster, self.bucket.0)
    }
}

/// The version of which an object on a remote is a copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Provenance {
    pub bucket: BucketIdentity,
    pub version_id: VersionId,
    pub modified: UnixMillis,
    /// Without quotes.
    pub etag: String,
    /// Whether the ETag only looks like an MD5, as with SSE-KMS. A real MD5 shows whether the copy was changed since.
    pub has_opaque_etag: bool,
    /// Set if the version is a symlink. Its copy is an empty object.
    pub symlink_target: Option<ObjectKey>,
    /// Set if the version is the manifest of a large object. Its copy has only the manifest's own bytes.
    pub large: Option<Box<LargeBody>>,
}

impl Provenance {
    /// Returns the provenance of the object `key` at a remote. CopyObject and many tools pass metadata on to other
    /// objects, so the result is `None` if the key, the size or the MD5 contradicts the metadata.
    pub fn of_copy(key: &[u8], head: &ObjectHead) -> Option<Self> {
        Self::written_for(key, head.size?, &head.user).filter(|provenance| !provenance.is_edited_in(head))
    }

    /// Returns the provenance in `user`, unless it was written for another key or size.
    pub fn written_for(key: &[u8], size: u64, user: &[(String, Bytes)]) -> Option<Self> {
        let fits = user.iter().all(|(name, value)| name != KEY_DIGEST || *value == key_digest(key, size));
        Self::read(user).filter(|_| fits)
    }

    /// Returns whether the ETag in `head` shows other bytes than the original has.
    pub fn is_edited_in(&self, head: &ObjectHead) -> bool {
        !head.has_opaque_etag && self.has_other_md5(&head.etag)
    }

    /// Returns whether `etag` and the original's ETag are different MD5s.
    pub fn has_other_md5(&self, etag: &str) -> bool {
        let is_md5 = |text: &str| md5_from_hex(text).is_some();
        !self.has_opaque_etag && is_md5(&self.etag) && is_md5(etag) && !self.etag.eq_ignore_ascii_case(etag)
    }

    /// Returns `None` unless the required values are there and valid.
    pub fn read(user: &[(String, Bytes)]) -> Option<Self> {
        let value = |wanted| str::from_utf8(&user.iter().find(|(name, _)| name == wanted)?.1).ok();
        let [bucket, etag, modified, version_id] = NAMES.map(value);
        Some(Self {
            bucket: BucketIdentity::parse(bucket?)?,
            version_id: VersionId::parse_any(version_id?)?,
            modified: UnixMillis(modified?.parse().ok().filter(|millis| *millis <= LATEST_MILLIS)?),
            etag: Some(unquoted(etag?)).filter(|etag| !etag.is_empty())?,
            has_opaque_etag: value(OPAQUE).is_some(),
            symlink_target: match value(SYMLINK_TARGET) {
                Some(text) => Some(ObjectKey::parse(percent_decode(text).ok()?.into_owned()).ok()?),
                None => None,
            },
            large: match value(MANIFEST) {
                Some(text) => Some(Box::new(parse_manifest(text)?)),
                None => None,
            },
        })
    }

    /// Reads a valid provenance, and removes it from `user`.
    pub fn take(user: &mut Vec<(String, Bytes)>) -> Option<Self> {
        Self::read(user).inspect(|_| strip(user))
    }

    /// Adds the provenance to `user`, in place of any other. `key` is the key at the remote.
    pub fn write(&self, key: &[u8], size: u64, user: &mut Vec<(String, Bytes)>) {
        let values =
            [self.bucket.to_string(), self.etag.clone(), self.modified.0.to_string(), self.version_id.to_string()];
        strip(user);
        user.extend(NAMES.map(str::to_owned).into_iter().zip(values.map(Bytes::from)));
        user.extend(self.has_opaque_etag.then(|| (OPAQUE.to_owned(), Bytes::from_static(b"true"))));
        if let Some(target) = &self.symlink_target {
            user.push((SYMLINK_TARGET.to_owned(), uri_encode_path(target.as_bytes()).into()));
        }
        user.extend(self.large.as_deref().map(|large| (MANIFEST.to_owned(), manifest_text(large).into())));
        user.push((KEY_DIGEST.to_owned(), key_digest(key, size).into()));
        user.sort();
    }
}

/// Returns the id that an import gives to the version with the id `text`: the same, or a substitute if no request could
/// name that id. The null version has an empty text.
pub fn imported_id(text: &str) -> VersionId {
    if text.is_empty() {
        return VersionId::Null;
    }
    let id = VersionId::parse_any(text).filter(|_| text.len() <= FOREIGN_ID_BYTES_MAX);
    id.unwrap_or_else(|| VersionId::Foreign(ForeignId::substitute_for(text)))
}

fn manifest_text(large: &LargeBody) -> String {
    let (text, written_in) = match large {
        LargeBody::Dynamic(SegmentPrefix { bucket, prefix, size, written_in, .. }) => {
            (format!("dynamic {bucket} {} {size}", uri_encode_path(prefix.as_bytes())), written_in)
        }
        LargeBody::Static(StaticManifest { size, own_etag, segments, depth, written_in, .. }) => {
            let kind = if own_etag.kind == ETagKind::Md5 { "md5" } else { "opaque" };
            (format!("static {size} {segments} {depth} {kind} {own_etag}"), written_in)
        }
    };
    match written_in {
        Some(name) => format!("{text} {name}"),
        None => text,
    }
}

fn parse_manifest(text: &str) -> Option<LargeBody> {
    let written_in = |rest: &[&str]| match rest {
        [] => Some(None),
        [name] => BucketName::parse(name).ok().map(Some),
        _ => None,
    };
    match *text.split(' ').collect::<Vec<_>>() {
        ["dynamic", bucket, prefix, size, ref rest @ ..] => Some(LargeBody::Dynamic(SegmentPrefix {
            bucket: BucketName::parse(bucket).ok()?,
            prefix: ObjectKey::parse(percent_decode(prefix).ok()?.into_owned()).ok()?,
            size: size.parse().ok()?,
            written_in: written_in(rest)?,
            ..SegmentPrefix::default()
        })),
        ["static", size, segments, depth, kind @ ("md5" | "opaque"), etag, ref rest @ ..] => {
            Some(LargeBody::Static(StaticManifest {
                size: size.parse().ok()?,
                segments: segments.parse().ok()?,
                depth: depth.parse().ok()?,
                own_etag: ETag {
                    kind: if kind == "md5" { ETagKind::Md5 } else { ETagKind::Opaque },
                    text: md5_from_hex(etag)?.to_hex(),
                },
                written_in: written_in(rest)?,
                ..StaticManifest::default()
            }))
        }
        _ => None,
    }
}

fn key_digest(key: &[u8], size: u64) -> String {
    hex::encode(&Sha256::new().chain_update(size.to_be_bytes()).chain_update(key).finalize()[..8])
}

fn strip(user: &mut Vec<(String, Bytes)>) {
    user.retain(|(name, _)| {
        ![OPAQUE, KEY_DIGEST, SYMLINK_TARGET, MANIFEST, LEFT_OUT_METADATA].contains(&name.as_str())
            && !NAMES.contains(&name.as_str())
    });
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::{BucketIdentity, ObjectHead, Provenance, UnixMillis, VersionId};

    #[test]
    fn a_manifest_keeps_its_text() {
        for text in ["dynamic bkt a%20b/ 9 home", "static 9 3 1 md5 d41d8cd98f00b204e9800998ecf8427e home"] {
            assert_eq!(super::parse_manifest(text).as_ref().map(super::manifest_text).as_deref(), Some(text));
        }
        for text in ["", "dynamic bkt", "dynamic bkt  9", "dynamic bkt a 9 home more", "static 9 3 1 md5 e"] {
            assert_eq!(super::parse_manifest(text), None, "{text}");
        }
    }

    #[test]
    fn a_provenance_keeps_its_layout_and_an_incomplete_one_stays_plain_metadata() {
        let stored = [
            ("cairn-bucket", "000102030405060708090a0b0c0d0e0f/7"),
            ("cairn-etag", "abc-2"),
            ("cairn-key-digest", "f071840ae673ce7f"),
            ("cairn-last-modified", "1800000000123"),
            ("cairn-version-id", "null"),
            ("colour", "red"),
        ]
        .map(|(name, value)| (name.to_owned(), Bytes::from(value)));
        let mut user = stored.to_vec();
        let provenance = Provenance::take(&mut user).unwrap();
        assert_eq!(
            (provenance.bucket.bucket.0, provenance.modified.0, &user[..]),
            (7, 1_800_000_000_123, &stored[5..])
        );
        provenance.write(b"a", 3, &mut user);
        assert_eq!(user, stored);
        user.remove(0);
        assert_eq!((Provenance::take(&mut user), user.len()), (None, 5));
    }

    #[test]
    fn metadata_that_was_passed_on_to_another_key_size_or_md5_is_no_provenance() {
        let mut head = ObjectHead { size: Some(3), etag: "A".repeat(32), ..ObjectHead::default() };
        let original = Provenance {
            bucket: BucketIdentity::parse("000102030405060708090a0b0c0d0e0f/7").unwrap(),
            version_id: VersionId::Null,
            modified: UnixMillis(1),
            etag: "a".repeat(32),
            has_opaque_etag: false,
            symlink_target: None,
            large: None,
        };
        original.write(b"a", 3, &mut head.user);
        assert_eq!(Provenance::of_copy(b"a", &head), Some(original));
        assert_eq!(Provenance::of_copy(b"b", &head), None);
        assert_eq!(Provenance::of_copy(b"a", &ObjectHead { size: Some(4), ..head.clone() }), None);
        head.etag = "b".repeat(32);
        assert_eq!(Provenance::of_copy(b"a", &head), None);
        head.has_opaque_etag = true;
        assert!(Provenance::of_copy(b"a", &head).is_some());
    }
}
