//! The operations behind `cairn migrate settle`: one shows conflicts with the effect of a choice, the other makes it.
//!
//! # Invariants
//! A choice applies only to the state that the first operation has shown. So a write on either side, even while the
//! operator reads the question, leaves the key as it is.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::format::SETTLEMENT_FORMAT;
use cairn_catalog::query::LookupTarget;
use cairn_imports::progress::KeySpan;
use cairn_imports::{Conflict, Fate, ImportError, Importer, KeyPlan, KeySides, Remedy, Side, StandIn, Turn};
use cairn_model::admin::{AdminError, Administrator, Entity, LISTED_MAX, Perform};
use cairn_model::buckets::Phase;
use cairn_remotes::limits::PAGE_ENTRIES_MAX;
use cairn_runtime::boxed;
use cairn_sources::Extent;
use cairn_types::record::Record;
use cairn_types::{Digest128, DigestBuilder, ObjectKey};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};

use super::orders::unsuspended;
use super::status::named;
use crate::buckets::deadline;
use crate::limits::{CONFLICT_SEARCH_STEP, NAMED_CONFLICTS_MAX};
use crate::own_object;
use crate::phases::Attached;
use crate::walk::{Walk, shown};

/// The side whose state of a key counts.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum Take {
    Source,
    Cairn,
}

/// Changes nothing.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListConflicts {
    pub bucket: String,
    pub take: Take,
    /// At most 100 keys of the bucket. Without any, the whole bucket is searched.
    #[serde(default)]
    pub keys: Vec<String>,
    /// The `next` of the last answer.
    pub after: Option<String>,
}

#[derive(Serialize, Deserialize, Default)]
pub struct ConflictList {
    pub conflicts: Vec<KeyInConflict>,
    /// Set if the search has not reached the end of the bucket.
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, Clone)]
pub struct KeyInConflict {
    pub key: String,
    /// Stands for both sides of the key, and for the effect.
    pub state: String,
    pub effect: String,
    /// Whether the effect destroys the only copy of an object.
    pub destroys: bool,
}

impl Perform for ListConflicts {
    type Answer = ConflictList;

    fn about(&self) -> String {
        Entity::Bucket(self.bucket.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ConflictList, AdminError> {
        if self.keys.len() > NAMED_CONFLICTS_MAX {
            return Err(AdminError::Invalid(format!("name at most {NAMED_CONFLICTS_MAX} keys in one request")));
        }
        let settler = Settler::new(by, &self.bucket, self.take).await?;
        if self.keys.is_empty() {
            return settler.search(self.after).await.map_err(failed);
        }
        let mut list = ConflictList::default();
        for key in &self.keys {
            let (sides, plan) = settler.read(&parsed(key)?).await.map_err(failed)?;
            if !settler.is_open_to_choice(&sides, &plan) {
                return Err(AdminError::Refused(format!(
                    "the key '{}' has no conflict in {}, so nothing was changed. Give the key as Cairn lists it, \
                     without URL encoding",
                    shown(key.as_bytes()),
                    self.bucket
                )));
            }
            list.conflicts.push(settler.describe(&sides, &plan).0);
        }
        Ok(list)
    }
}

/// Taking the source's side copies its latest version, which takes as long as the version is large.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SettleConflict {
    pub bucket: String,
    pub take: Take,
    pub key: String,
    /// As `migration/conflicts` has answered.
    pub state: String,
}

#[derive(Serialize, Deserialize)]
pub struct SettledConflict {
    /// Says why this key was not settled. An outage, which would fail all keys, is an error instead.
    pub obstacle: Option<String>,
}

impl Perform for SettleConflict {
    type Answer = SettledConflict;

