//! Tests that no table grows without bound (invariant E10 in `docs/internals/invariants.md`). Commands that exceed a
//! limit are refused.
#![allow(clippy::wildcard_imports, reason = "commands and rows are used throughout these tests")]

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::keys::Table;
use cairn_catalog::limits::*;
use cairn_catalog::query::*;
use cairn_catalog::reply::{Refusal, Reply, Stepped};
use cairn_catalog::rows::*;
use cairn_types::{BlobSequence, ErrorKind, GroupId, HasKind, SessionId, UnixMillis};

use crate::support::*;

fn noop() -> CommandBody {
    CommandBody::Noop
}

#[test]
fn a_session_with_too_many_kept_replies_waits_until_its_floor_rises() {
    let mut shard = Shard::data();
    for number in 1..=REPLIES_PER_SESSION_MAX as u64 {
        assert_eq!(shard.send(1, number, noop()), Reply::Done);
    }
    let next = REPLIES_PER_SESSION_MAX as u64 + 1;
    let refused = refusal(shard.send(1, next, noop()));
    assert!(matches!(refused, Refusal::TooManyReplies));
    assert_eq!(refused.kind(), ErrorKind::Busy);
    // A retry still gets its reply, and other sessions are unaffected.
    assert_eq!(shard.send(1, 1, noop()), Reply::Done);
    assert_eq!(shard.send(2, 1, noop()), Reply::Done);
    assert_eq!(shard.send_with_floor(1, next, next, noop()), Reply::Done);
    assert!(matches!(refusal(shard.send(1, 1, noop())), Refusal::BelowRequestFloor));
}

#[test]
fn no_more_sessions_are_opened_than_a_fence_can_list() {
    let mut root = Shard::root();
    let open = || CommandBody::OpenSession(OpenSession::default());
    for _ in 0..SESSIONS_MAX {
        assert!(matches!(root.internal(open()), Reply::SessionOpened(_)));
    }
    assert!(matches!(refusal(root.internal(open())), Refusal::TooManySessions));
    let close = CommandBody::CloseSession(CloseSession { session: SessionId(5) });
    assert_eq!(root.internal(close), Reply::Done);
    assert!(matches!(root.internal(open()), Reply::SessionOpened(_)));
}

#[test]
fn fencing_every_session_deletes_all_their_rows() {
    let mut shard = Shard::data();
    for session in 1..=SESSIONS_MAX as u64 {
        shard.send(session, 1, noop());
    }
    let horizon = SessionId(SESSIONS_MAX as u64 + 1);
    let fence = CommandBody::Fence(Fence { horizon, ..Fence::default() });
    assert_eq!(shard.internal(fence), Reply::Done);
    assert_eq!(shard.state.rows().count(), 1, "only the horizon is left");
    let live = (0..=SESSIONS_MAX as u64).collect();
    let fence = CommandBody::Fence(Fence { horizon: SessionId(9_999), live, ..Fence::default() });
    assert!(matches!(refusal(shard.internal(fence)), Refusal::OutOfBounds));
}

#[test]
fn bodies_and_runs_over_their_bounds_are_refused() {
    let mut shard = Shard::with_bucket();
    let refused = |shard: &mut Shard, number, body| {
        let reply = shard.send(1, number, publish(put("k", VersioningMode::Off, "e", body)));
        assert!(matches!(refusal(reply), Refusal::OutOfBounds));
    };
    refused(&mut shard, 2, Body::Inline(Bytes::from(vec![0; INLINE_BYTES_MAX + 1])));
    refused(&mut shard, 3, Body::Run(run(1, 1, BLOBS_PER_RUN_MAX as u64 + 1, 1)));
    refused(&mut shard, 4, Body::Run(run(1, 1, 0, 1)));
    refused(&mut shard, 5, Body::Run(run(1, 1, 1, 0)));
    refused(&mut shard, 6, Body::Run(run(1, 1, 2, u64::MAX)));
    let body = Body::Run(run(1, 1, BLOBS_PER_RUN_MAX as u64, 4 << 20));
    let reply = shard.send(1, 7, publish(put("k", VersioningMode::Off, "e", body)));
    assert!(matches!(reply, Reply::Published(_)));
    recount::everything(&shard);
    // A lookup of the last byte returns only the last page of the run's blobs. Repeated lookups, each starting where
    // the previous one ended, cover the whole body.
    let length = (BLOBS_PER_RUN_MAX as u64) * (4 << 20);
    let Answer::Version(found) = shard.ask(lookup("k", LookupTarget::default(), BodyRange::Tail(1))) else {
        panic!("refused")
    };
    let stretch = &found.stretches[0];
    assert_eq!((found.stretches.len(), stretch.offset + stretch.length), (1, length));
    let mut at = 0;
    while at < length {
        let Answer::Version(found) = shard.ask(lookup("k", LookupTarget::default(), BodyRange::From(at))) else {
            panic!("refused")
        };
        assert!(found.stretches.len() <= STRETCHES_PER_ANSWER_MAX);
        for stretch in found.stretches {
            assert_eq!(stretch.offset, at);
            at += stretch.length;
        }
    }
}

