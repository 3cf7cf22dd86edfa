//! Settings of an object that `GET` and `HEAD` show as headers. Some settings need a right of their own, in addition to
//! the right to read the object.

use cairn_objects::ObjectRead;
use cairn_policy::Action;
use cairn_replication::rules::shown_replication;
use cairn_s3::header::WebsiteRedirect;
use cairn_s3::response::ShownSettings;
use cairn_types::{ObjectKey, VersionId};

use super::new_object::{wire_hold, wire_retention};
use super::rows::wire_class;
use crate::pipeline::{AuthorisedBucket, READ_TAGS, Right};

/// Fills in `shown`. Every caller sees the storage class, the redirect and the replication status. The tag count,
/// retention and legal hold each require their own read permission.
pub(super) fn show_settings(
    bucket: &AuthorisedBucket,
    (key, version_id): (&ObjectKey, Option<VersionId>),
    found: &ObjectRead,
    shown: &mut ShownSettings,
) {
    let version = found.version();
    let meta = &version.meta;
    shown.replication = shown_replication(bucket.bucket().routes(), key, version, found.deliveries());
    let redirect = meta.headers.website_redirect.as_ref().and_then(|bytes| std::str::from_utf8(bytes).ok());
    shown.storage_class = wire_class(meta.class);
    shown.website_redirect = redirect.and_then(|text| WebsiteRedirect::parse(text).ok());
    if !meta.tags.is_empty() && bucket.may_also(&Right::on_version(READ_TAGS, key, version_id), version) {
        shown.tag_count = meta.tags.len();
    }
    if let Some(lock) = &meta.lock {
        if bucket.may_also(&Right::on_object(Action::GetObjectRetention, key, version_id), version) {
            shown.retention = lock.retention.map(wire_retention);
        }
        if bucket.may_also(&Right::on_object(Action::GetObjectLegalHold, key, version_id), version) {
            shown.legal_hold = wire_hold(lock);
        }
    }
}
