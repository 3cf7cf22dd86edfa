//! The rights that each operation needs, and when they are checked.

use cairn_policy::Action;
use cairn_s3::acl::RequestedAcl;
use cairn_s3::lock::RequestedLock;
use cairn_s3::operation::{
    BucketConfiguration, CopyTags, CreateBucket, ObjectLockSetting, ObjectSettings, ObjectTarget, Operation, PutObject,
};
use cairn_types::{ObjectKey, UploadId};

use super::right::{Effect, ObjectCheck, Right, RightTarget};
use crate::buckets::Freshness;

/// The actions for reading an object: the first for a request without a version id, the second for one with it.
pub(crate) const READ: (Action, Action) = (Action::GetObject, Action::GetObjectVersion);
/// The actions for reading an object's tags: without and with a version id.
pub(crate) const READ_TAGS: (Action, Action) = (Action::GetObjectTagging, Action::GetObjectVersionTagging);
/// The actions for deleting an object: without and with a version id.
pub(crate) const DELETE: (Action, Action) = (Action::DeleteObject, Action::DeleteObjectVersion);

/// Returns all rights that an operation needs, in the order in which they are decided. The match is exhaustive on
/// purpose: a new operation does not compile until somebody lists its rights.
///
/// Some rights are not listed here, because they depend on data that is read later: the object keys in the body of
/// `DeleteObjects`, the fields of a form, and the tags of a copy's source. The code that reads this data checks those
/// rights.
pub(super) fn rights_of(operation: &Operation) -> Vec<Right> {
    let on_bucket = |action| vec![Right::on_bucket(action)];
    match operation {
        Operation::ListBuckets(_) => vec![on_account(Action::ListAllMyBuckets)],
        Operation::Sts => vec![on_account(Action::GetCallerIdentity)],
        Operation::CreateBucket(create) => rights_of_new_bucket(create),
        Operation::DeleteObjects(_) | Operation::PostObject(_) | Operation::Preflight(_) => Vec::new(),

        Operation::HeadBucket(_) | Operation::ListObjects(_) | Operation::ListObjectsV2(_) => {
            on_bucket(Action::ListBucket)
        }
        Operation::ListObjectVersions(_) => on_bucket(Action::ListBucketVersions),
        Operation::ListMultipartUploads(_) => on_bucket(Action::ListBucketMultipartUploads),
        Operation::DeleteBucket(_) => on_bucket(Action::DeleteBucket),
        Operation::GetBucketLocation(_) => on_bucket(Action::GetBucketLocation),
        Operation::GetBucketAcl(_) => on_bucket(Action::GetBucketAcl),
        Operation::PutBucketAcl(_) => on_bucket(Action::PutBucketAcl),
        Operation::GetBucketConfiguration(get) => on_bucket(action_of_reading(get.kind)),
        Operation::PutBucketConfiguration(put) => on_bucket(action_of_changing(put.kind)),
        Operation::DeleteBucketConfiguration(delete) => on_bucket(action_of_removing(delete.kind)),
        Operation::ListResourceTags(_) => on_bucket(Action::ListTagsForResource),
        Operation::TagResource(_) => on_bucket(Action::TagResource),
        Operation::UntagResource(_) => on_bucket(Action::UntagResource),

        Operation::PutObject(put) => rights_of_put(put, &put.key),
        Operation::CopyObject(copy) => {
            let has_tags = matches!(&copy.tags, CopyTags::Replace(tags) if !tags.is_empty());
            let right = Right::on_object(Action::PutObject, &copy.key, None);
            rights_of_new_object(right, &copy.key, &copy.settings, has_tags)
        }
        Operation::CreateMultipartUpload(create) => {
            let right = on_upload(Action::PutObject, &create.key, None);
            rights_of_new_object(right, &create.key, &create.settings, !create.tags.is_empty())
        }
        Operation::UploadPart(part) => vec![on_upload(Action::PutObject, &part.key, Some(part.upload_id))],
        Operation::UploadPartCopy(copy) => vec![on_upload(Action::PutObject, &copy.key, Some(copy.upload_id))],
        Operation::CompleteMultipartUpload(done) => {
            let replaces = Right::on_object(Action::PutObject, &done.key, None);
            vec![on_upload(Action::PutObject, &done.key, Some(done.upload_id)), replaces]
        }
        Operation::AbortMultipartUpload(abort) => {
            vec![on_upload(Action::AbortMultipartUpload, &abort.key, Some(abort.upload_id))]
        }
        Operation::ListParts(list) => {
            vec![on_upload(Action::ListMultipartUploadParts, &list.key, Some(list.upload_id))]
        }
        Operation::RenameObject(rename) => vec![
            Right::on_object(Action::GetObject, &rename.source, None),
            Right::on_object(Action::DeleteObject, &rename.source, None),
            Right::on_object(Action::PutObject, &rename.key, None),
        ],
        Operation::DeleteObject(delete) => vec![Right::on_version(DELETE, &delete.key, delete.version_id)],

        Operation::GetObject(read) | Operation::HeadObject(read) => {
            vec![Right::on_version(READ, &read.key, read.version_id)]
        }
        Operation::GetObjectAttributes(get) => {
            let attributes = (Action::GetObjectAttributes, Action::GetObjectVersionAttributes);
            [READ, attributes].map(|actions| Right::on_version(actions, &get.key, get.version_id)).to_vec()
        }
        Operation::GetObjectAcl(object) => on_version_of(object, (Action::GetObjectAcl, Action::GetObjectVersionAcl)),
        Operation::PutObjectAcl(put) => on_version_of(&put.object, (Action::PutObjectAcl, Action::PutObjectVersionAcl)),
        Operation::GetObjectTagging(object) => on_version_of(object, READ_TAGS),
        Operation::PutObjectTagging(put) => {
            on_version_of(&put.object, (Action::PutObjectTagging, Action::PutObjectVersionTagging))
        }
        Operation::DeleteObjectTagging(object) => {
            on_version_of(object, (Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging))
        }
        Operation::GetObjectLockSetting(object, ObjectLockSetting::Retention) => {
            on_version_of(object, (Action::GetObjectRetention, Action::GetObjectRetention))
        }
        Operation::GetObjectLockSetting(object, ObjectLockSetting::LegalHold) => {
            on_version_of(object, (Action::GetObjectLegalHold, Action::GetObjectLegalHold))
        }
        Operation::PutObjectRetention(put) => {
            on_version_of(&put.object, (Action::PutObjectRetention, Action::PutObjectRetention))
        }
        Operation::PutObjectLegalHold(put) => {
            on_version_of(&put.object, (Action::PutObjectLegalHold, Action::PutObjectLegalHold))
        }
    }
}

