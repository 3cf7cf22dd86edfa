//! Parses the script lines for arrivals: versions and removals that replication brings from another bucket. `order=`
//! names the version, and `from=NAME` names the bucket that sends it.

use cairn_catalog::command::*;
use cairn_catalog::rows::*;
use cairn_types::UnixMillis;

use super::parse::Words;

fn terms(words: &Words<'_>) -> ArrivalTerms {
    let source = BucketAddress { name: words.text("from").unwrap_or("east").into(), ..BucketAddress::default() };
    let (epoch, sent) = (words.number("epoch").unwrap_or(0), UnixMillis(words.number("at").unwrap_or(1_000)));
    ArrivalTerms {
        scope: words.scope(),
        versioning: VersioningMode::Enabled,
        sender: ArrivalSender { source, epoch, sent, ..ArrivalSender::default() },
        ..ArrivalTerms::default()
    }
}

/// Parses an arriving version and its body. If the body has arrived earlier in pieces, `u=` names the upload that holds
/// the pieces, and `size=` is their total length.
fn arrive(words: &Words<'_>) -> Arrive {
    let facts = words.facts(Some(&words.body()));
    let mut state = VersionState {
        order: words.order("order").expect("order="),
        stored_length: facts.size,
        facts,
        ..VersionState::default()
    };
    state.meta.tags.extend(words.text("tag").map(|value| ("tag".to_owned(), value.to_owned())));
    state.stamps.tags = words.order("stamp").unwrap_or_default();
    let body = if words.has("u") { ArrivingBody::Upload(words.upload()) } else { ArrivingBody::Whole(words.body()) };
    Arrive { terms: terms(words), state, body, ..Arrive::default() }
}

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let (terms, order, upload) = (terms(words), words.order("order").expect("order="), words.upload());
    let scope = words.scope();
    match words.verb {
        "arrive" => CommandBody::Arrive(Box::new(arrive(words))),
        "arrive-removal" => CommandBody::ArriveRemoval(Box::new(ArriveRemoval { terms, order, ..Default::default() })),
        "arrive-note" => CommandBody::NoteRemoval(Box::new(NoteRemoval { terms, order, ..Default::default() })),
        "arrive-forget" => CommandBody::ForgetRemoval(Box::new(ForgetRemoval { scope, order, ..Default::default() })),
        "arrive-begin" => {
            let command = BeginArrivingUpload { terms, order, upload, ..BeginArrivingUpload::default() };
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
