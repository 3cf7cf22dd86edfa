//! Tests of ACLs in headers and documents.

use cairn_types::s3::{CannedAcl, Group, Permission};
use http::HeaderMap;
use http::header::{HeaderName, HeaderValue};
use proptest::prelude::proptest;

use super::{AccessControlPolicy, ReplacementAcl, RequestedAcl, RequestedGrant, RequestedGrantee};
use crate::error::S3ErrorCode;
use crate::header::RequestHeaders;
use crate::query::Query;

fn of_headers(pairs: &[(&'static str, &str)]) -> Result<RequestedAcl, S3ErrorCode> {
    let mut map = HeaderMap::new();
    for (name, value) in pairs {
        map.append(HeaderName::from_static(name), HeaderValue::from_str(value).expect("value"));
    }
    let headers = RequestHeaders::new(&map, &Query::default()).expect("small");
    RequestedAcl::of_headers(&headers).map_err(|error| error.code)
}

fn grant(grantee: RequestedGrantee, permission: Permission) -> RequestedGrant {
    RequestedGrant { grantee, permission }
}

#[test]
fn canned_acls_are_known_by_name() {
    for canned in CannedAcl::ALL {
        assert_eq!(of_headers(&[("x-amz-acl", canned.as_str())]), Ok(RequestedAcl::Canned(canned)));
    }
    for other in ["open", "PRIVATE", "public-read, private"] {
        assert_eq!(of_headers(&[("x-amz-acl", other)]), Err(S3ErrorCode::InvalidArgument), "{other}");
    }
    assert_eq!(of_headers(&[]), Ok(RequestedAcl::Unspecified));
    assert_eq!(of_headers(&[("x-amz-acl", "")]), Ok(RequestedAcl::Unspecified));
}

#[test]
fn grants_are_read_from_headers() {
    let (id, email) = (RequestedGrantee::Canonical("a,b".into()), RequestedGrantee::Email("x@y".into()));
    let all = RequestedGrantee::Group(Group::AllUsers);
    let uri = Group::AllUsers.uri();
    for (text, grantees) in [
        ("id=\"a,b\"".to_owned(), vec![id.clone()]),
        ("id=\"a,b\" , emailAddress=\"x@y\"".to_owned(), vec![id.clone(), email.clone()]),
        ("emailaddress=x@y".to_owned(), vec![email.clone()]),
        (format!("URI={uri}, ID=\"a,b\""), vec![all.clone(), id.clone()]),
        ("id = \"a,b\"".to_owned(), vec![id]),
    ] {
        let expected = grantees.into_iter().map(|grantee| grant(grantee, Permission::Read)).collect();
        assert_eq!(of_headers(&[("x-amz-grant-read", &text)]), Ok(RequestedAcl::Grants(expected)), "{text}");
    }
    let two = of_headers(&[("x-amz-grant-write-acp", "id=a"), ("x-amz-grant-full-control", "id=b")]);
    let expected = vec![
        grant(RequestedGrantee::Canonical("a".into()), Permission::WriteAcp),
        grant(RequestedGrantee::Canonical("b".into()), Permission::FullControl),
    ];
    assert_eq!(two, Ok(RequestedAcl::Grants(expected)));
}

#[test]
fn faulty_grants_are_refused() {
    let many = vec!["id=a"; 101].join(",");
    for text in [
        "a",
        "id",
        "id=",
        "id=\"\"",
        "id=\"a",
        "name=a",
        "id=a,",
        "id=a,,id=b",
        "id=\"a\"b",
        "uri=http://example.com/everyone",
        ",",
        &many,
    ] {
        assert_eq!(of_headers(&[("x-amz-grant-read", text)]), Err(S3ErrorCode::InvalidArgument), "{text}");
    }
    let both = of_headers(&[("x-amz-acl", "private"), ("x-amz-grant-read", "id=a")]);
    assert_eq!(both, Err(S3ErrorCode::InvalidRequest));
    let sixty = vec!["id=a"; 60].join(",");
    let together = of_headers(&[("x-amz-grant-read", &sixty), ("x-amz-grant-write", &sixty)]);
    assert_eq!(together, Err(S3ErrorCode::MalformedACLError));
}

const OWNER: &str = "<Owner><ID>o</ID><DisplayName>me</DisplayName></Owner>";

fn document(list: &str) -> Result<AccessControlPolicy, S3ErrorCode> {
    let body =
        format!("<AccessControlPolicy>{OWNER}<AccessControlList>{list}</AccessControlList></AccessControlPolicy>");
    AccessControlPolicy::parse(body.as_bytes()).map_err(|error| error.code)
}

fn grant_element(grantee: &str) -> String {
    format!(
        "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"X\">{grantee}</Grantee>\
         <Permission>READ_ACP</Permission></Grant>"
    )
}

#[test]
fn documents_name_all_kinds_of_grantees() {
    let uri = Group::AuthenticatedUsers.uri();
    for (grantee, expected) in [
        ("<ID>a</ID><DisplayName>n</DisplayName>".to_owned(), RequestedGrantee::Canonical("a".into())),
        ("<EmailAddress>x@y</EmailAddress>".to_owned(), RequestedGrantee::Email("x@y".into())),
        (format!("<URI> {uri} </URI>"), RequestedGrantee::Group(Group::AuthenticatedUsers)),
    ] {
        let policy = document(&grant_element(&grantee)).expect(&grantee);
        assert_eq!(policy.owner, "o");
        assert_eq!(policy.grants, [grant(expected, Permission::ReadAcp)]);
    }
    assert_eq!(document("").expect("nobody").grants, []);
    assert_eq!(document(&grant_element("<ID>a</ID>").repeat(100)).expect("a hundred").grants.len(), 100);
}

#[test]
fn faulty_documents_have_exact_codes() {
    for (list, code) in [
        (grant_element(""), S3ErrorCode::MalformedACLError),
        (grant_element("<ID/>"), S3ErrorCode::MalformedACLError),
        (grant_element("<ID>a</ID><ID>b</ID>"), S3ErrorCode::MalformedACLError),
        (grant_element("<ID>a</ID><URI>b</URI>"), S3ErrorCode::MalformedACLError),
        (grant_element("<Name>a</Name>"), S3ErrorCode::MalformedACLError),
        (grant_element("<URI>http://example.com</URI>"), S3ErrorCode::InvalidArgument),
        (grant_element("<ID>a</ID>").replace("READ_ACP", "EVERYTHING"), S3ErrorCode::MalformedACLError),
        ("<Grant><Grantee><ID>a</ID></Grantee></Grant>".to_owned(), S3ErrorCode::MalformedACLError),
        ("<Grant/>".to_owned(), S3ErrorCode::MalformedACLError),
        ("<Deny/>".to_owned(), S3ErrorCode::MalformedACLError),
        (grant_element("<ID>a</ID>").repeat(101), S3ErrorCode::MalformedACLError),
    ] {
        assert_eq!(document(&list), Err(code), "{list:.300}");
    }
    for body in [
        "<AccessControlPolicy/>".to_owned(),
        format!("<AccessControlPolicy>{OWNER}</AccessControlPolicy>"),
        "<AccessControlPolicy><AccessControlList/></AccessControlPolicy>".to_owned(),
        "<AccessControlPolicy><Owner/><AccessControlList/></AccessControlPolicy>".to_owned(),
    ] {
        let error = AccessControlPolicy::parse(body.as_bytes()).expect_err(&body);
        assert_eq!(error.code, S3ErrorCode::MalformedACLError, "{body}");
    }
}

#[test]
fn a_new_acl_comes_from_the_headers_or_the_body() {
    let canned = RequestedAcl::Canned(CannedAcl::PublicRead);
    assert_eq!(ReplacementAcl::new(canned.clone(), b""), Ok(ReplacementAcl::Canned(CannedAcl::PublicRead)));
    assert_eq!(ReplacementAcl::new(RequestedAcl::Grants(vec![]), b""), Ok(ReplacementAcl::Grants(vec![])));
    let body = format!("<AccessControlPolicy>{OWNER}<AccessControlList/></AccessControlPolicy>");
    assert!(matches!(ReplacementAcl::new(RequestedAcl::Unspecified, body.as_bytes()), Ok(ReplacementAcl::Policy(_))));
    let code = |requested, body: &[u8]| ReplacementAcl::new(requested, body).expect_err("refused").code;
    assert_eq!(code(canned, body.as_bytes()), S3ErrorCode::UnexpectedContent);
    assert_eq!(code(RequestedAcl::Grants(vec![]), body.as_bytes()), S3ErrorCode::UnexpectedContent);
    assert_eq!(code(RequestedAcl::Unspecified, b""), S3ErrorCode::MissingSecurityHeader);
}

proptest! {
    #[test]
    fn parsing_arbitrary_text_never_panics(text in "[ -~]{0,60}", pieces in "(id|uri|=|\"|,| |a){0,12}", list in "[<>/GrantID;&]{0,60}") {
        let _ = of_headers(&[("x-amz-grant-read", &text)]);
        let _ = of_headers(&[("x-amz-grant-read", &pieces)]);
        let _ = document(&list);
    }
}
