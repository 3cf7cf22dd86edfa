//! Compares the answers of the shard with the model.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::keys::Table;
use cairn_catalog::query::*;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_types::s3::VersionSelector;
use cairn_types::{BlobId, Label, VersionOrder};

use super::world::{Conditional, KEYS, Piece, Version, World};
use crate::support::*;

impl World {
    /// Picks a blob from any run, even from a run that is garbage. Returns the run's label, the run's holder and the
    /// blob.
    fn picked_blob(&self, pick: u8) -> Option<(Label, Holder, BlobPlace)> {
        let runs = recount::table::<RunRow>(&self.shard, Table::Run);
        let (raw, run) = runs.get(usize::from(pick) % runs.len().max(1))?;
        let label = recount::label_of(raw);
        let blobs = recount::blobs_of(&self.shard, &label, run);
        // Picks one of the last four blobs. This also tests `RunPageRow`, which holds the later blobs of a long run.
        let blob = blobs[blobs.len() - 1 - usize::from(pick) % 4 % blobs.len()].clone();
        Some((label, run.holder.clone(), blob))
    }

    /// Tells the shard that fragment `index` of a random blob is present or missing.
    pub(crate) fn fragment(&mut self, pick: u8, index: u8, present: bool) {
        let Some((label, _, place)) = self.picked_blob(pick) else { return };
        let note = FragmentNote { label, blob: place.blob, index, ..FragmentNote::default() };
        let body = if present { CommandBody::ClearDegraded(note) } else { CommandBody::MarkDegraded(note) };
        assert_eq!(self.shard.internal(body), Reply::Done);
    }

    /// Sends `ReplaceBlob` for a random blob. `missing` is a bit mask of the new blob's missing fragments. If `fault`
    /// is 0, the new blob has the id of the old one. If `fault` is 1, the new blob has the wrong length.
    pub(crate) fn swap(&mut self, pick: u8, missing: u8, fault: u8) {
        let Some((label, holder, old)) = self.picked_blob(pick) else { return };
        let mut new = self.staged(1, old.length).blobs.remove(0);
        new.missing = new.geometry.indexes().filter(|index| missing & 1 << index.get() != 0).collect();
        match fault {
            0 => new.blob = old.blob,
            1 => new.length += 1,
            _ => {}
        }
        let is_held = !matches!(holder, Holder::Garbage(_));
        let command = ReplaceBlob { label: label.clone(), old: old.blob, new: new.clone(), ..ReplaceBlob::default() };
        match self.send(CommandBody::ReplaceBlob(Box::new(command))) {
            Reply::Done => {
                assert!(is_held && fault > 1);
                self.replace_piece(&Piece::Blob(old.blob), &Piece::Blob(new.blob));
                assert_eq!(self.checked(&label, old.blob), (BlobState::Garbage, FragmentSet::EMPTY));
                assert_eq!(self.checked(&label, new.blob), (BlobState::Referenced, new.missing));
            }
            Reply::Refused(Refusal::BlobNotUsed(_)) => assert!(!is_held),
            Reply::Refused(Refusal::BlobNotIntroducible(_)) => assert!(is_held && fault == 0),
            Reply::Refused(Refusal::OutOfBounds) => assert!(is_held && fault == 1),
            other => panic!("{other:?}"),
        }
    }

    fn replace_piece(&mut self, old: &Piece, new: &Piece) {
        let versions = self.keys.values_mut().flatten().flat_map(|version| &mut version.body);
        let parts = self.uploads.iter_mut().flat_map(|(_, upload)| upload.parts.values_mut());
        let pieces = versions.chain(parts.flat_map(|(_, _, body)| body));
        pieces.filter(|piece| *piece == old).for_each(|piece| *piece = new.clone());
    }

    fn checked(&self, label: &Label, blob: BlobId) -> (BlobState, FragmentSet) {
        let blobs = vec![BlobCheck { label: label.clone(), blob, ..BlobCheck::default() }];
        let answer = self.shard.ask(Query::CheckBlobs(CheckBlobs { blobs, ..CheckBlobs::default() }));
        let Answer::Checked(checked) = answer else { panic!("{answer:?}") };
        (checked.states[0], checked.missing[0])
    }

