//! The ACLs of OSS and the policies of RAM.

use cairn_policy::{
    AccessedResource, Acl, AclTarget, Action, ActionScope, BucketAccess, Decision, IdentityPolicy, ObjectState,
    PolicyError, require_format_1,
};
use cairn_types::record::Record;
use cairn_types::s3::{CannedAcl, Grant, Group, OssAcl, Permission};
use serde_json::{Value as Json, json};

use crate::support::{
    Caller, OTHER, OWNER, THIRD, bucket_with, canonical, parse_bucket_policy, private_bucket, session,
};

fn ram(statement: Json) -> Json {
    json!({"Version": "1", "Statement": [statement]})
}

fn rule(effect: &str, action: &str, resource: &str) -> Json {
    ram(json!({"Effect": effect, "Action": action, "Resource": resource}))
}

fn allowed(action: &str, resource: &str) -> Caller {
    Caller::user(OWNER, "ann").with(&rule("Allow", action, resource))
}

fn may(caller: &Caller, action: Action) -> bool {
    match action.scope() {
        ActionScope::Bucket => caller.may(action, &private_bucket()),
        _ => caller.may_on_object(action, &private_bucket(), "k"),
    }
}

#[test]
fn the_acl_of_an_object_wins_over_that_of_its_bucket() {
    let owner = canonical(OWNER);
    let (on_bucket, on_object) =
        (AclTarget::Bucket { owner: &owner }, AclTarget::Object { owner: &owner, bucket_owner: &owner });
    for of_bucket in [OssAcl::Private, OssAcl::PublicRead, OssAcl::PublicReadWrite] {
        let bucket = BucketAccess { acl: Acl::of_oss(of_bucket, on_bucket), ..private_bucket() };
        assert_eq!(bucket.acl.as_ref().and_then(|acl| acl.to_oss(on_bucket)), Some(of_bucket));
        for of_object in OssAcl::ALL {
            let acl = Acl::of_oss(of_object, on_object);
            let state = ObjectState::Present { owner: &owner, acl: acl.as_ref() };
            let effective = if of_object == OssAcl::Default { of_bucket } else { of_object };
            for caller in [Caller::anonymous(), Caller::account(OTHER)] {
                let may = |action| caller.ask_object(action, &bucket, "k", state).is_allowed();
                assert_eq!(may(Action::GetObject), effective.is_public());
                assert_eq!(
                    [Action::PutObject, Action::DeleteObject].map(may),
                    [effective == OssAcl::PublicReadWrite; 2]
                );
                assert_eq!(
                    [Action::GetObjectAcl, Action::PutObjectAcl, Action::DeleteObjectVersion].map(may),
                    [false; 3]
                );
                assert!(!caller.may(Action::ListBucket, &bucket));
            }
        }
        let unread = Caller::anonymous().ask_object(Action::PutObject, &bucket, "k", ObjectState::Unread);
        assert_eq!(unread == Decision::NeedsObject, of_bucket == OssAcl::PublicReadWrite);
    }
    assert_eq!(Acl::canned(CannedAcl::PublicRead, on_bucket).expect("an ACL").to_oss(on_bucket), None);
}

#[test]
fn the_group_of_oss_keeps_its_bytes() {
    let acl = Acl::new(vec![Grant::to_group(Group::OssUsers, Permission::Write)]).expect("few");
    assert_eq!(hex::encode(acl.encode()), "0a060a0210041002");
    assert_eq!(Acl::decode(acl.encode()), Ok(acl));
}

#[test]
fn every_action_on_buckets_and_objects_has_a_name_in_ram() {
    let scopes = [ActionScope::Bucket, ActionScope::Object, ActionScope::OwnedObject];
    for &action in Action::ALL.iter().filter(|action| scopes.contains(&action.scope())) {
        let name = format!("oss:{}", action.as_str().split_once(':').expect("a service").1);
        assert!(may(&allowed(&name, "acs:oss:*:*:*"), action), "{name}");
        assert!(!may(&allowed("*", "*").with(&rule("Deny", "oss:*", "acs:oss:*:*:*")), action), "{name}");
    }
    assert!(
        !allowed("oss:*", "*").ask(Action::CreateUser, AccessedResource::Named("arn:aws:iam::1:user/a")).is_allowed()
    );
}

#[test]
fn an_action_on_live_channels_is_accepted_and_grants_nothing() {
    let caller = allowed("oss:PostVodPlaylist", "*");
    assert!(!may(&caller, Action::PutObject) && !may(&caller, Action::ListBucket));
}

