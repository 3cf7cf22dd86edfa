//! Tests each rule of an access decision (see `decide/mod.rs`). `OWNER` is the account that owns the bucket; `OTHER`
//! and `THIRD` are two other accounts.

use cairn_policy::{
    AccessedResource, Acl, Action, Allowed, BucketAccess, BucketRef, Decision, Denied, IdentityPolicy, NoContext,
    ObjectState, Question, decide, denies_trusted_source,
};
use cairn_types::s3::{CannedAcl, Grant, Group, ObjectOwnership, Permission, PublicAccessBlock};
use serde_json::{Value as Json, json};

use crate::support::{
    BUCKET, Caller, OTHER, OWNER, THIRD, bucket_canned, bucket_name, bucket_with, canonical, object_acl, policy_of,
    private_bucket,
};

/// Returns a policy with one statement about the bucket and all objects in it.
fn about(effect: &str, principal: Json, action: &str) -> Json {
    policy_of(json!({"Sid": "1", "Effect": effect, "Principal": principal, "Action": action,
        "Resource": ["arn:aws:s3:::examplebucket", "arn:aws:s3:::examplebucket/*"]}))
}

fn allow(principal: Json, action: &str) -> BucketAccess {
    bucket_with(&about("Allow", principal, action))
}

fn deny(principal: Json, action: &str) -> BucketAccess {
    bucket_with(&about("Deny", principal, action))
}

/// Returns a bucket whose policy grants all actions to everybody, and also contains the statements in `denied`.
fn allow_but(mut denied: Json) -> BucketAccess {
    let mut document = about("Allow", json!("*"), "s3:*");
    let statements = document["Statement"].as_array_mut().expect("statements");
    statements.append(denied["Statement"].as_array_mut().expect("statements"));
    bucket_with(&document)
}

fn identity(effect: &str, action: &str, resource: &str) -> Json {
    policy_of(json!({"Effect": effect, "Action": action, "Resource": resource}))
}

const OTHER_ARN: &str = "arn:aws:iam::222222222222:root";
const BOB_ARN: &str = "arn:aws:iam::111111111111:user/Bob";
const OTHERS_BOB_ARN: &str = "arn:aws:iam::222222222222:user/Bob";

#[test]
fn an_action_without_a_rule_is_refused() {
    let bucket = private_bucket();
    for caller in [Caller::anonymous(), Caller::account(OTHER), Caller::user(OWNER, "Bob"), Caller::user(OTHER, "Bob")]
    {
        for action in Action::ALL.iter().filter(|action| **action != Action::GetCallerIdentity) {
            assert!(!caller.may(*action, &bucket), "{action:?} {:?}", caller.principal);
            assert!(!caller.may_on_object(*action, &bucket, "k"), "{action:?} {:?}", caller.principal);
        }
    }
}

#[test]
fn an_account_may_do_everything_with_its_own_resources() {
    let (bucket, owner) = (private_bucket(), Caller::account(OWNER));
    for action in Action::ALL.iter().filter(|action| **action != Action::GetCallerIdentity) {
        assert_eq!(owner.ask(*action, AccessedResource::Bucket(&bucket)), Decision::Allow(Allowed::Owner));
        assert!(owner.may_on_object(*action, &bucket, "k"));
        assert_eq!(owner.ask(*action, AccessedResource::OwnAccount), Decision::Allow(Allowed::Owner));
    }
    let name = bucket_name(BUCKET);
    let new = AccessedResource::NewBucket(BucketRef { namespace: "", name: &name });
    assert!(owner.ask(Action::CreateBucket, new).is_allowed());
    assert!(!Caller::anonymous().ask(Action::CreateBucket, new).is_allowed());
    assert!(!Caller::anonymous().ask(Action::ListAllMyBuckets, AccessedResource::OwnAccount).is_allowed());
}

#[test]
fn every_authenticated_caller_may_get_its_identity_even_if_denied() {
    let nothing = identity("Deny", "*", "*");
    let bob = Caller::user(OWNER, "Bob").with(&nothing);
    assert_eq!(bob.ask(Action::GetCallerIdentity, AccessedResource::OwnAccount), Decision::Allow(Allowed::Anyone));
    assert!(!Caller::anonymous().ask(Action::GetCallerIdentity, AccessedResource::OwnAccount).is_allowed());
}

