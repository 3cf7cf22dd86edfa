//! Tests of ACLs: the grants of canned ACLs, the actions that each permission allows, the stored bytes, and a table of
//! the rights of anonymous callers and other accounts.

use bytes::Bytes;
use cairn_policy::limits::ACL_GRANTS_MAX;
use cairn_policy::{AccessedResource, Acl, AclError, AclTarget, Action, Allowed, BucketAccess, Decision, ObjectState};
use cairn_types::CanonicalId;
use cairn_types::record::{FieldError, Record};
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, Permission};
use proptest::prelude::{Just, Strategy, any, prop_assert_eq, prop_oneof, proptest};

use crate::support;
use crate::support::{Caller, OTHER, OWNER, THIRD, bucket_canned, canonical, object_acl, private_bucket};

const PERMISSIONS: [Permission; 5] =
    [Permission::Read, Permission::Write, Permission::ReadAcp, Permission::WriteAcp, Permission::FullControl];
const GROUPS: [Group; 3] = [Group::AllUsers, Group::AuthenticatedUsers, Group::LogDelivery];

/// Formats each grant as in `b FULL_CONTROL`. An account is shown as the first digit of its id: `a` for `OWNER`, `b`
/// for `OTHER`.
fn shown(acl: &Acl) -> Vec<String> {
    let grantee = |grantee: &Grantee| match grantee {
        Grantee::Account(account) => account.digits[..1].to_owned(),
        Grantee::Group(group) => format!("{group:?}"),
    };
    acl.grants.iter().map(|grant| format!("{} {}", grantee(&grant.grantee), grant.permission.as_str())).collect()
}

#[test]
fn canned_acls_have_the_same_grants_as_in_s3() {
    use CannedAcl::{
        AuthenticatedRead, AwsExecRead, BucketOwnerFullControl, BucketOwnerRead, LogDeliveryWrite, Private, PublicRead,
        PublicReadWrite,
    };
    let owners = ["b FULL_CONTROL"];
    let of_bucket: &[(CannedAcl, &[&str])] = &[
        (Private, &[]),
        (PublicRead, &["AllUsers READ"]),
        (PublicReadWrite, &["AllUsers READ", "AllUsers WRITE"]),
        (AuthenticatedRead, &["AuthenticatedUsers READ"]),
        (AwsExecRead, &[]),
        (BucketOwnerRead, &[]),
        (BucketOwnerFullControl, &[]),
        (LogDeliveryWrite, &["LogDelivery WRITE", "LogDelivery READ_ACP"]),
    ];
    let of_object = |canned, more: &'static [&'static str]| match canned {
        BucketOwnerRead => &["a READ"][..],
        BucketOwnerFullControl => &["a FULL_CONTROL"],
        _ => more,
    };
    let (owner, bucket_owner) = (canonical(OTHER), canonical(OWNER));
    for (canned, more) in of_bucket.iter().copied() {
        let on_bucket = Acl::canned(canned, AclTarget::Bucket { owner: &owner }).expect("an ACL of buckets");
        assert_eq!(shown(&on_bucket), [&owners[..], more].concat(), "{canned:?}");
        match Acl::canned(canned, AclTarget::Object { owner: &owner, bucket_owner: &bucket_owner }) {
            Ok(acl) => assert_eq!(shown(&acl), [&owners[..], of_object(canned, more)].concat(), "{canned:?}"),
            Err(error) => assert_eq!((canned, error), (LogDeliveryWrite, AclError::NotOfObjects)),
        }
        // If one account owns both the bucket and the object, that account gets only one grant.
        if let Ok(acl) = Acl::canned(canned, AclTarget::Object { owner: &owner, bucket_owner: &owner }) {
            assert_eq!(shown(&acl), [&owners[..], more].concat(), "{canned:?}");
        }
        assert_eq!(CannedAcl::from_name(canned.as_str()), Some(canned));
    }
    assert_eq!(of_bucket.len(), CannedAcl::ALL.len());
    for text in ["", "Private", "default", "public"] {
        assert_eq!(CannedAcl::from_name(text), None);
    }
}

#[test]
fn printed_permissions_and_groups_are_parsed_back() {
    for permission in PERMISSIONS {
        assert_eq!(Permission::from_name(permission.as_str()), Some(permission));
    }
    for group in GROUPS {
        assert_eq!(Group::from_uri(group.uri()), Some(group));
        assert_eq!(group.is_public(), group != Group::LogDelivery);
    }
    assert_eq!(Permission::from_name("read"), None);
    assert_eq!(Group::from_uri("http://acs.amazonaws.com/groups/global/Everybody"), None);
}

