//! The names of the elements in request documents, and their other spellings.
//!
//! Names are case-insensitive. Clients that generate XML from an SDK's types also use the names of those types and
//! their fields, such as `CompletedMultipartUpload` and `Parts`.

use std::borrow::Cow;

use cairn_types::s3::ChecksumAlgorithm;

/// All elements below a root, except the checksums.
const ELEMENTS: &[&str] = &[
    "AbortIncompleteMultipartUpload",
    "AccessControlList",
    "AccessControlTranslation",
    "Account",
    "AccountId",
    "AllowedHeader",
    "AllowedMethod",
    "AllowedOrigin",
    "And",
    "ApplyServerSideEncryptionByDefault",
    "BlockPublicAcls",
    "BlockPublicPolicy",
    "BlockedEncryptionTypes",
    "Bucket",
    "BucketKeyEnabled",
    "CORSRule",
    "CloudFunction",
    "CloudFunctionConfiguration",
    "Date",
    "Days",
    "DaysAfterInitiation",
    "DefaultRetention",
    "DefaultStorageClass",
    "DeleteMarkerReplication",
    "Destination",
    "DisplayName",
    "ETag",
    "EmailAddress",
    "Encryption",
    "EncryptionConfiguration",
    "EncryptionType",
    "Event",
    "EventBridgeConfiguration",
    "EventThreshold",
    "ExcludeFolders",
    "ExcludedPrefixes",
    "ExistingObjectReplication",
    "Expiration",
    "ExpiredObjectDeleteMarker",
    "ExposeHeader",
    "Field",
    "Filter",
    "FilterRule",
    "Format",
    "Frequency",
    "Grant",
    "Grantee",
    "ID",
    "IgnorePublicAcls",
    "IncludedObjectVersions",
    "IsEnabled",
    "KMSMasterKeyID",
    "Key",
    "KeyId",
    "LastModifiedTime",
    "Location",
    "LocationConstraint",
    "LoggingEnabled",
    "LoggingType",
    "MaxAgeSeconds",
    "Metrics",
    "MfaDelete",
    "Minutes",
    "Mode",
    "Name",
    "NewerNoncurrentVersions",
    "NoncurrentDays",
    "NoncurrentVersionExpiration",
    "NoncurrentVersionTransition",
    "Not",
    "Object",
    "ObjectLockEnabled",
    "ObjectOwnership",
    "ObjectRollTime",
    "ObjectSizeGreaterThan",
    "ObjectSizeLessThan",
    "OptionalFields",
    "Or",
    "Owner",
    "Part",
    "PartNumber",
    "PartitionedPrefix",
    "Payer",
    "Permission",
    "Prefix",
    "Priority",
    "Queue",
    "QueueConfiguration",
    "Quiet",
    "RecordsBatchSize",
    "ReplicaKmsKeyID",
    "ReplicaModifications",
    "ReplicationTime",
    "RestrictPublicBuckets",
    "RetainUntilDate",
    "Role",
    "Rule",
    "S3BucketDestination",
    "S3Key",
    "SSE-KMS",
    "SSE-S3",
    "SSEAlgorithm",
    "Schedule",
    "SimplePrefix",
    "Size",
    "SourceSelectionCriteria",
    "SseKmsEncryptedObjects",
    "Status",
    "StorageClass",
    "Tag",
    "TagSet",
    "Tags",
    "TargetBucket",
    "TargetGrants",
    "TargetObjectKeyFormat",
    "TargetPrefix",
    "Time",
    "Topic",
    "TopicConfiguration",
    "Transition",
    "URI",
    "Value",
    "VersionId",
    "Years",
];

/// Other names of elements below a root, each with the usual name.
const OTHER_NAMES: [(&str, &str); 13] = [
    ("AllowedHeaders", "AllowedHeader"),
    ("AllowedMethods", "AllowedMethod"),
    ("AllowedOrigins", "AllowedOrigin"),
    ("CompletedPart", "Part"),
    ("CORSRules", "CORSRule"),
    ("ExposeHeaders", "ExposeHeader"),
    ("Grants", "AccessControlList"),
    ("NoncurrentVersionTransitions", "NoncurrentVersionTransition"),
    ("ObjectIdentifier", "Object"),
    ("Objects", "Object"),
    ("Parts", "Part"),
    ("Rules", "Rule"),
    ("Transitions", "Transition"),
];

/// Other names of roots, each with the usual name. Any other root is refused, because the document may be meant for
/// another operation.
const OTHER_ROOTS: [(&str, &str); 8] = [
    ("BucketLifecycleConfiguration", "LifecycleConfiguration"),
    ("CompletedMultipartUpload", "CompleteMultipartUpload"),
    ("MultipartUpload", "CompleteMultipartUpload"),
    ("CreateBucketConstraint", "CreateBucketConfiguration"),
    ("DeleteObjects", "Delete"),
    ("ObjectLockLegalHold", "LegalHold"),
    ("ObjectLockRetention", "Retention"),
    ("PublicAccessBlock", "PublicAccessBlockConfiguration"),
];

/// Returns the spelling that the parsers compare with. An unknown name stays as it is.
pub(super) fn usual_spelling(name: &str) -> Cow<'static, str> {
    let checksums = ChecksumAlgorithm::ALL.into_iter().map(ChecksumAlgorithm::element_name);
    let usual = ELEMENTS.iter().copied().chain(checksums).map(|known| (known, known));
    let found = usual.chain(OTHER_NAMES).find(|(spelling, _)| spelling.eq_ignore_ascii_case(name));
    found.map_or_else(|| name.to_owned().into(), |(_, usual)| usual.into())
}

/// Returns whether `name` is a spelling of `root`. It may end with `Request`, as the types of SDKs do.
pub(super) fn is_root(name: &str, root: &str) -> bool {
    let is_spelling = |name: &str| {
        let is_other_name = |(other, usual): &(&str, &str)| *usual == root && other.eq_ignore_ascii_case(name);
        name.eq_ignore_ascii_case(root) || OTHER_ROOTS.iter().any(is_other_name)
    };
    is_spelling(name) || name.strip_suffix("Request").is_some_and(is_spelling)
}