#[test]
fn a_user_may_do_only_allowed_actions_on_the_named_resources() {
    let bucket = private_bucket();
    let bob = Caller::user(OWNER, "Bob")
        .with(&identity("Allow", "s3:ListBucket", "arn:aws:s3:::examplebucket"))
        .with(&identity("Allow", "s3:GetObject", "arn:aws:s3:::examplebucket/a/*"));
    assert!(bob.may(Action::ListBucket, &bucket) && !bob.may(Action::DeleteBucket, &bucket));
    assert_eq!(
        bob.ask_object(Action::GetObject, &bucket, "a/1", ObjectState::Absent),
        Decision::Allow(Allowed::IdentityPolicy { policy: 1, statement: 0 })
    );
    assert!(!bob.may_on_object(Action::GetObject, &bucket, "b/1"));
    let name = bucket_name("new-bucket");
    let new = AccessedResource::NewBucket(BucketRef { namespace: "", name: &name });
    let maker = |resource| Caller::user(OWNER, "Bob").with(&identity("Allow", "s3:CreateBucket", resource));
    assert!(maker("arn:aws:s3:::new-*").ask(Action::CreateBucket, new).is_allowed());
    assert!(!maker("arn:aws:s3:::old-*").ask(Action::CreateBucket, new).is_allowed());
    let lister = |resource| Caller::user(OWNER, "Bob").with(&identity("Allow", "s3:ListAllMyBuckets", resource));
    for (resource, may) in [("*", true), ("arn:aws:s3:::*", true), ("arn:aws:s3:::examplebucket", false)] {
        assert_eq!(
            lister(resource).ask(Action::ListAllMyBuckets, AccessedResource::OwnAccount).is_allowed(),
            may,
            "{resource}"
        );
    }
}

#[test]
fn an_explicit_deny_outweighs_everything() {
    let everything = || Caller::user(OWNER, "Bob").allowed("*");
    let denied = everything().with(&identity("Deny", "s3:DeleteObject", "*"));
    let bucket = private_bucket();
    assert_eq!(
        denied.ask_object(Action::DeleteObject, &bucket, "k", ObjectState::Unread),
        Decision::Deny(Denied::IdentityPolicy { policy: 1, statement: 0 })
    );
    assert!(denied.may_on_object(Action::PutObject, &bucket, "k"));

    let by_bucket = Decision::Deny(Denied::BucketPolicy { statement: 1 });
    let bucket = allow_but(about("Deny", json!("*"), "s3:DeleteObject"));
    for caller in [everything(), Caller::account(OWNER), Caller::account(OTHER), Caller::anonymous()] {
        assert_eq!(caller.ask_object(Action::DeleteObject, &bucket, "k", ObjectState::Unread), by_bucket);
        assert!(caller.may_on_object(Action::GetObject, &bucket, "k"));
    }
    // A deny for an account covers all its users, even if the object's owner allows the action.
    let bucket = allow_but(about("Deny", json!({"AWS": OTHER_ARN}), "s3:*"));
    let acl = object_acl(CannedAcl::PublicRead, OTHER);
    let state = ObjectState::Present { owner: &canonical(OTHER), acl: Some(&acl) };
    for caller in [Caller::account(OTHER), Caller::user(OTHER, "Bob").allowed("*")] {
        assert_eq!(caller.ask_object(Action::GetObject, &bucket, "k", state), by_bucket);
    }
    assert!(Caller::account(THIRD).ask_object(Action::GetObject, &bucket, "k", state).is_allowed());
}

