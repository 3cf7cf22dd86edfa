//! Decisions about "some key", and the buckets and folders that policies name.

use cairn_policy::{AccessedResource, Action, BucketAccess, ObjectState, Question, named_buckets, named_prefixes};
use proptest::prelude::{any, prop_assert, proptest};
use serde_json::{Value, json};

use crate::support::{Caller, OWNER, bucket_with, cases, policy_of, private_bucket};

fn allow(action: &str, resource: &str) -> Value {
    policy_of(json!({"Effect": "Allow", "Action": action, "Resource": format!("arn:aws:s3:::{resource}")}))
}

fn may_below(caller: &Caller, bucket: &BucketAccess, prefix: &str) -> bool {
    caller.ask(Action::PutObject, AccessedResource::SomeKey { bucket, prefix, state: ObjectState::Absent }).is_allowed()
}

fn question<'a>(caller: &'a Caller, action: Action, resource: AccessedResource<'a>) -> Question<'a> {
    let Caller { principal, policies, ceilings, facts } = caller;
    Question { principal, identity_policies: policies, ceilings, action, resource, context: facts }
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn a_prefix_is_never_denied_if_a_key_below_it_is_allowed(
        patterns in ["[ab*?]{1,4}", "[ab*?]{1,4}"],
        negated in any::<[bool; 2]>(),
        prefix in "[ab]{0,2}",
        rest in "[ab]{1,2}",
    ) {
        let mut ann = Caller::user(OWNER, "ann");
        for ((effect, pattern), is_negated) in ["Allow", "Deny"].into_iter().zip(patterns).zip(negated) {
            let element = if is_negated { "NotResource" } else { "Resource" };
            let arn = format!("arn:aws:s3:::examplebucket/{pattern}");
            ann = ann.with(&policy_of(json!({"Effect": effect, "Action": "s3:*", element: arn})));
        }
        let bucket = private_bucket();
        let is_allowed = ann.may_on_object(Action::PutObject, &bucket, &format!("{prefix}{rest}"));
        prop_assert!(!is_allowed || may_below(&ann, &bucket, &prefix));
    }
}

#[test]
fn a_variable_has_its_value_for_some_key() {
    let ann = Caller::user(OWNER, "ann").with(&allow("s3:PutObject", "examplebucket/home/${aws:username}/*"));
    let answers = ["", "home/", "home/ann/x", "home/bob/"].map(|prefix| may_below(&ann, &private_bucket(), prefix));
    assert_eq!(answers, [true, true, true, false]);
}

#[test]
fn a_grant_to_anybody_does_not_give_its_folder_away() {
    let resource = "arn:aws:s3:::examplebucket/secret/*";
    let bucket =
        bucket_with(&policy_of(json!({"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resource})));
    let ann = Caller::user(OWNER, "ann");
    assert_eq!(["s", "secret/"].map(|prefix| may_below(&ann, &bucket, prefix)), [false, true]);
    assert!(named_prefixes(&question(&ann, Action::PutObject, AccessedResource::Bucket(&bucket))).is_empty());
}

#[test]
fn a_wildcard_in_the_bucket_names_folders_only_in_matching_buckets() {
    let ann = Caller::user(OWNER, "ann").with(&allow("s3:*", "example*/in/*.csv")).with(&allow("s3:*", "*-logs/*"));
    let named = named_prefixes(&question(&ann, Action::PutObject, AccessedResource::Bucket(&private_bucket())));
    assert_eq!(Vec::from_iter(named), ["in/"]);
}

#[test]
fn buckets_are_named_with_their_namespace_and_objects_name_none() {
    let other = policy_of(json!({"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3::lab:samples"}));
    let ann =
        Caller::user(OWNER, "ann").with(&allow("s3:*", "of-${aws:username}")).with(&allow("s3:*", "a*/*")).with(&other);
    let named = named_buckets(&question(&ann, Action::ListBucket, AccessedResource::OwnAccount));
    assert!(!named.has_wildcard);
    assert_eq!(Vec::from_iter(named.names), ["lab:samples", "of-ann"]);
}
