//! Decisions for a service, such as the one that writes inventory reports.

use cairn_policy::{
    AccessedResource, Action, BucketAccess, ConditionKey, Connection, ObjectState, Principal, Question, RequestContext,
    ServiceCaller, Values, decide,
};
use cairn_types::s3::CannedAcl;
use serde_json::{Value, json};

use crate::support::{Caller, OTHER, OWNER, bucket_canned, bucket_with, canonical, number, policy_of, private_bucket};

const S3: &str = "s3.amazonaws.com";

fn service(name: &'static str, owner: char, source: &str) -> Caller {
    let source_arn = format!("arn:aws:s3:::{source}");
    let caller = ServiceCaller { name, source_arn, source_account: number(owner), source_owner: canonical(owner) };
    Caller::new(Principal::Service(Box::new(caller))).says("s3:x-amz-acl", "bucket-owner-full-control")
}

fn statement(effect: &str, principal: Value) -> Value {
    json!({
        "Effect": effect, "Principal": principal, "Action": "s3:PutObject", "Resource": "arn:aws:s3:::examplebucket/*",
    })
}

fn may_put(caller: &Caller, bucket: &BucketAccess) -> bool {
    caller.ask_object(Action::PutObject, bucket, "report", ObjectState::Absent).is_allowed()
}

#[test]
fn a_policy_admits_one_service_for_one_source() {
    let mut allow = statement("Allow", json!({"Service": S3}));
    allow["Condition"] = json!({
        "ArnLike": {"aws:SourceArn": "arn:aws:s3:::photos"},
        "StringEquals": {"aws:SourceAccount": number(OTHER).to_string(), "s3:x-amz-acl": "bucket-owner-full-control"},
    });
    let bucket = bucket_with(&policy_of(allow));
    assert!(may_put(&service(S3, OTHER, "photos"), &bucket));
    assert!(!may_put(&service(S3, OTHER, "videos"), &bucket));
    assert!(!may_put(&service(S3, OWNER, "photos"), &bucket));
    assert!(!may_put(&service("logging.s3.amazonaws.com", OTHER, "photos"), &bucket));
}

#[test]
fn services_and_clients_get_no_rights_from_each_other() {
    let for_service = bucket_with(&policy_of(statement("Allow", json!({"Service": S3}))));
    assert!(!may_put(&Caller::anonymous(), &for_service));
    assert!(!may_put(&Caller::account(OTHER), &for_service));
    let for_account = bucket_with(&policy_of(statement("Allow", json!({"AWS": number(OWNER).to_string()}))));
    for bucket in [for_account, private_bucket(), bucket_canned(CannedAcl::PublicReadWrite)] {
        assert!(!may_put(&service(S3, OWNER, "photos"), &bucket));
    }
}

#[test]
fn a_deny_for_everybody_stops_a_service_unless_it_exempts_services() {
    let allow = statement("Allow", json!({"Service": S3}));
    let mut deny = statement("Deny", json!("*"));
    let caller = service(S3, OWNER, "photos");
    assert!(!may_put(&caller, &bucket_with(&json!({"Version": "2012-10-17", "Statement": [allow, deny]}))));
    deny["Condition"] = json!({"BoolIfExists": {"aws:PrincipalIsAWSService": "false"}});
    assert!(may_put(&caller, &bucket_with(&json!({"Version": "2012-10-17", "Statement": [allow, deny]}))));
}

#[test]
fn a_restricted_public_policy_admits_a_service_only_for_the_owner() {
    let mut bucket = bucket_with(&policy_of(statement("Allow", json!("*"))));
    assert!(may_put(&service(S3, OTHER, "photos"), &bucket));
    bucket.public_access_block.restrict_public_buckets = true;
    assert!(!may_put(&service(S3, OTHER, "photos"), &bucket));
    assert!(may_put(&service(S3, OWNER, "photos"), &bucket));
}

/// Has no values, and only says whether there is a connection.
struct Bare(Connection);

impl RequestContext for Bare {
    fn values(&self, _key: &ConditionKey) -> Values<'_> {
        Values::Absent
    }

    fn connection(&self) -> Connection {
        self.0
    }
}

#[test]
fn conditions_on_the_address_apply_only_while_there_is_a_connection() {
    let answers = |statements: Value| {
        let bucket = bucket_with(&json!({"Statement": statements}));
        [Connection::Present, Connection::Absent, Connection::Past].map(|connection| {
            let question = Question {
                principal: &service(S3, OWNER, "source").principal,
                identity_policies: &[],
                ceilings: &[],
                action: Action::PutObject,
                resource: AccessedResource::Keys { bucket: &bucket, prefix: "" },
                context: &Bare(connection),
            };
            decide(&question).is_allowed()
        })
    };
    let conditional = |effect, operator: &str, key: &str| {
        let mut statement = statement(effect, json!({"Service": S3}));
        statement["Condition"] = json!({operator: {key: "192.0.2.1"}});
        statement
    };
    let allow = statement("Allow", json!({"Service": S3}));
    assert_eq!(answers(json!([allow, conditional("Deny", "NotIpAddress", "aws:SourceIp")])), [false, true, true]);
    assert_eq!(answers(json!([conditional("Allow", "IpAddress", "aws:SourceIp")])), [false, false, true]);
    assert_eq!(answers(json!([allow, conditional("Deny", "StringNotEquals", "aws:Referer")])), [false, false, true]);
    assert_eq!(answers(json!([allow, conditional("Deny", "StringNotEquals", "aws:SourceArn")])), [false; 3]);
}