    /// Acts as the garbage collector until the garbage table is empty.
    pub(crate) fn collect(&mut self) {
        loop {
            let garbage = self.shard.ask(Query::ListGarbage(ListGarbage { max: 30, ..ListGarbage::default() }));
            let Answer::Garbage(page) = garbage else { panic!("{garbage:?}") };
            if page.entries.is_empty() {
                return;
            }
            let (runs, others): (Vec<_>, Vec<_>) =
                page.entries.into_iter().partition(|entry| matches!(entry.row, GarbageRow::Run(_)));
            let rows = runs.into_iter().map(|entry| entry.id).collect();
            let done = CommandBody::GarbageDone(GarbageDone { rows, ..GarbageDone::default() });
            assert_eq!(self.shard.internal(done), Reply::Done);
            for entry in others {
                self.shard.internal(CommandBody::UnrollGarbage(UnrollGarbage { row: entry.id }));
            }
        }
    }

    pub(crate) fn check(&self) {
        recount::everything(&self.shard);
        self.check_versions();
        self.check_listing();
        self.check_bodies();
    }

    fn check_versions(&self) {
        let mut expected = Vec::new();
        for (key, versions) in &self.keys {
            for (age, version) in versions.iter().rev().enumerate() {
                expected.push((KEYS[*key].to_owned(), listed(version), age == 0));
            }
        }
        let mut found = Vec::new();
        let mut after = ListPosition::default();
        loop {
            let list = list("", "", after, 3);
            let Answer::Versions(page) =
                self.shard.ask(Query::ListVersions(ListVersions { list, ..Default::default() }))
            else {
                panic!("refused")
            };
            for entry in page.entries {
                let version = Version {
                    order: entry.order,
                    reserved_id: entry.reserved_id,
                    null: entry.null,
                    marker: entry.kind == VersionKind::DeleteMarker,
                    etag: entry.facts.etag.text,
                    size: entry.facts.size,
                    owner: entry.owner.digits,
                    ..Version::default()
                };
                found.push((entry.key.as_str().to_owned(), version, entry.latest));
            }
            after = page.covered_to;
            if page.ended {
                break;
            }
        }
        assert_eq!(found, expected);
    }

    fn check_listing(&self) {
        for (prefix, delimiter) in [("", ""), ("", "/"), ("a/", "/"), ("a", ""), ("b", "a")] {
            let mut expected: BTreeMap<Bytes, Option<VersionOrder>> = BTreeMap::new();
            for (place, text) in KEYS.iter().enumerate() {
                let Some(latest) = self.latest(place).filter(|_| text.starts_with(prefix)) else { continue };
                let rest = &text[prefix.len()..];
                let cut = (!delimiter.is_empty()).then(|| rest.find(delimiter)).flatten();
                match cut {
                    Some(at) => expected.insert(text[..prefix.len() + at + 1].into(), None),
                    None => expected.insert((*text).into(), Some(latest.order)),
                };
            }
            for max in [1, 2, 1_000] {
                let mut found: Vec<(Bytes, Option<VersionOrder>)> = Vec::new();
                let mut after = ListPosition::default();
                loop {
                    let list = list(prefix, delimiter, after, max);
                    let Answer::Objects(page) =
                        self.shard.ask(Query::ListObjects(ListObjects { list, ..Default::default() }))
                    else {
                        panic!("refused")
                    };
                    assert!(page.entries.len() + page.prefixes.len() <= max as usize);
                    let mut both: Vec<_> = page.prefixes.into_iter().map(|prefix| (prefix, None)).collect();
                    both.extend(
                        page.entries
                            .iter()
                            .map(|entry| (Bytes::copy_from_slice(entry.key.as_bytes()), Some(entry.order))),
                    );
                    both.sort();
                    found.extend(both);
                    after = page.covered_to;
                    if page.ended {
                        break;
                    }
                }
                assert_eq!(found, expected.clone().into_iter().collect::<Vec<_>>(), "{prefix:?} {delimiter:?} {max}");
            }
        }
    }

