//! Turns a rule of OSS's cross-region replication into an ordinary rule.

use std::collections::BTreeSet;

use cairn_s3::limits::{REPLICATION_DESTINATIONS_MAX, REPLICATION_RULES_MAX};
use cairn_s3::oss::replication::RequestedRule;
use cairn_s3::replication::Switch;
use cairn_s3::{S3Error, S3ErrorCode};

use super::{ADMINISTRATORS_ROLE, NewRule, Rules};
use crate::destinations::Located;

impl Rules {
    /// Returns the rules with one more at their end.
    ///
    /// # Errors
    /// `BucketReplicationAlreadyExist` if a rule has this destination; `TooManyReplicationRules`; `InvalidArgument` for
    /// an id that is taken, and for too many prefixes.
    pub fn with_requested(mut self, id: &str, requested: &RequestedRule, to: Located) -> Result<Self, S3Error> {
        if self.has_destination(&to.address) {
            return Err(S3ErrorCode::BucketReplicationAlreadyExist.into());
        }
        let destinations: BTreeSet<_> = self.rules.iter().map(|rule| &rule.s3.destination.bucket).collect();
        if self.rules.len() >= REPLICATION_RULES_MAX || destinations.len() >= REPLICATION_DESTINATIONS_MAX {
            return Err(S3ErrorCode::TooManyReplicationRules.into());
        }
        let RequestedRule { prefixes, removals, existing, kms_objects, kms_key, labels, .. } = requested.clone();
        let (destination, region) = (to.address, Some(to.region));
        let new = NewRule { destination, region, existing, prefixes, removals, ..NewRule::default() };
        self.use_second_schema();
        let mut rule = new.into_rule(id.to_owned(), self.unused_priority())?;
        rule.destination_owner = to.owner;
        rule.options.labels = Some(labels);
        // S3's document can select objects with KMS keys only together with a key for the replicas.
        rule.options.kms_objects = kms_objects == Some(Switch::Enabled) && kms_key.is_none();
        if !rule.options.kms_objects {
            rule.s3.source_selection.get_or_insert_default().kms_objects = kms_objects;
            rule.s3.destination.kms_key = kms_key;
        }
        self.rules.push(rule);
        if self.role.is_empty() {
            ADMINISTRATORS_ROLE.clone_into(&mut self.role);
        }
        self.configuration().check().map(|()| self)
    }
}
