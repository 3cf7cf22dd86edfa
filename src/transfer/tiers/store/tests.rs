//! Runs the client of a tier against a faulty server on the simulated network.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use cairn_encryption::WrappingKey;
use cairn_metadata::{Directory, MetadataClient, OutsidePermit};
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_types::{ClusterId, TierObjectId};
use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};
use zeroize::Zeroizing;

use crate::fake::{FakeTier, Fault};
use crate::limits::FIRST_BYTES_WAIT_MAX;
use crate::{Purpose, Tier, TierError, TierPermit, TierRead, TierStore, TierStoreParts};

const ID: TierObjectId = TierObjectId([1; 16]);
/// Two parts.
const LENGTH: u64 = 150_000;

fn simulate(test: impl AsyncFnOnce(&TierStore, &Tier, &FakeTier)) {
    SimWorld::run(1, |world| async move {
        let (node, context) = (world.add_node("tier"), Context::current());
        let fake = FakeTier::start(&node.context(), SocketAddr::new(node.address(), 80)).await;
        let metadata = MetadataClient::new(context.clone(), Directory::new());
        let key = WrappingKey::new(Zeroizing::new([5; 32])).into();
        let store =
            TierStore::new(TierStoreParts { context, metadata, cluster: ClusterId([9; 16]), key, moves_at_once: 4 });
        test(&store, &store.candidate(fake.row(&store, "cold")), &fake).await;
    });
}

fn permit() -> TierPermit {
    TierPermit::for_probe(OutsidePermit::for_test())
}

fn body(range: Range<u64>) -> Bytes {
    range.map(|offset| (offset % 251) as u8).collect()
}

async fn upload(tier: &Tier, id: TierObjectId, length: u64) {
    tier.upload(&permit(), id, &[7; 5_000], length, &|range| stream::iter([Ok(body(range))]).boxed()).await.unwrap();
}

async fn read(tier: &Tier, range: Range<u64>) -> Result<Vec<u8>, TierError> {
    let read = TierRead { id: ID, length: LENGTH, range, about: String::new(), purpose: Purpose::Client };
    Ok(tier.read(read).await?.try_collect::<Vec<_>>().await?.concat())
}

#[test]
fn refusals_errors_inside_a_200_and_cut_answers_are_bridged_without_leftovers() {
    simulate(async |_, tier, fake| {
        fake.set_fault(Fault::Flaky);
        upload(tier, ID, LENGTH).await;
        assert_eq!(fake.open_uploads(), 0);
        for range in [0..LENGTH, 65_535..65_537, 131_072..131_073, LENGTH - 1..LENGTH, 9..9] {
            assert!(read(tier, range.clone()).await.unwrap() == body(range));
        }
        assert_eq!(tier.label(ID).await.unwrap().label, [7; 5_000]);
        tier.delete(&permit(), ID).await.unwrap();
        assert!(matches!(read(tier, 0..1).await, Err(TierError::Missing { .. })));
    });
}

#[test]
fn a_failed_upload_is_aborted_and_deleting_removes_the_parts_of_a_cancelled_one() {
    simulate(async |_, tier, fake| {
        let failed =
            tier.upload(&permit(), ID, b"", LENGTH, &|_| stream::iter([Err("a bad disk".into())]).boxed()).await;
        assert!(matches!(failed, Err(TierError::Source(_))));
        assert_eq!(fake.open_uploads(), 0);
        let allowed = permit();
        let endless = tier.upload(&allowed, ID, b"", LENGTH, &|_| stream::pending().boxed());
        Context::current().clock.within(Duration::from_secs(5), endless).await.unwrap_err();
        assert_eq!(fake.open_uploads(), 1);
        tier.delete(&permit(), ID).await.unwrap();
        assert_eq!((fake.open_uploads(), fake.names().len()), (0, 0));
    });
}

#[test]
fn damage_fails_only_the_ranges_that_it_touches() {
    simulate(async |_, tier, fake| {
        upload(tier, ID, LENGTH).await;
        fake.damage(&tier.object_name(ID));
        assert_eq!(read(tier, 0..9).await.unwrap(), body(0..9));
        assert!(matches!(read(tier, 0..LENGTH).await, Err(TierError::Damaged { .. })));
        assert!(matches!(tier.read_back(ID, LENGTH).await, Err(TierError::Damaged { .. })));
    });
}

#[test]
fn only_one_read_at_a_time_waits_for_a_hung_tier() {
    simulate(async |_, tier, fake| {
        upload(tier, ID, LENGTH).await;
        fake.set_fault(Fault::Hang);
        let clock = Context::current().clock;
        let wait = async || {
            let began = clock.now();
            assert!(matches!(read(tier, 0..1).await, Err(TierError::Unavailable { .. })));
            (clock.now() - began).as_secs()
        };
        assert_eq!(wait().await, FIRST_BYTES_WAIT_MAX.as_secs());
        assert_eq!(join_all([wait(), wait(), wait()]).await, [FIRST_BYTES_WAIT_MAX.as_secs(), 0, 0]);
        fake.set_fault(Fault::None);
        read(tier, 0..1).await.unwrap();
        assert!(join_all([read(tier, 0..1), read(tier, 0..1)]).await.iter().all(Result::is_ok));
    });
}

#[test]
fn a_listing_has_only_the_objects_of_its_own_tier() {
    simulate(async |store, tier, fake| {
        let ids = [1, 2, 3, 4].map(|byte| TierObjectId([byte; 16]));
        join_all(ids.map(|id| upload(tier, id, 1))).await;
        upload(&store.candidate(fake.row(store, "cold2")), TierObjectId([5; 16]), 1).await;
        store.probe(OutsidePermit::for_test(), tier.row().clone()).write().await.unwrap();
        assert_eq!(tier.list(None).await.unwrap(), ids[..3]);
        assert_eq!(tier.list(Some(ids[2])).await.unwrap(), ids[3..]);
        assert_eq!(tier.list(Some(ids[3])).await.unwrap(), []);
    });
}

#[test]
fn a_probe_notices_a_server_that_loses_writes() {
    simulate(async |store, tier, fake| {
        for fault in [Fault::None, Fault::LoseWrites] {
            fake.set_fault(fault);
            let probe = store.probe(OutsidePermit::for_test(), tier.row().clone());
            probe.write().await.unwrap();
            assert_eq!((probe.finish().await.is_ok(), fake.names().len()), (fault == Fault::None, 0));
        }
    });
}
