//! A bucket under lifecycle rules: says what is due for each version. Walks, moves and previews share these verdicts.

use std::sync::Arc;

use cairn_catalog::apply::is_locked;
use cairn_catalog::command::{BucketScope, Decision, HeadPosition};
use cairn_catalog::query::{DeliveryState, ListedUpload, WalkedVersion};
use cairn_catalog::rows::{BodyPlace, VersioningMode};
use cairn_model::Model;
use cairn_model::buckets::{Bucket, subject_of};
use cairn_objects::RuledView;
use cairn_placement::ClusterMap;
use cairn_replication::rules::{ReplicationRoute, exempt_readers};
use cairn_s3::lifecycle::{Action, Day, Lifecycle, Standing, Step, Subject, Terms};
use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;

use crate::pages::Pages;
use crate::turn::Loaded;

pub(crate) struct RuledBucket<'a> {
    pub(crate) model: &'a Model,
    pub(crate) bucket: &'a Arc<Bucket>,
    pub(crate) ruled_view: RuledView,
    pub(crate) map: &'a ClusterMap,
    rules: Option<&'a Lifecycle>,
    terms: Terms,
}

/// The rules' orders for one version at one time.
#[derive(Default)]
pub(crate) struct Verdict {
    /// The step to take.
    pub(crate) due: Option<Step>,
    /// A due expiration that only hides the version. As on AWS, it follows the transition in `due`.
    pub(crate) then: Option<Step>,
    /// A due removal of all versions, if the key has older ones. They must go first.
    pub(crate) all_versions: Option<Step>,
    /// A due step that a lock, replication or a client's restore holds back.
    pub(crate) held: Option<Step>,
    /// The date of the first step, if that is still to come.
    pub(crate) upcoming: Option<UnixMillis>,
}

impl Verdict {
    /// Returns the due step, if it expires or removes the version.
    pub(crate) fn expiry(&self) -> Option<Step> {
        self.due.filter(|step| !matches!(step.action, Action::Transition(_)))
    }
}

pub(crate) struct DueMove {
    pub(crate) class: StorageClass,
    pub(crate) at: UnixMillis,
}

/// Where a transition takes the bytes of a version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Destination<'a> {
    SamePlace,
    /// The pool of the new class.
    Pool,
    Tier(&'a str),
}

impl<'a> Destination<'a> {
    /// No transition takes bytes to a warmer place: from a tier to this cluster's disks, or into the default pool.
    pub(crate) fn of(map: &'a ClusterMap, class: StorageClass, body: &BodyPlace) -> Self {
        let present = body.tier().map(|place| place.object.tier.as_str());
        let has_blobs = present.is_none() && !matches!(body, BodyPlace::Inline(_));
        match map.tier_of(class) {
            Some(tier) if body.can_move_to_tier() && present != Some(tier) => Self::Tier(tier),
            None if has_blobs && !map.pool_of(class).is_default() => Self::Pool,
            Some(_) | None => Self::SamePlace,
        }
    }
}

impl<'a> RuledBucket<'a> {
    pub(crate) fn new(model: &'a Model, loaded: &'a Loaded, rules: Option<&'a Lifecycle>) -> Self {
        let Loaded { bucket, facts, map, .. } = loaded;
        let smallest = map.classes.iter().filter_map(|mapping| Some((mapping.class, mapping.smallest_moved?)));
        let tiers =
            map.classes.iter().filter_map(|mapping| Some((mapping.class, map.tier_of(mapping.class)?.to_owned())));
        let day = Day::of(model.settings().lifecycle_day);
        let terms = Terms { day, smallest: smallest.collect(), tiers: tiers.collect() };
        let ruled_view = RuledView { view: bucket.view(), facts: Some(facts.clone()) };
        Self { model, bucket, ruled_view, map, rules, terms }
    }

