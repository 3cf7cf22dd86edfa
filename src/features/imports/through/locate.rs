//! Finds out which side has the version that a request names.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, LookupTarget};
use cairn_catalog::rows::{Stamps, VersionRow};
use cairn_objects::{ListRequest, ObjectError, OpenVersion};
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectHead, ObjectName, SourceError};
use cairn_types::{ObjectKey, VersionId};

use super::merge::is_claimed;
use super::{Asker, Lookup, Overlay, ThroughError, Urgency};
use crate::hidden::describes;
use crate::limits::{DOUBTED_SOURCE_WAIT_MAX, SOURCE_DOUBTED_FOR};
use crate::{Absence, Conflict, Fate, ImportError, KeyPlan, KeySides, RowFate, id_of, listed_as};

/// The attributes of a copy that must equal those at the source.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attributes {
    /// Everything that a HEAD shows, which includes the lock and the number of tags.
    OfHead,
    /// Also the tags and the ACL.
    All,
    /// Like `All`, but the tags decide about access. They are read even if HEAD counts none, as it may hide them.
    ForPolicy,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InOutage {
    LastSeen,
    Fail,
}

pub(super) enum Located {
    Here(Box<OpenVersion>),
    AtSource(Uncopied),
    Missing,
}

/// A version or delete marker that only the source has.
#[derive(Clone)]
pub(super) struct Uncopied {
    pub(super) key: ObjectKey,
    pub(super) sides: Arc<KeySides>,
    pub(super) index: usize,
}

impl Uncopied {
    pub(super) fn entry(&self) -> &Entry {
        &self.sides.entries[self.index]
    }
}

impl Overlay {
    /// Copies no body, but updates the attributes of a copy.
    #[boxed]
    pub(super) async fn locate(&self, lookup: &Lookup, in_outage: InOutage) -> Result<Located, ThroughError> {
        // Any client can pass for a Cairn, and must not get an outdated copy in that way.
        let in_outage = if self.asker == Asker::Cairn { InOutage::Fail } else { in_outage };
        // The coverage comes first: a row that was read before it could be older than the last pass.
        let source_key = self.source_key(&lookup.key).await;
        let stored = self.locate_here(lookup).await?;
        let is_clients =
            matches!(&stored, Located::Here(found) if found.version().migration() != Some(self.migration.id));
        let Some(source_key) = source_key.filter(|_| !is_clients) else { return Ok(stored) };
        if lookup.version_id.is_none() && self.has_claim(&lookup.key).await? {
            return self.locate_here(lookup).await;
        }
        if let Located::Here(copy) = &stored {
            if self.migration.is_suspended() {
                return Ok(stored);
            }
            let (row, listed) = (copy.version(), listed_as(copy.version()));
            let version_id = lookup.version_id.as_ref().map(|_| listed.id.as_str());
            let name = ObjectName { key: &source_key, version_id };
            match self.head(name, in_outage).await {
                Ok(head) if describes(&head, row) => {
                    return match self.refresh(lookup, &Entry::of_head(name, &head), row, &head).await? {
                        true => self.locate_here(lookup).await,
                        false => Ok(stored),
                    };
                }
                Err(SourceError::Missing) if row.is_marker() && version_id.is_none() => return Ok(stored),
                Err(error) if error.is_outage() && in_outage == InOutage::LastSeen => return Ok(stored),
                Err(error) if error.is_outage() => return Err(error.into()),
                Ok(_) | Err(_) => {}
            }
        }
        self.locate_by_plan(lookup).await
    }

    async fn locate_here(&self, lookup: &Lookup) -> Result<Located, ThroughError> {
        let stored = self.shown(&lookup.key, lookup.version_id.clone().into(), &lookup.body).await?;
        Ok(stored.map_or(Located::Missing, Located::Here))
    }

