//! Remembers which settings a migration has written, to tell them from the operator's.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::query::ListPosition;
use cairn_catalog::rows::{MigrationId, Quota};
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Migration};
use cairn_objects::ListRequest;
use cairn_types::record::{Record, record};
use cairn_types::{BucketId, Digest128};

use super::kind::Kind;
use crate::ProofError;

pub(super) const DOCUMENT: &str = "source-settings";

record! {
    pub struct Memory {
        1 => pub migration: MigrationId,
        /// Whether the target had objects before the migration.
        2 => pub had_objects: bool,
        /// By the name of the sub-resource.
        3 => pub settings: BTreeMap<String, Remembered>,
        /// The stored form of the lifecycle rules that start at `finish`.
        4 => pub waiting_lifecycle: Option<Bytes>,
        5 => pub is_finished: bool,
        /// The settings that the migration is about to change. Any other change is the operator's, even if it agrees
        /// with the source.
        6 => pub changing: Vec<String>,
        /// The target's prefix. A later start can inherit the migration's id with a wider or narrower one.
        7 => pub prefix: String,
        /// The source's quota, which starts at `finish`.
        55 => pub waiting_quota: Option<Quota>,
        /// Keys of the source that passes ask for by name, sorted.
        56 => pub named_keys: Vec<String>,
    }
}

record! {
    /// The fingerprints of a setting when it was last copied. An absent one means "not set".
    pub struct Remembered {
        1 => pub source: Option<Digest128>,
        2 => pub copy: Option<Digest128>,
        /// Whether the operator has made the setting, so that it only looks like a copy.
        3 => pub is_own: bool,
    }
}

impl Memory {
    /// Returns the stored memory, or a new one for a migration that has copied nothing yet.
    pub(super) async fn of(model: &Model, bucket: &Bucket, migration: &Migration) -> Result<Self, ProofError> {
        let earlier = match Self::stored_by(bucket, migration) {
            Some(stored) if stored.prefix == migration.prefix => return Ok(stored),
            Some(stored) if migration.prefix.starts_with(&stored.prefix) => return Ok(stored.keeping_policy(migration)),
            Some(stored) if !stored.prefix.starts_with(&migration.prefix) => stored.keeping_policy(migration),
            other => other.unwrap_or_default(),
        };
        let prefix = migration.prefix.clone().into();
        let first = ListRequest { prefix, delimiter: Bytes::new(), after: ListPosition::Start, max: 1 };
        let exists = bucket.id != BucketId::default();
        let had_objects = exists && !model.objects().list_versions(&bucket.view(), first).await?.entries.is_empty();
        Ok(Self { migration: migration.id, had_objects, ..earlier.for_prefix_of(migration) })
    }

    /// Drops the settings that wait for `finish`, because they were read for other keys.
    fn for_prefix_of(self, migration: &Migration) -> Self {
        Self { prefix: migration.prefix.clone(), waiting_lifecycle: None, waiting_quota: None, ..self }
    }

    pub(super) fn stored_by(bucket: &Bucket, migration: &Migration) -> Option<Self> {
        Self::stored(bucket).filter(|stored| stored.migration == migration.id)
    }

    fn stored(bucket: &Bucket) -> Option<Self> {
        Self::decode(bucket.document(DOCUMENT)?.clone()).ok()
    }

    /// Returns whether the bucket's policy is an unchanged copy for a prefix that lacks some keys of `migration`.
    pub(super) fn has_policy_for_other_keys(bucket: &Bucket, migration: &Migration) -> bool {
        let earlier = Self::stored(bucket).filter(|stored| !migration.prefix.starts_with(&stored.prefix));
        let copy = earlier.and_then(|earlier| earlier.settings.get(Kind::POLICY.name())?.copy);
        copy.is_some() && copy == Kind::POLICY.fingerprint_in(bucket)
    }

    /// Keeps a copied policy as it is, because it also protects the earlier copies outside the new prefix.
    fn keeping_policy(mut self, migration: &Migration) -> Self {
        if let Some(policy) = self.settings.get_mut(Kind::POLICY.name()) {
            policy.is_own |= policy.copy.is_some();
        }
        self.for_prefix_of(migration)
    }
}

#[cfg(test)]
mod tests {
    use super::{Kind, Memory, MigrationId, Record, Remembered};

    #[test]
    fn the_memory_and_its_fingerprints_keep_their_bytes() {
        let source = Kind::POLICY.fingerprint_of(r#"{"Statement": [{"Action": ["b", "a"]}]}"#);
        let copy = Kind::POLICY.fingerprint_of(r#"{"Statement":{"Action":["a","b"]}}"#);
        assert_eq!(source, copy);
        let memory = Memory {
            migration: MigrationId { number: 1 },
            had_objects: true,
            settings: [("policy".to_owned(), Remembered { source, copy, is_own: true, ..Remembered::default() })]
                .into(),
            waiting_lifecycle: Some("rules".into()),
            is_finished: true,
            changing: vec!["cors".to_owned()],
            prefix: "p/".to_owned(),
            ..Memory::default()
        };
        assert_eq!(Memory::decode(memory.encode()).unwrap(), memory);
        assert_eq!(format!("{:x}\n", memory.encode()), include_str!("../golden/settings.hex"));
    }
}