/// Returns the rights for writing `key` with the settings of `put`.
pub(super) fn rights_of_put(put: &PutObject, key: &ObjectKey) -> Vec<Right> {
    rights_of_new_object(Right::on_object(Action::PutObject, key, None), key, &put.settings, !put.tags.is_empty())
}

fn on_version_of(object: &ObjectTarget, actions: (Action, Action)) -> Vec<Right> {
    vec![Right::on_version(actions, &object.key, object.version_id)]
}

fn on_account(action: Action) -> Right {
    Right { action, target: RightTarget::Account }
}

fn on_upload(action: Action, key: &ObjectKey, upload: Option<UploadId>) -> Right {
    Right { action, target: RightTarget::Upload(key.clone(), upload) }
}

fn rights_of_new_bucket(create: &CreateBucket) -> Vec<Right> {
    let has_acl = create.acl != RequestedAcl::Unspecified;
    let wanted = [
        (true, Action::CreateBucket),
        (has_acl, Action::PutBucketAcl),
        (create.object_ownership.is_some(), Action::PutBucketOwnershipControls),
        (create.object_lock, Action::PutBucketObjectLockConfiguration),
        (create.object_lock, Action::PutBucketVersioning),
    ];
    wanted.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, action)| on_account(action)).collect()
}

/// Returns `right` and the further rights that a new object needs. Tags, an ACL, a retention and a legal hold each need
/// one more right if the request sets them.
fn rights_of_new_object(right: Right, key: &ObjectKey, settings: &ObjectSettings, has_tags: bool) -> Vec<Right> {
    let RequestedLock { retention, legal_hold } = settings.lock;
    let wanted = [
        (has_tags, Action::PutObjectTagging),
        (settings.acl != RequestedAcl::Unspecified, Action::PutObjectAcl),
        (retention.is_some(), Action::PutObjectRetention),
        (legal_hold.is_some(), Action::PutObjectLegalHold),
    ];
    let wanted = wanted.into_iter().filter(|(is_wanted, _)| *is_wanted);
    let more = wanted.map(|(_, action)| Right { action, target: RightTarget::NewObject(key.clone()) });
    std::iter::once(right).chain(more).collect()
}

