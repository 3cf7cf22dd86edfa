//! Validates the encryption keys that clients send with their requests (SSE-C).

use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_encryption::{DerivedCustomerKey, EncryptionId};
use cairn_s3::encryption::CustomerKey;
use cairn_s3::operation::Operation;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::entrance::Client;
use crate::settings::InsecureSseC;

/// Refuses a request that sends an SSE-C key without TLS, unless `setting` allows that.
pub(crate) fn refuse_insecure(operation: &Operation, client: Client, setting: InsecureSseC) -> Result<(), S3Error> {
    let allows_plain_http = match setting {
        InsecureSseC::Always => true,
        InsecureSseC::OnLoopback => client.address.is_loopback(),
        InsecureSseC::Never => false,
    };
    if client.uses_tls() || allows_plain_http || !operation.has_customer_key() {
        Ok(())
    } else {
        Err(invalid(
            "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.",
        ))
    }
}

/// Checks the request's SSE-C key. An SSE-C object requires the matching key; for any other object, the request must
/// not include a key.
///
/// # Errors
/// `InvalidRequest` for a missing or superfluous key; `AccessDenied` for a wrong key.
pub(crate) fn check_customer_key(row: Option<&Encryption>, key: Option<&CustomerKey>) -> Result<(), S3Error> {
    let row = row.filter(|row| row.mode == EncryptionMode::Customer);
    match (row, key) {
        (None, None) => Ok(()),
        (None, Some(_)) => Err(invalid("The encryption parameters are not applicable to this object.")),
        (Some(_), None) => Err(invalid(
            "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to \
             retrieve the object.",
        )),
        (Some(row), Some(key)) if is_key_of(row, key) => Ok(()),
        (Some(_), Some(_)) => Err(S3ErrorCode::AccessDenied.into()),
    }
}

/// Checks that a part comes with the SSE-C key that its upload was created with.
///
/// # Errors
/// `InvalidRequest` for a missing, superfluous or wrong key.
pub(crate) fn check_part_key(upload: Option<&Encryption>, key: Option<&CustomerKey>) -> Result<(), S3Error> {
    let row = upload.filter(|row| row.mode == EncryptionMode::Customer);
    match (row, key) {
        (None, None) => Ok(()),
        (None, Some(_)) => Err(invalid(
            "The multipart upload initiate did not request encryption. Please resend the request without sending \
             encryption parameters.",
        )),
        (Some(_), None) => Err(invalid(
            "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate \
             encryption parameters.",
        )),
        (Some(row), Some(key)) if is_key_of(row, key) => Ok(()),
        (Some(_), Some(_)) => {
            Err(invalid("The provided encryption parameters did not match the ones used originally."))
        }
    }
}

fn is_key_of(row: &Encryption, key: &CustomerKey) -> bool {
    let Ok(id) = <[u8; 16]>::try_from(&row.encryption_id[..]) else { return false };
    DerivedCustomerKey::new(key.expose(), EncryptionId(id)).verify(&row.customer_verifier).is_ok()
}

fn invalid(message: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message.to_owned())
}
