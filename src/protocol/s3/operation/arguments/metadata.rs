//! The user metadata of a bucket or an account, and its keys for temporary URLs. S3's API has neither.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{METADATA_ITEMS_MAX, METADATA_NAME_BYTES_MAX, METADATA_TOTAL_BYTES_MAX, METADATA_VALUE_BYTES_MAX};

/// Values by their names. A name is in lower case, and has no prefix such as `X-Container-Meta-`.
pub type Metadata = BTreeMap<String, Bytes>;

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum MetadataChange {
    #[default]
    Keep,
    /// Sets the items that have a value, and removes those that have none. Other items stay.
    Merge(Vec<(String, Option<Bytes>)>),
    Replace(Vec<(String, Bytes)>),
}

impl MetadataChange {
    /// Returns whether the change leaves any metadata as it is.
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Keep => true,
            Self::Merge(items) => items.is_empty(),
            Self::Replace(_) => false,
        }
    }

    /// Returns the metadata after the change.
    ///
    /// # Errors
    /// `MetadataTooLarge` if the result exceeds a limit; `InvalidArgument` for a bad name.
    pub fn apply_to(&self, present: &Metadata) -> Result<Metadata, S3Error> {
        let mut metadata = present.clone();
        match self {
            Self::Keep => {}
            Self::Merge(items) => {
                for (name, value) in items {
                    match value {
                        Some(value) => metadata.insert(checked_name(name)?, value.clone()),
                        None => metadata.remove(&checked_name(name)?),
                    };
                }
            }
            Self::Replace(items) => {
                let checked = items.iter().map(|(name, value)| Ok((checked_name(name)?, value.clone())));
                metadata = checked.collect::<Result<_, S3Error>>()?;
            }
        }
        check_limits(&metadata).map(|()| metadata)
    }
}

fn checked_name(name: &str) -> Result<String, S3Error> {
    if name.is_empty() || name.contains(char::is_control) {
        let message = "The name of a metadata item must have at least one character, and no control characters.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message));
    }
    Ok(name.to_lowercase())
}

fn check_limits(metadata: &Metadata) -> Result<(), S3Error> {
    let message = if metadata.keys().any(|name| name.len() > METADATA_NAME_BYTES_MAX) {
        format!("The name of a metadata item may have at most {METADATA_NAME_BYTES_MAX} bytes.")
    } else if metadata.values().any(|value| value.len() > METADATA_VALUE_BYTES_MAX) {
        format!("The value of a metadata item may have at most {METADATA_VALUE_BYTES_MAX} bytes.")
    } else if metadata.len() > METADATA_ITEMS_MAX {
        format!("The metadata may have at most {METADATA_ITEMS_MAX} items.")
    } else if metadata.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > METADATA_TOTAL_BYTES_MAX {
        format!("The names and values of the metadata may have at most {METADATA_TOTAL_BYTES_MAX} bytes in all.")
    } else {
        return Ok(());
    };
    Err(S3Error::with_message(S3ErrorCode::MetadataTooLarge, message))
}

/// The secret with which a client signs Swift's temporary URLs.
#[derive(Clone, PartialEq, Eq)]
pub struct TempUrlKey(pub Bytes);

impl TempUrlKey {
    /// # Errors
    /// `InvalidArgument` if the key is empty or too long.
    pub fn check(&self) -> Result<(), S3Error> {
        if (1..=METADATA_VALUE_BYTES_MAX).contains(&self.0.len()) {
            return Ok(());
        }
        let message = format!("A key for temporary URLs must have 1 to {METADATA_VALUE_BYTES_MAX} bytes.");
        Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message))
    }
}

impl fmt::Debug for TempUrlKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TempUrlKey(..)")
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KeyChange {
    Set(TempUrlKey),
    Remove,
}

#[cfg(test)]
mod tests {
    use super::{Bytes, KeyChange, Metadata, MetadataChange, S3ErrorCode, TempUrlKey};

    fn set(name: &str, value_bytes: usize) -> MetadataChange {
        MetadataChange::Merge(vec![(name.to_owned(), Some(vec![b'v'; value_bytes].into()))])
    }

    #[test]
    fn a_merge_keeps_other_items_and_ignores_the_case_of_names() {
        let present = Metadata::from(["a", "b", "c"].map(|name| (name.to_owned(), Bytes::from("old"))));
        let merge = MetadataChange::Merge(vec![("A".into(), Some("New".into())), ("B".into(), None)]);
        let merged = Metadata::from([("a".into(), "New".into()), ("c".into(), "old".into())]);
        assert_eq!(merge.apply_to(&present), Ok(merged));
        assert_eq!(MetadataChange::Replace(Vec::new()).apply_to(&present), Ok(Metadata::new()));
    }

    #[test]
    fn the_limits_hold_for_the_merged_metadata() {
        let code = |change: MetadataChange, present: &Metadata| change.apply_to(present).err().map(|error| error.code);
        let too_large = Some(S3ErrorCode::MetadataTooLarge);
        assert_eq!(code(set(&"n".repeat(128), 256), &Metadata::new()), None);
        assert_eq!(code(set(&"n".repeat(129), 1), &Metadata::new()), too_large);
        assert_eq!(code(set("n", 257), &Metadata::new()), too_large);
        assert_eq!(code(set("", 1), &Metadata::new()), Some(S3ErrorCode::InvalidArgument));
        let many: Metadata = (0..90).map(|number| (number.to_string(), Bytes::new())).collect();
        assert_eq!(code(set("0", 1), &many), None);
        assert_eq!(code(set("n", 1), &many), too_large);
        let large: Metadata = (10..26).map(|number| (number.to_string(), vec![b'v'; 254].into())).collect();
        assert_eq!(code(set("10", 254), &large), None);
        assert_eq!(code(set("10", 255), &large), too_large);
    }

    #[test]
    fn a_key_is_never_printed() {
        assert_eq!(format!("{:?}", KeyChange::Set(TempUrlKey("secret".into()))), "Set(TempUrlKey(..))");
    }
}
