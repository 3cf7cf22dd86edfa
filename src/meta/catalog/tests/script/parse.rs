//! Parses the lines of the golden scripts in `testscripts/`. A line has this form:
//! `[w<session>#<request number>[/<request floor>]] <verb> <name>=<value> …`.
//!
//! For example, `w1#2 put k=cat inline=abc` is request 2 of session 1, and stores `abc` under the key `cat`. A request
//! floor tells the shard to drop the stored replies of all lower request numbers.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::query::*;
use cairn_catalog::rows::*;
use cairn_types::s3::{Precondition, Retention, RetentionMode, VersionSelector};
use cairn_types::{
    BlobId, BlobSequence, BucketId, CanonicalId, ConfigVersion, ForeignId, FormatNumber, Generation, Label, LogIndex,
    NodeId, RegionNumber, RequestNumber, RunId, SessionId, UnixMillis, UploadId, VersionOrder,
};

use super::{arrivals, edits, feeds, lifecycle, root};
use crate::support;

/// Verb and arguments of a line.
pub(crate) struct Words<'a> {
    pub(crate) verb: &'a str,
    named: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    pub(crate) fn parse(words: impl IntoIterator<Item = &'a str>) -> Self {
        let mut words = words.into_iter();
        let verb = words.next().expect("a verb");
        let named = words.map(|word| word.split_once('=').unwrap_or((word, "")));
        Self { verb, named: named.collect() }
    }

    pub(crate) fn text(&self, name: &str) -> Option<&'a str> {
        self.named.get(name).copied()
    }

    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.text(name).map(|text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is a number")))
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.named.contains_key(name)
    }

    pub(crate) fn bytes(&self, name: &str) -> Bytes {
        Bytes::copy_from_slice(self.text(name).unwrap_or("").as_bytes())
    }

    pub(crate) fn numbers(&self, name: &str) -> Vec<u64> {
        let list = self.text(name).unwrap_or("");
        list.split(',').filter(|word| !word.is_empty()).map(|word| word.parse().expect("a number")).collect()
    }

    pub(crate) fn bucket(&self) -> BucketId {
        BucketId(self.number("b").unwrap_or(support::BUCKET.0))
    }

    pub(crate) fn bucket_scope(&self) -> BucketScope {
        BucketScope { bucket: self.bucket(), config_version: ConfigVersion(self.number("cv").unwrap_or(1)) }
    }

    pub(crate) fn scope(&self) -> KeyScope {
        let BucketScope { bucket, config_version } = self.bucket_scope();
        KeyScope { bucket, key: support::key(self.text("k").unwrap_or("k")), config_version, requester: None }
    }

    pub(crate) fn versioning(&self) -> VersioningMode {
        match self.text("v").unwrap_or("off") {
            "off" => VersioningMode::Off,
            "on" => VersioningMode::Enabled,
            "suspended" => VersioningMode::Suspended,
            "excluded" => VersioningMode::Excluded,
            other => panic!("v={other}"),
        }
    }

    pub(crate) fn precondition(&self) -> Precondition {
        match self.text("if") {
            None => Precondition::Unconditional,
            Some("absent") => Precondition::Absent,
            Some("exists") => Precondition::Exists,
            Some(text) => match text.strip_prefix("not:") {
                Some(tag) => Precondition::Differs(support::etag(tag)),
                None => Precondition::Matches(support::etag(text)),
            },
        }
    }

    pub(crate) fn release(&self) -> ReleaseInfo {
        let of = |format| ReleaseInfo::new(format!("v{format}"), FormatNumber(format as u32));
        self.number("format").map(of).unwrap_or_default()
    }

    /// Parses `<time>.<region>.<index>`. With a `u` before the index, as in `1000.1.u5`, the result is the version id
    /// that a multipart upload reserves when it begins. A word without dots stands for an id from another store.
    pub(crate) fn order(&self, name: &str) -> Option<VersionOrder> {
        let text = self.text(name)?;
        if !text.contains('.') {
            return self.foreign_id(name).map(|id| id.handle());
        }
        let mut numbers = text.split('.').map(|word| word.trim_start_matches('u').parse::<u64>().expect("a number"));
        let mut next = || numbers.next().expect("time.region.index");
        let order = VersionOrder { time: next(), region: RegionNumber(next() as u16), index: next() };
        Some(if text.contains('u') { order.to_reserved_id() } else { order })
    }

    pub(crate) fn foreign_id(&self, name: &str) -> Option<ForeignId> {
        ForeignId::parse(&format!("id-of-another-store-{}", self.text(name)?))
    }

    pub(crate) fn upload(&self) -> UploadId {
        support::upload(self.number("u").unwrap_or(1) as u8)
    }

    /// Parses a body: `inline=text`, or `blobs=<session>.<first>[x<count>]` with `length=` bytes in each blob. For
    /// example, `blobs=1.4x2` means the blobs 4 and 5 of session 1. `missing=` lists the missing fragments of the first
    /// blob.
    pub(crate) fn body(&self) -> Body {
        let Some(blobs) = self.text("blobs") else { return Body::Inline(self.bytes("inline")) };
        let (session, rest) = blobs.split_once('.').expect("session.sequence");
        let (first, count) = rest.split_once('x').unwrap_or((rest, "1"));
        let number = |text: &str| text.parse::<u64>().expect("a number");
        let length = self.number("length").unwrap_or(10);
        let mut staged = support::run(number(session), number(first), number(count), length);
        let place = &mut staged.blobs[0];
        let missing = self.numbers("missing").into_iter();
        place.missing = missing.map(|index| place.geometry.index(index as u8).expect("an index")).collect();
        Body::Run(staged)
    }

    pub(crate) fn facts(&self, body: Option<&Body>) -> BodyFacts {
        let measured = match body {
            Some(Body::Inline(bytes)) => bytes.len() as u64,
            Some(Body::Run(staged)) => staged.length(),
            None => 0,
        };
        support::facts(self.number("size").unwrap_or(measured), self.text("etag").unwrap_or("e"))
    }

    pub(crate) fn meta(&self) -> ObjectMeta {
        let lock = self.has("hold") || self.has("retain");
        let mode = if self.has("compliance") { RetentionMode::Compliance } else { RetentionMode::Governance };
        let retention = self.number("retain").map(|until| Retention { mode, until: UnixMillis(until) });
        ObjectMeta {
            owner: CanonicalId { digits: self.text("owner").unwrap_or("").to_owned() },
            class: if self.has("cold") { cairn_types::s3::StorageClass::StandardIa } else { Default::default() },
            lock: lock.then(|| ObjectLock { retention, legal_hold: self.has("hold"), ..ObjectLock::default() }),
            encryption: self.encryption("encrypted"),
            symlink_target: self.text("link").map(|key| cairn_types::ObjectKey::parse(key.to_owned()).expect("a key")),
            large: self
                .number("joined")
                .map(|size| Box::new(LargeBody::Static(StaticManifest { size, ..StaticManifest::default() }))),
            headers: cairn_types::s3::StandardHeaders {
                content_type: self.text("content-type").map(|text| text.to_owned().into()),
                ..Default::default()
            },
            ..ObjectMeta::default()
        }
    }

    /// Returns the lock that replaces an inherited one: `retain=<time>`, or `unlock` for no lock.
    pub(crate) fn new_lock(&self) -> Option<ObjectLock> {
        self.meta().lock.or_else(|| self.has("unlock").then(ObjectLock::default))
    }

    /// Parses the object that an access check has seen: `saw=<key>`, then `saw-missing` or any of `saw-owner=`,
    /// `saw-tags=k:v`, `saw-acl=` and `saw-order=`. `saw-id=` names a version other than the latest.
    pub(crate) fn checked(&self) -> Vec<CheckedObject> {
        let Some(key) = self.text("saw") else { return Vec::new() };
        let tags = self.text("saw-tags").map(|text| text.split_once(':').map(|(k, v)| (k.to_owned(), v.to_owned())));
        let acl = self.has("saw-acl").then(|| Some(self.bytes("saw-acl")).filter(|acl| !acl.is_empty()));
        let owner = CanonicalId { digits: self.text("saw-owner").unwrap_or("").to_owned() };
        vec![CheckedObject {
            key: support::key(key),
            target: self.order("saw-id").map_or(VersionSelector::Latest, VersionSelector::Ordered),
            owner: (!self.has("saw-missing")).then_some(owner),
            tags: tags.map(|tag| TagsChange { tags: tag.into_iter().collect(), ..TagsChange::default() }),
            acl: acl.map(|acl| AclChange { acl, ..AclChange::default() }),
            order: self.order("saw-order"),
            ..CheckedObject::default()
        }]
    }

    /// Parses `<encryption id>:<key id>`.
    pub(crate) fn encryption(&self, name: &str) -> Option<Encryption> {
        let (id, key) = self.text(name)?.split_once(':')?;
        let encryption_id = Bytes::copy_from_slice(id.as_bytes());
        Some(Encryption { key_id: key.into(), encryption_id, ..Encryption::default() })
    }

    fn label(&self) -> Label {
        let KeyScope { bucket, key, .. } = self.scope();
        Label { bucket, key, run: RunId(self.blob("run")) }
    }

    fn blob(&self, name: &str) -> BlobId {
        let (session, sequence) = self.text(name).and_then(|text| text.split_once('.')).expect("session.sequence");
        let number = |text: &str| text.parse().expect("a number");
        BlobId::new(SessionId(number(session)), BlobSequence(number(sequence)))
    }

    fn garbage(&self, name: &str) -> Vec<GarbageId> {
        let list = self.text(name).unwrap_or("").split(',');
        list.filter_map(|word| word.split_once('.'))
            .map(|(index, ordinal)| GarbageId {
                index: LogIndex(index.parse().expect("a number")),
                ordinal: ordinal.parse().expect("a number"),
            })
            .collect()
    }

    pub(crate) fn account(&self) -> CanonicalId {
        CanonicalId { digits: self.text("account").unwrap_or("acc").to_owned() }
    }

    pub(crate) fn check(&self) -> VersionCheck {
        match self.text("version") {
            None => VersionCheck::Any,
            Some("absent") => VersionCheck::Absent,
            Some(version) => VersionCheck::Is(version.parse().expect("a number")),
        }
    }
}

