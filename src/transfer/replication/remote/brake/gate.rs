//! Looks at the steps of a write-back before they are carried out, and stops those that must wait.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::format::WRITE_BACK_BRAKE_FORMAT;
use cairn_remotes::xml::Element;
use cairn_remotes::{BucketIdentity, Listed, Provenance, Versions, Volume};
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, ShardId, UnixMillis, VersionOrder};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::Unselected;
use super::count::{DeleteCount, HeldOrder, Verdict};
use super::store::CountStore;
use crate::limits::OWN_COPY_COUNTS_AFTER;
use crate::remote::plan::{Action, Entry, KeyState, Step};
use crate::remote::survey::read_failed;
use crate::remote::{Outbound, Queue};
use crate::site::{SiteError, SiteRefusal, reason};

const LEFT_OUT: &str = "the change would destroy an object at the source that the migration has left out";

/// Lets the batches of one process take turns.
#[derive(Default)]
pub(in crate::remote) struct BrakeLocks {
    store: tokio::sync::Mutex<()>,
    pub(super) census: tokio::sync::Mutex<()>,
}

/// The brake during one batch.
pub(in crate::remote) struct Brake {
    pub(super) locks: Arc<BrakeLocks>,
    /// As last read or written. `None` before the cluster has the brake's format.
    count: OnceCell<Option<Mutex<DeleteCount>>>,
    /// The `Status` of the source's versioning.
    versioning: OnceCell<String>,
    tally: Mutex<Tally>,
}

#[derive(Default)]
struct Tally {
    announced: Option<Volume>,
    /// The deletes that may go, until they have gone.
    admitted: BTreeMap<(ObjectKey, VersionOrder), Volume>,
    sent: Volume,
}

/// The effect of the brake on a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::remote) enum Passage {
    Free,
    /// Some changes are refused now, so the plan must be made again.
    Narrowed,
    /// The whole key waits a moment, so that its changes keep their order.
    Later,
}

/// A step that removes or hides something at the source.
struct Danger {
    order: VersionOrder,
    changed: UnixMillis,
    loss: Volume,
    is_left_out: bool,
}

impl Danger {
    fn order_in(&self, count: &DeleteCount) -> Option<HeldOrder> {
        if self.is_left_out { count.on_left_out } else { count.on_deletes }.about(self.changed)
    }
}

impl Brake {
    pub(in crate::remote) fn new(locks: Arc<BrakeLocks>) -> Self {
        Self { locks, count: OnceCell::new(), versioning: OnceCell::new(), tally: Mutex::default() }
    }

    /// Notes that a step has been carried out.
    pub(in crate::remote) fn note_done(&self, key: &ObjectKey, order: VersionOrder) {
        let mut tally = self.tally.lock();
        if let Some(loss) = tally.admitted.remove(&(key.clone(), order)) {
            tally.sent = tally.sent.plus(loss);
        }
    }

    /// Admits the deletes of one key if the verdict allows them. Also returns the loss by the whole batch.
    fn admit(&self, count: &DeleteCount, key: &ObjectKey, deletes: &[Danger], now: UnixMillis) -> (Verdict, Volume) {
        let mut tally = self.tally.lock();
        tally.admitted.retain(|(other, _), _| other != key);
        let losses = tally.admitted.values().chain(deletes.iter().map(|delete| &delete.loss));
        let more = losses.copied().fold(tally.sent, Volume::plus);
        let changed = deletes.iter().map(|delete| delete.changed).max().unwrap_or_default();
        let verdict = count.verdict(more, changed, now);
        if verdict == Verdict::Send {
            tally.admitted.extend(deletes.iter().map(|delete| ((key.clone(), delete.order), delete.loss)));
        }
        (verdict, more)
    }
}

impl Outbound {
    /// Decides whether `steps` may be carried out. Adds the changes that are held or dropped to `state.refused`.
    #[boxed]
    pub(in crate::remote) async fn pass_brake(
        &self,
        state: &mut KeyState,
        steps: &[Step],
    ) -> Result<Passage, SiteError> {
        let dangers = self.dangers(state, steps).await?;
        if dangers.is_empty() {
            return Ok(Passage::Free);
        }
        let Some(count) = self.count().await? else { return Ok(Passage::Free) };
        let mut deletes = Vec::new();
        let refused_before = state.refused.len();
        for danger in dangers {
            let refusal = match danger.order_in(&count) {
                Some(HeldOrder::Send) => continue,
                Some(HeldOrder::Drop) => SiteRefusal::new(reason::DROPPED, "the operator has dropped the change"),
                None if danger.is_left_out => SiteRefusal::new(reason::DST_LEFT_OUT, LEFT_OUT),
                None => {
                    deletes.push(danger);
                    continue;
                }
            };
            state.refused.insert(danger.order, refusal);
        }
        if state.refused.len() > refused_before {
            return Ok(Passage::Narrowed);
        }
        if deletes.is_empty() {
            return Ok(Passage::Free);
        }
        if self.queue == Queue::Aside {
            return self.judge_deletes(count, state, &deletes).await;
        }
        let mut tally = self.brake.tally.lock();
        for delete in deletes.iter().filter(|delete| state.in_hand.contains_key(&delete.order)) {
            tally.announced = Some(tally.announced.unwrap_or_default().plus(delete.loss));
        }
        Ok(Passage::Later)
    }

