//! Compares the bytes of every kind of row with the file `tests/golden/rows`.
//!
//! Rows that were ever stored must stay readable, so existing lines of that file never change. To cover a new kind of
//! row or a new field, add an example and run with `CAIRN_REWRITE_GOLDEN=1`. The diff must only add lines.
#![allow(clippy::disallowed_methods, reason = "reads files of the repository; nothing is simulated here")]
#![allow(clippy::wildcard_imports, reason = "every kind of row and key is named here")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use bytes::Bytes;
use cairn_catalog::command::BucketScope;
use cairn_catalog::keys::*;
use cairn_catalog::reply::*;
use cairn_catalog::rows::*;
use cairn_types::NodeState;
use cairn_types::record::Record;
use cairn_types::s3::{
    ChecksumAlgorithm, ChecksumType, ETag, ETagKind, ObjectOwnership, Retention, RetentionMode, StandardHeaders,
    StorageClass,
};
use cairn_types::*;

use crate::support;

struct Golden(Vec<(&'static str, Bytes, Bytes)>);

impl Golden {
    /// Adds a row, after checking that it survives an encoding round trip.
    fn row<R: Row + PartialEq + std::fmt::Debug>(&mut self, name: &'static str, key: Bytes, row: R) {
        let value = row.to_value();
        assert_eq!(R::from_value(value.clone()), Ok(row), "{name} survives its encoding");
        self.0.push((name, key, value));
    }
}

fn canonical(text: &str) -> CanonicalId {
    CanonicalId { digits: text.repeat(64) }
}

fn bytes(text: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(text.as_bytes()))
}

fn order(time: u64) -> VersionOrder {
    VersionOrder { time, region: RegionNumber(2), index: 7 }
}

fn blob(sequence: u64) -> BlobId {
    BlobId::new(SessionId(0x1234), BlobSequence(sequence))
}

fn geometry() -> Geometry {
    Geometry::new(4, 2).expect("a geometry")
}

fn missing() -> FragmentSet {
    geometry().indexes().filter(|index| index.get() % 2 == 1).collect()
}

fn meta() -> ObjectMeta {
    ObjectMeta {
        owner: canonical("a"),
        uploader: Some(canonical("b")),
        class: StorageClass::Glacier,
        headers: StandardHeaders {
            content_type: bytes("text/plain"),
            content_encoding: bytes("gzip"),
            content_disposition: bytes("inline"),
            content_language: bytes("de"),
            cache_control: bytes("no-cache"),
            expires: bytes("never"),
            website_redirect: bytes("/x"),
            ..StandardHeaders::default()
        },
        user: vec![("color".into(), Bytes::from_static(b"bl\xc3\xa4u"))],
        encryption: Some(Encryption {
            mode: EncryptionMode::Kms,
            key_id: "key".into(),
            key_version: 3,
            wrapped_data_key: Bytes::from_static(b"wrapped"),
            encryption_id: Bytes::from_static(b"id"),
            customer_verifier: Bytes::from_static(b"verifier"),
            bucket_key: true,
            ..Encryption::default()
        }),
        lock: Some(ObjectLock {
            retention: Some(Retention { mode: RetentionMode::Compliance, until: UnixMillis(99) }),
            legal_hold: true,
            ..ObjectLock::default()
        }),
        tags: vec![("k".into(), "v".into())],
        acl: bytes("acl"),
        restore: Some(RestoreState { ongoing: true, expires: UnixMillis(100), ..RestoreState::default() }),
        ..ObjectMeta::default()
    }
}

fn facts() -> BodyFacts {
    let checksum = Checksum {
        algorithm: ChecksumAlgorithm::Sha256,
        kind: ChecksumType::Composite,
        value: Bytes::from_static(&[7; 32]),
        origin: ChecksumOrigin::Computed,
        ..Checksum::default()
    };
    BodyFacts {
        size: 1 << 40,
        etag: ETag { kind: ETagKind::Composite, text: "0123-2".into() },
        checksums: vec![checksum],
        crc64_xz: Some(0xfedc_ba98_7654_3210),
        sealed_checksums: Bytes::from_static(b"sealed"),
        ..BodyFacts::default()
    }
}

fn place(sequence: u64) -> BlobPlace {
    BlobPlace {
        blob: blob(sequence),
        group: GroupId(5),
        group_epoch: Epoch(6),
        geometry: geometry(),
        length: 16 << 20,
        missing: missing(),
        digest: Digest128(0x0123_4567_89ab_cdef),
        ..BlobPlace::default()
    }
}

fn objects(golden: &mut Golden, bucket: BucketId, key: &ObjectKey, upload: UploadId) {
    let mut parts = PartIndex::default();
    [(1, 5 << 20), (2, 5 << 20), (9, 3)].into_iter().for_each(|(number, length)| parts.push(number, length));
    let version = VersionRow {
        order: order(1_000),
        null: true,
        kind: VersionKind::Object,
        facts: facts(),
        meta: meta(),
        body: BodyPlace::Upload(UploadPlace { upload, parts, ..UploadPlace::default() }),
        upload: Some(upload),
        appends: 2,
        config_version: ConfigVersion(4),
        ..VersionRow::default()
    };
    let head = HeadRow {
        latest: order(1_000),
        null: Some(order(900)),
        versions: 3,
        summary: HeadSummary::of(&version),
        ..HeadRow::default()
    };
    golden.row("head", head_key(bucket, key), head.clone());
    golden.row("marked head", marked_head_key(bucket, key), head);
    let id = order(5).to_reserved_id();
    let reserved = VersionRow { order: order(1_000), reserved_id: Some(id), ..VersionRow::default() };
    golden.row("version with a reserved id", version_key(bucket, key, order(1_000)), reserved);
    let row = ReservedIdRow { order: order(1_000), ..ReservedIdRow::default() };
    golden.row("reserved id", reserved_id_key(bucket, key, id), row);
    golden.row("version of parts", version_key(bucket, key, order(1_000)), version.clone());
    let runs = vec![RunPlace { run: RunId(blob(1)), length: 9 }];
    let body = BodyPlace::Runs(RunPlaces { runs, ..RunPlaces::default() });
    golden.row("version of a run", version_key(bucket, key, order(999)), VersionRow { body, ..version.clone() });
    let home = Some(ObjectKey::parse("before").expect("a key"));
    let runs = vec![RunPlace { run: RunId(blob(1)), length: 9 }];
    let body = BodyPlace::Runs(RunPlaces { runs, home: home.clone(), ..RunPlaces::default() });
    golden.row(
        "renamed version of a run",
        version_key(bucket, key, order(996)),
        VersionRow { body, ..version.clone() },
    );
    let mut parts = PartIndex::default();
    [(1, 7), (10_001, 3), (20_000, 4)].into_iter().for_each(|(number, length)| parts.push(number, length));
    let body = BodyPlace::Upload(UploadPlace { upload, parts, home, ..UploadPlace::default() });
    golden.row(
        "renamed version of appends",
        version_key(bucket, key, order(995)),
        VersionRow { body, ..version.clone() },
    );
    let body = BodyPlace::Inline(InlinePlace { length: 9 });
    golden.row("inline version", version_key(bucket, key, order(998)), VersionRow { body, ..version });
    let marker = VersionRow { kind: VersionKind::DeleteMarker, order: order(997), ..VersionRow::default() };
    golden.row("delete marker", version_key(bucket, key, order(997)), marker);
    let meta_of_link = ObjectMeta { symlink_target: Some(key.clone()), ..ObjectMeta::default() };
    let link = VersionRow { kind: VersionKind::Symlink, meta: meta_of_link, ..VersionRow::default() };
    golden.row("symlink", version_key(bucket, key, order(994)), link);
    let listed =
        StaticManifest { size: 9, own_etag: ETag::new("own"), segments: 3, depth: 2, ..StaticManifest::default() };
    let name = BucketName::parse("segments").expect("a name");
    let written_in = BucketName::parse("home").ok();
    let listed = StaticManifest { written_in: written_in.clone(), ..listed };
    let prefix = SegmentPrefix { bucket: name, prefix: key.clone(), size: 9, written_in, ..SegmentPrefix::default() };
    for (name, large) in
        [("static manifest", LargeBody::Static(listed)), ("dynamic manifest", LargeBody::Dynamic(prefix))]
    {
        let meta = ObjectMeta { large: Some(Box::new(large)), ..ObjectMeta::default() };
        let manifest = VersionRow { kind: VersionKind::Manifest, meta, ..VersionRow::default() };
        golden.row(name, version_key(bucket, key, order(992)), manifest);
    }
    let appendable = VersionRow { kind: VersionKind::Appendable, reserved_id: Some(id), ..VersionRow::default() };
    golden.row("appendable version", version_key(bucket, key, order(993)), appendable);
    let run = |holder| RunRow {
        holder,
        length: 32 << 20,
        blobs: vec![place(1), place(2)],
        pages: vec![16 << 20],
        degraded: 2,
        ..RunRow::default()
    };
    let garbage = GarbageId { index: LogIndex(8), ordinal: 1 };
    golden.row("run of a version", run_key(bucket, key, RunId(blob(1))), run(Holder::Version(order(1_000))));
    golden.row(
        "run of a part",
        run_key(bucket, key, RunId(blob(1))),
        run(Holder::Part(PartHolder { upload, number: 9 })),
    );
    golden.row("run of garbage", run_key(bucket, key, RunId(blob(1))), run(Holder::Garbage(garbage)));
    let page = RunPageRow { blobs: vec![place(65)], ..RunPageRow::default() };
    golden.row("run page", run_page_key(bucket, key, RunId(blob(1)), 1), page);
    let row = UploadRow {
        initiated: UnixMillis(5),
        created: LogIndex(6),
        initiator: canonical("c"),
        meta: meta(),
        checksum: Some(ChecksumForm { algorithm: ChecksumAlgorithm::Crc32c, kind: ChecksumType::FullObject }),
        state: UploadState::Completing,
        parts: 2,
        part_bytes: 10,
        config_version: ConfigVersion(4),
        reserved_id: order(5).to_reserved_id(),
        ..UploadRow::default()
    };
    golden.row("upload", upload_key(bucket, key, upload), row);
    let part = |body| PartRow {
        attempt: AttemptId { session: SessionId(7), number: RequestNumber(8) },
        size: 10,
        etag: facts().etag,
        modified: UnixMillis(9),
        checksums: facts().checksums,
        crc64_xz: Some(1),
        body,
        length: 26,
        encryption_salt: Bytes::from_static(b"salt"),
        sealed_checksums: Bytes::from_static(b"sealed"),
        ..PartRow::default()
    };
    golden.row("part of a run", part_key(bucket, key, upload, 9), part(PartBody::Run(RunId(blob(3)))));
    let key_before = ObjectKey::parse("before").expect("a key");
    let elsewhere = RunElsewhere { run: RunId(blob(3)), key: key_before, ..RunElsewhere::default() };
    let body = PartBody::RunElsewhere(elsewhere);
    golden.row("part of a run elsewhere", part_key(bucket, key, upload, 10_001), part(body));
    golden.row("inline part", part_key(bucket, key, upload, 9), part(PartBody::Inline(InlinePlace { length: 26 })));
    golden.0.push(("inline body", inline_key(bucket, key, order(998)), Bytes::from_static(b"body")));
    golden.0.push(("inline part body", part_inline_key(bucket, key, upload, 9), Bytes::from_static(b"body")));
}

fn shards(golden: &mut Golden, bucket: BucketId, key: &ObjectKey, upload: UploadId) {
    let shard = ShardId(3);
    let label = Label { bucket, key: key.clone(), run: RunId(blob(1)) };
    golden.row("forgotten buckets", forgotten_key(shard), ForgottenBucketsRow { deleted: LogIndex(9) });
    let range = Some(RangeRow { start: Bytes::new(), end: Some(Bytes::from_static(b"8 bytes!key")) });
    let row = ShardRow { range, region: RegionNumber(2), recovery_mark: 3, ..ShardRow::default() };
    golden.row("shard", shard_key(shard), row);
    golden.row("horizon", horizon_key(shard), HorizonRow { horizon: SessionId(77) });
    let session = SessionRow {
        request_floor: RequestNumber(3),
        blob_floor: BlobSequence(9),
        blob_exceptions: [2, 5].into_iter().collect(),
        replies: [3, 4, 300].into_iter().collect(),
        ..SessionRow::default()
    };
    golden.row("session", session_key(shard, SessionId(7)), session);
    let published = Published { order: order(1), null: true, ..Published::default() };
    golden.row("reply", reply_key(shard, SessionId(7), RequestNumber(8)), Reply::Published(published));
    let refused = Reply::Refused(Refusal::BucketSealed(SealedBy {
        scope: BucketScope { bucket, config_version: ConfigVersion(4) },
    }));
    golden.row("refusal", reply_key(shard, SessionId(7), RequestNumber(9)), refused);
    let id = GarbageId { index: LogIndex(8), ordinal: 1 };
    golden.row("garbage run", garbage_key(shard, id), GarbageRow::Run(label));
    let parts = UploadGarbage {
        bucket,
        key: key.clone(),
        upload,
        named: [1, 9].into_iter().collect(),
        done: 4,
        ..UploadGarbage::default()
    };
    golden.row("garbage parts", garbage_key(shard, id), GarbageRow::Upload(parts));
    let uploads =
        BucketGarbage { bucket, before: LogIndex(5), done: Bytes::from_static(b"key"), ..BucketGarbage::default() };
    golden.row("garbage uploads", garbage_key(shard, id), GarbageRow::Bucket(uploads));
    let degraded = DegradedBlob {
        blob: blob(1),
        ordinal: 2,
        group: GroupId(5),
        group_epoch: Epoch(6),
        geometry: geometry(),
        missing: missing(),
        ..DegradedBlob::default()
    };
    let row = DegradedRow { blobs: vec![degraded], ..DegradedRow::default() };
    golden.row("degraded", degraded_key(shard, bucket, key, RunId(blob(1))), row);
    let count = |missing, blobs| GroupCount { group: GroupId(300), missing, blobs };
    let counts = vec![count(FragmentSet::EMPTY, 1_000), count(missing(), 1)];
    golden.row(
        "group counts",
        group_counts_key(shard, GroupId(300)),
        GroupCountsRow { counts, ..GroupCountsRow::default() },
    );
    let usage = Usage {
        objects: 1,
        versions: 2,
        markers: 3,
        bytes: BTreeMap::from([(StorageClass::Standard, 4), (StorageClass::Snow, 5)]),
        uploads: 6,
        part_bytes: 7,
        ..Usage::default()
    };
    let share = ShareRow {
        config_version: ConfigVersion(4),
        state: ShareState::Sealed,
        usage,
        uploads_cut: LogIndex(8),
        feed: Some(feed_state()),
        ..ShareRow::default()
    };
    golden.row("share", share_key(shard, bucket), share);
    let share = ShareRow { class_counts: [(StorageClass::Glacier, 2)].into(), ..ShareRow::default() };
    golden.row("share with counts by class", share_key(shard, bucket), share);
    let start =
        GenerationRow { generation: Generation(4), start: Bytes::from_static(b"start"), ..GenerationRow::default() };
    golden.row("generation", generation_key(shard, NodeId(2)), start);
    golden.row("digest", digest_key(shard), DigestRow { index: LogIndex(8), digest: Digest128(9) });
}

fn cluster_with_keys() -> ClusterRow {
    let earlier = EarlierKey {
        id: "a".into(),
        wrapped: "b".into(),
        retired: UnixMillis(1),
        has_ended_sessions: true,
        ..EarlierKey::default()
    };
    let holder = KeyHolder {
        session: SessionId(2),
        node: NodeId(3),
        stores_present: true,
        stores_next: true,
        lacks_key: true,
        encrypts_with: "c".into(),
        ..KeyHolder::default()
    };
    let keys = ClusterKeys {
        version: 4,
        earlier: vec![earlier],
        next: Some(NextKey { id: "d".into(), wrapped_present: "e".into(), ..NextKey::default() }),
        is_switching: true,
        holders: vec![holder],
        ..ClusterKeys::default()
    };
    ClusterRow { cluster_key_id: "c".into(), keys: Some(keys), ..ClusterRow::default() }
}

fn root(golden: &mut Golden, bucket: BucketId) {
    let cluster = ClusterRow {
        cluster: ClusterId([1; 16]),
        region: RegionNumber(2),
        region_name: "us-east-1".into(),
        created: UnixMillis(3),
        root_account: canonical("a"),
        next_node: NodeId(4),
        next_disk: DiskId(5),
        cluster_key_id: Bytes::from_static(b"key"),
        revoked: [("a1".to_owned(), UnixMillis(6))].into(),
        ..ClusterRow::default()
    };
    golden.row("cluster", cluster_key(), cluster);
    golden.row("cluster during a rotation of its key", cluster_key(), cluster_with_keys());
    let contest = Contest {
        kind: PartnerKind::Region,
        name: "west".into(),
        since: UnixMillis(7),
        evidence: "e".into(),
        ..Contest::default()
    };
    let contested = ClusterRow { contests: vec![contest], ..ClusterRow::default() };
    golden.row("cluster with a contested link", cluster_key(), contested);
    let profile = NodeProfile {
        name: "n".into(),
        address: "127.0.0.1:1".into(),
        roles: vec!["metadata".into(), "storage".into()],
        zone: "z".into(),
        release: ReleaseInfo::new("0.1.0", FormatNumber(1)),
        ..NodeProfile::default()
    };
    let node = NodeRow {
        claim: Bytes::from_static(b"claim"),
        profile,
        state: NodeState::Draining,
        generation: Generation(4),
        registered: UnixMillis(5),
        held_until: UnixMillis(6),
        ..NodeRow::default()
    };
    golden.row("node", node_key(NodeId(2)), node);
    let disk = DiskRow {
        claim: Bytes::from_static(b"claim"),
        node: NodeId(2),
        capacity: 1 << 40,
        state: DiskState::Fenced,
        reason: "sync".into(),
        registered: UnixMillis(5),
        device: "sda".into(),
        directory: "/mnt/disk1".into(),
        missing_since: UnixMillis(6),
        ..DiskRow::default()
    };
    golden.row("disk", disk_key(DiskId(3)), disk);
    let map = MapRow { epoch: Epoch(4), document: Bytes::from_static(b"map"), ..MapRow::default() };
    golden.row("group map", map_key(MapKind::Groups), map.clone());
    golden.row("shard map", map_key(MapKind::Shards), map);
    let name = BucketName::parse("my-bucket").expect("a bucket name");
    golden.row("bucket name", bucket_name_key("space", &name), BucketNameRow { bucket });
    golden.row("bucket of an owner", owned_bucket_key(&canonical("a"), "space", &name), BucketNameRow { bucket });
    let settings = BucketSettings {
        versioning: VersioningMode::Suspended,
        object_lock: true,
        ownership: ObjectOwnership::BucketOwnerEnforced,
        acl: bytes("acl"),
        default_class: StorageClass::StandardIa,
        quota_bytes: Some(0),
        ..BucketSettings::default()
    };
    let row = BucketRow {
        name,
        namespace: "space".into(),
        owner: canonical("a"),
        region: "us-east-1".into(),
        created: UnixMillis(3),
        state: BucketState::Deleting,
        config_version: ConfigVersion(4),
        settings,
        ..BucketRow::default()
    };
    golden.row("bucket", bucket_key(bucket), row);
    let document = BucketDocumentRow {
        document: Bytes::from_static(b"doc"),
        version: ConfigVersion(4),
        ..BucketDocumentRow::default()
    };
    golden.row("bucket document", bucket_document_key(bucket, "policy"), document);
    golden.row("deleted bucket", deleted_bucket_key(bucket), DeletedBucketRow { deleted: Some(LogIndex(9)) });
    let lease = LeaseRow {
        node: NodeId(2),
        purpose: "gateway".into(),
        opened: UnixMillis(3),
        renewed: UnixMillis(4),
        oldest_reads: BTreeMap::from([(ShardId(1), LogIndex(5))]),
        release: ReleaseInfo::new("0.1.0", FormatNumber(1)),
        ..LeaseRow::default()
    };
    golden.row("lease", lease_key(SessionId(7)), lease);
    identities(golden);
}

fn identities(golden: &mut Golden) {
    let account = AccountRow {
        account: AccountId { number: 123_456_789_012 },
        name: "me".into(),
        email: "me@example.com".into(),
        namespace: "space".into(),
        created: UnixMillis(3),
        administrator: true,
        version: 4,
        ..AccountRow::default()
    };
    golden.row("account", account_key(&canonical("a")), account.clone());
    let disabled = AccountRow { state: AccountState::Disabled, ..account };
    golden.row("disabled account", account_key(&canonical("a")), disabled);
    let alias = || AccountAliasRow { account: canonical("a") };
    golden.row("account by name", account_alias_key(AliasKind::Name, "me"), alias());
    golden.row("account by e-mail", account_alias_key(AliasKind::Email, "me@example.com"), alias());
    golden.row("account by number", account_alias_key(AliasKind::Number, "123456789012"), alias());
    golden.row("account by namespace", account_alias_key(AliasKind::Namespace, "space"), alias());
    let user = HolderRow {
        id: "AIDA".into(),
        path: "/".into(),
        policies: vec!["p".into()],
        created: UnixMillis(3),
        tags: vec![("k".into(), "v".into())],
        version: 4,
        ..HolderRow::default()
    };
    golden.row("user", user_key(&canonical("a"), "joe"), user);
    let key = AccessKeyRow {
        account: canonical("a"),
        user: "joe".into(),
        wrapped_secret: Bytes::from_static(b"wrapped"),
        state: AccessKeyState::Inactive,
        created: UnixMillis(3),
        last_used: Some(UnixMillis(4)),
        expires: Some(UnixMillis(5)),
        session: bytes("session"),
        ..AccessKeyRow::default()
    };
    golden.row("access key", access_key_key("AKIA"), key.clone());
    golden.row("changed access key", access_key_key("AKIA"), AccessKeyRow { version: 2, ..key });
    golden.row("access key of a user", user_key_key(&canonical("a"), "joe", "AKIA"), ());
    let document = IdentityDocumentRow {
        document: Bytes::from_static(b"doc"),
        version: 4,
        created: UnixMillis(3),
        ..IdentityDocumentRow::default()
    };
    golden.row("identity document", identity_document_key(&canonical("a"), "role", "r"), document);
    let version = KmsKeyVersion {
        number: 2,
        wrapped: Bytes::from_static(b"wrapped"),
        created: UnixMillis(3),
        ..KmsKeyVersion::default()
    };
    let state = KmsKeyState::Disabled;
    let key = KmsKey {
        state,
        versions: vec![version],
        description: "tax".into(),
        shared_with: vec![AccountId { number: 5 }],
        delete_at: Some(UnixMillis(6)),
        ..KmsKey::default()
    };
    let document = IdentityDocumentRow { document: key.encode(), version: 1, ..IdentityDocumentRow::default() };
    golden.row("encryption key", identity_document_key(&canonical("a"), KMS_KEY_KIND, "k"), document);
    let imported = KmsKeyVersion { number: 1, imported_id: Bytes::from_static(b"material"), ..Default::default() };
    let rotating = KmsKey { versions: vec![imported], rotate_days: 90, ..key.clone() };
    let document = IdentityDocumentRow { document: rotating.encode(), ..Default::default() };
    golden.row("imported and rotating key", identity_document_key(&canonical("a"), KMS_KEY_KIND, "i"), document);
    let transit = Some(TransitKey { service: "vault".into(), name: "t".into(), ..TransitKey::default() });
    let document = IdentityDocumentRow { document: KmsKey { transit, ..key }.encode(), ..Default::default() };
    golden.row("transit key", identity_document_key(&canonical("a"), KMS_KEY_KIND, "t"), document);
    let service = TransitService {
        url: "https://v".into(),
        mount: "transit".into(),
        namespace: "n".into(),
        authority: "pem".into(),
        cache_seconds: 300,
        login: TransitLogin::Kubernetes,
        login_mount: "k".into(),
        role: "r".into(),
        wrapped_secret: Bytes::from_static(b"wrapped"),
        token_file: "/t".into(),
        ..TransitService::default()
    };
    let document = IdentityDocumentRow { document: service.encode(), ..Default::default() };
    golden.row("key service", identity_document_key(&canonical("a"), KMS_SERVICE_KIND, "vault"), document);
}

fn arrivals(golden: &mut Golden, bucket: BucketId, key: &ObjectKey, upload: UploadId) {
    let source = BucketAddress { cluster: ClusterId([7; 16]), namespace: "space".into(), name: "photos".into() };
    let (owner, uploader) = (canonical("c"), Some(canonical("d")));
    let replica = Replica {
        source: source.clone(),
        arrived: UnixMillis(1_001),
        owner: Some(OriginalOwner { owner, uploader, acl: bytes("acl"), ..OriginalOwner::default() }),
        class: Some(StorageClass::Standard),
        key_id: Some("key".into()),
        ..Replica::default()
    };
    let [tags, acl, retention, legal_hold] = [1, 2, 3, 4].map(order);
    let stamps = Stamps { tags, acl, retention, legal_hold, ..Stamps::default() };
    let version = VersionRow {
        body: BodyPlace::Upload(UploadPlace { upload, pieces: true, ..UploadPlace::default() }),
        replica: Some(Box::new(replica)),
        stamps: Some(Box::new(stamps.clone())),
        unversioned: true,
        ..VersionRow::default()
    };
    golden.row("replica", version_key(bucket, key, order(1_000)), version);
    let removal = RemovalRow {
        removed: UnixMillis(5),
        source: Some(source.clone()),
        sent_by: Some(source.clone()),
        null: true,
        reserved_id: Some(order(5).to_reserved_id()),
        marker: true,
        tags: meta().tags,
        lock: meta().lock,
        stamps: Some(stamps),
        unneeded_since: Some(UnixMillis(6)),
        ..RemovalRow::default()
    };
    golden.row("removal", removal_key(bucket, key, order(1_000)), removal);
    let epoch = SenderEpochRow { epoch: 9, ..SenderEpochRow::default() };
    golden.row("sender epoch", sender_epoch_key(ShardId(1), source.cluster), epoch);
    let arriving = ArrivingUploadRow { upload, source, begun: UnixMillis(5), parts: 2, ..ArrivingUploadRow::default() };
    golden.row("arriving upload", arriving_upload_key(bucket, key, order(1_000)), arriving);
    let garbage = GarbageRow::Bucket(BucketGarbage { bucket, arriving: true, ..BucketGarbage::default() });
    golden.row("garbage of arriving uploads", garbage_key(ShardId(1), GarbageId::default()), garbage);
}

fn position(sequence: u64) -> FeedPosition {
    FeedPosition { sequence, time: UnixMillis(1_000 + sequence) }
}

fn feed_state() -> FeedState {
    FeedState {
        readers: vec![ReaderId(1), ReaderId(2)],
        head: position(9),
        trimmed: position(3),
        totals: FeedTotals { changes: vec![0, 9], bytes: vec![0, 4] },
        written_bytes: 5,
        trimmed_bytes: 6,
        gaps: 7,
        set_aside: 8,
        arrival_readers: 1,
        ..FeedState::default()
    }
}

fn other_bucket() -> BucketAddress {
    BucketAddress { cluster: ClusterId([2; 16]), namespace: "space".into(), name: "name".into() }
}

fn feeds(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let requester = Requester {
        operation: "PutObject".into(),
        principal: "me".into(),
        address: "::1".into(),
        request_id: "ID".into(),
        ..Requester::default()
    };
    let row = FeedRow {
        key: key.clone(),
        order: order(1),
        null: true,
        event: FeedEvent::Removed,
        reserved_id: Some(order(2)),
        marker: true,
        time: UnixMillis(3),
        origin: Some(other_bucket()),
        size: 4,
        etag: support::etag("e"),
        config_version: ConfigVersion(5),
        totals: feed_state().totals,
        written_before: 6,
        requester: Some(Box::new(requester)),
        ..FeedRow::default()
    };
    golden.row("feed", feed_key(ShardId(3), bucket, 8), row);
    events_aside(golden, bucket, key);
    let feed = Some(FeedMark { written_under: ConfigVersion(5), sequence: 8, restored: false });
    golden.row("version in a feed", version_key(bucket, key, order(1)), VersionRow { feed, ..VersionRow::default() });
    golden.row("news", news_key(ShardId(3), bucket), ());
    let members = vec![ReplicatorEntry { id: 2, seen: UnixMillis(3) }];
    golden.row("replicators", replicators_key(), ReplicatorRoster { epoch: 1, members, ..Default::default() });
    let row = RegionDocumentRow { document: "text".into(), version: 1, modified: UnixMillis(2), ..Default::default() };
    golden.row("region document", region_document_key("region/west"), row);
    let tier = TierRow {
        name: "cold".into(),
        state: TierState::Recalling,
        endpoint: "https://s3.example.com".into(),
        bucket: "data".into(),
        region: "west".into(),
        access_key: "key".into(),
        wrapped_secret: "secret".into(),
        authority: "pem".into(),
        virtual_hosted: true,
        remote_class: "STANDARD_IA".into(),
        archive: true,
        keep_deleted_millis: 1,
        bandwidth: 2,
        ..TierRow::default()
    };
    golden.row("tiers", tiers_key(), TierList { version: 3, tiers: vec![tier], ..TierList::default() });
}

fn events_aside(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let details = RequestDetails {
        user: "me".into(),
        user_agent: "curl".into(),
        endpoint: "http://s3".into(),
        has_no_region: true,
        ..RequestDetails::default()
    };
    let change = FeedRow {
        key: key.clone(),
        requester: Some(Box::new(Requester { details: Some(Box::new(details)), ..Requester::default() })),
        meta: Some(Box::new(ObjectMeta { user: vec![("a".into(), "b".into())], ..ObjectMeta::default() })),
        restored_until: Some(UnixMillis(2)),
        ..FeedRow::default()
    };
    let position = FeedPosition { sequence: 8, time: UnixMillis(3) };
    let row = EventAsideRow { position, change, reason: "400".into(), ..EventAsideRow::default() };
    golden.row("event aside", event_aside_key(ShardId(3), bucket, ReaderId(7), 8), row);
    let entry = EventAside {
        position,
        key: 4,
        config_version: ConfigVersion(5),
        state: AsideState::Refused,
        refusals: 3,
        next_try: UnixMillis(6),
        ..EventAside::default()
    };
    let reader = ReaderRow { events_aside: vec![entry], ..ReaderRow::default() };
    golden.row("reader with an event aside", reader_key(ShardId(3), bucket, ReaderId(7)), reader);
}

fn iam(golden: &mut Golden) {
    let role = RoleSettings {
        trust: "trust".into(),
        description: "d".into(),
        session_seconds_max: 3_600,
        revocations: 2,
        ..RoleSettings::default()
    };
    let holder = HolderRow {
        inline: [("own".into(), "{}".into())].into(),
        groups: vec!["AGPA".into()],
        boundary: "limit".into(),
        is_disabled: true,
        role,
        ..HolderRow::default()
    };
    golden.row("holder of format 2", user_key(&canonical("a"), "joe"), holder);
    let role = RoleSettings { mark: Some(AdminMark::Admin), ..RoleSettings::default() };
    golden.row("holder with a mark", user_key(&canonical("a"), "ops"), HolderRow { role, ..HolderRow::default() });
    let service = ServiceAccount {
        policy: "{}".into(),
        expires: Some(UnixMillis(5)),
        name: "n".into(),
        description: "d".into(),
        ..ServiceAccount::default()
    };
    golden.row(
        "service account",
        access_key_key("S"),
        AccessKeyRow { service: Some(service), ..AccessKeyRow::default() },
    );
    let named = AccessKeyRow {
        name: "n".into(),
        valid_until: Some(UnixMillis(5)),
        last_service: "s3".into(),
        has_use_history: true,
        ..AccessKeyRow::default()
    };
    golden.row("access key of format 3", access_key_key("N"), named);
    let public = AccessKeyRow { public_key: bytes("der"), ..AccessKeyRow::default() };
    golden.row("public key", access_key_key("P"), public);
}

fn metering(golden: &mut Golden) {
    let (account_id, hour) = (AccountId { number: 7 }, Hour { since_1970: 490_000 });
    let limit = RateLimit { requests_per_second: 1, bytes_per_second: 2, ..Default::default() };
    let limits = RateLimits { version: LogIndex(3), accounts: [(account_id, limit)].into(), ..Default::default() };
    golden.row("rate limits", rate_limits_key(), limits);
    let period = UsagePeriod { hour, began: LogIndex(4) };
    let pending = vec![PendingPeriod { period, sealed: true, lines: 1, ..Default::default() }];
    golden.row("usage periods", usage_periods_key(), UsagePeriods { pending, ..Default::default() });
    let line = UsageLine {
        period,
        subject: UsageSubject { account: CanonicalId { digits: "ab".into() }, bucket: "team:photos".into() },
        account_id,
        account_name: "team".into(),
        counts: vec![(UsageCount::Reads, 5), (UsageCount::SentBytes, 6)],
        storage: Some(Usage { objects: 1, ..Default::default() }),
        ..Default::default()
    };
    let key = usage_line_key(&line.position());
    golden.row("usage line", key.clone(), line.clone());
    golden.row("usage object", key, UsageObject { lines: vec![line], ..Default::default() });
    let sender = UsageSenderRow { batch: 2, added: hour, ..Default::default() };
    golden.row("usage sender", usage_sender_key(SessionId(9)), sender);
    billing(golden);
}

fn billing(golden: &mut Golden) {
    let cold = |number| [(StorageClass::Glacier, number)].into();
    let minimums = Minimums { smallest_sizes: cold(1), shortest_stays: cold(2), ..Default::default() };
    let counts = [(UsageCount::Reads, 0), (UsageCount::InternalSentBytes, 5)].into();
    let prices =
        Prices { storage: cold(3), retrieval: cold(4), counts, minimums: minimums.clone(), ..Default::default() };
    let lists = vec![PriceList { number: 1, set: UnixMillis(6), prices, ..Default::default() }];
    golden.row("price book", price_book_key(), PriceBook { currency: "EUR".into(), lists, ..Default::default() });
    let shard = ShardMinimums { minimums, round: 2, uncounted: Some(Bytes::from_static(b"k")), ..Default::default() };
    golden.row("minimums", minimums_key(ShardId(1)), shard);
    let unserved = [(StorageClass::Glacier, ByteHours { low: 7, high: 8 })].into();
    let charged = ChargedStays { unserved, ..Default::default() };
    golden.row("charged stays", charged_stays_key(BucketId(9)), charged.clone());
    let unserved = charged.unserved;
    let counters = ShareMinimums { round: 2, padding: cold(9), unserved: unserved.clone(), ..Default::default() };
    let share = ShareRow { minimums: Some(Box::new(counters)), ..Default::default() };
    golden.row("share with minimums", share_key(ShardId(1), BucketId(9)), share);
    let gap = UsageGap::Padding;
    let line = UsageLine { price_list: 1, retrieved: cold(10), padding: cold(9), unserved, gap, ..Default::default() };
    golden.row("usage line with prices", usage_line_key(&line.position()), line);
    let restored = Some(ByteHours { low: 11, high: 12 });
    let line = UsageLine { billed: [(UsageCount::Reads, 13)].into(), restored, ..Default::default() };
    golden.row("usage line with billed requests", usage_line_key(&line.position()), line);
}

fn jobs(golden: &mut Golden, bucket: BucketId) {
    golden.row("job", job_key("walk"), JobRow { paused: true, requested: 2, served: 1, ..Default::default() });
    let place = JobPlaceRow { place: "key".into(), version: 1, ..Default::default() };
    golden.row("job place", job_place_key(bucket, "walk"), place);
    let report = JobReportRow {
        workers: 2,
        first_reported: UnixMillis(1),
        reported: UnixMillis(6),
        running_since: Some(UnixMillis(4)),
        advanced: Some(UnixMillis(5)),
        counts: vec![("versions".into(), 7)],
        last_success: Some(UnixMillis(2)),
        last_failure: Some(JobFailure { at: UnixMillis(3), message: "text".into() }),
        failing: true,
        failed_buckets: vec![("abc".into(), "text".into())],
        served: 8,
        overdue_millis: 9,
        ..Default::default()
    };
    golden.row("job report", job_report_key("walk", 1), report);
    let troubled = JobReportRow { failing: true, troubled_since: Some(UnixMillis(3)), ..Default::default() };
    golden.row("job report that fails", job_report_key("walk", 2), troubled);
    let ruled = RuledBucketRow { documents: vec!["lifecycle".into()], ..Default::default() };
    golden.row("ruled bucket", ruled_bucket_key(bucket), ruled);
}

fn readers(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let row = ReaderRow {
        destination: other_bucket(),
        added: UnixMillis(1),
        added_under: ConfigVersion(2),
        cursors: vec![Cursor::default(), Cursor { position: position(3), changes: 4, bytes: 5 }],
        set_aside: 6,
        gap: Some(Gap { id: 7, cause: GapCause::Backfill, after_config: ConfigVersion(8), first: 9, last: 10 }),
        compared_at: UnixMillis(11),
        proven_equal_at: UnixMillis(12),
        resume: bytes("resume"),
        marks: RecoveryMarks { source: 13, destination: 14 },
        wants_arrivals: true,
        removed_up_to: "key".into(),
        set_aside_bytes: 15,
        failed: 16,
        ..ReaderRow::default()
    };
    // Stored rows depend on the results of `ReaderId::of` and `lane_of`, so these functions must never change. To get a
    // result of `lane_of` into the golden file, the `SetAsideRow` below uses it as its sequence number.
    let id = ReaderId::of(&other_bucket());
    golden.row("reader", reader_key(ShardId(3), bucket, id), row);
    let row = SetAsideRow {
        event: FeedEvent::Changed,
        sequence: lane_of(key).into(),
        time: UnixMillis(2),
        size: 3,
        reason: SetAsideReason::Failed("DstBucketNotFound".into()),
        attempts: 4,
        next_try: UnixMillis(5),
        ..SetAsideRow::default()
    };
    golden.row("set aside", set_aside_key(bucket, key, order(1), id), row);
}

fn formats(golden: &mut Golden) {
    let required = Some(ReleaseInfo::new("0.3.0", FormatNumber(3)));
    let row = FormatRow { format: FormatNumber(2), required, ..FormatRow::default() };
    golden.row("format", format_key(ShardId::ROOT), row);
    let row = ClockRow { expected: UnixMillis(1), wall: UnixMillis(2), waited_millis: 3, ..ClockRow::default() };
    golden.row("clock", clock_key(ShardId(3)), row);
    golden.row("stand-in", shard_prefix(Table::StandIn, ShardId::ROOT).into(), ());
}

/// Adds the traces that expirations and transitions leave.
fn lifecycle_marks(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let version = VersionRow {
        replica: Some(Box::new(Replica { expired_at_source: true, ..Replica::default() })),
        first_class: Some(StorageClass::Standard),
        expired_up_to: Some(order(900)),
        superseded: Some(Box::new(Superseded { at: UnixMillis(2_000), successor: order(3_000) })),
        ..VersionRow::default()
    };
    golden.row("version with the marks of lifecycle", version_key(bucket, key, order(1_000)), version);
    let removal = RemovalRow { expired: true, ..RemovalRow::default() };
    golden.row("removal by lifecycle", removal_key(bucket, key, order(1_000)), removal);
    let change = FeedRow { cause: Some(LifecycleCause::Expiration), ..FeedRow::default() };
    golden.row("change by lifecycle", feed_key(ShardId(3), bucket, 1), change);
}

/// Adds the fields that format 2 has brought.
fn format_2(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let replica = Replica { source: other_bucket(), removed_at_source: true, ..Replica::default() };
    let version = VersionRow { replica: Some(Box::new(replica)), ..VersionRow::default() };
    golden.row("replica that its source has removed", version_key(bucket, key, order(1_000)), version);
    replica_defaults(golden, bucket, key);
    lifecycle_marks(golden, bucket, key);
    subscribers(golden, bucket, key);
    let reader = reader_key(ShardId(3), bucket, ReaderId::of(&other_bucket()));
    let row = ReaderRow { has_overflowed: true, different_bodies: 2, skipped_replicas: Some(3), ..Default::default() };
    golden.row("reader with an overflow and counts", reader.clone(), row);
    let row = ReaderRow { skipped_replicas: Some(0), ..ReaderRow::default() };
    golden.row("reader that has counted no skipped replicas", reader, row);
    // The replication rules of a bucket are a document that contains such filters.
    let filter = RuleFilter { adopted: vec![ClusterId([2; 16]), ClusterId([3; 16])], ..RuleFilter::default() };
    let row = BucketDocumentRow { document: filter.encode(), ..BucketDocumentRow::default() };
    golden.row("filter that adopts replicas", bucket_document_key(bucket, "filter"), row);
}

fn subscribers(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let (kind, time) = (ReaderKind::Notification, UnixMillis(5));
    let (id, position) = (ReaderId::named(kind, "hook"), FeedPosition { sequence: 2, time });
    let reason = "refused".into();
    let hold = Hold { position, key: key.clone(), reason, attempts: 3, next_try: time, settings: 4, ..Hold::default() };
    let loss = Some(Loss { changes: 1, first: position, last: position, cut_at: time });
    let row =
        ReaderRow { kind, name: "hook".into(), loss, holds: vec![hold], last_rules: "r".into(), ..Default::default() };
    golden.row("subscriber", reader_key(ShardId(3), bucket, id), row);
    let subscribers = vec![Subscriber { id, kind, wants_uploads: true, expires: Some(time), ..Subscriber::default() }];
    let feed = Some(FeedState { subscribers, outlives_bucket: true, ..FeedState::default() });
    golden.row("share with a subscriber", share_key(ShardId(3), bucket), ShareRow { feed, ..ShareRow::default() });
    let (event, upload) = (FeedEvent::PartUploaded, Some(Default::default()));
    let change = FeedRow { event, subscribers_only: true, upload, part_number: 7, ..FeedRow::default() };
    golden.row("change of an upload", feed_key(ShardId(3), bucket, 1), change);
}

fn quotas(golden: &mut Golden, bucket: BucketId) {
    let (used, granted) = (Amount { bytes: 1, objects: 2 }, Amount { bytes: 3, objects: u64::MAX });
    let slice = Slice { used, granted, round: 4, ..Slice::default() };
    golden.row("slice of an account", account_slice_key(ShardId(3), &canonical("a")), slice.clone());
    let (slice, counted_for) = (Some(Box::new(slice)), Some(canonical("a")));
    let share = ShareRow { slice, counted_for, awaits_owner: true, ..ShareRow::default() };
    golden.row("share with quotas", share_key(ShardId(3), bucket), share);
    let quota = Some(Box::new(Quota { bytes: Some(0), objects: Some(1), buckets: Some(2), ..Quota::default() }));
    golden.row("account with a quota", account_key(&canonical("a")), AccountRow { quota, ..AccountRow::default() });
    let settings = BucketSettings { quota_objects: Some(5), ..BucketSettings::default() };
    let row = BucketRow { name: BucketName::parse("abc").expect("a bucket name"), settings, ..BucketRow::default() };
    golden.row("bucket with a quota of objects", bucket_key(bucket), row.clone());
    let local_quota = Some(Box::new(Quota { bytes: Some(7), ..Quota::default() }));
    let settings = BucketSettings { local_quota, ..BucketSettings::default() };
    golden.row("bucket with a local quota", bucket_key(bucket), BucketRow { settings, ..row.clone() });
    let settings = BucketSettings { compartment: Some("/a/b".into()), ..BucketSettings::default() };
    golden.row("bucket in a compartment", bucket_key(bucket), BucketRow { settings, ..row });
    let account = AccountRow { default_compartment: Some("/a/b".into()), ..AccountRow::default() };
    golden.row("account with a default compartment", account_key(&canonical("a")), account);
    let account = AccountRow { swift_compartment: Some("/a/b".into()), ..AccountRow::default() };
    golden.row("account with a compartment for Swift", account_key(&canonical("a")), account);
    let block = AccountBlock { ignore_public_acls: true, restrict_public_buckets: true, ..AccountBlock::default() };
    let account = AccountRow { public_access_block: Some(block), ..AccountRow::default() };
    golden.row("account with a public access block", account_key(&canonical("a")), account);
    let account = AccountRow { is_oss_only: true, ..AccountRow::default() };
    golden.row("account whose old signatures are OSS's", account_key(&canonical("a")), account);
}

fn tiered(golden: &mut Golden, bucket: BucketId, key: &ObjectKey, upload: UploadId) {
    let (shard, id, order) = (ShardId(3), cairn_types::TierObjectId([7; 16]), order(1_000));
    let object = TierObject { tier: "cold".into(), id, length: 9 };
    let place = TierPlace {
        object: object.clone(),
        archive: true,
        upload: Some(UploadPlace { upload, ..UploadPlace::default() }),
        runs: Some(RunPlaces { runs: vec![RunPlace { run: RunId(blob(1)), length: 9 }], ..RunPlaces::default() }),
        copied: 1,
        restore: Some(RestoreState { ongoing: true, ..RestoreState::default() }),
        keep_millis: 2,
        recalled: true,
        ..TierPlace::default()
    };
    let version = VersionRow { body: BodyPlace::Tier(Box::new(place)), ..VersionRow::default() };
    golden.row(
        "head with a restore",
        head_key(bucket, key),
        HeadRow { summary: HeadSummary::of(&version), ..HeadRow::default() },
    );
    golden.row("version on a tier", version_key(bucket, key, order), version);
    let restore = RestoreState { in_place: true, expires: UnixMillis(3), ..RestoreState::default() };
    let restored = VersionRow { restored_in_place: Some(Box::new(restore)), ..VersionRow::default() };
    golden.row("version restored in place", version_key(bucket, key, order), restored);
    let restore = RestoreState { ready: Some(UnixMillis(2)), ended: true, ..RestoreState::default() };
    let restored = VersionRow { restored_in_place: Some(Box::new(restore)), ..VersionRow::default() };
    golden.row("version with a delayed and ended restore", version_key(bucket, key, order), restored);
    let settings = BucketSettings { demands_restores: true, ..BucketSettings::default() };
    golden.row("bucket that demands restores", bucket_key(bucket), BucketRow { settings, ..BucketRow::default() });
    let imported = Imported { hidden: Some(ConfigVersion(4)), ..Imported::default() };
    let hidden = VersionRow { imported: Some(Box::new(imported)), ..VersionRow::default() };
    let head = HeadRow { summary: HeadSummary::of(&hidden), ..HeadRow::default() };
    golden.row("head of a hidden copy", head_key(bucket, key), head);
    golden.row("hidden copy", version_key(bucket, key, order), hidden);
    golden.row(
        "part on a tier",
        part_key(bucket, key, upload, 1),
        PartRow { body: PartBody::Tier, copied_at: LogIndex(4), ..PartRow::default() },
    );
    let parts = UploadGarbage { bucket, key: key.clone(), upload, bytes_up_to: Some(2), ..UploadGarbage::default() };
    golden.row("garbage bytes of parts", garbage_key(shard, GarbageId::default()), GarbageRow::Upload(parts));
    let (state, time, session) = (TierObjectState::Intent, UnixMillis(5), SessionId(6));
    let row = TierObjectRow { object, state, time, bucket, key: key.clone(), order, session, ..Default::default() };
    golden.row("tier object", tier_object_key(shard, "cold", id), row.clone());
    golden.row("tier queue", tier_queue_key(shard, "cold", state, time, id), row);
    let counts = TierCounts { versions: 1, bytes: 2, intents: 3, garbage: 4, ..TierCounts::default() };
    golden.row("tier counts", tier_counts_key(shard, "cold"), counts);
    let loss = Some(TierLoss { kind: TierLossKind::Damaged, noted: LogIndex(7) });
    let lost = TierObjectRow { loss, ..TierObjectRow::default() };
    golden.row("tier counts with a loss", tier_counts_key(shard, "cold"), TierCounts::of(&lost));
    golden.row("lost tier object", tier_object_key(shard, "cold", id), lost);
    tier_scrubs(golden, shard, id);
}

fn tier_scrubs(golden: &mut Golden, shard: ShardId, id: TierObjectId) {
    let upload = Some(TierUpload { size: 80, version_id: "v1".into(), ..TierUpload::default() });
    let uploaded = TierObjectRow { upload, ..TierObjectRow::default() };
    golden.row("tier object with its upload", tier_object_key(shard, "cold", id), uploaded);
    let tier = TierRow { scrub_budget: Some(0), scrub_interval_millis: Some(9), ..TierRow::default() };
    let scrub = TierScrub {
        tier: "cold".into(),
        round_began: UnixMillis(2),
        round_ended: Some(UnixMillis(1)),
        next: Some(id),
        offset: 5,
        round_bytes: 6,
        day_began: UnixMillis(7),
        day_bytes: 8,
        ..TierScrub::default()
    };
    let list = TierList { tiers: vec![tier], scrubs: vec![scrub], ..TierList::default() };
    golden.row("tiers with a scrub", tiers_key(), list);
    let stamp = OwnerStamp { term: 1, counter: 2, nonce: 3 };
    let stamps = vec![TierStamp { tier: "cold".into(), stamp, ..TierStamp::default() }];
    golden.row("tiers with an owner's stamp", tiers_key(), TierList { stamps, ..TierList::default() });
}

fn replica_defaults(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let mut parts = PartIndex::default();
    parts.push(1, 3);
    let facts = BodyFacts { size: 3, crc64_xz: Some(4), ..BodyFacts::default() };
    let by_default = Retention { mode: RetentionMode::Compliance, until: UnixMillis(5) };
    let shared = Some(Retention { mode: RetentionMode::Governance, until: UnixMillis(6) });
    let replica = Replica {
        clear_body: Some(ClearBody { facts, parts: Some(parts), ..ClearBody::default() }),
        retentions: Some(Retentions { by_default, shared, ..Retentions::default() }),
        ..Replica::default()
    };
    let version = VersionRow { replica: Some(Box::new(replica)), ..VersionRow::default() };
    golden.row("replica with defaults", version_key(bucket, key, order(1_000)), version);
    let row = Encryption { encryption_id: "id".into(), ..Encryption::default() };
    let encryption = Some(Box::new(UploadEncryption { row, size: Some(7), ..UploadEncryption::default() }));
    let upload = ArrivingUploadRow { encryption, ..ArrivingUploadRow::default() };
    golden.row("arriving upload that is encrypted", arriving_upload_key(bucket, key, order(1_000)), upload);
}

fn imports(golden: &mut Golden, bucket: BucketId, key: &ObjectKey) {
    let foreign_id = cairn_types::ForeignId::parse("f9a1c6e2-8a3b-4b4e-9d51-0c2f5a3c1e77");
    let id = foreign_id.as_ref().map(cairn_types::ForeignId::handle);
    let at_source =
        Some(SourceVersion { id: "id".into(), etag: "e".into(), modified: UnixMillis(2), ..Default::default() });
    let imported = Imported {
        migration: MigrationId { number: 3 },
        evidence: Evidence::Checksum,
        at_source,
        ..Default::default()
    };
    let version = VersionRow { reserved_id: id, foreign_id, imported: Some(Box::new(imported)), ..Default::default() };
    golden.row("imported version", version_key(bucket, key, order(1_000)), version);
    let imported = Imported { fetched: Some(UnixMillis(2_000)), ..Imported::default() };
    let version = VersionRow { imported: Some(Box::new(imported)), ..VersionRow::default() };
    let settled = VersionRow { settled: Some(Box::default()), ..VersionRow::default() };
    golden.row("version that an operator has chosen", version_key(bucket, key, order(1_003)), settled);
    golden.row("copy of a mirror rule", version_key(bucket, key, order(1_002)), version);
    let version = VersionRow { written: Some(UnixMillis(900)), ..VersionRow::default() };
    golden.row("version above an import from the future", version_key(bucket, key, order(1_001)), version);
    let share = ShareRow { has_old_tombstones: true, ..ShareRow::default() };
    golden.row("share after a cancelled migration", share_key(ShardId(3), bucket), share);
    for (name, id) in [("tombstone", id), ("tombstone of the null version", None)] {
        golden.row(
            name,
            tombstone_key(bucket, key, id),
            TombstoneRow { deleted: UnixMillis(4), id, ..Default::default() },
        );
    }
    golden.row("further job place", job_part_key(bucket, "migrate", 5), JobPlaceRow::default());
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a String write cannot fail");
        text
    })
}