/// Parses `w<session>#<request number>[/<request floor>]`.
pub(crate) fn envelope(word: &str) -> Option<(SessionId, RequestNumber, RequestNumber)> {
    let (session, rest) = word.strip_prefix('w')?.split_once('#')?;
    let (number, floor) = rest.split_once('/').unwrap_or((rest, "0"));
    let parse = |text: &str| text.parse::<u64>().ok();
    Some((SessionId(parse(session)?), RequestNumber(parse(number)?), RequestNumber(parse(floor)?)))
}

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    match words.verb {
        "update" | "append" | "rename" => edits::command(words),
        "put" | "replace" | "delete" | "create" | "part" | "complete" | "abort" => of_keys(words),
        "init" | "node" | "node-state" | "hold" | "finish-restore" | "revoke" | "cluster-keys" | "contest" | "disk"
        | "disk-state" | "missing" | "maps" => root::of_members(words),
        "bucket" | "document" | "bucket-state" | "finish" => root::of_buckets(words),
        "account" | "drop-account" | "user" | "drop-user" | "key" | "drop-key" | "identity" => {
            root::of_identities(words)
        }
        verb if verb.starts_with("arrive") => arrivals::command(words),
        verb if verb.starts_with("import") => super::imports::command(words),
        "expire" | "expire-upload" | "change-class" => lifecycle::command(words),
        "require" => CommandBody::RequireRelease(words.release()),
        verb if verb.starts_with("tiered-") => super::tiered::command(words),
        "note-clock" => {
            let row = |name| words.number(name).map(|time| ClockRow::agreeing(UnixMillis(time)));
            NoteClock { row: row("time").expect("a time"), replaces: row("replaces"), ..NoteClock::default() }
                .into_body()
        }
        "accept-clock" => {
            AcceptClock { time: UnixMillis(words.number("time").expect("a time")), ..AcceptClock::default() }
                .into_body()
        }
        "raise" => CommandBody::RaiseFormat(words.release().format),
        verb if verb.starts_with("job-") => super::jobs::command(words),
        verb if verb.starts_with("iam-") => super::iam::command(words),
        verb if verb.starts_with("slice-") => super::quotas::command(words),
        verb if verb.starts_with("meter-") => super::metering::command(words),
        verb if verb.starts_with("bill-") => super::billing::command(words),
        _ => of_shards(words),
    }
}

