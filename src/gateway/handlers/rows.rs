//! Translates between the types of requests, of stored rows and of answers.

use cairn_catalog::command::{
    DeleteConditions as RowConditions, DeleteTarget, ETagCondition, Precondition, UpdateTarget,
};
use cairn_catalog::rows::{
    BodyFacts, ChecksumForm, ChecksumKind, ETag as RowETag, ETagKind, Nothing, ObjectMeta,
    StandardHeaders as RowHeaders, StorageClass as RowClass, VersionRow, VersioningMode,
};
use cairn_objects::{row_algorithm, row_kind, wire_algorithm, wire_kind, wire_value};
use cairn_s3::archive::controls_unpacking;
use cairn_s3::checksum::{ChecksumAlgorithm, ChecksumType, ObjectChecksum, UploadChecksum};
use cairn_s3::condition::{DeleteConditions, ETag, ETagMatch, WritePrecondition};
use cairn_s3::encryption::CustomerKey;
use cairn_s3::header::{StandardHeaders, StorageClass, UserMetadata};
use cairn_s3::response::{ObjectFacts, ShownSettings};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{CanonicalId, VersionId};

use crate::buckets::Bucket;
use crate::encryption::shown;

/// Builds the metadata of a new object from the request's headers. Leaves out the options for unpacking archives.
pub(super) fn meta(owner: &CanonicalId, headers: StandardHeaders, user: UserMetadata) -> ObjectMeta {
    let StandardHeaders {
        content_type,
        content_encoding,
        content_disposition,
        content_language,
        cache_control,
        expires,
    } = headers;
    ObjectMeta {
        owner: owner.clone(),
        headers: RowHeaders {
            content_type,
            content_encoding,
            content_disposition,
            content_language,
            cache_control,
            expires,
            ..RowHeaders::default()
        },
        user: user.into_pairs().into_iter().filter(|(name, _)| !controls_unpacking(name)).collect(),
        ..ObjectMeta::default()
    }
}

/// Returns the attributes of a version that need no right other than the right to read the version.
pub(super) fn facts(bucket: &Bucket, version: &VersionRow) -> ObjectFacts {
    let headers = &version.meta.headers;
    ObjectFacts {
        size: version.facts.size,
        etag: etag(&version.facts.etag),
        last_modified: version.last_modified(),
        headers: StandardHeaders {
            content_type: headers.content_type.clone(),
            content_encoding: headers.content_encoding.clone(),
            content_disposition: headers.content_disposition.clone(),
            content_language: headers.content_language.clone(),
            cache_control: headers.cache_control.clone(),
            expires: headers.expires.clone(),
        },
        user_metadata: UserMetadata::from_pairs(version.meta.user.clone()),
        checksum: object_checksum(&version.facts, parts_count(version)),
        parts_count: parts_count(version),
        version_id: shown_id(bucket, version.id()),
        settings: ShownSettings::default(),
    }
}

/// Like [`facts`], but includes the encryption details. SSE-C details appear only if the request included the SSE-C
/// key.
pub(super) fn facts_for(bucket: &Bucket, version: &VersionRow, customer: Option<&CustomerKey>) -> ObjectFacts {
    let facts = facts(bucket, version);
    let encryption = shown(version.meta.encryption.as_ref(), customer);
    ObjectFacts { settings: ShownSettings { encryption, ..facts.settings }, ..facts }
}

/// Returns the number of parts; `None` if the version was not uploaded in parts.
pub(super) fn parts_count(version: &VersionRow) -> Option<u32> {
    version.body.parts().map(|parts| parts.count())
}

/// Returns the version id for an answer; `None` if the bucket never had versioning.
pub(super) fn shown_id(bucket: &Bucket, id: VersionId) -> Option<VersionId> {
    match bucket.settings.versioning {
        VersioningMode::Off => None,
        VersioningMode::Enabled | VersioningMode::Suspended | VersioningMode::Excluded => Some(id),
    }
}

/// Returns the version id for the answer to an upload. Returns `None` if versioning is off or suspended, or if the
/// bucket excludes the object's key from versioning.
pub(super) fn new_id(bucket: &Bucket, id: VersionId) -> Option<VersionId> {
    match bucket.settings.versioning {
        VersioningMode::Off | VersioningMode::Suspended | VersioningMode::Excluded => None,
        VersioningMode::Enabled => Some(id).filter(|id| *id != VersionId::Null),
    }
}

pub(super) fn etag(row: &RowETag) -> ETag {
    ETag::new(row.text.as_str())
}

/// Converts an ETag from a condition. Only its text is compared, so the kind does not matter.
pub(super) fn row_etag(etag: &ETag) -> RowETag {
    RowETag { kind: ETagKind::Opaque, text: etag.as_str().to_ascii_lowercase() }
}

