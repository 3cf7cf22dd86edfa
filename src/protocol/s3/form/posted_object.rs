//! The object that the fields of a form describe.

use cairn_types::{AccountId, BucketName};
use http::HeaderMap;
use http::header::{HeaderName, HeaderValue};

use super::oss::is_oss_header;
use super::{FormFields, SuccessAction};
use crate::address::parse_key;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::OPTIONAL_SPACE;
use crate::operation::PutObject;
use crate::oss::callback::Callback;
use crate::oss::request::check_new_key;
use crate::tagging::{TagHolder, TagSet};

/// An upload by form, read from the form's fields.
#[derive(Clone, PartialEq, Debug)]
pub struct PostedObject {
    /// The equivalent `PUT` request.
    pub put: PutObject,
    /// The response that the form asks for.
    pub success: SuccessAction,
    pub expected_bucket_owner: Option<AccountId>,
    /// Whether the sender agrees to pay for the request.
    pub is_requester_paying: bool,
    /// The fields of the form, converted to headers. `put` was parsed from these headers.
    pub headers: HeaderMap,
}

/// Fields that become headers of the object.
pub(super) const HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
];
/// Fields that authenticate the form and are not headers of the object.
const AUTHENTICATION_FIELDS: [&str; 5] =
    ["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature", "x-amz-security-token"];

impl PostedObject {
    /// Reads the fields.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for a missing object key and for a value that is invalid in an HTTP header; otherwise the
    /// errors of a `PUT` with these headers, such as `NotImplemented`.
    pub fn parse(bucket: BucketName, fields: &FormFields) -> Result<Self, S3Error> {
        fields.refuse_foreign()?;
        let key = parse_key(fields.key()?.into_bytes())?;
        if fields.dialect == Dialect::Oss {
            check_new_key(&key)?;
        }
        if fields.get("x-oss-traffic-limit").is_some() {
            let message = "x-oss-traffic-limit is not implemented as a field. Send it as a header.";
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
        }
        let headers = headers_of(fields)?;
        let tagging = fields.get("tagging").filter(|text| !text.is_empty());
        if tagging.is_some() && headers.contains_key("x-amz-tagging") {
            return Err(repeated_header("x-amz-tagging"));
        }
        let tags = tagging.map(|text| TagSet::parse_document(TagHolder::Object, text.as_bytes()));
        let (put, expected_bucket_owner) =
            PutObject::of_form(fields.dialect, bucket, key, &headers, tags.transpose()?)?;
        let payer = fields.get(fields.dialect.header("x-amz-request-payer")).map(str::trim);
        Ok(Self {
            put: PutObject { callback: Callback::of_form(fields)?, ..put },
            success: SuccessAction::of_fields(fields),
            expected_bucket_owner,
            is_requester_paying: payer.is_some_and(|text| text.eq_ignore_ascii_case("requester")),
            headers,
        })
    }
}

fn headers_of(fields: &FormFields) -> Result<HeaderMap, S3Error> {
    let mut headers = HeaderMap::new();
    let content_type = match fields.dialect {
        Dialect::S3 => fields.get("content-type"),
        Dialect::Oss => fields.oss_content_type(),
    };
    let others = fields.iter().filter(|(name, _)| *name != "content-type");
    for (name, text) in others.chain(content_type.map(|text| ("content-type", text))) {
        let header = match name {
            "acl" => "x-amz-acl",
            _ if AUTHENTICATION_FIELDS.contains(&name) => continue,
            _ if HEADERS.contains(&name) || name.starts_with("x-amz-") || is_oss_header(name) => name,
            // Skip all other fields. Web pages may send such fields for their own use; `PostPolicy::check` decides
            // whether they are allowed.
            _ => continue,
        };
        let bad = || {
            let message = format!("The form field {name} cannot be a header");
            S3Error::with_message(S3ErrorCode::InvalidArgument, message)
        };
        let value = HeaderValue::from_bytes(text.trim_matches(OPTIONAL_SPACE).as_bytes()).map_err(|_| bad())?;
        let header = HeaderName::from_bytes(header.as_bytes()).map_err(|_| bad())?;
        if headers.insert(&header, value).is_some() {
            return Err(repeated_header(header.as_str()));
        }
    }
    Ok(headers)
}

/// Returns the error for a header that is given by two fields: `acl` and `x-amz-acl` mean the same, and so do `tagging`
/// and `x-amz-tagging`.
fn repeated_header(header: &str) -> S3Error {
    let message = format!("The form gives {header} twice, under two names");
    S3Error::with_message(S3ErrorCode::InvalidArgument, message)
}