fn of_keys(words: &Words<'_>) -> CommandBody {
    let (scope, versioning, precondition) = (words.scope(), words.versioning(), words.precondition());
    match words.verb {
        "put" => {
            let body = words.body();
            let facts = words.facts(Some(&body));
            let meta = words.meta();
            let command = PublishVersion {
                scope,
                versioning,
                precondition,
                facts,
                meta,
                body,
                appendable: words.has("appendable"),
                checked: words.checked(),
                ..Default::default()
            };
            CommandBody::PublishVersion(Box::new(command))
        }
        "replace" => CommandBody::ReplaceMetadata(Box::new(ReplaceMetadata {
            scope,
            versioning,
            precondition,
            source: words.order("source").expect("source="),
            checked: words.checked(),
            meta: words.meta(),
            ..Default::default()
        })),
        "delete" => CommandBody::DeleteObject(Box::new(DeleteObject {
            scope,
            versioning,
            target: match (words.text("id"), words.order("order")) {
                (Some("null"), _) => VersionSelector::Null,
                (_, Some(order)) => VersionSelector::Ordered(order),
                _ => VersionSelector::Latest,
            },
            conditions: DeleteConditions {
                etag: words.text("if").map(|tag| match tag {
                    "any" => ETagCondition::Any,
                    tag => ETagCondition::Is(support::etag(tag)),
                }),
                last_modified: words.number("if-time").map(UnixMillis),
                size: words.number("if-size"),
                ..DeleteConditions::default()
            },
            bypass_governance: words.has("bypass"),
            checked: words.checked(),
            ..Default::default()
        })),
        "create" => CommandBody::CreateUpload(Box::new(CreateUpload {
            scope,
            upload: words.upload(),
            meta: words.meta(),
            origin: words.has("defaults").then(|| UploadOrigin {
                has_default_encryption: true,
                has_default_retention: true,
                ..Default::default()
            }),
            ..Default::default()
        })),
        "part" => {
            let body = words.body();
            CommandBody::PublishPart(Box::new(PublishPart {
                scope,
                upload: words.upload(),
                number: words.number("n").expect("n=") as u16,
                facts: words.facts(Some(&body)),
                body,
                ..Default::default()
            }))
        }
        "complete" => CommandBody::CompleteUpload(Box::new(CompleteUpload {
            scope,
            versioning,
            precondition,
            upload: words.upload(),
            parts: words.text("parts").unwrap_or("").split(',').filter(|word| !word.is_empty()).map(listed).collect(),
            facts: words.facts(None),
            expected_size: words.number("expect"),
            checked: words.checked(),
            lock: words.new_lock(),
            acl: words.has("acl").then(|| words.bytes("acl")),
            part_bytes_min: words.number("smallest"),
            original: words.number("original").map(|number| support::upload(number as u8)),
            original_is_empty: words.has("empty"),
            ..Default::default()
        })),
        _ => CommandBody::AbortUpload(AbortUpload {
            scope,
            upload: words.upload(),
            initiated: words.number("if-time").map(UnixMillis),
            ..Default::default()
        }),
    }
}