#[test]
fn an_account_can_always_manage_the_policy_of_its_bucket() {
    let bucket = deny(json!("*"), "s3:*");
    let mending = [Action::GetBucketPolicy, Action::PutBucketPolicy, Action::DeleteBucketPolicy];
    for action in Action::ALL.iter().filter(|action| action.as_str().starts_with("s3:")) {
        assert_eq!(Caller::account(OWNER).may(*action, &bucket), mending.contains(action), "{action:?}");
        assert!(!Caller::user(OWNER, "Bob").allowed("*").may(*action, &bucket), "{action:?}");
        assert!(!Caller::account(OTHER).may(*action, &bucket), "{action:?}");
    }
}

#[test]
fn a_policy_is_managed_from_the_buckets_own_account_only() {
    let bucket = allow(json!("*"), "s3:*");
    for action in [Action::GetBucketPolicy, Action::PutBucketPolicy, Action::DeleteBucketPolicy] {
        for caller in [Caller::account(OTHER), Caller::user(OTHER, "Bob").allowed("*"), Caller::anonymous()] {
            let decision = caller.ask(action, AccessedResource::Bucket(&bucket));
            assert_eq!(decision, Decision::Deny(Denied::OtherAccount));
        }
        let decision = Caller::account(OTHER).ask(action, AccessedResource::Bucket(&private_bucket()));
        assert_eq!(decision, Decision::Deny(Denied::NoGrant));
        assert!(Caller::user(OWNER, "Bob").may(action, &bucket));
    }
    assert!(Caller::account(OTHER).may(Action::GetBucketPolicyStatus, &bucket));
}

#[test]
fn within_an_account_either_side_is_enough_if_it_names_the_user() {
    let bob = Caller::user(OWNER, "Bob");
    let eve = Caller::user(OWNER, "Eve");
    let bucket = allow(json!({"AWS": BOB_ARN}), "s3:GetObject");
    assert!(bob.may_on_object(Action::GetObject, &bucket, "k") && !eve.may_on_object(Action::GetObject, &bucket, "k"));
    let bucket = allow(json!("*"), "s3:GetObject");
    assert!(bob.may_on_object(Action::GetObject, &bucket, "k") && eve.may_on_object(Action::GetObject, &bucket, "k"));
    // A bucket policy that names only the account is not enough. The user also needs an identity policy.
    for principal in [json!({"AWS": "111111111111"}), json!({"CanonicalUser": canonical(OWNER).digits})] {
        let bucket = allow(principal, "s3:GetObject");
        assert!(!bob.may_on_object(Action::GetObject, &bucket, "k"));
        assert!(bob.clone().allowed("s3:GetObject").may_on_object(Action::GetObject, &bucket, "k"));
    }
}

#[test]
fn between_accounts_both_sides_are_needed() {
    for principal in [
        json!("*"),
        json!({"AWS": "222222222222"}),
        json!({"AWS": OTHER_ARN}),
        json!({"AWS": OTHERS_BOB_ARN}),
        json!({"CanonicalUser": canonical(OTHER).digits}),
    ] {
        let bucket = allow(principal.clone(), "s3:GetObject");
        let bob = Caller::user(OTHER, "Bob");
        let ask = |caller: &Caller| caller.ask_object(Action::GetObject, &bucket, "k", ObjectState::Absent);
        assert_eq!(ask(&bob), Decision::Deny(Denied::NoIdentityPolicy), "{principal}");
        let allowed = Decision::Allow(Allowed::BucketPolicy { statement: 0 });
        assert_eq!(ask(&bob.allowed("s3:GetObject")), allowed, "{principal}");
        // An account needs no identity policy. But a rule for one of its users does not cover the account.
        assert_eq!(ask(&Caller::account(OTHER)).is_allowed(), principal != json!({"AWS": OTHERS_BOB_ARN}));
        assert_eq!(ask(&Caller::account(THIRD)).is_allowed(), principal == json!("*"));
    }
    let allowed = Caller::user(OTHER, "Bob").allowed("s3:*");
    let decision = allowed.ask_object(Action::GetObject, &private_bucket(), "k", ObjectState::Absent);
    assert_eq!(decision, Decision::Deny(Denied::NoGrant));
}