#[test]
fn every_kind_of_row_encodes_to_its_golden_bytes() {
    let (bucket, key) = (BucketId(0xb0c), support::key("a/ä"));
    let upload = UploadId(*b"0123456789abcdef");
    let mut golden = Golden(Vec::new());
    objects(&mut golden, bucket, &key, upload);
    shards(&mut golden, bucket, &key, upload);
    root(&mut golden, bucket);
    formats(&mut golden);
    feeds(&mut golden, bucket, &key);
    readers(&mut golden, bucket, &key);
    arrivals(&mut golden, bucket, &key, upload);
    format_2(&mut golden, bucket, &key);
    jobs(&mut golden, bucket);
    iam(&mut golden);
    quotas(&mut golden, bucket);
    metering(&mut golden);
    tiered(&mut golden, bucket, &key, upload);
    imports(&mut golden, bucket, &key);
    let lines = golden.0.iter().map(|(name, key, value)| format!("{name}\n  {}\n  {}\n", hex(key), hex(value)));
    let made: String = lines.collect();
    // The path is relative to the package, where cargo runs tests. Do not use `CARGO_MANIFEST_DIR`: a cached test
    // binary may have been compiled in another checkout.
    let path = Path::new("tests/golden/rows");
    if std::env::var_os("CAIRN_REWRITE_GOLDEN").is_some() {
        std::fs::write(path, &made).expect("the file is writable");
    }
    let kept = std::fs::read_to_string(path).expect("the file of golden rows");
    assert_eq!(made, kept);
    let tables: std::collections::BTreeSet<u8> = golden.0.iter().map(|(_, key, _)| key[0]).collect();
    let all = Table::OF_OBJECTS.into_iter().chain(Table::OF_SHARDS).chain(Table::OF_ROOT);
    assert_eq!(tables, all.map(Table::byte).collect(), "every table has a golden row");
}
