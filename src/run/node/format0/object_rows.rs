//! Converts the rows of a data shard: versions, uploads, parts and runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_catalog::keys::{ObjectRowKey, Table, bucket_key, group_counts_key, parts_prefix};
use cairn_catalog::rows::{
    BodyPlace, BucketRow, BucketState, Checksum, EncryptionMode, GroupCountsRow, Holder, ObjectMeta, PartRow,
    RunPageRow, RunRow, SecretChecksums, ShareRow, ShareState, UploadRow, VersionRow,
};
use cairn_encryption::{PartSalt, SealingKey};
use cairn_runtime::kv::{KvRead, KvRow, KvWrite};
use cairn_types::record::Record;
use cairn_types::{
    BucketId, FragmentSet, GroupCount, GroupId, ObjectKey, RegionNumber, ShardId, UploadId, VersionOrder,
};

use super::copy::{ShardRows, decode, put, read, read_all, unknown_row};
use super::keys::Keys;

pub(super) struct ObjectRows {
    shard: ShardId,
    region: RegionNumber,
    keys: Arc<Keys>,
    /// The number of blobs for each placement group and set of missing fragments. Format 0 counted only the blobs that
    /// lacked fragments, and not by group.
    blobs: BTreeMap<(GroupId, FragmentSet), u64>,
}

impl ShardRows for ObjectRows {
    fn convert(&mut self, old: &dyn KvRead, table: Table, (key, value): KvRow) -> Result<Vec<KvWrite>> {
        match table {
            Table::Version => self.version(old, key, value),
            Table::Upload => self.upload(old, key, value),
            Table::Share => Ok(vec![self.share(key, value)?]),
            Table::Run => {
                self.count_blobs(old, &key, decode(&key, value.clone())?)?;
                Ok(vec![KvWrite::Put(key, value)])
            }
            _ => Ok(vec![KvWrite::Put(key, value)]),
        }
    }

    fn finish(self) -> Vec<KvWrite> {
        let mut rows: BTreeMap<Bytes, GroupCountsRow> = BTreeMap::new();
        for ((group, missing), blobs) in self.blobs {
            let row = rows.entry(group_counts_key(self.shard, group)).or_default();
            row.counts.push(GroupCount { group, missing, blobs });
        }
        rows.into_iter().map(|(key, row)| put(key, &row)).collect()
    }
}

impl ObjectRows {
    pub(super) fn new(shard: ShardId, region: RegionNumber, keys: Arc<Keys>) -> Self {
        Self { shard, region, keys, blobs: BTreeMap::new() }
    }

    fn version(&self, old: &dyn KvRead, key: Bytes, value: Bytes) -> Result<Vec<KvWrite>> {
        let mut version: VersionRow = decode(&key, value)?;
        let mut writes = Vec::new();
        if let Some(data_key) = self.convert_encryption(&mut version.meta)? {
            let facts = &mut version.facts;
            facts.sealed_checksums = self.seal(&mut facts.checksums, facts.crc64_xz.take(), &data_key, PartSalt::Whole);
            if let BodyPlace::Upload(place) = &version.body {
                let (bucket, own_key) = object_of(&key)?;
                let parts = parts_prefix(bucket, place.home.as_ref().unwrap_or(&own_key), place.upload);
                writes = self.seal_parts(old, parts, &data_key)?;
            }
        }
        writes.push(put(key, &version));
        Ok(writes)
    }

    fn upload(&self, old: &dyn KvRead, key: Bytes, value: Bytes) -> Result<Vec<KvWrite>> {
        let mut upload: UploadRow = decode(&key, value)?;
        let begun = VersionOrder { time: upload.initiated.0, region: self.region, index: upload.created.0 };
        upload.reserved_id = begun.to_reserved_id();
        let mut writes = Vec::new();
        if let Some(data_key) = self.convert_encryption(&mut upload.meta)? {
            let (bucket, object_key) = object_of(&key)?;
            let id = UploadId(*key.last_chunk().with_context(|| unknown_row(&key))?);
            writes = self.seal_parts(old, parts_prefix(bucket, &object_key, id), &data_key)?;
        }
        writes.push(put(key, &upload));
        Ok(writes)
    }

    /// Replaces the name of a KMS key by its ARN. Returns the data key, if the cluster has it.
    fn convert_encryption(&self, meta: &mut ObjectMeta) -> Result<Option<SealingKey>> {
        let Some(encryption) = &mut meta.encryption else { return Ok(None) };
        let data_key = self.keys.data_key(encryption)?;
        if matches!(encryption.mode, EncryptionMode::Kms | EncryptionMode::KmsDual) {
            encryption.key_id = self.keys.arn(&encryption.key_id);
        }
        Ok(data_key)
    }

    /// Returns the parts of one upload with encrypted checksums. An upload has at most 20,000 parts.
    fn seal_parts(&self, old: &dyn KvRead, prefix: Vec<u8>, data_key: &SealingKey) -> Result<Vec<KvWrite>> {
        let seal = |(key, mut part): (Bytes, PartRow)| {
            let salt = PartSalt::from_bytes(&part.encryption_salt).with_context(|| unknown_row(&key))?;
            part.sealed_checksums = self.seal(&mut part.checksums, part.crc64_xz.take(), data_key, salt);
            Ok(put(key, &part))
        };
        read_all(old, prefix)?.into_iter().map(seal).collect()
    }

    /// Takes the values out of `checksums`, and returns them encrypted, together with `crc64_xz`.
    fn seal(&self, checksums: &mut [Checksum], crc64_xz: Option<u64>, data_key: &SealingKey, salt: PartSalt) -> Bytes {
        let secret = SecretChecksums { checksums: checksums.to_vec(), crc64_xz, ..SecretChecksums::default() };
        checksums.iter_mut().for_each(|checksum| checksum.value = Bytes::new());
        data_key.checksums(salt).seal(self.keys.entropy.bytes(), &secret.encode())
    }

    /// Opens the share of an active bucket. In format 0, a crash could leave it sealed after a refused DeleteBucket.
    fn share(&self, key: Bytes, value: Bytes) -> Result<KvWrite> {
        let mut share: ShareRow = decode(&key, value)?;
        let id = BucketId(u64::from_be_bytes(*key.last_chunk().with_context(|| unknown_row(&key))?));
        let bucket = read::<BucketRow>(self.keys.old_root.as_ref(), &bucket_key(id))?;
        if bucket.is_some_and(|bucket| bucket.state == BucketState::Active) {
            share.state = ShareState::Open;
        }
        Ok(put(key, &share))
    }

    fn count_blobs(&mut self, old: &dyn KvRead, key: &[u8], run: RunRow) -> Result<()> {
        if matches!(run.holder, Holder::Garbage(_)) {
            return Ok(());
        }
        let mut blobs = run.blobs;
        // The key of a page is the key of its run in another table, followed by the page's number.
        for number in (1u32..).take(run.pages.len()) {
            let page_key = [&[Table::RunPage.byte()][..], &key[1..], &number.to_be_bytes()].concat();
            blobs.extend(read::<RunPageRow>(old, &page_key)?.with_context(|| unknown_row(key))?.blobs);
        }
        for blob in blobs {
            *self.blobs.entry((blob.group, blob.missing)).or_default() += 1;
        }
        Ok(())
    }
}

fn object_of(row_key: &[u8]) -> Result<(BucketId, ObjectKey)> {
    let parsed = ObjectRowKey::parse(row_key).with_context(|| unknown_row(row_key))?;
    Ok((parsed.bucket, ObjectKey::parse(parsed.key.to_vec()).with_context(|| unknown_row(row_key))?))
}
