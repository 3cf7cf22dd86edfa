//! Says which event a row of the feed stands for.

use cairn_catalog::rows::{FeedEvent, FeedRow, LifecycleCause, VersionRow};
use cairn_s3::notification::Event;
use cairn_types::ObjectKey;

/// Returns `None` for a change that has no event, such as a part that a gateway stores for itself.
pub(crate) fn event_of(row: &FeedRow) -> Option<Event> {
    let operation = row.requester.as_ref().map_or("", |requester| &requester.operation);
    let is_expiration = row.cause == Some(LifecycleCause::Expiration);
    Some(match (row.event, operation) {
        _ if row.migration.is_some() => return None,
        (FeedEvent::Published, _) if is_expiration => Event::ExpiredByMarker,
        (FeedEvent::Published, _) if row.marker => Event::MarkerCreated,
        // A copy of an object onto itself is a change of its metadata.
        (FeedEvent::Published | FeedEvent::Changed, "CopyObject" | "RenameObject") => Event::Copy,
        (FeedEvent::Published, "PostObject") => Event::Post,
        (FeedEvent::Published, "CompleteMultipartUpload") => Event::UploadCompleted,
        (FeedEvent::Published, _) => Event::Put,
        (FeedEvent::Removed, _) if is_expiration => Event::Expired,
        (FeedEvent::Removed, _) => Event::Delete,
        (FeedEvent::Changed, _) if row.cause == Some(LifecycleCause::Transition) => Event::Transition,
        (FeedEvent::Changed, "PutObjectTagging") => Event::TagsPut,
        (FeedEvent::Changed, "DeleteObjectTagging") => Event::TagsDeleted,
        (FeedEvent::Changed, "PutObjectAcl") => Event::AclPut,
        (FeedEvent::Changed, "PutObjectRetention") => Event::RetentionPut,
        (FeedEvent::Changed, "PutObjectLegalHold") => Event::LegalHoldPut,
        (FeedEvent::PartUploaded, "UploadPart") => Event::PartUploaded,
        (FeedEvent::PartUploaded, "UploadPartCopy") => Event::PartCopied,
        (FeedEvent::UploadAborted, _) if is_expiration || operation == "AbortMultipartUpload" => Event::UploadAborted,
        (FeedEvent::Changed | FeedEvent::PartUploaded | FeedEvent::UploadAborted, _) => return None,
        (FeedEvent::RestoreRequested, _) => Event::RestoreRequested,
        (FeedEvent::RestoreCompleted, _) => Event::RestoreCompleted,
        (FeedEvent::RestoreEnded, _) => Event::RestoreEnded,
    })
}

/// Describes a version for an event that has no row in the feed.
pub(crate) fn row_of(key: &ObjectKey, version: &VersionRow) -> FeedRow {
    FeedRow {
        key: key.clone(),
        order: version.order,
        null: version.null,
        reserved_id: version.reserved_id,
        foreign_id: version.foreign_id.clone(),
        size: version.facts.size,
        joined_size: version.large().map(|_| version.shown_size()),
        etag: version.facts.etag.clone(),
        ..FeedRow::default()
    }
}
