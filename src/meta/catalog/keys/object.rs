//! Builds and parses the row keys of the object tables. Each of these row keys contains a bucket id and an S3 object
//! key. For example, `version_key` returns the row key under which a version is stored. `Table` describes the tables.

use bytes::Bytes;
use cairn_types::{BlobId, BucketId, ObjectKey, RunId, UploadId, VersionOrder};

use super::table::Table;
use crate::rows::ReaderId;

/// Returns the prefix of all rows of an object key in a table: table, bucket, object key and a NUL.
pub fn object_prefix(table: Table, bucket: BucketId, key: &ObjectKey) -> Vec<u8> {
    prefix_with_capacity(table, bucket, key, 0)
}

fn prefix_with_capacity(table: Table, bucket: BucketId, key: &ObjectKey, suffix_bytes: usize) -> Vec<u8> {
    let mut raw = Vec::with_capacity(10 + key.as_bytes().len() + suffix_bytes);
    raw.push(table.byte());
    raw.extend_from_slice(&bucket.to_be_bytes());
    raw.extend_from_slice(key.as_bytes());
    raw.push(0);
    raw
}

fn with_suffix(table: Table, bucket: BucketId, key: &ObjectKey, suffix: &[&[u8]]) -> Bytes {
    let mut raw = prefix_with_capacity(table, bucket, key, suffix.iter().map(|piece| piece.len()).sum());
    suffix.iter().for_each(|piece| raw.extend_from_slice(piece));
    raw.into()
}

/// Encodes a `VersionOrder` with every bit inverted, so that the newest version sorts first.
pub fn order_suffix(order: VersionOrder) -> [u8; 18] {
    order.to_be_bytes().map(|byte| !byte)
}

/// Returns the row key of an object key's `HeadRow`, for the case that the latest version is an object.
pub fn head_key(bucket: BucketId, key: &ObjectKey) -> Bytes {
    with_suffix(Table::Head, bucket, key, &[])
}

/// Returns the row key of an object key's `HeadRow`, for the case that the latest version is a delete marker.
pub fn marked_head_key(bucket: BucketId, key: &ObjectKey) -> Bytes {
    with_suffix(Table::MarkedHead, bucket, key, &[])
}

pub fn version_key(bucket: BucketId, key: &ObjectKey, order: VersionOrder) -> Bytes {
    with_suffix(Table::Version, bucket, key, &[&order_suffix(order)])
}

pub fn reserved_id_key(bucket: BucketId, key: &ObjectKey, id: VersionOrder) -> Bytes {
    with_suffix(Table::ReservedId, bucket, key, &[&order_suffix(id)])
}

pub fn removal_key(bucket: BucketId, key: &ObjectKey, order: VersionOrder) -> Bytes {
    with_suffix(Table::Removal, bucket, key, &[&order_suffix(order)])
}

/// `id` is the handle of a version id, or `None` for the null version.
pub fn tombstone_key(bucket: BucketId, key: &ObjectKey, id: Option<VersionOrder>) -> Bytes {
    // The null version takes a reserved id that no upload can have.
    let id = id.unwrap_or_else(|| VersionOrder::default().to_reserved_id());
    with_suffix(Table::Tombstone, bucket, key, &[&order_suffix(id)])
}

pub fn arriving_upload_key(bucket: BucketId, key: &ObjectKey, order: VersionOrder) -> Bytes {
    with_suffix(Table::ArrivingUpload, bucket, key, &[&order_suffix(order)])
}

pub fn set_aside_key(bucket: BucketId, key: &ObjectKey, order: VersionOrder, reader: ReaderId) -> Bytes {
    with_suffix(Table::SetAside, bucket, key, &[&order_suffix(order), &reader.0.to_be_bytes()])
}

pub fn inline_key(bucket: BucketId, key: &ObjectKey, order: VersionOrder) -> Bytes {
    with_suffix(Table::Inline, bucket, key, &[&order_suffix(order)])
}

pub fn run_key(bucket: BucketId, key: &ObjectKey, run: RunId) -> Bytes {
    with_suffix(Table::Run, bucket, key, &[&run.0.to_be_bytes()])
}

/// Returns the row key of an overflow page of a run's blob list. Pages are numbered from 1.
pub fn run_page_key(bucket: BucketId, key: &ObjectKey, run: RunId, page: u32) -> Bytes {
    with_suffix(Table::RunPage, bucket, key, &[&run.0.to_be_bytes(), &page.to_be_bytes()])
}

pub fn upload_key(bucket: BucketId, key: &ObjectKey, upload: UploadId) -> Bytes {
    with_suffix(Table::Upload, bucket, key, &[&upload.0])
}

pub fn part_key(bucket: BucketId, key: &ObjectKey, upload: UploadId, number: u16) -> Bytes {
    with_suffix(Table::Part, bucket, key, &[&upload.0, &number.to_be_bytes()])
}

pub fn part_inline_key(bucket: BucketId, key: &ObjectKey, upload: UploadId, number: u16) -> Bytes {
    with_suffix(Table::PartInline, bucket, key, &[&upload.0, &number.to_be_bytes()])
}

pub fn parts_prefix(bucket: BucketId, key: &ObjectKey, upload: UploadId) -> Vec<u8> {
    let mut raw = prefix_with_capacity(Table::Part, bucket, key, 18);
    raw.extend_from_slice(&upload.0);
    raw
}

/// A parsed row key of one of the object tables.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ObjectRowKey<'a> {
    pub table: Table,
    pub bucket: BucketId,
    /// Bytes of the object key.
    pub key: &'a [u8],
    /// The bytes after the NUL that ends the object key.
    pub suffix: &'a [u8],
}

impl<'a> ObjectRowKey<'a> {
    /// Parses a row key. Returns `None` unless it belongs to one of the object tables.
    pub fn parse(raw: &'a [u8]) -> Option<Self> {
        let (head, rest) = raw.split_at_checked(9)?;
        let table = Table::OF_OBJECTS.into_iter().find(|table| table.byte() == head[0])?;
        let bucket = BucketId(u64::from_be_bytes(head[1..].try_into().ok()?));
        let end = rest.iter().position(|byte| *byte == 0)?;
        Some(Self { table, bucket, key: &rest[..end], suffix: &rest[end + 1..] })
    }

    /// Reads the suffix as a `VersionOrder` that `order_suffix` has encoded.
    pub fn order(&self) -> Option<VersionOrder> {
        let raw: [u8; 18] = self.suffix.try_into().ok()?;
        Some(VersionOrder::from_be_bytes(raw.map(|byte| !byte)))
    }

    /// Reads the `VersionOrder` in the suffix of a set-aside row.
    pub fn order_before_reader(&self) -> Option<VersionOrder> {
        Self { suffix: self.suffix.get(..18)?, ..*self }.order()
    }

    /// Reads the reader in the suffix of a set-aside row.
    pub fn reader(&self) -> Option<ReaderId> {
        Some(ReaderId(u64::from_be_bytes(self.suffix.get(18..)?.try_into().ok()?)))
    }

    /// Reads the suffix as the id of a run.
    pub fn run(&self) -> Option<RunId> {
        Some(RunId(BlobId::from_be_bytes(self.suffix.try_into().ok()?)))
    }

    /// Reads the beginning of the suffix as an upload id.
    pub fn upload(&self) -> Option<UploadId> {
        Some(UploadId(self.suffix.get(..16)?.try_into().ok()?))
    }

    /// Reads the end of the suffix as a part number.
    pub fn part_number(&self) -> Option<u16> {
        Some(u16::from_be_bytes(self.suffix.get(16..)?.try_into().ok()?))
    }
}
