//! Builds operations for the tests of their responses.

use http::header::HeaderValue;
use http::{HeaderMap, Method};

use super::{Operation, S3Request};
use crate::address::Addressing;
use crate::dialect::Dialect;
use crate::head::RequestHead;
use crate::response::ListEntry;
use crate::response::list_entries::example;

/// The XML of the listing entry [`example`], without its first element, `<Key>`.
pub(super) const ENTRY: &str = "<LastModified>1970-01-01T00:00:00.000Z</LastModified><ETag>&quot;e&quot;</ETag>\
                                <Size>7</Size><StorageClass>STANDARD</StorageClass>";
/// The XML of `Owner::example`.
pub(super) const OWNER: &str = "<Owner><ID>abc</ID></Owner>";

/// Parses a request that must be valid.
pub(super) fn request(method: &Method, target: &str, headers: &[(&'static str, &'static str)]) -> Operation {
    let mut map = HeaderMap::new();
    map.insert("host", HeaderValue::from_static("h"));
    for (name, value) in headers {
        map.insert(*name, HeaderValue::from_static(value));
    }
    let (path, query) = target.split_once('?').map_or((target, None), |(path, query)| (path, Some(query)));
    let head =
        RequestHead { method, authority: None, known_host: None, dialect: Dialect::S3, path, query, headers: &map };
    S3Request::parse(&head, &Addressing::default()).expect(target).operation
}

/// Returns a page with one common prefix and one object. Both names contain characters that must be escaped in a URL.
pub(super) fn entries() -> Vec<ListEntry> {
    vec![ListEntry::CommonPrefix("a b/".into()), ListEntry::Object(example("b+c"))]
}
