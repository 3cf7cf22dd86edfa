//! `GetObjectAttributes`.

use super::checksum_fields::{checksum_elements, part_checksum_element};
use super::{ObjectFacts, Response};
use crate::checksum::ChecksumValue;
use crate::header::format_http_date;
use crate::operation::{GetObjectAttributes, ObjectAttribute};
use crate::range::PartNumber;
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Debug)]
pub struct GetObjectAttributesOutput {
    pub object: ObjectFacts,
    /// The parts of this page, ordered by number. Unlike S3, we also list parts without checksums.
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

impl GetObjectAttributesOutput {
    /// Builds the response. Unlike other S3 responses, it has no quotes around the ETag.
    pub fn into_response(self, request: &GetObjectAttributes) -> Response {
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
            self.write_parts(&mut xml, request, count);
        }
        if request.wants(ObjectAttribute::StorageClass) {
            xml.text("StorageClass", self.object.settings.storage_class.as_str());
        }
        if request.wants(ObjectAttribute::ObjectSize) {
            xml.value("ObjectSize", self.object.size);
        }
        let mut response = Response::document(xml);
        response.head.text("last-modified", &format_http_date(self.object.last_modified));
        response.head.optional("x-amz-version-id", self.object.version_id.map(|id| id.to_string()));
        response
    }

    fn write_parts(&self, xml: &mut XmlWriter, request: &GetObjectAttributes, count: u32) {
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
