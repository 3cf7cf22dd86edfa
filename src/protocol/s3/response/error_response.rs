//! Turns errors into responses.

use http::{Method, StatusCode};

use super::{Response, ResponseBody};
use crate::address::{Addressing, Resource};
use crate::auth::claimed_access_key;
use crate::error::{RequestIds, S3Error, S3ErrorCode};
use crate::head::RequestHead;

impl S3Error {
    /// Adds XML elements for the affected bucket, key, version or upload, as AWS does.
    /// Elements that the error already has are kept: for example, a failed copy may already name its source key.
    #[must_use]
    pub fn about(self, head: &RequestHead<'_>, addressing: &Addressing) -> Self {
        let resource = || addressing.resolve(head).ok().map(|address| address.resource);
        let named = match self.code {
            S3ErrorCode::NoSuchBucket => vec![("BucketName", resource().as_ref().and_then(bucket_of))],
            S3ErrorCode::NoSuchKey => vec![("Key", resource().as_ref().and_then(key_of))],
            S3ErrorCode::NoSuchVersion => {
                vec![("Key", resource().as_ref().and_then(key_of)), ("VersionId", version_of(head))]
            }
            S3ErrorCode::NoSuchUpload | S3ErrorCode::InvalidPart | S3ErrorCode::InvalidPartOrder => {
                vec![("UploadId", head.parameter("uploadId"))]
            }
            S3ErrorCode::MethodNotAllowed => {
                let kind = resource().map_or("SERVICE", |resource| kind_of(&resource));
                vec![("Method", Some(head.method.to_string())), ("ResourceType", Some(kind.to_owned()))]
            }
            S3ErrorCode::InvalidAccessKeyId => vec![("AWSAccessKeyId", claimed_access_key(head))],
            _ => Vec::new(),
        };
        let error = self.resource(head.path);
        named.into_iter().fold(error, |error, (name, text)| match text {
            Some(text) if error.elements().iter().all(|(known, _)| *known != name) => error.element(name, text),
            _ => error,
        })
    }

    /// Builds the response to a failed request. For `HEAD` and for status 304 it has no body.
    pub fn to_response(&self, method: &Method, ids: RequestIds<'_>) -> Response {
        let status = self.code.status();
        let mut response = if *method == Method::HEAD || status == StatusCode::NOT_MODIFIED {
            Response { head: super::ResponseHead::new(status), body: ResponseBody::Empty }
        } else {
            Response::xml(status, self.to_xml(ids))
        };
        for (name, value) in self.headers() {
            response.head.headers.insert(name.clone(), value.clone());
        }
        response.head.identify(ids);
        response
    }
}

fn bucket_of(resource: &Resource) -> Option<String> {
    match resource {
        Resource::Service => None,
        Resource::Bucket(bucket) | Resource::Object { bucket, .. } => Some(bucket.to_string()),
    }
}

fn key_of(resource: &Resource) -> Option<String> {
    match resource {
        Resource::Service | Resource::Bucket(_) => None,
        Resource::Object { key, .. } => Some(key.to_string()),
    }
}

fn kind_of(resource: &Resource) -> &'static str {
    match resource {
        Resource::Service => "SERVICE",
        Resource::Bucket(_) => "BUCKET",
        Resource::Object { .. } => "OBJECT",
    }
}

/// Returns the unparsed version id from the query or from `x-amz-copy-source`.
fn version_of(head: &RequestHead<'_>) -> Option<String> {
    let of_source = || Some(head.header("x-amz-copy-source")?.split_once("?versionId=")?.1.to_owned());
    head.parameter("versionId").or_else(of_source)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, Method, Uri};

    use crate::address::Addressing;
    use crate::error::{RequestIds, S3Error, S3ErrorCode};
    use crate::head::RequestHead;
    use crate::response::ResponseBody;

    const IDS: RequestIds<'static> = RequestIds { request_id: "REQ", host_id: "HOST" };

    #[test]
    fn an_error_names_the_bucket_key_or_upload_of_the_request() {
        let uri: Uri = "/bkt/a%20b?versionId=v1&uploadId=u1".parse().expect("a target");
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("h"));
        headers.insert("authorization", HeaderValue::from_static("AWS AKID:signature"));
        let (head, addressing) = (RequestHead::new(&Method::PUT, &uri, &headers), Addressing::default());
        for (code, elements) in [
            (S3ErrorCode::NoSuchBucket, vec![("BucketName", "bkt")]),
            (S3ErrorCode::NoSuchKey, vec![("Key", "a b")]),
            (S3ErrorCode::NoSuchVersion, vec![("Key", "a b"), ("VersionId", "v1")]),
            (S3ErrorCode::NoSuchUpload, vec![("UploadId", "u1")]),
            (S3ErrorCode::InvalidPart, vec![("UploadId", "u1")]),
            (S3ErrorCode::InvalidPartOrder, vec![("UploadId", "u1")]),
            (S3ErrorCode::MethodNotAllowed, vec![("Method", "PUT"), ("ResourceType", "OBJECT")]),
            (S3ErrorCode::InvalidAccessKeyId, vec![("AWSAccessKeyId", "AKID")]),
            (S3ErrorCode::AccessDenied, vec![]),
        ] {
            let error = S3Error::new(code).about(&head, &addressing);
            let elements: Vec<_> = elements.into_iter().map(|(name, text)| (name, text.to_owned())).collect();
            assert_eq!(error.elements(), elements, "{code:?}");
            assert_eq!(error.resource_path(), Some("/bkt/a%20b"));
        }
    }

    #[test]
    fn elements_that_an_error_already_has_are_kept() {
        let uri: Uri = "/bkt/copy".parse().expect("a target");
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("h"));
        headers.insert("x-amz-copy-source", HeaderValue::from_static("src/k?versionId=v1"));
        let head = RequestHead::new(&Method::PUT, &uri, &headers);
        let error = S3Error::new(S3ErrorCode::NoSuchVersion).element("Key", "k").about(&head, &Addressing::default());
        assert_eq!(error.elements(), [("Key", "k".to_owned()), ("VersionId", "v1".to_owned())]);
    }

    #[test]
    fn body_and_headers_have_the_same_request_ids() {
        let response = S3Error::new(S3ErrorCode::NoSuchKey).to_response(&Method::GET, IDS);
        assert_eq!(response.head.status.as_u16(), 404);
        assert_eq!(response.head.headers["content-type"], "application/xml");
        assert_eq!(response.head.headers["x-amz-request-id"], "REQ");
        assert_eq!(response.head.headers["x-amz-id-2"], "HOST");
        assert!(response.document_text().contains("<RequestId>REQ</RequestId><HostId>HOST</HostId>"));
    }

    #[test]
    fn head_and_304_responses_have_headers_but_no_body() {
        let method_error = S3Error::method_not_allowed("HEAD", "OBJECT", "GET");
        let head = method_error.to_response(&Method::HEAD, IDS);
        assert_eq!((&head.body, &head.head.headers["allow"]), (&ResponseBody::Empty, &"GET".parse().expect("value")));
        let unchanged = S3Error::new(S3ErrorCode::NotModified).to_response(&Method::GET, IDS);
        assert_eq!((unchanged.head.status.as_u16(), unchanged.body), (304, ResponseBody::Empty));
    }
}
