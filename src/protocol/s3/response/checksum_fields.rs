//! Writes checksums into headers and XML documents.

use super::ResponseHead;
use crate::checksum::{ChecksumValue, ObjectChecksum};
use crate::xml::XmlWriter;

/// Adds the headers for an object's checksum.
pub(crate) fn checksum_headers(head: &mut ResponseHead, checksum: &ObjectChecksum) {
    head.text(checksum.value().algorithm().header_name(), &checksum.to_string());
    head.text("x-amz-checksum-type", checksum.kind().as_str());
}

/// Adds the header for a part's checksum. Parts have no checksum type.
pub(crate) fn part_checksum_header(head: &mut ResponseHead, value: &ChecksumValue) {
    head.text(value.algorithm().header_name(), &value.to_base64());
}

/// Adds the XML elements for an object's checksum.
pub(crate) fn checksum_elements(xml: &mut XmlWriter, checksum: &ObjectChecksum) {
    xml.text(checksum.value().algorithm().element_name(), &checksum.to_string());
    xml.text("ChecksumType", checksum.kind().as_str());
}

/// Adds the XML element for a part's checksum.
pub(crate) fn part_checksum_element(xml: &mut XmlWriter, value: Option<&ChecksumValue>) {
    if let Some(value) = value {
        xml.text(value.algorithm().element_name(), &value.to_base64());
    }
}

#[cfg(test)]
pub(crate) fn example() -> ObjectChecksum {
    let algorithm = cairn_types::s3::ChecksumAlgorithm::Crc32;
    ObjectChecksum::FullObject(ChecksumValue::from_base64(algorithm, "AAAAAQ==").expect("a value"))
}
