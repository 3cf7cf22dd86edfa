//! The document of `UpdateObjectEncryption`.

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::KEY_ID_BYTES_MAX;
use crate::xml::{Document, unexpected};

/// The KMS key to which an object moves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EncryptionUpdate {
    /// A name or an ARN.
    pub key_id: String,
    pub bucket_key: bool,
}

impl EncryptionUpdate {
    /// # Errors
    /// `MalformedXML`; `InvalidRequest` for another method than SSE-KMS, or without a key; `MissingRequestBodyError`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "ObjectEncryption")?;
        let mut update = None;
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "SSE-KMS" if update.is_none() => update = Some(parse_key(&mut document)?),
                "SSE-S3" | "SSE-C" | "DSSE-KMS" => return Err(needs_key()),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        update.ok_or_else(needs_key)
    }
}

fn parse_key(document: &mut Document<'_>) -> Result<EncryptionUpdate, S3Error> {
    let (mut key_id, mut bucket_key) = (None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "KMSKeyArn" if key_id.is_none() => key_id = Some(document.text()?.trim().to_owned()),
            "BucketKeyEnabled" if bucket_key.is_none() => bucket_key = Some(document.boolean()?),
            _ => return Err(unexpected(&name)),
        }
    }
    let key_id = key_id.filter(|id| (1..=KEY_ID_BYTES_MAX).contains(&id.len())).ok_or_else(needs_key)?;
    Ok(EncryptionUpdate { key_id, bucket_key: bucket_key.unwrap_or(false) })
}

fn needs_key() -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, "The new encryption must be SSE-KMS, with a key in KMSKeyArn.")
}

#[cfg(test)]
mod tests {
    use super::{EncryptionUpdate, S3ErrorCode};

    #[test]
    fn an_update_names_exactly_one_kms_key() {
        let key = "<SSE-KMS><KMSKeyArn> k </KMSKeyArn></SSE-KMS>";
        for (inner, expected) in [
            (key, Ok(EncryptionUpdate { key_id: "k".into(), bucket_key: false })),
            (&key.repeat(2), Err(S3ErrorCode::MalformedXML)),
            ("", Err(S3ErrorCode::InvalidRequest)),
            ("<SSE-S3/>", Err(S3ErrorCode::InvalidRequest)),
            ("<SSE-KMS><KMSKeyArn/></SSE-KMS>", Err(S3ErrorCode::InvalidRequest)),
        ] {
            let parsed = EncryptionUpdate::parse(format!("<ObjectEncryption>{inner}</ObjectEncryption>").as_bytes());
            assert_eq!(parsed.map_err(|error| error.code), expected, "{inner}");
        }
    }
}