/// Returns when access to the operation's object is decided, and whether the bucket's configuration may come from the
/// cache. The match is exhaustive on purpose, as in [`rights_of`].
pub(super) fn checks_of(operation: &Operation) -> (ObjectCheck, Freshness) {
    // A listing of zero entries never reaches a shard, so an outdated cached configuration would go unnoticed. Such a
    // listing must look up the current configuration.
    let of_page = |entries_max| if entries_max == 0 { Freshness::Current } else { Freshness::Cached };
    match operation {
        // The handler reads the version, and the decision must be about that same version.
        Operation::GetObject(_)
        | Operation::HeadObject(_)
        | Operation::GetObjectAttributes(_)
        | Operation::GetObjectAcl(_)
        | Operation::PutObjectAcl(_)
        | Operation::GetObjectTagging(_)
        | Operation::GetObjectLockSetting(..) => (ObjectCheck::ByHandler, Freshness::Cached),
        // The cached configuration is enough: if it is outdated, the shard that holds the object key refuses the call.
        Operation::PutObject(_)
        | Operation::CopyObject(_)
        | Operation::RenameObject(_)
        | Operation::DeleteObject(_)
        | Operation::DeleteObjects(_)
        | Operation::PostObject(_)
        | Operation::PutObjectTagging(_)
        | Operation::DeleteObjectTagging(_)
        | Operation::PutObjectRetention(_)
        | Operation::PutObjectLegalHold(_)
        | Operation::CreateMultipartUpload(_)
        | Operation::UploadPart(_)
        | Operation::UploadPartCopy(_)
        | Operation::CompleteMultipartUpload(_)
        | Operation::AbortMultipartUpload(_)
        | Operation::ListParts(_) => (ObjectCheck::BeforeHandler, Freshness::Cached),
        Operation::ListObjects(list) => (ObjectCheck::BeforeHandler, of_page(list.max_keys)),
        Operation::ListObjectsV2(list) => (ObjectCheck::BeforeHandler, of_page(list.max_keys)),
        Operation::ListObjectVersions(list) => (ObjectCheck::BeforeHandler, of_page(list.max_keys)),
        Operation::ListMultipartUploads(list) => (ObjectCheck::BeforeHandler, of_page(list.max_uploads)),
        // These operations make no shard call that would detect an outdated cached configuration, so they must not use
        // the cache.
        Operation::ListBuckets(_)
        | Operation::Sts
        | Operation::Preflight(_)
        | Operation::CreateBucket(_)
        | Operation::HeadBucket(_)
        | Operation::DeleteBucket(_)
        | Operation::GetBucketLocation(_)
        | Operation::GetBucketAcl(_)
        | Operation::PutBucketAcl(_)
        | Operation::GetBucketConfiguration(_)
        | Operation::PutBucketConfiguration(_)
        | Operation::DeleteBucketConfiguration(_)
        | Operation::ListResourceTags(_)
        | Operation::TagResource(_)
        | Operation::UntagResource(_) => (ObjectCheck::BeforeHandler, Freshness::Current),
    }
}

