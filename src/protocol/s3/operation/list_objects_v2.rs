//! `ListObjectsV2`: `GET /b?list-type=2`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{ListScope, PageStart, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::list_entries::{write_entries, write_scope};
use crate::response::{InBothDialects, ListEntry, Response};
use crate::xml::XmlWriter;

/// Lists keys in order. In this newer form of S3's listing, each response has a token that selects the next page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectsV2 {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// The listing starts after this key. It can be any string and is echoed in the response.
    pub start_after: Option<String>,
    /// `continuation-token` as sent. The response repeats it, even if it is empty and has no effect.
    pub continuation_token: Option<String>,
    /// The position that `continuation_token` stands for.
    token_position: Option<PageStart>,
    /// Maximum number of entries per page, counting both keys and common prefixes.
    pub max_keys: u32,
    /// Whether the response shows the owner of each object.
    pub fetch_owner: bool,
    /// Whether the response shows the metadata and tags of each object (MinIO's extension).
    pub with_metadata: bool,
}

impl S3Operation for ListObjectsV2 {
    const NAME: OperationName<Self> = OperationName::Api("ListObjectsV2");
    const ROUTE: S3Route = S3Route::GET.if_parameter("list-type");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = ListObjectsV2Output;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        if let Some(other) = request.query.get("list-type").filter(|text| *text != "2") {
            return Err(S3Error::invalid_argument("list-type", other, "Invalid List Type specified in Request"));
        }
        let token = request.query.get("continuation-token");
        let from_token = |token: &str| PageStart::from_token(token, bucket.as_str());
        Ok(Self {
            scope: ListScope::parse(request)?,
            start_after: request.query.get("start-after").map(str::to_owned),
            continuation_token: token.map(str::to_owned),
            token_position: token.filter(|token| !token.is_empty()).map(from_token).transpose()?,
            max_keys: request.max_keys()?,
            fetch_owner: request.is_true("fetch-owner"),
            with_metadata: request.is_true("metadata"),
            bucket,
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

impl ListObjectsV2 {
    /// Returns where the page begins. `None` means that it begins with the first key. If the request has a token,
    /// `start-after` is ignored.
    pub fn position(&self) -> Option<PageStart> {
        let start_after = || PageStart::from_marker(self.start_after.as_deref()?, &self.scope);
        self.token_position.clone().or_else(start_after)
    }

    /// Returns the token for the page after this entry.
    pub fn next_token(&self, last: &PageStart) -> String {
        last.to_token(self.bucket.as_str())
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectsV2Output {
    pub request: ListObjectsV2,
    /// The entries of this page, ordered by key. An entry's owner is included in the response if its `owner` field is
    /// set.
    pub entries: Vec<ListEntry>,
    pub is_truncated: bool,
    /// Where a truncated listing goes on, if that is not right after the last entry. The page may then be empty.
    pub resume: Option<PageStart>,
}

impl InBothDialects for ListObjectsV2Output {
    fn write(self, dialect: Dialect) -> Response {
        let request = &self.request;
        let (scope, encoding) = (&request.scope, request.scope.encoding);
        let mut xml = XmlWriter::in_dialect("ListBucketResult", dialect);
        xml.text("Name", request.bucket.as_str()).key("Prefix", &scope.prefix, encoding);
        if let Some(start_after) = &request.start_after {
            xml.key("StartAfter", start_after, encoding);
        }
        xml.optional("ContinuationToken", request.continuation_token.as_deref());
        let last = self.resume.or_else(|| self.entries.last().map(ListEntry::position));
        if let (true, Some(last)) = (self.is_truncated, last) {
            xml.text("NextContinuationToken", &request.next_token(&last));
        }
        xml.value("KeyCount", self.entries.len()).value("MaxKeys", request.max_keys);
        write_scope(&mut xml, scope);
        xml.value("IsTruncated", self.is_truncated);
        write_entries(&mut xml, &self.entries, encoding);
        Response::document(xml)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
    use http::Method;

    use super::ListObjectsV2Output;
    use crate::operation::Operation;
    use crate::operation::arguments::PageStart;
    use crate::operation::testing::{ENTRY, entries, request};
    use crate::response::list_entries::example;
    use crate::response::{IntoResponse, ListEntry};

    fn page(target: &str, entries: Vec<ListEntry>, is_truncated: bool) -> String {
        let Operation::ListObjectsV2(request) = request(&Method::GET, target, &[]) else { panic!("{target}") };
        ListObjectsV2Output { request, entries, is_truncated, resume: None }.into_response().bare()
    }

    #[test]
    fn list_objects_v2_counts_and_pages_by_token() {
        let last = PageStart::AfterKey("b+c".into()).to_token("bkt");
        let mut with_checksum = example("k");
        with_checksum.checksum = Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject));
        assert_eq!(
            page("/bkt?list-type=2&delimiter=/&start-after=x&continuation-token=", entries(), true),
            format!(
                "<ListBucketResult><Name>bkt</Name><Prefix></Prefix><StartAfter>x</StartAfter>\
                 <ContinuationToken></ContinuationToken><NextContinuationToken>{last}</NextContinuationToken>\
                 <KeyCount>2</KeyCount><MaxKeys>1000</MaxKeys><Delimiter>/</Delimiter><IsTruncated>true</IsTruncated>\
                 <Contents><Key>b+c</Key>{ENTRY}</Contents><CommonPrefixes><Prefix>a b/</Prefix></CommonPrefixes>\
                 </ListBucketResult>"
            )
        );
        let checksum = "</ETag><ChecksumAlgorithm>CRC32</ChecksumAlgorithm><ChecksumType>FULL_OBJECT</ChecksumType>";
        assert!(
            page("/bkt?list-type=2", vec![ListEntry::Object(with_checksum)], false)
                .contains(&ENTRY.replace("</ETag>", checksum))
        );
    }
}