/// Parses one entry in the part list of `complete`: `<number>:<session>#<request>`, where session and request identify
/// the command that published the part. A bare `<number>` means that the gateway did not find the part.
fn listed(word: &str) -> ListedPart {
    let (number, attempt) = word.split_once(':').map_or((word, None), |(number, attempt)| (number, Some(attempt)));
    let attempt = attempt.and_then(|text| text.split_once('#')).map(|(session, request)| AttemptId {
        session: SessionId(session.parse().expect("a number")),
        number: RequestNumber(request.parse().expect("a number")),
    });
    ListedPart { number: number.parse().expect("a number"), attempt }
}

fn of_shards(words: &Words<'_>) -> CommandBody {
    let set = |name| words.numbers(name).into_iter().collect();
    let scope = words.bucket_scope();
    let bucket = scope.bucket;
    let known_at = LogIndex(words.number("known").unwrap_or(0));
    let note = || FragmentNote {
        label: words.label(),
        blob: words.blob("blob"),
        index: words.number("index").expect("index=") as u8,
        ..FragmentNote::default()
    };
    match words.verb {
        "noop" => CommandBody::Noop,
        "fence" => CommandBody::Fence(Fence {
            horizon: SessionId(words.number("horizon").expect("horizon=")),
            live: set("live"),
            ..Fence::default()
        }),
        "generation" => CommandBody::RecordGeneration(RecordGeneration {
            node: NodeId(words.number("node").expect("node=")),
            generation: Generation(words.number("generation").expect("generation=")),
            start: words.bytes("start"),
            ..RecordGeneration::default()
        }),
        "set-range" => CommandBody::SetRange(RangeRow {
            start: words.bytes("start"),
            end: words.text("end").map(|_| words.bytes("end")),
        }),
        "resolve" => CommandBody::ResolveBlobs(ResolveBlobs {
            floor: BlobSequence(words.number("floor").expect("floor=")),
            exceptions: set("except"),
            ..ResolveBlobs::default()
        }),
        "record" => CommandBody::RecordConfiguration(RecordConfiguration { scope, known_at }),
        "seal" => CommandBody::SealBucket(SealBucket { scope, sealed: true, known_at }),
        "unseal" => CommandBody::SealBucket(SealBucket { scope, sealed: false, known_at }),
        "forget" => CommandBody::ForgetBuckets(ForgetBuckets {
            buckets: vec![bucket],
            deleted: LogIndex(words.number("deleted").unwrap_or(0)),
            ..ForgetBuckets::default()
        }),
        "done" => CommandBody::GarbageDone(GarbageDone { rows: words.garbage("rows"), ..GarbageDone::default() }),
        "unroll" => CommandBody::UnrollGarbage(UnrollGarbage { row: words.garbage("row")[0] }),
        "clear" => CommandBody::ClearDegraded(note()),
        "mark" => CommandBody::MarkDegraded(note()),
        "swap" => {
            let Body::Run(mut staged) = words.body() else { panic!("blobs=") };
            let (label, old, new) = (words.label(), words.blob("old"), staged.blobs.remove(0));
            CommandBody::ReplaceBlob(Box::new(ReplaceBlob { label, old, new, ..ReplaceBlob::default() }))
        }
        "open" => CommandBody::OpenSession(OpenSession {
            node: NodeId(words.number("node").unwrap_or(1)),
            purpose: "gateway".into(),
            release: words.release(),
            ..OpenSession::default()
        }),
        "renew" => CommandBody::RenewSession(RenewSession {
            session: SessionId(words.number("session").expect("session=")),
            ..RenewSession::default()
        }),
        "close" => {
            CommandBody::CloseSession(CloseSession { session: SessionId(words.number("session").expect("session=")) })
        }
        "fence-sessions" => {
            CommandBody::FenceSessions(FenceSessions { sessions: set("sessions"), ..FenceSessions::default() })
        }
        other => feeds::command(words).unwrap_or_else(|| panic!("no command {other}")),
    }
}