    /// Returns the pages of the versions that a rule can name, or that lie below one of the `further` prefixes.
    pub(crate) fn version_pages(&self, further: &[String]) -> Pages<'a> {
        let named = self.rules.map(Lifecycle::version_prefixes).unwrap_or_default();
        self.pages(named.into_iter().chain(further.iter().map(String::as_str)).collect())
    }

    pub(crate) fn upload_pages(&self) -> Pages<'a> {
        self.pages(self.rules.map(Lifecycle::upload_prefixes).unwrap_or_default())
    }

    pub(crate) fn pages(&self, prefixes: Vec<&str>) -> Pages<'a> {
        let scope = BucketScope { bucket: self.bucket.id, config_version: self.bucket.config_version };
        Pages::new(self.model.metadata(), scope, prefixes)
    }

    pub(crate) fn verdict(&self, version: &WalkedVersion, now: UnixMillis) -> Verdict {
        let Some(rules) = self.rules else { return Verdict::default() };
        let plan = rules.plan(&subject_of(version), &self.terms);
        let may_move = |step: &Step| match step.action {
            Action::Transition(class) => !self.is_kept_readable(version, class, now),
            Action::Expire | Action::Remove | Action::RemoveAll | Action::Abort => false,
        };
        let transition = plan.transition_due(now).filter(may_move);
        match plan.due(now) {
            None => Verdict { upcoming: plan.next().map(|step| step.at), ..Verdict::default() },
            held if self.awaits_replication(version) => Verdict { held, ..Verdict::default() },
            Some(step) if step.action == Action::Remove && is_locked(&version.row, now) => {
                Verdict { due: transition, held: Some(step), ..Verdict::default() }
            }
            // As on MinIO, such a rule rests if the bucket has got an object lock after it.
            Some(step) if step.action == Action::RemoveAll && self.bucket.settings.object_lock => {
                Verdict { due: transition, held: Some(step), ..Verdict::default() }
            }
            Some(step) if step.action == Action::RemoveAll && version.versions > 1 => {
                Verdict { all_versions: Some(step), ..Verdict::default() }
            }
            Some(step) if step.action == Action::Expire && transition.is_some() && self.survives_expiry(version) => {
                Verdict { due: transition, then: Some(step), ..Verdict::default() }
            }
            held @ Some(Step { action: Action::Transition(_), .. }) if transition.is_none() => {
                Verdict { held, ..Verdict::default() }
            }
            due => Verdict { due, ..Verdict::default() },
        }
    }

    pub(crate) fn removes_all_versions(&self) -> bool {
        self.rules.is_some_and(Lifecycle::removes_all_versions)
    }

    /// Returns whether an expiration only hides a current version. Unless versioning is enabled, a delete marker
    /// replaces the null version.
    pub(crate) fn survives_expiry(&self, version: &WalkedVersion) -> bool {
        !version.row.null || self.ruled_view.view.versioning_of(&[&version.key]) == VersioningMode::Enabled
    }

    /// Returns whether a move to `class` must wait, because a client has restored the version where it lies.
    fn is_kept_readable(&self, version: &WalkedVersion, class: StorageClass, now: UnixMillis) -> bool {
        version.row.is_restored_in_place(now)
            && matches!(Destination::of(self.map, class, &version.row.body), Destination::Tier(_))
    }

    /// Returns the move that a verdict orders. Without an order, a version that was written with a tier's class moves
    /// to that tier.
    pub(crate) fn due_move(&self, version: &WalkedVersion, verdict: &Verdict, now: UnixMillis) -> Option<DueMove> {
        let row = &version.row;
        match verdict.due {
            Some(Step { action: Action::Transition(class), at, .. }) => Some(DueMove { class, at }),
            Some(_) => None,
            None => {
                let is_misplaced = self.map.tier_of(row.meta.class).is_some()
                    && row.body.can_move_to_tier()
                    && row.body.tier().is_none();
                let due = DueMove { class: row.meta.class, at: UnixMillis(0) };
                (is_misplaced && !row.is_restored_in_place(now) && !self.awaits_replication(version)).then_some(due)
            }
        }
    }

    /// Returns the step that aborts an upload, even if it is not due yet.
    pub(crate) fn abort_of(&self, upload: &ListedUpload) -> Option<Step> {
        let subject =
            Subject { key: upload.key.as_str(), standing: Standing::Upload, since: upload.initiated, content: None };
        self.removal_of(&subject)
    }

    /// Returns the step that expires, removes or aborts `subject`, even if it is not due yet.
    pub(crate) fn removal_of(&self, subject: &Subject<'_>) -> Option<Step> {
        self.rules?.plan(subject, &self.terms).removal()
    }

    /// Returns the facts that the shard must find unchanged when it acts on `version`.
    pub(crate) fn decision(&self, version: &WalkedVersion, due: UnixMillis) -> Decision {
        let WalkedVersion { latest, successor, newer_noncurrent, .. } = *version;
        let position = HeadPosition { latest, successor, newer_noncurrent };
        let mut decision = Decision::on(self.ruled_view.view.key_scope(&version.key), &version.row, position, due);
        decision.exempt_readers = exempt_readers(self.bucket.routes(), &version.key, &version.row);
        decision
    }

    pub(crate) fn awaits_replication(&self, version: &WalkedVersion) -> bool {
        // A recovery can lose a reader and keep its rule. Until the reader is back, the shard knows of no delivery.
        let lacks_reader = |route: &ReplicationRoute| {
            version.deliveries.iter().all(|delivery| delivery.reader != route.reader)
                && route.selection.selects(&version.key, &version.row)
        };
        if self.bucket.routes().iter().any(lacks_reader) {
            return true;
        }
        version.deliveries.iter().any(|delivery| delivery.state != DeliveryState::Completed)
            && self.decision(version, UnixMillis(0)).awaits(&version.deliveries)
    }
}
