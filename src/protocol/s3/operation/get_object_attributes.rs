//! `GetObjectAttributes`: `GET /b/k?attributes`

use std::collections::BTreeSet;

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::header::HeaderValue;

use super::arguments::{RequestParameters, parse_count};
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::checksum::ChecksumValue;
use crate::encryption::CustomerKey;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::format_http_date;
use crate::limits::LIST_ENTRIES_MAX;
use crate::range::PartNumber;
use crate::response::checksum_fields::{checksum_elements, part_checksum_element};
use crate::response::{IntoResponse, ObjectFacts, Response};
use crate::xml::XmlWriter;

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

impl S3Operation for GetObjectAttributes {
    const NAME: OperationName<Self> = OperationName::Api("GetObjectAttributes");
    const ROUTE: S3Route = S3Route::GET.sub_resource("attributes");
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::CustomerKey]);
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetObjectAttributesOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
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

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        self.customer_key.is_some()
    }
}

impl GetObjectAttributes {
    pub fn wants(&self, attribute: ObjectAttribute) -> bool {
        self.attributes.contains(&attribute)
    }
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

#[derive(Clone, PartialEq, Debug)]
pub struct GetObjectAttributesOutput {
    pub request: GetObjectAttributes,
    pub object: ObjectFacts,
    /// The parts of this page, ordered by number. Unlike AWS, Cairn also lists parts that have no checksum.
    pub parts: Vec<AttributesPart>,
    pub is_truncated: bool,
}

#[derive(Clone, PartialEq, Debug)]
pub struct AttributesPart {
    pub number: PartNumber,
    /// In bytes.
    pub size: u64,
    pub checksum: Option<ChecksumValue>,
}

impl IntoResponse for GetObjectAttributesOutput {
    /// Builds the response. Unlike other S3 responses, it has no quotes around the ETag.
    fn into_response(self) -> Response {
        let request = &self.request;
        let mut xml = XmlWriter::new("GetObjectAttributesResponse");
        if request.wants(ObjectAttribute::ETag) {
            xml.text("ETag", self.object.etag.as_str());
        }
        if let (true, Some(checksum)) = (request.wants(ObjectAttribute::Checksum), &self.object.checksum) {
            xml.open("Checksum");
            checksum_elements(&mut xml, checksum);
            xml.close();
        }
        if let (true, Some(count)) = (request.wants(ObjectAttribute::ObjectParts), self.object.parts_count) {
            self.write_parts(&mut xml, count);
        }
        if request.wants(ObjectAttribute::StorageClass) {
            xml.text("StorageClass", self.object.settings.class_name());
        }
        if request.wants(ObjectAttribute::ObjectSize) {
            xml.value("ObjectSize", self.object.size);
        }
        let mut response = Response::document(xml);
        response.head.text("last-modified", &format_http_date(self.object.last_modified));
        response.head.show_version(self.object.version_id);
        response
    }
}

impl GetObjectAttributesOutput {
    fn write_parts(&self, xml: &mut XmlWriter, count: u32) {
        let request = &self.request;
        xml.open("ObjectParts");
        let last = self.parts.last().map_or(0, |part| part.number.get());
        xml.value("IsTruncated", self.is_truncated).value("MaxParts", request.max_parts);
        xml.value("NextPartNumberMarker", last).value("PartNumberMarker", request.part_number_marker);
        for part in &self.parts {
            xml.open("Part");
            part_checksum_element(xml, part.checksum.as_ref());
            xml.value("PartNumber", part.number.get()).value("Size", part.size).close();
        }
        xml.value("PartsCount", count).close();
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;
    use cairn_types::s3::{ETag, StandardHeaders};
    use http::Method;

    use super::{AttributesPart, GetObjectAttributesOutput};
    use crate::header::UserMetadata;
    use crate::operation::Operation;
    use crate::operation::testing::request;
    use crate::range::PartNumber;
    use crate::response::{IntoResponse, ObjectFacts, ShownSettings, checksum_fields};

    #[test]
    fn only_the_requested_attributes_are_shown() {
        let object = ObjectFacts {
            crc64: None,
            object_type: crate::response::ObjectType::Normal,
            large: None,
            size: 7,
            etag: ETag::new("e-1"),
            last_modified: UnixMillis(0),
            headers: StandardHeaders::default(),
            user_metadata: UserMetadata::default(),
            checksum: Some(checksum_fields::example()),
            parts_count: Some(1),
            version_id: None,
            settings: ShownSettings::default(),
        };
        let part = AttributesPart {
            number: PartNumber::new(1).expect("a number"),
            size: 7,
            checksum: Some(checksum_fields::example().value()),
        };
        let answer = |attributes: &'static str| {
            let headers = [("x-amz-object-attributes", attributes)];
            let Operation::GetObjectAttributes(request) = request(&Method::GET, "/bkt/k?attributes", &headers) else {
                panic!("attributes")
            };
            let (object, parts) = (object.clone(), vec![part.clone()]);
            GetObjectAttributesOutput { request, object, parts, is_truncated: false }.into_response().bare()
        };
        assert_eq!(
            answer("ETag,ObjectSize,StorageClass"),
            "<GetObjectAttributesResponse><ETag>e-1</ETag><StorageClass>STANDARD</StorageClass>\
             <ObjectSize>7</ObjectSize>\
             </GetObjectAttributesResponse>"
        );
        assert_eq!(
            answer("Checksum, ObjectParts"),
            "<GetObjectAttributesResponse><Checksum><ChecksumCRC32>AAAAAQ==</ChecksumCRC32>\
             <ChecksumType>FULL_OBJECT</ChecksumType>\
             </Checksum><ObjectParts><IsTruncated>false</IsTruncated><MaxParts>1000</MaxParts>\
             <NextPartNumberMarker>1</NextPartNumberMarker><PartNumberMarker>0</PartNumberMarker><Part>\
             <ChecksumCRC32>AAAAAQ==</ChecksumCRC32><PartNumber>1</PartNumber><Size>7</Size></Part>\
             <PartsCount>1</PartsCount>\
             </ObjectParts></GetObjectAttributesResponse>"
        );
    }
}
