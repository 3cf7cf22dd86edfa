//! Looking up one part of an upload.

use cairn_catalog::command::{AbortUpload, Body, CommandBody, CompleteUpload, CreateUpload, ListedPart, PublishPart};
use cairn_catalog::limits::{BLOBS_PER_RUN_MAX, REPEATED_COMPLETE_VERSIONS_MAX};
use cairn_catalog::query::{Answer, BodyRange, LookupTarget, PartTarget, VersionFound};
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::{AttemptId, PartRow, VersioningMode};

use crate::support::{Shard, facts, inline, lookup, publish, put, run, scope, upload};

/// A shard with one upload to the key `k`.
struct Uploading {
    shard: Shard,
    requests: u64,
}

impl Uploading {
    fn begin() -> Self {
        let mut this = Self { shard: Shard::with_bucket(), requests: 1 };
        let create = CreateUpload { scope: scope("k"), upload: upload(1), ..CreateUpload::default() };
        this.send(CommandBody::CreateUpload(Box::new(create)));
        this
    }

    fn send(&mut self, body: CommandBody) -> Reply {
        self.requests += 1;
        let reply = self.shard.send_with_floor(1, self.requests, self.requests, body);
        assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
        reply
    }

    fn put_part(&mut self, number: u16, size: u64, body: Body) -> AttemptId {
        let (scope, upload, facts) = (scope("k"), upload(1), facts(size, "part"));
        let part = PublishPart { scope, upload, number, facts, body, ..PublishPart::default() };
        self.send(CommandBody::PublishPart(Box::new(part)));
        self.part_row(number).attempt
    }

    fn part_row(&self, number: u16) -> PartRow {
        let found = self.find(number).expect("the upload exists");
        found.part.and_then(|part| part.row).expect("the part exists")
    }

    /// Completes the upload with a single part.
    fn complete(&mut self, number: u16) {
        let row = self.part_row(number);
        let complete = CompleteUpload {
            scope: scope("k"),
            versioning: VersioningMode::Enabled,
            upload: upload(1),
            parts: vec![ListedPart { number, attempt: Some(row.attempt) }],
            facts: facts(row.size, "whole"),
            ..CompleteUpload::default()
        };
        self.send(CommandBody::CompleteUpload(Box::new(complete)));
    }

    fn find(&self, number: u16) -> Result<VersionFound, Refusal> {
        self.find_from(number, None, 0)
    }

    fn find_from(&self, number: u16, attempt: Option<AttemptId>, offset: u64) -> Result<VersionFound, Refusal> {
        let target = PartTarget { upload: upload(1), number, attempt, ..PartTarget::default() };
        match self.shard.ask(lookup("k", LookupTarget::Part(Box::new(target)), BodyRange::From(offset))) {
            Answer::Version(found) => Ok(*found),
            Answer::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_part_is_the_whole_body_before_and_after_completion() {
    let mut uploading = Uploading::begin();
    uploading.put_part(7, 5, inline("seven"));
    let open = uploading.find(7).unwrap();
    uploading.complete(7);
    let completed = uploading.find(7).unwrap();
    for found in [&open, &completed] {
        assert_eq!(found.version.facts, facts(5, "part"));
        assert_eq!(found.stretches[0].inline.as_deref(), Some(&b"seven"[..]));
    }
    assert!(open.part.unwrap().is_open && !open.latest);
    assert!(!completed.part.unwrap().is_open && completed.latest);
}

#[test]
fn a_part_that_was_never_sent_or_was_left_out_has_no_row_and_no_bytes() {
    let mut uploading = Uploading::begin();
    uploading.put_part(1, 3, inline("one"));
    uploading.put_part(2, 3, inline("two"));
    let never_sent = uploading.find(3).unwrap();
    uploading.complete(1);
    for found in [never_sent, uploading.find(2).unwrap()] {
        assert!(found.part.unwrap().row.is_none() && found.stretches.is_empty());
    }
}

#[test]
fn the_manifest_of_a_long_part_continues_after_completion() {
    let mut uploading = Uploading::begin();
    let staged = run(1, 1, BLOBS_PER_RUN_MAX as u64, 1 << 20);
    let length = staged.length();
    let attempt = uploading.put_part(2, length, Body::Run(staged));
    let mut stretches = uploading.find(2).unwrap().stretches;
    uploading.complete(2);
    stretches.truncate(1);
    let mut offset = 0;
    while !stretches.is_empty() {
        for stretch in stretches {
            assert_eq!(stretch.offset, offset);
            offset += stretch.length;
        }
        stretches = uploading.find_from(2, Some(attempt), offset).unwrap().stretches;
    }
    assert_eq!(offset, length);
}

#[test]
fn a_reader_cannot_continue_with_another_attempt_or_an_aborted_upload() {
    let mut uploading = Uploading::begin();
    let first = uploading.put_part(1, 5, inline("first"));
    let second = uploading.put_part(1, 5, inline("again"));
    assert!(matches!(uploading.find_from(1, Some(first), 2), Err(Refusal::PartChanged(_))));
    assert!(uploading.find_from(1, Some(second), 2).is_ok());
    let abort = AbortUpload { scope: scope("k"), upload: upload(1), ..AbortUpload::default() };
    uploading.send(CommandBody::AbortUpload(abort));
    assert_eq!(uploading.find_from(1, Some(second), 2), Err(Refusal::NoSuchUpload));
}

#[test]
fn a_completed_upload_is_found_only_among_the_newest_versions() {
    let mut uploading = Uploading::begin();
    uploading.put_part(1, 3, inline("one"));
    uploading.complete(1);
    for newer in 0..REPEATED_COMPLETE_VERSIONS_MAX {
        assert_eq!(uploading.find(1).unwrap().latest, newer == 0);
        uploading.send(publish(put("k", VersioningMode::Enabled, "newer", inline("newer"))));
    }
    assert_eq!(uploading.find(1), Err(Refusal::NoSuchUpload));
}
