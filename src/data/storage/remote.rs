//! Client of a storage node in another process.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_fragments::ListedFragment;
use cairn_rpc::{CallClass, Message, Method, Peer, Transport};
use cairn_runtime::{Context, Instant, OnExit, trace};
use cairn_types::record::{FieldError, Record};
use cairn_types::{DiskId, Epoch, FragmentId, GroupId};
use parking_lot::Mutex;

use crate::error::{StorageError, from_call};
use crate::limits::{BATCHED_FRAGMENT_BYTES_MAX, RELEASE_WAIT_MAX, ROOM_SHORT_FOR, ROOM_WITH_DATA_BYTES_MAX};
use crate::messages::{
    CONTAINS, CellsAnswer, ContainsAnswer, DELETE, FragmentsCall, LIST, ListAnswer, ListCall, NO_PROMISE, PUT, PutCall,
    RAISE_EPOCHS, READ, RELEASE, RESERVE, RaiseEpochsCall, ReadCall, ReleaseCall, ReserveAnswer, ReserveCall, STATUS,
    StatusAnswer, VERIFY, join_digests, split_digests,
};
use crate::service::{
    Cells, DiskStatus, FragmentService, GroupDigest, ListRange, MovedCopies, PageCache, PutFragment, ReadCells,
    Reservation, RoomGuard, Traffic,
};
use crate::short_puts::ShortPuts;

pub struct RemoteStorage {
    context: Context,
    transport: Arc<dyn Transport>,
    peer: Peer,
    /// Disks that recently had no room (memory) for a fragment that came without a reservation. Until the given
    /// `Instant`, the client reserves room before every put to such a disk.
    short_of_room: Mutex<BTreeMap<DiskId, Instant>>,
    short_puts: Arc<ShortPuts>,
}

impl RemoteStorage {
    /// Creates a client. The storage node listens at `peer`.
    pub fn new(context: Context, transport: Arc<dyn Transport>, peer: Peer) -> Self {
        let short_puts = ShortPuts::new(context.clone(), Arc::clone(&transport), peer.clone());
        Self { context, transport, peer, short_of_room: Mutex::default(), short_puts }
    }

