//! Records the bodies of versions in the metadata, and moves a body from one version to another (as in a rename). A
//! small body is stored in a row of its own ("inline"); for a larger one, the metadata lists its blobs in a run.
//!
//! # Invariants
//! E2: when a body moves, the rows of its runs and parts stay under their old object key. The new version becomes the
//! holder (owner) of the old version's runs. Parts need no change, because they belong to an upload id and not to a
//! version. No run becomes garbage here.

use bytes::Bytes;
use cairn_types::{BucketId, ObjectKey, VersionOrder};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::{runs, tier_objects};
use crate::command::{Body, KeyScope};
use crate::keys::{inline_key, run_key};
use crate::limits::INLINE_BYTES_MAX;
use crate::reply::Refusal;
use crate::rows::{BodyPlace, Holder, InlinePlace, RunPlace, RunPlaces, TierPlace, UploadPlace, VersionRow};
use crate::state::{ReadError, contradiction};

/// Stores `body` as the body of the version that `order` identifies.
pub(super) fn place_body(
    draft: &mut Draft<'_>,
    scope: &KeyScope,
    body: &Body,
    order: VersionOrder,
) -> Result<BodyPlace, Halt> {
    match body {
        Body::Inline(bytes) if bytes.len() > INLINE_BYTES_MAX => refuse(Refusal::OutOfBounds),
        Body::Inline(bytes) => {
            draft.put_bytes(inline_key(scope.bucket, &scope.key, order), bytes.clone());
            Ok(BodyPlace::Inline(InlinePlace { length: bytes.len() as u64 }))
        }
        Body::Run(staged) => {
            runs::introduce(draft, scope, staged, Holder::Version(order))?;
            let place = RunPlace { run: staged.run, length: staged.length() };
            Ok(BodyPlace::Runs(RunPlaces { runs: vec![place], ..RunPlaces::default() }))
        }
    }
}

/// Moves a body from version `source` of the object key `from` to the version `order` of the object key `to`.
pub(super) fn move_body(
    draft: &mut Draft<'_>,
    bucket: BucketId,
    from: &ObjectKey,
    source: &VersionRow,
    to: &ObjectKey,
    order: VersionOrder,
) -> Result<BodyPlace, ReadError> {
    // `home` is the object key under which the body's runs or parts are stored. The new version records `home` only if
    // it differs from `to`.
    let home = source.body.home(from);
    let named_home = (home != to).then(|| home.clone());
    for place in source.body.runs() {
        let key = run_key(bucket, home, place.run);
        runs::change_holder(draft, &key, &Holder::Version(source.order), Holder::Version(order))?;
    }
    Ok(match &source.body {
        BodyPlace::Absent => source.body.clone(),
        BodyPlace::Inline(_) => {
            let bytes = inline_bytes(draft, &inline_key(bucket, from, source.order))?;
            draft.put_bytes(inline_key(bucket, to, order), bytes);
            source.body.clone()
        }
        BodyPlace::Upload(place) => BodyPlace::Upload(UploadPlace { home: named_home, ..place.clone() }),
        BodyPlace::Runs(places) => BodyPlace::Runs(RunPlaces { home: named_home, ..places.clone() }),
        BodyPlace::Tier(place) => {
            tier_objects::mark_used(draft, place, bucket, to, order)?;
            let upload = place.upload.clone().map(|upload| UploadPlace { home: named_home.clone(), ..upload });
            let runs = place.runs.clone().map(|runs| RunPlaces { home: named_home, ..runs });
            BodyPlace::Tier(Box::new(TierPlace { upload, runs, ..(**place).clone() }))
        }
    })
}

/// Reads an inline body that must exist, because another row refers to it.
pub(super) fn inline_bytes(draft: &Draft<'_>, key: &Bytes) -> Result<Bytes, ReadError> {
    draft.state.get(key)?.ok_or_else(|| contradiction(key, "another row refers to this row, but it does not exist"))
}
