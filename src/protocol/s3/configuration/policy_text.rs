//! The `?policy` and `?policyStatus` documents of a bucket.

use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::POLICY_BYTES_MAX;
use crate::response::{Response, ResponseBody};
use crate::xml::XmlWriter;

/// The JSON text of a bucket policy. This module does not interpret it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BucketPolicyText(String);

/// The document of `?policyStatus`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PolicyStatus {
    /// Whether the bucket's policy makes the bucket public.
    pub is_public: bool,
}

impl BucketPolicyText {
    /// Takes the body of `PutBucketPolicy`.
    ///
    /// # Errors
    ///
    /// `MissingRequestBodyError`; `MalformedPolicy` for text that is too long, not UTF-8 or not a JSON object.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        if body.is_empty() {
            return Err(S3ErrorCode::MissingRequestBodyError.into());
        }
        if body.len() > POLICY_BYTES_MAX {
            let message = format!("Policies must not exceed {POLICY_BYTES_MAX} bytes");
            return Err(S3Error::with_message(S3ErrorCode::MalformedPolicy, message));
        }
        match std::str::from_utf8(body) {
            Ok(text) if text.trim_start().starts_with('{') => Ok(Self(text.to_owned())),
            Ok(_) | Err(_) => Err(S3ErrorCode::MalformedPolicy.into()),
        }
    }

    /// Takes the text for `GetBucketPolicy`, which can exceed the limit after a user got a longer name.
    pub fn shown(text: String) -> Self {
        Self(text)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Builds the response of `GetBucketPolicy`.
    pub fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        response.body = ResponseBody::Document(Bytes::from(self.0));
        response
    }
}

impl PolicyStatus {
    /// Writes the document.
    pub fn to_xml(self) -> String {
        let mut xml = XmlWriter::new("PolicyStatus");
        xml.value("IsPublic", self.is_public);
        xml.finish()
    }
}
