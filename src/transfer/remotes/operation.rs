//! The operations that Cairn asks of another store. Each names the answers that mean success, "absent" and "the server
//! lacks this". Every other answer is unknown. A [`crate::Call`] can only be made from an operation, and no field of a
//! [`Statement`] has a default.

use http::Method;

use crate::statement::{Absence, Reply, Statement, Success, Target};

/// An operation that changes nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reading {
    ListBuckets,
    HeadBucket,
    /// Both versions of ListObjects.
    ListObjects,
    ListVersions,
    ListUploads,
    ListParts,
    Setting(RemoteSetting),
    HeadObject,
    GetObject,
    GetTags,
    /// The ACL of an object, or of the bucket.
    GetAcl,
    GetRetention,
    GetLegalHold,
    OssStat,
    MinioUsage,
    MinioQuota,
    MinioInfo,
    MinioIdentities,
}

/// An operation that needs a permit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Writing {
    CreateBucket,
    PutVersioning,
    PutObject,
    DeleteObject,
    PutTags,
    DeleteTags,
    PutRetention,
    PutLegalHold,
    CreateUpload,
    UploadPart,
    CompleteUpload,
    AbortUpload,
}

/// A setting of a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RemoteSetting {
    Versioning,
    ObjectLock,
    Encryption,
    PublicAccessBlock,
    Policy,
    Cors,
    Tagging,
    Website,
    Lifecycle,
    Notification,
    Replication,
    Logging,
}

/// The root that Ceph 16 gives the public access block.
pub(crate) const CEPH_BLOCK_ROOT: &str = "BlockPublicAccessBlockConfiguration";

/// The server says in so many words that it lacks an operation, or a header of it.
const NOT_IMPLEMENTED: &[Reply] = &[
    Reply::Code(501, "NotImplemented"),
    Reply::Code(400, "NotImplemented"),
    Reply::Code(501, "NotSupported"),
    Reply::Code(400, "NotSupported"),
    Reply::Code(501, "UnsupportedOperation"),
    Reply::Code(400, "UnsupportedOperation"),
];

/// A server that does not know a sub-resource of a bucket may ignore it, and list the bucket.
const IGNORED: &[Reply] = &[Reply::Listing];

/// Ceph's answer about a feature that is switched off. It means this only where S3 gives it no other meaning.
const SWITCHED_OFF: &[Reply] = &[Reply::Code(405, "MethodNotAllowed")];

/// A 404 without one of these codes may come from a proxy, and `NoSuchBucket` says nothing about a key.
const NO_OBJECT: &[Reply] = &[Reply::Code(404, "NoSuchKey"), Reply::Code(404, "NoSuchVersion"), Reply::DeleteMarker];

/// Some servers answer with the code for a missing key.
const NO_UPLOAD: &[Reply] = &[Reply::Code(404, "NoSuchUpload"), Reply::Code(404, "NoSuchKey")];

/// A bucket without object lock answers `InvalidRequest`. For a version without a lock, AWS, MinIO and Ceph differ.
const NO_LOCK: &[Reply] = &[
    Reply::Code(400, "InvalidRequest"),
    Reply::Code(404, "NoSuchObjectLockConfiguration"),
    Reply::Code(400, "NoSuchObjectLockConfiguration"),
    Reply::Code(404, "ObjectLockConfigurationNotFoundError"),
    Reply::Code(404, "NoSuchObjectLegalHold"),
];

