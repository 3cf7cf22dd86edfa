//! `ListMultipartUploads`: `GET /b?uploads`

use cairn_types::s3::StorageClass;
use cairn_types::{BucketName, ObjectKey, UnixMillis, UploadId};

use super::arguments::{KeyEncoding, ListScope, PageStart, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::checksum::UploadChecksum;
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::limits::LIST_ENTRIES_MAX;
use crate::response::list_entries::{ENTRY_BYTES, write_common_prefix, write_scope};
use crate::response::{InBothDialects, Owner, Response};
use crate::xml::XmlWriter;

/// Lists the multipart uploads that are still in progress, ordered by key, then by start time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListMultipartUploads {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub key_marker: String,
    /// `upload-id-marker` as sent; the response repeats it.
    pub upload_id_marker: String,
    /// Maximum number of entries per page, counting both uploads and common prefixes.
    pub max_uploads: u32,
}

impl S3Operation for ListMultipartUploads {
    const NAME: OperationName<Self> = OperationName::Api("ListMultipartUploads");
    const ROUTE: S3Route = S3Route::GET.sub_resource("uploads");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = ListMultipartUploadsOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            key_marker: request.query.get("key-marker").unwrap_or("").to_owned(),
            upload_id_marker: request.query.get("upload-id-marker").unwrap_or("").to_owned(),
            max_uploads: request.count("max-uploads", LIST_ENTRIES_MAX)?,
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

impl ListMultipartUploads {
    /// Returns where the page begins. `None` means that it begins with the first key.
    pub fn position(&self) -> Option<PageStart> {
        PageStart::from_marker(&self.key_marker, &self.scope)
    }

    /// Returns the last upload that the client has seen for the key `key_marker`. `None` means that the page begins
    /// after all uploads of that key. `upload_id_marker` is ignored if it is malformed. As in S3, it is also ignored if
    /// `key_marker` is empty.
    pub fn upload_marker(&self) -> Option<UploadId> {
        if self.key_marker.is_empty() { None } else { UploadId::parse(&self.upload_id_marker) }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct ListMultipartUploadsOutput {
    pub request: ListMultipartUploads,
    /// Ordered by key, then by start time.
    pub entries: Vec<UploadListEntry>,
    pub is_truncated: bool,
}

#[derive(Clone, PartialEq, Debug)]
pub enum UploadListEntry {
    Upload(UploadEntry),
    /// Stands for all uploads whose keys begin with this text.
    CommonPrefix(String),
}

#[derive(Clone, PartialEq, Debug)]
pub struct UploadEntry {
    pub key: String,
    pub upload_id: UploadId,
    /// Account that began the upload.
    pub initiator: Owner,
    /// Owner of the finished object.
    pub owner: Owner,
    pub initiated: UnixMillis,
    /// Kind of checksum that was chosen when the upload began.
    pub checksum: Option<UploadChecksum>,
    pub storage_class: StorageClass,
}

impl InBothDialects for ListMultipartUploadsOutput {
    fn write(self, dialect: Dialect) -> Response {
        let request = &self.request;
        let (scope, encoding) = (&request.scope, request.scope.encoding);
        let mut xml = XmlWriter::in_dialect("ListMultipartUploadsResult", dialect);
        xml.text("Bucket", request.bucket.as_str()).key("KeyMarker", &request.key_marker, encoding);
        xml.text("UploadIdMarker", &request.upload_id_marker);
        match self.entries.last().filter(|_| self.is_truncated) {
            Some(UploadListEntry::Upload(upload)) => {
                xml.key("NextKeyMarker", &upload.key, encoding).value("NextUploadIdMarker", upload.upload_id);
            }
            Some(UploadListEntry::CommonPrefix(prefix)) => {
                xml.key("NextKeyMarker", prefix, encoding).text("NextUploadIdMarker", "");
            }
            None => {
                xml.empty_in_oss("NextKeyMarker").empty_in_oss("NextUploadIdMarker");
            }
        }
        xml.key("Prefix", &scope.prefix, encoding);
        write_scope(&mut xml, scope);
        xml.value("MaxUploads", request.max_uploads).value("IsTruncated", self.is_truncated);
        xml.reserve(self.entries.len() * ENTRY_BYTES);
        for entry in &self.entries {
            if let UploadListEntry::Upload(upload) = entry {
                upload.write(&mut xml, encoding);
            }
        }
        for entry in &self.entries {
            if let UploadListEntry::CommonPrefix(prefix) = entry {
                write_common_prefix(&mut xml, prefix, encoding);
            }
        }
        Response::document(xml)
    }
}

impl UploadEntry {
    fn write(&self, xml: &mut XmlWriter, encoding: KeyEncoding) {
        xml.open("Upload").key("Key", &self.key, encoding).value("UploadId", self.upload_id);
        self.initiator.write(xml, "Initiator");
        self.owner.write(xml, "Owner");
        xml.storage_class(self.storage_class).time("Initiated", self.initiated);
        if let Some(checksum) = &self.checksum {
            xml.text("ChecksumAlgorithm", checksum.algorithm().as_str()).text("ChecksumType", checksum.kind().as_str());
        }
        xml.close();
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, StorageClass};
    use cairn_types::{UnixMillis, UploadId};
    use http::Method;

    use super::{ListMultipartUploadsOutput, UploadEntry, UploadListEntry};
    use crate::checksum::UploadChecksum;
    use crate::operation::Operation;
    use crate::operation::testing::{OWNER, request};
    use crate::response::{IntoResponse, Owner};

    #[test]
    fn uploads_show_their_initiator() {
        let Operation::ListMultipartUploads(listing) = request(&Method::GET, "/bkt?uploads&prefix=k", &[]) else {
            panic!("uploads")
        };
        let upload_id = UploadId(*b"0123456789abcdef");
        let promised = UploadChecksum::new(ChecksumAlgorithm::Sha1, ChecksumType::Composite).expect("a pair");
        let upload = UploadEntry {
            key: "k".into(),
            upload_id,
            initiator: Owner::example(),
            owner: Owner::example(),
            initiated: UnixMillis(0),
            checksum: Some(promised),
            storage_class: StorageClass::Standard,
        };
        let output = ListMultipartUploadsOutput {
            request: listing,
            entries: vec![UploadListEntry::Upload(upload)],
            is_truncated: true,
        };
        let checksum = "<ChecksumAlgorithm>SHA1</ChecksumAlgorithm><ChecksumType>COMPOSITE</ChecksumType>";
        assert_eq!(
            output.into_response().bare(),
            format!(
                "<ListMultipartUploadsResult><Bucket>bkt</Bucket><KeyMarker></KeyMarker><UploadIdMarker>\
                 </UploadIdMarker>\
                 <NextKeyMarker>k</NextKeyMarker><NextUploadIdMarker>{upload_id}</NextUploadIdMarker><Prefix>k</Prefix>\
                 <MaxUploads>1000</MaxUploads><IsTruncated>true</IsTruncated><Upload><Key>k</Key>\
                 <UploadId>{upload_id}</UploadId>\
                 <Initiator><ID>abc</ID></Initiator>{OWNER}<StorageClass>STANDARD</StorageClass>\
                 <Initiated>1970-01-01T00:00:00.000Z</Initiated>{checksum}</Upload></ListMultipartUploadsResult>"
            )
        );
    }
}
