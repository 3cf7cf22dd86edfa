//! The error of the steps that copy settings, plan and verify.

use std::error::Error;

use cairn_imports::ImportError;
use cairn_jobs::JobError;
use cairn_metadata::MetadataError;
use cairn_model::admin::AdminError;
use cairn_model::kms::KeyError;
use cairn_objects::ObjectError;
use cairn_remotes::{CallError, RemoteError};
use cairn_s3::S3Error;
use cairn_sources::SourceError;

/// A step has no result, because the source or the cluster has failed. Look the bucket up again, and repeat the step.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct ProofError(pub(crate) String);

impl ProofError {
    fn with_causes(error: impl Error) -> Self {
        Self(JobError::from(error).to_string())
    }
}

macro_rules! convert {
    ($($error:ty),+) => {$(
        impl From<$error> for ProofError {
            fn from(error: $error) -> Self {
                Self::with_causes(error)
            }
        }
    )+};
}

convert!(ImportError, KeyError, MetadataError, ObjectError, RemoteError, S3Error, SourceError);

impl From<CallError> for ProofError {
    fn from(error: CallError) -> Self {
        SourceError::from(error).into()
    }
}

impl From<ProofError> for AdminError {
    fn from(error: ProofError) -> Self {
        Self::Refused(error.0)
    }
}
