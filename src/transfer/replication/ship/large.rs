//! Transfers one version with a body of any length, to the destination or back from it.
//!
//! The state is sent first, without the body: the receiver may have the version already, or may refuse it. A body of up
//! to `PIECE_BYTES` is then sent in one call. A longer body is sent piece by piece, and a multipart body part by part.
//! The receiver collects these in an *arriving upload*, which S3 clients cannot see.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use cairn_catalog::command::PartState;
use cairn_catalog::limits::PART_NUMBER_MAX;
use cairn_catalog::rows::{VersionName, VersionState};
use cairn_types::s3::StorageClass;
use cairn_types::{UnixMillis, UploadId};
use futures::{StreamExt, TryStreamExt, stream};

use super::{Planned, ShipOutcome, Shipper};
use crate::limits::{PACE_WAIT_MAX, PARTS_IN_FLIGHT, PIECE_BYTES};
use crate::link::{LinkBody, LinkError, empty_body};
use crate::site::calls::{BeginUpload, DeliverPart, Effect, Item, ItemBody, Verdict};
use crate::site::{Counterpart, SiteError, read_failed, reason};

pub(super) struct Transfer<'a> {
    shipper: &'a Shipper,
    name: VersionName,
    giver: Giver,
    receiver: Counterpart,
    /// Set if the receiver has the version, but cannot read the piece of its body at this offset.
    unreadable_at: Option<u64>,
    /// The error that occurred while a body was read from this cluster. The receiver only learns that the body broke
    /// off.
    read_error: Arc<OnceLock<SiteError>>,
}

/// The bucket that has the version.
enum Giver {
    Source,
    Destination(Counterpart),
}

/// The state of the version at one moment.
struct Snapshot {
    taken: UnixMillis,
    planned: Planned,
}

/// A part or piece, and its place among the stored bytes of the version.
struct PlacedPart {
    state: PartState,
    range: Range<u64>,
}

impl<'a> Transfer<'a> {
    pub(super) fn outgoing(shipper: &'a Shipper, name: VersionName) -> Self {
        let receiver = shipper.destination();
        Self { shipper, name, giver: Giver::Source, receiver, unreadable_at: None, read_error: Arc::default() }
    }

    pub(super) fn incoming(shipper: &'a Shipper, name: VersionName) -> Self {
        let destination = shipper.destination();
        let receiver = destination.restoring();
        let giver = Giver::Destination(destination);
        Self { shipper, name, giver, receiver, unreadable_at: None, read_error: Arc::default() }
    }

    /// Makes the transfer replace a body of which the receiver cannot read the piece at `offset`. In both directions,
    /// only the bytes come from the giver: the state and the checksums are those of the source.
    pub(super) fn replacing_body(self, offset: u64) -> Self {
        Self { unreadable_at: Some(offset), ..self }
    }

    pub(super) async fn run(self) -> Result<ShipOutcome, SiteError> {
        self.transfer().await.map_err(|error| self.read_error.get().cloned().unwrap_or(error))
    }

    async fn transfer(&self) -> Result<ShipOutcome, SiteError> {
        let Some(first) = self.snapshot().await? else { return Ok(ShipOutcome::NothingToDo) };
        if self.deliver(first.taken, first.planned.item.clone(), empty_body()).await? == Effect::Merged {
            return Ok(ShipOutcome::Delivered { bytes: 0 });
        }
        let (state, class) = match &first.planned.item {
            Item::Version(item) if matches!(item.body, ItemBody::Absent) => (&item.state, item.class()),
            Item::Version(_) | Item::Removal(_) => return Ok(ShipOutcome::NothingToDo),
        };
        if state.parts.is_none() && state.stored_length <= PIECE_BYTES {
            let bytes = state.stored_length;
            let body = self.open(0..bytes).await?;
            return self.finish(first, ItemBody::Attached, body, bytes).await;
        }
        let (upload, bytes) = self.upload(class, self.parts(state, &first.planned).await?).await?;
        // The upload may have taken hours, and the receiver accepts only a recently read state. So read it again.
        let Some(last) = self.snapshot().await? else { return Ok(ShipOutcome::NothingToDo) };
        self.finish(last, ItemBody::Upload(upload), empty_body(), bytes).await
    }

    /// Delivers the state. `place` says whether the body is attached to the call or waits in an arriving upload.
    async fn finish(
        &self,
        now: Snapshot,
        place: ItemBody,
        body: LinkBody,
        bytes: u64,
    ) -> Result<ShipOutcome, SiteError> {
        let Planned { mut item, row, .. } = now.planned;
        if let Item::Version(item) = &mut item {
            item.body = place;
            // A version that only gets a new body keeps its data key.
            if let Some(row) = row.filter(|_| self.unreadable_at.is_none()) {
                self.shipper.stored().add_data_key(item, &row).await?;
            }
        }
        match self.deliver(now.taken, item, body).await? {
            Effect::Merged => Ok(ShipOutcome::Delivered { bytes }),
            Effect::Missing => {
                Err(SiteError::Unavailable("the destination no longer has the parts that were sent".to_owned()))
            }
        }
    }

    async fn deliver(&self, sent: UnixMillis, mut item: Item, body: LinkBody) -> Result<Effect, SiteError> {
        if let Item::Version(item) = &mut item {
            item.unreadable_at = self.unreadable_at;
        }
        self.shipper.throttle.admit(0).await;
        match self.receiver.deliver(self.shipper.batch(sent, vec![item]), body).await?.pop().unwrap_or_default() {
            Verdict::Accepted(effect) => Ok(effect),
            Verdict::Refused(failure) => Err(SiteError::Refused(failure)),
        }
    }