#[test]
fn anonymous_callers_have_the_rights_of_everybody() {
    let ask = |bucket: &BucketAccess| Caller::anonymous().may_on_object(Action::GetObject, bucket, "k");
    assert!(ask(&allow(json!("*"), "s3:GetObject")) && ask(&allow(json!({"AWS": "*"}), "s3:GetObject")));
    for principal in
        [json!({"AWS": OTHER_ARN}), json!({"Service": "x"}), json!({"CanonicalUser": canonical(OTHER).digits})]
    {
        assert!(!ask(&allow(principal, "s3:*")));
    }
}

#[test]
fn not_principal_exempts_only_the_named_principals() {
    let bucket =
        allow_but(policy_of(json!({"Effect": "Deny", "NotPrincipal": {"AWS": [BOB_ARN, OTHER_ARN]}, "Action": "s3:*",
        "Resource": "arn:aws:s3:::examplebucket/*"})));
    for (caller, may) in [
        (Caller::user(OWNER, "Bob"), true),
        (Caller::account(OTHER), true),
        (Caller::account(OWNER), false),
        (Caller::user(OWNER, "Eve").allowed("*"), false),
        (Caller::user(OTHER, "Bob").allowed("*"), false),
        (Caller::account(THIRD), false),
        (Caller::anonymous(), false),
    ] {
        assert_eq!(caller.may_on_object(Action::GetObject, &bucket, "k"), may, "{:?}", caller.principal);
    }
}

#[test]
fn notaction_and_notresource_match_everything_except_the_listed_values() {
    let statement = json!({"Effect": "Allow", "Principal": "*", "NotAction": ["s3:Delete*", "s3:Put*"],
        "NotResource": ["arn:aws:s3:::examplebucket/secret/*"]});
    let bucket = bucket_with(&policy_of(statement));
    let anyone = Caller::anonymous();
    assert!(anyone.may_on_object(Action::GetObject, &bucket, "open/k") && anyone.may(Action::ListBucket, &bucket));
    assert!(!anyone.may_on_object(Action::GetObject, &bucket, "secret/k"));
    assert!(
        !anyone.may_on_object(Action::DeleteObject, &bucket, "open/k") && !anyone.may(Action::PutBucketAcl, &bucket)
    );
}

#[test]
fn a_user_with_a_path_is_named_with_the_path() {
    // These tests make a user's id from path and name, so this caller stands for Bob with the path `/team/x/`.
    let bob = Caller::user(OWNER, "team/x/Bob");
    let ask = |name: &str| {
        let bucket = allow(json!({"AWS": format!("arn:aws:iam::111111111111:user/{name}")}), "s3:GetObject");
        bob.may_on_object(Action::GetObject, &bucket, "k")
    };
    assert!(ask("team/x/Bob"));
    assert!(!ask("Bob") && !ask("team/Bob") && !ask("team/x/Eve"));
}

#[test]
fn a_bucket_policy_allows_nobody_to_read_objects_of_other_accounts() {
    let bucket = allow(json!("*"), "s3:*");
    let of_other = canonical(OTHER);
    let private = ObjectState::Present { owner: &of_other, acl: None };
    let owner = Caller::account(OWNER);
    for action in [Action::GetObject, Action::GetObjectAcl, Action::PutObjectAcl, Action::GetObjectTagging] {
        for caller in
            [owner.clone(), Caller::account(THIRD), Caller::anonymous(), Caller::user(OWNER, "Bob").allowed("*")]
        {
            assert!(
                !caller.ask_object(action, &bucket, "k", private).is_allowed(),
                "{action:?} {:?}",
                caller.principal
            );
        }
        assert_eq!(Caller::account(OTHER).ask_object(action, &bucket, "k", private), Decision::Allow(Allowed::Owner));
        assert!(Caller::user(OTHER, "Bob").allowed("*").ask_object(action, &bucket, "k", private).is_allowed());
        assert!(!Caller::user(OTHER, "Bob").ask_object(action, &bucket, "k", private).is_allowed());
    }
    // But the bucket's owner may delete, lock and restore all objects, and may allow others to do so.
    for action in [Action::DeleteObject, Action::DeleteObjectVersion, Action::RestoreObject, Action::PutObjectLegalHold]
    {
        assert!(owner.ask_object(action, &private_bucket(), "k", private).is_allowed());
        assert!(Caller::account(THIRD).ask_object(action, &bucket, "k", private).is_allowed());
    }
    // The bucket's owner can also deny every action on every object.
    let denying = deny(json!({"AWS": OTHER_ARN}), "s3:GetObject");
    assert!(!Caller::account(OTHER).ask_object(Action::GetObject, &denying, "k", private).is_allowed());
}

