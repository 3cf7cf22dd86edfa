//! Tests the access that each operation asks for.

use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::RequestHead;
use cairn_s3::address::Addressing;
use cairn_s3::configuration::Compartment;
use cairn_s3::operation::{DescribeAccount, DescribeBucket, KeyChange, MetadataChange, UpdateAccount, UpdateBucket};
use cairn_s3::operation::{Operation, PostObject, PreflightRequest, S3Request, Sts};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use super::Serve;
use crate::access::{DecidedBeforeServing, DecidedWhenFound, OnAccount, OnArn, OnBucketList, OnDownload, OnNewBucket};

#[derive(PartialEq, Debug)]
enum Decided {
    BeforeServing,
    WhenFound,
}

/// Any kind of access, in a form that tests can compare.
struct Needs {
    actions: Vec<Action>,
    decided: Decided,
    freshness: Freshness,
}

impl Needs {
    fn without_cache(actions: Vec<Action>) -> Self {
        Self { actions, decided: Decided::BeforeServing, freshness: Freshness::Current }
    }
}

impl From<DecidedBeforeServing> for Needs {
    fn from(access: DecidedBeforeServing) -> Self {
        let actions = access.rights.iter().map(|right| right.action).collect();
        Self { actions, decided: Decided::BeforeServing, freshness: access.freshness }
    }
}

impl From<DecidedWhenFound> for Needs {
    fn from(access: DecidedWhenFound) -> Self {
        let actions = access.rights.iter().map(|right| right.action).collect();
        Self { actions, decided: Decided::WhenFound, freshness: DecidedWhenFound::FRESHNESS }
    }
}

impl From<OnDownload> for Needs {
    fn from(access: OnDownload) -> Self {
        access.version.into()
    }
}

impl From<OnAccount> for Needs {
    fn from(access: OnAccount) -> Self {
        Self::without_cache(vec![access.action])
    }
}

impl From<OnBucketList> for Needs {
    fn from(access: OnBucketList) -> Self {
        Self::without_cache(vec![access.action])
    }
}

impl From<OnNewBucket> for Needs {
    fn from(access: OnNewBucket) -> Self {
        Self::without_cache(access.actions)
    }
}

impl From<OnArn> for Needs {
    fn from(access: OnArn) -> Self {
        Self::without_cache(vec![access.action])
    }
}

trait HasNeeds {
    fn needs(&self) -> Needs {
        panic!("the operation does not implement `Serve`")
    }
}

impl<O: Serve<Access: Into<Needs>>> HasNeeds for O {
    fn needs(&self) -> Needs {
        self.access().into()
    }
}

impl HasNeeds for PostObject {}
impl HasNeeds for PreflightRequest {}
impl HasNeeds for Sts {}

fn needs_of(operation: &Operation) -> Needs {
    macro_rules! needs_of_any {
        ($($file:ident::{$name:ident $(, $export:ident)*},)+) => {
            match operation { $(Operation::$name(operation) => operation.needs(),)+ }
        };
    }
    cairn_s3::with_operations!(needs_of_any)
}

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
    needs_of(operation).actions.iter().map(|action| action.as_str().strip_prefix("s3:").unwrap()).collect()
}

