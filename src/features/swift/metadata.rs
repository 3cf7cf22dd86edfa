//! Reads and writes the headers `X-Account-Meta-*`, `X-Container-Meta-*` and `X-Object-Meta-*`.

use bytes::Bytes;
use cairn_dialects::{Answer, Refusal};
use cairn_s3::header::UserMetadata;
use cairn_s3::limits::{
    METADATA_ITEMS_MAX, METADATA_NAME_BYTES_MAX, METADATA_TOTAL_BYTES_MAX, METADATA_VALUE_BYTES_MAX,
};
use cairn_s3::operation::{KeyChange, Metadata, MetadataChange, TempUrlKey};
use cairn_s3::{S3Error, S3ErrorCode};
use http::{HeaderMap, HeaderName, HeaderValue};

pub(crate) const OBJECT_PREFIX: &str = "x-object-meta-";

/// The names of the two keys for temporary URLs. They look like metadata, but are stored as secrets.
const KEY_NAMES: [&str; 2] = ["temp-url-key", "temp-url-key-2"];

/// An account or a container. Their metadata is merged, while that of an object is replaced.
#[derive(Clone, Copy)]
pub(crate) struct Holder {
    prefix: &'static str,
    removal_prefix: &'static str,
}

pub(crate) const ACCOUNT: Holder = Holder { prefix: "x-account-meta-", removal_prefix: "x-remove-account-meta-" };
pub(crate) const CONTAINER: Holder = Holder { prefix: "x-container-meta-", removal_prefix: "x-remove-container-meta-" };

pub(crate) struct Changes {
    pub(crate) metadata: MetadataChange,
    pub(crate) temp_url_keys: [Option<KeyChange>; 2],
}

impl Holder {
    /// Reads the changes of a PUT or POST. An empty value removes an item, and so does a header `X-Remove-…`.
    pub(crate) fn changes(self, headers: &HeaderMap) -> Result<Changes, Refusal> {
        let set = items(headers, self.prefix)?;
        if set.iter().any(|(_, value)| str::from_utf8(value).is_err()) {
            return Err(Refusal::bad_request("Metadata must be valid UTF-8."));
        }
        let removed = items(headers, self.removal_prefix)?.into_iter().map(|(name, _)| (name, None));
        let set = set.into_iter().map(|(name, value)| (name, Some(value).filter(|value| !value.is_empty())));
        let mut temp_url_keys = [None, None];
        let mut merged = Vec::new();
        for (name, value) in removed.chain(set) {
            match KEY_NAMES.iter().position(|known| *known == name) {
                Some(slot) => {
                    temp_url_keys[slot] = Some(value.map_or(KeyChange::Remove, |key| KeyChange::Set(TempUrlKey(key))));
                }
                None => merged.push((name, value)),
            }
        }
        let metadata = if merged.is_empty() { MetadataChange::Keep } else { MetadataChange::Merge(merged) };
        Ok(Changes { metadata, temp_url_keys })
    }

    pub(crate) fn write(self, answer: &mut Answer, metadata: &Metadata, temp_url_keys: &[Option<TempUrlKey>; 2]) {
        // Another dialect can store an item under the name of a key. It is no key, so it must not look like one.
        for (name, value) in metadata.iter().filter(|(name, _)| !KEY_NAMES.contains(&name.as_str())) {
            write_item(answer, self.prefix, name, value);
        }
        for (name, key) in KEY_NAMES.iter().zip(temp_url_keys) {
            if let Some(TempUrlKey(key)) = key {
                write_item(answer, self.prefix, name, key);
            }
        }
    }
}

pub(crate) fn of_object(headers: &HeaderMap) -> Result<UserMetadata, Refusal> {
    items(headers, OBJECT_PREFIX).map(UserMetadata::from_pairs)
}

/// Adds one item. Leaves out an item from another dialect that no header can carry.
pub(crate) fn write_item(answer: &mut Answer, prefix: &str, name: &str, value: &Bytes) {
    if let Ok(name) = HeaderName::try_from([prefix, name].concat())
        && let Ok(value) = HeaderValue::from_maybe_shared(value.clone())
    {
        answer.head.headers.insert(name, value);
    }
}

/// Returns the items whose headers begin with `prefix`, sorted by name and within Swift's limits.
fn items(headers: &HeaderMap, prefix: &str) -> Result<Vec<(String, Bytes)>, Refusal> {
    let mut items = Vec::new();
    for header in headers.keys() {
        let Some(name) = header.as_str().strip_prefix(prefix) else { continue };
        if name.is_empty() {
            return Err(Refusal::bad_request("Metadata name cannot be empty"));
        }
        let values: Vec<&[u8]> = headers.get_all(header).iter().map(HeaderValue::as_bytes).collect();
        items.push((name.to_owned(), Bytes::from(values.join(&b","[..]))));
    }
    items.sort();
    let message = if items.iter().any(|(name, _)| name.len() > METADATA_NAME_BYTES_MAX) {
        format!("Metadata name too long; max {METADATA_NAME_BYTES_MAX}")
    } else if items.iter().any(|(_, value)| value.len() > METADATA_VALUE_BYTES_MAX) {
        format!("Metadata value longer than {METADATA_VALUE_BYTES_MAX}")
    } else if items.len() > METADATA_ITEMS_MAX {
        format!("Too many metadata items; max {METADATA_ITEMS_MAX}")
    } else if items.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > METADATA_TOTAL_BYTES_MAX {
        format!("Total metadata too large; max {METADATA_TOTAL_BYTES_MAX}")
    } else {
        return Ok(items);
    };
    Err(S3Error::with_message(S3ErrorCode::MetadataTooLarge, message).into())
}

#[cfg(test)]
mod tests {
    use cairn_s3::operation::{KeyChange, MetadataChange, TempUrlKey};
    use http::HeaderMap;

    use super::{CONTAINER, of_object};

    fn headers(pairs: impl IntoIterator<Item = (String, String)>) -> HeaderMap {
        pairs
            .into_iter()
            .map(|(name, value)| (name.parse().expect("a name"), value.parse().expect("a value")))
            .collect()
    }

    #[test]
    fn keys_of_temporary_urls_never_become_metadata() {
        let sent = [
            ("x-container-meta-a", "1"),
            ("x-container-meta-b", ""),
            ("x-container-meta-temp-url-key-2", "secret"),
            ("x-remove-container-meta-c", "x"),
            ("x-remove-container-meta-temp-url-key", "x"),
        ];
        let changes =
            CONTAINER.changes(&headers(sent.map(|(name, value)| (name.into(), value.into())))).expect("valid");
        let merged = vec![("c".into(), None), ("a".into(), Some("1".into())), ("b".into(), None)];
        assert_eq!(changes.metadata, MetadataChange::Merge(merged));
        assert_eq!(changes.temp_url_keys, [Some(KeyChange::Remove), Some(KeyChange::Set(TempUrlKey("secret".into())))]);
    }

    #[test]
    fn metadata_ends_at_the_limits_of_swift() {
        let fits = |count: usize, name_bytes: usize, value_bytes: usize| {
            let item = |number| (format!("x-object-meta-{number:0name_bytes$}"), "v".repeat(value_bytes));
            of_object(&headers((0..count).map(item))).is_ok()
        };
        assert!(fits(90, 2, 1) && fits(1, 128, 256) && fits(16, 2, 254));
        assert!(!fits(91, 2, 1) && !fits(1, 129, 1) && !fits(1, 1, 257) && !fits(16, 2, 255));
    }
}
