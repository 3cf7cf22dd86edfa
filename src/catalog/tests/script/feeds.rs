//! Script lines about feeds, readers, replicators and region documents. `to=NAME` names a reader by its destination.

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::limits::LANES;
use cairn_catalog::query::*;
use cairn_catalog::rows::*;
use cairn_types::{ConfigVersion, RegionNumber, UnixMillis};

use super::parse::Words;

fn destination(words: &Words<'_>) -> BucketAddress {
    BucketAddress { name: words.text("to").unwrap_or("west").into(), ..BucketAddress::default() }
}

/// Parses a feed position. For example, `after=3` means the sequence number 3. The argument `time=` gives the
/// position's time; the default is 1000.
fn position(words: &Words<'_>, name: &str) -> Option<FeedPosition> {
    let time = UnixMillis(words.number("time").unwrap_or(1_000));
    words.number(name).map(|sequence| FeedPosition { sequence, time })
}

pub(crate) fn command(words: &Words<'_>) -> Option<CommandBody> {
    let (bucket, reader) = (words.bucket(), ReaderId::of(&destination(words)));
    let config_version = ConfigVersion(words.number("cv").unwrap_or(1));
    Some(match words.verb {
        "add-reader" => CommandBody::AddReader(Box::new(AddReader {
            bucket,
            destination: destination(words),
            added_under: config_version,
            gap: words.has("backfill").then_some(GapCause::Backfill),
            wants_arrivals: words.has("arrivals"),
            ..AddReader::default()
        })),
        "remove-reader" => CommandBody::RemoveReader(RemoveReader { bucket, reader, unused_in: config_version }),
        "resync" => CommandBody::OpenGap(OpenGap { bucket, reader, cause: GapCause::Resync, ..OpenGap::default() }),
        "compared" => CommandBody::NoteComparison(NoteComparison {
            bucket,
            reader,
            gap: words.number("gap").unwrap_or(0),
            note: match words.has("reached") {
                true => ComparisonNote::Reached(words.bytes("reached")),
                false => ComparisonNote::Mended(Mended { config_version, equal: true, ..Mended::default() }),
            },
            ..NoteComparison::default()
        }),
        "advance" => CommandBody::AdvanceReader(Box::new(advance(words))),
        "cut" => CommandBody::CutFeed(CutFeed { bucket, through: words.number("through").expect("through=") }),
        "region" => CommandBody::SetRegionNumber(RegionNumber(words.number("number").expect("number=") as u16)),
        "replicator" => CommandBody::ReportReplicator(ReportReplicator {
            id: words.number("id").expect("id="),
            leaving: words.has("leaving"),
        }),
        "region-document" => CommandBody::PutRegionDocument(PutRegionDocument {
            name: words.text("name").unwrap_or("").into(),
            check: match words.number("is") {
                Some(0) => VersionCheck::Absent,
                Some(version) => VersionCheck::Is(version),
                None => VersionCheck::Any,
            },
            document: words.text("text").map(|_| words.bytes("text")),
            ..PutRegionDocument::default()
        }),
        _ => return None,
    })
}

/// Parses `advance`. `through=SEQUENCE` moves the cursors of all lanes. `failed=SEQUENCE` sets a change aside, and
/// `cleared=SEQUENCE` removes a change that was set aside. `k=` and `order=` name the version of that change.
fn advance(words: &Words<'_>) -> AdvanceReader {
    let (key, order) = (words.scope().key, words.order("order").unwrap_or_default());
    let failed = words.number("failed").map(|sequence| {
        let reason = SetAsideReason::Failed("DstBucketNotFound".into());
        SetAsideChange { key: key.clone(), order, row: SetAsideRow { sequence, reason, ..SetAsideRow::default() } }
    });
    let moves = |to| (0..LANES).map(|lane| CursorMove { lane, to }).collect();
    AdvanceReader {
        bucket: words.bucket(),
        reader: ReaderId::of(&destination(words)),
        cursors: position(words, "through").map(moves).unwrap_or_default(),
        set_aside: Vec::from_iter(failed),
        cleared: Vec::from_iter(words.number("cleared").map(|sequence| ClearedChange { key, order, sequence })),
        ..AdvanceReader::default()
    }
}

pub(crate) fn query(words: &Words<'_>) -> Query {
    let (bucket, reader) = (words.bucket(), ReaderId::of(&destination(words)));
    match words.verb {
        "?feed" => {
            let after = position(words, "after").unwrap_or_default();
            Query::FollowFeed(FollowFeed { bucket, after, max: 10, lanes: (0..LANES).collect() })
        }
        "?readers" => Query::ListReaders(ListReaders::default()),
        "?news" => Query::ListNews(ListNews::default()),
        "?set-aside" => Query::ListSetAside(ListSetAside { bucket, reader, after: Bytes::new(), max: 10 }),
        "?documents" => Query::ListRegionDocuments(ListRegionDocuments {
            prefix: words.text("prefix").unwrap_or("").into(),
            after: String::new(),
        }),
        other => panic!("no query {other}"),
    }
}
