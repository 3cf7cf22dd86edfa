//! Ships a batch of changes to a remote, key by key.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use cairn_catalog::query::Exported;
use cairn_catalog::rows::{VersionName, VersionRow};
use cairn_remotes::xml::Element;
use cairn_remotes::{Fault, ObjectHead, ObjectName, Writing, version_id_of};
use cairn_runtime::boxed;
use cairn_types::s3::ETag;
use cairn_types::{ObjectKey, VersionOrder};
use futures::{StreamExt, stream};
use http::Response;

use super::brake::Passage;
use super::omissions::LeftOut;
use super::outbound::Replacement;
use super::plan::{Action, Entry, InHand, KeyState, Step, sends_removal};
use super::{Outbound, Queue, failed, unless_missing};
use crate::limits::{BATCH_CHANGES_MAX, BATCHED_BODY_BYTES_MAX, REMOTE_KEYS_PER_BATCH};
use crate::ship::{Change, ShipOutcome, Shipper};
use crate::site::{SiteError, SiteRefusal, reason};

/// The outcome for each changed version of one key.
type Outcomes = BTreeMap<VersionOrder, ShipOutcome>;

/// Does the work of [`Shipper::ship`] for a remote. `TooLarge` also stands for a key on which another task works.
#[boxed]
pub(crate) async fn ship(shipper: &Shipper, changes: &[Change], queue: Queue) -> Result<Vec<ShipOutcome>, SiteError> {
    let (view, selection) = (&shipper.source.view, &shipper.route.selection);
    let names: Vec<_> = changes.iter().map(Change::name).collect();
    let mut keys: BTreeMap<ObjectKey, Outcomes> = BTreeMap::new();
    for (state, name) in shipper.replication.objects.export(view, &names, 0).await?.into_iter().zip(names) {
        let travels = match state {
            Exported::Version(version) => selection.selects(&name.key, &version.row),
            Exported::Removed(row) if sends_removal(selection, view.versioning, &name.key, &row) => true,
            // A set-aside version that is gone can have left an upload behind, so only the feed skips it.
            Exported::Removed(row) if !row.null && queue == Queue::Feed => false,
            // Send the version that has replaced this one. Otherwise a key that changes all the time would never leave.
            Exported::Removed(_) | Exported::Absent => selection.covers_key(&name.key),
        };
        if travels {
            keys.entry(name.key).or_default().insert(name.order, ShipOutcome::NothingToDo);
        }
    }
    if !keys.is_empty() {
        match Outbound::open(shipper, queue).await {
            Ok(outbound) => outbound.send_keys(&mut keys, changes).await?,
            Err(SiteError::Refused(refusal)) => {
                keys.values_mut().for_each(|outcomes| fill(outcomes, &ShipOutcome::Refused(refusal.clone())));
            }
            Err(error) => return Err(error),
        }
    }
    let outcome = |change: &Change| keys.get(&change.key)?.get(&change.order).cloned();
    Ok(changes.iter().map(|change| outcome(change).unwrap_or(ShipOutcome::NothingToDo)).collect())
}

fn fill(outcomes: &mut Outcomes, outcome: &ShipOutcome) {
    outcomes.values_mut().for_each(|each| each.clone_from(outcome));
}

impl Outbound {
    /// After an error, begins no further key but lets the others end. A dropped request could arrive after its repeat.
    async fn send_keys(&self, keys: &mut BTreeMap<ObjectKey, Outcomes>, changes: &[Change]) -> Result<(), SiteError> {
        let failure = OnceLock::new();
        let turns: Vec<_> =
            keys.iter_mut().map(|(key, outcomes)| self.take_turn(key, outcomes, changes, &failure)).collect();
        stream::iter(turns).buffer_unordered(REMOTE_KEYS_PER_BATCH).collect::<()>().await;
        let stored = self.store_deletes(failure.get().is_some()).await;
        failure.into_inner().map_or(stored, Err)
    }

