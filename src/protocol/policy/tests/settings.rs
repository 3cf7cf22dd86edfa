//! The rights that a setting needs from its author.

use cairn_policy::{Acl, AclEdit, AclTarget, Action, Author, BucketAccess, MissingRight, ObjectState, Reach, Setting};
use cairn_types::s3::{CannedAcl, OssAcl};
use serde_json::{Value as Json, json};

use crate::support::{
    BUCKET, Caller, Facts, OTHER, OWNER, bucket_policy, bucket_with, canonical, number, object_acl, policy_of,
    private_bucket,
};

fn objects(pattern: &str) -> String {
    format!("arn:aws:s3:::{BUCKET}/{pattern}")
}

fn user_denied(action: &str, resource: &str, condition: Option<Json>) -> Caller {
    let mut statement = json!({"Effect": "Deny", "Action": action, "Resource": resource});
    if let Some(condition) = condition {
        statement["Condition"] = condition;
    }
    Caller::user(OWNER, "ann").allowed("s3:*").with(&policy_of(statement))
}

fn author(caller: &Caller) -> Author<'_, impl Fn(Action, Option<String>) -> Facts> {
    let context = |_, prefix: Option<String>| {
        Facts(prefix.map(|prefix| ("s3:prefix".to_owned(), vec![prefix])).into_iter().collect())
    };
    Author { principal: &caller.principal, identity_policies: &caller.policies, ceilings: &caller.ceilings, context }
}

fn may(caller: &Caller, setting: Setting, bucket: &BucketAccess, prefix: &str) -> bool {
    author(caller).require(setting, bucket, Reach::Prefix(prefix)).is_ok()
}

#[test]
fn a_deny_forbids_a_setting_that_could_reach_one_of_its_keys() {
    let caller = user_denied("s3:GetObject", &objects("secret/*"), None);
    for setting in [Setting::ReplicationSource, Setting::Events] {
        for (prefix, wanted) in [("", false), ("sec", false), ("secret/pay", false), ("open/", true), ("secrets", true)]
        {
            assert_eq!(may(&caller, setting, &private_bucket(), prefix), wanted, "{setting:?} {prefix}");
        }
    }
}

#[test]
fn a_deny_by_tag_could_cover_any_key() {
    let condition = json!({"StringEquals": {"s3:ExistingObjectTag/class": "secret"}});
    let caller = user_denied("s3:GetObject", "*", Some(condition));
    assert!(!may(&caller, Setting::ReplicationSource, &private_bucket(), "open/"));
    assert!(!may(&caller, Setting::Events, &private_bucket(), "open/"));
}

#[test]
fn a_listing_is_decided_with_the_prefix_of_the_setting() {
    let caller = user_denied("s3:ListBucket", "*", Some(json!({"StringNotLike": {"s3:prefix": "home/ann/*"}})));
    assert!(may(&caller, Setting::KeyReport, &private_bucket(), "home/ann/"));
    assert!(!may(&caller, Setting::KeyReport, &private_bucket(), "home/"));
}

#[test]
fn replication_needs_an_allow_for_every_selected_key() {
    let reads = json!({"Effect": "Allow", "Action": "s3:GetObject", "Resource": objects("open/*")});
    let caller = Caller::user(OWNER, "ann").with(&policy_of(reads));
    assert!(may(&caller, Setting::ReplicationSource, &private_bucket(), "open/a"));
    let wide = author(&caller).require(Setting::ReplicationSource, &private_bucket(), Reach::ALL_KEYS);
    assert_eq!(wide, Err(MissingRight::NotAllowed(Action::GetObject)));
}

#[test]
fn a_deny_for_one_kms_key_forbids_the_replication_of_kms_objects() {
    let key = format!("arn:aws:kms:us-east-1:{}:key/pay", number(OWNER));
    assert!(!may(&user_denied("kms:Decrypt", &key, None), Setting::ReplicationOfKmsObjects, &private_bucket(), ""));
    assert!(may(&user_denied("s3:*", "arn:aws:s3:::*", None), Setting::ReplicationOfKmsObjects, &private_bucket(), ""));
}