/// Returns whether an operation changes objects. The match is exhaustive on purpose, as in [`rights_of`].
pub(super) fn effect_of(operation: &Operation) -> Effect {
    match operation {
        Operation::PutObject(_)
        | Operation::PostObject(_)
        | Operation::CopyObject(_)
        | Operation::RenameObject(_)
        | Operation::DeleteObject(_)
        | Operation::DeleteObjects(_)
        | Operation::PutObjectAcl(_)
        | Operation::PutObjectTagging(_)
        | Operation::DeleteObjectTagging(_)
        | Operation::PutObjectRetention(_)
        | Operation::PutObjectLegalHold(_)
        | Operation::CreateMultipartUpload(_)
        | Operation::UploadPart(_)
        | Operation::UploadPartCopy(_)
        | Operation::CompleteMultipartUpload(_) => Effect::ChangesObjects,
        // Uploads are not replicated, so a region that has handed a bucket over must be able to abort its own.
        Operation::AbortMultipartUpload(_)
        | Operation::Sts
        | Operation::GetObjectLockSetting(..)
        | Operation::GetObject(_)
        | Operation::HeadObject(_)
        | Operation::GetObjectAttributes(_)
        | Operation::GetObjectAcl(_)
        | Operation::GetObjectTagging(_)
        | Operation::ListParts(_)
        | Operation::ListObjects(_)
        | Operation::ListObjectsV2(_)
        | Operation::ListObjectVersions(_)
        | Operation::ListMultipartUploads(_)
        | Operation::ListBuckets(_)
        | Operation::Preflight(_)
        | Operation::CreateBucket(_)
        | Operation::HeadBucket(_)
        | Operation::DeleteBucket(_)
        | Operation::GetBucketLocation(_)
        | Operation::GetBucketAcl(_)
        | Operation::PutBucketAcl(_)
        | Operation::GetBucketConfiguration(_)
        | Operation::PutBucketConfiguration(_)
        | Operation::DeleteBucketConfiguration(_)
        | Operation::ListResourceTags(_)
        | Operation::TagResource(_)
        | Operation::UntagResource(_) => Effect::KeepsObjects,
    }
}

/// Returns the action that reads a configuration of a bucket. The action's name in policies often differs from the
/// operation's name.
fn action_of_reading(kind: BucketConfiguration) -> Action {
    match kind {
        BucketConfiguration::Abac => Action::GetBucketAbac,
        BucketConfiguration::Accelerate => Action::GetAccelerateConfiguration,
        BucketConfiguration::Analytics => Action::GetAnalyticsConfiguration,
        BucketConfiguration::Cors => Action::GetBucketCORS,
        BucketConfiguration::Encryption => Action::GetEncryptionConfiguration,
        BucketConfiguration::IntelligentTiering => Action::GetIntelligentTieringConfiguration,
        BucketConfiguration::Inventory => Action::GetInventoryConfiguration,
        BucketConfiguration::Lifecycle => Action::GetLifecycleConfiguration,
        BucketConfiguration::Logging => Action::GetBucketLogging,
        BucketConfiguration::Metadata | BucketConfiguration::MetadataTable => {
            Action::GetBucketMetadataTableConfiguration
        }
        BucketConfiguration::Metrics => Action::GetMetricsConfiguration,
        BucketConfiguration::Notification => Action::GetBucketNotification,
        BucketConfiguration::ObjectLock => Action::GetBucketObjectLockConfiguration,
        BucketConfiguration::OwnershipControls => Action::GetBucketOwnershipControls,
        BucketConfiguration::Policy => Action::GetBucketPolicy,
        BucketConfiguration::PolicyStatus => Action::GetBucketPolicyStatus,
        BucketConfiguration::PublicAccessBlock => Action::GetBucketPublicAccessBlock,
        BucketConfiguration::Replication => Action::GetReplicationConfiguration,
        BucketConfiguration::RequestPayment => Action::GetBucketRequestPayment,
        BucketConfiguration::Tagging => Action::GetBucketTagging,
        BucketConfiguration::Versioning => Action::GetBucketVersioning,
        BucketConfiguration::Website => Action::GetBucketWebsite,
    }
}

