//! The console's edit of an object's headers and user metadata.
//!
//! S3's copy onto itself drops whatever the request does not repeat, and its conditions miss a change of metadata. An
//! edit is [`SelfCopy::Updates`](cairn_s3::operation::SelfCopy) with three more rules: only the named headers change,
//! the object must be the one that the page has shown, and the owner and the lock must stay.

use std::collections::BTreeSet;

use bytes::Bytes;
use cairn_catalog::rows::{ObjectLock, ObjectMeta, VersionKind, VersionRow, VersioningMode};
use cairn_policy::{Acl, BucketAccess};
use cairn_s3::address::KnownHost;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::header::{UserMetadata, keep_client_key};
use cairn_s3::limits::USER_METADATA_BYTES_MAX;
use cairn_s3::lock::{LegalHold, RequestedLock};
use cairn_s3::operation::{CopyMetadata, CopyObject};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;
use cairn_types::record::Record;
use cairn_types::s3::{Grant, Group, Permission, StandardHeaders};
use http::{HeaderMap, HeaderValue};

use crate::access::{Admitted, is_private_replica};
use crate::request::Exchange;

type Entry = (String, Bytes);

/// Turns a copy onto itself with the directive `REPLACE` into an edit. It travels in the request's extensions, so only
/// the console can ask for it.
#[derive(Clone, Debug)]
pub struct ObjectEdit {
    /// The header `x-cairn-revision` of the HEAD that the page has shown.
    pub revision: String,
    /// The headers that change, in lower case. One that the request lacks is removed.
    pub names: BTreeSet<String>,
}

impl ObjectEdit {
    pub(crate) fn of(exchange: &Exchange) -> Option<&Self> {
        exchange.facts.parts.extensions.get()
    }

    pub(crate) fn changes_redirect(&self) -> bool {
        self.names.contains("x-amz-website-redirect-location")
    }

    /// Completes `copy` with the headers and the user metadata of `stored` that do not change.
    ///
    /// # Errors
    /// `PreconditionFailed` if `stored` is not the shown object; `InvalidRequest` if the edit would lose something.
    pub(crate) fn complete(&self, copy: &mut CopyObject, stored: &VersionRow, now: UnixMillis) -> Result<(), S3Error> {
        if self.revision != revision(stored) {
            return Err(S3ErrorCode::PreconditionFailed.into());
        }
        if !keeps_lock(copy.settings.lock, stored.meta.lock.as_ref(), now) {
            return Err(refusal(
                "The new version would lose the object's lock. To keep it, you need the rights to read and to set \
                 its retention and its legal hold.",
            ));
        }
        // The console names the encryption only for the conditions of policies. The stored one also has its KMS context.
        copy.settings.encryption = RequestedEncryption { method: None, bucket_key: None };
        if let CopyMetadata::Replace { headers, user_metadata } = &mut copy.metadata {
            *headers = self.merged_headers(headers, &stored.meta);
            *user_metadata = UserMetadata::from_pairs(self.merged_entries(user_metadata.pairs(), &stored.meta.user)?);
        }
        Ok(())
    }

    fn merged_headers(&self, sent: &StandardHeaders, stored: &ObjectMeta) -> StandardHeaders {
        let choose = |name: &str, field: fn(&StandardHeaders) -> &Option<Bytes>| {
            field(if self.names.contains(name) { sent } else { &stored.headers }).clone()
        };
        StandardHeaders {
            content_type: choose("content-type", |all| &all.content_type),
            content_encoding: choose("content-encoding", |all| &all.content_encoding),
            content_disposition: choose("content-disposition", |all| &all.content_disposition),
            content_language: choose("content-language", |all| &all.content_language),
            cache_control: choose("cache-control", |all| &all.cache_control),
            expires: choose("expires", |all| &all.expires),
            ..stored.headers.clone()
        }
    }

    fn merged_entries(&self, sent: &[Entry], stored: &[Entry]) -> Result<Vec<Entry>, S3Error> {
        let changes = |entry: &&Entry| self.names.contains(&format!("x-amz-meta-{}", entry.0));
        if let Some((name, _)) = keep_client_key(Vec::new(), stored)?.iter().find(changes) {
            return Err(refusal(format!("A client has encrypted this object, and needs “{name}” to decrypt it.")));
        }
        let mut merged: Vec<_> = stored.iter().filter(|entry| !changes(entry)).chain(sent).cloned().collect();
        merged.sort();
        // OSS allows more than S3, so the stored entries can be above the limit.
        let bytes = |entries: &[Entry]| entries.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        if bytes(&merged) > USER_METADATA_BYTES_MAX.max(bytes(stored)) {
            return Err(S3ErrorCode::MetadataTooLarge.into());
        }
        Ok(merged)
    }
}

