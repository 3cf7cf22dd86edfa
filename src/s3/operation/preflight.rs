//! `OPTIONS /b`, `OPTIONS /b/k`: a browser asks which requests a page of another origin may send. Browsers do not sign
//! these preflight requests.

use cairn_types::BucketName;

use crate::cors::Preflight;

/// A preflight request. It has no object key, because the CORS rules of a bucket apply to all of its objects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PreflightRequest {
    pub bucket: BucketName,
    pub asked: Preflight,
}