pub(crate) fn query(words: &Words<'_>) -> Query {
    let scope = words.scope();
    match words.verb {
        verb if verb.starts_with("?job-") => super::jobs::query(words),
        verb if verb.starts_with("?iam-") => super::iam::query(words),
        "?slice" => Query::FindSlice(FindSlice { holder: super::quotas::holder(words) }),
        verb if verb.starts_with("?meter-") => super::metering::query(words),
        verb if verb.starts_with("?bill-") => super::billing::query(words),
        "?tiered" => super::tiered::query(words),
        "?lookup" => Query::LookupVersion(LookupVersion {
            scope,
            target: match (words.text("id"), words.order("order")) {
                (Some("null"), _) => LookupTarget::Null,
                (_, Some(order)) => LookupTarget::Ordered(order),
                _ => LookupTarget::Latest,
            },
            body: match (words.number("from"), words.number("tail"), words.number("part")) {
                (Some(from), ..) => BodyRange::From(from),
                (_, Some(tail), _) => BodyRange::Tail(tail),
                (_, _, Some(part)) => BodyRange::FromPart(part as u32),
                _ => BodyRange::Nothing,
            },
            ..LookupVersion::default()
        }),
        "?check" => Query::CheckBlobs(CheckBlobs {
            blobs: vec![BlobCheck { label: words.label(), blob: words.blob("blob"), ..BlobCheck::default() }],
            ..CheckBlobs::default()
        }),
        "?session" => Query::Session(SessionState { session: SessionId(words.number("session").expect("session=")) }),
        "?garbage" => Query::ListGarbage(ListGarbage {
            before: LogIndex(words.number("before").unwrap_or(0)),
            max: 10,
            ..ListGarbage::default()
        }),
        "?degraded" => Query::ListDegraded(ListDegraded { max: 10, ..ListDegraded::default() }),
        "?counts" => Query::GroupCounts(GroupCounts { max: 10, ..GroupCounts::default() }),
        "?runs" => Query::ListRuns(ListRuns { max: 10, ..ListRuns::default() }),
        "?upload" => Query::GetUpload(GetUpload { scope, upload: words.upload(), ..GetUpload::default() }),
        "?feed" | "?digests" | "?readers" | "?news" | "?set-aside" | "?documents" => feeds::query(words),
        "?bucket" => {
            Query::FindBucket(FindBucket { name: words.text("name").unwrap_or("").into(), ..Default::default() })
        }
        "?deleted" => Query::DeletedBuckets(ListDeletedBuckets::default()),
        "?tier-list" | "?events-aside" => feeds::query(words),
        "?maps" => Query::Maps,
        "?sessions" => Query::OpenSessions,
        "?key" => {
            Query::FindAccessKey(FindAccessKey { id: words.text("name").unwrap_or("").into(), ..Default::default() })
        }
        "?tombstones" => super::imports::tombstones(words),
        "?list" | "?states" | "?versions" | "?uploads" => listing(words),
        "?account" | "?accounts" | "?users" | "?keys" | "?buckets" => root::query(words),
        other => panic!("no query {other}"),
    }
}