/// Tells the console what it must know before an edit or a copy of `found`. Other callers of HeadObject get nothing.
pub(crate) fn describe_for_console(
    exchange: &Exchange,
    bucket: &BucketAccess,
    found: &Admitted,
    versioning: impl FnOnce() -> VersioningMode,
    headers: &mut HeaderMap,
) {
    if !matches!(exchange.facts.parts.extensions.get(), Some(KnownHost::Console)) {
        return;
    }
    let stored = found.named_as_stored().version();
    let effect = match versioning() {
        VersioningMode::Enabled => "adds-version",
        _ if stored.null => "replaces",
        _ => "replaces-null",
    };
    headers.insert("x-cairn-next-write", HeaderValue::from_static(effect));
    if let Ok(revision) = revision(stored).try_into() {
        headers.insert("x-cairn-revision", revision);
    }
    if stored.kind == VersionKind::Symlink {
        headers.insert("x-cairn-symlink", HeaderValue::from_static("true"));
    }
    if stored.kind == VersionKind::Manifest {
        headers.insert("x-cairn-manifest", HeaderValue::from_static("true"));
    }
    // The copy of a symlink holds the bytes of its target.
    if stays_private(bucket, stored) || stays_private(bucket, found.version()) {
        headers.insert("x-cairn-stays-private", HeaderValue::from_static("true"));
    }
}

/// Returns whether a public ACL of OSS on the bucket leaves `version` closed. Such an ACL would open a plain copy.
fn stays_private(bucket: &BucketAccess, version: &VersionRow) -> bool {
    let Some(encoded) = version.meta.acl.clone() else { return is_private_replica(version) };
    let public_read = Grant::to_group(Group::AllUsers, Permission::Read);
    bucket.ownership.has_acls() && !Acl::decode(encoded).is_ok_and(|acl| acl.grants.contains(&public_read))
}

pub(crate) fn refusal(message: impl Into<String>) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message.into())
}

/// An edit keeps the ETag, so the time tells two revisions apart. `Last-Modified` has only whole seconds.
fn revision(stored: &VersionRow) -> String {
    format!("{}-{}", stored.last_modified().0, stored.facts.etag.text)
}

fn keeps_lock(sent: RequestedLock, stored: Option<&ObjectLock>, now: UnixMillis) -> bool {
    let retention = stored.and_then(|lock| lock.retention).filter(|retention| retention.until > now);
    let is_held = stored.is_some_and(|lock| lock.legal_hold);
    sent.retention == retention && (sent.legal_hold == Some(LegalHold::On)) == is_held
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_s3::S3ErrorCode;

    use super::{Entry, ObjectEdit};

    fn entries(pairs: &[(&str, &[u8])]) -> Vec<Entry> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), Bytes::copy_from_slice(value))).collect()
    }

    fn merge(names: &[&str], sent: &[(&str, &[u8])], stored: &[(&str, &[u8])]) -> Result<Vec<Entry>, S3ErrorCode> {
        let names = names.iter().map(|name| format!("x-amz-meta-{name}")).collect();
        let edit = ObjectEdit { revision: String::new(), names };
        edit.merged_entries(&entries(sent), &entries(stored)).map_err(|error| error.code)
    }

    #[test]
    fn only_the_named_entries_change() {
        let merged = merge(&["a", "b"], &[("a", b"new")], &[("a", b"old"), ("b", b"old"), ("c", b"\xff")]);
        assert_eq!(merged, Ok(entries(&[("a", b"new"), ("c", b"\xff")])));
    }

    #[test]
    fn metadata_above_the_limit_can_be_edited_but_cannot_grow() {
        let stored: &[(&str, &[u8])] = &[("a", b"1"), ("long", &[b'x'; 4_000])];
        assert!(merge(&["a"], &[("a", b"2")], stored).is_ok());
        assert_eq!(merge(&["a"], &[("a", b"22")], stored), Err(S3ErrorCode::MetadataTooLarge));
    }

    #[test]
    fn the_key_of_an_encryption_client_cannot_be_edited() {
        let stored: &[(&str, &[u8])] = &[("x-amz-key-v2", b"key")];
        assert_eq!(merge(&["x-amz-key-v2"], &[("x-amz-key-v2", b"typo")], stored), Err(S3ErrorCode::InvalidRequest));
    }
}
