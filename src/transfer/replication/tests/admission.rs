//! Tests which sources may write to a bucket, and what a caller may see. Also tests calls that break the protocol.

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::limits::ROWS_PER_QUERY_MAX;
use cairn_catalog::query::{Exported, VersionCursor, VersionFilter};
use cairn_catalog::rows::{BucketSettings, ObjectLock, ObjectMeta, VersionName, VersionState, VersioningMode};
use cairn_metadata::set_bucket_document;
use cairn_objects::DeleteRequest;
use cairn_test_cluster::key;
use cairn_types::record::Record;
use cairn_types::s3::{ObjectOwnership, StorageClass, VersionSelector};
use cairn_types::{CanonicalId, VersionOrder};
use futures::TryStreamExt;

use super::fakes::BLOCKED_ACL;
use super::support::{Bucket, World, changed, created, in_two_regions, rule_to, shared_account};
use crate::homes::{Partner, WRITER_DOCUMENT, WriterDocument};
use crate::limits::{CALL_ENTRIES_MAX, LINK_STALL_MAX};
use crate::link::{empty_body, whole_body};
use crate::rules::{self, NewRule};
use crate::ship::ShipOutcome;
use crate::site::calls::{
    Batch, BucketCall, CallingBucket, DigestRanges, Entries, FingerprintRange, Item, ItemBody, Names, Request,
    SiteAnswer, SiteCall, Verdict, VersionItem,
};
use crate::site::{Acceptance, SERVICE, SiteRefusal};

fn versioned() -> BucketSettings {
    BucketSettings { versioning: VersioningMode::Enabled, ..BucketSettings::default() }
}

/// Writes and ships a version. Returns the owner of its replica, or the reason of the refusal.
async fn try_to_ship(source: &Bucket, destination: &Bucket, meta: ObjectMeta) -> Result<CanonicalId, String> {
    source.add_rule(destination).await;
    let name = source.put_with(source.target("key").await, meta, b"body").await;
    let shipper = source.shipper(destination).await;
    let outcome = shipper.ship(&[created(&name)]).await.unwrap().remove(0);
    let ShipOutcome::Refused(failure) = &outcome else { return Ok(destination.row(&name).await.unwrap().meta.owner) };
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
        let settings = BucketSettings { ownership: ObjectOwnership::BucketOwnerEnforced, ..versioned() };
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
        assert!(matches!(exported[..], [Exported::Version(_), Exported::Absent, Exported::Absent]));
        let listed = counterpart.list(everything()).await.unwrap().entries;
        assert_eq!(listed.iter().map(|entry| &entry.name).collect::<Vec<_>>(), [&replica]);
        let (from, ends) = (VersionCursor::start(), [VersionCursor::end()]);
        let filter = VersionFilter::Selected(local.routes[0].selection.clone());
        let expected = replication.objects.digest_ranges(&local.view, &filter, &from, &ends).await.unwrap();
        assert_eq!(counterpart.digests(&from, &ends).await.unwrap(), expected);
        assert_eq!(counterpart.check_body(&own).await.unwrap(), crate::site::BodyCheck::Absent);
        assert!(counterpart.fetch(&own, 0..7).await.unwrap().is_none());
        assert_eq!(counterpart.holds(&names).await.unwrap(), [true, false, false]);
        destination.add_rule(&source).await;
        assert_eq!(counterpart.holds(&names).await.unwrap(), [true, true, false]);

        let stranger = world.east.bucket("stranger").await;
        let other = replication.counterpart(&stranger.local().await, &destination.address);
        assert!(other.list(everything()).await.unwrap().entries.is_empty());
        assert!(other.offer(&replica).await.unwrap().is_none());
        destination.accept(&stranger).await;
        assert!(counterpart.list(everything()).await.unwrap().entries.is_empty(), "the bucket was scanned");
        assert_ne!(counterpart.digests(&from, &ends).await.unwrap(), expected, "the bucket was scanned");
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
        assert!(matches!(&outcomes[0], ShipOutcome::Refused(failure) if failure.reason == "DstDelObjNotPermitted"));
        assert!(east.row(&name).await.is_some());
    });
}