    async fn take_turn(
        &self,
        key: &ObjectKey,
        outcomes: &mut Outcomes,
        changes: &[Change],
        failure: &OnceLock<SiteError>,
    ) {
        let _place = self.capacity().keys.acquire().await;
        let Some(_claim) = self.claim(key).filter(|_| failure.get().is_none()) else {
            return fill(outcomes, &ShipOutcome::TooLarge);
        };
        let of_key = changes.iter().filter(|change| change.key == *key);
        let in_hand = of_key.filter_map(|change| Some((change.order, change.undelivered?))).collect();
        match self.send_key(key, outcomes, in_hand).await {
            Ok(()) => {}
            Err(SiteError::Refused(refusal)) => fill(outcomes, &ShipOutcome::Refused(refusal)),
            Err(error) => drop(failure.set(error)),
        }
    }

    #[boxed]
    async fn send_key(&self, key: &ObjectKey, outcomes: &mut Outcomes, in_hand: InHand) -> Result<(), SiteError> {
        let since = outcomes.keys().next().map_or(0, |order| order.time);
        let mut state = match self.survey(key, since, in_hand).await {
            Err(SiteError::Refused(refusal)) if refusal.reason == reason::DST_KEY_NOT_SUPPORTED => {
                return self.refuse_remaining(key, outcomes, &refusal).await;
            }
            state => state?,
        };
        let Some(done) = self.follow_plan(&mut state).await? else {
            fill(outcomes, &ShipOutcome::TooLarge);
            return Ok(());
        };
        let mut bytes = done.values().sum();
        for (order, outcome) in &mut *outcomes {
            let result = match (state.refusal_of(*order), state.version(*order)) {
                // The removal is a change of its own.
                (Some(refusal), _) if refusal.reason == reason::SRC_OBJECT_NOT_FOUND => Ok(()),
                (Some(refusal), _) if refusal.reason == reason::DROPPED => Ok(()),
                (Some(refusal), _) => Err(SiteError::Refused(refusal.clone())),
                (None, Some(version)) if !done.contains_key(order) || lacks_attributes(&state, version) => {
                    self.send_attributes(&state, version).await
                }
                (None, _) => Ok(()),
            };
            *outcome = match result {
                Ok(()) => ShipOutcome::Delivered { bytes: std::mem::take(&mut bytes) },
                Err(SiteError::Refused(refusal)) => ShipOutcome::Refused(refusal),
                Err(error) => return Err(error),
            };
        }
        if self.queue == Queue::Aside {
            // The upload of a contested version belongs to `verify --repair`, which may run in another process.
            let is_contested = |order| {
                let refusal = state.version(order).and_then(|_| state.refused.get(&order));
                refusal.is_some_and(|refusal| matches!(&*refusal.reason, reason::DST_CHANGED | reason::SRC_IS_COPY))
            };
            let is_settled =
                |order: VersionOrder| (!state.keeps_history || order.time >= since) && !is_contested(order);
            self.abort_upload_of(key, &is_settled).await?;
            self.refuse_hidden_copies(&state, outcomes).await?;
        }
        Ok(())
    }

    /// Keeps versions set aside while a backup hides their copies. A comparison hands such a key over as missing.
    async fn refuse_hidden_copies(&self, state: &KeyState, outcomes: &mut Outcomes) -> Result<(), SiteError> {
        if state.writes_back.is_none()
            && let Some(message) = self.explain_hidden(state).await?
        {
            for (order, outcome) in outcomes {
                // The feed makes no such check, so the row of an overwritten version stands in for its successor.
                let version = if state.keeps_history { state.version(*order) } else { state.versions.last() };
                if version.is_some() && matches!(outcome, ShipOutcome::Delivered { .. }) {
                    *outcome = ShipOutcome::Refused(SiteRefusal::new(reason::DST_KEY_NOT_SUPPORTED, &message));
                }
            }
        }
        Ok(())
    }

    /// Refuses the versions of a key that can never be sent. Their set-aside rows go when a client deletes them.
    async fn refuse_remaining(
        &self,
        key: &ObjectKey,
        outcomes: &mut Outcomes,
        refusal: &SiteRefusal,
    ) -> Result<(), SiteError> {
        let names: Vec<_> = outcomes.keys().map(|order| VersionName { key: key.clone(), order: *order }).collect();
        let states = self.shipper.replication.objects.export(&self.shipper.source.view, &names, 0).await?;
        for (outcome, state) in outcomes.values_mut().zip(states) {
            if matches!(state, Exported::Version(_)) {
                *outcome = ShipOutcome::Refused(refusal.clone());
            }
        }
        Ok(())
    }

