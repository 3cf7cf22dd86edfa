//! Tests which rights a request needs, and which version or bucket an access decision is valid for.

use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::AccessKeyFound;
use cairn_catalog::rows::{AccessKeyRow, ObjectMeta, Requester, UserRow, VersionRow};
use cairn_policy::{Acl, AclTarget};
use cairn_runtime::{Context, sim};
use cairn_s3::auth::SecretKey;
use cairn_s3::operation::{Operation, S3Request};
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::record::Record;
use cairn_types::s3::CannedAcl;
use http::{HeaderMap, HeaderValue, Method, Request, Uri};

use super::{Photos, owner, version};
use crate::access::{Access, AuthorisedBucket};
use crate::cluster_key::SecretOwner;
use crate::entrance::Client;
use crate::gateway::Gateway;
use crate::limits::CATALOG_WAIT_MAX;
use crate::operations::{Serve, create_bucket};
use crate::request::{Caller, ConditionOverrides, Exchange, RequestFacts};

/// A policy that does not match anybody in these tests.
const SILENT: &str = r#"{"Statement":{"Effect":"Allow","Principal":{"CanonicalUser":"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/none"}}"#;
/// A policy that forbids replacing objects tagged `keep=yes` or deleting their tags.
const KEEPS_TAGGED: &str = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":["s3:PutObject","s3:DeleteObjectTagging"],"Resource":"arn:aws:s3:::photos/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/keep":"yes"}}}}"#;

fn operation(method: &Method, target: &'static str) -> Operation {
    let mut headers = HeaderMap::new();
    headers.insert("host", HeaderValue::from_static("127.0.0.1:9000"));
    let uri = Uri::from_static(target);
    let request = S3Request::parse(&RequestHead::new(method, &uri, &headers), &Default::default());
    request.unwrap_or_else(|error| panic!("{method} {target}: {error}")).operation
}

fn exchange(gateway: &Gateway, caller: Caller) -> Exchange {
    let (parts, ()) = Request::new(()).into_parts();
    let clock = &gateway.context().clock;
    let facts = RequestFacts {
        parts: Arc::new(parts),
        client: Client::plain(Ipv4Addr::LOCALHOST.into()),
        now: clock.wall(),
        signature: None,
        overrides: ConditionOverrides::default(),
    };
    Exchange {
        gateway: gateway.clone(),
        namespace: caller.namespace(),
        caller,
        request_id: gateway.request_ids().next(),
        operation: "GetObject",
        facts: Arc::new(facts),
        is_paying: false,
        began: gateway.buckets().moment(),
        deadline: clock.now() + CATALOG_WAIT_MAX,
    }
}

/// Returns an authenticated request. The caller is the bucket's owner or, if `policy` is given, a user of the owner's
/// account with that policy.
async fn known(context: &Context, photos: Photos, policy: Option<&'static str>) -> Exchange {
    let root = photos.root();
    let gateway = root.gateway(context).await;
    let mut key = AccessKeyRow {
        account: owner(),
        user: policy.map(|_| "ann".to_owned()).unwrap_or_default(),
        ..AccessKeyRow::default()
    };
    key.wrapped_secret =
        gateway.cluster_key().wrap(SecretOwner::of_row("AK", &key), &SecretKey::new("secret".to_owned()));
    let user = policy.map(|_| UserRow::default());
    let policies = policy.map(|text| Bytes::from_static(text.as_bytes())).into_iter().collect();
    let knows = Photos { key: Some(AccessKeyFound { key, user, policies, ..AccessKeyFound::default() }), ..photos };
    root.answer(move |query| Ok(knows.answer(query)));
    let identity = gateway.identities().find("AK").await.expect("the root shard knows the key");
    exchange(&gateway, Caller::Authenticated(identity))
}

async fn decide(exchange: &Exchange, method: &Method, target: &'static str) -> Result<AuthorisedBucket, S3Error> {
    match operation(method, target) {
        Operation::GetObject(get) => get.access().authorise(exchange, None).await,
        Operation::PutObject(put) => put.access().authorise(exchange, None).await,
        Operation::DeleteObject(delete) => delete.access().authorise(exchange, None).await,
        Operation::DeleteObjectTagging(delete) => delete.access().authorise(exchange, None).await,
        Operation::CompleteMultipartUpload(complete) => complete.access().authorise(exchange, None).await,
        other => panic!("no test needs {}", other.name()),
    }
}

fn code<T>(result: Result<T, S3Error>) -> Option<S3ErrorCode> {
    result.err().map(|error| error.code)
}

