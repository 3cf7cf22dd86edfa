//! Decides which versions a bucket replicates to one destination. The code that sends versions, the code that reports
//! their replication status, and the comparison of buckets all use this module. So they cannot disagree.

use cairn_types::planted::Bug;
use cairn_types::record::record;
use cairn_types::{ClusterId, ConfigVersion, ObjectKey, VersionOrder};

use super::bucket::BucketAddress;
use super::encryption::EncryptionMode;
use super::import::MigrationId;
use super::replica::{RemovalRow, Stamps};
use super::version::VersionRow;

record! {
    /// The conditions and options of one enabled replication rule.
    #[derive(Eq)]
    pub struct RuleFilter {
        /// The key must begin with one of these prefixes. An empty list matches every key.
        1 => pub prefixes: Vec<String>,
        /// The version must have all of these tags.
        2 => pub tags: Vec<(String, String)>,
        /// The key must begin with none of these prefixes.
        3 => pub excluded_prefixes: Vec<String>,
        /// The version must have none of these tags.
        4 => pub excluded_tags: Vec<(String, String)>,
        /// The configuration version of the bucket in which the rule first appeared.
        5 => pub since: ConfigVersion,
        /// Whether the rule also applies to versions that were written before `since`.
        6 => pub existing: bool,
        /// Whether delete markers are replicated.
        7 => pub markers: bool,
        /// Whether versions that are encrypted with a KMS key are replicated.
        8 => pub kms_objects: bool,
        /// Whether a change to a replica's tags, ACL or lock goes back to the replica's source.
        9 => pub replica_modifications: bool,
        /// Whether removals by version id are replicated (like the action `ALL` in Alibaba Cloud OSS).
        10 => pub removals: bool,
        /// The first configuration version in which `removals` applies. Earlier removals are not replicated.
        11 => pub removals_since: ConfigVersion,
        /// The removed regions whose replicas the rule *adopts*: it sends them like the bucket's own versions. Empty
        /// before format 2.
        12 => pub adopted: Vec<ClusterId>,
        /// Set if the destination is the source of this migration. The rule then leaves out the migration's own
        /// changes. Needs format 2.
        13 => pub writes_back: Option<MigrationId>,
    }
}

record! {
    /// The rules from one bucket to one destination. The first rule that applies to a version decides whether the
    /// version is replicated.
    #[derive(Eq)]
    pub struct Selection {
        /// The filters, highest priority first.
        1 => pub filters: Vec<RuleFilter>,
        /// The destination. If a query for digests names it, the answer also counts the skipped replicas.
        2 => pub destination: Option<BucketAddress>,
    }
}

impl Selection {
    /// Returns whether the destination should hold a replica of this version.
    pub fn selects(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        self.rule_of(key, version).is_some()
    }

    /// Returns the position in `filters` of the rule that replicates this version; `None` if the version is not
    /// replicated.
    pub fn rule_of(&self, key: &ObjectKey, version: &VersionRow) -> Option<usize> {
        if version.stays_local() {
            return None;
        }
        let position = self.filters.iter().position(|filter| filter.applies_to(key, version))?;
        self.filters[position].takes_kind_of(version).then_some(position)
    }

    /// Returns whether a rule adopts the replicas that came from `source`.
    pub fn adopts(&self, source: &BucketAddress) -> bool {
        self.filters.iter().any(|filter| filter.adopts(source))
    }

    /// Returns whether the version is a *skipped replica*: it came from a third bucket and meets the conditions of a
    /// rule, but is not sent on. Needs the field `destination`.
    pub fn skips_replica(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        version.replica.as_ref().is_some_and(|replica| Some(&replica.source) != self.destination.as_ref())
            && self.first_match(key, &version.meta.tags).is_some()
            && !self.selects(key, version)
            && !Bug::OrphanedReplicasIgnored.is_planted()
    }

    /// Returns whether a change to this replica is sent back to the replica's source. The caller must check that the
    /// destination is that source.
    ///
    /// Suppose that a rule requires a tag, and a client removes this tag from the replica. That change must be sent
    /// back too. But a replica does not record its original tags. So if its tags have changed and now match no rule,
    /// only the rules' conditions on the object key are checked.
    pub fn selects_replica_change(&self, key: &ObjectKey, replica: &VersionRow) -> bool {
        let is_retagged = replica.stamps.as_ref().is_some_and(|stamps| stamps.tags != VersionOrder::default());
        let goes_back = match self.first_match(key, &replica.meta.tags) {
            Some(filter) => filter.replica_modifications,
            None => is_retagged && self.filters.iter().any(|filter| filter.replica_modifications && filter.covers(key)),
        };
        replica.replica.is_some() && goes_back
    }

