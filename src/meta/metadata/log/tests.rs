//! Tests how a log is reopened after a restart, also with missing or rewritten files.

use std::sync::Arc;

use bytes::Bytes;
use cairn_journal::OnFence;
use cairn_runtime::Context;
use cairn_runtime::sim::{self, SimDisk};
use cairn_types::{KIB, MIB, NodeId, ShardId};
use openraft::EntryPayload;
use openraft::storage::IOFlushed;
use openraft::vote::leader_id_std::CommittedLeaderId;

use super::{LogStore, open_log};
use crate::limits::REPLAYED_UNFOLDED_BYTES_MAX;
use crate::raft::{Entry, LogId, Membership, Proposal, Vote};

const SHARD: ShardId = ShardId(1);
const OTHER: ShardId = ShardId(2);
/// Size of a log file. A new file starts at half this size and grows.
const FILE_BYTES: u64 = 2 * MIB;

fn entry(term: u64, index: u64, bytes: u64) -> Entry {
    let log_id = LogId::new(CommittedLeaderId::new(term), index);
    Entry { log_id, payload: EntryPayload::Normal(Proposal(Bytes::from(vec![7; bytes as usize]))) }
}

/// Opens the log in `disk`, and checks that it has no faults.
async fn open(context: &Context, disk: &SimDisk) -> Arc<LogStore> {
    disk.unmount();
    let opened = open_log(context, disk.mount(), FILE_BYTES, OnFence::Keep).await.unwrap();
    assert_eq!(opened.faults, []);
    opened.store
}

fn append(store: &LogStore, shard: ShardId, entry: Entry) {
    store.append(shard, &store.shard(shard), vec![entry], IOFlushed::noop()).unwrap();
}

/// Waits until all earlier appends are written or refused. It does so by saving a vote, which is queued behind them.
async fn settle(store: &LogStore) {
    store.save_vote(OTHER, &store.shard(OTHER), Vote::new(1, NodeId(1))).await.unwrap();
}

/// Returns the term and index of each entry.
async fn entries(store: &LogStore, shard: ShardId) -> Vec<(u64, u64)> {
    store
        .entries_from(shard, 0)
        .await
        .unwrap()
        .iter()
        .map(|entry| (**entry.log_id.committed_leader_id(), entry.log_id.index()))
        .collect()
}

#[test]
fn a_log_that_was_written_again_replays_when_only_some_of_its_old_files_are_gone() {
    sim::run(1, |context| async move {
        let disk = SimDisk::new("log", 1);
        let store = open(&context, &disk).await;
        for index in 0..12 {
            append(&store, SHARD, entry(1, index, 400 * KIB));
            if index == 6 {
                append(&store, OTHER, entry(1, 0, KIB));
            }
            settle(&store).await;
        }
        let before = store.file_count();
        store.free_oldest_file_of(SHARD).await.unwrap();
        let written_again = store.file_count() - before;
        store.release_files().await.unwrap();
        assert!(written_again > 1, "the log fills several files");
        assert_eq!(store.file_count(), before + written_again - 1, "the other shard needs the second file");

        let all: Vec<(u64, u64)> = (0..12).map(|index| (1, index)).collect();
        for _ in 0..2 {
            store.close().await;
            let store = open(&context, &disk).await;
            assert_eq!(entries(&store, SHARD).await, all);
            assert_eq!(entries(&store, OTHER).await, [(1, 0)]);
            store.close().await;
        }
    });
}

#[test]
fn an_entry_that_a_full_device_refused_makes_no_hole() {
    sim::run(2, |context| async move {
        let disk = SimDisk::new("log", 2);
        let store = open(&context, &disk).await;
        append(&store, SHARD, entry(1, 0, 600 * KIB));
        settle(&store).await;
        let space = disk.mount().space().await.unwrap();
        disk.set_capacity(space.total_bytes - space.free_bytes);
        append(&store, SHARD, entry(1, 1, 600 * KIB));
        append(&store, SHARD, entry(1, 2, KIB));
        settle(&store).await;
        store.close().await;

        disk.set_capacity(1 << 40);
        let store = open(&context, &disk).await;
        assert_eq!(entries(&store, SHARD).await, [(1, 0)]);
        append(&store, SHARD, entry(2, 1, KIB));
        append(&store, SHARD, entry(2, 2, KIB));
        settle(&store).await;
        store.close().await;
        let store = open(&context, &disk).await;
        assert_eq!(entries(&store, SHARD).await, [(1, 0), (2, 1), (2, 2)]);
        store.close().await;
    });
}

