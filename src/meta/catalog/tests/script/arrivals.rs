//! Parses the script lines for arrivals: versions and removals that replication brings from another bucket. `order=`
//! names the version, and `from=NAME` names the bucket that sends it.

use cairn_catalog::command::*;
use cairn_catalog::rows::*;
use cairn_types::s3::{Retention, RetentionMode};
use cairn_types::{ClusterId, UnixMillis};

use super::parse::Words;

fn cluster(number: u64) -> ClusterId {
    ClusterId(u128::from(number).to_be_bytes())
}

/// Parses `adopted=`, the numbers of the clusters whose replicas this bucket has adopted.
pub(crate) fn adopted(words: &Words<'_>) -> Vec<ClusterId> {
    words.numbers("adopted").into_iter().map(cluster).collect()
}

/// Parses the terms. `cluster=NUMBER` names the sender's cluster. `two-way` gives the sender access to this bucket's
/// own versions, and `lockable` says that this bucket has object lock.
fn terms(words: &Words<'_>) -> ArrivalTerms {
    let (cluster, name) = (cluster(words.number("cluster").unwrap_or(0)), words.text("from").unwrap_or("east").into());
    let source = BucketAddress { cluster, name, ..BucketAddress::default() };
    let (epoch, sent) = (words.number("epoch").unwrap_or(0), UnixMillis(words.number("at").unwrap_or(1_000)));
    ArrivalTerms {
        scope: words.scope(),
        versioning: VersioningMode::Enabled,
        object_lock: words.has("lockable"),
        access: if words.has("two-way") { SenderAccess::OwnVersions } else { SenderAccess::default() },
        sender: ArrivalSender { source, epoch, sent, adopted: adopted(words), ..ArrivalSender::default() },
        ..ArrivalTerms::default()
    }
}

/// Parses an arriving version and its body. If the body has arrived earlier in pieces, `u=` names the upload that holds
/// the pieces, and `size=` is their total length. With `replaces`, the body replaces that of the existing version.
pub(crate) fn arrive(words: &Words<'_>) -> Arrive {
    let facts = words.facts(Some(&words.body()));
    let mut state = VersionState {
        order: words.order("order").expect("order="),
        foreign_id: words.foreign_id("foreign"),
        reserved_id: words.order("foreign"),
        kind: if words.has("marker") { VersionKind::DeleteMarker } else { VersionKind::Object },
        stored_length: facts.size,
        facts,
        meta: words.meta(),
        ..VersionState::default()
    };
    state.meta.tags.extend(words.text("tag").map(|value| ("tag".to_owned(), value.to_owned())));
    state.stamps.tags = words.order("stamp").unwrap_or_default();
    state.stamps.retention = words.order("retention-stamp").unwrap_or_default();
    let body = if words.has("u") { ArrivingBody::Upload(words.upload()) } else { ArrivingBody::Whole(words.body()) };
    let body = if state.is_marker() { ArrivingBody::Absent } else { body };
    let (replacements, replaces_body) = (defaults(words, &state), words.has("replaces"));
    Arrive { terms: terms(words), state, replacements, body, replaces_body, ..Arrive::default() }
}

/// Parses the bucket's defaults. `default=` is the end of a compliance retention, and `sealed=` is the encryption that
/// this cluster has given to the body.
fn defaults(words: &Words<'_>, state: &VersionState) -> Replacements {
    let until = words.number("default").map(UnixMillis);
    let encryption = words.encryption("sealed");
    Replacements {
        retention: until.map(|until| Retention { mode: RetentionMode::Compliance, until }),
        sealed_facts: encryption.as_ref().map(|_| BodyFacts { sealed_checksums: "sums".into(), ..state.facts.clone() }),
        encryption,
        ..Replacements::default()
    }
}

/// Parses the sender's removal row. `removed=` is the time of the removal, and the lock is that of the removed version.
fn removal(words: &Words<'_>) -> RemovalRow {
    let removed = UnixMillis(words.number("removed").unwrap_or(0));
    RemovalRow { removed, lock: words.meta().lock, ..RemovalRow::default() }
}

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let (terms, order, upload) = (terms(words), words.order("order").expect("order="), words.upload());
    let scope = words.scope();
    match words.verb {
        "arrive" => CommandBody::Arrive(Box::new(arrive(words))),
        "arrive-removal" => {
            let command = ArriveRemoval { terms, order, removal: removal(words), ..ArriveRemoval::default() };
            CommandBody::ArriveRemoval(Box::new(command))
        }
        "arrive-note" => CommandBody::NoteRemoval(Box::new(NoteRemoval {
            terms,
            order,
            expired: words.has("expired"),
            ..Default::default()
        })),
        "arrive-forget" => CommandBody::ForgetRemoval(Box::new(ForgetRemoval { scope, order, ..Default::default() })),
        "arrive-begin" => {
            let encryption =
                words.encryption("sealed").map(|row| Box::new(UploadEncryption { row, ..Default::default() }));
            let command = BeginArrivingUpload { terms, order, upload, encryption, ..BeginArrivingUpload::default() };
            CommandBody::BeginArrivingUpload(Box::new(command))
        }
        "arrive-piece" => {
            let body = words.body();
            let part = PartState::piece(words.number("n").expect("n=") as u16, words.facts(Some(&body)).size);
            CommandBody::ArrivePart(Box::new(ArrivePart { terms, order, upload, part, body, ..ArrivePart::default() }))
        }
        "arrive-abort" => {
            let command = AbortArrivingUpload { scope, order, upload, ..AbortArrivingUpload::default() };
            CommandBody::AbortArrivingUpload(Box::new(command))
        }
        other => panic!("unknown verb {other}"),
    }
}
