//! Ships the present state of versions to a destination, and fetches lost versions back.
//!
//! A change only says which version to look at. The version's state is read when it is shipped, and the destination
//! merges states. So a change can be shipped any number of times, and changes can overtake each other.
//!
//! # Invariants
//! A replica is never forwarded to a third bucket. Only a change of its attributes, or its removal, goes back to its
//! source. The exception is a replica from a removed region that a rule has adopted (`crate::coverage`).
//!
//! Bodies are sent as their originals are stored, and never touch this process's disk.
//!
//! # Cancel safety
//! Every call can be dropped. The destination keeps the parts of a large version that it has received, so the next call
//! can skip them.
//!
//! # Limits
//! The bodies of batches take at most [`BATCH_MEMORY_BYTES`](crate::limits::BATCH_MEMORY_BYTES) for each destination
//! cluster. A large version streams [`PARTS_IN_FLIGHT`](crate::limits::PARTS_IN_FLIGHT) parts at a time.

mod batch;
mod large;

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::Exported;
use cairn_catalog::rows::{BucketAddress, RemovalRow, VersionName, VersionRow};
use cairn_runtime::boxed;
use cairn_types::planted::Bug;
use cairn_types::{ObjectKey, UnixMillis, VersionOrder};

use self::large::Transfer;
use crate::Replication;
use crate::limits::BATCH_CHANGES_MAX;
use crate::link::empty_body;
use crate::remote::{self, Queue};
use crate::rules::ReplicationRoute;
use crate::site::calls::{Batch, Entries, Item, ItemBody, RemovalItem, VersionItem};
use crate::site::{Counterpart, LocalBucket, SiteError, SiteRefusal, StoredVersions};
use crate::throttle::Throttle;

/// Ships from one bucket to one destination.
#[derive(Clone)]
pub struct Shipper {
    pub replication: Replication,
    pub source: Arc<LocalBucket>,
    pub route: Arc<ReplicationRoute>,
    /// Epoch of this cluster's replicators.
    pub epoch: u64,
    pub throttle: Throttle,
}

/// A version whose state the destination may lack.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    pub key: ObjectKey,
    pub order: VersionOrder,
    pub kind: ChangeKind,
    /// `None` if a comparison has found the change. Only a route to a remote reads this field.
    pub undelivered: Option<Undelivered>,
}

/// The rows of the feed for which a [`Change`] stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Undelivered {
    /// The time of the first row.
    pub since: UnixMillis,
    /// Whether one of the rows has added the version.
    pub is_new: bool,
}

/// A hint that saves either a round trip or the transfer of a body. The result is the same for both kinds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeKind {
    /// The destination probably lacks the version, so the body is sent at once.
    Created,
    /// The destination probably has the version, so the body is sent only if the destination asks for it.
    Changed,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShipOutcome {
    /// The destination has durably merged the state. `bytes` counts the stored bytes that were sent for it.
    Delivered {
        bytes: u64,
    },
    /// The rules do not select the version, or the version is gone.
    NothingToDo,
    /// The body is too long for a batch, or too slow to read. Use [`Shipper::ship_large`].
    TooLarge,
    Refused(SiteRefusal),
}

/// One of the two buckets of a route.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    Source,
    Destination,
}

/// The item that gives the destination the present state of one version.
struct Planned {
    /// The item, without a body so far.
    item: Item,
    /// The row from which a body can be added. `None` if the item never has a body.
    row: Option<VersionRow>,
    /// The stored bytes, if they came with the row.
    inline: Option<Bytes>,
}

impl Shipper {
    /// Ships changes in batches, and returns their outcomes in the same order.
    ///
    /// # Errors
    /// After an error, it is unknown which changes have arrived, so all of them must be shipped again. If the
    /// destination refuses the whole bucket, each change has the outcome [`ShipOutcome::Refused`].
    #[boxed]
    pub async fn ship(&self, changes: &[Change]) -> Result<Vec<ShipOutcome>, SiteError> {
        if self.route.remote().is_some() {
            return remote::ship(self, changes, Queue::Feed).await;
        }
        let mut outcomes = Vec::with_capacity(changes.len());
        for changes in changes.chunks(BATCH_CHANGES_MAX) {
            outcomes.extend(Box::pin(self.ship_batch(changes)).await?);
        }
        Ok(outcomes)
    }

    /// Ships one change with a body of any length. Parts that an earlier call has delivered are not sent again.
    #[boxed]
    pub async fn ship_large(&self, change: &Change) -> Result<ShipOutcome, SiteError> {
        let outcome = Box::pin(Transfer::outgoing(self, change.name()).run()).await.or_else(refusal_as_outcome)?;
        if outcome == ShipOutcome::NothingToDo {
            let (name, sent) = (change.name(), self.replication.context.clock.wall());
            let exported = self.stored().export_one(&name).await?;
            self.send_notices(self.notices(sent, &[name], &[exported])).await?;
        }
        Ok(outcome)
    }

