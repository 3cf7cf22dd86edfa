//! The ACL that a request asks for: the name of a predefined ("canned") ACL such as `public-read`, grants in the
//! `x-amz-grant-*` headers, or a document.

use cairn_types::s3::{CannedAcl, Group, Permission};

use super::AccessControlPolicy;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::limits::ACL_GRANTS_MAX;

/// The ACL in the headers of a request.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum RequestedAcl {
    /// The headers contain no ACL. A new bucket or object is then private.
    #[default]
    Unspecified,
    /// `x-amz-acl`.
    Canned(CannedAcl),
    /// `x-amz-grant-*`.
    Grants(Vec<RequestedGrant>),
}

impl RequestedAcl {
    /// Reads the headers.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for a canned ACL together with grants; `InvalidArgument` for malformed values;
    /// `MalformedACLError` for more than [`ACL_GRANTS_MAX`] grants.
    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let canned = headers.text("x-amz-acl")?.map(parse_canned).transpose()?;
        let mut grants = Vec::new();
        for permission in Permission::ALL {
            let name = permission.header_name();
            let Some(text) = headers.nonempty(name)? else { continue };
            let grantees = parse_grantees(name, text)?.into_iter();
            grants.extend(grantees.map(|grantee| RequestedGrant { grantee, permission }));
        }
        if grants.len() > ACL_GRANTS_MAX {
            return Err(S3ErrorCode::MalformedACLError.into());
        }
        match (canned, grants.is_empty()) {
            (None, true) => Ok(Self::Unspecified),
            (Some(canned), true) => Ok(Self::Canned(canned)),
            (None, false) => Ok(Self::Grants(grants)),
            (Some(_), false) => {
                let message = "Specifying both Canned ACLs and Header Grants is not allowed";
                Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
            }
        }
    }
}

fn parse_canned(text: &str) -> Result<CannedAcl, S3Error> {
    CannedAcl::from_name(text).ok_or_else(|| S3Error::invalid_argument("x-amz-acl", text, "Invalid canned ACL"))
}

/// A new ACL for a bucket or an object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplacementAcl {
    Canned(CannedAcl),
    /// Grants from headers. The owner stays the same.
    Grants(Vec<RequestedGrant>),
    /// A document, which also names the owner.
    Policy(AccessControlPolicy),
}

impl ReplacementAcl {
    /// Reads the new ACL from the headers or the body of `PutBucketAcl` or `PutObjectAcl`.
    ///
    /// # Errors
    ///
    /// `UnexpectedContent` if the request has both ACL headers and a body; `MissingSecurityHeader` if it has neither.
    /// An invalid body gets the errors of [`AccessControlPolicy::parse`].
    pub fn new(requested: RequestedAcl, body: &[u8]) -> Result<Self, S3Error> {
        match requested {
            RequestedAcl::Unspecified if body.is_empty() => {
                let message = "Your request was missing a required header: x-amz-acl";
                Err(S3Error::with_message(S3ErrorCode::MissingSecurityHeader, message))
            }
            RequestedAcl::Unspecified => AccessControlPolicy::parse(body).map(Self::Policy),
            _ if !body.is_empty() => Err(S3ErrorCode::UnexpectedContent.into()),
            RequestedAcl::Canned(canned) => Ok(Self::Canned(canned)),
            RequestedAcl::Grants(grants) => Ok(Self::Grants(grants)),
        }
    }
}

/// The receiver of a grant, as the request names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RequestedGrantee {
    /// An account by its canonical id (the id that S3 uses for an account in ACLs).
    Canonical(String),
    /// An account by its e-mail address.
    Email(String),
    Group(Group),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestedGrant {
    pub grantee: RequestedGrantee,
    pub permission: Permission,
}

impl RequestedGrantee {
    /// Finds the group with this URI. An unknown URI gets `InvalidArgument`.
    pub(super) fn group(uri: &str) -> Result<Self, S3Error> {
        Group::from_uri(uri).map(Self::Group).ok_or_else(|| S3Error::invalid_argument("uri", uri, "Invalid group uri"))
    }
}

/// Reads the grantees in one header, for example `id="abc", emailAddress=bob@example.com`. A value in quotes may
/// contain commas. A value without quotes ends at a comma.
fn parse_grantees(name: &'static str, text: &str) -> Result<Vec<RequestedGrantee>, S3Error> {
    let bad = || S3Error::invalid_argument(name, text, "Argument format not recognized");
    let mut grantees = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let (kind, after) = rest.split_once('=').ok_or_else(bad)?;
        let (value, after) = split_value(after.trim_start()).ok_or_else(bad)?;
        if grantees.len() == ACL_GRANTS_MAX {
            return Err(bad());
        }
        grantees.push(grantee(kind.trim(), value).ok_or_else(bad)??);
        rest = match after.trim_start().strip_prefix(',') {
            Some(more) if !more.trim().is_empty() => more.trim_start(),
            None if after.trim().is_empty() => "",
            Some(_) | None => return Err(bad()),
        };
    }
    if grantees.is_empty() { Err(bad()) } else { Ok(grantees) }
}

/// Creates a grantee. `None` for an unknown kind or an empty value.
fn grantee(kind: &str, value: &str) -> Option<Result<RequestedGrantee, S3Error>> {
    if value.is_empty() {
        return None;
    }
    let is = |known: &str| kind.eq_ignore_ascii_case(known);
    match () {
        () if is("id") => Some(Ok(RequestedGrantee::Canonical(value.to_owned()))),
        () if is("emailAddress") => Some(Ok(RequestedGrantee::Email(value.to_owned()))),
        () if is("uri") => Some(RequestedGrantee::group(value)),
        () => None,
    }
}

/// Splits off the first value. `None` if its closing quote is missing.
fn split_value(text: &str) -> Option<(&str, &str)> {
    match text.strip_prefix('"') {
        Some(quoted) => quoted.split_once('"'),
        None => {
            let end = text.find(',').unwrap_or(text.len());
            let (value, after) = text.split_at(end);
            Some((value.trim(), after))
        }
    }
}
