//! Lists the known names in requests: headers, query parameters, and the operations that are not implemented. The names
//! of served operations come from the table in [`crate::operation`].
//!
//! `tests/clients/test_service_model.py` compares these lists with the description of S3's API in the installed AWS
//! SDK. The test fails if a new SDK has a name that is missing here. To fix the test, implement the feature, or add the
//! name to `HEADERS_HARMLESS` or one of the `*_NOT_BUILT` lists.
//!
//! # Invariants
//!
//! A request for a feature that is known but not implemented gets `501 NotImplemented` before anything is authorised,
//! read or stored (invariant X1 in `docs/internals/invariants.md`). To switch a feature on, remove its operations from
//! `OPERATIONS_NOT_BUILT` and move its other names to the `*_READ` lists.
//!
//! All lists must be sorted, because lookups use binary search.

/// Operations that are not implemented.
pub(crate) const OPERATIONS_NOT_BUILT: &[&str] = &[
    "CreateBucketMetadataConfiguration",
    "CreateBucketMetadataTableConfiguration",
    "CreateSession",
    "DeleteBucketMetadataConfiguration",
    "DeleteBucketMetadataTableConfiguration",
    "DeleteObjectAnnotation",
    "GetObjectAnnotation",
    "GetObjectTorrent",
    "ListDirectoryBuckets",
    "ListObjectAnnotations",
    "PutObjectAnnotation",
    "UpdateBucketMetadataAnnotationTableConfiguration",
    "UpdateBucketMetadataInventoryTableConfiguration",
    "UpdateBucketMetadataJournalTableConfiguration",
    "WriteGetObjectResponse",
];

/// Headers that are read by at least one operation, and general headers such as `x-amz-date`.
pub(crate) const HEADERS_READ: &[&str] = &[
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-length",
    "content-md5",
    "content-type",
    "expires",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-unmodified-since",
    "range",
    "x-amz-account-id",
    "x-amz-acl",
    "x-amz-bucket-namespace",
    "x-amz-bucket-object-lock-enabled",
    "x-amz-bypass-governance-retention",
    "x-amz-checksum-algorithm",
    "x-amz-checksum-crc32",
    "x-amz-checksum-crc32c",
    "x-amz-checksum-crc64nvme",
    "x-amz-checksum-md5",
    "x-amz-checksum-mode",
    "x-amz-checksum-sha1",
    "x-amz-checksum-sha256",
    "x-amz-checksum-sha512",
    "x-amz-checksum-type",
    "x-amz-checksum-xxhash128",
    "x-amz-checksum-xxhash3",
    "x-amz-checksum-xxhash64",
    "x-amz-client-token",
    "x-amz-confirm-remove-self-bucket-access",
    "x-amz-content-sha256",
    "x-amz-copy-source",
    "x-amz-copy-source-if-match",
    "x-amz-copy-source-if-modified-since",
    "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-unmodified-since",
    "x-amz-copy-source-range",
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
    "x-amz-date",
    "x-amz-decoded-content-length",
    "x-amz-expected-bucket-owner",
    "x-amz-grant-full-control",
    "x-amz-grant-read",
    "x-amz-grant-read-acp",
    "x-amz-grant-write",
    "x-amz-grant-write-acp",
    "x-amz-if-match-initiated-time",
    "x-amz-if-match-last-modified-time",
    "x-amz-if-match-size",
    "x-amz-max-parts",
    "x-amz-metadata-directive",
    "x-amz-mp-object-size",
    "x-amz-object-attributes",
    "x-amz-object-lock-legal-hold",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-ownership",
    "x-amz-optional-object-attributes",
    "x-amz-part-number-marker",
    "x-amz-rename-source",
    "x-amz-rename-source-if-match",
    "x-amz-rename-source-if-modified-since",
    "x-amz-rename-source-if-none-match",
    "x-amz-rename-source-if-unmodified-since",
    "x-amz-request-payer",
    "x-amz-sdk-checksum-algorithm",
    "x-amz-security-token",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-bucket-key-enabled",
    "x-amz-server-side-encryption-context",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
    "x-amz-skip-destination-validation",
    "x-amz-source-expected-bucket-owner",
    "x-amz-storage-class",
    "x-amz-tagging",
    "x-amz-tagging-directive",
    "x-amz-trailer",
    "x-amz-transition-default-minimum-object-size",
    "x-amz-website-redirect-location",
    "x-amz-write-offset-bytes",
];

/// Headers that can be ignored safely: they are for proxies and transports, or ask for something that happens anyway.
pub(crate) const HEADERS_HARMLESS: &[&str] = &[
    "x-amz-api-version",
    "x-amz-bucket-object-lock-token",
    "x-amz-cf-id",
    "x-amz-id-2",
    "x-amz-invocation-id",
    "x-amz-object-annotation-directive",
    "x-amz-request-id",
    "x-amz-retry-after",
    "x-amz-target",
    "x-amz-te",
    "x-amz-user-agent",
    "x-amz-version-id",
];

