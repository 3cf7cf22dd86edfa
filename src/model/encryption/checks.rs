//! Checks that the encryption headers of a request match the stored object or upload. The most important of these
//! headers carries the client's own key (SSE-C).

use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_encryption::{DerivedCustomerKey, EncryptionId};
use cairn_http_server::entrance::Client;
use cairn_s3::encryption::{CustomerKey, EncryptionMethod, KmsLayers, RequestedEncryption};
use cairn_s3::{S3Error, S3ErrorCode};

use crate::kms::KeyId;
use crate::settings::PlainHttp;

const DIFFERS_FROM_UPLOAD: &str = "The provided encryption parameters did not match the ones used originally.";

/// Refuses a client that uses plain HTTP, unless `setting` allows that. Call this for requests that carry an SSE-C key.
pub fn refuse_insecure(client: Client, setting: PlainHttp) -> Result<(), S3Error> {
    if setting.admits(client) {
        Ok(())
    } else {
        Err(invalid(
            "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure \
             connection.",
        ))
    }
}

/// Checks the request's SSE-C key. An SSE-C object requires the matching key; for any other object, the request must
/// not include a key.
///
/// # Errors
/// `InvalidRequest` for a missing or superfluous key; `AccessDenied` for a wrong key.
pub fn check_customer_key(row: Option<&Encryption>, key: Option<&CustomerKey>) -> Result<(), S3Error> {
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

/// Checks that a part has the same SSE-C key as the request that created the upload.
///
/// # Errors
/// `InvalidRequest` for a missing, superfluous or wrong key.
pub fn check_part_key(upload: Option<&Encryption>, key: Option<&CustomerKey>) -> Result<(), S3Error> {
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
        (Some(_), Some(_)) => Err(invalid(DIFFERS_FROM_UPLOAD)),
    }
}

/// Refuses a request for a part if its encryption headers contradict those of the upload. A client must repeat an SSE-C
/// key with each part. All other encryption headers are optional.
///
/// # Errors
/// `InvalidRequest` if the encryption differs or the SSE-C key is missing. For malformed headers, their parse error.
pub fn check_same_encryption(upload: Option<&Encryption>, repeated: &RequestedEncryption) -> Result<(), S3Error> {
    let is_same = match (&repeated.method, upload) {
        (Some(EncryptionMethod::Unusable(error)), _) => return Err(error.clone()),
        (None | Some(EncryptionMethod::Customer(_)), _) => {
            check_part_key(upload, repeated.customer_key())?;
            repeated.bucket_key.is_none_or(|bucket_key| upload.is_some_and(|row| row.bucket_key == bucket_key))
        }
        (Some(EncryptionMethod::Managed), row) => row.is_some_and(|row| row.mode == EncryptionMode::Managed),
        (Some(EncryptionMethod::Kms { .. }), None) => false,
        (Some(EncryptionMethod::Kms { layers, key_id, context }), Some(row)) => {
            let mode = match layers {
                KmsLayers::One => EncryptionMode::Kms,
                KmsLayers::Two => EncryptionMode::KmsDual,
            };
            let key = KeyId::of_arn(&row.key_id);
            let is_key =
                |text: &str| key.as_ref().is_some_and(|key| KeyId::of_request(text, key.account).as_ref() == Some(key));
            row.mode == mode
                && key_id.as_deref().is_none_or(is_key)
                && context.as_ref().is_none_or(|context| context.as_str().as_bytes() == row.context)
                && repeated.bucket_key.is_none_or(|bucket_key| bucket_key == row.bucket_key)
        }
    };
    if is_same { Ok(()) } else { Err(invalid(DIFFERS_FROM_UPLOAD)) }
}

fn is_key_of(row: &Encryption, key: &CustomerKey) -> bool {
    let Ok(id) = <[u8; 16]>::try_from(&row.encryption_id[..]) else { return false };
    DerivedCustomerKey::new(key.expose(), EncryptionId(id)).verify(&row.customer_verifier).is_ok()
}

fn invalid(message: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message.to_owned())
}

#[cfg(test)]
mod tests {
    use super::{
        Encryption, EncryptionMethod, EncryptionMode, KmsLayers, RequestedEncryption, S3ErrorCode,
        check_same_encryption,
    };

    fn kms(layers: KmsLayers, key_id: Option<&str>) -> EncryptionMethod {
        EncryptionMethod::Kms { layers, key_id: key_id.map(str::to_owned), context: None }
    }

    #[test]
    fn encryption_headers_of_a_part_must_match_its_upload() {
        let arn = "arn:aws:kms:us-east-1:123456789012:key/k";
        let managed = Encryption { mode: EncryptionMode::Managed, ..Encryption::default() };
        let named = Encryption { mode: EncryptionMode::Kms, key_id: arn.to_owned(), ..Encryption::default() };
        let customer = Encryption { mode: EncryptionMode::Customer, ..Encryption::default() };
        for (upload, method, is_accepted) in [
            (None, None, true),
            (Some(&managed), None, true),
            (Some(&managed), Some(EncryptionMethod::Managed), true),
            (Some(&named), Some(kms(KmsLayers::One, None)), true),
            (Some(&named), Some(kms(KmsLayers::One, Some(arn))), true),
            (Some(&named), Some(kms(KmsLayers::One, Some("k"))), true),
            (None, Some(EncryptionMethod::Managed), false),
            (None, Some(kms(KmsLayers::One, None)), false),
            (Some(&managed), Some(kms(KmsLayers::One, None)), false),
            (Some(&named), Some(EncryptionMethod::Managed), false),
            (Some(&named), Some(kms(KmsLayers::Two, None)), false),
            (Some(&named), Some(kms(KmsLayers::One, Some("other"))), false),
            (Some(&customer), None, false),
            (Some(&customer), Some(EncryptionMethod::Managed), false),
        ] {
            let repeated = RequestedEncryption { method: method.clone(), bucket_key: None };
            let answer = check_same_encryption(upload, &repeated).map_err(|error| error.code);
            let expected = if is_accepted { Ok(()) } else { Err(S3ErrorCode::InvalidRequest) };
            assert_eq!(answer, expected, "{upload:?} {method:?}");
        }
    }
}
