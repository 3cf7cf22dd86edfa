//! Submits the actions of lifecycle rules.
//!
//! Each call takes any number of actions in one bucket, in any order, and returns their outcomes in that order. It must
//! name a version or upload at most once.
//!
//! # Cancel safety
//! After an error or a dropped call, some actions may have taken effect. Repeating one is harmless: its outcome is then
//! `Changed`.

use std::cmp::Ordering;

use bytes::Bytes;
use cairn_catalog::command::{
    BucketScope, ChangeClasses, ClassChange, Decision, DueUpload, DueVersion, ExpireUploads, ExpireVersions,
    TypedCommand,
};
use cairn_catalog::limits::ACTIONS_PER_COMMAND_MAX;
use cairn_catalog::query::{BucketFound, FindBucket};
use cairn_catalog::reply::{Acted, ActionOutcome, Refusal};
use cairn_catalog::rows::{BucketState, SOURCE_DOCUMENT, VersioningMode};
use cairn_metadata::{DeletionPermit, MetadataError, NoPermit, Route};
use cairn_runtime::boxed;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::planted::Bug;
use cairn_types::{CanonicalId, ConfigVersion, ObjectKey, UnixMillis};

use crate::bucket_view::BucketView;
use crate::error::{BucketRefusal, ObjectError};
use crate::limits::ACTION_TRIES_MAX;
use crate::objects::{Objects, unexpected_answer};

/// A bucket as it was when its rules ordered an action.
#[derive(Clone, Debug)]
pub struct RuledView {
    pub view: BucketView,
    /// The action holds under every later configuration with these facts. Without them, it holds under no other.
    pub facts: Option<RuleFacts>,
}

/// The parts of a bucket's configuration that can make an action wrong. Tags, policies and the like cannot.
#[derive(Clone, PartialEq, Debug)]
pub struct RuleFacts {
    owner: CanonicalId,
    state: BucketState,
    versioning: VersioningMode,
    documents: [Option<Bytes>; 4],
}

impl RuleFacts {
    pub fn of(bucket: &BucketFound) -> Self {
        let names = [
            cairn_s3::lifecycle::DOCUMENT,
            BucketConfiguration::Versioning.parameter(),
            BucketConfiguration::Replication.parameter(),
            SOURCE_DOCUMENT,
        ];
        let find = |name| bucket.documents.iter().find(|(known, _)| known == name).map(|(_, found)| found.clone());
        let row = &bucket.row;
        Self {
            owner: row.owner.clone(),
            state: row.state,
            versioning: row.settings.versioning,
            documents: names.map(find),
        }
    }
}

impl From<&BucketView> for RuledView {
    fn from(view: &BucketView) -> Self {
        Self { view: view.clone(), facts: None }
    }
}

impl Objects {
    /// Asks for the permit for one batch of actions. Its time decides which of them are due.
    #[boxed]
    pub async fn permit_actions(&self) -> Result<DeletionPermit, ObjectError> {
        self.metadata().permit_deletion(self.0.catalog_deadline()).await.map_err(|refusal| match refusal {
            NoPermit::Doubt(_) => ObjectError::Metadata(MetadataError::Refused(Refusal::RestoreUnfinished)),
            NoPermit::Unknown(error) => error.into(),
        })
    }

    /// Expires versions. `owner` owns the new delete markers.
    #[boxed]
    pub async fn expire(
        &self,
        permit: &DeletionPermit,
        bucket: &RuledView,
        owner: &CanonicalId,
        decisions: Vec<Decision>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let command = |scope: BucketScope, decisions: Vec<Decision>| {
            let due = |decision: Decision| DueVersion {
                versioning: bucket.view.versioning_of(&[&decision.scope.key]),
                decision: decision.under(scope.config_version),
            };
            let versions = decisions.into_iter().map(due).collect();
            ExpireVersions { versions, owner: owner.clone(), ..ExpireVersions::default() }
        };
        self.act(permit, bucket, &decisions, command).await
    }

    /// Aborts incomplete uploads.
    #[boxed]
    pub async fn expire_uploads(
        &self,
        permit: &DeletionPermit,
        bucket: &RuledView,
        uploads: Vec<DueUpload>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        self.act(permit, bucket, &uploads, |scope, uploads| ExpireUploads { scope, uploads, ..Default::default() })
            .await
    }