/// Ships the present state of a version, and returns the reason of the refusal if there is one.
async fn refusal_of(from: &Bucket, to: &Bucket, name: &VersionName) -> Option<String> {
    match from.shipper(to).await.ship(&[created(name)]).await.unwrap().remove(0) {
        ShipOutcome::Refused(failure) => Some(failure.reason),
        _ => None,
    }
}

#[test]
fn a_standby_adds_versions_after_a_failover_and_touches_no_original_until_it_is_accepted() {
    in_two_regions(|world| async move {
        let (east, west) = world.one_way().await;
        east.list_source(&west, Acceptance::Standby).await;
        west.add_rule(&east).await;
        let (removed, tagged) = (east.put("removed", b"body").await, east.put("tagged", b"body").await);
        east.shipper(&west).await.ship(&[created(&removed), created(&tagged)]).await.unwrap();
        west.remove(&removed).await;
        west.tag(&tagged, "red").await;
        assert_eq!(try_to_ship(&west, &east, west.meta().await).await, refused("DstPutObjectNotPermitted"));

        let partner = Partner { bucket: west.address.clone(), is_exclusive: true, ..Partner::default() };
        let failover = SetBucketDocument {
            bucket: east.local().await.view.id,
            sub_resource: WRITER_DOCUMENT.to_owned(),
            document: Some(WriterDocument { partners: vec![partner], ..WriterDocument::default() }.encode()),
            ..SetBucketDocument::default()
        };
        set_bucket_document(east.objects().session(), failover, east.cluster.deadline()).await.unwrap();
        assert_eq!(try_to_ship(&west, &east, west.meta().await).await, Ok(world.east.owner.clone()));
        assert_eq!(refusal_of(&west, &east, &removed).await.as_deref(), Some("DstDelObjNotPermitted"));
        assert_eq!(refusal_of(&west, &east, &tagged).await.as_deref(), Some("DstPutObjectNotPermitted"));
        assert!(east.row(&removed).await.is_some() && east.row(&tagged).await.unwrap().meta.tags.is_empty());

        east.accept(&west).await;
        assert_eq!((refusal_of(&west, &east, &removed).await, refusal_of(&west, &east, &tagged).await), (None, None));
        assert!(east.row(&removed).await.is_none() && !east.row(&tagged).await.unwrap().meta.tags.is_empty());
    });
}

#[test]
fn an_original_is_removed_only_if_its_own_bucket_replicates_removals() {
    in_two_regions(|world| async move {
        let (east, west) = world.two_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let name = east.put("key", b"body").await;
        east.shipper(&west).await.ship(&[created(&name)]).await.unwrap();
        west.remove(&name).await;
        assert_eq!(refusal_of(&west, &east, &name).await.as_deref(), Some("DstDelObjNotPermitted"));
        assert!(east.row(&name).await.is_some());

        let row = cairn_catalog::rows::RemovalRow { marker: true, ..Default::default() };
        let item = crate::site::calls::RemovalItem { name: name.clone(), row, ..Default::default() };
        let (sent, items) = (world.context.clock.wall(), Entries(vec![Item::Removal(Box::new(item))]));
        let counterpart = world.west.replication.counterpart(&west.local().await, &east.address);
        counterpart.deliver(Batch { epoch: 1, sent, items, ..Batch::default() }, empty_body()).await.unwrap();
        assert!(east.row(&name).await.is_some(), "an object was removed as if it were a delete marker");
    });
}

