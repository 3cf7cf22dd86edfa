//! Converts rows that the kept data cannot have, because they would be too large or need a crash at the right moment.

use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use cairn_catalog::keys::{
    KeyRange, Table, account_key, bucket_document_key, bucket_key, cluster_key, deleted_bucket_key, group_counts_key,
    map_key, node_key, part_key, run_key, run_page_key, share_key, version_key,
};
use cairn_catalog::rows::{
    AccountRow, BlobPlace, BodyFacts, BodyPlace, BucketDocumentRow, BucketRow, BucketState, Checksum, ClusterRow,
    DeletedBucketRow, Encryption, GarbageId, GroupCountsRow, Holder, MapKind, MapRow, NodeProfile, NodeRow, ObjectMeta,
    PartRow, Row, RunPageRow, RunRow, SecretChecksums, ShareRow, ShareState, UploadPlace, VersionRow,
};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials::Secret;
use cairn_encryption::{EncryptionId, Layers, PartSalt, SealingKey};
use cairn_metadata::{LogIdRecord, MembershipRecord, StoredMembershipRecord, VoterSet};
use cairn_placement::ClusterMap;
use cairn_runtime::kv::{self, Kv, KvWrite};
use cairn_runtime::production::{KvBudget, KvProfile, ProductionRuntime, RocksKv};
use cairn_types::record::Record;
use cairn_types::{
    BlobId, BlobSequence, BucketId, BucketName, GroupId, NodeId, ObjectKey, RegionNumber, RunId, SessionId, ShardId,
    UploadId, VersionOrder,
};
use zeroize::Zeroizing;

use super::ENGINE_BYTES;
use super::copy::{copy_tables, put, read, tables_of};
use super::keys::Keys;
use super::members::have_parted;
use super::object_rows::ObjectRows;
use super::root_rows::{OldCluster, OldClusterMap, OldGroup, RootRows};

const BUCKET: BucketId = BucketId(7);
const SHARD: ShardId = ShardId(1);

/// The new rows, with the folder that holds them.
struct NewRows {
    rows: RocksKv,
    cluster: OldCluster,
    _folder: tempfile::TempDir,
}

impl NewRows {
    fn get<R: Row>(&self, key: &[u8]) -> Option<R> {
        read(self.rows.snapshot().as_ref(), key).unwrap()
    }
}

fn key_source() -> ClusterKeySource {
    ClusterKeySource::Value(Secret("ab".repeat(32)))
}

fn node(id: u64, role: &str, name: &str) -> KvWrite {
    let (roles, address) = (vec![role.to_owned()], format!("127.0.0.1:{id}"));
    let profile = NodeProfile { name: name.to_owned(), address, roles, ..NodeProfile::default() };
    put(node_key(NodeId(id)), &NodeRow { profile, ..NodeRow::default() })
}

fn bucket(state: BucketState) -> KvWrite {
    put(bucket_key(BUCKET), &BucketRow { name: BucketName::parse("photos").unwrap(), state, ..BucketRow::default() })
}

fn object_key() -> ObjectKey {
    ObjectKey::parse(b"key".to_vec()).unwrap()
}

/// Converts the root shard and one data shard of a cluster that has the rows `more`.
fn convert(more: Vec<KvWrite>) -> Result<NewRows> {
    let (folder, budget) = (tempfile::tempdir()?, KvBudget::new(ENGINE_BYTES, ENGINE_BYTES));
    let open = |name| RocksKv::open(&folder.path().join(name), KvProfile::Metadata, &budget);
    let (old, rows, row) = (open("old")?, open("new")?, ClusterRow { next_node: NodeId(50), ..ClusterRow::default() });
    let runtime = ProductionRuntime::new(1)?;
    let context = runtime.context();
    let cluster = runtime.block_on(async {
        let root = put(account_key(&row.root_account), &AccountRow::default());
        let map = put(map_key(MapKind::Shards), &MapRow::default());
        old.write(vec![put(cluster_key(), &row), root, map, node(1, "metadata", "metadata 127.0.0.1:1")]).await?;
        old.write(more).await?;
        let cluster = kv::read(&old, OldCluster::read).await??;
        let keys = Arc::new(Keys::new(&key_source(), &cluster, old.snapshot(), context.entropy.clone())?);
        let root_rows = RootRows::new(cluster, Path::new("data"), NodeId(1), Arc::clone(&keys))?;
        copy_tables(&old, tables_of(ShardId::ROOT, KeyRange::none()), &rows, root_rows).await?;
        let object_rows = ObjectRows::new(SHARD, RegionNumber(1), keys);
        copy_tables(&old, tables_of(SHARD, KeyRange::all()), &rows, object_rows).await?;
        kv::read(&old, OldCluster::read).await?
    })?;
    Ok(NewRows { rows, cluster, _folder: folder })
}