fn listing(words: &Words<'_>) -> Query {
    let after = match (words.text("after"), words.text("after-prefix")) {
        (Some(key), _) if words.has("after-order") || words.has("after-null") => {
            let key = Bytes::copy_from_slice(key.as_bytes());
            let order = words.order("after-order");
            ListPosition::AfterVersion(VersionPosition { key, order, ..VersionPosition::default() })
        }
        (Some(key), _) => ListPosition::AfterKey(Bytes::copy_from_slice(key.as_bytes())),
        (_, Some(prefix)) => ListPosition::AfterPrefix(Bytes::copy_from_slice(prefix.as_bytes())),
        _ => ListPosition::default(),
    };
    let mut list = support::list(
        words.text("prefix").unwrap_or(""),
        words.text("delimiter").unwrap_or(""),
        after,
        words.number("max").unwrap_or(1_000) as u32,
    );
    list.scope = words.bucket_scope();
    match words.verb {
        "?list" => {
            Query::ListObjects(ListObjects { list, with_content_type: words.has("typed"), ..ListObjects::default() })
        }
        "?states" => Query::ListKeyStates(ListKeyStates { list, ..ListKeyStates::default() }),
        "?versions" => Query::ListVersions(ListVersions { list, ..ListVersions::default() }),
        _ => Query::ListUploads(ListUploads { list, ..ListUploads::default() }),
    }
}
