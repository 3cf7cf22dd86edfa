//! `CompleteMultipartUpload`.

use cairn_types::VersionId;

use super::Response;
use super::checksum_fields::checksum_elements;
use crate::checksum::ObjectChecksum;
use crate::condition::ETag;
use crate::operation::CompleteMultipartUpload;
use crate::xml::XmlWriter;

/// Describes the object that was made from the parts.
#[derive(Clone, PartialEq, Debug)]
pub struct CompleteMultipartUploadOutput {
    /// URL of the object.
    pub location: String,
    pub etag: ETag,
    pub checksum: Option<ObjectChecksum>,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl CompleteMultipartUploadOutput {
    /// Builds the response. Completing an upload can take a long time, so the gateway may already have sent the head,
    /// the XML declaration ([`crate::xml::DECLARATION`]) and spaces that keep the connection alive. In that case the
    /// gateway sends only the rest of this document.
    pub fn into_response(self, request: &CompleteMultipartUpload) -> Response {
        let mut xml = XmlWriter::new("CompleteMultipartUploadResult");
        xml.text("Location", &self.location).text("Bucket", request.bucket.as_str()).text("Key", request.key.as_str());
        xml.etag(&self.etag);
        if let Some(checksum) = &self.checksum {
            checksum_elements(&mut xml, checksum);
        }
        let mut response = Response::document(xml);
        response.head.optional("x-amz-version-id", self.version_id.map(|id| id.to_string()));
        response
    }
}
