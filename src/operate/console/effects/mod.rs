//! The routes that tell a card of the page Settings the effect of its setting.

pub(crate) mod lifecycle;
pub(crate) mod public;
pub(crate) mod website;

use std::sync::Arc;

use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_policy::Action;
use http::Method;

use crate::forward::{request, sign};
use crate::json::Failure;
use crate::routes::Call;
use crate::session::Session;
use crate::target::Target;

/// Returns the bucket of `target`, if the gateway gives the visitor the right `action` for a GET of `target`.
async fn require(
    call: &Call,
    session: &Session,
    target: &Target,
    action: Action,
) -> Result<(QualifiedName, Arc<Bucket>), Failure> {
    let signed = sign(call, &session.signer(call, "s3"), request(call, &Method::GET, &target.uri(), &[])?)?;
    Ok(call.visit.require(signed.into_parts().0, action).await?)
}

/// Turns a denial into `false`, and keeps every other failure.
fn is_allowed<T>(decision: Result<T, Failure>) -> Result<bool, Failure> {
    match decision {
        Err(failure) if failure.status == http::StatusCode::FORBIDDEN => Ok(false),
        other => other.map(|_| true),
    }
}

/// Returns the bucket's name as an anonymous caller must write it.
fn full_name(bucket: &QualifiedName) -> String {
    match bucket.namespace.as_str() {
        "" => bucket.name.as_str().to_owned(),
        namespace => format!("{namespace}:{}", bucket.name.as_str()),
    }
}
