//! Serves RPCs from other processes by passing them to the local storage service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_rpc::{Caller, Failure, Handler, Message};
use cairn_runtime::{Clock, Instant};
use cairn_types::record::{FieldError, Record};
use cairn_types::{Epoch, ErrorKind, FragmentIndex, GroupId};
use futures::future::join_all;
use parking_lot::Mutex;

use crate::error::{StorageError, to_failure};
use crate::limits::{
    BATCH_FRAGMENTS_MAX, LEAVE_CHECK_INTERVAL, LIST_FRAGMENTS_MAX, RESERVATION_KEEP_MAX, RESERVATIONS_MAX,
};
use crate::messages::{
    CellsAnswer, ContainsAnswer, FragmentsCall, ListAnswer, ListCall, NO_PROMISE, PutAnswer, PutBatchAnswer,
    PutBatchCall, PutCall, PutOutcome, RaiseEpochsCall, ReadCall, ReleaseCall, ReserveAnswer, ReserveCall,
    StatusAnswer, join_digests, split_digests,
};
use crate::received::verify;
use crate::service::{FragmentService, ListRange, MovedCopies, PutFragment, ReadCells, Reservation};

/// Answers the `storage/…` calls of other processes.
///
/// # Limits
/// Other processes can reserve room (memory for an incoming fragment). The code calls such a reservation a promise. At
/// most [`RESERVATIONS_MAX`] reservations exist at once. Each expires within [`RESERVATION_KEEP_MAX`], so a gateway
/// that has crashed cannot keep its room for ever.
pub struct StorageHandler {
    service: Arc<dyn FragmentService>,
    clock: Clock,
    promises: Mutex<Promises>,
}

#[derive(Default)]
struct Promises {
    /// Whether the node is stopping. It then still accepts fragments for which room is reserved, and refuses all other
    /// work.
    is_leaving: bool,
    /// Number of the latest reservation.
    last: u64,
    /// The open reservations by their number, each with the time at which it expires.
    kept: BTreeMap<u64, (Instant, Reservation)>,
}

impl StorageHandler {
    pub fn new(service: Arc<dyn FragmentService>, clock: Clock) -> Self {
        Self { service, clock, promises: Mutex::new(Promises::default()) }
    }

    /// Refuses new work from now on, as if the node were down. Returns when every reservation is used, released or
    /// expired. The caller must then let the running calls finish.
    pub async fn leave(&self) {
        self.promises.lock().is_leaving = true;
        while !self.promises.lock().kept.is_empty() {
            self.clock.sleep(LEAVE_CHECK_INTERVAL).await;
            self.drop_expired();
        }
    }

    /// For a `raise-epochs` call, returns its epochs by placement group. Returns `None` for all other methods.
    pub fn epochs_raised_by(method: &str, message: &Message) -> Result<Option<BTreeMap<GroupId, Epoch>>, Failure> {
        if method != "raise-epochs" {
            return Ok(None);
        }
        let call: RaiseEpochsCall = decode(message.head.clone())?;
        Ok(Some(call.epochs))
    }

    fn is_leaving(&self) -> bool {
        self.promises.lock().is_leaving
    }

    async fn reserve(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let call: ReserveCall = decode(head)?;
        if self.promises.lock().kept.len() >= RESERVATIONS_MAX {
            return Err(to_failure(&StorageError::Busy));
        }
        // Wait for only three quarters of the remaining time, so that a `Busy` answer reaches the caller before its
        // deadline. Otherwise the call would time out, and the caller would think that this node is down.
        let now = self.clock.now();
        let until = now + deadline.saturating_duration_since(now) * 3 / 4;
        let room = self.service.reserve(call.disk, call.bytes, until).await.map_err(|error| to_failure(&error))?;
        let keep = Duration::from_millis(call.keep_ms).min(RESERVATION_KEEP_MAX);
        let number = self.promise(self.clock.now() + keep, room)?;
        Ok(Message::of(ReserveAnswer { number, ..ReserveAnswer::default() }.encode()))
    }

    fn promise(&self, until: Instant, room: Reservation) -> Result<u64, Failure> {
        let mut promises = self.promises.lock();
        // Check again, because the node may have begun to stop while the caller waited for room.
        if promises.is_leaving {
            return Err(to_failure(&StorageError::Unreachable));
        }
        promises.last += 1;
        let number = promises.last;
        promises.kept.insert(number, (until, room));
        Ok(number)
    }

