//! Finds out whether an object's URL works without signing in.
//!
//! Policies, ACLs, blocks, encryption and payment all have a say. So the pipeline decides: it gets a read of one byte
//! without a signature.

use cairn_model::admin::AdminError;
use cairn_model::buckets::QualifiedName;
use cairn_model::limits::CATALOG_WAIT_MAX;
use http::header::{RANGE, REFERER};
use http::{HeaderValue, Method, StatusCode};
use serde_json::json;

use crate::forward::{request, require_success};
use crate::json::{self, Answer, Failure, answer};
use crate::links::{Asked, head_object};
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::target::Target;

/// Parts of the condition keys whose values differ between two readers who have not signed in.
const KEYS_OF_THE_READER: &[&str] =
    &["sourceip", "sourcevp", "referer", "useragent", "tlsversion", "currenttime", "epochtime"];

pub(crate) async fn find(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let mut target = Target::of(&asked.pairs())?;
    // Only a reader of the object learns something about the bucket's rules.
    head_object(&call, &session, &target).await?;
    target.bucket = name_for_strangers(&target.bucket, session.identity.namespace().as_str());
    let mut read = request(&call, &Method::GET, &target.uri(), &[])?;
    read.headers_mut().remove(REFERER);
    read.headers_mut().insert(RANGE, HeaderValue::from_static("bytes=0-0"));
    let outcome = match require_success(call.visit.call(read).await).await {
        Ok(_) => "read",
        // An empty object has no first byte.
        Err(failure) if failure.status == StatusCode::RANGE_NOT_SATISFIABLE => "read",
        Err(failure) if failure.code == "InvalidObjectState" => "archived",
        Err(failure) if [StatusCode::BAD_REQUEST, StatusCode::FORBIDDEN].contains(&failure.status) => "refused",
        Err(failure) => return Err(failure),
    };
    Ok(answer(&json!({
        "outcome": outcome,
        "depends_on_reader": depends_on_reader(&call, &target.bucket).await?,
        "path_style": call.shared.settings.path_style,
    })))
}

/// A request without a key has no namespace of its own.
fn name_for_strangers(bucket: &str, namespace: &str) -> String {
    match bucket.split_once(':') {
        Some(("", name)) => name.to_owned(),
        None if !namespace.is_empty() => format!("{namespace}:{bucket}"),
        _ => bucket.to_owned(),
    }
}

/// Returns whether another reader could get another answer than the trial, which came from the visitor's connection.
async fn depends_on_reader(call: &Call, bucket: &str) -> Result<bool, Failure> {
    let name = QualifiedName::parse(bucket).ok_or_else(|| Failure::invalid("The bucket's name is invalid."))?;
    let buckets = call.model().buckets();
    let deadline = call.model().context().clock.now() + CATALOG_WAIT_MAX;
    let found = buckets.find(&name, buckets.moment(), deadline).await.map_err(AdminError::from)?;
    let Some(bucket) = found else { return Ok(false) };
    let settings = &call.shared.settings;
    let url_has_tls = match &settings.console.public_url {
        Some(url) => url.scheme == "https",
        None => !settings.certificates.is_empty(),
    };
    let policy = bucket.document("policy").map(|stored| String::from_utf8_lossy(stored).to_ascii_lowercase());
    let policy = policy.unwrap_or_default();
    Ok(!matches!(bucket.referer_rules(), Ok(None))
        || KEYS_OF_THE_READER.iter().any(|key| policy.contains(&format!(":{key}")))
        || (policy.contains(":securetransport") && url_has_tls != call.visit.client.uses_tls()))
}

#[cfg(test)]
mod tests {
    use super::name_for_strangers;

    #[test]
    fn a_stranger_names_the_namespace_of_a_bucket() {
        assert_eq!(name_for_strangers("samples", ""), "samples");
        assert_eq!(name_for_strangers("samples", "lab"), "lab:samples");
        assert_eq!(name_for_strangers(":samples", "lab"), "samples");
        assert_eq!(name_for_strangers("shop:samples", "lab"), "shop:samples");
    }
}
