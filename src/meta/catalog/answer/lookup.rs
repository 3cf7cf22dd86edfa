//! Answers lookups of one version, or of one part of an upload.

use cairn_types::s3::ChecksumAlgorithm;
use cairn_types::{UploadId, VersionOrder};

use super::entry::enter_key;
use super::{body, feed};
use crate::apply::{Halt, find_by_id, find_by_upload, find_head, open_upload, refuse};
use crate::command::KeyScope;
use crate::keys::{ShardContext, part_key, version_key};
use crate::query::{LookupTarget, LookupVersion, PartFound, PartTarget, VersionFound};
use crate::reply::{Refusal, WrongPart};
use crate::rows::{BodyFacts, BodyPlace, HeadRow, PartRow, ShareRow, TierPlace, UploadPlace, VersionKind, VersionRow};
use crate::state::{CatalogRead, read_row, required_row};

/// Returns a version, and where the requested bytes of its body are stored.
pub(super) fn lookup(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &LookupVersion,
) -> Result<Box<VersionFound>, Halt> {
    let share = enter_key(state, shard, &query.scope)?;
    let mut found = find(state, &share, query)?;
    (found.stretches, found.stored_length) = body::stretches(state, &query.scope, &found.version, &query.body)?;
    if found.part.is_none() {
        found.deliveries = feed::deliveries(state, shard, &query.scope, &share, &found.version)?;
    }
    Ok(Box::new(found))
}

/// Returns the version, and whether it is the key's latest.
fn find(state: &dyn CatalogRead, share: &ShareRow, query: &LookupVersion) -> Result<VersionFound, Halt> {
    let key = |order| version_key(query.scope.bucket, &query.scope.key, order);
    let head = || find_head(state, query.scope.bucket, &query.scope.key);
    let (version, latest) = match &query.target {
        LookupTarget::Latest => match head()? {
            Some(head) => (required_row(state, &key(head.latest))?, true),
            None => return refuse(Refusal::NoSuchKey),
        },
        LookupTarget::Null => match head()? {
            Some(HeadRow { null: Some(order), latest, .. }) => (required_row(state, &key(order))?, latest == order),
            Some(_) | None => return refuse(Refusal::NoSuchVersion),
        },
        LookupTarget::Ordered(id) => match find_by_id(state, &query.scope, *id)? {
            Some(version @ VersionRow { order, .. }) => (version, is_latest(head()?, order)),
            None => return refuse(Refusal::NoSuchVersion),
        },
        LookupTarget::Exact(order) => match read_row(state, &key(*order))? {
            Some(version) => (version, is_latest(head()?, *order)),
            None => return refuse(Refusal::NoSuchVersion),
        },
        LookupTarget::Part(target) => return find_part(state, share, &query.scope, target),
    };
    Ok(VersionFound { version, latest, ..VersionFound::default() })
}

fn is_latest(head: Option<HeadRow>, order: VersionOrder) -> bool {
    head.is_some_and(|head| head.latest == order)
}

/// Presents one part of an upload as if it were a whole version. The result is the version that the upload has created
/// or will create, with only this part as its body.
fn find_part(
    state: &dyn CatalogRead,
    share: &ShareRow,
    scope: &KeyScope,
    target: &PartTarget,
) -> Result<VersionFound, Halt> {
    let UploadVersion { mut version, is_open, algorithm } = version_of_upload(state, share, scope, target)?;
    // After the upload was completed, accept only parts that belong to the version. CompleteMultipartUpload can leave
    // parts out. Their rows stay until the garbage collector deletes them.
    let may_exist = is_open || version.body.parts().is_some_and(|parts| parts.contains(target.number));
    // The parts have another upload id than the client knows if they were encrypted when the upload was completed.
    let upload = version.body.upload().map_or(target.upload, |place| place.upload);
    let key = part_key(scope.bucket, &scope.key, upload, target.number);
    let row: Option<PartRow> = if may_exist { read_row(state, &key)? } else { None };
    let attempt = row.as_ref().map(|row| row.attempt);
    // A part gets a new attempt id whenever it is uploaded. If the query names an attempt id, it wants exactly the
    // bytes of that attempt. So refuse if the part was uploaded again.
    if target.attempt.is_some() && target.attempt != attempt {
        return refuse(Refusal::PartChanged(WrongPart { number: target.number, size: None }));
    }
    version.facts = row.as_ref().map(|row| facts_of_part(row, algorithm)).unwrap_or_default();
    version.body =
        row.as_ref().map_or(BodyPlace::Absent, |row| body_of_part(&version.body, row, upload, target.number));
    let latest = !is_open && is_latest(find_head(state, scope.bucket, &scope.key)?, version.order);
    let exact = PartTarget { attempt, ..target.clone() };
    let part = Some(Box::new(PartFound { is_open, row, exact, ..PartFound::default() }));
    Ok(VersionFound { version, latest, part, ..VersionFound::default() })
}

/// The version that an upload has created or will create.
struct UploadVersion {
    version: VersionRow,
    is_open: bool,
    /// The algorithm of the version's checksum.
    algorithm: Option<ChecksumAlgorithm>,
}

fn version_of_upload(
    state: &dyn CatalogRead,
    share: &ShareRow,
    scope: &KeyScope,
    target: &PartTarget,
) -> Result<UploadVersion, Halt> {
    if let Some(upload) = open_upload(state, share, scope, target.upload)? {
        let version = VersionRow { kind: VersionKind::Object, meta: upload.meta, ..VersionRow::default() };
        return Ok(UploadVersion { version, is_open: true, algorithm: upload.checksum.map(|form| form.algorithm) });
    }
    let Some(version) = find_by_upload(state, scope, target.upload)? else { return refuse(Refusal::NoSuchUpload) };
    let algorithm = version.facts.checksums.first().map(|checksum| checksum.algorithm);
    Ok(UploadVersion { version, is_open: false, algorithm })
}

/// Returns the size and the ETag of a part, and its checksum in `algorithm`. An encrypted checksum is not included:
/// the sender of the query must take it from the part's row.
fn facts_of_part(row: &PartRow, algorithm: Option<ChecksumAlgorithm>) -> BodyFacts {
    let checksums = row.checksums.iter().filter(|checksum| Some(checksum.algorithm) == algorithm).cloned().collect();
    BodyFacts { size: row.size, etag: row.etag.clone(), checksums, ..BodyFacts::default() }
}

fn body_of_part(whole: &BodyPlace, row: &PartRow, upload: UploadId, number: u16) -> BodyPlace {
    let mut place = UploadPlace { upload, ..UploadPlace::default() };
    place.parts.push(number, row.length);
    let Some(tier) = whole.tier() else { return BodyPlace::Upload(place) };
    let part = whole.parts().and_then(|parts| parts.iter().find(|part| part.number == number));
    let (offset, copied) = (part.map_or(0, |part| part.offset), u32::from(tier.has_copy()));
    BodyPlace::Tier(Box::new(TierPlace { upload: Some(place), offset, copied, ..tier.clone() }))
}
