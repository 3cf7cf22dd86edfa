//! Storing rules, and finding their destinations.

use std::time::Duration;

use cairn_catalog::query::{DeliveryState, LookupTarget};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, GapCause, ReaderRow};
use cairn_metadata::MetadataError;
use cairn_s3::S3ErrorCode;
use cairn_s3::replication::ReplicationConfiguration;
use cairn_test_cluster::key;
use cairn_types::ClusterId;
use cairn_types::planted::Bug;

use super::support::{Bucket, in_two_regions, rule_to};
use crate::destinations::{self, Source};
use crate::regions::Region;
use crate::rules::{self, BaseConfiguration, NewRule, Rules};

async fn readers(bucket: &Bucket) -> Vec<ReaderRow> {
    let (id, cluster) = (bucket.local().await.view.id, &bucket.cluster);
    let listed = cluster.replication.metadata().readers_of(id, cluster.deadline()).await.unwrap();
    listed.into_iter().map(|(_, reader)| reader.row).collect()
}

async fn rules_of(bucket: &Bucket) -> Rules {
    Rules::of_documents(&bucket.local().await.documents).unwrap()
}

async fn resolve(bucket: &Bucket, configuration: ReplicationConfiguration) -> Result<Rules, S3ErrorCode> {
    let source = Source {
        address: &bucket.address,
        region: "test",
        rules: &rules_of(bucket).await,
        settings: &bucket.local().await.row.settings,
        is_by_administrator: false,
        migrates_from: None,
    };
    destinations::resolve(&bucket.cluster.replication, source, configuration).await.map_err(|error| error.code)
}

/// Resolves the ARN `arn:aws:s3:{ending}` as the destination of a rule of `bucket`.
async fn meaning(bucket: &Bucket, ending: &str) -> Result<BucketAddress, S3ErrorCode> {
    let document = format!(
        "<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status>\
         <Destination><Bucket>arn:aws:s3:{ending}</Bucket></Destination></Rule></ReplicationConfiguration>"
    );
    let mut rules = resolve(bucket, ReplicationConfiguration::parse(document.as_bytes()).unwrap()).await?;
    Ok(rules.rules.remove(0).destination)
}

#[test]
fn a_write_right_after_the_rules_are_stored_waits_for_the_reader() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        source.put("first", b"1").await;
        world.context.clock.sleep(Duration::from_secs(1)).await;
        let read = source.open(&key("first"), LookupTarget::Latest).await;
        let route = source.shipper(&destination).await.route;
        assert!(route.selection.selects(&key("first"), read.version()), "the write was missed");
        assert_eq!(
            read.deliveries().iter().map(|delivery| delivery.state).collect::<Vec<_>>(),
            [DeliveryState::Pending]
        );
    });
}

#[test]
fn readers_that_come_after_the_answer_are_noticed() {
    let test = a_write_right_after_the_rules_are_stored_waits_for_the_reader;
    Bug::WriteMissedAfterEnable.assert_found_by(test, "the write was missed");
}

#[test]
fn a_reader_lives_as_long_as_its_rule_and_has_a_gap_only_for_a_backfill() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let gaps =
            async || -> Vec<_> { readers(&source).await.iter().map(|row| row.gap.map(|gap| gap.cause)).collect() };
        assert_eq!(gaps().await, [None]);
        source.add(NewRule { existing: true, ..rule_to(&destination) }).await;
        assert_eq!(gaps().await, [Some(GapCause::Backfill)]);
        let (id, session) = (source.local().await.view.id, source.objects().session());
        let remove = |rules: &mut Rules| {
            rules.remove(&destination.address);
            Ok(())
        };
        rules::change(session, id, source.cluster.deadline(), remove).await.unwrap();
        assert_eq!(gaps().await, []);
        assert_eq!(source.local().await.document(rules::DOCUMENT), None);
    });
}

#[test]
fn a_removal_that_is_based_on_an_old_configuration_leaves_rule_and_reader() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let old = source.local().await;
        source.add_rule(&destination).await;
        let stored =
            BaseConfiguration { id: old.view.id, config_version: old.view.config_version, documents: &old.documents };
        let outcome =
            rules::store(source.objects().session(), stored, Rules::default(), source.cluster.deadline()).await;
        assert!(matches!(outcome, Err(MetadataError::Refused(Refusal::ConfigurationChanged(_)))), "{outcome:?}");
        assert_eq!((rules_of(&source).await.rules.len(), readers(&source).await.len()), (1, 1));
    });
}

#[test]
fn an_arn_prefers_this_cluster_unless_it_names_a_region_or_the_source() {
    in_two_regions(|world| async move {
        let (source, near) = (world.east.bucket("photos").await, world.east.bucket("archive").await);
        assert_eq!(meaning(&source, "::photos").await, Err(S3ErrorCode::InvalidRequest));
        let (twin, far) = (world.west.bucket("photos").await, world.west.bucket("archive").await);
        let only_far = world.west.bucket("backup").await;
        for (ending, bucket) in [
            ("::photos", &twin),
            ("::archive", &near),
            ("test::archive", &near),
            ("west::archive", &far),
            ("::backup", &only_far),
        ] {
            assert_eq!(meaning(&source, ending).await.as_ref(), Ok(&bucket.address), "{ending}");
        }
        for ending in ["::missing", "north::archive", "test::backup"] {
            assert_eq!(meaning(&source, ending).await, Err(S3ErrorCode::InvalidRequest), "{ending}");
        }
    });
}

#[test]
fn a_short_arn_is_refused_while_a_second_region_may_have_the_bucket() {
    in_two_regions(|world| async move {
        let (source, far) = (world.east.bucket("photos").await, world.west.bucket("backup").await);
        let replication = &world.east.replication;
        let north = Region { name: "north".to_owned(), cluster: ClusterId([3; 16]), ..Region::default() };
        replication.regions.add(replication.session(), north).await.unwrap();
        assert_eq!(meaning(&source, "::backup").await, Err(S3ErrorCode::ServiceUnavailable));
        assert_eq!(meaning(&source, "west::backup").await, Ok(far.address));
    });
}

#[test]
fn writing_a_configuration_back_keeps_destination_options_and_pause_while_the_region_is_away() {
    in_two_regions(|world| async move {
        let (source, destination) = world.one_way().await;
        let (id, session) = (source.local().await.view.id, source.objects().session());
        let pause = |rules: &mut Rules| {
            rules.paused.insert(destination.address.clone());
            Ok(())
        };
        rules::change(session, id, source.cluster.deadline(), pause).await.unwrap();
        world.network.cut(true);
        let (before, bucket) = (rules_of(&source).await, source.local().await);
        let again = resolve(&source, before.configuration()).await.unwrap();
        let stored = BaseConfiguration { id, config_version: bucket.view.config_version, documents: &bucket.documents };
        rules::store(session, stored, again, source.cluster.deadline()).await.unwrap();
        assert_eq!(rules_of(&source).await, before);
    });
}
