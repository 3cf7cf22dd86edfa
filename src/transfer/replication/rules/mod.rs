//! The replication rules of a bucket: S3's configuration, and extra facts that cannot be expressed in S3's document.
//!
//! # Invariants
//! Once [`store()`] has succeeded, every later write of the bucket is in a feed that the rule's reader will read.
//! Editing a rule never drops a version that both the old and the new rule select.

mod document;
mod history;
mod requested;
mod route;
mod store;

use std::collections::BTreeSet;

use cairn_catalog::rows::{BucketAddress, ReaderId, RuleFilter};
use cairn_s3::replication::{
    BucketArn, Destination, Filter, ReplicationConfiguration, ReplicationRule, RuleScope, SourceSelection, Switch,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, CanonicalId, ClusterId, UnixMillis};

pub use document::{DOCUMENT, ExtraOptions, UnreadableRules, WriteBack};
pub(crate) use history::common_prefixes;
pub use route::{ReplicationRoute, Translation, exempt_readers, shown_replication};
pub use store::{BaseConfiguration, RulesError, change, check_source, store};

use crate::limits::RULE_PREFIXES_MAX;
use crate::remote::remote_of;

/// The IAM role in a configuration that was made by an administrator's command. S3's document must name a role.
const ADMINISTRATORS_ROLE: &str = "arn:aws:iam::000000000000:role/cairn-replication";

/// All rules of one bucket.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Rules {
    pub role: String,
    pub rules: Vec<Rule>,
    /// The destinations to which nothing is shipped for now. Their changes wait in the feed.
    pub paused: BTreeSet<BucketAddress>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Rule {
    /// The rule as `GetBucketReplication` shows it.
    pub s3: ReplicationRule,
    /// The bucket to which the rule's ARN referred when the rule was set.
    pub destination: BucketAddress,
    /// The owner of the destination at that time. If another account later creates a bucket of that name, nothing is
    /// shipped to it.
    pub destination_owner: Option<CanonicalId>,
    pub options: ExtraOptions,
    /// The rule's own filter, followed by those that it has inherited from earlier rules. Set by [`store()`].
    pub(crate) filters: Vec<RuleFilter>,
    /// See [`ReplicationRoute::added`]. Set by [`store()`]; `None` for a disabled rule.
    pub(crate) route_added: Option<UnixMillis>,
}

/// The rule that `cairn admin replication enable` asks for. Such a rule always replicates delete markers, objects with
/// KMS keys, and changes to replicas. A remote gets delete markers only with `markers` or `removals`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct NewRule {
    pub destination: BucketAddress,
    /// The local name of the destination's region, for the ARN. `None` for a bucket of this cluster.
    pub region: Option<String>,
    /// Whether the versions that exist already are replicated too.
    pub existing: bool,
    /// The key must begin with one of these prefixes. An empty list matches every key.
    pub prefixes: Vec<String>,
    /// Whether deletes by version id are replicated.
    pub removals: bool,
    /// Whether a remote gets delete markers even without `removals`.
    pub markers: bool,
    /// The removed regions whose replicas are sent like the bucket's own versions. See [`crate::coverage::adopting`].
    pub adopted: Vec<ClusterId>,
    pub write_back: Option<WriteBack>,
}

impl Rules {
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Returns whether a rule, enabled or disabled, has this destination.
    pub fn has_destination(&self, destination: &BucketAddress) -> bool {
        self.rules.iter().any(|rule| rule.destination == *destination)
    }

    /// Returns the configuration that `GetBucketReplication` shows.
    pub fn configuration(&self) -> ReplicationConfiguration {
        let rules = self.rules.iter().map(|rule| rule.s3.clone()).collect();
        ReplicationConfiguration { role: self.role.clone(), rules }
    }

    /// Adds an administrator's rule, or replaces the one that an earlier call added for the same destination. Other
    /// rules stay.
    ///
    /// # Errors
    /// `InvalidArgument` for too many prefixes, and for a prefix or name that is invalid. `InvalidRequest` for too many
    /// rules or destinations.
    pub fn add(&mut self, new: NewRule) -> Result<(), S3Error> {
        let mut same_destination = self.rules.iter().filter(|rule| rule.destination == new.destination);
        if same_destination.any(|rule| rule.options.write_back != new.write_back) {
            let message =
                "A write-back rule must be the only rule for its destination: disable the present rule first.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
        }
        let id = format!("cairn-{}", ReaderId::of(&new.destination));
        let mut added = self.clone();
        added.rules.retain(|rule| rule.s3.id != id);
        added.use_second_schema();
        added.rules.push(new.into_rule(id, added.unused_priority())?);
        if added.role.is_empty() {
            ADMINISTRATORS_ROLE.clone_into(&mut added.role);
        }
        added.configuration().check()?;
        *self = added;
        Ok(())
    }