#[test]
fn a_bucket_of_another_owner_does_not_take_the_place_of_a_deleted_one() {
    in_two_regions(|world| async move {
        let (east, west) = world.two_way().await;
        let (id, deadline) = (east.local().await.view.id, east.cluster.deadline());
        let expect = |rules: &mut rules::Rules| {
            rules.expect_owner(&west.address, &world.west.owner);
            Ok(())
        };
        rules::change(east.objects().session(), id, deadline, expect).await.unwrap();
        let id = west.local().await.view.id;
        cairn_metadata::delete_bucket(west.objects().session(), id, deadline).await.unwrap();
        let namesake = world.west.bucket_with(&west.address.name, &shared_account(), versioned()).await;
        namesake.accept(&east).await;

        let secret = east.put("secret", b"body").await;
        assert_eq!(refusal_of(&east, &namesake, &secret).await.as_deref(), Some("DstBucketNotFound"));
        assert_eq!(try_to_ship(&namesake, &east, namesake.meta().await).await, refused("DstPutObjectNotPermitted"));
    });
}

#[test]
fn a_listing_never_names_the_key_of_a_foreign_version() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let names = [source.put("a", b"").await, source.put("z", b"").await];
        source.shipper(&destination).await.ship(&names.each_ref().map(created)).await.unwrap();
        // More rows than one query of the catalog reads.
        let (view, owner) = (destination.local().await.view.clone(), world.west.owner.clone());
        let hide = |number| {
            let (key, target) = (key(&format!("secret-{number}")), VersionSelector::Latest);
            let (conditions, owner) = (Default::default(), owner.clone());
            let delete = DeleteRequest { key, target, conditions, bypass_governance: false, owner };
            destination.objects().delete(&view, delete)
        };
        for first in (0..=ROWS_PER_QUERY_MAX).step_by(250) {
            futures::future::try_join_all((first..first + 250).map(hide)).await.unwrap();
        }

        let counterpart = world.east.replication.counterpart(&source.local().await, &destination.address);
        let (mut from, mut listed) = (VersionCursor::start(), Vec::new());
        while !from.is_end() {
            let page = counterpart.list(from..VersionCursor::end()).await.unwrap();
            assert!(!page.next.raw.starts_with(b"secret"), "{:?}", page.next);
            listed.extend(page.entries.into_iter().map(|entry| entry.name));
            from = page.next;
        }
        assert_eq!(listed, names);

        // One query reads a limited number of rows. The first range ends before that limit, and the second after it.
        // The answers must look alike, or they would reveal something about the foreign keys.
        for end in ["secret-1", "t"] {
            let until = VersionCursor::before(&key(end), VersionOrder::default());
            let page = counterpart.list(VersionCursor::start()..until.clone()).await.unwrap();
            assert_eq!((page.entries.len(), page.next), (1, until), "{end}");
        }
        let page = counterpart.list(VersionCursor::start()..VersionCursor::end()).await.unwrap();
        assert_eq!(page.entries.len(), 2, "the page shows how many foreign rows lie between the replicas");
    });
}

#[test]
fn a_version_that_is_fetched_back_brings_no_blocked_acl() {
    in_two_regions(|world| async move {
        let (east, west) = world.one_way().await;
        let meta = ObjectMeta { acl: Some(Bytes::from_static(BLOCKED_ACL)), ..east.meta().await };
        let name = east.put_with(east.target("key").await, meta, b"body").await;
        assert_eq!(refusal_of(&east, &west, &name).await, None);
        let east = east.emptied(std::slice::from_ref(&name)).await;
        east.add_rule(&west).await;
        let outcome = east.shipper(&west).await.fetch_back(&name).await.unwrap();
        assert!(matches!(&outcome, ShipOutcome::Refused(why) if why.reason == "DstPutAclNotPermitted"), "{outcome:?}");
        assert!(east.row(&name).await.is_none());
    });
}

/// Sends a call from east to west's site. The bytes do not have to form a valid call.
async fn call_west(world: &World, head: Bytes, body: &'static [u8]) -> SiteAnswer {
    let (link, west) = (&world.east.replication.link, world.west.replication.cluster);
    SiteAnswer::decode(link.call(west, SERVICE, head, whole_body(Bytes::from_static(body))).await.unwrap().0).unwrap()
}