#[test]
fn bucket_owner_full_control_lets_the_owner_and_its_users_read() {
    let acl = object_acl(CannedAcl::BucketOwnerFullControl, OTHER);
    let state = ObjectState::Present { owner: &canonical(OTHER), acl: Some(&acl) };
    let bucket = private_bucket();
    let ask = |caller: Caller, action| caller.ask_object(action, &bucket, "k", state);
    assert_eq!(ask(Caller::account(OWNER), Action::GetObject), Decision::Allow(Allowed::ObjectAcl));
    assert!(ask(Caller::account(OWNER), Action::PutObjectAcl).is_allowed());
    assert!(ask(Caller::user(OWNER, "Bob").allowed("s3:GetObject"), Action::GetObject).is_allowed());
    assert!(!ask(Caller::user(OWNER, "Bob"), Action::GetObject).is_allowed());
    assert!(!ask(Caller::account(OWNER), Action::GetObjectTagging).is_allowed(), "tags are not in ACLs");
    assert!(!ask(Caller::account(THIRD), Action::GetObject).is_allowed());
}

#[test]
fn enforced_ownership_switches_acls_off_and_gives_the_bucket_all_objects() {
    let enforced = |bucket| BucketAccess { ownership: ObjectOwnership::BucketOwnerEnforced, ..bucket };
    let acl = object_acl(CannedAcl::PublicRead, OTHER);
    let state = ObjectState::Present { owner: &canonical(OTHER), acl: Some(&acl) };
    let bucket = enforced(bucket_canned(CannedAcl::PublicReadWrite));
    let ask = |caller: Caller, action| caller.ask_object(action, &bucket, "k", state).is_allowed();
    assert!(ask(Caller::account(OWNER), Action::GetObject));
    for caller in [Caller::account(OTHER), Caller::anonymous()] {
        assert!(!ask(caller.clone(), Action::GetObject) && !ask(caller.clone(), Action::PutObject));
        assert!(!caller.may(Action::ListBucket, &bucket));
    }
    // The owner of an object is known without reading the object.
    let owner = Caller::account(OWNER);
    assert!(owner.ask_object(Action::GetObject, &bucket, "k", ObjectState::Unread).is_allowed());
    let preferred = BucketAccess { ownership: ObjectOwnership::BucketOwnerPreferred, ..private_bucket() };
    assert!(Caller::anonymous().ask_object(Action::GetObject, &preferred, "k", state).is_allowed());
}

#[test]
fn ignored_public_acls_still_grant_rights_to_named_accounts() {
    let public_access_block = PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() };
    let mut acl = object_acl(CannedAcl::PublicRead, OWNER);
    acl.grants.push(Grant::to_account(&canonical(OTHER), Permission::Read));
    let owner = canonical(OWNER);
    let state = ObjectState::Present { owner: &owner, acl: Some(&acl) };
    let bucket = BucketAccess { public_access_block, ..bucket_canned(CannedAcl::PublicReadWrite) };
    let ask = |caller: Caller| caller.ask_object(Action::GetObject, &bucket, "k", state).is_allowed();
    assert!(!ask(Caller::anonymous()) && !ask(Caller::account(THIRD)) && ask(Caller::account(OTHER)));
    assert!(!Caller::anonymous().may(Action::ListBucket, &bucket));
    let authenticated = BucketAccess { public_access_block, ..bucket_canned(CannedAcl::AuthenticatedRead) };
    assert!(!Caller::account(OTHER).may(Action::ListBucket, &authenticated));
}