    /// Records the expected owner of `destination` in all rules for that destination.
    pub fn expect_owner(&mut self, destination: &BucketAddress, owner: &CanonicalId) {
        for rule in self.rules.iter_mut().filter(|rule| rule.destination == *destination) {
            rule.destination_owner = Some(owner.clone());
        }
    }

    /// Removes all rules that have this destination.
    pub fn remove(&mut self, destination: &BucketAddress) {
        self.rules.retain(|rule| rule.destination != *destination);
        self.paused.remove(destination);
    }

    /// Converts rules from S3's first schema (with `Prefix`) to its second (with `Filter` and `Priority`), without
    /// changing their meaning. S3 forbids mixing the schemas.
    fn use_second_schema(&mut self) {
        for (rule, priority) in self.rules.iter_mut().zip(1..) {
            if let RuleScope::Prefix(prefix) = &rule.s3.scope {
                let markers = rule.selects_markers();
                rule.s3.scope = RuleScope::Filter(prefix.clone().map_or(Filter::Everything, Filter::Prefix));
                rule.s3.priority = Some(priority);
                rule.s3.delete_markers = Some(Switch::of(markers));
            }
        }
    }

    fn unused_priority(&self) -> u32 {
        let used: BTreeSet<u32> = self.rules.iter().filter_map(|rule| rule.s3.priority).collect();
        (1..=u32::MAX).find(|priority| !used.contains(priority)).expect("there are fewer rules than numbers")
    }
}

impl Rule {
    pub fn new(s3: ReplicationRule, destination: BucketAddress, options: ExtraOptions) -> Self {
        Self { s3, destination, destination_owner: None, options, filters: Vec::new(), route_added: None }
    }

    /// Returns the prefixes with one of which every selected key begins.
    pub fn prefixes(&self) -> Vec<&str> {
        match self.options.prefixes.as_slice() {
            [] => vec![self.s3.scope.conditions().prefix],
            several => several.iter().map(String::as_str).collect(),
        }
    }

    pub fn is_to_remote(&self) -> bool {
        remote_of(&self.destination).is_some()
    }

    /// A remote gets deletes only if the rule says so, which a rule of the first schema cannot.
    pub fn selects_markers(&self) -> bool {
        self.s3.selects_markers() && !(self.is_to_remote() && matches!(self.s3.scope, RuleScope::Prefix(_)))
    }

    /// Returns whether the rule, enabled or not, adopts the replicas that came from `source`.
    pub(crate) fn adopts(&self, source: &BucketAddress) -> bool {
        let inherited = self.filters.iter().flat_map(|filter| &filter.adopted);
        self.options.adopted.iter().chain(inherited).any(|region| *region == source.cluster)
    }
}

impl NewRule {
    fn into_rule(self, id: String, priority: u32) -> Result<Rule, S3Error> {
        let invalid = |message: String| S3Error::with_message(S3ErrorCode::InvalidArgument, message);
        let is_too_long = |prefix: &String| prefix.len() > cairn_types::KEY_BYTES_MAX;
        if self.prefixes.len() > RULE_PREFIXES_MAX || self.prefixes.iter().any(is_too_long) {
            return Err(invalid(format!(
                "A rule can have {RULE_PREFIXES_MAX} prefixes, each at most as long as a key."
            )));
        }
        let name = &self.destination.name;
        let bucket = BucketName::parse(name).map_err(|_| invalid(format!("{name:?} is not a valid bucket name.")))?;
        let remote = remote_of(&self.destination).map(str::to_owned);
        let markers = remote.is_none() || self.markers || self.removals;
        // Parse the ARN now. An invalid ARN would make the stored document unreadable.
        let arn = BucketArn::parse(&BucketArn::new(remote.or(self.region), bucket).to_string())?;
        // S3's document has room for only one prefix. Several prefixes go into `ExtraOptions` instead.
        let (filter, prefixes) = match self.prefixes.as_slice() {
            [prefix] => (Filter::Prefix(prefix.clone()), Vec::new()),
            _ => (Filter::Everything, self.prefixes),
        };
        let s3 = ReplicationRule {
            id,
            priority: Some(priority),
            status: Switch::Enabled,
            scope: RuleScope::Filter(filter),
            source_selection: Some(SourceSelection { kms_objects: None, replica_modifications: Some(Switch::Enabled) }),
            existing_objects: self.existing.then_some(Switch::Enabled),
            delete_markers: Some(Switch::of(markers)),
            destination: Destination::plain(arn),
        };
        let (removals, adopted, write_back) = (self.removals, self.adopted, self.write_back);
        let options =
            ExtraOptions { prefixes, removals, adopted, write_back, kms_objects: true, ..ExtraOptions::default() };
        Ok(Rule::new(s3, self.destination, options))
    }
}

#[cfg(test)]
mod tests;