    async fn judge_deletes(
        &self,
        mut count: DeleteCount,
        state: &mut KeyState,
        deletes: &[Danger],
    ) -> Result<Passage, SiteError> {
        let (mut verdict, mut more) = self.brake.admit(&count, &state.key, deletes, self.now());
        if verdict == Verdict::ListMore {
            count = self.extend_census(more).await?;
            (verdict, more) = self.brake.admit(&count, &state.key, deletes, self.now());
        }
        match verdict {
            Verdict::Send => return Ok(Passage::Free),
            Verdict::Wait | Verdict::ListMore => return Ok(Passage::Later),
            Verdict::Hold if count.is_held => {}
            Verdict::Hold => {
                let loss = count.loss_with(more);
                let hold = |count: &mut DeleteCount| {
                    count.announced = loss.plus(count.announced.minus(loss));
                    count.is_held = true;
                };
                count = self.change_count(&hold).await?;
            }
        }
        if !count.is_held {
            return Ok(Passage::Later);
        }
        let refusal = SiteRefusal::new(reason::DELETE_HELD, explain_hold(&count));
        state.refused.extend(deletes.iter().map(|delete| (delete.order, refusal.clone())));
        Ok(Passage::Narrowed)
    }

    /// Stores the counts of this batch. A batch that has failed is repeated, and announces its deletes then.
    #[boxed]
    pub(in crate::remote) async fn store_deletes(&self, has_failed: bool) -> Result<(), SiteError> {
        let Tally { announced, sent, .. } = std::mem::take(&mut *self.brake.tally.lock());
        let announced = announced.filter(|_| !has_failed);
        if announced.is_none() && sent == Volume::default() {
            return Ok(());
        }
        let now = self.now();
        let add = |count: &mut DeleteCount| {
            count.sent = count.sent.plus(sent);
            if let Some(announced) = announced {
                count.announce(announced, now);
            }
        };
        self.change_count(&add).await.map(drop)
    }

    /// Returns the changes of a key that the operator has dropped. A comparison takes them for intended differences.
    #[boxed]
    pub(in crate::remote) async fn dropped(&self, state: &mut KeyState) -> Result<Vec<VersionOrder>, SiteError> {
        if state.writes_back.is_none() {
            return Ok(Vec::new());
        }
        let steps = state.plan();
        let mut dangers = self.dangers(state, &steps).await?;
        let count = if dangers.is_empty() { None } else { self.count().await? }.unwrap_or_default();
        dangers.retain(|danger| danger.order_in(&count) == Some(HeldOrder::Drop));
        Ok(dangers.into_iter().map(|danger| danger.order).collect())
    }

    async fn dangers(&self, state: &KeyState, steps: &[Step]) -> Result<Vec<Danger>, SiteError> {
        if state.writes_back.is_none() || steps.is_empty() {
            return Ok(Vec::new());
        }
        let is_left_out = self.replaces_left_out(state).await?;
        let now = self.now();
        let danger = |step: &Step| {
            let loss = loss_by(state, &step.action, now).or_else(|| is_left_out.then(Volume::default))?;
            let written = state.version(step.order).map(|version| version.written_at());
            let changed = written.or_else(|| Some(state.removal(step.order)?.removed))?;
            Some(Danger { order: step.order, changed, loss, is_left_out })
        };
        Ok(steps.iter().filter_map(danger).collect())
    }