/// Lists all actions that a permission allows.
fn allowed(on_bucket: bool, permission: Permission) -> Vec<Action> {
    let acl = Acl::new(vec![Grant::to_account(&canonical(OTHER), permission)]).expect("few grants");
    let owner = canonical(OWNER);
    let caller = Caller::account(OTHER);
    let is_allowed = |action: &Action| {
        if *action == Action::GetCallerIdentity {
            return false;
        }
        let (bucket_acl, state) = match on_bucket {
            true => (Some(acl.clone()), ObjectState::Absent),
            false => (None, ObjectState::Present { owner: &owner, acl: Some(&acl) }),
        };
        let bucket = BucketAccess { acl: bucket_acl, ..private_bucket() };
        caller.ask_object(*action, &bucket, "k", state).is_allowed()
    };
    Action::ALL.iter().copied().filter(is_allowed).collect()
}

#[test]
fn a_permission_allows_the_same_actions_as_in_s3() {
    use Action as A;
    let on_bucket = [
        vec![A::ListBucket, A::ListBucketVersions, A::ListBucketMultipartUploads],
        vec![A::PutObject, A::PutObjectAcl, A::PutObjectTagging, A::DeleteObject],
        vec![A::GetBucketAcl],
        vec![A::PutBucketAcl],
    ];
    let on_object = [
        vec![
            A::GetObject,
            A::GetObjectVersion,
            A::GetObjectAttributes,
            A::GetObjectVersionAttributes,
            A::GetObjectTorrent,
            A::GetObjectVersionTorrent,
        ],
        vec![],
        vec![A::GetObjectAcl, A::GetObjectVersionAcl],
        vec![A::PutObjectAcl, A::PutObjectVersionAcl],
    ];
    for (is_bucket, table) in [(true, on_bucket), (false, on_object)] {
        for (permission, mut wanted) in PERMISSIONS.into_iter().zip(table.clone()) {
            wanted.sort();
            assert_eq!(allowed(is_bucket, permission), wanted, "{permission:?}");
        }
        let mut all = table.concat();
        all.sort();
        assert_eq!(allowed(is_bucket, Permission::FullControl), all);
    }
}

#[test]
fn grants_to_groups_reach_the_right_callers() {
    for (group, anonymous, known) in
        [(Group::AllUsers, true, true), (Group::AuthenticatedUsers, false, true), (Group::LogDelivery, false, false)]
    {
        let acl = Acl::new(vec![Grant::to_group(group, Permission::Read)]).expect("few grants");
        assert!(acl.grants(&Grantee::Group(group), Permission::Read));
        assert!(!acl.grants(&Grantee::Group(group), Permission::Write));
        let bucket = BucketAccess { acl: Some(acl), ..private_bucket() };
        assert_eq!(Caller::anonymous().may(Action::ListBucket, &bucket), anonymous);
        assert_eq!(Caller::account(OTHER).may(Action::ListBucket, &bucket), known);
        // A user of another account also needs an identity policy. A user of the owner's account does not.
        assert!(!Caller::user(OTHER, "Bob").may(Action::ListBucket, &bucket));
        assert_eq!(Caller::user(OTHER, "Bob").allowed("s3:*").may(Action::ListBucket, &bucket), known);
        assert_eq!(Caller::user(OWNER, "Bob").may(Action::ListBucket, &bucket), known);
    }
}

#[test]
fn write_on_a_bucket_allows_puts_and_deletes_of_own_objects() {
    let bucket = bucket_canned(CannedAcl::PublicReadWrite);
    let (of_owner, of_other) = (canonical(OWNER), canonical(OTHER));
    let present = |owner| ObjectState::Present { owner, acl: None };
    let other = Caller::account(OTHER);
    let ask = |caller: &Caller, action, state| caller.ask_object(action, &bucket, "k", state);
    assert_eq!(ask(&other, Action::PutObject, ObjectState::Unread), Decision::Allow(Allowed::BucketAcl));
    assert!(ask(&other, Action::PutObject, present(&of_owner)).is_allowed());
    assert_eq!(ask(&other, Action::DeleteObject, ObjectState::Unread), Decision::NeedsObject);
    assert!(ask(&other, Action::DeleteObject, present(&of_other)).is_allowed());
    assert!(!ask(&other, Action::DeleteObject, present(&of_owner)).is_allowed());
    assert!(!ask(&Caller::anonymous(), Action::DeleteObject, present(&of_owner)).is_allowed());
    assert!(!ask(&other, Action::DeleteObjectVersion, present(&of_other)).is_allowed());
    // A writer sets the ACL and the tags of a new object, but cannot change them on an existing object.
    for action in [Action::PutObjectAcl, Action::PutObjectTagging] {
        for caller in [&other, &Caller::anonymous()] {
            assert!(ask(caller, action, ObjectState::Absent).is_allowed());
            assert!(!ask(caller, action, present(&of_owner)).is_allowed());
            assert_eq!(ask(caller, action, ObjectState::Unread), Decision::NeedsObject);
        }
    }
}

