use bytes::Bytes;
use http::HeaderMap;

/// A gateway's answer, with its whole body.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    status: u16,
    headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Answer {
    /// Makes an answer. A response with status 200 whose body is an error document counts as status 500. S3 sends such
    /// a response when a slow operation, such as a copy, fails after the status was sent.
    pub(super) fn new(status: u16, headers: HeaderMap, body: Bytes) -> Self {
        let mut answer = Self { status, headers, body };
        if status == 200 && answer.body.starts_with(b"<?xml") && answer.code().is_some() {
            answer.status = 500;
        }
        answer
    }

    pub(crate) fn status(&self) -> u16 {
        self.status
    }

    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Returns whether this is a 5xx answer, after which the request may or may not have taken effect.
    pub(crate) fn is_unknown(&self) -> bool {
        self.status >= 500
    }

    /// Returns the S3 error code, if the body is an error document.
    pub(crate) fn code(&self) -> Option<String> {
        let text = std::str::from_utf8(&self.body).ok()?;
        let root = text.split_once("?>").map_or(text, |(_, rest)| rest).trim_start();
        // Look only at the root element: a successful DeleteObjects result may contain errors for individual keys.
        root.starts_with("<Error>").then(|| self.text("Code")).flatten()
    }

    /// Returns the ETag without its quotes.
    pub(crate) fn etag(&self) -> Option<String> {
        let header = self.header("etag").map(str::to_owned);
        header.or_else(|| self.text("ETag")).map(|etag| unquoted(&etag))
    }

    /// Returns the unescaped texts of all XML elements with this name.
    pub(crate) fn texts(&self, element: &str) -> Vec<String> {
        let text = String::from_utf8_lossy(&self.body);
        let (open, close) = (format!("<{element}>"), format!("</{element}>"));
        let found = text.split(open.as_str()).skip(1);
        found.filter_map(|rest| rest.split_once(close.as_str())).map(|(inner, _)| unescaped(inner)).collect()
    }

    /// Returns the outermost XML elements with these names, in document order, each with its name.
    pub(crate) fn elements<'a>(&self, names: &[&'a str]) -> Vec<(&'a str, Self)> {
        let text = String::from_utf8_lossy(&self.body);
        let mut found = Vec::new();
        let mut rest = &text[..];
        while let Some((at, name)) = first_of(rest, names) {
            let close = format!("</{name}>");
            let (element, after) = rest[at..].split_once(close.as_str()).expect("a document is whole");
            let body = Bytes::copy_from_slice(element.as_bytes());
            found.push((name, Self { status: self.status, headers: HeaderMap::new(), body }));
            rest = after;
        }
        found
    }

    /// Returns the unescaped text of the first XML element with this name.
    pub(crate) fn text(&self, element: &str) -> Option<String> {
        self.texts(element).into_iter().next()
    }
}

/// Finds the first element that has one of these names; returns its byte offset and its name.
fn first_of<'a>(text: &str, names: &[&'a str]) -> Option<(usize, &'a str)> {
    names.iter().filter_map(|name| Some((text.find(&format!("<{name}>"))?, *name))).min()
}

fn unescaped(text: &str) -> String {
    text.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&apos;", "'").replace("&amp;", "&")
}

/// Strips the quotes from an ETag, including XML-escaped quotes.
pub(crate) fn unquoted(etag: &str) -> String {
    etag.replace("&#34;", "\"").trim_matches('"').to_owned()
}