#[test]
fn a_part_of_a_right_never_grants_the_whole_and_always_denies_it() {
    let (part, whole) = ("oss:DeleteBucketLifecycle", Action::PutLifecycleConfiguration);
    assert!(!may(&allowed("oss:Delete*", "*"), whole));
    assert!(!may(&allowed("oss:*", "*").with(&rule("Deny", part, "*")), whole));
    let ann = |statement| Caller::user(OWNER, "ann").with(&ram(statement));
    assert!(!may(&ann(json!({"Effect": "Allow", "NotAction": part, "Resource": "*"})), whole));
    assert!(may(&ann(json!({"Effect": "Allow", "Action": [part, "oss:PutBucketLifecycle"], "Resource": "*"})), whole));
    let alone = IdentityPolicy::parse(rule("Allow", part, "*").to_string().as_bytes());
    assert!(matches!(alone, Err(PolicyError::ActionNeedsWider { .. })));
}

#[test]
fn a_resource_names_a_bucket_its_objects_and_their_account() {
    for (resource, expected) in [
        ("acs:oss:*:*:*", [true, true]),
        ("acs:oss:::examplebucket", [true, false]),
        ("acs:oss::*:examplebucket/", [true, false]),
        ("acs:oss:*:*:*/", [false, false]),
        ("acs:oss:*:111111111111:examplebucket/?", [false, true]),
        ("acs:oss:*:222222222222:*", [false, false]),
        ("acs:oss:*:*:example", [false, false]),
    ] {
        let caller = allowed("oss:*", resource);
        assert_eq!([Action::ListBucket, Action::GetObject].map(|action| may(&caller, action)), expected, "{resource}");
    }
}

#[test]
fn unknown_names_are_refused() {
    for (action, resource) in [
        ("oss:Fly", "*"),
        ("s3:GetObject", "*"),
        ("ecs:*", "*"),
        ("oss:*", "arn:aws:s3:::b"),
        ("oss:*", "acs:oss:*:*:"),
        ("oss:*", "acs:oss:cn-hangzhou:*:b"),
        ("oss:*", "acs:oss:*:1234567890123456:b"),
    ] {
        assert!(
            IdentityPolicy::parse(rule("Deny", action, resource).to_string().as_bytes()).is_err(),
            "{action} {resource}"
        );
    }
    let nobody_spared = ram(json!({"Effect": "Deny", "NotPrincipal": [], "Action": "oss:*", "Resource": "*"}));
    assert!(parse_bucket_policy(&nobody_spared.to_string()).is_err());
    assert!(require_format_1(rule("Allow", "oss:*", "*").to_string().as_bytes()).is_err());
}

#[test]
fn principals_are_accounts_users_and_sessions() {
    let bucket = |principal: Json| {
        bucket_with(&ram(json!({"Effect": "Allow", "Principal": principal, "Action": "oss:*", "Resource": "*"})))
    };
    for (principal, caller) in [
        ("222222222222", Caller::account(OTHER)),
        ("acs:ram::222222222222:root", Caller::account(OTHER)),
        ("acs:ram::111111111111:user/ann", Caller::user(OWNER, "ann")),
        ("arn:sts::111111111111:assumed-role/app/s", Caller::new(session(OWNER, "app"))),
        ("arn:sts::111111111111:assumed-role/app/*", Caller::new(session(OWNER, "app"))),
    ] {
        let bucket = bucket(json!([principal]));
        assert!(caller.may(Action::ListBucket, &bucket), "{principal}");
        for other in [Caller::account(THIRD), Caller::user(OWNER, "bob"), Caller::new(session(OWNER, "other"))] {
            assert!(!other.may(Action::ListBucket, &bucket), "{principal}");
        }
    }
    assert!(Caller::anonymous().may(Action::ListBucket, &bucket(json!([]))));
}

#[test]
fn conditions_take_the_values_of_ram() {
    for (condition, key, good, bad) in [
        (
            json!({"IpAddress": {"acs:SourceIp": "10.1.*.*"}, "StringLike": {"acs:SourceVpc": "*"}}),
            "aws:SourceIp",
            "10.1.2.3",
            "10.2.0.1",
        ),
        (json!({"StringEquals": {"acs:SecureTransport": "HTTPS"}}), "aws:SecureTransport", "true", "false"),
        (json!({"StringEquals": {"oss:TLSVersion": "TLSv1.3"}}), "s3:TlsVersion", "1.3", "1.2"),
        (json!({"NumericLessThan": {"oss:MaxKeys": 10}}), "s3:max-keys", "9", "10"),
        (
            json!({"DateLessThan": {"acs:CurrentTime": "2030-01-01T08:00:00+08:00"}}),
            "aws:CurrentTime",
            "2029-12-31T23:00:00Z",
            "2030-01-01T01:00:00Z",
        ),
    ] {
        let policy =
            ram(json!({"Effect": "Allow", "Action": "oss:ListObjects", "Resource": "*", "Condition": condition}));
        let lists = |value| may(&Caller::user(OWNER, "ann").with(&policy).says(key, value), Action::ListBucket);
        assert_eq!([good, bad].map(lists), [true, false], "{key}");
    }
}