    pub(crate) fn check_bodies(&self) {
        for (place, versions) in &self.keys {
            for version in versions {
                let found = self.found(*place, version.order, 0);
                assert_eq!(found.version.facts.size, version.size);
                assert_eq!((&found.version.meta.tags, &found.version.meta.lock), (&version.tags, &version.lock));
                assert_eq!(found.version.appends, version.appends);
                assert_eq!(self.read(*place, version.order), version.body);
            }
        }
    }

    /// Looks up a body from start to end, and returns the blobs and inline bytes that it consists of.
    fn read(&self, place: usize, order: VersionOrder) -> Vec<Piece> {
        let mut made_of = Vec::new();
        let mut at = 0;
        loop {
            let found = self.found(place, order, at);
            for stretch in &found.stretches {
                assert_eq!(stretch.offset, at, "stretches are consecutive");
                let held: u64 = match &stretch.inline {
                    Some(bytes) => bytes.len() as u64,
                    None => stretch.blobs.iter().map(|blob| blob.length).sum(),
                };
                assert_eq!(stretch.length, held);
                made_of.extend(stretch.inline.clone().map(Piece::Bytes));
                made_of.extend(stretch.blobs.iter().map(|blob| Piece::Blob(blob.blob)));
                at += held;
            }
            if at == found.stored_length {
                return made_of;
            }
        }
    }

    fn found(&self, place: usize, order: VersionOrder, from: u64) -> VersionFound {
        let answer = self.shard.ask(lookup(KEYS[place], LookupTarget::Exact(order), BodyRange::From(from)));
        let Answer::Version(found) = answer else { panic!("{answer:?}") };
        *found
    }

    /// Deletes and collects everything, and checks that nothing is left.
    pub(crate) fn empty(&mut self) {
        for place in 0..self.uploads.len() {
            if !self.uploads[place].1.done {
                self.abort(place as u8);
            }
        }
        self.mode = if self.mode == VersioningMode::Off { self.mode } else { VersioningMode::Enabled };
        // Advance the clock until all retentions have expired. Legal holds are lifted below.
        self.shard.now += 1_000_000;
        for place in 0..KEYS.len() {
            while let Some(version) = self.pick(place, Some(0)) {
                if version.lock.as_ref().is_some_and(|lock| lock.legal_hold) {
                    self.lift(place, version.id(), version.null);
                }
                self.delete(place, Some(0), (Conditional::None, false));
            }
        }
        self.collect();
        self.check();
        let left: Vec<_> = Table::OF_OBJECTS
            .into_iter()
            .chain([Table::Garbage, Table::Degraded, Table::GroupCounts])
            .filter(|table| self.shard.state.rows().any(|(key, _)| key[0] == table.byte()))
            .collect();
        assert_eq!(left, []);
        assert_eq!(self.shard.usage().usage, Usage::default());
    }

    /// Lifts the legal hold of a key's oldest version. `place` is an index into `KEYS`.
    fn lift(&mut self, place: usize, order: VersionOrder, null: bool) {
        let target = match null {
            true => VersionSelector::Null,
            false => VersionSelector::Ordered(order),
        };
        let command = UpdateVersion {
            scope: scope(KEYS[place]),
            target,
            object_lock: true,
            changes: vec![VersionChange::LegalHold(false)],
            ..UpdateVersion::default()
        };
        assert!(matches!(self.send(CommandBody::UpdateVersion(Box::new(command))), Reply::Published(_)));
        self.keys.get_mut(&place).expect("the key")[0].lock = None;
    }
}

/// Returns the version with only those properties that a listing shows.
fn listed(version: &Version) -> Version {
    let (etag, owner) = (version.etag.clone(), version.owner.clone());
    let Version { order, reserved_id, null, marker, size, .. } = *version;
    Version { order, reserved_id, null, marker, etag, size, owner, ..Version::default() }
}