#[test]
fn the_blobs_of_long_runs_are_counted_across_many_pages_and_garbage_is_not() {
    let blobs = |group, count| vec![BlobPlace { group: GroupId(group), ..BlobPlace::default() }; count];
    let mut rows = Vec::new();
    // These runs fill several pages of the copy.
    for number in 0..10_000 {
        let run = RunId(BlobId::new(SessionId(1), BlobSequence(number)));
        let holder = if number % 10 == 0 { Holder::Garbage(GarbageId::default()) } else { Holder::default() };
        let row = RunRow { holder, blobs: blobs(1, 64), pages: vec![1], ..RunRow::default() };
        rows.push(put(run_key(BUCKET, &object_key(), run), &row));
        let page = RunPageRow { blobs: blobs(100, 2), ..RunPageRow::default() };
        rows.push(put(run_page_key(BUCKET, &object_key(), run, 1), &page));
    }
    let new = convert(rows).unwrap();
    let counts = |group| new.get::<GroupCountsRow>(&group_counts_key(SHARD, GroupId(group))).unwrap().counts;
    assert_eq!(counts(1).iter().map(|count| count.blobs).collect::<Vec<_>>(), [9_000 * 64]);
    assert_eq!(counts(100).iter().map(|count| count.blobs).collect::<Vec<_>>(), [9_000 * 2]);
    let runs = [Table::Run.byte()];
    assert_eq!(new.rows.snapshot().scan(&runs[..]..&[Table::RunPage.byte()][..]).count(), 10_000);
}

#[test]
fn the_checksums_of_a_renamed_encrypted_version_and_of_its_parts_are_sealed() {
    let (id, upload, salt) = ([3; 16], UploadId([4; 16]), PartSalt::Part([5; 16]));
    let data_key = SealingKey::new(Zeroizing::new(vec![9; 32]), EncryptionId(id), Layers::One).unwrap();
    let wrapping = key_source().read(&cairn_runtime::production::system_entropy()).unwrap().wrapping("objects");
    let wrapped_data_key = wrapping.wrap(&[b"cairn data key", &[1], &id, &[]], [0; 12], data_key.secret());
    let encryption = Encryption { wrapped_data_key, encryption_id: id.to_vec().into(), ..Encryption::default() };
    let checksums = vec![Checksum { value: Bytes::from_static(b"sum!"), ..Checksum::default() }];
    let home = ObjectKey::parse(b"home".to_vec()).unwrap();
    let version = VersionRow {
        facts: BodyFacts { checksums: checksums.clone(), crc64_xz: Some(8), ..BodyFacts::default() },
        meta: ObjectMeta { encryption: Some(encryption), ..ObjectMeta::default() },
        body: BodyPlace::Upload(UploadPlace { upload, home: Some(home.clone()), ..UploadPlace::default() }),
        ..VersionRow::default()
    };
    let part = PartRow {
        checksums: checksums.clone(),
        crc64_xz: Some(8),
        encryption_salt: salt.to_bytes(),
        ..PartRow::default()
    };
    let keys = [version_key(BUCKET, &object_key(), VersionOrder::default()), part_key(BUCKET, &home, upload, 1)];

    let new = convert(vec![put(keys[0].clone(), &version), put(keys[1].clone(), &part)]).unwrap();
    let (facts, part) = (new.get::<VersionRow>(&keys[0]).unwrap().facts, new.get::<PartRow>(&keys[1]).unwrap());
    assert_eq!((facts.checksums[0].value.len(), facts.crc64_xz), (0, None));
    assert_eq!((part.checksums[0].value.len(), part.crc64_xz), (0, None));
    for (sealed, salt) in [(facts.sealed_checksums, PartSalt::Whole), (part.sealed_checksums, salt)] {
        let secret = SecretChecksums::decode(data_key.checksums(salt).open(&sealed).unwrap().to_vec()).unwrap();
        assert_eq!((&secret.checksums, secret.crc64_xz), (&checksums, Some(8)));
    }
}

