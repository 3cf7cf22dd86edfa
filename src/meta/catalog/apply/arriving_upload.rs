//! Collects the parts of a large version that replication brings from another bucket. The parts are kept in an
//! *arriving upload*, which is like a multipart upload but is invisible to clients.
//!
//! # Invariants
//! A version has at most one arriving upload, so a sender that starts again finds the parts that are already here. The
//! upload's id is random. The parts of an aborted upload stay until the garbage collector deletes them, and the random
//! id ensures that they are not mistaken for parts of a new upload.
//!
//! E2: when the row of an upload is removed, either a version or a garbage row takes over its parts.

use bytes::Bytes;
use cairn_types::record::Record;
use cairn_types::{UploadId, VersionOrder};

use super::arrival::added_encryption;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::multipart::{stored_length, write_part};
use super::sender;
use super::share::Share;
use crate::command::{
    AbortArrivingUpload, ArrivalTerms, Arrive, ArrivePart, BeginArrivingUpload, KeyScope, PublishPart, SenderAccess,
};
use crate::format::REPLICA_DEFAULTS_FORMAT;
use crate::keys::{ObjectRowKey, arriving_upload_key, part_key, parts_prefix, prefix_range};
use crate::limits::{ARRIVING_PART_METADATA_BYTES_MAX, PART_ROW_NUMBER_MAX};
use crate::reply::{Refusal, WrongPart};
use crate::rows::{
    ArrivingUploadRow, BodyPlace, BucketAddress, GarbageRow, PartIndex, PartRow, UploadGarbage, UploadPlace,
};
use crate::state::{ReadError, contradiction, decode_row};

/// Begins an arriving upload. If the version already has one, returns the id of that upload instead.
pub(super) fn begin(draft: &mut Draft<'_>, command: &BeginArrivingUpload) -> Result<UploadId, Halt> {
    let terms = &command.terms;
    let mut share = sender::enter(draft, terms)?;
    sender::check_not_ahead(draft, terms, command.order.time)?;
    let key = row_key(&terms.scope, command.order);
    match draft.get::<ArrivingUploadRow>(&key)? {
        Some(row) if row.source == uploader(terms) => Ok(row.upload),
        Some(_) => refuse(Refusal::VersionConflict),
        None => {
            let (upload, source) = (command.upload, uploader(terms));
            let mut row = ArrivingUploadRow { upload, source, begun: draft.now, ..ArrivingUploadRow::default() };
            if command.encryption.is_some() && draft.has_reached(REPLICA_DEFAULTS_FORMAT)? {
                row.encryption = command.encryption.clone();
            }
            draft.put(key, &row);
            share.row.arriving_uploads += 1;
            share.store(draft)?;
            Ok(upload)
        }
    }
}

/// Writes a part. An earlier part with the same number becomes garbage.
pub(super) fn add_part(draft: &mut Draft<'_>, command: &ArrivePart) -> Result<(), Halt> {
    let (terms, part) = (&command.terms, &command.part);
    let share = sender::enter(draft, terms)?;
    let is_valid = (1..=PART_ROW_NUMBER_MAX).contains(&part.number)
        && part.length == stored_length(&command.body)
        && part.facts.size <= part.length
        && part.encode().len() <= ARRIVING_PART_METADATA_BYTES_MAX;
    if !is_valid {
        return refuse(Refusal::OutOfBounds);
    }
    let mut row = find(draft, terms, command.order, command.upload)?;
    // An importer checks the parts together before it publishes them. Another one must not replace a checked part.
    let key = part_key(terms.scope.bucket, &terms.scope.key, command.upload, part.number);
    if terms.access == SenderAccess::Import && draft.get::<PartRow>(&key)?.is_some() {
        return refuse(Refusal::VersionConflict);
    }
    let publish = PublishPart {
        scope: terms.scope.clone(),
        upload: command.upload,
        number: part.number,
        facts: part.facts.clone(),
        body: command.body.clone(),
        encryption_salt: part.encryption_salt.clone(),
        ..PublishPart::default()
    };
    row.parts += u32::from(write_part(draft, &publish)?.replaced.is_none());
    draft.put(row_key(&terms.scope, command.order), &row);
    share.store(draft)?;
    Ok(())
}

/// Ends an upload without making a version. Also succeeds if the upload has already ended.
pub(super) fn abort(draft: &mut Draft<'_>, command: &AbortArrivingUpload) -> Result<(), Halt> {
    let mut share = Share::enter(draft, &command.scope)?;
    let row = draft.get::<ArrivingUploadRow>(&row_key(&command.scope, command.order))?;
    if let Some(row) = row.filter(|row| row.upload == command.upload) {
        discard(draft, &mut share, &command.scope, command.order, &row)?;
        share.store(draft)?;
    }
    Ok(())
}

