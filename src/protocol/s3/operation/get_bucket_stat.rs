//! OSS's `GetBucketStat`: `GET /b?stat`

use std::collections::BTreeMap;

use cairn_types::s3::StorageClass;
use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::{IntoResponse, Response};
use crate::xml::XmlWriter;

/// Asks how much a bucket holds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketStat {
    pub bucket: BucketName,
}

impl S3Operation for GetBucketStat {
    const NAME: OperationName<Self> = OperationName::Own("GetBucketStat");
    const ROUTE: S3Route = S3Route::GET.sub_resource("stat").only(Dialect::Oss);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = GetBucketStatOutput;

    fn parse(_: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self { bucket })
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

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketStatOutput {
    /// The size of all versions.
    pub bytes: BTreeMap<StorageClass, u64>,
    /// The size of the parts of open uploads.
    pub part_bytes: u64,
    pub versions: u64,
    pub markers: u64,
    pub uploads: u64,
}

impl IntoResponse for GetBucketStatOutput {
    fn into_response(self) -> Response {
        let mut xml = XmlWriter::in_dialect("BucketStat", Dialect::Oss);
        xml.value("Storage", self.bytes.values().sum::<u64>() + self.part_bytes).value("ObjectCount", self.versions);
        xml.value("MultipartUploadCount", self.uploads)
            .value("DeleteMarkerCount", self.markers)
            .value("LiveChannelCount", 0);
        // OSS bills a minimum size for cold objects, and so has two figures. Here they are equal.
        for (element, name) in [
            ("StandardStorage", "Standard"),
            ("InfrequentAccessStorage", "IA"),
            ("InfrequentAccessRealStorage", "IA"),
            ("ArchiveStorage", "Archive"),
            ("ArchiveRealStorage", "Archive"),
            ("ColdArchiveStorage", "ColdArchive"),
            ("ColdArchiveRealStorage", "ColdArchive"),
        ] {
            let in_class = self.bytes.iter().filter(|(class, _)| Dialect::Oss.class_name(**class) == name);
            xml.value(element, in_class.map(|(_, bytes)| bytes).sum::<u64>());
        }
        Response::document(xml)
    }
}