    /// Changes the storage class of versions. Moves no bytes.
    #[boxed]
    pub async fn change_classes(
        &self,
        permit: &DeletionPermit,
        bucket: &RuledView,
        changes: Vec<ClassChange>,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let command = |scope: BucketScope, changes: Vec<ClassChange>| {
            let confirmed =
                |change: ClassChange| ClassChange { decision: change.decision.under(scope.config_version), ..change };
            ChangeClasses { changes: changes.into_iter().map(confirmed).collect(), ..ChangeClasses::default() }
        };
        self.act(permit, bucket, &changes, command).await
    }

    /// Returns the configuration version under which to send the next command. Fails if the bucket has other
    /// [`RuleFacts`] by now, or if the permit is withheld by now. Only the root shard knows both: a gateway can crash
    /// after it has deleted the rules there, and before it has told the bucket's shards.
    #[boxed]
    pub async fn confirm_rules(&self, bucket: &RuledView) -> Result<ConfigVersion, ObjectError> {
        self.permit_actions().await?;
        let query = FindBucket { bucket: bucket.view.id, ..FindBucket::default() };
        let found = match self.metadata().query(Route::ROOT, query, self.0.catalog_deadline()).await {
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Err(ObjectError::Bucket(BucketRefusal::Unknown)),
            found => found.map_err(ObjectError::from),
        }?;
        let present = found.row.config_version;
        if present == bucket.view.config_version || Bug::DeletedRuleObeyed.is_planted() {
            Ok(bucket.view.config_version)
        } else if bucket.facts == Some(RuleFacts::of(&found)) {
            Ok(present)
        } else {
            Err(ObjectError::Bucket(BucketRefusal::Stale(present)))
        }
    }

    async fn act<A: Action, C: TypedCommand<Reply = Acted>>(
        &self,
        permit: &DeletionPermit,
        bucket: &RuledView,
        actions: &[A],
        command: impl Fn(BucketScope, Vec<A>) -> C,
    ) -> Result<Vec<ActionOutcome>, ObjectError> {
        let mut sorted: Vec<usize> = (0..actions.len()).filter(|at| actions[*at].due() <= permit.now()).collect();
        sorted.sort_by(|one, other| {
            let (one, other) = (&actions[*one], &actions[*other]);
            one.key().cmp(other.key()).then_with(|| one.compare_within_key(other))
        });
        let mut left = &sorted[..];
        let mut outcomes = vec![ActionOutcome::NotDue; actions.len()];
        let mut tries = 1;
        while let Some(next) = left.chunks(ACTIONS_PER_COMMAND_MAX).next() {
            let scope = BucketScope { config_version: self.confirm_rules(bucket).await?, ..bucket.view.scope() };
            let route = Route::Key(scope.bucket, actions[next[0]].key().as_bytes());
            let command = command(scope, next.iter().map(|position| actions[*position].clone()).collect());
            // A restore ends all sessions. So the command must not be repeated under the next session, as others are.
            let acted = match self.session().submit(route, command, self.0.catalog_deadline()).await {
                Err(lost @ MetadataError::SessionLost { .. }) => return Err(ObjectError::Metadata(lost)),
                Err(MetadataError::Refused(Refusal::StaleConfiguration(_))) if tries < ACTION_TRIES_MAX => {
                    tries += 1;
                    continue;
                }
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
    fn due(&self) -> UnixMillis;
    fn compare_within_key(&self, other: &Self) -> Ordering;
}

impl Action for Decision {
    fn key(&self) -> &ObjectKey {
        &self.scope.key
    }

    fn due(&self) -> UnixMillis {
        self.due
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.order.cmp(&other.order)
    }
}

impl Action for ClassChange {
    fn key(&self) -> &ObjectKey {
        self.decision.key()
    }

    fn due(&self) -> UnixMillis {
        self.decision.due
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.decision.compare_within_key(&other.decision)
    }
}

impl Action for DueUpload {
    fn key(&self) -> &ObjectKey {
        &self.key
    }

    fn due(&self) -> UnixMillis {
        self.due
    }

    fn compare_within_key(&self, other: &Self) -> Ordering {
        self.upload.cmp(&other.upload)
    }
}
