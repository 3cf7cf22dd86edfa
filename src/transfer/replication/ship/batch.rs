//! Ships many small versions in one call, so that a distant destination costs one round trip for all of them.

use bytes::Bytes;
use cairn_catalog::rows::{VersionName, VersionRow};
use cairn_types::UnixMillis;
use cairn_types::record::Record;
use futures::future::{join_all, try_join_all};
use futures::{StreamExt, TryStreamExt, stream};

use super::{Change, ChangeKind, Planned, ShipOutcome, Shipper, refusal_as_outcome};
use crate::limits::{BATCH_BYTES_MAX, BATCH_READ_WAIT_MAX, BATCHED_BODY_BYTES_MAX, CALL_HEAD_BYTES};
use crate::site::calls::{Effect, Item, ItemBody, Verdict};
use crate::site::{SiteError, read_failed};

/// A change that still has to be sent.
struct Pending {
    /// Position among the changes of the batch.
    position: usize,
    planned: Planned,
}

/// The result of one attempt for one change.
enum Step {
    Finished(usize, ShipOutcome),
    /// The destination lacks the version, and the attempt had no body.
    NeedsBody(Box<Pending>),
}

/// The changes of one call.
#[derive(Default)]
struct Group {
    changes: Vec<Pending>,
    head_bytes: usize,
    body_bytes: u64,
}

impl Shipper {
    pub(super) async fn ship_batch(&self, changes: &[Change]) -> Result<Vec<ShipOutcome>, SiteError> {
        let names: Vec<VersionName> = changes.iter().map(Change::name).collect();
        let sent = self.replication.context.clock.wall();
        let exported = self.stored().export(&names, BATCH_BYTES_MAX).await?;
        let notices = self.notices(sent, &names, &exported);
        let mut steps = Vec::new();
        let mut round = Vec::new();
        for (position, exported) in exported.into_iter().enumerate() {
            let Some(planned) = self.plan(&names[position], exported) else { continue };
            let pending = Pending { position, planned };
            match changes[position].kind {
                ChangeKind::Created if pending.planned.row.is_some() => steps.push(Step::NeedsBody(Box::new(pending))),
                ChangeKind::Created | ChangeKind::Changed => round.push(pending),
            }
        }
        // There are at most two rounds, because a change that is sent with its body never needs another round.
        let mut outcomes = vec![ShipOutcome::NothingToDo; changes.len()];
        while !steps.is_empty() || !round.is_empty() {
            for step in steps {
                match step {
                    Step::Finished(position, outcome) => outcomes[position] = outcome,
                    Step::NeedsBody(pending) if pending.fits_a_batch() => round.push(pending.with_body()),
                    Step::NeedsBody(pending) => outcomes[pending.position] = ShipOutcome::TooLarge,
                }
            }
            let calls = groups_of(std::mem::take(&mut round)).into_iter().map(|group| self.send(sent, group));
            steps = try_join_all(calls).await?.into_iter().flatten().collect();
        }
        self.send_notices(notices).await?;
        Ok(outcomes)
    }

    /// Reads the bodies of a group and makes its call.
    async fn send(&self, sent: UnixMillis, group: Group) -> Result<Vec<Step>, SiteError> {
        let Group { mut changes, head_bytes, body_bytes } = group;
        let budget = self.replication.sites.local().leaving.of(self.route.destination.cluster);
        let _memory = budget.take(body_bytes).await;
        let loaded = join_all(changes.iter_mut().map(|pending| self.load(&mut pending.planned))).await;
        let (mut steps, mut ready, mut bodies) = (Vec::new(), Vec::new(), Vec::new());
        for (pending, loaded) in changes.into_iter().zip(loaded) {
            match loaded {
                Ok(Ok(body)) => {
                    bodies.extend(body);
                    ready.push(pending);
                }
                Ok(Err(outcome)) => steps.push(Step::Finished(pending.position, outcome)),
                Err(error) => steps.push(Step::Finished(pending.position, refusal_as_outcome(error)?)),
            }
        }
        if ready.is_empty() {
            return Ok(steps);
        }
        self.throttle.admit(head_bytes as u64 + body_bytes).await;
        let batch = self.batch(sent, ready.iter().map(|pending| pending.planned.item.clone()).collect());
        let verdicts = match self.destination().deliver(batch, stream::iter(bodies).map(Ok).boxed()).await {
            Err(SiteError::Refused(failure)) => vec![Verdict::Refused(failure); ready.len()],
            verdicts => verdicts?,
        };
        for (pending, verdict) in ready.into_iter().zip(verdicts) {
            steps.push(pending.after(verdict)?);
        }
        Ok(steps)
    }