    fn about(&self) -> String {
        let side = if self.take == Take::Source { "the source" } else { "Cairn" };
        format!("{}, the key '{}', for {side}", Entity::Bucket(self.bucket.clone()), shown(self.key.as_bytes()))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<SettledConflict, AdminError> {
        let settler = Settler::new(by, &self.bucket, self.take).await?;
        let obstacle = match settler.settle(&parsed(&self.key)?, &self.state).await {
            Ok(()) => None,
            Err(ImportError::Changed | ImportError::Stale(_)) => {
                Some("it has changed meanwhile: look at it, and repeat the command".to_owned())
            }
            Err(ImportError::SetAside(reason) | ImportError::TryAgain(reason)) => Some(reason),
            Err(outage) => return Err(failed(outage)),
        };
        Ok(SettledConflict { obstacle })
    }
}

struct Settler {
    attached: Attached,
    importer: Importer,
    side: Side,
    writes_back: bool,
}

impl Settler {
    /// Also serves a migration that has ended, because its write-back goes on, and `verify` still finds conflicts.
    #[boxed]
    async fn new(by: &Administrator, bucket: &str, take: Take) -> Result<Self, AdminError> {
        by.require_format(SETTLEMENT_FORMAT, "settlements of conflicts").await?;
        let attached = unsuspended(named(by, bucket).await?)?;
        if attached.bucket.migration().is_some_and(|migration| migration.phase != Phase::Running) {
            return Err(AdminError::Refused(format!(
                "the migration into {bucket} is starting, finishing or being verified: settle its conflicts afterwards"
            )));
        }
        let source = by.model.sources().open(&attached.migration.source).map_err(|error| failed(error.into()))?;
        let migration = Arc::clone(&attached.migration);
        let importer = Importer::new(&by.model, Arc::clone(&attached.bucket), migration, source.background());
        let importer = importer.await.map_err(failed)?;
        let side = if take == Take::Source { Side::Source } else { Side::Cairn };
        Ok(Self { writes_back: attached.writes_back(), attached, importer, side })
    }

    async fn read(&self, key: &ObjectKey) -> Result<(KeySides, KeyPlan), ImportError> {
        let sides = self.importer.read_for_operator(key).await?;
        let plan = self.importer.examine(&sides).await?;
        Ok((sides, plan))
    }

    /// Walks the bucket for a while, as a pass does.
    #[boxed]
    async fn search(&self, after: Option<String>) -> Result<ConflictList, ImportError> {
        let clock = &self.attached.model.context().clock;
        let prefix = &self.attached.migration.prefix;
        let span = KeySpan { after: after.map(Bytes::from), last: None };
        let mut walk = Walk::new(self.importer.clone(), span, PAGE_ENTRIES_MAX);
        let mut list = ConflictList::default();
        let end = clock.now() + CONFLICT_SEARCH_STEP;
        while let Some(listed) = walk.next().await? {
            let Ok(key) = ObjectKey::parse(listed.key.clone()) else { continue };
            let plan = self.importer.plan(&listed);
            if plan.conflict.is_some() || unproven(&plan).next().is_some() {
                let (sides, plan) = self.read(&key).await?;
                if plan.conflict.is_some() || self.has_other_bytes(&key, &sides, &plan).await? {
                    list.conflicts.push(self.describe(&sides, &plan).0);
                }
            }
            let is_spent = list.conflicts.len() >= LISTED_MAX as usize || clock.now() >= end;
            if let Some(relative) = key.as_str().strip_prefix(prefix).filter(|rest| is_spent && !rest.is_empty()) {
                return Ok(ConflictList { next: Some(relative.to_owned()), ..list });
            }
        }
        Ok(list)
    }