    /// Returns whether the destination should remove its copy too. If the removed version was a replica, the caller
    /// must check that the destination is the replica's source. A rule never applies to removals that are older than
    /// the rule: the client that removed the version expected the other copy to stay.
    ///
    /// The removal of a delete marker destroys no data. So every rule that replicates markers selects it. No rule
    /// selects an expiration.
    pub fn selects_removal(&self, key: &ObjectKey, removal: &RemovalRow) -> bool {
        let by_first_tags = || self.first_match(key, &removal.first_tags.as_ref()?.tags);
        let filter = self.first_match(key, &removal.tags).or_else(by_first_tags).filter(|_| !removal.expired);
        filter.filter(|filter| !filter.is_source_of(removal.migration)).is_some_and(|filter| {
            (removal.marker && filter.markers) || (filter.removals && removal.config_version >= filter.removals_since)
        })
    }

    /// Returns whether a key meets the conditions on prefixes of any rule.
    pub fn covers_key(&self, key: &ObjectKey) -> bool {
        self.filters.iter().any(|filter| filter.covers(key))
    }

    fn first_match(&self, key: &ObjectKey, tags: &[(String, String)]) -> Option<&RuleFilter> {
        self.filters.iter().find(|filter| filter.matches(key, tags))
    }
}

impl RuleFilter {
    /// Returns whether a key and the tags of its version meet the rule's conditions.
    pub fn matches(&self, key: &ObjectKey, tags: &[(String, String)]) -> bool {
        self.covers(key)
            && self.tags.iter().all(|tag| tags.contains(tag))
            && !self.excluded_tags.iter().any(|tag| tags.contains(tag))
    }

    fn adopts(&self, source: &BucketAddress) -> bool {
        self.adopted.contains(&source.cluster) && !Bug::OrphanedReplicasIgnored.is_planted()
    }

    /// Returns whether the rule's destination is the source of `migration`.
    fn is_source_of(&self, migration: Option<MigrationId>) -> bool {
        migration.is_some() && migration == self.writes_back
    }

    /// Returns whether a key meets the rule's conditions on prefixes.
    fn covers(&self, key: &ObjectKey) -> bool {
        let begins_key = |prefix: &String| key.as_bytes().starts_with(prefix.as_bytes());
        (self.prefixes.is_empty() || self.prefixes.iter().any(begins_key))
            && !self.excluded_prefixes.iter().any(begins_key)
    }

    /// Returns whether the rule selects this version. A version that met the rule when it was written stays selected,
    /// whatever happens to its tags.
    fn applies_to(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        if let Some(replica) = &version.replica {
            return self.adopts(&replica.source) && self.matches(key, &version.meta.tags);
        }
        if self.is_source_of(version.migration()) {
            let mut stamps =
                version.stamps.iter().flat_map(|stamps| [stamps.tags, stamps.retention, stamps.legal_hold]);
            return self.covers(key) && stamps.any(Stamps::is_by_client);
        }
        let is_newer = version.feed.as_ref().is_some_and(|mark| mark.written_under >= self.since);
        ((self.existing || is_newer) && self.matches(key, &version.meta.tags))
            || (is_newer && version.first_tags.as_ref().is_some_and(|first| self.matches(key, &first.tags)))
    }

    /// Returns whether the rule replicates this kind of version. A delete marker needs the option `markers`. A version
    /// that is encrypted with a KMS key needs the option `kms_objects`, unless it is a replica that is sent in
    /// clear text, or was written with SSE-S3.
    fn takes_kind_of(&self, version: &VersionRow) -> bool {
        match version.meta.encryption.as_ref().map(|encryption| encryption.mode) {
            _ if version.is_marker() => self.markers,
            _ if version.meta.encryption.as_ref().is_some_and(|encryption| encryption.was_managed) => true,
            Some(EncryptionMode::Kms | EncryptionMode::KmsDual) => self.kms_objects || version.clear_body().is_some(),
            Some(EncryptionMode::Managed | EncryptionMode::Customer) | None => true,
        }
    }
}
