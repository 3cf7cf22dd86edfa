//! The preflight request, with which a browser asks for permission before a cross-origin request.

use super::CorsMethod;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::limits::CORS_ASKED_HEADERS_MAX;

/// `OPTIONS`: asks whether a page of this origin may send a request with this method and these headers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Preflight {
    /// `Origin`.
    pub origin: String,
    /// `Access-Control-Request-Method`.
    pub method: CorsMethod,
    /// `Access-Control-Request-Headers`, in lower case.
    pub headers: Vec<String>,
}

impl Preflight {
    /// Reads the headers.
    ///
    /// # Errors
    ///
    /// `BadRequest` if the origin is missing, the method is missing or unsupported, or the request lists more than
    /// [`CORS_ASKED_HEADERS_MAX`] headers.
    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let Some(origin) = headers.nonempty("origin")? else {
            return Err(bad("Insufficient information. Origin request header needed.".to_owned()));
        };
        let method = headers.nonempty("access-control-request-method")?;
        let invalid = || bad(format!("Invalid Access-Control-Request-Method: {}", method.unwrap_or("null")));
        let method = method.and_then(CorsMethod::from_name).ok_or_else(invalid)?;
        let asked = headers.nonempty("access-control-request-headers")?.unwrap_or_default();
        let names = asked.split(',').map(str::trim).filter(|name| !name.is_empty());
        let names: Vec<String> = names.take(CORS_ASKED_HEADERS_MAX + 1).map(str::to_ascii_lowercase).collect();
        if names.len() > CORS_ASKED_HEADERS_MAX {
            return Err(bad(format!(
                "Access-Control-Request-Headers names more than {CORS_ASKED_HEADERS_MAX} headers"
            )));
        }
        Ok(Self { origin: origin.to_owned(), method, headers: names })
    }

    /// Returns the error for a request that names no bucket.
    pub fn without_bucket() -> S3Error {
        forbidden("CORSResponse: Bucket not found")
    }

    /// Returns the error for a bucket without rules.
    pub fn without_rules() -> S3Error {
        forbidden("CORSResponse: CORS is not enabled for this bucket.")
    }
}

fn forbidden(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessForbidden, message)
}

fn bad(message: String) -> S3Error {
    S3Error::with_message(S3ErrorCode::BadRequest, message)
}