impl Reading {
    pub(crate) fn statement(self) -> Statement {
        let get = |target, success, absence| Statement { method: Method::GET, target, success, absence };
        let head =
            |absence| Statement { method: Method::HEAD, target: Target::Plain, success: Success::Status, absence };
        let attribute = |name, roots, unset| {
            let absence = Absence { missing: NO_OBJECT, unset, lacking: &[NOT_IMPLEMENTED] };
            get(Target::SubResource(name), Success::Document(roots), absence)
        };
        match self {
            Self::ListBuckets => get(Target::Plain, Success::Document(&["ListAllMyBucketsResult"]), Absence::NEVER),
            Self::HeadBucket => head(Absence::NEVER),
            Self::ListObjects => get(Target::Plain, Success::Listing(&["ListBucketResult"]), Absence::NEVER),
            Self::ListVersions => get(
                Target::SubResource("versions"),
                // Google lists its generations under the last of these roots.
                Success::Listing(&["ListVersionsResult", "ListObjectVersionsResult", "ListBucketResult"]),
                Absence { missing: &[], unset: &[], lacking: &[NOT_IMPLEMENTED, SWITCHED_OFF] },
            ),
            Self::ListUploads => {
                get(Target::SubResource("uploads"), Success::Document(&["ListMultipartUploadsResult"]), Absence::NEVER)
            }
            Self::ListParts => get(
                Target::Plain,
                Success::Document(&["ListPartsResult"]),
                Absence { missing: NO_UPLOAD, unset: &[], lacking: &[] },
            ),
            Self::Setting(setting) => setting.statement(),
            Self::HeadObject => head(Absence { missing: NO_OBJECT, unset: &[], lacking: &[] }),
            Self::GetObject => {
                get(Target::Plain, Success::Object, Absence { missing: NO_OBJECT, unset: &[], lacking: &[] })
            }
            Self::GetTags => attribute("tagging", &["Tagging"], &[Reply::Code(404, "NoSuchTagSet")]),
            Self::GetAcl => attribute("acl", &["AccessControlPolicy"], &[]),
            Self::GetRetention => attribute("retention", &["Retention", "ObjectLockRetention"], NO_LOCK),
            Self::GetLegalHold => attribute("legal-hold", &["LegalHold", "ObjectLockLegalHold"], NO_LOCK),
            Self::OssStat => get(
                Target::SubResource("stat"),
                Success::Document(&["BucketStat"]),
                Absence { missing: &[], unset: &[], lacking: &[NOT_IMPLEMENTED, IGNORED] },
            ),
            Self::MinioInfo => get(Target::Path("/minio/admin/v3/info"), Success::Json, Absence::NEVER),
            Self::MinioUsage => get(Target::Path("/minio/admin/v3/datausageinfo"), Success::Json, Absence::NEVER),
            Self::MinioIdentities => get(Target::Path("/minio/admin/v3/export-iam"), Success::Status, Absence::NEVER),
            Self::MinioQuota => get(
                Target::Path("/minio/admin/v3/get-bucket-quota"),
                Success::Json,
                Absence {
                    missing: &[],
                    unset: &[Reply::Code(404, "XMinioAdminNoSuchQuotaConfiguration")],
                    lacking: &[],
                },
            ),
        }
    }
}

impl Writing {
    pub(crate) fn statement(self) -> Statement {
        let may_lack = |missing| Absence { missing, unset: &[], lacking: &[NOT_IMPLEMENTED] };
        let of_upload = Absence { missing: NO_UPLOAD, unset: &[], lacking: &[] };
        // A bucket with object lock that refuses a lock has not stored it, whatever the reason is.
        let of_lock = Absence { missing: NO_OBJECT, unset: &[], lacking: &[] };
        let (method, target, success, absence) = match self {
            Self::CreateBucket => (Method::PUT, Target::Plain, Success::Empty, may_lack(&[])),
            Self::PutVersioning => (Method::PUT, Target::SubResource("versioning"), Success::Empty, Absence::NEVER),
            Self::PutObject => (Method::PUT, Target::Plain, Success::Stored, may_lack(&[])),
            Self::DeleteObject => (Method::DELETE, Target::Plain, Success::Deleted, may_lack(NO_OBJECT)),
            Self::PutTags => (Method::PUT, Target::SubResource("tagging"), Success::Empty, may_lack(NO_OBJECT)),
            Self::DeleteTags => (Method::DELETE, Target::SubResource("tagging"), Success::Empty, may_lack(NO_OBJECT)),
            Self::PutRetention => (Method::PUT, Target::SubResource("retention"), Success::Empty, of_lock),
            Self::PutLegalHold => (Method::PUT, Target::SubResource("legal-hold"), Success::Empty, of_lock),
            Self::CreateUpload => (
                Method::POST,
                Target::SubResource("uploads"),
                Success::Result { root: "InitiateMultipartUploadResult", children: &["UploadId"] },
                may_lack(&[]),
            ),
            Self::UploadPart => (Method::PUT, Target::Plain, Success::Stored, of_upload),
            // The status 200 comes before the outcome is known, and the connection can end before the result.
            Self::CompleteUpload => (
                Method::POST,
                Target::Plain,
                // Ceph 17.2.7 leaves the ETag empty (tracker.ceph.com/issues/58879).
                Success::Result { root: "CompleteMultipartUploadResult", children: &["ETag", "Key"] },
                may_lack(NO_UPLOAD),
            ),
            Self::AbortUpload => (Method::DELETE, Target::Plain, Success::Deleted, of_upload),
        };
        Statement { method, target, success, absence }
    }
}

