//! Tests of short fragments that share a call.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use cairn_rpc::{CallError, Failure, HttpTransport, Message, Method, Peer, Security, Transport};
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_runtime::{Context, Instant};
use cairn_types::record::Record;
use cairn_types::{Digest128, Epoch, ErrorKind, FragmentId, GroupId, HasKind};
use futures::FutureExt;
use futures::future::join_all;

use super::{DISK, PORT, after, fragment, put, recording_client, remote};
use crate::limits::BATCH_FRAGMENTS_MAX;
use crate::messages::{BatchedPut, PUT, PUT_BATCH, PutBatchAnswer, PutBatchCall};
use crate::{FragmentService, PutFragment, RemoteStorage, StorageError};

fn id(fragment: &PutFragment) -> FragmentId {
    FragmentId::new(fragment.blob, fragment.index)
}

async fn put_all(client: &Arc<dyn FragmentService>, fragments: &[PutFragment]) -> Vec<Result<(), StorageError>> {
    join_all(fragments.iter().map(|fragment| put(client, fragment.clone()))).await
}

/// Returns fragments of different lengths.
fn fragments(numbers: std::ops::Range<u64>) -> Vec<PutFragment> {
    numbers.map(|number| fragment(number, 0, 1_000 * number + 1)).collect()
}

#[test]
fn fragments_that_come_during_a_put_share_calls_and_read_back_whole() {
    SimWorld::run(41, |world| async move {
        let (host, service, _) = remote(&world).await;
        let (client, methods) = recording_client(&host);
        put(&client, fragment(100, 0, 10)).await.unwrap();
        let sent = fragments(0..BATCH_FRAGMENTS_MAX as u64 + 4);
        assert!(put_all(&client, &sent).await.iter().all(Result::is_ok));
        assert_eq!(*methods.lock(), [PUT, PUT, PUT_BATCH, PUT_BATCH]);
        let good = service.verify(DISK, sent.iter().map(id).collect(), after(5_000)).await.unwrap();
        assert_eq!(good, vec![true; sent.len()]);
    });
}

#[test]
fn each_fragment_of_a_batch_has_its_own_outcome() {
    SimWorld::run(42, |world| async move {
        let (host, service, _) = remote(&world).await;
        let (client, methods) = recording_client(&host);
        put(&client, fragment(100, 0, 10)).await.unwrap();
        service.raise_epochs(DISK, vec![(GroupId(2), Epoch(5))], after(1_000)).await.unwrap();
        let mut sent = fragments(0..5);
        sent[1].digests[0] = Digest128(1);
        sent[3].group = GroupId(2);
        let outcomes = put_all(&client, &sent).await;
        assert_eq!(*methods.lock(), [PUT, PUT, PUT_BATCH]);
        assert!(
            matches!(
                outcomes[..],
                [Ok(()), Err(StorageError::Invalid(_)), Ok(()), Err(StorageError::StaleEpoch), Ok(())]
            ),
            "{outcomes:?}"
        );
        let stored = service.contains(DISK, sent.iter().map(id).collect(), after(1_000)).await.unwrap();
        assert_eq!(stored, [true, false, true, false, true]);
    });
}

#[test]
fn a_fragment_without_an_outcome_in_the_answer_does_not_count_as_stored() {
    let answer = PutBatchAnswer { outcomes: vec![Default::default()], ..PutBatchAnswer::default() };
    assert_eq!([answer.outcome(0), answer.outcome(1)], [Err(StorageError::Lost), Err(StorageError::Lost)]);
}

#[test]
fn a_put_that_hangs_does_not_hold_up_later_ones() {
    SimWorld::run(43, |world| async move {
        let (_host, _, client) = remote(&world).await;
        put(&client, fragment(100, 0, 10)).await.unwrap();
        let mut hanging = put(&client, fragment(101, 0, 10)).boxed();
        assert!((&mut hanging).now_or_never().is_none());
        assert_eq!(put_all(&client, &fragments(0..3)).await, [Ok(()), Ok(()), Ok(())]);
    });
}

#[test]
fn a_batch_with_wrong_lengths_or_too_many_fragments_is_refused() {
    SimWorld::run(44, |world| async move {
        let (host, ..) = remote(&world).await;
        let transport = HttpTransport::new(Context::current(), Security::NONE);
        for lengths in [vec![3], vec![5], vec![u64::MAX, 5], [vec![4], vec![0; BATCH_FRAGMENTS_MAX]].concat()] {
            let puts = lengths.into_iter().map(|bytes| BatchedPut { bytes, ..BatchedPut::default() }).collect();
            let head = PutBatchCall { puts, ..PutBatchCall::default() }.encode();
            let message = Message { head, payload: vec![Bytes::from_static(b"four")] };
            let refused = transport.call(&peer(&host), PUT_BATCH, message, after(1_000)).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::Invalid);
        }
    });
}

fn peer(host: &SimNode) -> Peer {
    SocketAddr::new(host.address(), PORT).into()
}

/// While `is_old` is set, makes the node answer like a release without batches.
struct Releases {
    inner: HttpTransport,
    is_old: AtomicBool,
}

#[async_trait]
impl Transport for Releases {
    async fn call(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        let is_old = self.is_old.load(Ordering::Relaxed);
        if is_old && method == PUT_BATCH {
            return Err(CallError::Failed(Failure::plain(ErrorKind::Denied, "an unknown method")));
        }
        let answer = self.inner.call(peer, method, message, deadline).await?;
        Ok(if is_old { Message::default() } else { answer })
    }
}

#[test]
fn puts_succeed_while_a_node_is_upgraded_and_rolled_back() {
    SimWorld::run(45, |world| async move {
        let (host, ..) = remote(&world).await;
        let inner = HttpTransport::new(Context::current(), Security::NONE);
        let transport = Arc::new(Releases { inner, is_old: AtomicBool::new(true) });
        let client: Arc<dyn FragmentService> =
            Arc::new(RemoteStorage::new(Context::current(), Arc::<Releases>::clone(&transport), peer(&host)));
        for (first, is_old) in [(0, true), (3, true), (6, false), (9, false)] {
            transport.is_old.store(is_old, Ordering::Relaxed);
            assert_eq!(put_all(&client, &fragments(first..first + 3)).await, [Ok(()), Ok(()), Ok(())]);
        }
        // After a rollback, the fragments of a refused batch are sent again.
        transport.is_old.store(true, Ordering::Relaxed);
        assert_eq!(put_all(&client, &fragments(12..15)).await, [Ok(()), Ok(()), Ok(())]);
    });
}
