//! The state of a version that one bucket sends to another, and the rule by which two states are merged.
//!
//! # Invariants
//! Four attributes of a version can change: tags, ACL, retention and legal hold. For each of them, a merge takes the
//! value with the higher stamp (when and where the value was set). Compliance retention has an extra rule: see
//! `retention_rank`. The result is the same if merges are reordered or repeated.

use cairn_types::planted::Bug;
use cairn_types::record::{Field, Writer, record};
use cairn_types::s3::{Retention, RetentionMode};
use cairn_types::{Digest128, ForeignId, ObjectKey, VersionId, VersionOrder};

use super::encryption::EncryptionMode;
use super::part_index::PartIndex;
use super::replica::Stamps;
use super::version::{BodyFacts, ObjectLock, ObjectMeta, VersionKind, VersionRow};

record! {
    /// Identifies a version within a bucket and within all its destinations.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct VersionName without unknown {
        1 => pub key: ObjectKey,
        2 => pub order: VersionOrder,
    }
}

record! {
    /// Everything about a version that does not depend on the bucket that holds it.
    pub struct VersionState {
        1 => pub order: VersionOrder,
        /// Whether this is the null version.
        2 => pub null: bool,
        /// The version id, if a multipart upload reserved it.
        3 => pub reserved_id: Option<VersionOrder>,
        4 => pub kind: VersionKind,
        5 => pub facts: BodyFacts,
        /// The metadata, with the owner, ACL and class that the version has in the bucket where it was written. The
        /// field `encryption` is different: it comes from the bucket that sends this state, so that the sender can
        /// decrypt the data key.
        6 => pub meta: ObjectMeta,
        7 => pub stamps: Stamps,
        /// Stored length of the body in bytes.
        8 => pub stored_length: u64,
        /// Numbers and stored lengths of the parts. Absent if clients see the body as one piece.
        9 => pub parts: Option<PartIndex>,
        /// Number of appends.
        10 => pub appends: u32,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        11 => pub foreign_id: Option<ForeignId>,
    }
}

/// For each attribute: whether one state's value would win against another state's value in a merge.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Newer {
    pub(crate) tags: bool,
    pub(crate) acl: bool,
    pub(crate) retention: bool,
    pub(crate) legal_hold: bool,
}

impl VersionState {
    /// Returns the state of a stored version. If a replica got another owner, another storage class or the bucket's
    /// defaults when it arrived, the state has the original values. It also has the class from before any transition.
    pub fn of(version: VersionRow) -> Self {
        let version = version.without_defaults();
        let mut meta = ObjectMeta { restore: None, ..version.meta };
        meta.class = version.first_class.unwrap_or(meta.class);
        if let Some(replica) = version.replica {
            meta.class = replica.class.unwrap_or(meta.class);
            if let Some(original) = replica.owner {
                (meta.owner, meta.uploader, meta.acl) = (original.owner, original.uploader, original.acl);
            }
        }
        Self {
            order: version.order,
            null: version.null,
            reserved_id: version.reserved_id,
            foreign_id: version.foreign_id.clone(),
            kind: version.kind,
            facts: version.facts,
            meta,
            stamps: version.stamps.map(|stamps| *stamps).unwrap_or_default(),
            stored_length: version.body.stored_length(),
            parts: version.body.parts().cloned(),
            appends: version.appends,
            ..Self::default()
        }
    }

    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }

    pub fn is_marker(&self) -> bool {
        self.kind == VersionKind::DeleteMarker
    }

    /// Returns a hash that is equal for a version and its up-to-date replica.
    ///
    /// The hash leaves out three things that can differ permanently between the two:
    /// - The field `null`. If both buckets wrote a version with the id `null`, only the newer version keeps that id.
    /// - The key that encrypts the data key.
    /// - The stamps. If a client sets an attribute to its current value, only the stamp changes.
    pub fn fingerprint(&self) -> Digest128 {
        let mut out = Writer::with_capacity(256);
        self.write_constant_fields(&mut out);
        let lock = self.meta.lock.as_ref();
        self.meta.tags.write(20, &mut out);
        self.meta.acl.write(21, &mut out);
        lock.and_then(|lock| lock.retention).write(22, &mut out);
        lock.is_some_and(|lock| lock.legal_hold).write(23, &mut out);
        Digest128::of(0, &out.into_vec())
    }

    /// Returns whether both states describe the same version, apart from the attributes that can change.
    pub fn is_same_version(&self, other: &Self) -> bool {
        let constant_fields = |state: &Self| {
            let mut out = Writer::with_capacity(256);
            state.write_constant_fields(&mut out);
            out.into_vec()
        };
        constant_fields(self) == constant_fields(other)
    }

    /// Returns whether this state has a change of tags, ACL or lock that would win against `other`.
    pub fn has_newer_change_than(&self, other: &Self) -> bool {
        self.newer_than(other) != Newer::default()
    }

    pub(crate) fn newer_than(&self, other: &Self) -> Newer {
        let (own, others) = (&self.stamps, &other.stamps);
        Newer {
            tags: own.tags > others.tags || (Bug::OlderTagsWin.is_planted() && own.tags != others.tags),
            acl: own.acl > others.acl,
            retention: self.retention_rank() > other.retention_rank(),
            legal_hold: own.legal_hold > others.legal_hold,
        }
    }

    pub(crate) fn lock(&self) -> ObjectLock {
        self.meta.lock.clone().unwrap_or_default()
    }

    /// Returns the rank of the retention in a merge. A compliance retention ranks as if it had been set at the end of
    /// its retention period. So compliance retention wins against every change made during that period, except for a
    /// longer compliance retention.
    fn retention_rank(&self) -> (u64, VersionOrder) {
        let until = match self.meta.lock.as_ref().and_then(|lock| lock.retention) {
            Some(Retention { mode: RetentionMode::Compliance, until }) => until.0,
            Some(Retention { mode: RetentionMode::Governance, .. }) | None => 0,
        };
        (self.stamps.retention.time.max(until), self.stamps.retention)
    }

    /// Writes the fields that are fixed when the version is created. This encoding must never change, because regions
    /// that run different releases compare their fingerprints.
    fn write_constant_fields(&self, out: &mut Writer) {
        let meta = &self.meta;
        out.bytes_field(1, &self.order.to_be_bytes());
        self.reserved_id.write(2, out);
        self.kind.write(3, out);
        self.facts.write(4, out);
        self.stored_length.write(5, out);
        self.parts.write(6, out);
        meta.owner.write(7, out);
        meta.uploader.write(8, out);
        meta.class.write(9, out);
        meta.headers.write(10, out);
        meta.user.write(11, out);
        if let Some(encryption) = &meta.encryption {
            encryption.encryption_id.write(12, out);
            (encryption.mode == EncryptionMode::Customer).write(13, out);
        }
    }
}