/// Builds the worst case for the number of rows that a command writes. The run has the maximum number of blobs, and
/// each blob is counted in a different `GroupCountsRow`.
fn widest_run(first: u64) -> StagedRun {
    let mut staged = run(1, first, BLOBS_PER_RUN_MAX as u64, 10);
    for place in &mut staged.blobs {
        place.group = GroupId(place.blob.sequence.0 as u32 * GROUPS_PER_COUNTS_ROW);
    }
    staged
}

#[test]
fn one_command_can_replace_the_widest_run() {
    let mut shard = Shard::with_bucket();
    let widest = |first| publish(put("k", VersioningMode::Off, "e", Body::Run(widest_run(first))));
    assert!(matches!(shard.send(1, 2, widest(1)), Reply::Published(_)));
    let full = REPLIES_PER_SESSION_MAX as u64;
    for number in 3..=full {
        shard.send(1, number, noop());
    }
    // The next command replaces the run. It also says that the session needs no earlier reply (it raises the request
    // floor), so the shard deletes all stored replies. An assertion in `apply` checks the limit on written rows.
    assert!(matches!(shard.send_with_floor(1, full + 1, full + 1, widest(10_000)), Reply::Published(_)));
    recount::everything(&shard);
}

#[test]
fn an_empty_key_and_a_blob_named_twice_are_refused() {
    let mut shard = Shard::with_bucket();
    let mut command = put("k", VersioningMode::Off, "e", inline("x"));
    command.scope.key = cairn_types::ObjectKey::default();
    assert!(matches!(refusal(shard.send(1, 2, publish(command))), Refusal::OutOfBounds));
    let mut twice = run(1, 1, 2, 10);
    twice.blobs[1] = twice.blobs[0].clone();
    let reply = shard.send(1, 3, publish(put("k", VersioningMode::Off, "e", Body::Run(twice))));
    assert!(matches!(refusal(reply), Refusal::BlobNotIntroducible(_)));
}

#[test]
fn too_many_exceptions_rows_or_blobs_in_one_message_are_refused() {
    let mut shard = Shard::with_bucket();
    let exceptions = (1..=FLOOR_EXCEPTIONS_MAX as u64 + 1).collect();
    let resolve = ResolveBlobs { floor: BlobSequence(99_999), exceptions, ..ResolveBlobs::default() };
    assert!(matches!(refusal(shard.send(1, 2, CommandBody::ResolveBlobs(resolve))), Refusal::OutOfBounds));
    let rows = vec![GarbageId::default(); GARBAGE_DONE_MAX + 1];
    let done = CommandBody::GarbageDone(GarbageDone { rows, ..GarbageDone::default() });
    assert!(matches!(refusal(shard.internal(done)), Refusal::OutOfBounds));
    let blobs = vec![BlobCheck::default(); BLOBS_PER_CHECK_MAX + 1];
    let answer = shard.ask(Query::CheckBlobs(CheckBlobs { blobs, ..CheckBlobs::default() }));
    assert!(matches!(answer, Answer::Refused(Refusal::OutOfBounds)));
    let disks = vec![DiskNote::default(); DISKS_NOTED_MAX + 1];
    let note = CommandBody::NoteDisks(NoteDisks { disks, ..NoteDisks::default() });
    assert!(matches!(refusal(Shard::root().internal(note)), Refusal::OutOfBounds));
}

