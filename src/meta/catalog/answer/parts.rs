//! Answers queries about uploads and parts.

use bytes::Bytes;
use cairn_types::{BucketId, ObjectKey, UploadId};

use super::entry::{enter_key, page};
use crate::apply::{Halt, open_upload, refuse};
use crate::command::KeyScope;
use crate::keys::{ObjectRowKey, ShardContext, part_key, parts_prefix, prefix_range};
use crate::limits::ENTRIES_PER_QUERY_MAX;
use crate::query::{GetUpload, ListParts, PartPage, PartRows, PartWithNumber};
use crate::reply::Refusal;
use crate::rows::UploadRow;
use crate::state::{CatalogRead, ReadError, contradiction};

pub(super) fn get_upload(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &GetUpload,
) -> Result<Box<UploadRow>, Halt> {
    let upload = find(state, shard, &query.scope, query.upload)?;
    Ok(Box::new(upload))
}

/// Returns an open upload and a page of its parts.
pub(super) fn list_parts(state: &dyn CatalogRead, shard: &ShardContext, query: &ListParts) -> Result<PartPage, Halt> {
    let upload = find(state, shard, &query.scope, query.upload)?;
    let page = parts(state, query.scope.bucket, &query.scope.key, query.upload, query.after, query.max)?;
    Ok(PartPage { upload: Some(upload), ..page })
}

/// Returns a page of the parts of an upload. Unlike `list_parts`, this also works after the upload was completed.
pub(super) fn part_rows(state: &dyn CatalogRead, shard: &ShardContext, query: &PartRows) -> Result<PartPage, Halt> {
    enter_key(state, shard, &query.scope)?;
    // After a rename, the part rows are still stored under the old object key, which is called `home`.
    let home = query.home.as_ref().unwrap_or(&query.scope.key);
    if !shard.range.contains(query.scope.bucket, home.as_bytes()) {
        return refuse(Refusal::WrongShard);
    }
    Ok(parts(state, query.scope.bucket, home, query.upload, query.after, query.max)?)
}

fn find(state: &dyn CatalogRead, shard: &ShardContext, scope: &KeyScope, upload: UploadId) -> Result<UploadRow, Halt> {
    let share = enter_key(state, shard, scope)?;
    match open_upload(state, &share, scope, upload)? {
        Some(upload) => Ok(upload),
        None => refuse(Refusal::NoSuchUpload),
    }
}

fn parts(
    state: &dyn CatalogRead,
    bucket: BucketId,
    key: &ObjectKey,
    upload: UploadId,
    after: u16,
    max: u32,
) -> Result<PartPage, ReadError> {
    let Some(first) = after.checked_add(1) else { return Ok(PartPage::default()) };
    let end = prefix_range(parts_prefix(bucket, key, upload)).end;
    let range = part_key(bucket, key, upload, first)..end;
    let (rows, more) = page(state, &range, (max as usize).min(ENTRIES_PER_QUERY_MAX))?;
    let named = |(key, part): (Bytes, _)| {
        let number = ObjectRowKey::parse(&key).and_then(|row| row.part_number());
        let number = number.ok_or_else(|| contradiction(&key, "the key is not that of a part"))?;
        Ok(PartWithNumber { number, part, ..PartWithNumber::default() })
    };
    let parts = rows.into_iter().map(named).collect::<Result<_, ReadError>>()?;
    Ok(PartPage { parts, more, ..PartPage::default() })
}