/// Returns the action that sets a configuration of a bucket.
fn action_of_changing(kind: BucketConfiguration) -> Action {
    match kind {
        BucketConfiguration::Abac => Action::PutBucketAbac,
        BucketConfiguration::Accelerate => Action::PutAccelerateConfiguration,
        BucketConfiguration::Analytics => Action::PutAnalyticsConfiguration,
        BucketConfiguration::Cors => Action::PutBucketCORS,
        BucketConfiguration::Encryption => Action::PutEncryptionConfiguration,
        BucketConfiguration::IntelligentTiering => Action::PutIntelligentTieringConfiguration,
        BucketConfiguration::Inventory => Action::PutInventoryConfiguration,
        BucketConfiguration::Lifecycle => Action::PutLifecycleConfiguration,
        BucketConfiguration::Logging => Action::PutBucketLogging,
        BucketConfiguration::Metadata | BucketConfiguration::MetadataTable => {
            Action::CreateBucketMetadataTableConfiguration
        }
        BucketConfiguration::Metrics => Action::PutMetricsConfiguration,
        BucketConfiguration::Notification => Action::PutBucketNotification,
        BucketConfiguration::ObjectLock => Action::PutBucketObjectLockConfiguration,
        BucketConfiguration::OwnershipControls => Action::PutBucketOwnershipControls,
        // The policy status is computed from the policy.
        BucketConfiguration::Policy | BucketConfiguration::PolicyStatus => Action::PutBucketPolicy,
        BucketConfiguration::PublicAccessBlock => Action::PutBucketPublicAccessBlock,
        BucketConfiguration::Replication => Action::PutReplicationConfiguration,
        BucketConfiguration::RequestPayment => Action::PutBucketRequestPayment,
        BucketConfiguration::Tagging => Action::PutBucketTagging,
        BucketConfiguration::Versioning => Action::PutBucketVersioning,
        BucketConfiguration::Website => Action::PutBucketWebsite,
    }
}

/// Returns the action that removes a configuration of a bucket: usually the same action that sets it.
fn action_of_removing(kind: BucketConfiguration) -> Action {
    match kind {
        BucketConfiguration::Policy => Action::DeleteBucketPolicy,
        BucketConfiguration::Website => Action::DeleteBucketWebsite,
        BucketConfiguration::Metadata | BucketConfiguration::MetadataTable => {
            Action::DeleteBucketMetadataTableConfiguration
        }
        kind => action_of_changing(kind),
    }
}

#[cfg(test)]
mod tests {
    use cairn_s3::RequestHead;
    use cairn_s3::address::Addressing;
    use cairn_s3::operation::{Operation, S3Request};
    use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

    use super::{Freshness, ObjectCheck, checks_of, rights_of};

    fn operation(method: &str, target: &str, headers: &[(&'static str, &'static str)]) -> Operation {
        let mut map = HeaderMap::new();
        map.insert("host", HeaderValue::from_static("127.0.0.1:9000"));
        for (name, value) in headers {
            map.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        let (method, uri) = (Method::from_bytes(method.as_bytes()).unwrap(), target.parse::<Uri>().unwrap());
        let head = RequestHead::new(&method, &uri, &map);
        let request = S3Request::parse(&head, &Addressing::default());
        request.unwrap_or_else(|error| panic!("{method} {target}: {error}")).operation
    }

    fn actions(operation: &Operation) -> Vec<&'static str> {
        let rights = rights_of(operation);
        rights.iter().map(|right| right.action.as_str().strip_prefix("s3:").unwrap()).collect()
    }

