//! The documents of the console's own routes. An error has the form of the admin API's errors.

use axum::response::{IntoResponse, Response};
use cairn_model::admin::AdminError;
use cairn_s3::S3Error;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::limits::DOCUMENT_BYTES_MAX;
use crate::routes::Call;

pub(crate) type Answer = Result<Response, Failure>;

#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    pub(crate) code: String,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, code: &str, message: &str) -> Self {
        Self { status, code: code.to_owned(), message: message.to_owned() }
    }

    pub(crate) fn invalid(message: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "InvalidRequest", message)
    }

    pub(crate) fn denied(message: &str) -> Self {
        Self::new(StatusCode::FORBIDDEN, "AccessDenied", message)
    }
}

impl From<S3Error> for Failure {
    fn from(error: S3Error) -> Self {
        Self::new(error.code.status(), error.code.as_str(), &error.message)
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        S3Error::from(error).into()
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.status, answer(&json!({"code": self.code, "message": self.message}))).into_response()
    }
}

pub(crate) fn answer(document: &Value) -> Response {
    ([(CONTENT_TYPE, "application/json")], document.to_string()).into_response()
}

/// Reads the request's document. A page of another origin cannot send this content type without a preflight.
pub(crate) async fn read<T: DeserializeOwned>(call: &Call) -> Result<T, Failure> {
    if call.header("content-type") != Some("application/json") {
        return Err(Failure::invalid("The content type must be application/json."));
    }
    // The parser's message could quote a password.
    let malformed = |_| Failure::invalid("The request lacks a field, or is not JSON.");
    serde_json::from_slice(&call.visit.read_body(DOCUMENT_BYTES_MAX).await?).map_err(malformed)
}