    /// Delivers the parts that the receiver lacks. Returns the id of the arriving upload and the number of bytes sent.
    async fn upload(&self, class: StorageClass, parts: Vec<PlacedPart>) -> Result<(UploadId, u64), SiteError> {
        self.shipper.throttle.admit(0).await;
        let begin = BeginUpload { epoch: self.shipper.epoch, name: self.name.clone(), ..BeginUpload::default() };
        let begun = self.receiver.begin_upload(begin).await?;
        let arrived: BTreeMap<u16, u64> = begun.parts.iter().map(|part| (part.number, part.length)).collect();
        let is_missing = |part: &PlacedPart| arrived.get(&part.state.number) != Some(&part.state.length);
        let missing: Vec<PlacedPart> = parts.into_iter().filter(is_missing).collect();
        let bytes = missing.iter().map(|part| part.state.length).sum();
        let deliveries = stream::iter(missing).map(|part| self.deliver_part(begun.upload, class, part));
        deliveries.buffer_unordered(PARTS_IN_FLIGHT).try_collect::<()>().await?;
        Ok((begun.upload, bytes))
    }

    async fn deliver_part(&self, upload: UploadId, class: StorageClass, part: PlacedPart) -> Result<(), SiteError> {
        self.shipper.throttle.admit(0).await;
        let body = self.open(part.range).await?;
        let (epoch, name) = (self.shipper.epoch, self.name.clone());
        let call = DeliverPart { epoch, name, upload, part: part.state, class, ..DeliverPart::default() };
        self.receiver.deliver_part(call, body).await
    }

    /// Reads the present state from the giver. Returns `None` if there is nothing to transfer.
    async fn snapshot(&self) -> Result<Option<Snapshot>, SiteError> {
        let taken = self.shipper.replication.context.clock.wall();
        let planned = match &self.giver {
            _ if self.unreadable_at.is_some() => {
                let own = self.shipper.stored().export_one(&self.name).await?;
                self.shipper.plan(&self.name, own).filter(|planned| planned.row.is_some())
            }
            Giver::Source => self.shipper.plan(&self.name, self.shipper.stored().export_one(&self.name).await?),
            Giver::Destination(destination) => destination.offer(&self.name).await?.map(|mut item| {
                item.body = ItemBody::default();
                Planned { item: Item::Version(Box::new(item)), row: None, inline: None }
            }),
        };
        Ok(planned.map(|planned| Snapshot { taken, planned }))
    }

    async fn parts(&self, state: &VersionState, planned: &Planned) -> Result<Vec<PlacedPart>, SiteError> {
        let Some(index) = &state.parts else { return pieces_of(state.stored_length) };
        let states = match (&self.giver, &planned.row) {
            (_, Some(row)) => self.shipper.stored().parts(&self.name.key, row).await?,
            (Giver::Source, None) => Vec::new(),
            (Giver::Destination(other), None) => other.parts(&self.name, index.count()).await?.ok_or_else(gone)?,
        };
        let places = || index.iter().map(|place| (place.number, place.length));
        if !states.iter().map(|part| (part.number, part.length)).eq(places()) {
            return Err(SiteError::refused(
                reason::SRC_OBJECT_UNREADABLE,
                "the stored parts do not match the version's list of parts",
            ));
        }
        let ranges = index.iter().map(|place| place.offset..place.offset + place.length);
        Ok(states.into_iter().zip(ranges).map(|(state, range)| PlacedPart { state, range }).collect())
    }

    /// Streams a range of the stored bytes from the giver, no faster than the throttle allows.
    async fn open(&self, range: Range<u64>) -> Result<LinkBody, SiteError> {
        let body = match &self.giver {
            Giver::Source => {
                let body = self.shipper.stored().open(&self.name, range).await?.ok_or_else(gone)?;
                let noted = Arc::clone(&self.read_error);
                let note = move |error| LinkError::Local(noted.get_or_init(|| read_failed(&error)).to_string());
                body.bytes.map_err(note).boxed()
            }
            Giver::Destination(destination) => destination.fetch(&self.name, range).await?.ok_or_else(gone)?,
        };
        let (throttle, clock) = (self.shipper.throttle.clone(), self.shipper.replication.context.clock.clone());
        let paced = body.and_then(move |bytes| {
            let (throttle, clock) = (throttle.clone(), clock.clone());
            async move {
                // Wait at most `PACE_WAIT_MAX`, or the call could time out. Bytes that are sent too early still count:
                // the throttle then delays later calls.
                let _ = clock.within(PACE_WAIT_MAX, throttle.pace(bytes.len() as u64)).await;
                Ok(bytes)
            }
        });
        Ok(paced.boxed())
    }
}

/// Divides a body without parts into pieces of [`PIECE_BYTES`].
fn pieces_of(length: u64) -> Result<Vec<PlacedPart>, SiteError> {
    if length.div_ceil(PIECE_BYTES) > u64::from(PART_NUMBER_MAX) {
        return Err(SiteError::refused(reason::INVALID_VERSION, "the body is too long for an object without parts"));
    }
    let piece = |(number, start): (u16, u64)| {
        let end = length.min(start + PIECE_BYTES);
        PlacedPart { state: PartState::piece(number, end - start), range: start..end }
    };
    Ok((1..).zip((0..length).step_by(PIECE_BYTES as usize)).map(piece).collect())
}

/// Returns the error for a version that disappears during its transfer. The next attempt sees the new state.
fn gone() -> SiteError {
    SiteError::Unavailable("the version was removed during its transfer".to_owned())
}