    #[boxed]
    async fn locate_by_plan(&self, lookup: &Lookup) -> Result<Located, ThroughError> {
        let importer = self.importer(Urgency::Awaited).await?;
        let id =
            lookup.version_id.as_ref().map(|id| if *id == VersionId::Null { String::new() } else { id.to_string() });
        let sides = importer.read_named_key(&lookup.key, id.as_deref()).await?;
        *self.link.failed.lock() = None;
        // The source can still show a version that a client has written here, and removed again.
        let mut plan = importer.plan(&sides);
        if self.migration.write_back || !plan.is_claimed {
            plan = importer.examine(&sides).await?;
        }
        if lookup.version_id.as_ref().map_or(plan.is_claimed, |id| outlives_original(id, &sides, &plan)) {
            return self.locate_here(lookup).await;
        }
        if Absence::of(&sides, &plan).needs_mark {
            self.report_loss().await;
        }
        if let Some(at) = lost_copy(lookup.version_id.as_ref(), &sides, &plan)
            && (plan.rows[at] != RowFate::Remove || self.shows_all_copies().await?)
        {
            let copy = self.stored(&lookup.key, LookupTarget::Exact(sides.rows[at].order), &lookup.body).await?;
            return copy.map(Located::Here).ok_or(ThroughError::Changed);
        }
        match (plan.conflict.filter(|_| lookup.version_id.is_none()), plan.rows.first()) {
            (Some(Conflict::NoLatest), _) => return Ok(Located::Missing),
            // A client has undone its write, and the write-back has yet to tell the source.
            (Some(Conflict::ChangedOnBothSides), Some(RowFate::Blocked)) => return self.locate_here(lookup).await,
            _ => {}
        }
        let Some(index) = position_of(lookup.version_id.as_ref(), &sides, &plan) else { return Ok(Located::Missing) };
        match plan.entries[index] {
            Fate::Matched(row) => {
                let (entry, row) = (&sides.entries[index], &sides.rows[row]);
                if !row.is_marker() {
                    self.refresh(lookup, entry, row, &importer.head(entry).await?).await?;
                }
                let copy = self.stored(&lookup.key, LookupTarget::Exact(row.order), &lookup.body).await?;
                copy.map(Located::Here).ok_or(ThroughError::Changed)
            }
            Fate::Copy(_) | Fate::Blocked | Fate::SetAside(_) => {
                Ok(Located::AtSource(Uncopied { key: lookup.key.clone(), sides: Arc::new(sides), index }))
            }
            Fate::Overruled | Fate::Echo => self.locate_here(lookup).await,
            Fate::LeftOut => Ok(Located::Missing),
        }
    }

    async fn has_claim(&self, key: &ObjectKey) -> Result<bool, ObjectError> {
        let prefix = Bytes::copy_from_slice(key.as_bytes());
        let request = ListRequest { prefix, delimiter: Bytes::new(), after: ListPosition::Start, max: 1 };
        let page = self.objects().list_key_states(&self.bucket.view(), request).await?;
        Ok(page
            .entries
            .first()
            .is_some_and(|state| state.name == key.as_bytes() && is_claimed(state, self.migration.id)))
    }

    /// Asks the source about a copy. After a failure, a read that can do without the answer waits only briefly.
    async fn head(&self, name: ObjectName<'_>, in_outage: InOutage) -> Result<ObjectHead, SourceError> {
        let (source, clock) = (self.source(Urgency::Awaited)?, self.clock());
        let is_doubted = self.link.failed.lock().is_some_and(|failed| clock.now() < failed + SOURCE_DOUBTED_FOR);
        let answer = if is_doubted && in_outage == InOutage::LastSeen {
            let answer = clock.within(DOUBTED_SOURCE_WAIT_MAX, source.head(name)).await;
            answer.map_err(|_| SourceError::Unavailable("it does not answer".to_owned()))?
        } else {
            source.head(name).await
        };
        match &answer {
            Err(error) if error.is_outage() && is_doubted => {}
            Err(error) if error.is_outage() => {
                let bucket = self.bucket.access.name.as_str();
                tracing::warn!(%error, bucket, "copied objects are served as last seen");
                *self.link.failed.lock() = Some(clock.now());
            }
            Ok(_) | Err(_) => *self.link.failed.lock() = None,
        }
        answer
    }

