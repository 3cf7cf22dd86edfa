//! Tells the cards of a bucket what a stranger gets from it.

use cairn_model::buckets::QualifiedName;
use cairn_policy::Action;
use http::{HeaderValue, StatusCode};

use super::{full_name, require};
use crate::json::{Answer, Failure};
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::stranger::try_reading;
use crate::target::Target;

/// The settings whose cards show a trial, each with the right to read it.
const SETTINGS: [(&str, Action); 4] = [
    ("policyStatus", Action::GetBucketPolicyStatus),
    ("policy", Action::GetBucketPolicy),
    ("website", Action::GetBucketWebsite),
    // Only OSS has the parameter `referer`. The decision needs no more than the bucket.
    ("website", Action::GetBucketReferer),
];

/// Reads the first byte of `key`, or else lists `prefix`, as a stranger who comes from the page `referer`.
pub(crate) async fn try_anonymously(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let mut target = Target::parse(call.query())?;
    let referer = target.take("referer").map(|text| HeaderValue::from_bytes(text.as_bytes())).transpose();
    let referer = referer.map_err(|_| Failure::invalid("An address is one line of text."))?;
    let prefix = target.take("prefix").unwrap_or_default();
    target.bucket = full_name(&require_some_setting(&call, &session, &target.bucket).await?);
    let listing = [("prefix".to_owned(), prefix), ("max-keys".to_owned(), "1".to_owned())];
    target.parameters = if target.key.is_empty() { listing.into() } else { Vec::new() };
    try_reading(&call, &target, referer).await
}

/// Returns the bucket's name, if the visitor may read one of [`SETTINGS`].
async fn require_some_setting(call: &Call, session: &Session, bucket: &str) -> Result<QualifiedName, Failure> {
    for (parameter, action) in SETTINGS {
        match require(call, session, &Target::of(&[("bucket", bucket), (parameter, "")])?, action).await {
            Err(failure) if failure.status == StatusCode::FORBIDDEN => {}
            decided => return decided.map(|(name, _)| name),
        }
    }
    Err(Failure::denied("A trial needs the right to read the bucket's policy, its status, website or referer rules."))
}