#[test]
fn an_interrupted_deletion_of_a_bucket_is_finished_or_undone() {
    let sealed = || put(share_key(SHARD, BUCKET), &ShareRow { state: ShareState::Sealed, ..ShareRow::default() });
    let state = |new: &NewRows| new.get::<ShareRow>(&share_key(SHARD, BUCKET)).unwrap().state;

    let deleting = convert(vec![bucket(BucketState::Deleting), sealed()]).unwrap();
    assert_eq!(deleting.get(&deleted_bucket_key(BUCKET)), Some(DeletedBucketRow { deleted: None }));
    assert_eq!(state(&deleting), ShareState::Sealed);

    let reopened = convert(vec![bucket(BucketState::Active), sealed()]).unwrap();
    assert_eq!(reopened.get::<DeletedBucketRow>(&deleted_bucket_key(BUCKET)), None);
    assert_eq!(state(&reopened), ShareState::Open);
}

#[test]
fn the_state_of_a_group_is_dropped() {
    let groups = vec![OldGroup { id: GroupId(1), disks: vec![4, 5], state: 2, ..OldGroup::default() }];
    let document = OldClusterMap { groups, ..OldClusterMap::default() }.encode();
    assert!(ClusterMap::decode(document.clone()).is_err());
    let new = convert(vec![put(map_key(MapKind::Groups), &MapRow { document, ..MapRow::default() })]).unwrap();
    let map = ClusterMap::decode(new.get::<MapRow>(&map_key(MapKind::Groups)).unwrap().document).unwrap();
    assert_eq!((map.groups[0].disks.len(), map.groups[0].filling.len()), (2, 0));
}

#[test]
fn a_policy_that_would_close_its_bucket_stops_the_conversion() {
    let row = BucketDocumentRow { document: Bytes::from_static(b"{}"), ..BucketDocumentRow::default() };
    let failed = convert(vec![bucket(BucketState::Active), put(bucket_document_key(BUCKET, "policy"), &row)]);
    let message = format!("{:#}", failed.err().unwrap());
    assert!(message.contains("?policy of bucket photos") && message.contains("with the old release"), "{message}");
}

#[test]
fn every_process_gets_a_name_of_its_own_that_a_certificate_can_carry() {
    let names = ["storage 10.0.0.1:7000", "storage-1", "twice", "twice", "ca", "metadata-1"];
    let mut rows: Vec<_> = (2..).zip(names).map(|(id, name)| node(id, "storage", name)).collect();
    rows.push(node(9, "gateway", "twice"));
    let new = convert(rows).unwrap();
    let named: Vec<String> = new.cluster.name_nodes(NodeId(1)).into_iter().map(|node| node.name).collect();
    let storage = ["storage-2", "storage-1", "twice", "storage-3", "storage-4", "storage-5"];
    assert_eq!(named, [&["metadata-1"][..], &storage, &["gateway-1"]].concat());
    let stored = |id| new.get::<NodeRow>(&node_key(NodeId(id))).unwrap().profile.name;
    assert_eq!([stored(2), stored(9), stored(50)], ["storage-2", "gateway-1", "metadata-1"]);
}

#[test]
fn a_member_that_is_only_behind_is_told_from_one_with_another_history() {
    let at = |(term, index_plus_1)| LogIdRecord { term, index_plus_1 };
    let voters = |since, nodes: &[u64]| {
        let voters = vec![VoterSet { nodes: nodes.iter().copied().map(NodeId).collect() }];
        let membership = MembershipRecord { voters, ..MembershipRecord::default() };
        StoredMembershipRecord { log_id: Some(at(since)), membership, ..StoredMembershipRecord::default() }
    };
    let parted = |own, newest, later| have_parted((NodeId(1), at((2, 50)), own), (NodeId(newest), later));
    let (founded, replaced) = (voters((0, 1), &[1, 2, 3]), voters((5, 60), &[2, 3, 4]));
    assert!(!parted(&founded, 2, &founded));
    assert!(!parted(&founded, 2, &replaced) && !parted(&founded, 4, &replaced));

    // Member 1 was recovered alone, and may have got new members since. The others ran on to higher terms.
    let (alone, regrown) = (voters((2, 40), &[1]), voters((2, 45), &[1, 5, 6]));
    for own in [&alone, &regrown] {
        assert!(parted(own, 2, &founded) && parted(own, 2, &replaced) && parted(own, 4, &replaced));
    }
    // Member 1 was given up, and the survivor was behind it.
    let survivor = voters((3, 48), &[2]);
    assert!(parted(&founded, 2, &survivor));
}
