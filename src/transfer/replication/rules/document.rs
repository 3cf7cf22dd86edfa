//! The stored form of a bucket's rules.

use bytes::Bytes;
use cairn_catalog::rows::{BucketAddress, MigrationId, RuleFilter};
use cairn_s3::oss::replication::RuleLabels;
use cairn_s3::replication::ReplicationConfiguration;
use cairn_types::record::{Record, record};
use cairn_types::{CanonicalId, ClusterId, ErrorKind, HasKind, UnixMillis};

use super::{Rule, Rules};

/// The name of the bucket document that holds the rules.
pub const DOCUMENT: &str = "replication";

/// The stored rules are damaged, or a newer release has written them.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the bucket's replication rules cannot be read ({0}): set them again")]
pub struct UnreadableRules(String);

impl HasKind for UnreadableRules {
    fn kind(&self) -> ErrorKind {
        ErrorKind::Corrupt
    }
}

record! {
    /// The options of a rule that S3's XML document cannot express. Some come from OSS, Alibaba Cloud's object store.
    #[derive(Eq)]
    pub struct ExtraOptions {
        /// If not empty, these prefixes replace the prefix of the S3 rule (OSS's `PrefixSet`).
        1 => pub prefixes: Vec<String>,
        /// Whether deletes by version id are replicated (OSS's action `ALL` instead of `PUT`).
        2 => pub removals: bool,
        /// Whether objects with KMS keys are replicated although the rule names no key for the replicas.
        3 => pub kms_objects: bool,
        /// The removed regions whose replicas the rule sends like the bucket's own versions. Needs format 2.
        4 => pub adopted: Vec<ClusterId>,
        /// Set if the destination is the source of a migration. Needs format 2.
        5 => pub write_back: Option<WriteBack>,
        /// Set if the rule was added through OSS. Needs format 2.
        6 => pub labels: Option<RuleLabels>,
    }
}

record! {
    #[derive(Eq)]
    pub struct WriteBack {
        1 => pub migration: MigrationId,
        /// A key gets `remote_prefix` in place of this prefix.
        2 => pub local_prefix: String,
        3 => pub remote_prefix: String,
    }
}

record! {
    pub struct RulesDocument {
        /// The S3 configuration, as XML.
        1 => pub configuration: String,
        /// One entry for each rule of the configuration, in the same order.
        2 => pub rules: Vec<RuleEntry>,
        3 => pub paused: Vec<BucketAddress>,
    }
}

record! {
    pub struct RuleEntry {
        1 => pub destination: BucketAddress,
        2 => pub options: ExtraOptions,
        3 => pub filters: Vec<RuleFilter>,
        4 => pub destination_owner: Option<CanonicalId>,
        5 => pub route_added: Option<UnixMillis>,
    }
}

impl Rules {
    /// Returns the rules among the documents of a bucket. A bucket without the document has no rules.
    pub fn of_documents(documents: &[(String, Bytes)]) -> Result<Self, UnreadableRules> {
        match documents.iter().find(|(name, _)| name == DOCUMENT) {
            Some((_, document)) => Self::decode(document),
            None => Ok(Self::default()),
        }
    }

    pub fn decode(document: &Bytes) -> Result<Self, UnreadableRules> {
        let stored = RulesDocument::decode(document.clone()).map_err(|error| UnreadableRules(error.to_string()))?;
        let ReplicationConfiguration { role, rules } = ReplicationConfiguration::parse(stored.configuration.as_bytes())
            .map_err(|error| UnreadableRules(error.to_string()))?;
        if rules.len() != stored.rules.len() {
            return Err(UnreadableRules("the number of destinations differs from the number of rules".to_owned()));
        }
        let rules = rules.into_iter().zip(stored.rules).map(|(s3, entry)| {
            let RuleEntry { destination, destination_owner, options, filters, route_added, .. } = entry;
            Rule { s3, destination, destination_owner, options, filters, route_added }
        });
        Ok(Self { role, rules: rules.collect(), paused: stored.paused.into_iter().collect() })
    }

    pub fn encode(&self) -> Bytes {
        let entry = |rule: &Rule| RuleEntry {
            destination: rule.destination.clone(),
            destination_owner: rule.destination_owner.clone(),
            options: rule.options.clone(),
            filters: rule.filters.clone(),
            route_added: rule.route_added,
            ..RuleEntry::default()
        };
        let document = RulesDocument {
            configuration: self.configuration().to_xml(),
            rules: self.rules.iter().map(entry).collect(),
            paused: self.paused.iter().filter(|paused| self.has_destination(paused)).cloned().collect(),
            ..RulesDocument::default()
        };
        document.encode()
    }
}