#[test]
fn public_acls_are_those_that_grant_to_everybody() {
    for canned in CannedAcl::ALL {
        let is_public =
            matches!(canned, CannedAcl::PublicRead | CannedAcl::PublicReadWrite | CannedAcl::AuthenticatedRead);
        let acl = Acl::canned(canned, AclTarget::Bucket { owner: &canonical(OWNER) }).expect("an ACL of buckets");
        assert_eq!(acl.is_public(), is_public, "{canned:?}");
    }
    assert!(!Acl::private(&canonical(OWNER)).grants_others(&canonical(OWNER)));
    assert!(Acl::private(&canonical(OWNER)).grants_others(&canonical(OTHER)));
    let logs =
        Acl::canned(CannedAcl::LogDeliveryWrite, AclTarget::Bucket { owner: &canonical(OWNER) }).expect("an ACL");
    assert!(logs.grants_others(&canonical(OWNER)));
}

/// The rights that ACLs give to anonymous callers and to other accounts, as in S3.
mod table {
    use super::*;

    struct AclFixture {
        bucket: BucketAccess,
        object: Option<Acl>,
    }

    impl AclFixture {
        fn new(bucket: CannedAcl, object: Option<CannedAcl>) -> Self {
            Self { bucket: bucket_canned(bucket), object: object.map(|canned| object_acl(canned, OWNER)) }
        }

        fn may(&self, caller: &Caller, action: Action) -> bool {
            let owner = canonical(OWNER);
            let state = ObjectState::Present { owner: &owner, acl: self.object.as_ref() };
            caller.ask_object(action, &self.bucket, "k", state).is_allowed()
        }

        fn get_put_delete(&self, caller: &Caller) -> [bool; 3] {
            [Action::GetObject, Action::PutObject, Action::DeleteObject].map(|action| self.may(caller, action))
        }
    }

    #[test]
    fn a1_a_public_bucket_allows_listing_but_not_reading_objects() {
        // In S3, objects do not inherit the ACL of their bucket.
        let fixture = AclFixture::new(CannedAcl::PublicRead, None);
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false; 3]);
        assert!(Caller::anonymous().may(Action::ListBucket, &fixture.bucket));
    }

    #[test]
    fn a2_a_private_object_of_a_public_bucket_is_not_read() {
        let fixture = AclFixture::new(CannedAcl::PublicRead, Some(CannedAcl::Private));
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false; 3]);
    }

    #[test]
    fn a3_a_public_object_of_a_private_bucket_is_read() {
        let fixture = AclFixture::new(CannedAcl::Private, Some(CannedAcl::PublicRead));
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [true, false, false]);
        assert!(!Caller::anonymous().may(Action::ListBucket, &fixture.bucket));
    }

    #[test]
    fn a4_anonymous_callers_can_put_into_a_public_bucket_but_cannot_use_multipart_uploads() {
        let bucket = bucket_canned(CannedAcl::PublicReadWrite);
        let ask = |state| Caller::anonymous().ask_object(Action::PutObject, &bucket, "k", state);
        assert!(ask(ObjectState::Absent).is_allowed());
        assert_eq!(ask(ObjectState::Unread), Decision::NeedsObject);
        assert!(!ask(ObjectState::Upload { initiator: None }).is_allowed());
    }

    #[test]
    fn a5_anonymous_callers_cannot_overwrite_an_object_with_an_acl() {
        let fixture = AclFixture::new(CannedAcl::PublicReadWrite, Some(CannedAcl::Private));
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false; 3]);
        assert_eq!(fixture.get_put_delete(&Caller::account(OTHER)), [false, true, false]);
        let fixture = AclFixture::new(CannedAcl::PublicReadWrite, None);
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false, true, false]);
    }

    #[test]
    fn a6_only_the_owners_account_reads_and_changes_acls() {
        let on_bucket = [Action::GetBucketAcl, Action::PutBucketAcl];
        let on_object = [Action::GetObjectAcl, Action::PutObjectAcl];
        for canned in CannedAcl::ALL.into_iter().filter(|canned| *canned != CannedAcl::LogDeliveryWrite) {
            let fixture = AclFixture::new(canned, Some(canned));
            for (caller, may) in [
                (Caller::anonymous(), false),
                (Caller::account(OTHER), false),
                (Caller::user(OTHER, "Bob").allowed("s3:*"), false),
                (Caller::account(OWNER), true),
                (Caller::user(OWNER, "Bob").allowed("s3:*"), true),
                (Caller::user(OWNER, "Bob"), false),
            ] {
                for action in on_bucket {
                    assert_eq!(caller.may(action, &fixture.bucket), may, "{canned:?} {action:?}");
                }
                for action in on_object {
                    assert_eq!(fixture.may(&caller, action), may, "{canned:?} {action:?}");
                }
            }
        }
    }

    #[test]
    fn a7_authenticated_read_needs_an_account() {
        let fixture = AclFixture::new(CannedAcl::AuthenticatedRead, Some(CannedAcl::AuthenticatedRead));
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false; 3]);
        assert_eq!(fixture.get_put_delete(&Caller::account(THIRD)), [true, false, false]);
        assert!(Caller::account(THIRD).may(Action::ListBucket, &fixture.bucket));
    }

    #[test]
    fn a8_anonymous_callers_cannot_use_a_private_bucket() {
        let fixture = AclFixture::new(CannedAcl::Private, None);
        assert_eq!(fixture.get_put_delete(&Caller::anonymous()), [false; 3]);
        let decision = Caller::anonymous().ask(Action::ListBucket, AccessedResource::Bucket(&fixture.bucket));
        assert!(matches!(decision, Decision::Deny(_)));
    }
}