#[test]
fn a_restricted_public_policy_applies_only_within_the_owning_account() {
    let public_access_block = PublicAccessBlock { restrict_public_buckets: true, ..PublicAccessBlock::default() };
    let mut document = about("Allow", json!("*"), "s3:GetObject");
    let also = about("Allow", json!({"AWS": OTHER_ARN}), "s3:ListBucket")["Statement"][0].clone();
    document["Statement"].as_array_mut().expect("statements").push(also);
    let bucket = BucketAccess { public_access_block, ..bucket_with(&document) };
    let blocked = Decision::Deny(Denied::PublicAccessBlocked);
    let ask = |caller: Caller| caller.ask_object(Action::GetObject, &bucket, "k", ObjectState::Absent);
    assert_eq!(ask(Caller::anonymous()), blocked);
    assert_eq!(ask(Caller::account(OTHER)), blocked);
    assert!(ask(Caller::user(OWNER, "Bob")).is_allowed());
    // One public statement makes the whole policy public. So the statement for a named account does not count either.
    assert_eq!(Caller::account(OTHER).ask(Action::ListBucket, AccessedResource::Bucket(&bucket)), blocked);
    let tame = about("Allow", json!({"AWS": OTHER_ARN}), "s3:ListBucket");
    let bucket = BucketAccess { public_access_block, ..bucket_with(&tame) };
    assert!(Caller::account(OTHER).may(Action::ListBucket, &bucket));
    // `restrict_public_buckets` has no effect on ACLs.
    let bucket = BucketAccess { public_access_block, ..bucket_canned(CannedAcl::PublicRead) };
    assert!(Caller::anonymous().may(Action::ListBucket, &bucket));
}

#[test]
fn a_decision_that_depends_on_the_object_asks_for_it() {
    let unread =
        |caller: &Caller, action, bucket: &BucketAccess| caller.ask_object(action, bucket, "k", ObjectState::Unread);
    // Read access depends on the object's owner, which is unknown until the object is read.
    for caller in [Caller::account(OWNER), Caller::anonymous(), Caller::account(OTHER)] {
        assert_eq!(unread(&caller, Action::GetObject, &private_bucket()), Decision::NeedsObject);
    }
    // Writing does not depend on an existing object.
    assert!(unread(&Caller::account(OWNER), Action::PutObject, &private_bucket()).is_allowed());
    assert_eq!(unread(&Caller::account(OTHER), Action::PutObject, &private_bucket()), Decision::Deny(Denied::NoGrant));
    // A condition on the object's tags does depend on the object.
    for effect in ["Allow", "Deny"] {
        let document =
            policy_of(json!({"Effect": effect, "Principal": {"AWS": OTHER_ARN}, "Action": "s3:PutObjectTagging",
            "Resource": "arn:aws:s3:::examplebucket/*", "Condition": {"StringEquals":
            {"s3:ExistingObjectTag/team": "x", "s3:x-amz-acl": "1"}}}));
        let bucket = BucketAccess { ownership: ObjectOwnership::BucketOwnerEnforced, ..bucket_with(&document) };
        let caller = Caller::account(OTHER).says("s3:x-amz-acl", "1");
        assert_eq!(unread(&caller, Action::PutObjectTagging, &bucket), Decision::NeedsObject);
        assert!(unread(&Caller::account(OWNER), Action::PutObjectTagging, &bucket).is_allowed());
        // But if another condition fails already, the tags do not matter.
        let decision = unread(&Caller::account(OTHER), Action::PutObjectTagging, &bucket);
        assert_eq!(decision, Decision::Deny(Denied::NoGrant));
        let tagged = caller.says("s3:ExistingObjectTag/team", "x");
        let owner = canonical(OWNER);
        let state = ObjectState::Present { owner: &owner, acl: None };
        assert_eq!(tagged.ask_object(Action::PutObjectTagging, &bucket, "k", state).is_allowed(), effect == "Allow");
    }
    // A user's policy with a tag variable also depends on the object.
    let bucket = BucketAccess { ownership: ObjectOwnership::BucketOwnerEnforced, ..private_bucket() };
    let bob = Caller::user(OWNER, "Bob")
        .with(&policy_of(json!({"Effect": "Allow", "Action": "s3:GetObject", "Resource":
        "arn:aws:s3:::examplebucket/${s3:ExistingObjectTag/place}"})));
    assert_eq!(unread(&bob, Action::GetObject, &bucket), Decision::NeedsObject);
    assert!(bob.says("s3:ExistingObjectTag/place", "k").may_on_object(Action::GetObject, &bucket, "k"));
}

