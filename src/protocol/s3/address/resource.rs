//! The target of a request: the service, a bucket, an object or a version.

use cairn_types::{BucketName, NameError, ObjectKey};

use super::{Namespace, percent_decode};
use crate::error::{S3Error, S3ErrorCode};

/// Bucket name prefixes that are reserved for the cluster itself. No client can access such a bucket, whatever its
/// rights.
const RESERVED_PREFIXES: [&str; 2] = ["cairn--", ".cairn"];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestAddress {
    /// The namespace in which the bucket's name is looked up: `team` in `/team:bucket`. `None` for a plain name, which
    /// refers to the caller's namespace.
    pub namespace: Option<Namespace>,
    pub resource: Resource,
}

/// The service, a bucket or an object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Resource {
    /// The request names no bucket.
    Service,
    Bucket(BucketName),
    Object {
        bucket: BucketName,
        /// The object key, already percent-decoded.
        key: ObjectKey,
    },
}

impl RequestAddress {
    /// Reads a path such as `/bucket/key` or `/namespace:bucket/key`.
    pub(super) fn from_path(raw_path: &str) -> Result<Self, S3Error> {
        let rest = raw_path.strip_prefix('/').unwrap_or(raw_path);
        if rest.is_empty() {
            return Ok(Self { namespace: None, resource: Resource::Service });
        }
        let (bucket, raw_key) = rest.split_once('/').unwrap_or((rest, ""));
        let bucket = percent_decode(bucket).map_err(|_| S3ErrorCode::InvalidURI)?;
        let (namespace, bucket) = parse_qualified(&bucket)?;
        Ok(Self { namespace, resource: Resource::in_bucket(bucket, raw_key)? })
    }
}

impl Resource {
    /// Returns the object with this encoded key, or the bucket itself if the key is empty. `raw_key` does not include
    /// the slash that precedes the key.
    pub(super) fn in_bucket(bucket: BucketName, raw_key: &str) -> Result<Self, S3Error> {
        if raw_key.is_empty() {
            return Ok(Self::Bucket(bucket));
        }
        let key = percent_decode(raw_key).map_err(|_| S3ErrorCode::InvalidURI)?;
        Ok(Self::Object { bucket, key: parse_key(key.into_owned())? })
    }
}

/// Parses `bucket` or `namespace:bucket`. The name must already be percent-decoded.
pub(crate) fn parse_qualified(name: &[u8]) -> Result<(Option<Namespace>, BucketName), S3Error> {
    let Some(colon) = name.iter().position(|byte| *byte == b':') else {
        return Ok((None, parse_bucket(name)?));
    };
    let (namespace, bucket) = name.split_at(colon);
    let parsed = std::str::from_utf8(namespace).ok().and_then(|text| Namespace::parse(text).ok());
    let namespace = parsed.ok_or_else(|| invalid_bucket_name(&String::from_utf8_lossy(name)))?;
    Ok((Some(namespace), parse_bucket(bucket.get(1..).unwrap_or_default())?))
}

/// Checks the decoded name of a bucket.
pub(crate) fn parse_bucket(name: &[u8]) -> Result<BucketName, S3Error> {
    let text = String::from_utf8_lossy(name);
    if RESERVED_PREFIXES.iter().any(|prefix| text.starts_with(prefix)) {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    BucketName::parse(&text).map_err(|_| invalid_bucket_name(&text))
}

/// Checks the name of a bucket in a host. Hosts ignore case, so only a narrow name can stand there.
pub(super) fn parse_hosted_bucket(name: &str) -> Result<BucketName, S3Error> {
    Some(parse_bucket(name.as_bytes())?).filter(BucketName::is_narrow).ok_or_else(|| invalid_bucket_name(name))
}

pub fn invalid_bucket_name(name: &str) -> S3Error {
    S3Error::new(S3ErrorCode::InvalidBucketName).element("BucketName", name)
}

/// Checks a decoded key.
pub(crate) fn parse_key(key: Vec<u8>) -> Result<ObjectKey, S3Error> {
    let len = key.len();
    let key = ObjectKey::parse(key).map_err(|error| match error {
        NameError::KeyLength => key_too_long(len),
        NameError::KeyText | NameError::Bucket => S3ErrorCode::InvalidURI.into(),
    })?;
    if leaves_bucket(key.as_str()) { Err(S3ErrorCode::InvalidURI.into()) } else { Ok(key) }
}

pub(crate) fn key_too_long(bytes: usize) -> S3Error {
    S3Error::new(S3ErrorCode::KeyTooLongError)
        .element("Size", bytes.to_string())
        .element("MaxSizeAllowed", cairn_types::KEY_BYTES_MAX.to_string())
}

/// Returns whether the key, read as a file path, would escape its bucket, as `a/../../b` does. S3 refuses such keys.
/// Every segment other than `..` counts as one level down, even `.` or an empty one. A key that stays inside, such as
/// `a/../b`, is stored as it is.
fn leaves_bucket(key: &str) -> bool {
    let mut depth = 0usize;
    for segment in key.split('/') {
        match (segment, depth) {
            ("..", 0) => return true,
            ("..", _) => depth -= 1,
            _ => depth += 1,
        }
    }
    false
}
