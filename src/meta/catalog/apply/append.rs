//! Appends to an object.
//!
//! After an append, an object is stored as parts, like a multipart object. The first append turns the existing
//! body into part 1. Each append adds a part with a number above 10,000. A multipart upload never uses such numbers.
//!
//! # Invariants
//! E2 (a run has one holder): the new version has all parts of the old version, plus one new part. When the old body
//! becomes part 1, its run (list of blobs) passes from the old version to that part. Later appends leave existing runs
//! untouched. Nothing becomes garbage.
//!
//! The number of rows that an append writes does not depend on earlier appends. Only the list of parts in the
//! version's row (`PartIndex`) grows, by a few bytes for each append. If all appends have the same length, even
//! that list does not grow.

use cairn_types::{ObjectKey, UploadId};

use super::body::{inline_bytes, place_body};
use super::conditions::check_precondition;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{KeyEdit, OldBody};
use super::multipart::stored_length;
use super::publish::version_name;
use super::share::Share;
use super::{minimums, runs};
use crate::command::{AppendObject, Body};
use crate::format::OBJECT_KINDS_FORMAT;
use crate::keys::{inline_key, part_inline_key, part_key, run_key, upload_key, version_key};
use crate::limits::{APPENDED_PART_FIRST, APPENDS_MAX, INLINE_BYTES_MAX};
use crate::reply::{Published, Refusal};
use crate::rows::{
    AttemptId, BodyFacts, BodyPlace, FeedEvent, Holder, InlinePlace, PartBody, PartHolder, PartRow, UploadPlace,
    UploadRow, VersionKind, VersionRow, VersioningMode,
};
use crate::state::contradiction;

/// Appends bytes to the latest version, or creates the object.
pub(super) fn append_object(draft: &mut Draft<'_>, command: &AppendObject) -> Result<Published, Halt> {
    let scope = &command.scope;
    let is_appendable = command.appendable && draft.has_reached(OBJECT_KINDS_FORMAT)?;
    if command.versioning != VersioningMode::Off && !is_appendable {
        return refuse(Refusal::VersionedBucket);
    }
    let mut share = Share::enter(draft, scope)?;
    let mut edit = KeyEdit::read(draft, scope, command.versioning)?;
    check_precondition(&command.precondition, edit.current())?;
    let size = edit.current().map_or(0, |current| current.size);
    if command.offset != size {
        return Err(Refusal::InvalidWriteOffset(size).into());
    }
    if command.offset.checked_add(command.part.size) != Some(command.whole.size) {
        return refuse(Refusal::OutOfBounds);
    }
    let source = edit.latest_object(draft)?;
    // `command.whole` holds the size and checksums after the append. The gateway computed them from the version that it
    // had read. These values are wrong if another write has replaced that version.
    if source.as_ref().map(|source| source.order) != command.source {
        return refuse(Refusal::SourceChanged);
    }
    let order = edit.next_order(draft);
    match &source {
        Some(source) if is_appendable => {
            // The gateway has checked this very version, and gives the client an exact error.
            if source.kind != VersionKind::Appendable || source.replica.is_some() {
                return refuse(Refusal::OutOfBounds);
            }
            edit.hand_over(draft, &mut share, source, order)?;
        }
        Some(source) if source.kind == VersionKind::Symlink && draft.has_reached(OBJECT_KINDS_FORMAT)? => {
            return refuse(Refusal::OutOfBounds);
        }
        Some(source) if source.kind == VersionKind::Manifest => return refuse(Refusal::OutOfBounds),
        Some(_) | None => {}
    }
    let mut version = match source {
        Some(source) => {
            let stay = minimums::continued_stay(draft, &source);
            VersionRow { order, stay, ..with_appended_part(draft, command, source)? }
        }
        None => VersionRow {
            order,
            null: command.versioning != VersioningMode::Enabled,
            kind: if is_appendable { VersionKind::Appendable } else { VersionKind::Object },
            facts: command.whole.clone(),
            meta: command.meta.clone(),
            body: place_body(draft, scope, &command.body, order)?,
            config_version: scope.config_version,
            ..VersionRow::default()
        },
    };
    edit.publish(draft, &mut share, &mut version, FeedEvent::Published, OldBody::Moved)?;
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(version_name(&version))
}

/// Returns the version with the command's bytes as one more part.
fn with_appended_part(draft: &mut Draft<'_>, command: &AppendObject, source: VersionRow) -> Result<VersionRow, Halt> {
    if source.appends >= APPENDS_MAX {
        return refuse(Refusal::TooManyAppends);
    }
    let mut place = in_parts(draft, command, &source)?;
    let number = APPENDED_PART_FIRST + source.appends as u16;
    let home = place.home.clone().unwrap_or_else(|| command.scope.key.clone());
    let body = place_appended(draft, command, &home, place.upload, number)?;
    let part = PartRow {
        length: stored_length(&command.body),
        encryption_salt: command.encryption_salt.clone(),
        ..part_row(draft, &command.part, body)
    };
    place.parts.push(number, part.length);
    draft.put(part_key(command.scope.bucket, &home, place.upload, number), &part);
    Ok(VersionRow {
        facts: command.whole.clone(),
        body: BodyPlace::Upload(place),
        // Clear the upload id. A repeated CompleteMultipartUpload must not find this version, because the append has
        // changed the body.
        upload: None,
        appends: source.appends + 1,
        config_version: command.scope.config_version,
        ..source
    })
}

