//! Gives the errors of operations on identities the codes of IAM, for the doors on the S3 port.

use cairn_s3::{S3Error, S3ErrorCode};

use super::AdminError;
use crate::log_and_convert;

impl From<AdminError> for S3Error {
    fn from(error: AdminError) -> Self {
        let code = match &error {
            AdminError::Denied(_) | AdminError::Refused(_) => S3ErrorCode::AccessDenied,
            AdminError::Invalid(_) | AdminError::BadKeyPair(_) => S3ErrorCode::ValidationError,
            AdminError::BadPolicy(_) => S3ErrorCode::MalformedPolicyDocument,
            AdminError::NotFound(_) => S3ErrorCode::NoSuchEntity,
            AdminError::Exists(_) | AdminError::KeyDiffers { .. } => S3ErrorCode::EntityAlreadyExists,
            AdminError::InUse { .. } | AdminError::Protected(_) => S3ErrorCode::DeleteConflict,
            AdminError::Limit(_) | AdminError::TooManyKeys | AdminError::TooManyPolicies(_) => {
                S3ErrorCode::LimitExceeded
            }
            AdminError::Changed(_) | AdminError::Unfinished { .. } => S3ErrorCode::ConcurrentModification,
            AdminError::NeedsUpgrade(_) => S3ErrorCode::NotImplemented,
            AdminError::Catalog(source) => return log_and_convert(source),
            // The caller is a stranger, who must not learn the layout of the directory.
            AdminError::Directory(_) => {
                let message = "The LDAP directory cannot be asked. `cairn admin ldap test` shows why";
                return Self::with_message(S3ErrorCode::IDPCommunicationError, message);
            }
            _ => S3ErrorCode::InternalError,
        };
        Self::with_message(code, error.to_string())
    }
}
