//! Who may write to a bucket, what a caller may see, and calls that break the protocol.

use bytes::Bytes;
use cairn_catalog::query::{Exported, VersionCursor, VersionFilter};
use cairn_catalog::rows::{
    BucketSettings, Nothing, ObjectLock, ObjectMeta, Ownership, VersionName, VersionState, VersioningMode,
};
use cairn_types::record::Record;
use cairn_types::{CanonicalId, VersionOrder};

use super::support::{Bucket, World, changed, created, in_two_regions, key, shared_account};
use crate::limits::CALL_ENTRIES_MAX;
use crate::link::whole_body;
use crate::ship::Outcome;
use crate::site::SERVICE;
use crate::site::calls::{
    Answer, Batch, BucketCall, Call, Caller, DigestRanges, Entries, Item, ItemBody, Names, Request, Verdict,
    VersionItem,
};

fn versioned() -> BucketSettings {
    BucketSettings { versioning: VersioningMode::Enabled, ..BucketSettings::default() }
}

/// Writes and ships a version. Returns the owner of its replica, or the reason of the refusal.
async fn try_to_ship(source: &Bucket, destination: &Bucket, meta: ObjectMeta) -> Result<CanonicalId, String> {
    source.add_rule(destination).await;
    let name = source.put_with(source.target("key").await, meta, b"body").await;
    let shipper = source.shipper(destination).await;
    let outcome = shipper.ship(&[created(&name)]).await.unwrap().remove(0);
    let Outcome::Refused(failure) = &outcome else { return Ok(destination.row(&name).await.unwrap().meta.owner) };
    assert_eq!(shipper.ship_large(&created(&name)).await.unwrap(), outcome);
    Err(failure.reason.clone())
}

fn refused(reason: &str) -> Result<CanonicalId, String> {
    Err(reason.to_owned())
}

#[test]
fn a_region_writes_only_to_an_existing_versioned_bucket_that_accepts_it() {
    in_two_regions(|world| async move {
        let (source, west) = (world.east.bucket("source").await, &world.west);
        let meta = source.meta().await;
        let missing =
            Bucket { cluster: west.clone(), address: west.replication.address("", &source.local().await.row.name) };
        assert_eq!(try_to_ship(&source, &missing, meta.clone()).await, refused("DstBucketNotFound"));
        assert_eq!(
            world.east.replication.sites.of(missing.address.cluster).describe(&missing.address).await.unwrap(),
            None
        );

        let unversioned = west.bucket_with("unversioned", &west.owner, BucketSettings::default()).await;
        unversioned.accept(&source).await;
        assert_eq!(try_to_ship(&source, &unversioned, meta.clone()).await, refused("DstBucketUnversioned"));

        let destination = west.bucket("destination").await;
        destination.accept(&world.east.bucket("another").await).await;
        assert_eq!(try_to_ship(&source, &destination, meta.clone()).await, refused("DstPutObjectNotPermitted"));
        destination.accept(&source).await;
        assert_eq!(try_to_ship(&source, &destination, meta.clone()).await, Ok(west.owner.clone()));

        let locked = ObjectMeta { lock: Some(ObjectLock { legal_hold: true, ..ObjectLock::default() }), ..meta };
        assert_eq!(try_to_ship(&source, &destination, locked).await, refused("DstBucketObjectLockConfigMissing"));
    });
}