#[test]
fn the_initiator_of_an_upload_may_list_and_abort_it() {
    let bucket = bucket_canned(CannedAcl::PublicReadWrite);
    let other = canonical(OTHER);
    let begun = ObjectState::Upload { initiator: Some(&other) };
    for action in [Action::AbortMultipartUpload, Action::ListMultipartUploadParts] {
        let ask = |caller: &Caller| caller.ask_object(action, &bucket, "k", begun);
        assert_eq!(ask(&Caller::account(OTHER)), Decision::Allow(Allowed::Initiator));
        assert!(ask(&Caller::user(OTHER, "Bob").allowed("s3:*")).is_allowed());
        assert!(!ask(&Caller::user(OTHER, "Bob")).is_allowed() && !ask(&Caller::account(THIRD)).is_allowed());
        assert!(ask(&Caller::account(OWNER)).is_allowed());
    }
    assert!(Caller::account(THIRD).ask_object(Action::PutObject, &bucket, "k", begun).is_allowed());
    for state in [begun, ObjectState::Upload { initiator: None }] {
        let decision = Caller::anonymous().ask_object(Action::PutObject, &bucket, "k", state);
        assert_eq!(decision, Decision::Deny(Denied::AnonymousUpload));
    }
}

#[test]
fn a_wildcard_that_takes_rights_away_covers_the_buckets_of_every_namespace() {
    let name = bucket_name(BUCKET);
    let mut bucket = BucketAccess::private(BucketRef { namespace: "team", name: &name }, canonical(OWNER));
    bucket.acl = Some(Acl::new(vec![Grant::to_group(Group::AllUsers, Permission::Read)]).expect("few grants"));
    for (resource, is_covered) in [
        ("arn:aws:s3:::*", true),
        ("arn:aws:s3:::example*", true),
        ("arn:aws:s3:*::*", true),
        ("arn:aws:s3:::other*", false),
        ("arn:aws:s3::mate:*", false),
        ("arn:aws:s3:::examplebucket", false),
    ] {
        let denied =
            Caller::user(OTHER, "Bob").with(&identity("Allow", "s3:*", "*")).with(&identity("Deny", "s3:*", resource));
        assert_eq!(denied.may(Action::ListBucket, &bucket), !is_covered, "{resource}");
        let all_but = policy_of(json!({"Effect": "Allow", "Action": "s3:*", "NotResource": resource}));
        assert_eq!(
            Caller::user(OTHER, "Bob").with(&all_but).may(Action::ListBucket, &bucket),
            !is_covered,
            "{resource}"
        );
    }
    let allowed = Caller::user(OTHER, "Bob").with(&identity("Allow", "s3:*", "arn:aws:s3:::*"));
    assert!(!allowed.may(Action::ListBucket, &bucket));
}