    fn drop_expired(&self) {
        let now = self.clock.now();
        let expired = |promises: &mut Promises| {
            let old: Vec<u64> =
                promises.kept.iter().filter(|(_, (until, _))| *until <= now).map(|(number, _)| *number).collect();
            old.into_iter().filter_map(|number| promises.kept.remove(&number)).collect::<Vec<_>>()
        };
        let dropped = expired(&mut self.promises.lock());
        drop(dropped);
    }

    fn release(&self, head: Bytes) -> Result<Message, Failure> {
        let call: ReleaseCall = decode(head)?;
        let released = self.promises.lock().kept.remove(&call.number);
        drop(released);
        Ok(Message::default())
    }

    async fn put(&self, message: Message, deadline: Instant) -> Result<Message, Failure> {
        self.store(decode(message.head)?, message.payload, deadline).await.map_err(|error| to_failure(&error))?;
        Ok(Message::of(PutAnswer { takes_batches: true, ..PutAnswer::default() }.encode()))
    }

    async fn put_batch(&self, message: Message, deadline: Instant) -> Result<Message, Failure> {
        let PutBatchCall { puts, .. } = decode(message.head.clone())?;
        let mut cells = message.into_payload();
        let announced = puts.iter().try_fold(0_u64, |sum, put| sum.checked_add(put.bytes));
        if puts.len() > BATCH_FRAGMENTS_MAX || announced != Some(cells.len() as u64) {
            let text = "the batch has too many fragments, or their lengths do not match its payload";
            return Err(to_failure(&StorageError::Invalid(text.to_owned())));
        }
        let stores =
            puts.into_iter().map(|put| self.store(put.call, vec![cells.split_to(put.bytes as usize)], deadline));
        let outcomes = join_all(stores).await.into_iter().map(PutOutcome::of).collect();
        Ok(Message::of(PutBatchAnswer { outcomes, ..PutBatchAnswer::default() }.encode()))
    }

    async fn store(&self, call: PutCall, payload: Vec<Bytes>, deadline: Instant) -> Result<(), StorageError> {
        let invalid = |text: &str| StorageError::Invalid(text.to_owned());
        let bytes = payload.iter().map(Bytes::len).sum::<usize>() as u64;
        let room = self.room(&call, bytes).await?;
        let fragment = PutFragment {
            label: call.label,
            blob: call.blob,
            index: call
                .geometry
                .index(call.index)
                .ok_or_else(|| invalid("the geometry has no fragment with this index"))?,
            geometry: call.geometry,
            group: call.group,
            epoch: call.epoch,
            blob_bytes: call.blob_bytes,
            payload,
            traffic: call.traffic,
            digests: split_digests(&call.digests).ok_or_else(|| invalid("the digests are not 16 bytes each"))?,
        };
        // Verify the digests, because this fragment crossed the network. Local callers skip this check: they have just
        // computed the digests themselves.
        verify(&fragment)?;
        self.service.put(room, fragment, deadline).await
    }

    /// Returns the reservation for a fragment that has arrived. If the sender made none, tries to reserve room now.
    /// Does the same if the reservation has expired, for example while the put waited behind others for a slow sync.
    /// Never waits for room, because the waiting fragment would occupy memory outside the budget. After `Busy`, the
    /// sender can wait for room by calling `reserve`.
    async fn room(&self, call: &PutCall, bytes: u64) -> Result<Reservation, StorageError> {
        if call.number != NO_PROMISE {
            let promised = self.promises.lock().kept.remove(&call.number).filter(|(_, room)| room.disk == call.disk);
            if let Some((_, room)) = promised {
                return Ok(room);
            }
        }
        if self.is_leaving() {
            return Err(StorageError::Unreachable);
        }
        self.service.reserve(call.disk, bytes, self.clock.now()).await
    }