    /// Brings the attributes of a copy up to date. Returns whether `row` may be outdated.
    #[boxed]
    async fn refresh(
        &self,
        lookup: &Lookup,
        entry: &Entry,
        row: &VersionRow,
        head: &ObjectHead,
    ) -> Result<bool, ThroughError> {
        if lookup.attributes == Attributes::OfHead && !shows_new_attribute(head, row) {
            return Ok(false);
        }
        let (importer, mut head) = (self.importer(Urgency::Awaited).await?, head.clone());
        if row.meta.tags.is_empty() {
            lookup.count_tags(&importer, entry, &mut head).await?;
        }
        match importer.refresh_version(&lookup.key, entry, row, &head).await {
            // The bytes are still right, and a pass reports the attribute.
            Err(ImportError::SetAside(_)) if lookup.attributes == Attributes::OfHead => Ok(false),
            // A call that changes nothing can have lost a race with another reader.
            refreshed => Ok(refreshed.map(|_| true)?),
        }
    }
}

/// Returns whether the version with this id stays here without an original, for example because it is locked.
fn outlives_original(id: &VersionId, sides: &KeySides, plan: &KeyPlan) -> bool {
    let follows_source = |fate: &RowFate| matches!(fate, RowFate::Matched | RowFate::Replaced | RowFate::Remove);
    sides.rows.iter().zip(&plan.rows).any(|(row, fate)| !follows_source(fate) && row.id() == *id)
}

/// Returns the position of the copy without an original that a request would find, if the source had that original.
/// Such a copy is served while the migration is held, or if a client has changed its tags or ACL.
fn lost_copy(id: Option<&VersionId>, sides: &KeySides, plan: &KeyPlan) -> Option<usize> {
    let is_edited = |at: &usize| match plan.rows[*at] {
        RowFate::Blocked => sides.rows[*at].has_tags_or_acl_of_client(),
        fate => fate == RowFate::Kept && sides.rows[*at].settled.is_some(),
    };
    let at = match id {
        Some(id) => sides.rows.iter().position(|row| row.id() == *id)?,
        None => {
            let edited = plan.rows.iter().position(|fate| *fate != RowFate::Remove).filter(is_edited);
            edited.unwrap_or_else(|| Absence::of(sides, plan).undone_markers)
        }
    };
    let is_lost = *plan.rows.get(at)? == RowFate::Remove || is_edited(&at);
    let newest = sides.entries.first().and_then(|entry| entry.modified);
    (is_lost && (id.is_some() || newest <= Some(listed_as(&sides.rows[at]).modified))).then_some(at)
}

/// Returns the position among the source's entries of the version with this id, or else of the latest version.
fn position_of(id: Option<&VersionId>, sides: &KeySides, plan: &KeyPlan) -> Option<usize> {
    let position = sides.entries.iter().zip(&plan.entries).position(|(entry, fate)| match (id, fate) {
        (None, fate) => *fate != Fate::Echo,
        (Some(id), Fate::Matched(row)) => sides.rows[*row].id() == *id,
        (Some(id), Fate::Copy(placement)) => placement.id == *id,
        (Some(id), _) => id_of(entry) == *id,
    });
    // A listing has shown the source's id, before the copy of a backup got the id of its original.
    let mut entries = sides.entries.iter().zip(&plan.entries);
    position.or_else(|| entries.position(|(entry, fate)| matches!(fate, Fate::Matched(_)) && Some(&id_of(entry)) == id))
}

/// Leaves out the attributes that a client has set here.
fn shows_new_attribute(head: &ObjectHead, copy: &VersionRow) -> bool {
    let (lock, stamps) = (copy.meta.lock.clone().unwrap_or_default(), copy.stamps.clone().unwrap_or_default());
    !Stamps::is_by_client(stamps.retention) && head.retention != lock.retention
        || !Stamps::is_by_client(stamps.legal_hold) && head.legal_hold != lock.legal_hold
        || !Stamps::is_by_client(stamps.tags) && head.tag_count as usize != copy.meta.tags.len()
}
