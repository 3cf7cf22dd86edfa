//! Changes the headers and the user metadata of an object, by a copy onto itself that keeps everything else.
//!
//! The changes come as JSON, because proxies drop headers with an underscore, and browsers send no UTF-8 in them.

use std::collections::BTreeMap;

use cairn_gateway::ObjectEdit;
use cairn_s3::auth::uri_encode;
use cairn_s3::header::parse_iso_date;
use cairn_types::UnixMillis;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use serde::Deserialize;

use crate::content::{Intent, STORED_HEADERS, disarm};
use crate::forward::{request, sign};
use crate::json::{self, Answer, Failure};
use crate::links::head_object;
use crate::routes::Called;
use crate::session::Session;
use crate::target::Target;

const RETAIN_UNTIL: &str = "x-amz-object-lock-retain-until-date";
const LEGAL_HOLD: &str = "x-amz-object-lock-legal-hold";

#[derive(Deserialize)]
struct Asked {
    bucket: String,
    key: String,
    revision: String,
    /// The new value of each header that changes. `None` removes the header.
    changes: BTreeMap<String, Option<String>>,
}

/// Answers as CopyObject does. So a slow copy can fail after the status 200.
pub(crate) async fn edit(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let target = Target::of(&[("bucket", &asked.bucket), ("key", &asked.key)])?;
    let mut copy = request(&call, &Method::PUT, &target.uri(), &[])?;
    let headers = copy.headers_mut();
    headers.extend(changed_headers(&asked.changes)?);
    let source = uri_encode(format!("{}/{}", target.bucket, target.key).as_bytes());
    headers.insert("x-amz-copy-source", source.try_into().expect("the source is percent-encoded"));
    headers.insert("x-amz-metadata-directive", HeaderValue::from_static("REPLACE"));
    // As headers, the lock and the encryption meet the same rights and conditions as those of any other write.
    let stored = head_object(&call, &session, &target).await?;
    headers.extend(lock_headers(&stored, call.model().context().clock.wall()));
    headers.extend(encryption_headers(&stored));
    copy.extensions_mut().insert(ObjectEdit { revision: asked.revision, names: asked.changes.into_keys().collect() });
    let response = call.visit.call(sign(&call, &session.signer(&call, "s3"), copy)?).await;
    Ok(disarm(response, "edit", Intent::Save))
}

fn changed_headers(changes: &BTreeMap<String, Option<String>>) -> Result<HeaderMap, Failure> {
    let mut headers = HeaderMap::new();
    for (name, value) in changes {
        let is_editable = STORED_HEADERS.contains(&name.as_str())
            || name == "x-amz-website-redirect-location"
            || name.starts_with("x-amz-meta-");
        let header = HeaderName::from_lowercase(name.as_bytes()).ok().filter(|_| is_editable);
        let header = header.ok_or_else(|| Failure::invalid(&format!("“{name}” is no header that can be edited.")))?;
        if let Some(value) = value {
            let unfit = |_| Failure::invalid(&format!("The value of “{name}” has a control character."));
            headers.insert(header, HeaderValue::from_bytes(value.trim_ascii().as_bytes()).map_err(unfit)?);
        }
    }
    Ok(headers)
}

/// Returns the headers that name the encryption of `stored`. The HEAD of a symlink describes only its target.
fn encryption_headers(stored: &HeaderMap) -> HeaderMap {
    if stored.contains_key("x-cairn-symlink") {
        return HeaderMap::new();
    }
    headers_named(stored, &["x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"])
}

/// Returns the headers that set the lock of `stored` again. S3 refuses a retention that has ended.
fn lock_headers(stored: &HeaderMap, now: UnixMillis) -> HeaderMap {
    let until = stored.get(RETAIN_UNTIL).and_then(|value| parse_iso_date(value.to_str().ok()?));
    let mut names = Vec::new();
    if until.is_some_and(|until| until > now) {
        names.extend(["x-amz-object-lock-mode", RETAIN_UNTIL]);
    }
    if stored.get(LEGAL_HOLD).is_some_and(|hold| hold == "ON") {
        names.push(LEGAL_HOLD);
    }
    headers_named(stored, &names)
}

fn headers_named(stored: &HeaderMap, names: &[&'static str]) -> HeaderMap {
    names.iter().filter_map(|&name| Some((HeaderName::from_static(name), stored.get(name)?.clone()))).collect()
}
