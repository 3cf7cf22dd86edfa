//! Builds the row keys of the root shard's tables. For example, `node_key` returns the row key under which a node is
//! stored.

use bytes::Bytes;
use cairn_types::{BucketId, BucketName, CanonicalId, DiskId, NodeId, SessionId, ShardId};

use super::shard::{shard_prefix, with_suffix};
use super::table::Table;
use crate::rows::{AliasKind, MapKind};

pub(super) fn root_key(table: Table, suffix: &[&[u8]]) -> Bytes {
    with_suffix(table, ShardId::ROOT, suffix)
}

/// Returns the prefix of all rows of a table of the root shard.
pub fn root_prefix(table: Table) -> Vec<u8> {
    shard_prefix(table, ShardId::ROOT)
}

pub fn cluster_key() -> Bytes {
    root_key(Table::Cluster, &[])
}

pub fn node_key(node: NodeId) -> Bytes {
    root_key(Table::Node, &[&node.to_be_bytes()])
}

pub fn disk_key(disk: DiskId) -> Bytes {
    root_key(Table::Disk, &[&disk.to_be_bytes()])
}

pub fn map_key(kind: MapKind) -> Bytes {
    let kind = match kind {
        MapKind::Groups => 1,
        MapKind::Shards => 2,
    };
    root_key(Table::Map, &[&[kind]])
}

/// Key of a bucket's name in its namespace. A namespace never contains a NUL.
pub fn bucket_name_key(namespace: &str, name: &BucketName) -> Bytes {
    root_key(Table::BucketName, &[namespace.as_bytes(), &[0], name.as_str().as_bytes()])
}

pub fn bucket_key(bucket: BucketId) -> Bytes {
    root_key(Table::Bucket, &[&bucket.to_be_bytes()])
}

pub fn bucket_document_key(bucket: BucketId, sub_resource: &str) -> Bytes {
    root_key(Table::BucketDocument, &[&bucket.to_be_bytes(), sub_resource.as_bytes()])
}

pub fn deleted_bucket_key(bucket: BucketId) -> Bytes {
    root_key(Table::DeletedBucket, &[&bucket.to_be_bytes()])
}

pub fn lease_key(session: SessionId) -> Bytes {
    root_key(Table::Lease, &[&session.to_be_bytes()])
}

/// Key of an account. A canonical id never contains a NUL.
pub fn account_key(account: &CanonicalId) -> Bytes {
    root_key(Table::Account, &[account.digits.as_bytes()])
}

/// Key of a user of an account.
pub fn user_key(account: &CanonicalId, name: &str) -> Bytes {
    root_key(Table::User, &[account.digits.as_bytes(), &[0], name.as_bytes()])
}

pub fn access_key_key(id: &str) -> Bytes {
    root_key(Table::AccessKey, &[id.as_bytes()])
}

/// Key of an identity document. `kind` never contains a NUL.
pub fn identity_document_key(account: &CanonicalId, kind: &str, name: &str) -> Bytes {
    let place = [account.digits.as_bytes(), &[0], kind.as_bytes(), &[0], name.as_bytes()];
    root_key(Table::IdentityDocument, &place)
}

/// Returns the prefix of all identity documents of an account.
pub fn identity_documents_prefix(account: &CanonicalId) -> Vec<u8> {
    root_key(Table::IdentityDocument, &[account.digits.as_bytes(), &[0]]).to_vec()
}

/// Key of an account's alias. An alias is the account's name, e-mail address, 12-digit id or namespace.
pub fn account_alias_key(kind: AliasKind, name: &str) -> Bytes {
    let kind = match kind {
        AliasKind::Name => 1,
        AliasKind::Email => 2,
        AliasKind::Number => 3,
        AliasKind::Namespace => 4,
    };
    root_key(Table::AccountAlias, &[&[kind], name.as_bytes()])
}

/// Row key of the index entry that lists an access key under its user. `user` is empty for an access key of the account
/// itself, and never contains a NUL.
pub fn user_key_key(account: &CanonicalId, user: &str, id: &str) -> Bytes {
    root_key(Table::UserKey, &[account.digits.as_bytes(), &[0], user.as_bytes(), &[0], id.as_bytes()])
}

/// Row key of the index entry that lists a bucket under its owner.
pub fn owned_bucket_key(owner: &CanonicalId, namespace: &str, name: &BucketName) -> Bytes {
    let mut key = owned_buckets_prefix(owner, namespace);
    key.extend_from_slice(name.as_str().as_bytes());
    key.into()
}

/// Returns the prefix of all buckets of an owner in a namespace.
pub fn owned_buckets_prefix(owner: &CanonicalId, namespace: &str) -> Vec<u8> {
    let mut prefix = owner_prefix(owner);
    prefix.extend_from_slice(namespace.as_bytes());
    prefix.push(0);
    prefix
}

/// Returns the prefix of all buckets of an owner.
pub fn owner_prefix(owner: &CanonicalId) -> Vec<u8> {
    root_key(Table::OwnedBucket, &[owner.digits.as_bytes(), &[0]]).to_vec()
}

pub fn job_key(job: &str) -> Bytes {
    root_key(Table::Job, &[job.as_bytes()])
}

pub fn job_place_key(bucket: BucketId, job: &str) -> Bytes {
    root_key(Table::JobPlace, &[&bucket.to_be_bytes(), job.as_bytes()])
}

/// Key of one of the places that a job has in a bucket. Part 0 is the place of [`job_place_key`].
pub fn job_part_key(bucket: BucketId, job: &str, part: u8) -> Bytes {
    match part {
        0 => job_place_key(bucket, job),
        _ => root_key(Table::JobPlace, &[&bucket.to_be_bytes(), job.as_bytes(), &[0, part]]),
    }
}

/// Key of a worker's report. The name of a job never contains a NUL.
pub fn job_report_key(job: &str, worker: u64) -> Bytes {
    root_key(Table::JobReport, &[job.as_bytes(), &[0], &worker.to_be_bytes()])
}

pub fn ruled_bucket_key(bucket: BucketId) -> Bytes {
    root_key(Table::RuledBucket, &[&bucket.to_be_bytes()])
}

pub fn tiers_key() -> Bytes {
    root_key(Table::Tiers, &[])
}

pub fn replicators_key() -> Bytes {
    root_key(Table::Replicators, &[])
}

pub fn region_document_key(name: &str) -> Bytes {
    root_key(Table::RegionDocument, &[name.as_bytes()])
}