    async fn call<A: Record>(
        &self,
        class: CallClass,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<(A, Bytes), StorageError> {
        let answer = self.transport.call_of_class(class, &self.peer, method, message, deadline).await;
        let answer = answer.map_err(from_call)?;
        let head = A::decode(answer.head.clone()).map_err(unreadable_answer)?;
        Ok((head, answer.into_payload()))
    }

    /// Sends a call about one disk. The call has only a head (its encoded arguments), and no fragment data.
    async fn ask<A: Record>(
        &self,
        class: CallClass,
        method: Method,
        head: Bytes,
        deadline: Instant,
    ) -> Result<A, StorageError> {
        let answer = self.call(class, method, Message::of(head), deadline).await;
        answer.map(|(answer, _)| answer)
    }

    /// Asks a yes-or-no question about each fragment.
    async fn ask_of_each(
        &self,
        method: Method,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        let asked = fragments.len();
        let head = FragmentsCall { disk, fragments, ..FragmentsCall::default() }.encode();
        let answer: ContainsAnswer = self.ask(CallClass::DiskRead(disk), method, head, deadline).await?;
        let there: Vec<bool> = answer.there.iter().map(|there| *there == 1).collect();
        if there.len() == asked { Ok(there) } else { Err(StorageError::Lost) }
    }

    /// Reserves room (memory for one fragment) on a disk. If there is none, waits for it until `deadline`.
    async fn promise(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Promise, StorageError> {
        let keep_ms = deadline.saturating_duration_since(self.context.clock.now()).as_millis() as u64;
        let head = ReserveCall { disk, bytes, keep_ms, ..ReserveCall::default() }.encode();
        let answer: ReserveAnswer = self.ask(CallClass::DiskRoom(disk), RESERVE, head, deadline).await?;
        Ok(Promise {
            number: answer.number,
            used: false,
            context: self.context.clone(),
            transport: Arc::clone(&self.transport),
            peer: self.peer.clone(),
        })
    }

    /// Sends a fragment. `number` identifies the reservation, or is [`NO_PROMISE`] if there is none.
    async fn send_fragment(
        &self,
        number: u64,
        disk: DiskId,
        fragment: PutFragment,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        let call = PutCall {
            disk,
            number,
            label: fragment.label,
            blob: fragment.blob,
            index: fragment.index.get(),
            geometry: fragment.geometry,
            group: fragment.group,
            epoch: fragment.epoch,
            blob_bytes: fragment.blob_bytes,
            digests: join_digests(&fragment.digests),
            traffic: fragment.traffic,
            ..PutCall::default()
        };
        let is_short = fragment.payload.iter().map(Bytes::len).sum::<usize>() as u64 <= BATCHED_FRAGMENT_BYTES_MAX;
        // A traced put gets a call of its own, so that the node's spans join its trace.
        if is_short && number == NO_PROMISE && call.traffic == Traffic::Client && trace::current().is_none() {
            return self.short_puts.put(call, fragment.payload, deadline).await;
        }
        let message = Message { head: call.encode(), payload: fragment.payload };
        self.call::<EmptyAnswer>(CallClass::Disk(disk), PUT, message, deadline).await.map(drop)
    }

    /// Returns whether the disk recently had no room for a fragment that was sent without a reservation.
    fn is_short_of_room(&self, disk: DiskId) -> bool {
        let now = self.context.clock.now();
        self.short_of_room.lock().get(&disk).is_some_and(|until| *until > now)
    }
}

/// The type used to decode empty answers. It reuses `ReleaseCall` only because that record can be decoded from zero
/// bytes.
type EmptyAnswer = ReleaseCall;

/// Maps an undecodable answer to `Lost` (outcome unknown), because the call might have taken effect. The node probably
/// runs a different software version.
fn unreadable_answer(_: FieldError) -> StorageError {
    StorageError::Lost
}

/// Room (memory for one fragment) on a disk of another process.
enum RemoteGuard {
    /// Not reserved yet: the put call asks for the room.
    WithData,
    Promised(Promise),
}

impl RoomGuard for RemoteGuard {
    fn is_promised(&self) -> bool {
        matches!(self, Self::Promised(_))
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

/// A reservation of room in the other process. Dropping an unused `Promise` tells that process to
/// release the room.
struct Promise {
    number: u64,
    used: bool,
    context: Context,
    transport: Arc<dyn Transport>,
    peer: Peer,
}

impl Promise {
    /// Marks the reservation as used, and returns its number for the put call.
    fn redeem(mut self) -> u64 {
        self.used = true;
        self.number
    }
}

impl Drop for Promise {
    fn drop(&mut self) {
        if self.used {
            return;
        }
        let (transport, peer, number) = (Arc::clone(&self.transport), self.peer.clone(), self.number);
        let deadline = self.context.clock.now() + RELEASE_WAIT_MAX;
        self.context.tasks.spawn("release room", OnExit::Ignore, async move {
            let head = ReleaseCall { number, ..ReleaseCall::default() }.encode();
            // If this call is lost, the reservation expires by itself.
            let _ = transport.call(&peer, RELEASE, Message::of(head), deadline).await;
        });
    }
}

#[async_trait]
impl FragmentService for RemoteStorage {
    async fn reserve(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Reservation, StorageError> {
        let guard = if bytes <= ROOM_WITH_DATA_BYTES_MAX && !self.is_short_of_room(disk) {
            RemoteGuard::WithData
        } else {
            RemoteGuard::Promised(self.promise(disk, bytes, deadline).await?)
        };
        Ok(Reservation { disk, bytes, guard: Box::new(guard) })
    }

    async fn put(&self, room: Reservation, fragment: PutFragment, deadline: Instant) -> Result<(), StorageError> {
        let Reservation { disk, bytes, guard } = room;
        let guard = guard.into_any().downcast::<RemoteGuard>().map_err(|_| StorageError::NoSuchDisk(disk))?;
        let promise = match *guard {
            RemoteGuard::Promised(promise) => promise,
            // Try without a reservation first. If the disk has no room, reserve room and send the fragment again.
            RemoteGuard::WithData => match self.send_fragment(NO_PROMISE, disk, fragment.clone(), deadline).await {
                Err(StorageError::Busy) => {
                    self.short_of_room.lock().insert(disk, self.context.clock.now() + ROOM_SHORT_FOR);
                    self.promise(disk, bytes, deadline).await?
                }
                done => return done,
            },
        };
        self.send_fragment(promise.redeem(), disk, fragment, deadline).await
    }

    async fn read_cells(&self, disk: DiskId, cells: ReadCells, deadline: Instant) -> Result<Cells, StorageError> {
        let head = ReadCall {
            disk,
            blob: cells.blob,
            index: cells.index.get(),
            first_stripe: cells.first_stripe,
            stripes: cells.stripes,
            traffic: cells.traffic,
            ..ReadCall::default()
        };
        let message = Message::of(head.encode());
        let (answer, payload) = self.call::<CellsAnswer>(CallClass::DiskRead(disk), READ, message, deadline).await?;
        let digests = split_digests(&answer.digests).ok_or(StorageError::Lost)?;
        Ok(Cells { payload, digests })
    }

    fn page_cache(&self) -> Option<&dyn PageCache> {
        None
    }

    async fn contains(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        self.ask_of_each(CONTAINS, disk, fragments, deadline).await
    }

    async fn verify(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        self.ask_of_each(VERIFY, disk, fragments, deadline).await
    }

    async fn delete(&self, disk: DiskId, fragments: Vec<FragmentId>, deadline: Instant) -> Result<(), StorageError> {
        let head = FragmentsCall { disk, fragments, ..FragmentsCall::default() }.encode();
        self.ask::<EmptyAnswer>(CallClass::Disk(disk), DELETE, head, deadline).await.map(drop)
    }

    async fn delete_moved(&self, disk: DiskId, moved: MovedCopies, deadline: Instant) -> Result<(), StorageError> {
        let MovedCopies { group, epoch, fragments } = moved;
        let head = FragmentsCall { disk, fragments, group: Some(group), epoch, ..FragmentsCall::default() }.encode();
        self.ask::<EmptyAnswer>(CallClass::Disk(disk), DELETE, head, deadline).await.map(drop)
    }

    async fn list(
        &self,
        disk: DiskId,
        range: ListRange,
        limit: usize,
        deadline: Instant,
    ) -> Result<Vec<ListedFragment>, StorageError> {
        let ListRange { group, after } = range;
        let call = ListCall { disk, after, limit: limit as u64, group, ..ListCall::default() };
        let answer: ListAnswer = self.ask(CallClass::DiskRead(disk), LIST, call.encode(), deadline).await?;
        Ok(answer.fragments)
    }

    async fn digests(
        &self,
        disk: DiskId,
        groups: Vec<GroupId>,
        deadline: Instant,
    ) -> Result<Option<Vec<GroupDigest>>, StorageError> {
        // Release 0.1.0 takes this call for a request of zero fragments.
        let asked = groups.len();
        let call = ListCall { disk, digests_of: groups, ..ListCall::default() };
        let answer: ListAnswer = self.ask(CallClass::DiskRead(disk), LIST, call.encode(), deadline).await?;
        Ok((answer.digests.len() == asked).then_some(answer.digests))
    }

    async fn raise_epochs(
        &self,
        disk: DiskId,
        epochs: Vec<(GroupId, Epoch)>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        let head = RaiseEpochsCall { disk, epochs: epochs.into_iter().collect(), ..RaiseEpochsCall::default() };
        self.ask::<EmptyAnswer>(CallClass::Disk(disk), RAISE_EPOCHS, head.encode(), deadline).await.map(drop)
    }

    async fn status(&self, deadline: Instant) -> Result<Vec<DiskStatus>, StorageError> {
        let (answer, _) = self.call::<StatusAnswer>(CallClass::Control, STATUS, Message::default(), deadline).await?;
        Ok(answer.disks)
    }
}