#[test]
fn long_parts_unroll_one_by_one() {
    let mut shard = Shard::with_bucket();
    let (scope, upload) = (scope("k"), upload(1));
    let create = CreateUpload { scope: scope.clone(), upload, ..CreateUpload::default() };
    shard.send(1, 2, CommandBody::CreateUpload(Box::new(create)));
    for number in 1..=3u16 {
        let body = Body::Run(widest_run(u64::from(number) * 10_000));
        let part = PublishPart { scope: scope.clone(), upload, number, body, ..PublishPart::default() };
        let reply = shard.send(1, 2 + u64::from(number), CommandBody::PublishPart(Box::new(part)));
        assert!(matches!(reply, Reply::PartPublished(_)), "{reply:?}");
    }
    let abort = AbortUpload { scope, upload, ..AbortUpload::default() };
    assert_eq!(shard.send(1, 9, CommandBody::AbortUpload(abort)), Reply::Done);
    let row = GarbageId { index: shard.index, ordinal: 0 };
    for left in [2, 1, 0] {
        let reply = shard.internal(CommandBody::UnrollGarbage(UnrollGarbage { row }));
        assert_eq!(reply, Reply::Stepped(Stepped { more: true, ..Stepped::default() }));
        recount::everything(&shard);
        assert_eq!(recount::table::<PartRow>(&shard, Table::Part).len(), left);
    }
    let reply = shard.internal(CommandBody::UnrollGarbage(UnrollGarbage { row }));
    assert_eq!(reply, Reply::Stepped(Stepped::default()));
}

#[test]
fn parts_of_a_large_upload_unroll_in_steps() {
    let mut shard = Shard::with_bucket();
    let upload = upload(1);
    let create = CreateUpload { scope: scope("k"), upload, ..CreateUpload::default() };
    shard.send(1, 2, CommandBody::CreateUpload(Box::new(create)));
    let mut parts = Vec::new();
    for number in 1..=200u16 {
        let command = PublishPart {
            scope: scope("k"),
            upload,
            number,
            facts: facts(PART_BYTES_MIN, "p"),
            body: Body::Run(run(1, u64::from(number), 1, 10)),
            ..PublishPart::default()
        };
        let reply = shard.send(1, 10 + u64::from(number), CommandBody::PublishPart(Box::new(command)));
        let Reply::PartPublished(done) = reply else { panic!("{reply:?}") };
        parts.push(ListedPart { number, attempt: Some(done.attempt) });
    }
    // The client lists every second part; the others become garbage.
    let named: Vec<_> = parts.iter().filter(|part| part.number % 2 == 0).copied().collect();
    let size = PART_BYTES_MIN * named.len() as u64;
    let complete = CompleteUpload {
        scope: scope("k"),
        upload,
        parts: named,
        facts: facts(size, "c"),
        ..CompleteUpload::default()
    };
    let reply = shard.send(1, 500, CommandBody::CompleteUpload(Box::new(complete)));
    assert!(matches!(reply, Reply::Completed(_)), "{reply:?}");
    let row = GarbageId { index: shard.index, ordinal: 0 };
    let mut steps = 1;
    while let Reply::Stepped(stepped) = shard.internal(CommandBody::UnrollGarbage(UnrollGarbage { row })) {
        if !stepped.more {
            break;
        }
        steps += 1;
    }
    assert_eq!(steps, 200 / UNROLL_STEP + 1);
    recount::everything(&shard);
    let left = recount::table::<PartRow>(&shard, Table::Part);
    assert_eq!(left.len(), 100);
    let body = BodyRange::FromPart(99);
    let Answer::Version(found) = shard.ask(lookup("k", LookupTarget::default(), body)) else { panic!("refused") };
    assert_eq!((found.stretches[0].part, found.stretches.len()), (Some(200), 1));
}

#[test]
fn a_full_list_of_revoked_certificates_drops_only_expired_ones() {
    let mut root = Shard::root();
    root.internal(CommandBody::InitCluster(Box::default()));
    let mut revoke = |serial: usize, expires: UnixMillis| {
        let revoke = RevokeCertificate { serial: serial.to_string(), expires, ..RevokeCertificate::default() };
        root.internal(CommandBody::RevokeCertificate(revoke))
    };
    let (unknown, past, future) = (UnixMillis(0), UnixMillis(1), UnixMillis(u64::MAX));
    revoke(0, past);
    for serial in 1..=REVOKED_CERTIFICATES_MAX {
        assert_eq!(revoke(serial, if serial == 1 { unknown } else { future }), Reply::Done);
    }
    assert!(matches!(refusal(revoke(0, future)), Refusal::OutOfBounds));
}
