//! Finds the versions that go for good once an expiration has hidden their key.
//!
//! The delete marker makes the current version an old one, moves each older version back by one place, and starts
//! MinIO's `DelMarkerExpiration`. The rule that hides and the rule that then removes can be different rules.

use cairn_catalog::apply::is_locked;
use cairn_catalog::query::WalkedVersion;
use cairn_metadata::MetadataError;
use cairn_model::buckets::subject_of;
use cairn_s3::lifecycle::{Action, Standing, Step, Subject};
use cairn_types::UnixMillis;

use crate::ruled_bucket::RuledBucket;

pub(crate) struct Aftermath<'a> {
    /// The bucket under the rules whose effect is counted.
    pub(crate) tried: &'a RuledBucket<'a>,
    /// The bucket under the whole document.
    pub(crate) whole: RuledBucket<'a>,
    pub(crate) now: UnixMillis,
}

impl Aftermath<'_> {
    /// Returns for each version of one key the tried rule's step that leads to its removal by the time `at`.
    pub(crate) async fn losses(
        &self,
        versions: &[WalkedVersion],
        at: UnixMillis,
    ) -> Result<Vec<Option<Step>>, MetadataError> {
        let Some(latest) = self.tried.latest_of(versions).await? else { return Ok(vec![None; versions.len()]) };
        let expiry_by = |ruled: &RuledBucket<'_>| {
            let verdict = ruled.verdict(&latest, at);
            verdict.then.or(verdict.due).filter(|step| step.action == Action::Expire)
        };
        let tried_expiry = expiry_by(self.tried);
        let saved_expiry = expiry_by(&self.whole);
        // An earlier `ExpiredObjectAllVersions` leaves nothing to hide.
        let by_whole = self.whole.verdict(&latest, at);
        let is_overtaken = by_whole.all_versions.or(by_whole.due).is_some_and(|step| step.action == Action::RemoveAll);
        let adds_version = self.tried.survives_expiry(&latest);
        let loss = |version: &WalkedVersion| match tried_expiry {
            Some(expiry) if version.successor.is_none() && is_overtaken => Some(expiry),
            Some(expiry) => {
                // Such an old version goes without the expiration, too.
                let is_due = self.whole.verdict(version, at).due.is_some_and(|step| step.action == Action::Remove);
                self.removal(&self.whole, version, adds_version, at).filter(|_| !is_due).map(|_| expiry)
            }
            None => saved_expiry.and_then(|_| self.removal(self.tried, version, adds_version, at)),
        };
        Ok(versions.iter().map(loss).collect())
    }

    /// Returns the step that removes `version` by the time `at`, if a delete marker hides its key now.
    fn removal(
        &self,
        ruled: &RuledBucket<'_>,
        version: &WalkedVersion,
        adds_version: bool,
        at: UnixMillis,
    ) -> Option<Step> {
        if is_locked(&version.row, at) || ruled.awaits_replication(version) {
            return None;
        }
        let today = subject_of(version);
        let hidden = match today.standing {
            Standing::Noncurrent { newer } => {
                Subject { standing: Standing::Noncurrent { newer: newer + u32::from(adds_version) }, ..today }
            }
            _ => Subject { standing: Standing::Noncurrent { newer: 0 }, since: self.now, ..today },
        };
        let marker = Subject { standing: Standing::Current, since: self.now, content: None, ..today };
        let of_all_versions = ruled.removal_of(&marker).filter(|_| !ruled.bucket.settings.object_lock);
        ruled.removal_of(&hidden).into_iter().chain(of_all_versions).find(|step| step.at <= at)
    }
}
