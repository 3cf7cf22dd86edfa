//! The ACL that a request asks for: the name of a predefined ("canned") ACL such as `public-read`, grants in the
//! `x-amz-grant-*` headers, or a document.

use cairn_types::s3::{CannedAcl, Group, OssAcl, Permission};

use super::AccessControlPolicy;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::limits::ACL_GRANTS_MAX;
use crate::oss;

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
    /// `x-oss-acl` or `x-oss-object-acl`.
    Oss(OssAcl),
}

impl RequestedAcl {
    /// Reads the ACL of a new bucket.
    pub(crate) fn of_new_bucket(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        match headers.dialect() {
            Dialect::S3 => Self::of_headers(headers),
            Dialect::Oss => Ok(oss::acl::BUCKET_ACL.optional(headers)?.map_or(Self::Unspecified, Self::Oss)),
        }
    }

    /// Reads the ACL of a new object. OSS's `default` is the same as no ACL.
    pub(crate) fn of_new_object(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        if headers.dialect() == Dialect::S3 {
            return Self::of_headers(headers);
        }
        let named = oss::acl::OBJECT_ACL.optional(headers)?;
        Ok(named.filter(|named| *named != OssAcl::Default).map_or(Self::Unspecified, Self::Oss))
    }

    /// Reads the ACL of `CompleteMultipartUpload`. S3 takes an ACL only when an upload begins.
    pub(crate) fn of_completion(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        match headers.dialect() {
            Dialect::S3 => Ok(Self::Unspecified),
            Dialect::Oss => Self::of_new_object(headers),
        }
    }

    /// Reads the headers of `PUT ?acl`. OSS has no documents for ACLs, and so requires its header.
    pub(crate) fn of_change(headers: &RequestHeaders<'_>, in_oss: &oss::acl::AclHeader) -> Result<Self, S3Error> {
        match headers.dialect() {
            Dialect::S3 => Self::of_headers(headers),
            Dialect::Oss => in_oss.required(headers).map(Self::Oss),
        }
    }

    /// Reads the headers of S3.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for a canned ACL together with grants; `InvalidArgument` for malformed values;
    /// `MalformedACLError` for more than [`ACL_GRANTS_MAX`] grants.
    pub(super) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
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
    Oss(OssAcl),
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
            RequestedAcl::Oss(named) => Ok(Self::Oss(named)),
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
        // Only a document may name this group. A header would slip past policies that deny S3's public groups by URI.
        () if is("uri") && value == Group::OssUsers.uri() => None,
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