    #[test]
    fn each_operation_needs_the_actions_that_policies_name() {
        type Case<'a> = (&'a str, &'a str, &'a [(&'static str, &'static str)], &'a [&'a str]);
        let cases: &[Case<'_>] = &[
            ("GET", "/", &[], &["ListAllMyBuckets"]),
            ("GET", "/bkt", &[], &["ListBucket"]),
            ("HEAD", "/bkt", &[], &["ListBucket"]),
            ("GET", "/bkt?versions", &[], &["ListBucketVersions"]),
            ("GET", "/bkt?uploads", &[], &["ListBucketMultipartUploads"]),
            ("PUT", "/bkt", &[], &["CreateBucket"]),
            ("PUT", "/bkt", &[("x-amz-acl", "private")], &["CreateBucket", "PutBucketAcl"]),
            ("DELETE", "/bkt?policy", &[], &["DeleteBucketPolicy"]),
            ("GET", "/bkt?policyStatus", &[], &["GetBucketPolicyStatus"]),
            ("GET", "/bkt/k", &[], &["GetObject"]),
            ("HEAD", "/bkt/k?versionId=null", &[], &["GetObjectVersion"]),
            ("DELETE", "/bkt/k", &[], &["DeleteObject"]),
            ("DELETE", "/bkt/k?versionId=null", &[], &["DeleteObjectVersion"]),
            ("GET", "/bkt/k?acl&versionId=null", &[], &["GetObjectVersionAcl"]),
            ("PUT", "/bkt/k?acl", &[("x-amz-acl", "private")], &["PutObjectAcl"]),
            ("GET", "/bkt/k?attributes", &[("x-amz-object-attributes", "ETag")], &["GetObject", "GetObjectAttributes"]),
            ("PUT", "/bkt/k", &[("x-amz-grant-read", "id=a")], &["PutObject", "PutObjectAcl"]),
            (
                "PUT",
                "/bkt/k",
                &[("x-amz-copy-source", "/src/k"), ("x-amz-acl", "private")],
                &["PutObject", "PutObjectAcl"],
            ),
            ("POST", "/bkt/k?uploads", &[], &["PutObject"]),
            ("POST", "/bkt/k?uploadId=0123456789abcdef0123456789abcdef", &[], &["PutObject", "PutObject"]),
            ("POST", "/bkt?delete", &[("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")], &[]),
        ];
        for (method, target, headers, wanted) in cases {
            assert_eq!(&actions(&operation(method, target, headers)), wanted, "{method} {target}");
        }
    }

    #[test]
    fn reads_are_decided_for_the_version_that_the_handler_finds() {
        for target in ["/bkt/k", "/bkt/k?acl", "/bkt/k?tagging", "/bkt/k?retention"] {
            assert_eq!(
                checks_of(&operation("GET", target, &[])),
                (ObjectCheck::ByHandler, Freshness::Cached),
                "{target}"
            );
        }
        let put_acl = operation("PUT", "/bkt/k?acl", &[("x-amz-acl", "private")]);
        assert_eq!(checks_of(&put_acl), (ObjectCheck::ByHandler, Freshness::Cached));
        assert_eq!(checks_of(&operation("PUT", "/bkt/k", &[])), (ObjectCheck::BeforeHandler, Freshness::Cached));
        assert_eq!(checks_of(&operation("DELETE", "/bkt/k", &[])), (ObjectCheck::BeforeHandler, Freshness::Cached));
    }

    #[test]
    fn the_bucket_cache_is_bypassed_if_no_shard_would_detect_a_stale_entry() {
        for target in ["/bkt?acl", "/bkt?policy", "/bkt?max-keys=0", "/bkt?uploads&max-uploads=0"] {
            assert_eq!(
                checks_of(&operation("GET", target, &[])),
                (ObjectCheck::BeforeHandler, Freshness::Current),
                "{target}"
            );
        }
        assert_eq!(checks_of(&operation("GET", "/bkt", &[])), (ObjectCheck::BeforeHandler, Freshness::Cached));
    }
}