fn part_row(draft: &Draft<'_>, facts: &BodyFacts, body: PartBody) -> PartRow {
    PartRow {
        attempt: AttemptId { session: draft.session, number: draft.number },
        size: facts.size,
        etag: facts.etag.clone(),
        modified: draft.now,
        checksums: facts.checksums.clone(),
        crc64_xz: facts.crc64_xz,
        sealed_checksums: facts.sealed_checksums.clone(),
        body,
        ..PartRow::default()
    }
}

/// Writes the new bytes as the body of part `number`. `home` is the object key under which the part rows are stored.
fn place_appended(
    draft: &mut Draft<'_>,
    command: &AppendObject,
    home: &ObjectKey,
    upload: UploadId,
    number: u16,
) -> Result<PartBody, Halt> {
    let scope = &command.scope;
    match &command.body {
        Body::Inline(bytes) if bytes.len() > INLINE_BYTES_MAX => refuse(Refusal::OutOfBounds),
        Body::Inline(bytes) => {
            draft.put_bytes(part_inline_key(scope.bucket, home, upload, number), bytes.clone());
            Ok(PartBody::Inline(InlinePlace { length: bytes.len() as u64 }))
        }
        Body::Run(staged) => {
            runs::introduce(draft, scope, staged, Holder::Part(PartHolder { upload, number }))?;
            Ok(PartBody::of_run(staged.run, &scope.key, home))
        }
    }
}

/// Returns the old body as a list of parts. If the body is not multipart yet, its bytes (if any) become part 1 of
/// `command.upload`.
fn in_parts(draft: &mut Draft<'_>, command: &AppendObject, source: &VersionRow) -> Result<UploadPlace, Halt> {
    if let BodyPlace::Upload(place) = &source.body {
        return Ok(place.clone());
    }
    check_unused(draft, command)?;
    let mut place = UploadPlace { upload: command.upload, ..UploadPlace::default() };
    if let Some((body, length)) = first_part(draft, command, source)? {
        let scope = &command.scope;
        let part = PartRow { length, modified: source.last_modified(), ..part_row(draft, &source.facts, body) };
        draft.put(part_key(scope.bucket, &scope.key, command.upload, 1), &part);
        place.parts.push(1, length);
    }
    Ok(place)
}

/// Turns a non-multipart body into part 1. Returns `None` if the body is empty.
fn first_part(
    draft: &mut Draft<'_>,
    command: &AppendObject,
    source: &VersionRow,
) -> Result<Option<(PartBody, u64)>, Halt> {
    let (bucket, own) = (command.scope.bucket, &command.scope.key);
    match &source.body {
        BodyPlace::Inline(place) if place.length > 0 => {
            let bytes = inline_bytes(draft, &inline_key(bucket, own, source.order))?;
            draft.put_bytes(part_inline_key(bucket, own, command.upload, 1), bytes);
            Ok(Some((PartBody::Inline(*place), place.length)))
        }
        BodyPlace::Runs(places) => {
            let home = source.body.home(own);
            let row_key = |run| run_key(bucket, home, run);
            let [place] = places.runs[..] else {
                let key = version_key(bucket, own, source.order);
                return Err(contradiction(&key, "the body has several runs but no parts").into());
            };
            let holder = Holder::Part(PartHolder { upload: command.upload, number: 1 });
            runs::change_holder(draft, &row_key(place.run), &Holder::Version(source.order), holder)?;
            Ok(Some((PartBody::of_run(place.run, home, own), place.length)))
        }
        // The gateway recalls a tiered version before it appends, so this version has just moved.
        BodyPlace::Tier(_) => refuse(Refusal::SourceChanged),
        BodyPlace::Absent | BodyPlace::Inline(_) | BodyPlace::Upload(_) => Ok(None),
    }
}

/// Refuses an upload id that is already used for this object key. Otherwise the parts that already have this id would
/// be mistaken for parts of the object.
fn check_unused(draft: &Draft<'_>, command: &AppendObject) -> Result<(), Halt> {
    let (bucket, key) = (command.scope.bucket, &command.scope.key);
    let open = draft.get::<UploadRow>(&upload_key(bucket, key, command.upload))?.is_some();
    let appended = part_key(bucket, key, command.upload, APPENDED_PART_FIRST);
    if open || draft.get::<PartRow>(&appended)?.is_some() { refuse(Refusal::UploadExists) } else { Ok(()) }
}
