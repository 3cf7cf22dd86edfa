//! The stored form of the user metadata of a bucket or an account (`docs/internals/formats/bucket-metadata.md`).

use bytes::Bytes;
use cairn_s3::operation::{Metadata, MetadataChange};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::{Record, record};

/// The name of a bucket's document.
pub const DOCUMENT: &str = "user-metadata";

record! {
    pub struct StoredMetadata {
        1 => pub items: Metadata,
    }
}

fn decode(document: Option<&Bytes>) -> Result<StoredMetadata, S3Error> {
    StoredMetadata::decode(document.cloned().unwrap_or_default())
        .map_err(|_| S3Error::with_message(S3ErrorCode::InternalError, "The stored metadata cannot be read."))
}

/// Returns the items of a stored document.
pub fn read(document: Option<&Bytes>) -> Result<Metadata, S3Error> {
    Ok(decode(document)?.items)
}

/// Returns the document after `change`; `None` if no item is left. An unreadable document is replaced.
pub fn changed(document: Option<&Bytes>, change: &MetadataChange) -> Result<Option<Bytes>, S3Error> {
    if change.is_empty() {
        return Ok(document.cloned());
    }
    let mut stored = decode(document).unwrap_or_default();
    stored.items = change.apply_to(&stored.items)?;
    Ok((!stored.items.is_empty()).then(|| stored.encode()))
}

#[cfg(test)]
mod tests {
    use super::{Metadata, MetadataChange, changed, read};

    #[test]
    fn the_stored_form_never_changes() {
        let items = [("color".to_owned(), "red".into()), ("empty".to_owned(), "".into())];
        let document = changed(None, &MetadataChange::Replace(items.to_vec())).unwrap();
        assert_eq!(hex::encode(document.as_ref().unwrap()), "0a0c0a05636f6c6f7212037265640a090a05656d7074791200");
        assert_eq!(read(document.as_ref()), Ok(Metadata::from(items)));
        assert_eq!(changed(document.as_ref(), &MetadataChange::Replace(Vec::new())), Ok(None));
    }
}
