//! Tests two paged listings: the runs of a shard, and the numbers of blobs in each placement group.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use bytes::Bytes;
use cairn_catalog::command::Body;
use cairn_catalog::keys::{KeyPosition, KeyRange};
use cairn_catalog::limits::*;
use cairn_catalog::query::*;
use cairn_catalog::rows::*;
use cairn_types::GroupId;
use cairn_types::s3::VersionSelector;

use crate::support::*;

/// Returns a shard with `count` objects. Each object has `BLOBS_PER_PAGE` blobs and uses its own placement group. The
/// first blob of each object has one missing fragment.
fn with_objects(count: u64) -> Shard {
    let mut shard = Shard::with_bucket();
    for number in 0..count {
        let mut staged = run(1, number * 100, BLOBS_PER_PAGE as u64, 10);
        staged.blobs.iter_mut().for_each(|place| place.group = GroupId(number as u32));
        staged.blobs[0].missing = staged.blobs[0].geometry.index(3).into_iter().collect();
        let name = format!("{number:03}");
        shard.send(1, number + 2, publish(put(&name, VersioningMode::Off, "e", Body::Run(staged))));
    }
    shard
}

/// Returns the listed runs of each page.
fn listed(shard: &Shard, max: u32) -> Vec<Vec<ListedRun>> {
    let mut query = ListRuns { max, ..ListRuns::default() };
    let mut pages = Vec::new();
    loop {
        let answer = shard.ask(Query::ListRuns(query.clone()));
        let Answer::Runs(page) = answer else { panic!("{answer:?}") };
        pages.push(page.runs);
        if page.next.is_empty() {
            return pages;
        }
        query.after = page.next;
    }
}

fn names(pages: &[Vec<ListedRun>]) -> Vec<&str> {
    pages.iter().flatten().map(|run| run.label.key.as_str()).collect()
}

#[test]
fn every_run_that_an_object_holds_is_listed_once() {
    let mut shard = with_objects(8);
    shard.send(1, 90, delete("003", VersioningMode::Off, VersionSelector::default()));
    let expected = ["000", "001", "002", "004", "005", "006", "007"];
    for max in [1, 3, 100] {
        assert_eq!(names(&listed(&shard, max)), expected);
    }
    let run = &listed(&shard, 1)[0][0];
    assert_eq!((run.blobs.len(), run.pages), (BLOBS_PER_PAGE, 0));
    // Narrow the shard's key range, as if the shard had been split. The shard must list only the runs in that range.
    let at = |key: &'static str| KeyPosition::new(BUCKET, Bytes::from_static(key.as_bytes()));
    shard.context.range = KeyRange { start: at("002"), end: Some(at("006")) };
    assert_eq!(names(&listed(&shard, 2)), ["002", "004", "005"]);
}

#[test]
fn a_page_of_runs_ends_after_a_bounded_number_of_blobs() {
    let per_page = LISTED_BLOBS_MAX / BLOBS_PER_PAGE;
    let pages = listed(&with_objects(per_page as u64 + 2), u32::MAX);
    assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [per_page, 2]);
}

#[test]
fn all_counts_of_a_placement_group_are_on_one_page() {
    let groups = 3 * GROUPS_PER_COUNTS_ROW;
    let shard = with_objects(u64::from(groups));
    let mut query = GroupCounts { max: 1, ..GroupCounts::default() };
    let mut counts = Vec::new();
    for row in 1..=3 {
        let answer = shard.ask(Query::GroupCounts(query.clone()));
        let Answer::GroupCounts(page) = answer else { panic!("{answer:?}") };
        assert_eq!((page.counts.len() as u32, page.next.is_empty()), (2 * GROUPS_PER_COUNTS_ROW, row == 3));
        counts.extend(page.counts);
        query.after = page.next;
    }
    let all = Query::GroupCounts(GroupCounts { max: u32::MAX, ..GroupCounts::default() });
    assert_eq!(shard.ask(all), Answer::GroupCounts(GroupCountsPage { counts: counts.clone(), ..Default::default() }));
    for (group, counts) in (0..groups).zip(counts.chunks(2)) {
        let found = counts.iter().map(|count| (count.group, count.missing.count(), count.blobs));
        assert_eq!(found.collect::<Vec<_>>(), [(GroupId(group), 0, BLOBS_PER_PAGE as u64 - 1), (GroupId(group), 1, 1)]);
    }
}