    /// Returns whether a write or delete of the key would destroy a null version that has no copy here, by design.
    async fn replaces_left_out(&self, state: &KeyState) -> Result<bool, SiteError> {
        let Some(migration) = state.writes_back.filter(|_| !state.keeps_history) else { return Ok(false) };
        let unselected = self.shipper.replication.host.unselected(&self.shipper.source, migration, &state.key).await?;
        let current = state.entries.last().filter(|entry| !entry.is_marker);
        let is_folder = |entry: &Entry| state.key.as_str().ends_with('/') && entry.head.size == Some(0);
        let is_harmless = |entry: &Entry| entry.is_from(state.bucket) && entry.id().is_empty() || is_folder(entry);
        if unselected == Unselected::default() || current.is_some_and(is_harmless) {
            return Ok(false);
        }
        let is_left_out = |modified: Option<UnixMillis>| unselected.is_excluded || modified < unselected.older_than;
        match self.source_versioning().await? {
            "Enabled" => Ok(false),
            "Suspended" => {
                let listed = self.remote(0).await.versions_of(&state.remote_key, Versions::All).await;
                let listed = listed.map_err(|error| read_failed(&error))?;
                let is_null = |version: &&Listed| version.version_id.as_deref().is_none_or(str::is_empty);
                let null = listed.iter().find(is_null).filter(|null| !null.is_marker);
                Ok(null
                    .is_some_and(|null| is_left_out(Some(null.modified)) || unselected.noncurrent && !null.is_latest))
            }
            _ => Ok(current.is_some_and(|entry| is_left_out(entry.head.modified))),
        }
    }

    async fn source_versioning(&self) -> Result<&str, SiteError> {
        let read = || async {
            let text = self.remote(0).await.document("versioning").await;
            let document = text.map_err(|error| SiteError::unavailable(&error))?.and_then(|text| Element::parse(&text));
            Ok::<_, SiteError>(document.unwrap_or_default().value("Status").unwrap_or_default().to_owned())
        };
        Ok(self.brake.versioning.get_or_try_init(read).await?)
    }

    fn count_store(&self) -> CountStore<'_> {
        CountStore { replication: &self.shipper.replication, bucket: &self.shipper.source, route: &self.shipper.route }
    }

    async fn count(&self) -> Result<Option<DeleteCount>, SiteError> {
        let read = || async {
            let replication = &self.shipper.replication;
            if replication.metadata().format(ShardId::ROOT, replication.deadline()).await?.format
                < WRITE_BACK_BRAKE_FORMAT
            {
                return Ok::<_, SiteError>(None);
            }
            Ok(Some(Mutex::new(self.count_store().read().await?)))
        };
        Ok(self.brake.count.get_or_try_init(read).await?.as_ref().map(|count| count.lock().clone()))
    }

    /// Applies `edit` to the stored count. Refuses after a new order, which may cover the changes of this batch.
    pub(super) async fn change_count(
        &self,
        edit: &(dyn Fn(&mut DeleteCount) + Sync),
    ) -> Result<DeleteCount, SiteError> {
        let known = self.brake.count.get().and_then(Option::as_ref).expect("a batch reads the count before it counts");
        let orders = known.lock().on_deletes;
        let _turn = self.brake.locks.store.lock().await;
        let guarded = |count: &mut DeleteCount| {
            if count.on_deletes == orders {
                edit(count);
            }
        };
        let count = self.count_store().change(&guarded).await?;
        if count.on_deletes != orders {
            return Err(SiteError::SourceChanged);
        }
        known.lock().clone_from(&count);
        Ok(count)
    }
}

/// Returns whether a client has lately written an object through this bucket. Such an object counts neither as a loss
/// nor for the size of the source.
pub(super) fn is_temporary(of: &Provenance, bucket: BucketIdentity, now: UnixMillis) -> bool {
    of.bucket == bucket && now.since(of.modified) < OWN_COPY_COUNTS_AFTER
}

/// Returns the loss of the source by a delete; `None` for a write. A key counts when its current object goes.
fn loss_by(state: &KeyState, action: &Action, now: UnixMillis) -> Option<Volume> {
    let current = state.entries.last();
    let target = match action {
        Action::Send => return None,
        Action::Delete => current,
        Action::Remove(id) => state.entries.iter().find(|entry| entry.id() == id),
    };
    let is_temporary = |of: &Provenance| is_temporary(of, state.bucket, now);
    let counted = target.filter(|entry| !entry.is_marker && !entry.provenance.as_ref().is_some_and(is_temporary));
    let volume = |entry: &Entry| Volume {
        keys: u64::from(current.is_some_and(|current| current.id() == entry.id())),
        versions: 1,
        bytes: entry.head.size.unwrap_or(0),
    };
    Some(counted.map(volume).unwrap_or_default())
}

fn explain_hold(count: &DeleteCount) -> String {
    let whole = count.census.volume;
    let lost = count.announced.at_most(whole);
    format!(
        "clients have deleted {} of the source's {} keys, with {} of its {} bytes",
        lost.keys, whole.keys, lost.bytes, whole.bytes
    )
}
