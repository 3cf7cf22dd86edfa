//! The version ids of other object stores. An imported version keeps its id, because applications store it.

use std::fmt;
use std::sync::Arc;

use sha2::{Digest, Sha256};

use crate::record::{Field, FieldError, Reader, Writer};
use crate::{RegionNumber, VersionOrder};

/// The two highest bits of `VersionOrder::index` in the handle of a foreign id. Format 1 refuses to store a replica
/// with such an id, and so cannot lose the text of the id.
const HANDLE_BITS: u64 = 0b01;

/// A version id that another store has chosen.
#[derive(Clone, PartialEq, Eq, Hash, Default, Debug)]
pub struct ForeignId(Arc<str>);

impl ForeignId {
    /// Returns `None` unless the text looks like the id of a known store: at least 20 letters, digits and `._-` (AWS,
    /// MinIO, OSS), at least 16 digits (Google), or at least 12 characters of Base64 (Baidu, Kingsoft).
    pub fn parse(text: &str) -> Option<Self> {
        let consists_of =
            |text: &str, signs: &[u8]| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || signs.contains(&byte));
        let is_word = text.len() >= 20 && consists_of(text, b"._-");
        let is_number = text.len() >= 16 && text.bytes().all(|byte| byte.is_ascii_digit());
        let unpadded = text.strip_suffix("==").or_else(|| text.strip_suffix('='));
        let is_base64 = text.len() >= if unpadded.is_some() { 12 } else { 20 }
            && text.len().is_multiple_of(4)
            && consists_of(unpadded.unwrap_or(text), b"+/_-");
        (is_word || is_number || is_base64).then(|| Self(text.into()))
    }

    /// Returns a substitute for an id that requests cannot name, because [`Self::parse`] refuses it.
    pub fn substitute_for(text: &str) -> Self {
        Self(format!("{:032x}", hash(text)).into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the *handle*: a hash that stands for this id in commands, queries and row keys. It never changes.
    pub fn handle(&self) -> VersionOrder {
        let hash = hash(&self.0);
        let index = HANDLE_BITS << 62 | (hash as u64) & ((1 << 48) - 1);
        VersionOrder { time: (hash >> 64) as u64, region: RegionNumber((hash >> 48) as u16), index }
    }
}

/// Returns the first half of the text's SHA-256.
fn hash(text: &str) -> u128 {
    Sha256::digest(text).iter().take(16).fold(0, |sum, byte| sum << 8 | u128::from(*byte))
}

impl VersionOrder {
    /// Returns whether this value comes from [`ForeignId::handle`].
    pub fn is_foreign_handle(self) -> bool {
        self.index >> 62 == HANDLE_BITS
    }
}

impl fmt::Display for ForeignId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Field for ForeignId {
    fn is_absent(&self) -> bool {
        self.0.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, self.0.as_bytes());
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = Self::parse(&reader.text()?).ok_or(FieldError::OutOfRange)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::ForeignId;
    use crate::VersionId;

    #[test]
    fn ids_of_other_stores_keep_their_text() {
        assert_eq!(VersionId::parse_any("null"), Some(VersionId::Null));
        for text in [
            "3sL4kqtJlcpXroDTDmJ_rmSpXd3dIbrHY",
            "f9a1c6e2-8a3b-4b4e-9d51-0c2f5a3c1e77",
            "CAEQMhiBgIDXiaaB0BYiIGQzYmRkZGUxMTM1ZDRjOTZhNjk4YjRjMTAyZjhl",
            "1360887697105000",
            "AJyQ+XR/boY=",
            &"a".repeat(20),
        ] {
            let Some(VersionId::Foreign(id)) = VersionId::parse_any(text) else { panic!("{text}") };
            assert_eq!(id.to_string(), text);
        }
        for text in ["", "garbage", "a b c d e f g h i j k l m", "../../../../etc/passwd", &"a".repeat(19)] {
            assert_eq!(VersionId::parse_any(text), None, "{text}");
            assert!(ForeignId::parse(ForeignId::substitute_for(text).as_str()).is_some());
        }
    }

    #[test]
    fn a_handle_is_no_second_name_that_would_escape_a_policy() {
        let handle = ForeignId::substitute_for("1").handle();
        assert!(handle.is_foreign_handle() && !handle.is_reserved_id());
        let spelled = VersionId::parse_any(&VersionId::Ordered(handle).to_string()).unwrap();
        assert_ne!(spelled.handle(), Some(handle));
    }
}
