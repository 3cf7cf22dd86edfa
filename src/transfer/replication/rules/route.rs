//! The rules of a bucket, grouped by destination.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cairn_catalog::query::{Delivery, DeliveryState, VersionFilter};
use cairn_catalog::rows::{BucketAddress, ReaderId, Selection, VersionRow};
use cairn_s3::replication::{ReplicationStatus, ShownReplication};
use cairn_types::record::record;
use cairn_types::s3::StorageClass;
use cairn_types::{CanonicalId, ClusterId, ObjectKey, UnixMillis};

use super::{Rule, Rules, WriteBack};
use crate::remote::remote_of;

/// The enabled rules from one bucket to one destination.
#[derive(Clone, PartialEq, Debug)]
pub struct ReplicationRoute {
    pub destination: BucketAddress,
    pub destination_owner: Option<CanonicalId>,
    /// The reader that follows the bucket's feed for this route.
    pub reader: ReaderId,
    /// From this time on, the destination has always had an enabled rule. The reader stores such a time too, but a
    /// recovery can lose the reader.
    pub added: Option<UnixMillis>,
    pub selection: Selection,
    pub paused: bool,
    pub write_back: Option<WriteBack>,
    /// One entry for each filter of `selection`.
    translations: Vec<Translation>,
}

record! {
    /// The ways in which a rule makes a replica differ from its original.
    #[derive(Eq)]
    pub struct Translation {
        1 => pub class: Option<StorageClass>,
        /// Whether the replica belongs to the owner of the destination bucket, even if the original's owner exists in
        /// both regions.
        2 => pub to_bucket_owner: bool,
        /// The KMS key that encrypts the replica at the destination. Used only if the original has a KMS key.
        3 => pub kms_key: Option<String>,
    }
}

impl Rules {
    /// Returns one route for each destination that has an enabled rule, sorted by destination.
    pub fn routes(&self) -> Vec<ReplicationRoute> {
        let mut routes = BTreeMap::new();
        for rule in self.by_priority() {
            let route = routes.entry(&rule.destination).or_insert_with(|| ReplicationRoute {
                destination: rule.destination.clone(),
                destination_owner: rule.destination_owner.clone(),
                reader: ReaderId::of(&rule.destination),
                added: rule.route_added,
                selection: Selection::default(),
                paused: self.paused.contains(&rule.destination),
                write_back: rule.options.write_back.clone(),
                translations: Vec::new(),
            });
            route.selection.filters.extend_from_slice(&rule.filters);
            route.translations.resize(route.selection.filters.len(), rule.translation());
        }
        routes.into_values().collect()
    }

    /// Returns the enabled rules, highest priority first.
    pub(super) fn by_priority(&self) -> Vec<&Rule> {
        let mut rules: Vec<&Rule> = self.rules.iter().filter(|rule| rule.s3.is_enabled()).collect();
        rules.sort_by_key(|rule| Reverse(rule.s3.priority));
        rules
    }
}

impl Rule {
    fn translation(&self) -> Translation {
        let destination = &self.s3.destination;
        Translation {
            class: destination.class,
            to_bucket_owner: destination.translates_owner,
            kms_key: destination.kms_key.clone(),
            ..Translation::default()
        }
    }
}

impl ReplicationRoute {
    /// Returns the name of the remote that holds the destination.
    pub fn remote(&self) -> Option<&str> {
        remote_of(&self.destination)
    }

    /// Returns the filter for the versions that the rules select. Digests under this filter count the skipped replicas.
    pub fn filter(&self) -> VersionFilter {
        VersionFilter::Selected(Selection { destination: Some(self.destination.clone()), ..self.selection.clone() })
    }

    /// Returns the removed regions whose replicas the rules send like the bucket's own versions.
    pub fn adopted(&self) -> Vec<ClusterId> {
        self.selection.filters.iter().flat_map(|filter| filter.adopted.iter().copied()).collect()
    }

    /// Returns the translation for a version. If no rule matches the version's present tags, uses the tags that the
    /// version was written with.
    pub fn translation_of(&self, key: &ObjectKey, version: &VersionRow) -> Translation {
        let is_matched = self.selection.filters.iter().any(|filter| filter.matches(key, &version.meta.tags));
        let first = version.first_tags.as_ref().filter(|_| !is_matched);
        self.translation(key, first.map_or(&version.meta.tags, |first| &first.tags))
    }

    /// Returns the translation of the rule with the highest priority among those that match this key and these tags.
    pub fn translation(&self, key: &ObjectKey, tags: &[(String, String)]) -> Translation {
        let mut rules = self.selection.filters.iter().zip(&self.translations);
        rules
            .find(|(filter, _)| filter.matches(key, tags))
            .map(|(_, translation)| translation.clone())
            .unwrap_or_default()
    }
}

/// Returns the readers of the routes that send neither this version nor its changes. Lifecycle does not wait for them,
/// so a destination that is down holds back only the versions that it is meant to get.
pub fn exempt_readers<'a>(
    routes: impl IntoIterator<Item = &'a ReplicationRoute>,
    key: &ObjectKey,
    version: &VersionRow,
) -> Vec<ReaderId> {
    // A replica's field `feed` is set only when a client of this bucket changes it.
    let changed_replica = version.replica.as_ref().filter(|_| version.feed.is_some());
    let goes_back = |route: &ReplicationRoute| {
        changed_replica.is_some_and(|replica| replica.source == route.destination)
            && route.selection.selects_replica_change(key, version)
    };
    let exempt = routes.into_iter().filter(|route| !route.selection.selects(key, version) && !goes_back(route));
    exempt.map(|route| route.reader).collect()
}

/// Returns the replication headers of a version. `deliveries` is the shard's answer for each reader of the bucket. As
/// on AWS, the status shown is the worst one among all destinations.
pub fn shown_replication(
    routes: &[ReplicationRoute],
    key: &ObjectKey,
    version: &VersionRow,
    deliveries: &[Delivery],
) -> ShownReplication {
    if let Some(replica) = &version.replica {
        return ShownReplication { status: Some(ReplicationStatus::Replica), arrived: Some(replica.arrived) };
    }
    let statuses = routes.iter().filter(|route| route.selection.selects(key, version)).map(|route| {
        match deliveries.iter().find(|delivery| delivery.reader == route.reader).map(|delivery| delivery.state) {
            Some(DeliveryState::Completed) => ReplicationStatus::Completed,
            Some(DeliveryState::Failed) => ReplicationStatus::Failed,
            Some(DeliveryState::Pending) | None => ReplicationStatus::Pending,
        }
    });
    let worst = statuses.max_by_key(|status| match status {
        ReplicationStatus::Completed | ReplicationStatus::Replica => 0,
        ReplicationStatus::Pending => 1,
        ReplicationStatus::Failed => 2,
    });
    ShownReplication { status: worst, arrived: None }
}