#[test]
fn an_account_of_both_regions_needs_no_consent_and_keeps_its_objects_only_if_it_is_carried() {
    in_two_regions(|world| async move {
        let (account, west) = (shared_account(), &world.west);
        let source = world.east.bucket_with("source", &account, versioned()).await;
        let own = west.bucket_with("own", &account, versioned()).await;
        let (foreign, meta) = (west.bucket("foreign").await, source.meta().await);
        foreign.accept(&source).await;
        assert_eq!(try_to_ship(&source, &own, meta.clone()).await, refused("DstPutObjectNotPermitted"));
        assert_eq!(try_to_ship(&source, &foreign, meta.clone()).await, Ok(west.owner.clone()));

        west.host.carry(account.clone());
        assert_eq!(try_to_ship(&source, &own, meta.clone()).await, Ok(account.clone()));
        assert_eq!(try_to_ship(&source, &foreign, meta.clone()).await, Ok(account));
        let settings = BucketSettings { ownership: Ownership::BucketOwnerEnforced, ..versioned() };
        let enforced = west.bucket_with("enforced", &west.owner, settings).await;
        assert_eq!(try_to_ship(&source, &enforced, meta.clone()).await, refused("DstPutObjectNotPermitted"));
        enforced.accept(&source).await;
        assert_eq!(try_to_ship(&source, &enforced, meta).await, Ok(west.owner.clone()));
    });
}

#[test]
fn buckets_of_one_owner_in_one_cluster_replicate_without_the_link() {
    in_two_regions(|world| async move {
        let (east, source) = (&world.east, world.east.bucket("source").await);
        let (own, foreign) =
            (east.bucket("own").await, east.bucket_with("foreign", &shared_account(), versioned()).await);
        assert_eq!(try_to_ship(&source, &own, source.meta().await).await, Ok(east.owner.clone()));
        assert_eq!(try_to_ship(&source, &foreign, source.meta().await).await, refused("DstPutObjectNotPermitted"));
        assert_eq!(world.network.traffic().calls, 0);
    });
}

#[test]
fn a_caller_sees_only_the_replicas_of_its_own_bucket() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let replica = source.put("replica", b"body").await;
        source.shipper(&destination).await.ship(&[created(&replica)]).await.unwrap();
        let (own, removed) = (destination.put("own", b"private").await, destination.put("removed", b"gone").await);
        destination.add_rule(&world.west.bucket("third").await).await;
        destination.remove(&removed).await;
        let names = [replica.clone(), own.clone(), removed];
        let (replication, local) = (&world.east.replication, source.local().await);
        let counterpart = replication.counterpart(&local, &destination.address);
        let everything = || VersionCursor::start()..VersionCursor::end();

        let exported = counterpart.export(&names).await.unwrap();
        assert!(matches!(exported[..], [Exported::Version(_), Exported::Absent(_), Exported::Absent(_)]));
        let listed = counterpart.list(everything()).await.unwrap().entries;
        assert_eq!(listed.iter().map(|entry| &entry.name).collect::<Vec<_>>(), [&replica]);
        let (from, ends) = (VersionCursor::start(), [VersionCursor::end()]);
        let filter = VersionFilter::Selected(local.routes[0].selection.clone());
        let expected = replication.objects.digest_ranges(&local.view, &filter, &from, &ends).await.unwrap();
        assert_eq!(counterpart.digests(&from, &ends).await.unwrap(), expected);
        assert_eq!(counterpart.body_digest(&own).await.unwrap(), None);
        assert!(counterpart.fetch(&own, 0..7).await.unwrap().is_none());
        assert_eq!(counterpart.holds(&names).await.unwrap(), [true, false, false]);
        destination.add_rule(&source).await;
        assert_eq!(counterpart.holds(&names).await.unwrap(), [true, true, false]);

        let stranger = world.east.bucket("stranger").await;
        let other = replication.counterpart(&stranger.local().await, &destination.address);
        assert!(other.list(everything()).await.unwrap().entries.is_empty());
        assert!(other.offer(&replica).await.unwrap().is_none());
        destination.accept(&stranger).await;
        assert!(counterpart.offer(&replica).await.is_err(), "a source that is no longer accepted got a data key");
    });
}

#[test]
fn a_destination_changes_the_originals_only_if_the_source_accepts_it() {
    in_two_regions(|world| async move {
        let (east, west) = world.one_way().await;
        west.add_rule(&east).await;
        let name = east.put("key", b"body").await;
        east.shipper(&west).await.ship(&[created(&name)]).await.unwrap();
        west.remove(&name).await;
        let outcomes = west.shipper(&east).await.ship(&[changed(&name)]).await.unwrap();
        assert!(matches!(&outcomes[0], Outcome::Refused(failure) if failure.reason == "DstDelObjNotPermitted"));
        assert!(east.row(&name).await.is_some());
    });
}