/// Standard headers whose names have no effect in a query. `header/in_query.rs` lists those that have one. `location`
/// is missing, because it is a sub-resource.
pub(crate) const STANDARD_HEADERS: &[&str] = &[
    "accept",
    "accept-charset",
    "accept-encoding",
    "accept-language",
    "accept-ranges",
    "access-control-allow-credentials",
    "access-control-allow-headers",
    "access-control-allow-methods",
    "access-control-allow-origin",
    "access-control-expose-headers",
    "access-control-max-age",
    "access-control-request-headers",
    "access-control-request-method",
    "age",
    "allow",
    "authorization",
    "connection",
    "content-length",
    "content-location",
    "cookie",
    "date",
    "etag",
    "expect",
    "expires",
    "forwarded",
    "from",
    "host",
    "if-range",
    "keep-alive",
    "last-modified",
    "link",
    "max-forwards",
    "origin",
    "pragma",
    "priority",
    "proxy-authorization",
    "proxy-connection",
    "range",
    "referer",
    "retry-after",
    "server",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "user-agent",
    "vary",
    "via",
    "warning",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-requested-with",
];

/// Headers that ask for something that is not implemented.
pub(crate) const HEADERS_NOT_BUILT: &[&str] = &[
    "x-amz-create-session-mode",
    "x-amz-mfa",
    "x-amz-object-if-match",
    "x-amz-object-lock-event-hold",
    "x-amz-object-lock-event-hold-duration-days",
    "x-amz-object-lock-event-hold-duration-years",
    "x-amz-request-route",
    "x-amz-request-token",
];

/// Prefixes of headers that ask for something that is not implemented. `x-amz-fwd-` is for functions that rewrite
/// objects (`WriteGetObjectResponse`).
pub(crate) const HEADER_FAMILIES_NOT_BUILT: &[&str] = &["x-amz-fwd-"];

/// Query parameters that are arguments of an operation, such as `prefix`. `bucket`, `key` and `etag` are listed because
/// a browser sends them when it follows the redirect after a form upload.
pub(crate) const PARAMETERS_READ: &[&str] = &[
    "bucket",
    "bucket-region",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "etag",
    "events",
    "fetch-owner",
    "id",
    "key",
    "key-marker",
    "list-type",
    "marker",
    "max-buckets",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "partNumber",
    "prefix",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "select-type",
    "start-after",
    "suffix",
    "tagKeys",
    "upload-id-marker",
    "version-id-marker",
    "versionId",
    "x-id",
    "x-oss-process",
];

/// Parameters that are valid only in a GET of an object. Only tests need this list. The router treats them like unknown
/// parameters, which are allowed in such a GET but not in a write. So `DELETE /b/k?part` is refused.
#[cfg(test)]
pub(crate) const PARAMETERS_OF_OBJECT_READS: &[&str] = &["part"];

/// Parameters that select an operation, such as `acl`. A request may have only one of them.
pub(crate) const SUB_RESOURCES: &[&str] = &[
    "abac",
    "accelerate",
    "acl",
    "analytics",
    "attributes",
    "compartment",
    "cors",
    "default-storage-class",
    "delete",
    "encryption",
    "intelligent-tiering",
    "inventory",
    "legal-hold",
    "lifecycle",
    "location",
    "logging",
    "metadataConfiguration",
    "metadataTable",
    "metrics",
    "notification",
    "object-lock",
    "ownershipControls",
    "policy",
    "policyStatus",
    "publicAccessBlock",
    "renameObject",
    "replication",
    "requestPayment",
    "restore",
    "retention",
    "select",
    "tagging",
    "uploadId",
    "uploads",
    "versioning",
    "versions",
    "website",
];

/// Query parameters of operations that are not implemented.
pub(crate) const PARAMETERS_NOT_BUILT: &[&str] = &[
    "annotation",
    "annotation-prefix",
    "annotationName",
    "max-annotation-results",
    "max-directory-buckets",
    "metadataAnnotationTable",
    "metadataInventoryTable",
    "metadataJournalTable",
    "session",
    "torrent",
];

/// Returns whether a sorted list contains a name.
pub(crate) fn has(list: &[&str], name: &str) -> bool {
    list.binary_search(&name).is_ok()
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ChecksumAlgorithm;

    use super::{
        HEADERS_HARMLESS, HEADERS_NOT_BUILT, HEADERS_READ, OPERATIONS_NOT_BUILT, PARAMETERS_NOT_BUILT,
        PARAMETERS_OF_OBJECT_READS, PARAMETERS_READ, SUB_RESOURCES, has,
    };

    const ALL: [&[&str]; 8] = [
        OPERATIONS_NOT_BUILT,
        HEADERS_READ,
        HEADERS_HARMLESS,
        HEADERS_NOT_BUILT,
        PARAMETERS_READ,
        PARAMETERS_OF_OBJECT_READS,
        SUB_RESOURCES,
        PARAMETERS_NOT_BUILT,
    ];

    #[test]
    fn lists_are_sorted_and_no_name_appears_twice() {
        for list in ALL {
            assert!(list.is_sorted_by(|before, after| before < after), "{list:?}");
        }
        let mut names: Vec<&str> = ALL.concat();
        names.sort_unstable();
        let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
        assert!(twice.is_empty(), "{twice:?}");
    }

    #[test]
    fn the_header_of_each_checksum_is_listed_as_read() {
        for algorithm in ChecksumAlgorithm::ALL {
            assert!(has(HEADERS_READ, algorithm.header_name()), "{algorithm}");
        }
    }
}
