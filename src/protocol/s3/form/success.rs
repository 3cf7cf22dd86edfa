//! The response to a successful upload by form.

use cairn_types::s3::ETag;
use http::StatusCode;
use http::header::{HeaderName, HeaderValue, LOCATION};

use super::FormFields;
use crate::address::encode_key;
use crate::response::Response;
use crate::xml::XmlWriter;

/// The response that a form asks for with `success_action_redirect` or `success_action_status`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SuccessAction {
    /// A redirect (303) to this URL. Bucket, key and ETag are added as parameters.
    Redirect(String),
    /// 200 without a body.
    Ok,
    /// 201 with an XML document that describes the object.
    Created,
    /// 204, the default.
    NoContent,
}

/// The object that a form has created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CreatedObject<'a> {
    /// The object's URL.
    pub location: &'a str,
    pub bucket: &'a str,
    pub key: &'a str,
    pub etag: &'a ETag,
}

impl SuccessAction {
    /// Reads the fields. A redirect is used only if it is an HTTP(S) URL. Any status other than 200 or 201 becomes 204.
    pub(super) fn of_fields(fields: &FormFields) -> Self {
        let redirect = fields.get("success_action_redirect").or_else(|| fields.get("redirect")).map(str::trim);
        if let Some(url) = redirect.filter(|url| is_web_url(url)) {
            return Self::Redirect(url.to_owned());
        }
        match fields.get("success_action_status").map(str::trim) {
            Some("200") => Self::Ok,
            Some("201") => Self::Created,
            _ => Self::NoContent,
        }
    }

    /// Builds the response.
    pub fn into_response(self, posted: &CreatedObject<'_>) -> Response {
        let status = match &self {
            Self::Redirect(_) => StatusCode::SEE_OTHER,
            Self::Ok => StatusCode::OK,
            Self::Created => StatusCode::CREATED,
            Self::NoContent => StatusCode::NO_CONTENT,
        };
        let mut response = match &self {
            Self::Created => Response::xml(status, posted.to_xml()),
            Self::Redirect(_) | Self::Ok | Self::NoContent => Response::empty(status),
        };
        let location = match self {
            Self::Redirect(url) => posted.redirect(&url),
            Self::Ok | Self::Created | Self::NoContent => posted.location.to_owned(),
        };
        let headers = [(LOCATION, location), (HeaderName::from_static("etag"), posted.etag.quoted())];
        for (name, text) in headers {
            if let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) {
                response.head.headers.insert(name, value);
            }
        }
        response
    }
}

impl CreatedObject<'_> {
    fn to_xml(self) -> String {
        let mut xml = XmlWriter::without_namespace("PostResponse");
        xml.text("Location", self.location).text("Bucket", self.bucket).text("Key", self.key).etag(self.etag);
        xml.finish()
    }

    /// Adds bucket, key and ETag to the redirect URL as query parameters.
    fn redirect(self, url: &str) -> String {
        let (url, fragment) = url.split_once('#').map_or((url, String::new()), |(url, rest)| (url, format!("#{rest}")));
        let joint = if url.contains('?') { '&' } else { '?' };
        let etag = encode_key(&self.etag.quoted()).replace('/', "%2F");
        let key = encode_key(self.key).replace('/', "%2F");
        format!("{url}{joint}bucket={}&key={key}&etag={etag}{fragment}", self.bucket)
    }
}

/// Returns whether the text is an HTTP(S) URL in printable ASCII, and therefore valid in a `Location` header.
fn is_web_url(url: &str) -> bool {
    let begins = |prefix: &str| url.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    (begins("http://") || begins("https://")) && url.bytes().all(|byte| matches!(byte, b'!'..=b'~'))
}