async fn head(caller: &Bucket, called: &Bucket, request: Request) -> Bytes {
    let caller =
        CallingBucket { bucket: caller.address.clone(), owner: caller.meta().await.owner, ..CallingBucket::default() };
    let call = BucketCall { caller, bucket: called.address.clone(), request, ..BucketCall::default() };
    SiteCall::Bucket(Box::new(call)).encode()
}

/// Returns a batch whose items announce bodies of these lengths.
fn batch_of(world: &World, lengths: &[u64]) -> Request {
    let sent = world.context.clock.wall();
    let item = |stored_length: &u64| {
        let order = VersionOrder { time: sent.0, index: 1, ..VersionOrder::default() };
        let state = VersionState { order, stored_length: *stored_length, ..VersionState::default() };
        let body = ItemBody::Attached;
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
            assert!(matches!(answer, SiteAnswer::Malformed(_)), "{number}: {answer:?}");
        }
        for length in [3, 5, u64::MAX] {
            let answer =
                call_west(&world, head(&source, &destination, batch_of(&world, &[length])).await, b"four").await;
            let SiteAnswer::Delivered(all) = &answer else { panic!("{answer:?}") };
            assert!(matches!(all.verdicts.0[..], [Verdict::Refused(_)]), "{answer:?}");
        }
        let counterpart = world.east.replication.counterpart(&source.local().await, &destination.address);
        assert!(counterpart.list(VersionCursor::start()..VersionCursor::end()).await.unwrap().entries.is_empty());
    });
}

#[test]
fn a_storage_class_that_no_request_can_choose_is_refused() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let deliver = async |class, translated| {
            let Request::Deliver(mut batch) = batch_of(&world, &[4]) else { panic!("no batch") };
            let Item::Version(item) = &mut batch.items.0[0] else { panic!("no version") };
            (item.state.meta.class, item.translation.class) = (class, translated);
            call_west(&world, head(&source, &destination, Request::Deliver(batch)).await, b"four").await
        };
        let refusal = SiteRefusal::new("InvalidVersion", "the destination does not store this storage class");
        let standard = StorageClass::Standard;
        for bad in [StorageClass::ExpressOneZone, StorageClass::Outposts, StorageClass::Snow] {
            for (class, translated) in [(bad, None), (bad, Some(standard)), (standard, Some(bad))] {
                let SiteAnswer::Delivered(all) = deliver(class, translated).await else { panic!("no verdicts") };
                assert_eq!(all.verdicts.0, [Verdict::Refused(refusal.clone())], "{class:?} as {translated:?}");
            }
        }
    });
}

#[test]
fn a_slow_listing_keeps_its_call_alive() {
    in_two_regions(|world| async move {
        let (account, clock) = (shared_account(), &world.context.clock);
        let source = world.east.bucket_with("source", &account, versioned()).await;
        let destination = world.west.bucket_with("destination", &account, versioned()).await;
        world.west.host.carry(account.clone());
        assert_eq!(try_to_ship(&source, &destination, source.meta().await).await, Ok(account));
        world.west.host.set_delay(clock.clone(), 3 * LINK_STALL_MAX);

        let range = FingerprintRange { until: VersionCursor::end(), ..FingerprintRange::default() };
        let list = head(&source, &destination, Request::List(range)).await;
        let call = world.east.replication.link.call(destination.address.cluster, SERVICE, list, empty_body());
        let (_, mut body) = clock.within(LINK_STALL_MAX, call).await.expect("the head is late").unwrap();
        while clock.within(LINK_STALL_MAX, body.try_next()).await.expect("the body stalls").unwrap().is_some() {}

        let counterpart = world.east.replication.counterpart(&source.local().await, &destination.address);
        let page = counterpart.list(VersionCursor::start()..VersionCursor::end()).await.unwrap();
        assert_eq!((page.entries.len(), page.next), (1, VersionCursor::end()));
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