pub(super) fn object_checksum(facts: &BodyFacts, parts_count: Option<u32>) -> Option<ObjectChecksum> {
    let row = facts.checksums.first()?;
    let value = wire_value(row)?;
    Some(match row.kind {
        ChecksumKind::FullObject => ObjectChecksum::FullObject(value),
        ChecksumKind::Composite => ObjectChecksum::Composite { value, parts: parts_count.unwrap_or(1) },
    })
}

pub(super) fn listed_checksum(form: Option<&ChecksumForm>) -> Option<(ChecksumAlgorithm, ChecksumType)> {
    form.and_then(|form| Some((wire_algorithm(form.algorithm)?, wire_kind(form.kind))))
}

/// Returns the checksum algorithm and type that were chosen when the upload was created. Its parts must use that
/// algorithm.
pub(super) fn upload_checksum(form: Option<&ChecksumForm>) -> Option<UploadChecksum> {
    let (algorithm, kind) = listed_checksum(form)?;
    UploadChecksum::new(algorithm, kind).ok()
}

pub(super) fn checksum_form(checksum: UploadChecksum) -> ChecksumForm {
    ChecksumForm { algorithm: row_algorithm(checksum.algorithm()), kind: row_kind(checksum.kind()) }
}

pub(super) fn precondition(wanted: &WritePrecondition) -> Precondition {
    match wanted {
        WritePrecondition::None => Precondition::Unconditional(Nothing::default()),
        WritePrecondition::Absent => Precondition::Absent(Nothing::default()),
        WritePrecondition::Exists => Precondition::Exists(Nothing::default()),
        WritePrecondition::Matches(etag) => Precondition::Matches(row_etag(etag)),
        WritePrecondition::Differs(etag) => Precondition::Differs(row_etag(etag)),
    }
}

/// Replaces a `PreconditionFailed` error with one that names the failed condition. Other errors stay as they are.
pub(super) fn with_condition(error: S3Error, wanted: &WritePrecondition) -> S3Error {
    if error.code == S3ErrorCode::PreconditionFailed { wanted.failed() } else { error }
}

pub(super) fn delete_target(id: Option<VersionId>) -> DeleteTarget {
    match id {
        None => DeleteTarget::Latest(Nothing::default()),
        Some(VersionId::Null) => DeleteTarget::Null(Nothing::default()),
        Some(VersionId::Ordered(order)) => DeleteTarget::Ordered(order),
    }
}

pub(super) fn update_target(id: Option<VersionId>) -> UpdateTarget {
    match id {
        None => UpdateTarget::Latest(Nothing::default()),
        Some(VersionId::Null) => UpdateTarget::Null(Nothing::default()),
        Some(VersionId::Ordered(order)) => UpdateTarget::Ordered(order),
    }
}

/// Converts a stored storage class. Cairn never stores `ExpressOneZone`, `Outposts` or `Snow`, so mapping them to
/// `Standard` loses nothing.
pub(super) fn wire_class(class: RowClass) -> StorageClass {
    match class {
        RowClass::Standard | RowClass::ExpressOneZone | RowClass::Outposts | RowClass::Snow => StorageClass::Standard,
        RowClass::ReducedRedundancy => StorageClass::ReducedRedundancy,
        RowClass::StandardIa => StorageClass::StandardIa,
        RowClass::OneZoneIa => StorageClass::OneZoneIa,
        RowClass::IntelligentTiering => StorageClass::IntelligentTiering,
        RowClass::Glacier => StorageClass::Glacier,
        RowClass::GlacierIr => StorageClass::GlacierIr,
        RowClass::DeepArchive => StorageClass::DeepArchive,
    }
}

pub(super) fn delete_conditions(wanted: DeleteConditions) -> Result<RowConditions, S3Error> {
    let etag = wanted.etag.map(|tags| etag_condition(tags, "If-Match")).transpose()?;
    Ok(RowConditions { etag, last_modified: wanted.last_modified, size: wanted.size, ..RowConditions::default() })
}

/// Converts an ETag condition. A list of several ETags gets `NotImplemented`: a catalog command can compare only one
/// ETag, and S3 clients do not send more.
pub(super) fn etag_condition(wanted: ETagMatch, header: &'static str) -> Result<ETagCondition, S3Error> {
    match wanted {
        ETagMatch::Any => Ok(ETagCondition::Any(Nothing::default())),
        ETagMatch::OneOf(tags) => match tags.as_slice() {
            [tag] => Ok(ETagCondition::Is(row_etag(tag))),
            _ => Err(S3Error::not_implemented_header(header)),
        },
    }
}
