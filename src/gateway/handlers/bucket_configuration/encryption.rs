//! `?encryption`: the default encryption of new objects, and the kinds of encryption that clients may not use.

use bytes::Bytes;
use cairn_s3::S3Error;
use cairn_s3::encryption::BucketEncryption;

use super::Change;

/// Parses the rule and stores it as normalised XML, rather than as the client's original text.
pub(super) fn change(document: &[u8]) -> Result<Change, S3Error> {
    Ok(Change::document(Bytes::from(BucketEncryption::parse(document)?.to_xml())))
}
