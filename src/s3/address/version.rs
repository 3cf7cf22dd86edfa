//! The version id in a request.

use cairn_types::{RegionNumber, VersionId, VersionOrder};

/// A version id that is never assigned to a real version, because its timestamp is `u64::MAX`.
const NEVER_WRITTEN: VersionId =
    VersionId::Ordered(VersionOrder { time: u64::MAX, region: RegionNumber(u16::MAX), index: u64::MAX });

/// Minimum length at which a string is accepted as a version id from another object store.
const FOREIGN_ID_BYTES_MIN: usize = 20;

/// Parses a version id. Returns `None` unless the text is one of our ids or looks like an id from another object store.
///
/// Clients that migrated from another store may still send that store's version ids. Such an id is mapped to
/// [`NEVER_WRITTEN`] and treated like any unknown version: the bucket and the caller's rights are checked first, then
/// the lookup finds nothing.
pub(crate) fn parse_version_id(text: &str) -> Option<VersionId> {
    let is_foreign = || {
        let good = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        text.len() >= FOREIGN_ID_BYTES_MIN && text.bytes().all(good)
    };
    VersionId::parse(text).ok().or_else(|| is_foreign().then_some(NEVER_WRITTEN))
}

#[cfg(test)]
mod tests {
    use super::{NEVER_WRITTEN, VersionId, parse_version_id};

    #[test]
    fn ids_of_other_stores_name_versions_that_were_never_written() {
        assert_eq!(parse_version_id("null"), Some(VersionId::Null));
        for text in [
            "3sL4kqtJlcpXroDTDmJ+rmSpXd3dIbrHY".replace('+', "_"),
            "f9a1c6e2-8a3b-4b4e-9d51-0c2f5a3c1e77".to_owned(),
            "CAEQMhiBgIDXiaaB0BYiIGQzYmRkZGUxMTM1ZDRjOTZhNjk4YjRjMTAyZjhl".to_owned(),
            "a".repeat(20),
        ] {
            assert_eq!(parse_version_id(&text), Some(NEVER_WRITTEN), "{text}");
        }
        for text in ["", "garbage", "a b c d e f g h i j k l m", "../../../../etc/passwd", &"a".repeat(19)] {
            assert_eq!(parse_version_id(text), None, "{text}");
        }
    }
}
