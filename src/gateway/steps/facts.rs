//! Turns a stored version into the facts that answers show.

use cairn_catalog::rows::{BodyFacts, ChecksumForm, LargeBody, RestoreState, VersionRow};
use cairn_model::buckets::Bucket;
pub(crate) use cairn_model::buckets::object_type;
use cairn_objects::{Objects, checksum_value};
use cairn_s3::checksum::{ObjectChecksum, UploadChecksum};
use cairn_s3::header::UserMetadata;
use cairn_s3::large_object::LargeObject;
use cairn_s3::response::{ObjectFacts, ShownSettings};
use cairn_s3::restore::RestoreStatus;
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, StorageClass};
use cairn_types::{BucketName, UnixMillis};

use crate::access::Admitted;

/// Returns the name that a class shows under, if `mc ilm tier add` has mapped it. That command writes the tier's name
/// in capitals, and lets objects of every size move.
pub(crate) fn shown_tier(objects: &Objects, class: StorageClass) -> Option<String> {
    if class == StorageClass::Standard {
        return None;
    }
    let map = objects.known_map()?;
    let name = map.tier_of(class)?;
    let is_from_mc = map.smallest_moved(class) == Some(0) && !name.bytes().any(|byte| byte.is_ascii_lowercase());
    is_from_mc.then(|| name.to_owned())
}

/// Returns the attributes that every reader of a version may see.
pub(crate) fn object_facts(bucket: &Bucket, found: &Admitted) -> ObjectFacts {
    let (version, named) = (found.version(), found.named().version());
    let parts_count = found.foreign_body().map_or_else(|| parts_count(version), |body| body.parts_count());
    ObjectFacts {
        size: version.facts.size,
        etag: version.facts.etag.clone(),
        last_modified: version.last_modified().max(named.last_modified()),
        headers: found.headers(),
        user_metadata: UserMetadata::from_pairs(named.meta.user.clone()),
        checksum: object_checksum(&version.facts, parts_count),
        crc64: version.facts.crc64_xz,
        object_type: object_type(named.kind, &version.facts.etag),
        large: version.large().map(|large| large_object(large, &bucket.access.name)),
        parts_count,
        version_id: bucket.shown_id(named.id()),
        settings: ShownSettings::default(),
    }
}

/// Describes a manifest that is in the bucket `holder`.
pub(crate) fn large_object(large: &LargeBody, holder: &BucketName) -> LargeObject {
    match large {
        LargeBody::Static(_) => LargeObject::Static,
        LargeBody::Dynamic(place) => {
            LargeObject::Dynamic { container: place.seen_from(holder).bucket, prefix: place.prefix.as_str().to_owned() }
        }
    }
}

/// Returns the number of parts; `None` if the version was not uploaded in parts.
pub(crate) fn parts_count(version: &VersionRow) -> Option<u32> {
    version.body.parts().map(|parts| parts.count())
}

pub(crate) fn object_checksum(facts: &BodyFacts, parts_count: Option<u32>) -> Option<ObjectChecksum> {
    let row = facts.checksums.first()?;
    let value = checksum_value(row)?;
    Some(match row.kind {
        ChecksumType::FullObject => ObjectChecksum::FullObject(value),
        ChecksumType::Composite => ObjectChecksum::Composite { value, parts: parts_count.unwrap_or(1) },
    })
}

pub(crate) fn restore_status(state: Option<&RestoreState>, now: UnixMillis) -> Option<RestoreStatus> {
    let state = state.filter(|state| !state.is_void(now))?;
    Some(if state.is_ongoing(now) {
        RestoreStatus::InProgress
    } else {
        RestoreStatus::Restored { until: state.expires }
    })
}

pub(crate) fn listed_checksum(form: Option<&ChecksumForm>) -> Option<(ChecksumAlgorithm, ChecksumType)> {
    form.map(|form| (form.algorithm, form.kind))
}

/// Returns the checksum algorithm and type that were chosen when the upload was created. Its parts must use that
/// algorithm.
pub(crate) fn upload_checksum(form: Option<&ChecksumForm>) -> Option<UploadChecksum> {
    let (algorithm, kind) = listed_checksum(form)?;
    UploadChecksum::new(algorithm, kind).ok()
}

pub(crate) fn checksum_form(checksum: UploadChecksum) -> ChecksumForm {
    ChecksumForm { algorithm: checksum.algorithm(), kind: checksum.kind() }
}
