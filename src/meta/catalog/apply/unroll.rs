//! Splits ("unrolls") a garbage row that stands for a whole upload or bucket, step by step. The row of an upload
//! becomes one garbage row for each part's run. The row of a bucket becomes one garbage row for each upload.
//!
//! This lets a command delete a large object by writing a single garbage row, no matter how many parts the object has.

use bytes::Bytes;

use super::draft::Draft;
use super::halt::Halt;
use super::multipart::discard_part_body;
use crate::command::{KeyScope, UnrollGarbage};
use crate::keys::{KeyRange, ObjectRowKey, Table, garbage_key, object_range, part_key, parts_prefix, prefix_range};
use crate::limits::{UNROLL_STEP, UNROLL_STEP_BLOBS};
use crate::reply::Stepped;
use crate::rows::{
    ArrivingUploadRow, BucketGarbage, GarbageId, GarbageRow, NumberSet, PartBody, PartHolder, PartRow, UploadGarbage,
    UploadRow,
};
use crate::state::{ReadError, contradiction, decode_row};
use cairn_types::{ObjectKey, UploadId};

/// Processes some parts or uploads of a garbage row. The last step removes the row.
pub(super) fn step(draft: &mut Draft<'_>, command: &UnrollGarbage) -> Result<Stepped, Halt> {
    let more = match draft.get(&garbage_key(draft.shard.shard, command.row))? {
        Some(GarbageRow::Upload(row)) => unroll_upload(draft, command.row, row)?,
        Some(GarbageRow::Bucket(row)) => unroll_bucket(draft, command.row, row)?,
        Some(GarbageRow::Run(_)) | None => false,
    };
    Ok(Stepped { more, ..Stepped::default() })
}

/// Removes the next batch of unused parts, and puts their runs on the garbage table. The parts in `row.named` belong to
/// a version and are kept. Returns whether another step is needed.
fn unroll_upload(draft: &mut Draft<'_>, id: GarbageId, mut row: UploadGarbage) -> Result<bool, ReadError> {
    let scope = KeyScope { bucket: row.bucket, key: row.key.clone(), ..KeyScope::default() };
    let end = prefix_range(parts_prefix(row.bucket, &row.key, row.upload)).end;
    let start = part_key(row.bucket, &row.key, row.upload, row.done.saturating_add(1));
    let end = end.min(part_key(row.bucket, &row.key, row.upload, row.last_number() + 1));
    let mut taken = 0;
    for part in draft.state.scan(&start[..]..&end[..]).take(UNROLL_STEP) {
        let (key, value) = part?;
        let number = parsed(&key)?.part_number().ok_or_else(|| contradiction(&key, "the key is not that of a part"))?;
        row.done = number;
        taken += 1;
        if !row.named.contains(u64::from(number)) {
            let part: PartRow = decode_row(&key, value)?;
            let holder = PartHolder { upload: row.upload, number };
            if row.bytes_up_to.is_none() {
                discard_part_body(draft, &scope, holder, &part, None)?;
                draft.delete(key);
            } else if part.copied_at < id.index && part.body != PartBody::Tier {
                discard_part_body(draft, &scope, holder, &part, None)?;
                draft.put(key, &PartRow { body: PartBody::Tier, ..part });
            }
        }
        if draft.blobs_uncounted >= UNROLL_STEP_BLOBS {
            break;
        }
    }
    let more = taken == UNROLL_STEP || draft.blobs_uncounted >= UNROLL_STEP_BLOBS;
    Ok(step_or_end(draft, id, &GarbageRow::Upload(row), more))
}

/// Removes the next batch of a bucket's uploads, and puts their parts on the garbage table.
/// Returns whether another step is needed.
fn unroll_bucket(draft: &mut Draft<'_>, id: GarbageId, mut row: BucketGarbage) -> Result<bool, ReadError> {
    let table = if row.arriving { Table::ArrivingUpload } else { Table::Upload };
    let range = object_range(table, &uploads_of(draft, &row));
    let start = if row.done.is_empty() { range.start } else { after(&row.done) };
    let uploads: Vec<_> = draft.state.scan(&start[..]..&range.end[..]).take(UNROLL_STEP).collect::<Result<_, _>>()?;
    for (key, value) in &uploads {
        row.done = key.clone();
        let Some(ended) = ended_upload(&row, key, value.clone())? else { continue };
        draft.delete(key.clone());
        if ended.parts > 0 {
            draft.put_garbage(&GarbageRow::Upload(upload_garbage(&row, key, ended.upload)?));
        }
    }
    Ok(step_or_end(draft, id, &GarbageRow::Bucket(row), uploads.len() == UNROLL_STEP))
}

/// Writes the progress into the garbage row, or removes the row if nothing is left. Returns `more`.
fn step_or_end(draft: &mut Draft<'_>, id: GarbageId, row: &GarbageRow, more: bool) -> bool {
    let key = garbage_key(draft.shard.shard, id);
    match more {
        true => draft.put(key, row),
        false => draft.delete(key),
    }
    more
}

struct EndedUpload {
    upload: UploadId,
    /// Number of parts.
    parts: u32,
}

/// Decodes the row of an upload. Returns `None` if the upload must stay, because it began after the bucket's deletion
/// was cancelled.
fn ended_upload(garbage: &BucketGarbage, key: &Bytes, value: Bytes) -> Result<Option<EndedUpload>, ReadError> {
    if garbage.arriving {
        let ArrivingUploadRow { upload, parts, .. } = decode_row(key, value)?;
        return Ok(Some(EndedUpload { upload, parts }));
    }
    let row: UploadRow = decode_row(key, value)?;
    let upload = parsed(key)?.upload().ok_or_else(|| contradiction(key, "the key is not that of an upload"))?;
    Ok((row.created < garbage.before).then_some(EndedUpload { upload, parts: row.parts }))
}

fn upload_garbage(row: &BucketGarbage, key: &Bytes, upload: UploadId) -> Result<UploadGarbage, ReadError> {
    let object = ObjectKey::parse(parsed(key)?.key.to_vec())
        .map_err(|_| contradiction(key, "the row key contains no valid object key"))?;
    let named = NumberSet::default();
    Ok(UploadGarbage { bucket: row.bucket, key: object, upload, named, ..UploadGarbage::default() })
}

fn parsed(key: &Bytes) -> Result<ObjectRowKey<'_>, ReadError> {
    ObjectRowKey::parse(key).ok_or_else(|| contradiction(key, "the key is not that of an object's row"))
}

/// Returns the range of the bucket's keys that lie in this shard.
fn uploads_of(draft: &Draft<'_>, row: &BucketGarbage) -> KeyRange {
    draft.shard.range.clone().within(row.bucket)
}

/// Returns the lowest row key that sorts after `key`.
fn after(key: &Bytes) -> Bytes {
    let mut after = key.to_vec();
    after.push(0);
    after.into()
}
