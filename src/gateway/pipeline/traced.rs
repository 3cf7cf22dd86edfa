//! Makes the line that `cairn admin trace` shows for a request. Runs only while somebody traces.

use cairn_activity::{TraceLine, shown};
use cairn_model::identity::{Identities, Identity, Source};
use cairn_policy::Principal;
use cairn_s3::RequestHead;
use cairn_s3::auth::claimed_access_key;
use http::HeaderMap;
use http::request::Parts;

use super::report::KnownCaller;

/// The harmless parts of a request's head. They are copied at its arrival, because the line outlives the head.
pub(super) struct Traced {
    pub(super) line: TraceLine,
    pub(super) claimed_key: Option<String>,
}

impl Traced {
    pub(super) fn of(parts: &Parts) -> Box<Self> {
        let line = TraceLine {
            method: shown::path(parts.method.as_str()),
            path: shown::path(parts.uri.path()),
            query: shown::query(parts.uri.query().unwrap_or_default()),
            protocol: format!("{:?}", parts.version),
            request_headers: shown::headers(&parts.headers),
            ..TraceLine::default()
        };
        Box::new(Self { line, claimed_key: claimed_access_key(&RequestHead::of(parts)) })
    }

    pub(super) fn note_answer(&mut self, headers: &HeaderMap) {
        self.line.response_headers = shown::headers(headers);
    }

    pub(super) fn note_caller(&mut self, known: Option<&KnownCaller>, identities: &Identities) {
        let line = &mut self.line;
        let namespace = known.and_then(|known| known.namespace.as_ref());
        line.namespace = namespace.map(|name| name.as_str().to_owned()).filter(|name| !name.is_empty());
        let Some(identity) = known.and_then(|known| known.caller.identity()) else {
            let show =
                |key: &str| if identities.has_found(key) { shown::path(key) } else { shown::unknown_access_key(key) };
            line.access_key = self.claimed_key.as_deref().map(show);
            return;
        };
        line.account = Some(identity.account_name().to_owned());
        line.access_key = identity.access_key().map(str::to_owned);
        line.source_key = source_key(identity).map(str::to_owned);
        line.user = match identity.principal() {
            Principal::Session(session) if identity.principal().user_name().is_none() => {
                session.arn().splitn(6, ':').last().map(str::to_owned)
            }
            other => other.user_name().map(str::to_owned),
        };
    }
}

/// Returns the stored access key behind temporary credentials, if their token names one.
fn source_key(identity: &Identity) -> Option<&str> {
    let token = identity.token()?;
    match token.assumed_by.as_ref().map_or(&token.source, |first| &first.source) {
        Source::Key(key) => Some(&key.id),
        Source::Role(_) | Source::Directory(_) | Source::OpenId(_) => None,
    }
}