    async fn read(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let call: ReadCall = decode(head)?;
        let index = FragmentIndex::new(call.index).ok_or_else(|| to_failure(&StorageError::NoSuchFragment))?;
        let (blob, first_stripe, stripes) = (call.blob, call.first_stripe, call.stripes);
        let cells = ReadCells { blob, index, first_stripe, stripes, traffic: call.traffic };
        let cells = self.service.read_cells(call.disk, cells, deadline).await.map_err(|error| to_failure(&error))?;
        let head = CellsAnswer { digests: join_digests(&cells.digests), ..CellsAnswer::default() }.encode();
        Ok(Message { head, payload: vec![cells.payload] })
    }

    async fn contains(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let call: FragmentsCall = decode(head)?;
        let there =
            self.service.contains(call.disk, call.fragments, deadline).await.map_err(|error| to_failure(&error))?;
        let there = there.into_iter().map(u8::from).collect();
        Ok(Message::of(ContainsAnswer { there, ..ContainsAnswer::default() }.encode()))
    }

    async fn verify(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let call: FragmentsCall = decode(head)?;
        let good =
            self.service.verify(call.disk, call.fragments, deadline).await.map_err(|error| to_failure(&error))?;
        let there = good.into_iter().map(u8::from).collect();
        Ok(Message::of(ContainsAnswer { there, ..ContainsAnswer::default() }.encode()))
    }

    async fn delete(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let FragmentsCall { disk, fragments, group, epoch, .. } = decode(head)?;
        let deleted = match group {
            Some(group) => self.service.delete_moved(disk, MovedCopies { group, epoch, fragments }, deadline).await,
            None => self.service.delete(disk, fragments, deadline).await,
        };
        deleted.map_err(|error| to_failure(&error))?;
        Ok(Message::default())
    }

    async fn list(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let mut call: ListCall = decode(head)?;
        if !call.digests_of.is_empty() {
            call.digests_of.truncate(LIST_FRAGMENTS_MAX);
            let digests = self.service.digests(call.disk, call.digests_of, deadline).await;
            let digests = digests.map_err(|error| to_failure(&error))?.unwrap_or_default();
            return Ok(Message::of(ListAnswer { digests, ..ListAnswer::default() }.encode()));
        }
        let range = ListRange { group: call.group, after: call.after };
        let limit = usize::try_from(call.limit).unwrap_or(usize::MAX).min(LIST_FRAGMENTS_MAX);
        let fragments =
            self.service.list(call.disk, range, limit, deadline).await.map_err(|error| to_failure(&error))?;
        Ok(Message::of(ListAnswer { fragments, ..ListAnswer::default() }.encode()))
    }

    async fn raise_epochs(&self, head: Bytes, deadline: Instant) -> Result<Message, Failure> {
        let call: RaiseEpochsCall = decode(head)?;
        let raised = self.service.raise_epochs(call.disk, call.epochs.into_iter().collect(), deadline).await;
        raised.map_err(|error| to_failure(&error))?;
        Ok(Message::default())
    }

    async fn status(&self, deadline: Instant) -> Result<Message, Failure> {
        let disks = self.service.status(deadline).await.map_err(|error| to_failure(&error))?;
        Ok(Message::of(StatusAnswer { disks, ..StatusAnswer::default() }.encode()))
    }
}

#[async_trait]
impl Handler for StorageHandler {
    async fn handle(&self, _: &Caller, method: &str, message: Message, deadline: Instant) -> Result<Message, Failure> {
        self.drop_expired();
        if self.is_leaving() && !matches!(method, "put" | "release") {
            return Err(to_failure(&StorageError::Unreachable));
        }
        match method {
            "reserve" => self.reserve(message.head, deadline).await,
            "release" => self.release(message.head),
            "put" => self.put(message, deadline).await,
            "put-batch" => self.put_batch(message, deadline).await,
            "read" => self.read(message.head, deadline).await,
            "contains" => self.contains(message.head, deadline).await,
            "verify" => self.verify(message.head, deadline).await,
            "delete" => self.delete(message.head, deadline).await,
            "list" => self.list(message.head, deadline).await,
            "raise-epochs" => self.raise_epochs(message.head, deadline).await,
            "status" => self.status(deadline).await,
            _ => Err(Failure::plain(ErrorKind::Invalid, "no such method on a storage node")),
        }
    }
}

fn decode<R: Record>(head: Bytes) -> Result<R, Failure> {
    R::decode(head)
        .map_err(|error: FieldError| to_failure(&StorageError::Invalid(format!("the call cannot be read: {error}"))))
}
