//! `ListObjects`.

use super::list_entries::{write_entries, write_scope};
use super::{ListEntry, Response};
use crate::operation::ListObjects;
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectsOutput {
    /// Ordered by key.
    pub entries: Vec<ListEntry>,
    pub is_truncated: bool,
}

impl ListObjectsOutput {
    /// Builds the response. As in S3, it has a `NextMarker` only if the request has a delimiter. Otherwise the client
    /// takes the last key as its next marker.
    pub fn into_response(self, request: &ListObjects) -> Response {
        let (scope, encoding) = (&request.scope, request.scope.encoding);
        let mut xml = XmlWriter::new("ListBucketResult");
        xml.text("Name", request.bucket.as_str()).key("Prefix", &scope.prefix, encoding);
        xml.key("Marker", &request.marker, encoding);
        if let (true, Some(_), Some(last)) = (self.is_truncated, &scope.delimiter, self.entries.last()) {
            xml.key("NextMarker", last.position().as_str(), encoding);
        }
        xml.value("MaxKeys", request.max_keys);
        write_scope(&mut xml, scope);
        xml.value("IsTruncated", self.is_truncated);
        write_entries(&mut xml, &self.entries, encoding);
        Response::document(xml)
    }
}