/// Aborts the sender's upload of a version. The upload is no longer needed, because the version now exists in this
/// bucket or was removed.
pub(super) fn discard_unneeded(
    draft: &mut Draft<'_>,
    share: &mut Share,
    terms: &ArrivalTerms,
    order: VersionOrder,
) -> Result<(), ReadError> {
    if share.row.arriving_uploads == 0 {
        return Ok(());
    }
    match draft.get::<ArrivingUploadRow>(&row_key(&terms.scope, order))? {
        Some(row) if row.source == uploader(terms) => discard(draft, share, &terms.scope, order, &row),
        Some(_) | None => Ok(()),
    }
}

/// Ends an upload and returns its parts as the body of the arriving version. For a multipart version, the upload must
/// have exactly the parts that are listed in the version's state. Any other large version is cut into arbitrary pieces
/// for the transfer, so only its total length is checked.
pub(super) fn finish(
    draft: &mut Draft<'_>,
    share: &mut Share,
    command: &Arrive,
    upload: UploadId,
) -> Result<BodyPlace, Halt> {
    let (scope, state) = (&command.terms.scope, &command.state);
    let encryption = find(draft, &command.terms, state.order, upload)?.encryption;
    // The state of an import describes the version as it is stored here.
    let is_import = command.terms.access == SenderAccess::Import;
    let needed = if is_import { state.meta.encryption.as_ref() } else { added_encryption(command) };
    let has_same_key =
        encryption.as_ref().map(|upload| &upload.row.encryption_id) == needed.map(|row| &row.encryption_id);
    // The parts as they are stored, and as they were sent. The lengths differ if the parts were encrypted here.
    let (mut parts, mut sent) = (PartIndex::default(), PartIndex::default());
    let mut size = 0u64;
    let range = prefix_range(parts_prefix(scope.bucket, &scope.key, upload));
    for row in draft.state.scan(&range.start[..]..&range.end[..]) {
        let (key, value) = row?;
        let number = ObjectRowKey::parse(&key).and_then(|key| key.part_number());
        let part: PartRow = decode_row(&key, value)?;
        let number = number.ok_or_else(|| contradiction(&key, "the key is not that of a part"))?;
        parts.push(number, part.length);
        sent.push(number, if encryption.is_some() && !is_import { part.size } else { part.length });
        size = size.saturating_add(part.size);
    }
    let is_complete = match &state.parts {
        Some(expected) => sent == *expected && size == state.facts.size,
        None => sent.bytes() == state.stored_length,
    };
    if !is_complete || !has_same_key || parts.count() == 0 {
        return Err(Refusal::InvalidPart(WrongPart::default()).into());
    }
    remove_row(draft, share, row_key(scope, state.order))?;
    Ok(BodyPlace::Upload(UploadPlace { upload, parts, pieces: state.parts.is_none(), ..UploadPlace::default() }))
}

/// Returns the address that is recorded as the sender of an upload. This is normally the source bucket.
///
/// If this bucket has lost a version, it fetches the version back, possibly from several destinations at the same time.
/// These transfers must share one upload. So they all use the empty address. No real bucket has that address.
/// The same goes for a migration, whose gateways and replicators may copy one version at the same time.
fn uploader(terms: &ArrivalTerms) -> BucketAddress {
    match terms.access {
        SenderAccess::Restore | SenderAccess::Import => BucketAddress::default(),
        SenderAccess::Replicas | SenderAccess::OwnVersions => terms.sender.source.clone(),
    }
}

fn row_key(scope: &KeyScope, order: VersionOrder) -> Bytes {
    arriving_upload_key(scope.bucket, &scope.key, order)
}

fn find(
    draft: &Draft<'_>,
    terms: &ArrivalTerms,
    order: VersionOrder,
    upload: UploadId,
) -> Result<ArrivingUploadRow, Halt> {
    match draft.get::<ArrivingUploadRow>(&row_key(&terms.scope, order))? {
        Some(row) if row.upload == upload && row.source == uploader(terms) => Ok(row),
        Some(_) | None => refuse(Refusal::NoSuchUpload),
    }
}

fn discard(
    draft: &mut Draft<'_>,
    share: &mut Share,
    scope: &KeyScope,
    order: VersionOrder,
    row: &ArrivingUploadRow,
) -> Result<(), ReadError> {
    if row.parts > 0 {
        let (bucket, key, upload) = (scope.bucket, scope.key.clone(), row.upload);
        draft.put_garbage(&GarbageRow::Upload(UploadGarbage { bucket, key, upload, ..UploadGarbage::default() }));
    }
    remove_row(draft, share, row_key(scope, order))
}

fn remove_row(draft: &mut Draft<'_>, share: &mut Share, key: Bytes) -> Result<(), ReadError> {
    let left = share.row.arriving_uploads.checked_sub(1);
    share.row.arriving_uploads = left.ok_or_else(|| contradiction(&key, "the share counts no arriving uploads"))?;
    draft.delete(key);
    Ok(())
}