fn checks_of(operation: &Operation) -> (Decided, Freshness) {
    let needs = needs_of(operation);
    (needs.decided, needs.freshness)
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
        ("PUT", "/bkt", &[("x-amz-acl", "private")], &["CreateBucket"]),
        ("DELETE", "/bkt?policy", &[], &["DeleteBucketPolicy"]),
        ("GET", "/bkt?policyStatus", &[], &["GetBucketPolicyStatus"]),
        ("GET", "/bkt/k", &[], &["GetObject"]),
        ("POST", "/bkt/k?select&select-type=2", &[], &["GetObject"]),
        ("POST", "/bkt/k?select&select-type=2&versionId=null", &[], &["GetObjectVersion"]),
        ("HEAD", "/bkt/k?versionId=null", &[], &["GetObjectVersion"]),
        ("DELETE", "/bkt/k", &[], &["DeleteObject"]),
        ("DELETE", "/bkt/k?versionId=null", &[], &["DeleteObjectVersion"]),
        ("GET", "/bkt/k?acl&versionId=null", &[], &["GetObjectVersionAcl"]),
        ("PUT", "/bkt/k?acl", &[("x-amz-acl", "private")], &["PutObjectAcl"]),
        ("GET", "/bkt/k?attributes", &[("x-amz-object-attributes", "ETag")], &["GetObject", "GetObjectAttributes"]),
        // The rights for an ACL depend on its effect in the bucket, so `acl_rights` decides them.
        ("PUT", "/bkt/k", &[("x-amz-grant-read", "id=a")], &["PutObject"]),
        ("PUT", "/bkt/k", &[("x-amz-copy-source", "/src/k"), ("x-amz-acl", "private")], &["PutObject"]),
        ("POST", "/bkt/k?uploads", &[], &["PutObject"]),
        ("POST", "/bkt/k?uploadId=0123456789abcdef0123456789abcdef", &[], &["PutObject", "PutObject"]),
        ("POST", "/bkt?delete", &[("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")], &[]),
    ];
    for (method, target, headers, wanted) in cases {
        assert_eq!(&actions(&operation(method, target, headers)), wanted, "{method} {target}");
    }
}

#[test]
fn each_part_of_an_update_needs_its_own_action() {
    let bucket = |update: UpdateBucket| actions(&Operation::UpdateBucket(update));
    let metadata = MetadataChange::Replace(Vec::new());
    let keys = [None, Some(KeyChange::Remove)];
    assert_eq!(bucket(UpdateBucket::default()), ["ListBucket"]);
    assert_eq!(bucket(UpdateBucket { metadata: metadata.clone(), ..UpdateBucket::default() }), ["PutBucketTagging"]);
    let update = UpdateBucket { temp_url_keys: keys.clone(), referers: Some(Default::default()), ..Default::default() };
    assert_eq!(
        needs_of(&Operation::UpdateBucket(update)).actions,
        [Action::PutBucketTagging, Action::PutBucketReferer]
    );

    let account = |update: UpdateAccount| actions(&Operation::UpdateAccount(update));
    assert_eq!(account(UpdateAccount::default()), ["ListAllMyBuckets"]);
    for update in [
        UpdateAccount { metadata, ..UpdateAccount::default() },
        UpdateAccount { temp_url_keys: keys, ..UpdateAccount::default() },
        UpdateAccount { swift_compartment: Some(Compartment::from_stored(None)), ..UpdateAccount::default() },
    ] {
        assert_eq!(account(update), ["PutAccountPublicAccessBlock"]);
    }
}

#[test]
fn a_description_needs_the_right_to_list() {
    let describe = Operation::DescribeBucket(DescribeBucket { bucket: Default::default() });
    assert_eq!(actions(&describe), ["ListBucket"]);
    assert_eq!(checks_of(&describe), (Decided::BeforeServing, Freshness::Current));
    assert_eq!(actions(&Operation::DescribeAccount(DescribeAccount)), ["ListAllMyBuckets"]);
}

#[test]
fn reads_are_decided_for_the_version_that_the_operation_finds() {
    for target in ["/bkt/k", "/bkt/k?acl", "/bkt/k?tagging", "/bkt/k?retention"] {
        assert_eq!(checks_of(&operation("GET", target, &[])), (Decided::WhenFound, Freshness::Cached), "{target}");
    }
    let put_acl = operation("PUT", "/bkt/k?acl", &[("x-amz-acl", "private")]);
    assert_eq!(checks_of(&put_acl), (Decided::WhenFound, Freshness::Cached));
    assert_eq!(checks_of(&operation("PUT", "/bkt/k", &[])), (Decided::BeforeServing, Freshness::Cached));
    assert_eq!(checks_of(&operation("DELETE", "/bkt/k", &[])), (Decided::BeforeServing, Freshness::Cached));
}

#[test]
fn the_bucket_cache_is_bypassed_if_no_shard_would_detect_a_stale_entry() {
    for target in ["/bkt?acl", "/bkt?policy", "/bkt?max-keys=0", "/bkt?uploads&max-uploads=0"] {
        assert_eq!(checks_of(&operation("GET", target, &[])), (Decided::BeforeServing, Freshness::Current), "{target}");
    }
    assert_eq!(checks_of(&operation("GET", "/bkt", &[])), (Decided::BeforeServing, Freshness::Cached));
}