impl RemoteSetting {
    const ALL: [Self; 12] = [
        Self::Versioning,
        Self::ObjectLock,
        Self::Encryption,
        Self::PublicAccessBlock,
        Self::Policy,
        Self::Cors,
        Self::Tagging,
        Self::Website,
        Self::Lifecycle,
        Self::Notification,
        Self::Replication,
        Self::Logging,
    ];

    /// Returns the setting with this sub-resource, such as `cors`.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| matches!(one.statement().target, Target::SubResource(own) if own == name))
    }

    fn statement(self) -> Statement {
        let xml = |name, roots, unset| Statement {
            method: Method::GET,
            target: Target::SubResource(name),
            success: Success::Document(roots),
            absence: Absence { missing: &[], unset, lacking: &[NOT_IMPLEMENTED, IGNORED, SWITCHED_OFF] },
        };
        // The first root and the first code are those of AWS. The others are from Ceph, OSS, COS and Google.
        match self {
            Self::Versioning => xml("versioning", &["VersioningConfiguration"], &[]),
            Self::ObjectLock => xml(
                "object-lock",
                &["ObjectLockConfiguration"],
                &[
                    Reply::Code(404, "ObjectLockConfigurationNotFoundError"),
                    Reply::Code(404, "NoSuchObjectLockConfiguration"),
                ],
            ),
            Self::Encryption => xml(
                "encryption",
                &["ServerSideEncryptionConfiguration", "ServerSideEncryptionRule", "EncryptionConfiguration"],
                &[
                    Reply::Code(404, "ServerSideEncryptionConfigurationNotFoundError"),
                    Reply::Code(404, "NoSuchServerSideEncryptionRule"),
                    Reply::Code(404, "NoSuchEncryptionConfiguration"),
                ],
            ),
            Self::PublicAccessBlock => xml(
                "publicAccessBlock",
                &["PublicAccessBlockConfiguration", CEPH_BLOCK_ROOT],
                &[Reply::Code(404, "NoSuchPublicAccessBlockConfiguration")],
            ),
            // AWS answers 405 to a key of another account, although the bucket has a policy.
            Self::Policy => Statement {
                method: Method::GET,
                target: Target::SubResource("policy"),
                success: Success::Json,
                absence: Absence {
                    missing: &[],
                    unset: &[Reply::Code(404, "NoSuchBucketPolicy")],
                    lacking: &[NOT_IMPLEMENTED, IGNORED],
                },
            },
            Self::Cors => {
                xml("cors", &["CORSConfiguration", "CorsConfig"], &[Reply::Code(404, "NoSuchCORSConfiguration")])
            }
            Self::Tagging => {
                xml("tagging", &["Tagging"], &[Reply::Code(404, "NoSuchTagSet"), Reply::Code(404, "NoSuchTagSetError")])
            }
            Self::Website => {
                xml("website", &["WebsiteConfiguration"], &[Reply::Code(404, "NoSuchWebsiteConfiguration")])
            }
            Self::Lifecycle => xml(
                "lifecycle",
                &["LifecycleConfiguration"],
                &[Reply::Code(404, "NoSuchLifecycleConfiguration"), Reply::Code(404, "NoSuchLifecycle")],
            ),
            Self::Notification => xml("notification", &["NotificationConfiguration"], &[]),
            Self::Replication => xml(
                "replication",
                &["ReplicationConfiguration"],
                &[
                    Reply::Code(404, "ReplicationConfigurationNotFoundError"),
                    Reply::Code(404, "NoSuchReplicationConfiguration"),
                ],
            ),
            Self::Logging => xml("logging", &["BucketLoggingStatus", "Logging"], &[]),
        }
    }
}
