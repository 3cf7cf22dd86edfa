//! The default encryption and the default retention that a replica gets from its bucket.
//!
//! # Invariants
//! The defaults stay in their bucket. Clients see the replica with them. Every other bucket sees the row that
//! [`VersionRow::without_defaults`] returns, so a comparison finds the replica equal to its original.

use cairn_types::UnixMillis;
use cairn_types::record::record;
use cairn_types::s3::{Retention, RetentionMode};

use super::encryption::Encryption;
use super::part_index::PartIndex;
use super::version::{BodyFacts, BodyPlace, InlinePlace, ObjectLock, UploadPlace, VersionRow};

record! {
    /// Describes the unencrypted original of a replica that was encrypted when it arrived.
    #[derive(Eq)]
    pub struct ClearBody {
        /// The original's facts. Its checksums are in clear text, because the shard needs them for the fingerprint.
        1 => pub facts: BodyFacts,
        /// Numbers and sizes of the original's parts. Absent if clients see the body as one piece.
        2 => pub parts: Option<PartIndex>,
    }
}

record! {
    /// The two retentions of a replica that got its bucket's default. Both protect the replica, and its lock shows the
    /// stricter one.
    #[derive(Eq)]
    pub struct Retentions {
        /// The bucket's default, counted from the arrival. No other bucket can change it.
        1 => pub by_default: Retention,
        /// The retention that is replicated.
        2 => pub shared: Option<Retention>,
    }
}

record! {
    /// Says how the parts of an arriving upload are encrypted.
    #[derive(Eq)]
    pub struct UploadEncryption {
        /// The encryption that the replica will have.
        1 => pub row: Encryption,
        /// The size of the body, if the body has no parts and arrives in pieces. The last piece is encrypted in another
        /// way than the others.
        2 => pub size: Option<u64>,
    }
}

impl Retentions {
    pub(crate) fn both(&self) -> impl Iterator<Item = Retention> {
        self.shared.into_iter().chain([self.by_default])
    }

    /// Returns the retention that clients see: an active compliance retention, or else the longer one.
    fn shown(&self, now: UnixMillis) -> Option<Retention> {
        let is_binding = |retention: &Retention| retention.mode == RetentionMode::Compliance && retention.until > now;
        self.both().max_by_key(|retention| (is_binding(retention), retention.until))
    }
}

impl VersionRow {
    /// Returns the original body, if this is a replica that was encrypted when it arrived.
    pub fn clear_body(&self) -> Option<&ClearBody> {
        self.replica.as_ref()?.clear_body.as_ref()
    }

    /// Returns the row as other buckets see it. If the body was encrypted here, the field `body` of the result gives
    /// only the lengths of the original, and not the place of any bytes.
    pub fn without_defaults(mut self) -> Self {
        self.meta.lock = self.shared_lock();
        let Some(replica) = &mut self.replica else { return self };
        replica.retentions = None;
        if let Some(ClearBody { facts, parts, .. }) = replica.clear_body.take() {
            self.body = match parts {
                Some(parts) => BodyPlace::Upload(UploadPlace { parts, ..UploadPlace::default() }),
                None => BodyPlace::Inline(InlinePlace { length: facts.size }),
            };
            (self.facts, self.meta.encryption) = (facts, None);
        }
        self
    }

    pub(crate) fn retentions(&self) -> Option<&Retentions> {
        self.replica.as_ref()?.retentions.as_ref()
    }

    /// Returns the lock without the bucket's default retention.
    pub(crate) fn shared_lock(&self) -> Option<ObjectLock> {
        let Some(retentions) = self.retentions() else { return self.meta.lock.clone() };
        let lock = ObjectLock { retention: retentions.shared, ..self.meta.lock.clone().unwrap_or_default() };
        let shows_lifted_hold = self.stamps.as_ref().is_some_and(|stamps| stamps.legal_hold > stamps.retention);
        (lock != ObjectLock::default() || shows_lifted_hold).then_some(lock)
    }

    /// Sets the lock that is replicated. A default retention stays in force.
    pub(crate) fn set_shared_lock(&mut self, lock: Option<ObjectLock>, now: UnixMillis) {
        self.meta.lock = lock;
        if let Some(retentions) = self.replica.as_mut().and_then(|replica| replica.retentions.as_mut()) {
            let lock = self.meta.lock.get_or_insert_default();
            retentions.shared = lock.retention;
            lock.retention = retentions.shown(now);
        }
    }
}
