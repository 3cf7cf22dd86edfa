//! Submits the actions of lifecycle rules.
//!
//! Each call takes any number of actions in one bucket, in any order, and returns their outcomes in that order. It must
//! name a version or upload at most once.
//!
//! # Cancel safety
//! After an error or a dropped call, some actions may have taken effect. Repeating one is harmless: its outcome is then
//! `Changed`.

use std::cmp::Ordering;

use cairn_catalog::command::{
    ChangeClasses, ClassChange, Decision, DueUpload, DueVersion, ExpireUploads, ExpireVersions, TypedCommand,
};
use cairn_catalog::limits::ACTIONS_PER_COMMAND_MAX;
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::{Acted, ActionOutcome, Refusal};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::planted::Bug;
use cairn_types::{CanonicalId, ObjectKey};

use crate::bucket_view::BucketView;
use crate::error::{BucketRefusal, ObjectError};
use crate::objects::{Objects, unexpected_answer};

impl Objects {
    /// Expires versions. `owner` owns the new delete markers.
    #[boxed]
    pub async fn expire(
        &self,
        bucket: &BucketView,
        owner: &CanonicalId,
        decisions: Vec<Decision>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let due =
            |decision: Decision| DueVersion { versioning: bucket.versioning_of(&[&decision.scope.key]), decision };
        let command = |decisions: Vec<Decision>| ExpireVersions {
            versions: decisions.into_iter().map(due).collect(),
            owner: owner.clone(),
            ..ExpireVersions::default()
        };
        self.act(bucket, &decisions, command).await
    }

    /// Aborts incomplete uploads.
    #[boxed]
    pub async fn expire_uploads(
        &self,
        bucket: &BucketView,
        uploads: Vec<DueUpload>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let command = |uploads| ExpireUploads { scope: bucket.scope(), uploads, ..ExpireUploads::default() };
        self.act(bucket, &uploads, command).await
    }

    /// Changes the storage class of versions. Moves no bytes.
    #[boxed]
    pub async fn change_classes(
        &self,
        bucket: &BucketView,
        changes: Vec<ClassChange>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        self.act(bucket, &changes, |changes| ChangeClasses { changes, ..ChangeClasses::default() }).await
    }

    /// Fails if the bucket has another configuration by now, or if a restore of the metadata is unfinished. Only the
    /// root shard knows both: a gateway can crash after it has deleted the rules there, and before it has told the
    /// bucket's shards.
    #[boxed]
    pub async fn confirm_rules(&self, bucket: &BucketView) -> Result<(), ObjectError> {
        let (client, deadline) = (self.metadata(), self.0.catalog_deadline());
        if client.has_unfinished_restore(deadline).await? {
            return Err(MetadataError::Refused(Refusal::RestoreUnfinished).into());
        }
        let query = FindBucket { bucket: bucket.id, ..FindBucket::default() };
        match client.query(Route::ROOT, query, deadline).await.map(|found| found.row.config_version) {
            Ok(present) if present == bucket.config_version || Bug::DeletedRuleObeyed.is_planted() => Ok(()),
            Ok(present) => Err(ObjectError::Bucket(BucketRefusal::Stale(present))),
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Err(ObjectError::Bucket(BucketRefusal::Unknown)),
            Err(error) => Err(error.into()),
        }
    }

    async fn act<A: Action, C: TypedCommand<Reply = Acted>>(
        &self,
        bucket: &BucketView,
        actions: &[A],
        command: impl Fn(Vec<A>) -> C,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let mut sorted: Vec<usize> = (0..actions.len()).collect();
        sorted.sort_by(|one, other| {
            let (one, other) = (&actions[*one], &actions[*other]);
            one.key().cmp(other.key()).then_with(|| one.compare_within_key(other))
        });
        let (mut left, mut outcomes) = (&sorted[..], vec![ActionOutcome::Changed; actions.len()]);
        while let Some(next) = left.chunks(ACTIONS_PER_COMMAND_MAX).next() {
            self.confirm_rules(bucket).await?;
            let route = Route::Key(bucket.id, actions[next[0]].key().as_bytes());
            let command = command(next.iter().map(|position| actions[*position].clone()).collect());
            // A restore ends all sessions. So the command must not be repeated under the next session, as others are.
            let acted = match self.session().submit(route, command, self.0.catalog_deadline()).await {
                Err(lost @ MetadataError::SessionLost { .. }) => return Err(ObjectError::Metadata(lost)),
                acted => acted?.outcomes,
            };
            if !(1..=next.len()).contains(&acted.len()) {
                return Err(unexpected_answer().into());
            }
            left = &left[acted.len()..];
            next.iter().zip(acted).for_each(|(position, outcome)| outcomes[*position] = outcome);
        }
        Ok(outcomes)
    }
}

/// Gives actions the order that their command demands.
trait Action: Clone {
    fn key(&self) -> &ObjectKey;
    fn compare_within_key(&self, other: &Self) -> Ordering;
}

impl Action for Decision {
    fn key(&self) -> &ObjectKey {
        &self.scope.key
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.order.cmp(&other.order)
    }
}

impl Action for ClassChange {
    fn key(&self) -> &ObjectKey {
        self.decision.key()
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.decision.compare_within_key(&other.decision)
    }
}

impl Action for DueUpload {
    fn key(&self) -> &ObjectKey {
        &self.key
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.upload.cmp(&other.upload)
    }
}