    /// If the item is to be sent with its body, adds the body's encryption key to the item and returns the body.
    /// Returns `Ok(Err(outcome))` if the change cannot be sent in this batch.
    async fn load(&self, planned: &mut Planned) -> Result<Result<Vec<Bytes>, ShipOutcome>, SiteError> {
        let (Item::Version(item), Some(row)) = (&mut planned.item, &planned.row) else { return Ok(Ok(Vec::new())) };
        if !matches!(item.body, ItemBody::Attached) {
            return Ok(Ok(Vec::new()));
        }
        self.stored().add_data_key(item, row).await?;
        if let Some(inline) = planned.inline.take() {
            return Ok(Ok(vec![inline]));
        }
        let name = VersionName { key: item.key.clone(), order: row.order };
        match self.replication.context.clock.within(BATCH_READ_WAIT_MAX, self.read_body(&name, row)).await {
            Ok(Ok(Some(body))) => Ok(Ok(body)),
            // The version was removed a moment ago. Its removal is a change of its own.
            Ok(Ok(None)) => Ok(Err(ShipOutcome::NothingToDo)),
            Ok(Err(error)) => Err(error),
            Err(_) => Ok(Err(ShipOutcome::TooLarge)),
        }
    }

    async fn read_body(&self, name: &VersionName, row: &VersionRow) -> Result<Option<Vec<Bytes>>, SiteError> {
        let Some(body) = self.stored().open(name, 0..row.body.stored_length()).await? else { return Ok(None) };
        body.bytes.try_collect().await.map(Some).map_err(|error| read_failed(&error))
    }
}

impl Pending {
    fn fits_a_batch(&self) -> bool {
        let fits = |row: &VersionRow| row.body.parts().is_none() && row.body.stored_length() <= BATCHED_BODY_BYTES_MAX;
        self.planned.row.as_ref().is_some_and(fits)
    }

    fn with_body(mut self) -> Self {
        if let Item::Version(item) = &mut self.planned.item {
            item.body = ItemBody::Attached;
        }
        self
    }

    fn after(self, verdict: Verdict) -> Result<Step, SiteError> {
        let outcome = match (verdict, &self.planned.item) {
            (Verdict::Refused(failure), _) => ShipOutcome::Refused(failure),
            (Verdict::Accepted(Effect::Merged), item) => ShipOutcome::Delivered { bytes: item.attached_bytes() },
            (Verdict::Accepted(Effect::Missing), _) if self.planned.row.is_none() => ShipOutcome::NothingToDo,
            (Verdict::Accepted(Effect::Missing), Item::Version(item)) if matches!(item.body, ItemBody::Absent) => {
                return Ok(Step::NeedsBody(Box::new(self)));
            }
            (Verdict::Accepted(Effect::Missing), _) => {
                return Err(SiteError::protocol("the destination asks for a body that was already sent"));
            }
        };
        Ok(Step::Finished(self.position, outcome))
    }
}

/// Divides changes into groups that each fit in one call. A call has a head (the items) and a body (their bytes), and
/// each has a size limit.
fn groups_of(changes: Vec<Pending>) -> Vec<Group> {
    let mut groups = Vec::new();
    let mut group = Group::default();
    for pending in changes {
        let item = &pending.planned.item;
        let (head_bytes, body_bytes) = (item.encode().len(), item.attached_bytes());
        if group.head_bytes >= CALL_HEAD_BYTES || group.body_bytes + body_bytes > BATCH_BYTES_MAX {
            groups.push(std::mem::take(&mut group));
        }
        group.head_bytes += head_bytes;
        group.body_bytes += body_bytes;
        group.changes.push(pending);
    }
    groups.extend(Some(group).filter(|group| !group.changes.is_empty()));
    groups
}