#[test]
fn each_version_that_a_request_reads_needs_its_own_decision() {
    sim::run(1, |context| async move {
        let gateway = Photos::under(SILENT).root().gateway(&context).await;
        let exchange = exchange(&gateway, Caller::Anonymous);
        let mut bucket = decide(&exchange, &Method::GET, "/photos/k").await.expect("it depends on the object");
        let private = version(("a", "b"));
        let acl = Acl::canned(CannedAcl::PublicRead, AclTarget::Object { owner: &owner(), bucket_owner: &owner() });
        let acl = Some(acl.expect("an ACL of objects").encode());
        let public = VersionRow { meta: ObjectMeta { acl, ..private.meta.clone() }, ..private.clone() };
        assert_eq!(code(bucket.admit(&public)), None);
        assert_eq!(code(bucket.admit(&private)), Some(S3ErrorCode::AccessDenied), "a private version replaced it");
    });
}

#[test]
fn a_multipart_upload_cannot_replace_an_object_that_a_put_may_not_replace() {
    sim::run(2, |context| async move {
        for (tag, refused) in [("yes", Some(S3ErrorCode::AccessDenied)), ("no", None)] {
            let photos = Photos { tag: ("keep", tag), ..Photos::under(KEEPS_TAGGED) };
            let exchange = known(&context, photos, None).await;
            assert_eq!(code(decide(&exchange, &Method::PUT, "/photos/k").await), refused, "{tag}");
            let complete = "/photos/k?uploadId=0123456789abcdef0123456789abcdef";
            assert_eq!(code(decide(&exchange, &Method::POST, complete).await), refused, "{tag}");
        }
    });
}

#[test]
fn a_decision_based_on_a_version_is_valid_only_for_that_version() {
    sim::run(3, |context| async move {
        let key = ObjectKey::parse("k".to_owned()).expect("a key");
        let exchange = known(&context, Photos::under(KEEPS_TAGGED), None).await;
        // The object's own ACL and tags matter for changing its tags, but not for deleting the object.
        let seen = version(("a", "b")).order;
        for (target, decided) in [("/photos/k?tagging", Some(seen)), ("/photos/k", None)] {
            let bucket = decide(&exchange, &Method::DELETE, target).await.expect("the owner is allowed");
            assert_eq!(bucket.checked_version(&key, None), decided, "{target}");
        }
    });
}

#[test]
fn tags_of_a_new_bucket_need_a_right_of_their_own() {
    const CREATES: &str = r#"{"Statement":{"Effect":"Allow","Action":"s3:CreateBucket","Resource":"*"}}"#;
    const TAGS: &str =
        r#"{"Statement":{"Effect":"Allow","Action":["s3:CreateBucket","s3:TagResource"],"Resource":"*"}}"#;
    let tagged = b"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>\
                   </CreateBucketConfiguration>";
    sim::run(4, move |context| async move {
        for (policy, document, is_refused) in
            [(CREATES, &tagged[..], true), (TAGS, &tagged[..], false), (CREATES, &b""[..], false)]
        {
            let exchange = known(&context, Photos::under(SILENT), Some(policy)).await;
            let Operation::CreateBucket(create) = operation(&Method::PUT, "/new") else { panic!("another operation") };
            // The fake root shard creates no buckets, so an allowed request fails with another error.
            let answered = code(create_bucket(&exchange, create, document).await);
            assert_eq!(answered == Some(S3ErrorCode::AccessDenied), is_refused, "{policy} {answered:?}");
        }
    });
}

#[test]
fn only_a_write_to_a_replicated_bucket_names_its_requester() {
    sim::run(1, |context| async move {
        for (is_replicated, method, is_named) in
            [(true, Method::PUT, true), (true, Method::GET, false), (false, Method::PUT, false)]
        {
            let mut exchange = known(&context, Photos { is_replicated, ..Photos::under(SILENT) }, None).await;
            Arc::make_mut(&mut Arc::make_mut(&mut exchange.facts).parts).method = method.clone();
            exchange.operation = "PutObject";
            let bucket = decide(&exchange, &method, "/photos/k").await.expect("the caller owns the bucket");
            let expected = Requester {
                operation: "PutObject".to_owned(),
                principal: exchange.caller.principal().arn().expect("the caller has an account"),
                address: "127.0.0.1".to_owned(),
                request_id: exchange.request_id.as_str().to_owned(),
                ..Requester::default()
            };
            assert_eq!(bucket.view().requester, is_named.then(|| Box::new(expected)), "{is_replicated} {method}");
        }
    });
}
