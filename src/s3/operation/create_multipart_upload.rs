//! `CreateMultipartUpload`: `POST /b/k?uploads`

use cairn_types::{BucketName, ObjectKey};

use super::ObjectSettings;
use super::parameters::RequestParameters;
use crate::checksum::UploadChecksum;
use crate::condition::WritePrecondition;
use crate::error::S3Error;
use crate::header::{StandardHeaders, UserMetadata};
use crate::tagging::TagSet;

/// Begins an upload. This request specifies all metadata and settings of the future object; the data follows in parts.
#[derive(Clone, PartialEq, Debug)]
pub struct CreateMultipartUpload {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub headers: StandardHeaders,
    pub user_metadata: UserMetadata,
    pub tags: TagSet,
    /// ACL, storage class, redirect, encryption and lock.
    pub settings: ObjectSettings,
    /// Kind of checksum that the object will have.
    pub checksum: Option<UploadChecksum>,
}

impl CreateMultipartUpload {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        // Only `CompleteMultipartUpload` checks conditions. A condition sent with this request would never be checked,
        // so it is refused.
        match WritePrecondition::parse(request.headers)? {
            WritePrecondition::None => {}
            WritePrecondition::Absent | WritePrecondition::Differs(_) => {
                return Err(S3Error::not_implemented_header("If-None-Match"));
            }
            WritePrecondition::Exists | WritePrecondition::Matches(_) => {
                return Err(S3Error::not_implemented_header("If-Match"));
            }
        }
        let all = request.headers.all();
        Ok(Self {
            bucket,
            key,
            headers: StandardHeaders::from_request(all),
            user_metadata: UserMetadata::from_request(all)?,
            tags: request.tags()?,
            settings: ObjectSettings::parse(request)?,
            checksum: UploadChecksum::from_headers(all)?,
        })
    }
}
