//! Answers queries about buckets, in the root shard.

use bytes::Bytes;
use cairn_types::{BucketId, BucketName};

use super::entry::{just_after, page, rows, trailing_id, trailing_text};
use crate::apply::{Halt, refuse};
use crate::keys::{
    Table, bucket_document_key, bucket_key, bucket_name_key, deleted_bucket_key, owned_buckets_prefix, prefix_range,
    root_prefix,
};
use crate::limits::{BUCKETS_FORGOTTEN_MAX, ENTRIES_PER_QUERY_MAX};
use crate::query::{
    BucketFound, BucketPage, DeletedBucket, DeletedBuckets, FindBucket, ListBuckets, ListDeletedBuckets, ListedBucket,
};
use crate::reply::Refusal;
use crate::rows::{BucketDocumentRow, BucketNameRow, BucketRow, DeletedBucketRow};
use crate::state::{CatalogRead, ReadError, read_row, required_row};

/// Returns a bucket with the documents of its sub-resources, such as its policy. Looks the bucket up by its id, or by
/// its name if the id in the query is 0.
pub(super) fn find(state: &dyn CatalogRead, query: &FindBucket) -> Result<Box<BucketFound>, Halt> {
    let bucket = match (query.bucket, BucketName::parse(&query.name)) {
        (BucketId(0), Err(_)) => return refuse(Refusal::NoSuchBucket),
        (BucketId(0), Ok(name)) => {
            let entry: Option<BucketNameRow> = read_row(state, &bucket_name_key(&query.namespace, &name))?;
            match entry {
                Some(entry) => entry.bucket,
                None => return refuse(Refusal::NoSuchBucket),
            }
        }
        (bucket, _) => bucket,
    };
    let Some(row) = read_row::<BucketRow>(state, &bucket_key(bucket))? else {
        return refuse(Refusal::NoSuchBucket);
    };
    let prefix = bucket_document_key(bucket, "");
    let skip = prefix.len();
    let documents = rows(state, &prefix_range(prefix.to_vec()))
        .map(|found: Result<(Bytes, BucketDocumentRow), ReadError>| {
            let (key, row) = found?;
            Ok((trailing_text(&key, skip)?, row.document))
        })
        .collect::<Result<_, ReadError>>()?;
    Ok(Box::new(BucketFound { bucket, row, documents, ..BucketFound::default() }))
}

/// Lists the buckets of a namespace in name order, optionally filtered by owner.
pub(super) fn list(state: &dyn CatalogRead, query: &ListBuckets) -> Result<BucketPage, Halt> {
    let all = match &query.owner {
        Some(owner) => owned_buckets_prefix(owner, &query.namespace),
        None => names_prefix(&query.namespace),
    };
    let range = prefix_range([&all, query.prefix.as_bytes()].concat());
    let after = just_after(&[&all, query.after.as_bytes()].concat());
    let start = if query.after.is_empty() { range.start } else { range.start.max(after) };
    if start >= range.end {
        return Ok(BucketPage::default());
    }
    let max = (query.max as usize).min(ENTRIES_PER_QUERY_MAX);
    let (names, more) = page::<BucketNameRow>(state, &(start..range.end), max)?;
    let last = names.last().map(|(key, _)| trailing_text(key, all.len())).transpose()?;
    let listed = |(_, entry): (Bytes, BucketNameRow)| {
        let row = required_row(state, &bucket_key(entry.bucket))?;
        Ok(ListedBucket { bucket: entry.bucket, row, ..ListedBucket::default() })
    };
    let entries = names.into_iter().map(listed).collect::<Result<_, ReadError>>()?;
    let next = last.filter(|_| more);
    Ok(BucketPage { entries, next, ..BucketPage::default() })
}

/// Returns the prefix of the row keys of all bucket names in a namespace.
fn names_prefix(namespace: &str) -> Vec<u8> {
    let mut prefix = root_prefix(Table::BucketName);
    prefix.extend_from_slice(namespace.as_bytes());
    prefix.push(0);
    prefix
}

/// Lists buckets whose deletion has begun. The answer is limited to the number of buckets that fit into one
/// [`ForgetBuckets`](crate::command::ForgetBuckets) command.
pub(super) fn deleted(state: &dyn CatalogRead, query: ListDeletedBuckets) -> Result<DeletedBuckets, Halt> {
    let all = prefix_range(root_prefix(Table::DeletedBucket));
    let range = just_after(&deleted_bucket_key(query.after))..all.end;
    let (found, more) = page::<DeletedBucketRow>(state, &range, BUCKETS_FORGOTTEN_MAX)?;
    let entry = |(key, row): (Bytes, DeletedBucketRow)| {
        Ok(DeletedBucket { bucket: BucketId(trailing_id(&key)?), deleted: row.deleted })
    };
    let entries = found.into_iter().map(entry).collect::<Result<_, ReadError>>()?;
    Ok(DeletedBuckets { entries, more, ..DeletedBuckets::default() })
}
