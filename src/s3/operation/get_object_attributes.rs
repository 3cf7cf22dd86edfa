//! `GetObjectAttributes`: `GET /b/k?attributes`

use std::collections::BTreeSet;

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::header::HeaderValue;

use super::parameters::{RequestParameters, parse_count};
use crate::encryption::CustomerKey;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::LIST_ENTRIES_MAX;

const HEADER: &str = "x-amz-object-attributes";

/// Asks for some attributes of an object, without its bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetObjectAttributes {
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// `None`: the latest version.
    pub version_id: Option<VersionId>,
    /// The requested attributes. Never empty.
    pub attributes: BTreeSet<ObjectAttribute>,
    /// Number of the last part that the client has seen; 0 for the first page.
    pub part_number_marker: u32,
    pub max_parts: u32,
    /// The customer's key (SSE-C) that decrypts the object.
    pub customer_key: Option<CustomerKey>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ObjectAttribute {
    ETag,
    Checksum,
    ObjectParts,
    StorageClass,
    ObjectSize,
}

impl ObjectAttribute {
    fn parse(name: &str) -> Option<Self> {
        match name {
            "ETag" => Some(Self::ETag),
            "Checksum" => Some(Self::Checksum),
            "ObjectParts" => Some(Self::ObjectParts),
            "StorageClass" => Some(Self::StorageClass),
            "ObjectSize" => Some(Self::ObjectSize),
            _ => None,
        }
    }
}

impl GetObjectAttributes {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        let number = |name: &'static str| -> Result<Option<u32>, S3Error> {
            request.headers.nonempty(name)?.map(|text| parse_count(name, text)).transpose()
        };
        Ok(Self {
            bucket,
            key,
            version_id: request.version_id()?,
            attributes: parse_attributes(request)?,
            part_number_marker: number("x-amz-part-number-marker")?.unwrap_or(0),
            max_parts: number("x-amz-max-parts")?.unwrap_or(LIST_ENTRIES_MAX).min(LIST_ENTRIES_MAX),
            customer_key: CustomerKey::of_headers(request.headers)?,
        })
    }

    pub fn wants(&self, attribute: ObjectAttribute) -> bool {
        self.attributes.contains(&attribute)
    }
}

/// Reads the names of the attributes. Some SDKs send them all in one header, others send a header for each name.
fn parse_attributes(request: RequestParameters<'_>) -> Result<BTreeSet<ObjectAttribute>, S3Error> {
    let mut attributes = BTreeSet::new();
    for value in request.headers.all().get_all(HEADER).iter().map(HeaderValue::as_bytes) {
        for name in String::from_utf8_lossy(value).split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let known = ObjectAttribute::parse(name);
            let invalid = || S3Error::invalid_argument(HEADER, name, "Invalid attribute name specified.");
            attributes.insert(known.ok_or_else(invalid)?);
        }
    }
    if attributes.is_empty() {
        let message =
            "The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    Ok(attributes)
}