#[test]
fn commands_that_are_dropped_from_memory_are_read_from_disk() {
    sim::run(3, |context| async move {
        let disk = SimDisk::new("log", 3);
        let store = open(&context, &disk).await;
        for index in 0..20 {
            append(&store, SHARD, entry(1, index, 100 * KIB));
        }
        settle(&store).await;
        store.shrink(MIB);
        assert!(store.bytes() < MIB, "{} bytes", store.bytes());
        // An entry appended after a truncation reuses the index of a removed entry.
        store.truncate_after(SHARD, &store.shard(SHARD), Some(entry(1, 4, 0).log_id)).unwrap();
        append(&store, SHARD, entry(2, 5, 100 * KIB));
        settle(&store).await;
        store.shrink(0);
        let read = store.entries_from(SHARD, 3).await.unwrap();
        assert_eq!(read, [entry(1, 3, 100 * KIB), entry(1, 4, 100 * KIB), entry(2, 5, 100 * KIB)]);
        store.close().await;
    });
}

#[test]
fn a_long_log_takes_little_memory_also_after_a_restart() {
    sim::run(4, |context| async move {
        const COUNT: u64 = 60_000;
        let disk = SimDisk::new("log", 4);
        let store = open(&context, &disk).await;
        for first in (0..COUNT).step_by(1_000) {
            let batch = (first..first + 1_000).map(|index| entry(1, index, 1)).collect();
            store.append(SHARD, &store.shard(SHARD), batch, IOFlushed::noop()).unwrap();
            settle(&store).await;
        }
        store.shrink(0);
        assert!(store.bytes() < COUNT / 5, "{} bytes", store.bytes());
        store.close().await;

        let store = open(&context, &disk).await;
        assert!(store.bytes() < REPLAYED_UNFOLDED_BYTES_MAX + COUNT / 5, "{} bytes", store.bytes());
        assert!(entries(&store, SHARD).await.into_iter().eq((0..COUNT).map(|index| (1, index))));
        store.close().await;
    });
}

/// Reads the entries from `start` on in the steps in which a leader sends them.
async fn send(store: &LogStore, mut start: u64) -> Vec<Entry> {
    let mut sent: Vec<Entry> = Vec::new();
    loop {
        let found = store.shard(SHARD).tail.lock().limited(start, start + 5);
        let step = store.read(SHARD, found).await.unwrap();
        let Some(last) = step.last() else { return sent };
        start = last.log_id.index() + 1;
        sent.extend(step);
    }
}

#[test]
fn folded_entries_behave_like_a_list_through_truncations_purges_moves_and_restarts() {
    sim::run(5, |context| async move {
        let disk = SimDisk::new("log", 5);
        let mut store = open(&context, &disk).await;
        let (mut model, mut term, mut next) = (Vec::<Entry>::new(), 1, 0);
        let below = |end: usize| context.entropy.u64() % end as u64;
        for step in 0..400 {
            let log = store.shard(SHARD);
            match below(20) {
                0 if model.len() > 1 => {
                    model.truncate(model.len() - below(model.len().min(4)) as usize);
                    let keep = model.last().unwrap().log_id;
                    store.truncate_after(SHARD, &log, Some(keep)).unwrap();
                    (term, next) = (term + 1, keep.index() + 1);
                }
                1 if model.len() > 1 => {
                    let upto = model.drain(..=below(model.len() - 1) as usize).next_back().unwrap().log_id;
                    store.purge(SHARD, &log, upto).await.unwrap();
                }
                2 => {
                    store.free_oldest_file_of(SHARD).await.unwrap();
                    store.release_files().await.unwrap();
                }
                3 => {
                    store.close().await;
                    store = open(&context, &disk).await;
                }
                4..=7 => store.shrink(below(2_000)),
                kind => {
                    let mut new = entry(term, next, [10, 10, 40 * KIB][below(3) as usize]);
                    if kind == 8 {
                        let voters = [NodeId(step)];
                        new.payload =
                            EntryPayload::Membership(Membership::new_with_defaults(vec![voters.into()], voters));
                    }
                    // The other shard gets an entry with the same id, directly before this one.
                    store.forget(OTHER).await.unwrap();
                    append(&store, OTHER, entry(term, next, 1));
                    append(&store, SHARD, new.clone());
                    store.forget(OTHER).await.unwrap();
                    model.push(new);
                    next += 1;
                }
            }
            assert_eq!(send(&store, model.first().map_or(0, |first| first.log_id.index())).await, model);
            assert_eq!(store.entries_from(SHARD, 0).await.unwrap(), model);
            assert_eq!(store.shard(SHARD).last(), model.last().map(|last| last.log_id));
            let membership = model.iter().rev().find_map(|entry| match &entry.payload {
                EntryPayload::Membership(membership) => Some(membership.clone()),
                _ => None,
            });
            assert_eq!(store.shard(SHARD).last_membership(), membership);
        }
        store.close().await;
    });
}