    /// Copies a replica from the destination into the source bucket. In the source bucket, the copy counts as an
    /// original. This restores a version that the source has lost.
    #[boxed]
    pub async fn fetch_back(&self, name: &VersionName) -> Result<ShipOutcome, SiteError> {
        let fetch = async || Box::pin(Transfer::incoming(self, name.clone()).run()).await.or_else(refusal_as_outcome);
        let outcome = fetch().await?;
        // A client may have changed the replica meanwhile. If that change reached the source while the version was
        // still missing there, the source dropped the change. So fetch the state again; the body is not sent twice.
        if matches!(outcome, ShipOutcome::Delivered { .. }) {
            fetch().await?;
            let (bucket, key) = (self.source.address.name.as_str(), name.key.as_str());
            tracing::info!(bucket, key, written = %UnixMillis(name.order.time), "fetched a lost version back");
        }
        Ok(outcome)
    }

    /// Replaces a body that one side cannot read by the copy of the other side. `offset` is the start of a piece that
    /// `side` has failed to read. That side checks this itself, and keeps a body that it can read.
    #[boxed]
    pub async fn mend_body(&self, name: &VersionName, side: Side, offset: u64) -> Result<ShipOutcome, SiteError> {
        let transfer = match side {
            Side::Source => Transfer::incoming(self, name.clone()),
            Side::Destination => Transfer::outgoing(self, name.clone()),
        };
        Box::pin(transfer.replacing_body(offset).run()).await.or_else(refusal_as_outcome)
    }

    /// Decides what the destination must learn about a version; `None` for nothing.
    fn plan(&self, name: &VersionName, exported: Exported) -> Option<Planned> {
        let (selection, key) = (&self.route.selection, &name.key);
        let is_destination = |source: &BucketAddress| *source == self.route.destination;
        match exported {
            Exported::Absent => None,
            Exported::Removed(row) => {
                let goes_there = match row.source.as_ref().filter(|source| !selection.adopts(source)) {
                    Some(source) => row.sent_by.is_none() && is_destination(source),
                    None => !row.sent_by.as_ref().is_some_and(is_destination),
                };
                (goes_there && selection.selects_removal(key, &row)).then(|| {
                    let item = RemovalItem { name: name.clone(), row: *row, ..RemovalItem::default() };
                    Planned { item: Item::Removal(Box::new(item)), row: None, inline: None }
                })
            }
            Exported::Version(version) => match version.row.replica.as_ref().filter(|of| !selection.adopts(&of.source))
            {
                Some(replica) if !Bug::ReplicaShippedBack.is_planted() => (is_destination(&replica.source)
                    && selection.selects_replica_change(key, &version.row))
                .then(|| {
                    let body = ItemBody::ChangeOnly;
                    let item = VersionItem { body, ..StoredVersions::item(key, &version.row) };
                    Planned { item: Item::Version(Box::new(item)), row: None, inline: None }
                }),
                None if !selection.selects(key, &version.row) => None,
                Some(_) | None => {
                    let translation = self.route.translation_of(key, &version.row);
                    let item =
                        Item::Version(Box::new(VersionItem { translation, ..StoredVersions::item(key, &version.row) }));
                    let inline = version.inline.filter(|_| version.row.clear_body().is_none());
                    let row = Some(version.row).filter(|row| !row.is_marker());
                    Some(Planned { item, row, inline })
                }
            },
        }
    }

    /// Returns whether the source has removed a version whose replica stays. The destination then gets a *notice*, and
    /// marks the replica. The mark outlives a restore of the source, and takes the place of the removal row.
    fn needs_notice(&self, name: &VersionName, row: &RemovalRow) -> bool {
        let selection = &self.route.selection;
        let is_sent_from_here = row.source.as_ref().is_none_or(|source| selection.adopts(source));
        let is_own = is_sent_from_here && row.sent_by.as_ref() != Some(&self.route.destination);
        is_own && selection.covers_key(&name.key) && !selection.selects_removal(&name.key, row)
    }

    /// Returns a batch with the notices for the versions `names`, which have the states `states`.
    fn notices(&self, sent: UnixMillis, names: &[VersionName], states: &[Exported]) -> Batch {
        let mut batch = self.batch(sent, Vec::new());
        for (name, state) in names.iter().zip(states) {
            if let Exported::Removed(row) = state
                && self.needs_notice(name, row)
            {
                let list = if row.expired { &mut batch.expirations } else { &mut batch.notices };
                list.0.push(name.clone());
            }
        }
        batch
    }

    /// Sends notices. If the destination refuses or ignores them, the next comparison sends them again.
    async fn send_notices(&self, batch: Batch) -> Result<(), SiteError> {
        if batch.notices.0.is_empty() && batch.expirations.0.is_empty() {
            return Ok(());
        }
        self.throttle.admit(0).await;
        match self.destination().deliver(batch, empty_body()).await {
            Ok(_) | Err(SiteError::Refused(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn batch(&self, sent: UnixMillis, items: Vec<Item>) -> Batch {
        Batch { epoch: self.epoch, sent, items: Entries(items), ..Batch::default() }
    }

    fn stored(&self) -> StoredVersions<'_> {
        StoredVersions { site: self.replication.sites.local(), bucket: &self.source }
    }

    fn destination(&self) -> Counterpart {
        self.replication.counterpart(&self.source, &self.route.destination)
    }
}

impl Change {
    pub fn name(&self) -> VersionName {
        VersionName { key: self.key.clone(), order: self.order }
    }
}

fn refusal_as_outcome(error: SiteError) -> Result<ShipOutcome, SiteError> {
    match error {
        SiteError::Refused(failure) => Ok(ShipOutcome::Refused(failure)),
        error => Err(error),
    }
}