    /// Makes the requests that the key needs, and notes their effects in `state`. Returns the bytes that were sent for
    /// each version, or `None` if the work is too long for the feed, or must wait.
    #[boxed]
    pub(super) async fn follow_plan(
        &self,
        state: &mut KeyState,
    ) -> Result<Option<BTreeMap<VersionOrder, u64>>, SiteError> {
        let mut done = BTreeMap::new();
        'plan: loop {
            let steps = state.plan();
            match self.pass_brake(state, &steps).await? {
                Passage::Free => {}
                Passage::Narrowed => continue 'plan,
                Passage::Later => return Ok(None),
            }
            let is_large = |step: &Step| bytes_of(state, step) > BATCHED_BODY_BYTES_MAX;
            if self.queue == Queue::Feed && (steps.len() > 2 * BATCH_CHANGES_MAX || steps.iter().any(is_large)) {
                return Ok(None);
            }
            for step in steps {
                let is_repeat = state.version(step.order).is_some_and(|version| state.counterpart(version).is_some());
                match self.perform(state, &step).await {
                    Ok(()) => done.insert(step.order, bytes_of(state, &step)),
                    // Newer versions do not wait for a refused one. But a refused repeat has no set-aside row of its
                    // own, so it fails the changes that have caused it.
                    Err(SiteError::Refused(refusal))
                        if !is_repeat || refusal.reason == reason::SRC_OBJECT_NOT_FOUND =>
                    {
                        state.refused.insert(step.order, refusal);
                        continue 'plan;
                    }
                    Err(error) => return Err(error),
                };
                self.brake.note_done(&state.key, step.order);
            }
            break;
        }
        self.remove_superseded(state).await?;
        Ok(Some(done))
    }

    async fn perform(&self, state: &mut KeyState, Step { order, action }: &Step) -> Result<(), SiteError> {
        let entry = match action {
            Action::Send => {
                self.put(state, state.version(*order).expect("a plan sends only versions of its key")).await?
            }
            Action::Delete => self.delete(state).await?,
            Action::Remove(id) => {
                self.remove(state, id, *order).await?;
                state.entries.retain(|entry| entry.id() != id);
                return Ok(());
            }
        };
        if !state.keeps_history {
            state.entries.clear();
        }
        state.entries.push(entry);
        Ok(())
    }

    #[boxed]
    async fn delete(&self, state: &KeyState) -> Result<Entry, SiteError> {
        let request = Replacement {
            operation: Writing::DeleteObject,
            key: &state.remote_key,
            expected: state.entries.last(),
            bytes: 0,
        };
        let answer = unless_missing(self.replace(self.permit()?, request, &|call| call).await);
        let answer = answer.map_err(|error| failed(reason::DST_DELETE_NOT_PERMITTED, &error))?;
        let head = ObjectHead { etag: String::new(), ..answer.as_ref().map(head_of).unwrap_or_default() };
        Ok(Entry { is_marker: true, stored: self.now(), head, ..Entry::default() })
    }

    /// A lock or a policy may keep such a copy. That costs only space.
    async fn remove_superseded(&self, state: &KeyState) -> Result<(), SiteError> {
        for id in state.superseded() {
            let call = ObjectName { key: &state.remote_key, version_id: Some(&id) }
                .change(self.permit()?, Writing::DeleteObject);
            match unless_missing(self.remote(0).await.send(&call).await) {
                Err(error) if error.fault() != Fault::Refused => return Err(SiteError::unavailable(&error)),
                _ => {}
            }
        }
        Ok(())
    }
}

fn lacks_attributes(state: &KeyState, version: &VersionRow) -> bool {
    state.counterpart(version).is_some_and(|copy| LeftOut::of(&copy.head) != LeftOut::default())
}

fn bytes_of(state: &KeyState, step: &Step) -> u64 {
    state.version(step.order).map_or(0, |version| version.facts.size)
}

/// Returns the id and the ETag in the answer to a write.
pub(super) fn head_of(answer: &Response<String>) -> ObjectHead {
    let in_body = Element::parse(answer.body()).and_then(|document| ETag::parse(document.exact("ETag")));
    let etag = in_body.map_or_else(|| ObjectHead::of_http(answer.headers()).etag, |etag| etag.text);
    ObjectHead { version_id: version_id_of(answer.headers()), etag, ..ObjectHead::default() }
}
