//! The redirects of a website.

use http::StatusCode;
use http::uri::Scheme;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};

use super::PageRequest;
use crate::address::{encode_key, without_port};
use crate::response::Response;

/// The owner's part of a location keeps `#`, `?` and `%`, because single-page applications redirect to `#!/`.
const ESCAPED_IN_LOCATIONS: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>');

/// The target of a routing rule or of `RedirectAllRequestsTo`. Absent parts are taken from the request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Redirect {
    pub(super) status: StatusCode,
    pub(super) scheme: Option<Scheme>,
    pub(super) host: Option<String>,
    pub(super) key: NewKey,
    pub(super) keeps_query: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum NewKey {
    Same,
    Prefix { old: String, new: String },
    Whole(String),
    Around { before: String, after: String },
}

impl NewKey {
    /// Returns the new key in three pieces. Only the middle one is the visitor's text.
    pub(super) fn pieces<'a>(&'a self, key: &'a str) -> [&'a str; 3] {
        match self {
            Self::Same => ["", key, ""],
            Self::Prefix { old, new } => [new, key.strip_prefix(old).unwrap_or_default(), ""],
            Self::Whole(new) => [new, "", ""],
            Self::Around { before, after } => [before, key, after],
        }
    }
}

impl Redirect {
    /// Answers a request that has arrived with `used_scheme`.
    pub fn response(&self, request: &PageRequest<'_>, used_scheme: &Scheme) -> Response {
        let scheme = self.scheme.as_ref().unwrap_or(used_scheme);
        // One port does not speak both protocols.
        let same_host = if scheme == used_scheme { request.host } else { without_port(request.host) };
        let host = self.host.as_deref().unwrap_or(same_host);
        let [before, kept, after] = self.key.pieces(request.path());
        let location = format!("{scheme}://{host}/{before}{}{after}", encode_key(kept));
        if self.keeps_query {
            request.redirect(self.status, location)
        } else {
            redirect_to(self.status, location.as_bytes())
        }
    }
}

impl PageRequest<'_> {
    /// Redirects from `/dir` to `/dir/`.
    pub fn redirect_to_folder(&self) -> Response {
        let path = encode_key(self.path());
        // A browser would read `//dir/` as another host.
        let location = path.strip_prefix('/').map_or_else(|| format!("/{path}/"), |rest| format!("/%2F{rest}/"));
        self.redirect(StatusCode::FOUND, location)
    }

    /// Keeps the request's query, unless `location` has its own.
    fn redirect(&self, status: StatusCode, mut location: String) -> Response {
        if let Some(query) = self.query.filter(|_| !location.contains('?')) {
            location.insert_str(location.find('#').unwrap_or(location.len()), &format!("?{query}"));
        }
        redirect_to(status, location.as_bytes())
    }
}

pub fn redirect_to(status: StatusCode, location: &[u8]) -> Response {
    let mut response = Response::empty(status);
    response.head.text("location", &percent_encode(location, ESCAPED_IN_LOCATIONS).to_string());
    response
}
