//! Checks encryption headers that a client repeats with the parts of an upload.

use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_s3::encryption::{EncryptionMethod, KmsLayers, RequestedEncryption};
use cairn_s3::{S3Error, S3ErrorCode};

use super::customer::check_part_key;
use crate::kms::KeyId;

/// Refuses a request for a part if its encryption headers contradict those of the upload. A client must repeat an SSE-C
/// key with each part. All other encryption headers are optional.
///
/// # Errors
/// `InvalidRequest` if the encryption differs or the SSE-C key is missing. For malformed headers, their parse error.
pub(crate) fn check_repeated(upload: Option<&Encryption>, repeated: &RequestedEncryption) -> Result<(), S3Error> {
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
    if is_same {
        return Ok(());
    }
    let message = "The provided encryption parameters did not match the ones used originally.";
    Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
}

#[cfg(test)]
mod tests {
    use super::{
        Encryption, EncryptionMethod, EncryptionMode, KmsLayers, RequestedEncryption, S3ErrorCode, check_repeated,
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
            let answer = check_repeated(upload, &repeated).map_err(|error| error.code);
            let expected = if is_accepted { Ok(()) } else { Err(S3ErrorCode::InvalidRequest) };
            assert_eq!(answer, expected, "{upload:?} {method:?}");
        }
    }
}