#[test]
fn a_short_arn_means_the_shared_namespace_in_policies_of_other_accounts() {
    let name = bucket_name(BUCKET);
    let in_team = BucketRef { namespace: "team", name: &name };
    let mut bucket = BucketAccess::private(in_team, canonical(OWNER));
    let acl = Acl::new(vec![Grant::to_group(Group::AllUsers, Permission::Read)]).expect("few grants");
    bucket.acl = Some(acl);
    let bob = |account, resource: &str| Caller::user(account, "Bob").with(&identity("Allow", "s3:*", resource));
    for (account, resource, is_named) in [
        (OWNER, "arn:aws:s3:::examplebucket", true),
        (OWNER, "arn:aws:s3::team:examplebucket", true),
        (OWNER, "arn:aws:s3::mate:examplebucket", false),
        (OTHER, "arn:aws:s3:::examplebucket", false),
        (OTHER, "arn:aws:s3::team:examplebucket", true),
        (OTHER, "arn:aws:s3::*:examplebucket", true),
    ] {
        // A user of the owner's account needs permission from either the user's policy or the bucket. A user of the
        // other account needs both. The bucket's ACL lets everybody list the objects.
        let caller = bob(account, resource);
        assert_eq!(caller.may(Action::GetBucketTagging, &bucket), account == OWNER && is_named, "{account} {resource}");
        assert_eq!(caller.may(Action::ListBucket, &bucket), account == OWNER || is_named, "{account} {resource}");
    }
    let document = about("Allow", json!("*"), "s3:GetObject").to_string();
    let policy = cairn_policy::BucketPolicy::parse(document.as_bytes(), in_team).expect("a policy");
    let bucket = BucketAccess { policy: Some(policy.into()), ..bucket };
    assert!(Caller::anonymous().may_on_object(Action::GetObject, &bucket, "k"));
    let elsewhere = BucketRef { namespace: "", name: &name };
    let bare = BucketAccess::private(elsewhere, canonical(OWNER));
    assert!(!bob(OWNER, "arn:aws:s3::team:examplebucket").may(Action::ListBucket, &bare));
}

#[test]
fn a_right_on_all_keys_needs_an_allow_for_every_key_and_a_deny_for_none() {
    let may = |statements: &[Json]| {
        let document = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
        let policy = IdentityPolicy::parse(document.as_bytes()).expect("a policy");
        let question = Question {
            principal: &Caller::user(OWNER, "Bob").principal,
            identity_policies: &[policy.into()],
            ceilings: &[],
            action: Action::ReplicateObject,
            resource: AccessedResource::Keys { bucket: &private_bucket(), prefix: "" },
            context: &NoContext,
        };
        decide(&question).is_allowed()
    };
    let statement = |effect: &str, element: &str, resource: &str| {
        let arn = format!("arn:aws:s3:::{resource}");
        json!({"Effect": effect, "Action": "s3:*", element: arn})
    };
    // Each row has a pattern, whether it matches every key of the bucket, and whether it matches at least one key.
    for (pattern, names_all, names_any) in [
        ("*", true, true),
        ("example*", true, true),
        ("examplebucket/*", true, true),
        ("examplebucket/release/*", false, true),
        ("examplebucket/one", false, true),
        ("examplebucket/?", false, true),
        ("examplebucket/${aws:username}/*", false, true),
        ("exam?lebucket/a", false, true),
        ("*.js", false, true),
        ("examplebucket", false, false),
        ("examplebucket2/*", false, false),
    ] {
        let may_despite = |element| may(&[statement("Allow", "Resource", "*"), statement("Deny", element, pattern)]);
        assert_eq!(may(&[statement("Allow", "Resource", pattern)]), names_all, "{pattern}");
        assert_eq!(may(&[statement("Allow", "NotResource", pattern)]), !names_any, "{pattern}");
        assert_eq!(may_despite("Resource"), !names_any, "{pattern}");
        assert_eq!(may_despite("NotResource"), names_all, "{pattern}");
    }
}

#[test]
fn a_deny_that_tests_a_client_stops_a_trusted_source_only_if_it_names_replication() {
    let denies = |action: &str, condition: &Json| {
        let mut document = about("Deny", json!("*"), action);
        document["Statement"][0]["Condition"] = condition.clone();
        denies_trusted_source(&Question {
            principal: &Caller::account(OWNER).principal,
            identity_policies: &[],
            ceilings: &[],
            action: Action::ReplicateObject,
            resource: AccessedResource::Keys { bucket: &bucket_with(&document), prefix: "" },
            context: &NoContext,
        })
    };
    let outside = json!({"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}});
    assert!(!denies("s3:*", &outside) && !denies("s3:ReplicateDelete", &outside));
    assert!(denies("s3:Replicate*", &outside) && denies("s3:ReplicateObject", &outside));
    assert!(denies("s3:*", &json!({"StringNotEquals": {"aws:username": "Bob"}})));
    assert!(!denies("s3:*", &json!({"StringEquals": {"aws:username": "Bob"}})));
}
