//! Tests edge cases of the roster (the root shard's list of running replicators) and of region documents. The scripts
//! in `testscripts/` cover the ordinary cases.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use cairn_catalog::command::*;
use cairn_catalog::limits::*;
use cairn_catalog::query::*;
use cairn_catalog::reply::{Refusal, Reply};

use crate::support::*;

/// Tells the shard that the replicator `id` is running. Returns the roster's epoch and members.
fn report(root: &mut Shard, id: u64) -> (u64, Vec<u64>) {
    match root.internal(CommandBody::ReportReplicator(ReportReplicator { id, leaving: false })) {
        Reply::Replicators(roster) => (roster.epoch, roster.members.iter().map(|member| member.id).collect()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_epoch_rises_and_silent_replicators_are_dropped_although_the_clock_is_set_back() {
    let mut root = Shard::root();
    root.now = 900_000;
    report(&mut root, 2);
    assert_eq!(report(&mut root, 1), (900_001, vec![1, 2]));
    root.now = 5_000;
    assert_eq!(report(&mut root, 1), (900_001, vec![1, 2]));
    root.now += REPLICATOR_SILENCE_MILLIS + 1;
    assert_eq!(report(&mut root, 1), (900_002, vec![1]));
}

#[test]
fn large_documents_are_listed_in_pages_and_larger_ones_are_refused() {
    let mut root = Shard::root();
    let mut store = |number, name: &str, bytes| {
        let put = PutRegionDocument { name: name.into(), document: Some(vec![0; bytes].into()), ..Default::default() };
        root.send(1, number, CommandBody::PutRegionDocument(put))
    };
    for (number, name) in (1..).zip(["a", "b/1", "b/2", "b/3", "c"]) {
        store(number, name, REGION_DOCUMENT_BYTES_MAX / 2);
    }
    assert!(matches!(refusal(store(9, "b/4", REGION_DOCUMENT_BYTES_MAX + 1)), Refusal::OutOfBounds));
    let page = |after: &str| {
        let list = ListRegionDocuments { prefix: "b/".into(), after: after.into() };
        let Answer::RegionDocuments(page) = root.ask(Query::ListRegionDocuments(list)) else { panic!("refused") };
        (page.documents.into_iter().map(|document| document.name).collect::<Vec<_>>().join(" "), page.more)
    };
    assert_eq!((page(""), page("b/2")), (("b/1 b/2".into(), true), ("b/3".into(), false)));
}
