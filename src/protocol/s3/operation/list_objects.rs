//! `ListObjects`: `GET /b`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{ListScope, PageStart, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::list_entries::{write_entries, write_scope};
use crate::response::{InBothDialects, ListEntry, Response};
use crate::xml::XmlWriter;

/// Lists keys in order. In this older form of S3's listing, the client gets the next page by sending the last key that
/// it has received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjects {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub marker: String,
    /// Maximum number of entries per page, counting both keys and common prefixes. With 0 the response is empty and not
    /// truncated.
    pub max_keys: u32,
}

impl S3Operation for ListObjects {
    const NAME: OperationName<Self> = OperationName::Api("ListObjects");
    const ROUTE: S3Route = S3Route::GET;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = ListObjectsOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            marker: request.query.get("marker").unwrap_or("").to_owned(),
            max_keys: request.max_keys()?,
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

impl ListObjects {
    /// Returns where the page begins. `None` means that it begins with the first key.
    pub fn position(&self) -> Option<PageStart> {
        PageStart::from_marker(&self.marker, &self.scope)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectsOutput {
    pub request: ListObjects,
    /// Ordered by key.
    pub entries: Vec<ListEntry>,
    pub is_truncated: bool,
}

impl InBothDialects for ListObjectsOutput {
    /// Builds the response. As in S3, it has a `NextMarker` only if the request has a delimiter. Otherwise the client
    /// takes the last key as its next marker.
    fn write(self, dialect: Dialect) -> Response {
        let request = &self.request;
        let (scope, encoding) = (&request.scope, request.scope.encoding);
        let mut xml = XmlWriter::in_dialect("ListBucketResult", dialect);
        xml.text("Name", request.bucket.as_str()).key("Prefix", &scope.prefix, encoding);
        xml.key("Marker", &request.marker, encoding);
        let names_next = self.is_truncated && (scope.delimiter.is_some() || dialect == Dialect::Oss);
        if let Some(last) = self.entries.last().filter(|_| names_next) {
            xml.key("NextMarker", last.position().as_str(), encoding);
        }
        xml.value("MaxKeys", request.max_keys);
        write_scope(&mut xml, scope);
        xml.value("IsTruncated", self.is_truncated);
        write_entries(&mut xml, &self.entries, encoding);
        Response::document(xml)
    }
}

#[cfg(test)]
mod tests {
    use http::Method;
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::ListObjectsOutput;
    use crate::operation::Operation;
    use crate::operation::testing::{ENTRY, OWNER, entries, request};
    use crate::response::list_entries::example;
    use crate::response::{IntoResponse, ListEntry, Owner};
    use crate::xml::Document;

    fn page(target: &str, entries: Vec<ListEntry>, is_truncated: bool) -> String {
        let Operation::ListObjects(request) = request(&Method::GET, target, &[]) else { panic!("{target}") };
        ListObjectsOutput { request, entries, is_truncated }.into_response().bare()
    }

    #[test]
    fn list_objects_echoes_its_marker_and_pages_by_key() {
        assert_eq!(
            page("/bkt", vec![], false),
            "<ListBucketResult><Name>bkt</Name><Prefix></Prefix><Marker></Marker><MaxKeys>1000</MaxKeys>\
             <IsTruncated>false</IsTruncated></ListBucketResult>"
        );
        let mut owned = example("k");
        owned.owner = Some(Owner::example());
        let contents = ENTRY.replace("<StorageClass>", &format!("{OWNER}<StorageClass>"));
        assert_eq!(
            page("/bkt?marker=a&max-keys=1", vec![ListEntry::Object(owned)], true),
            format!(
                "<ListBucketResult><Name>bkt</Name><Prefix></Prefix><Marker>a</Marker><MaxKeys>1</MaxKeys>\
                 <IsTruncated>true</IsTruncated><Contents><Key>k</Key>{contents}</Contents></ListBucketResult>"
            )
        );
        assert_eq!(
            page("/bkt?delimiter=/&encoding-type=url&prefix=%20", entries(), true),
            format!(
                "<ListBucketResult><Name>bkt</Name><Prefix>%20</Prefix><Marker></Marker><NextMarker>b%2Bc</NextMarker>\
                 <MaxKeys>1000</MaxKeys><Delimiter>/</Delimiter><EncodingType>url</EncodingType>\
                 <IsTruncated>true</IsTruncated>\
                 <Contents><Key>b%2Bc</Key>{ENTRY}</Contents><CommonPrefixes><Prefix>a%20b/</Prefix></CommonPrefixes>\
                 </ListBucketResult>"
            )
        );
    }

    proptest! {
        /// The page is well-formed XML for keys with any characters. With `encoding-type=url`, the keys can
        /// also be recovered exactly.
        #[test]
        fn pages_read_back_whatever_the_keys(
            keys in proptest::collection::vec("[\\x01-\\x7f\\PC]{1,20}", 0..6),
            url in any::<bool>(),
        ) {
            let target = if url { "/bkt?encoding-type=url" } else { "/bkt" };
            let entries = keys.iter().map(|key| ListEntry::Object(example(key))).collect();
            let Operation::ListObjects(request) = request(&Method::GET, target, &[]) else { panic!("{target}") };
            let response = ListObjectsOutput { request, entries, is_truncated: false }.into_response();
            let mut document = Document::open(response.document_text().as_bytes(), "ListBucketResult").expect("root");
            let mut back = Vec::new();
            while let Some(name) = document.next_child().expect("child") {
                if name == "Contents" {
                    prop_assert_eq!(document.next_child().expect("key"), Some("Key".to_owned()));
                    back.push(document.text().expect("text"));
                    while document.next_child().expect("rest").is_some() {
                        document.skip().expect("rest");
                    }
                } else {
                    document.skip().expect("other");
                }
            }
            document.finish().expect("end");
            prop_assert_eq!(back.len(), keys.len());
            if url {
                let decoded = |text: &String| crate::address::percent_decode(text).expect("decodes").into_owned();
                let back: Vec<Vec<u8>> = back.iter().map(decoded).collect();
                prop_assert_eq!(back, keys.into_iter().map(String::into_bytes).collect::<Vec<_>>());
            }
        }
    }
}
