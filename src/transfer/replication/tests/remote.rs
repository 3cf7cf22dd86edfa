//! The rows that a rule for a remote leaves. `test_migrate_way_out.py` tests the requests, with real servers.

use cairn_catalog::query::VersionCursor;
use cairn_catalog::rows::BucketSettings;
use cairn_types::s3::VersionSelector;

use super::support::in_two_regions;
use crate::compare::run_janitor;
use crate::remote::address;
use crate::rules::NewRule;

#[test]
fn overwrites_leave_no_removal_rows_and_the_janitor_keeps_only_undelivered_deletes() {
    in_two_regions(async |world| {
        world.east.raise_format().await;
        let bucket = world.east.bucket_with("plain", &world.east.owner, BucketSettings::default()).await;
        let (destination, prefixes) = (address("backup", "plain"), vec!["sent".to_owned()]);
        bucket.add(NewRule { destination, prefixes, removals: true, ..NewRule::default() }).await;
        for key in ["local", "sent"] {
            bucket.put(key, b"1").await;
            bucket.delete(bucket.put(key, b"2").await.key, VersionSelector::Latest).await;
        }
        run_janitor(&world.east.replication).await.unwrap();
        let page = bucket.objects().list_removals(&bucket.local().await.view, &VersionCursor::start()).await.unwrap();
        let kept: Vec<_> =
            page.entries.iter().map(|one| (one.name.key.as_str(), one.row.unneeded_since.is_none())).collect();
        assert_eq!(kept, [("local", false), ("sent", true)]);
    });
}