    /// Compares the objects from before the migration with the source's, where their ETags leave a doubt.
    #[boxed]
    async fn has_other_bytes(&self, key: &ObjectKey, sides: &KeySides, plan: &KeyPlan) -> Result<bool, ImportError> {
        let Attached { model, bucket, .. } = &self.attached;
        let unreadable = |error| ImportError::Outage(format!("cannot read '{}': {error}", shown(key.as_bytes())));
        for StandIn { entry, row, .. } in Vec::from_iter(unproven(plan)) {
            let mut own_sum = DigestBuilder::new(0);
            let mut other_sum = DigestBuilder::new(0);
            let own = own_object::open(model, bucket, key.clone(), LookupTarget::Exact(sides.rows[row].order));
            let Some(mut own) = own.await.map_err(unreadable)? else { continue };
            let mut other = match self.importer.source().open(&sides.entries[entry], Extent::Whole).await {
                Ok(opened) => opened.body,
                Err(error) if error.is_outage() => return Err(error.into()),
                // The proof reports a version that cannot be read.
                Err(_) => continue,
            };
            while let Some(piece) = other.try_next().await? {
                other_sum.update(&piece);
            }
            while let Some(piece) = own.try_next().await.map_err(unreadable)? {
                own_sum.update(&piece);
            }
            if own_sum.finish() != other_sum.finish() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether an operator may name the key. No clock takes part, so every reported conflict can be settled.
    fn is_open_to_choice(&self, sides: &KeySides, plan: &KeyPlan) -> bool {
        // The tombstones end with the migration.
        let may_be_deleted = self.attached.migration.ending.is_some()
            && sides.rows.is_empty()
            && matches!(plan.entries.first(), Some(Fate::Copy(_)));
        plan.conflict.is_some() || sides.hides_source(plan) || unproven(plan).next().is_some() || may_be_deleted
    }

    fn describe(&self, sides: &KeySides, plan: &KeyPlan) -> (KeyInConflict, Remedy) {
        let remedy = self.importer.remedy(sides, plan, self.side, self.writes_back);
        let (effect, destroys) = self.effect(sides, plan, remedy.turn);
        let seen = [&sides.settlement().encode()[..], &sides.key, effect.as_bytes()].concat();
        let state = format!("{:032x}", Digest128::of(0, &seen).0);
        (KeyInConflict { key: String::from_utf8_lossy(&sides.key).into_owned(), state, effect, destroys }, remedy)
    }

    /// Returns the effect in words, and whether it destroys the only copy of an object.
    fn effect(&self, sides: &KeySides, plan: &KeyPlan, turn: Turn) -> (String, bool) {
        let at_source = sides.object_at_source().filter(|_| plan.conflict != Some(Conflict::NoLatest));
        let ours = sides.rows.first().filter(|latest| !latest.is_marker());
        let ours = ours.map(|row| format!("Cairn's object ({} bytes, {})", row.facts.size, row.written_at()));
        let theirs = at_source.map(|entry| match (entry.size, entry.modified) {
            (Some(size), Some(time)) => format!("the source's object ({size} bytes, {time})"),
            _ => "the source's object".to_owned(),
        });
        let is_sent = self.writes_back && self.side == Side::Cairn && turn != Turn::Stays;
        let is_only_copy = at_source.is_some_and(|entry| entry.id().is_empty());
        let stays = ours.as_ref().map_or_else(|| "the key stays deleted".to_owned(), |ours| format!("{ours} stays"));
        match (turn, &ours, &theirs) {
            (Turn::Replace, Some(ours), Some(theirs)) => (format!("{theirs} overwrites {ours}"), true),
            (Turn::Discard, Some(ours), _) => (format!("{ours} is deleted, as at the source"), true),
            (Turn::Replace, None, Some(theirs)) => (format!("{theirs} arrives"), false),
            (Turn::AddCopy, _, Some(theirs)) => {
                (format!("{theirs} becomes the latest version; all others stay"), false)
            }
            (Turn::AddMarker, Some(ours), _) => (format!("a delete marker hides {ours}; all versions stay"), false),
            (_, Some(_), Some(theirs)) if is_sent => (format!("{stays}, and replaces {theirs} there"), is_only_copy),
            (_, None, Some(theirs)) if is_sent => (format!("{stays}, and {theirs} is deleted there"), is_only_copy),
            (_, Some(_), None) if is_sent => (format!("{stays}, and is sent to the source"), false),
            _ => (stays, false),
        }
    }

    #[boxed]
    async fn settle(&self, key: &ObjectKey, state: &str) -> Result<(), ImportError> {
        let model = &self.attached.model;
        let permit = model.metadata().permit_deletion(deadline(model)).await;
        let permit = permit.map_err(|refusal| ImportError::Outage(refusal.to_string()))?;
        let (sides, plan) = self.read(key).await?;
        let (present, remedy) = self.describe(&sides, &plan);
        if present.state != state || !self.is_open_to_choice(&sides, &plan) {
            return Err(ImportError::Changed);
        }
        self.importer.settle(&permit, &sides, &remedy).await
    }
}

/// Returns the stand-ins that only their bytes can prove equal.
fn unproven(plan: &KeyPlan) -> impl Iterator<Item = StandIn> + '_ {
    plan.stand_ins.iter().copied().filter(|stand_in| !stand_in.has_same_etag)
}

fn parsed(key: &str) -> Result<ObjectKey, AdminError> {
    ObjectKey::parse(key.to_owned()).map_err(|error| AdminError::Invalid(format!("a key is not valid: {error}")))
}

fn failed(error: ImportError) -> AdminError {
    AdminError::Refused(format!("cannot compare both sides: {error}"))
}
