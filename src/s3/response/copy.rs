//! `CopyObject` and `UploadPartCopy`.

use cairn_types::{UnixMillis, VersionId};

use super::Response;
use super::checksum_fields::{checksum_elements, part_checksum_element};
use crate::checksum::{ChecksumValue, ObjectChecksum};
use crate::condition::ETag;
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Debug)]
pub struct CopyObjectOutput {
    pub etag: ETag,
    pub last_modified: UnixMillis,
    pub checksum: Option<ObjectChecksum>,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
    /// `None` if the source's bucket has no versioning.
    pub source_version_id: Option<VersionId>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct UploadPartCopyOutput {
    pub etag: ETag,
    pub last_modified: UnixMillis,
    pub checksum: ChecksumValue,
    /// `None` if the source's bucket has no versioning.
    pub source_version_id: Option<VersionId>,
}

impl CopyObjectOutput {
    pub fn into_response(self) -> Response {
        let mut xml = XmlWriter::new("CopyObjectResult");
        xml.etag(&self.etag).value("LastModified", self.last_modified);
        if let Some(checksum) = &self.checksum {
            checksum_elements(&mut xml, checksum);
        }
        let mut response = Response::document(xml);
        response.head.optional("x-amz-version-id", self.version_id.map(|id| id.to_string()));
        response.head.optional("x-amz-copy-source-version-id", self.source_version_id.map(|id| id.to_string()));
        response
    }
}

impl UploadPartCopyOutput {
    pub fn into_response(self) -> Response {
        let mut xml = XmlWriter::new("CopyPartResult");
        xml.etag(&self.etag).value("LastModified", self.last_modified);
        part_checksum_element(&mut xml, Some(&self.checksum));
        let mut response = Response::document(xml);
        response.head.optional("x-amz-copy-source-version-id", self.source_version_id.map(|id| id.to_string()));
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{UnixMillis, VersionId};

    use super::{CopyObjectOutput, ETag, UploadPartCopyOutput};
    use crate::response::checksum_fields::example;

    #[test]
    fn copies_return_their_results_as_xml() {
        let copy = CopyObjectOutput {
            etag: ETag::new("e"),
            last_modified: UnixMillis(0),
            checksum: Some(example()),
            version_id: None,
            source_version_id: Some(VersionId::Null),
        };
        let response = copy.into_response();
        assert_eq!(
            response.bare(),
            "<CopyObjectResult><ETag>&quot;e&quot;</ETag><LastModified>1970-01-01T00:00:00.000Z</LastModified>\
             <ChecksumCRC32>AAAAAQ==</ChecksumCRC32><ChecksumType>FULL_OBJECT</ChecksumType></CopyObjectResult>"
        );
        assert_eq!(response.head.headers["x-amz-copy-source-version-id"], "null");
        let part = UploadPartCopyOutput {
            etag: ETag::new("e"),
            last_modified: UnixMillis(0),
            checksum: example().value(),
            source_version_id: None,
        };
        assert_eq!(
            part.into_response().bare(),
            "<CopyPartResult><ETag>&quot;e&quot;</ETag><LastModified>1970-01-01T00:00:00.000Z</LastModified>\
             <ChecksumCRC32>AAAAAQ==</ChecksumCRC32></CopyPartResult>"
        );
    }
}