#[test]
fn a_deny_for_everybody_counts_only_if_the_setting_gets_around_it() {
    let denying = |action: &str, condition: Json| {
        let statement = json!({"Effect": "Deny", "Principal": "*", "Action": action, "Resource": objects("*"), "Condition": condition});
        bucket_with(&policy_of(statement))
    };
    let caller = Caller::user(OWNER, "ann").allowed("s3:*");
    let no_hotlinks = denying("s3:GetObject", json!({"StringNotLike": {"aws:Referer": "https://example.org/*"}}));
    assert!(may(&caller, Setting::ObjectReaders, &no_hotlinks, ""));
    assert!(!may(&caller, Setting::Events, &no_hotlinks, ""));
    assert!(may(&Caller::account(OWNER), Setting::Events, &no_hotlinks, ""));
    let not_ann = denying("s3:GetObject", json!({"StringEquals": {"aws:username": "ann"}}));
    assert!(!may(&caller, Setting::ObjectReaders, &not_ann, ""));
    let only_encrypted = denying("s3:PutObject", json!({"Null": {"s3:x-amz-server-side-encryption": "true"}}));
    assert!(may(&caller, Setting::Replicas, &only_encrypted, ""));
}

#[test]
fn a_policy_cannot_give_outsiders_what_its_author_is_denied() {
    let caller = user_denied("s3:GetObject", &objects("secret/*"), None);
    let allowing = |principal: &str, action: &str, resource: &str| {
        policy_of(json!({"Effect": "Allow", "Principal": {"AWS": principal}, "Action": action, "Resource": resource}))
    };
    let is_accepted = |bucket: &BucketAccess, document: &Json| {
        author(&caller).require_for_policy(bucket, Some(&bucket_policy(document))).is_ok()
    };
    let public = allowing("*", "s3:GetObject", &objects("*"));
    for (document, wanted) in [
        (public.clone(), false),
        (allowing(&number(OTHER).to_string(), "s3:Get*", &objects("secret/pay")), false),
        (allowing("*", "s3:PutObjectAcl", &objects("*")), false),
        (allowing("*", "s3:PutBucketNotification", &format!("arn:aws:s3:::{BUCKET}")), false),
        (allowing("*", "s3:*", &objects("open/*")), true),
        (allowing("*", "s3:PutObject", &objects("*")), true),
        (allowing(&number(OWNER).to_string(), "s3:GetObject", &objects("*")), true),
    ] {
        assert_eq!(is_accepted(&private_bucket(), &document), wanted, "{document}");
    }
    assert!(is_accepted(&bucket_with(&public), &public), "the statement is not new");
}

#[test]
fn an_acl_counts_with_the_grants_that_it_adds() {
    let owner = canonical(OWNER);
    let effects = |old, new| Vec::from_iter(Setting::of_object_acl(&private_bucket(), &owner, AclEdit { old, new }));
    let private = object_acl(CannedAcl::Private, OWNER);
    let public = object_acl(CannedAcl::PublicReadWrite, OWNER);
    let open = Acl::of_oss(OssAcl::PublicReadWrite, AclTarget::Object { owner: &owner, bucket_owner: &owner });
    assert_eq!(effects(None, Some(&private)), []);
    assert_eq!(effects(Some(&public), Some(&public)), []);
    assert_eq!(effects(Some(&private), Some(&public)), [Setting::ObjectReaders]);
    assert_eq!(effects(Some(&public), open.as_ref()), [Setting::ObjectWriters]);

    let acl = Acl::of_oss(OssAcl::PublicRead, AclTarget::Bucket { owner: &owner });
    let follows_bucket = AclEdit { old: Some(&private), new: None };
    let effects = Setting::of_object_acl(&BucketAccess { acl, ..private_bucket() }, &owner, follows_bucket);
    assert_eq!(Vec::from_iter(effects), [Setting::ObjectReaders]);
}

#[test]
fn a_grant_of_writing_has_no_effect_on_an_object_of_another_account() {
    let bucket = private_bucket();
    for (account, wanted) in [(OWNER, true), (OTHER, false)] {
        let owner = canonical(account);
        let acl =
            Acl::of_oss(OssAcl::PublicReadWrite, AclTarget::Object { owner: &owner, bucket_owner: &bucket.owner });
        let state = ObjectState::Present { owner: &owner, acl: acl.as_ref() };
        for action in [Action::PutObject, Action::DeleteObject] {
            assert_eq!(Caller::anonymous().ask_object(action, &bucket, "k", state).is_allowed(), wanted, "{account}");
        }
    }
}