fn any_grantee() -> impl Strategy<Value = Grantee> {
    prop_oneof![
        "[0-9a-f]{64}".prop_map(|digits| Grantee::Account(CanonicalId { digits })),
        (0..GROUPS.len()).prop_map(|index| Grantee::Group(GROUPS[index])),
        Just(Grantee::default()),
    ]
}

proptest! {
    #![proptest_config(support::cases(256))]

    #[test]
    fn acls_survive_their_encoding(grants in proptest::collection::vec((any_grantee(), 0..PERMISSIONS.len()), 0..9)) {
        let grant = |(grantee, index): (Grantee, usize)| Grant { grantee, permission: PERMISSIONS[index] };
        let acl = Acl::new(grants.into_iter().map(grant).collect()).expect("few grants");
        prop_assert_eq!(Acl::decode(acl.encode()), Ok(acl));
    }

    #[test]
    fn decoding_arbitrary_bytes_as_an_acl_never_panics(bytes in any::<Vec<u8>>()) {
        let _ = Acl::decode(bytes);
    }
}

#[test]
fn golden_bytes_stay() {
    let owner = CanonicalId { digits: "ab".to_owned() };
    let acl = Acl::new(vec![
        Grant::to_account(&owner, Permission::FullControl),
        Grant::to_account(&owner, Permission::Read),
        Grant::to_group(Group::AllUsers, Permission::Read),
        Grant::to_group(Group::AuthenticatedUsers, Permission::Write),
        Grant::to_group(Group::LogDelivery, Permission::ReadAcp),
        Grant::to_group(Group::AllUsers, Permission::WriteAcp),
    ])
    .expect("few grants");
    let golden = "0a0a0a060a040a02616210050a080a060a040a0261620a040a0210010a060a021002100\
                  20a060a02100310030a060a0210011004";
    let bytes = hex::encode(acl.encode());
    assert_eq!(bytes, golden);
    assert_eq!(Acl::decode(Bytes::from(hex::decode(golden).expect("hex"))), Ok(acl));
}

#[test]
fn unknown_fields_are_kept_and_unknown_grants_are_refused() {
    let newer = Bytes::from_static(b"\x12\x02hi");
    let acl = Acl::decode(newer.clone()).expect("a newer ACL");
    assert_eq!((acl.grants.len(), acl.encode()), (0, newer));
    // An unknown permission or group must not be mistaken for a known one.
    for unknown in [&b"\x0a\x06\x0a\x02\x10\x01\x10\x06"[..], b"\x0a\x04\x0a\x02\x10\x05", b"\x0a\x02\x18\x01"] {
        assert!(matches!(Acl::decode(Bytes::copy_from_slice(unknown)), Err(FieldError::OutOfRange | FieldError::Form)));
    }
}

#[test]
fn an_acl_has_at_most_a_hundred_grants() {
    let grants = vec![Grant::to_group(Group::AllUsers, Permission::Read); ACL_GRANTS_MAX];
    assert!(Acl::new(grants.clone()).is_ok());
    assert_eq!(Acl::new([grants, vec![Grant::default()]].concat()), Err(AclError::TooManyGrants));
}

#[test]
fn the_acl_format_page_documents_every_field() {
    let page = include_str!("../../../../docs/internals/formats/acl.md");
    let source = concat!(include_str!("../acl.rs"), include_str!("../../../base/types/s3/acl.rs"));
    let mut rows = 0;
    for line in source.lines().filter_map(|line| line.trim().strip_suffix(',')) {
        let Some((tag, rest)) = line.split_once(" => ").filter(|(tag, _)| tag.parse::<u32>().is_ok()) else { continue };
        let name = rest.trim_start_matches("pub ").split([':', '(']).next().expect("a name");
        assert!(page.contains(&format!("| {tag} | `{name}` |")), "not documented: {line}");
        rows += 1;
    }
    assert_eq!(rows, 14);
}