/// Calls west's site from east with any bytes.
async fn call_west(world: &World, head: Bytes, body: &'static [u8]) -> Answer {
    let (link, west) = (&world.east.replication.link, world.west.replication.cluster);
    Answer::decode(link.call(west, SERVICE, head, whole_body(Bytes::from_static(body))).await.unwrap().0).unwrap()
}

async fn head(caller: &Bucket, called: &Bucket, request: Request) -> Bytes {
    let caller = Caller { bucket: caller.address.clone(), owner: caller.meta().await.owner, ..Caller::default() };
    let call = BucketCall { caller, bucket: called.address.clone(), request, ..BucketCall::default() };
    Call::Bucket(Box::new(call)).encode()
}

/// Returns a batch whose items announce bodies of these lengths.
fn batch_of(world: &World, lengths: &[u64]) -> Request {
    let sent = world.context.clock.wall();
    let item = |stored_length: &u64| {
        let order = VersionOrder { time: sent.0, index: 1, ..VersionOrder::default() };
        let state = VersionState { order, stored_length: *stored_length, ..VersionState::default() };
        let body = ItemBody::Attached(Nothing::default());
        Item::Version(Box::new(VersionItem { key: key("key"), state, body, ..VersionItem::default() }))
    };
    Request::Deliver(Batch { sent, items: Entries(lengths.iter().map(item).collect()), ..Batch::default() })
}

#[test]
fn calls_that_break_the_protocol_are_refused_and_store_nothing() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let name = VersionName { key: key("key"), ..VersionName::default() };
        let too_many = Names { names: Entries(vec![name; CALL_ENTRIES_MAX + 1]), ..Names::default() };
        let descending = Entries(vec![VersionCursor::end(), VersionCursor::start()]);
        let neighbour = world.west.bucket("neighbour").await;
        let heads = [
            Bytes::from_static(b"\xff\xff"),
            head(&neighbour, &destination, batch_of(&world, &[4])).await,
            head(&source, &destination, Request::Export(too_many)).await,
            head(&source, &destination, Request::Digests(DigestRanges { ends: descending, ..Default::default() }))
                .await,
            head(&source, &destination, batch_of(&world, &[u64::MAX, u64::MAX])).await,
            head(&source, &destination, batch_of(&world, &[1, 2])).await,
            head(&source, &destination, batch_of(&world, &[2, 3])).await,
        ];
        for (number, head) in heads.into_iter().enumerate() {
            let answer = call_west(&world, head, b"four").await;
            assert!(matches!(answer, Answer::Malformed(_)), "{number}: {answer:?}");
        }
        for length in [3, 5, u64::MAX] {
            let answer =
                call_west(&world, head(&source, &destination, batch_of(&world, &[length])).await, b"four").await;
            let Answer::Delivered(all) = &answer else { panic!("{answer:?}") };
            assert!(matches!(all.verdicts.0[..], [Verdict::Refused(_)]), "{answer:?}");
        }
        let counterpart = world.east.replication.counterpart(&source.local().await, &destination.address);
        assert!(counterpart.list(VersionCursor::start()..VersionCursor::end()).await.unwrap().entries.is_empty());
    });
}

#[test]
fn no_damaged_call_causes_a_panic() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let good = head(&source, &destination, batch_of(&world, &[1, 3])).await;
        for place in 0..good.len() {
            for value in [0, 0x7f, 0xff] {
                let mut damaged = good.to_vec();
                damaged[place] = value;
                call_west(&world, damaged.into(), b"four").await;
            }
        }
        assert_eq!(try_to_ship(&source, &destination, source.meta().await).await, Ok(world.west.owner.clone()));
    });
}
