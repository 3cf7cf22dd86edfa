//! The error of a delivery.

use cairn_metadata::MetadataError;
use cairn_s3::S3Error;

#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The target is gone, full, or withholds the right. The bucket's owner must act.
    #[error("{}", .0.message)]
    Refused(S3Error),
    /// The log object may or may not be written. Another attempt can succeed.
    #[error("{}", .0.message)]
    Unavailable(S3Error),
    #[error(transparent)]
    Metadata(#[from] MetadataError),
}

impl From<S3Error> for LogError {
    fn from(error: S3Error) -> Self {
        if error.code.status().as_u16() == 503 { Self::Unavailable(error) } else { Self::Refused(error) }
    }
}
