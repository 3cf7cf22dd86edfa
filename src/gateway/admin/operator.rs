//! Recognises operators by the certificates that they show to the admin port.

use bytes::Bytes;
use cairn_tls::ClientCertificate;
use http::header::ORIGIN;
use http::{HeaderMap, Request};

use super::api::{AdminAnswer, failed};
use super::error::AdminError;

/// The result of checking a client's certificate. `AdminPort` stores it in the request's extensions.
#[derive(Clone)]
pub(super) enum ShownCertificate {
    Operator { name: String },
    Refused { reason: String },
}

impl ShownCertificate {
    pub(super) fn check(certificate: &ClientCertificate, headers: &HeaderMap) -> Self {
        // Refuse requests of web pages, which have an `Origin` header. A browser that holds the certificate would
        // present it for any page, even a malicious one.
        if headers.contains_key(ORIGIN) {
            return Self::Refused { reason: "a certificate does not count for requests of web pages".to_owned() };
        }
        match certificate.verify_operator() {
            Ok(identity) => Self::Operator { name: identity.to_string() },
            Err(error) => Self::Refused { reason: error.to_string() },
        }
    }
}

/// Checks that a request came with an operator's certificate. Metadata and storage nodes accept no other proof, because
/// checking a signature needs the cluster key, which they do not have.
///
/// # Errors
/// Returns the answer to send if the request is refused.
pub fn require_operator(request: &Request<Bytes>) -> Result<(), AdminAnswer> {
    let reason = match request.extensions().get() {
        Some(ShownCertificate::Operator { .. }) => return Ok(()),
        Some(ShownCertificate::Refused { reason }) => reason,
        None => {
            "this process cannot check signatures: show an operator's certificate (--certificates), or ask a gateway"
        }
    };
    Err(failed(&AdminError::Denied(reason.to_owned())))
}
