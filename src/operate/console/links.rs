//! Links to objects: for the signed-in browser's own previews and downloads, and for other people.

use axum::response::{IntoResponse, Response};
use cairn_catalog::format::IAM_FORMAT;
use cairn_config::PublicUrl;
use cairn_iam::form_of;
use cairn_model::admin::AdminError;
use cairn_model::identity::{Token, policy_allowing};
use cairn_model::unfinished_upgrade;
use cairn_policy::{Action, Setting};
use cairn_s3::auth::sign::UnsignedRequest;
use cairn_s3::auth::{uri_encode, uri_encode_path};
use http::header::{HOST, RANGE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use serde::Deserialize;
use serde_json::json;

use crate::content::{Intent, disarm};
use crate::forward::{INNER_HOST, OF_A_READ, request, require_success, sign};
use crate::json::{self, Answer, Failure, answer};
use crate::limits::SHARE_SECONDS_MAX;
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::target::Target;

#[derive(Deserialize)]
pub(crate) struct Asked {
    bucket: String,
    key: String,
    version_id: Option<String>,
    /// Whether the browser saves the object, even if it could show it.
    #[serde(default)]
    save: bool,
    /// Whether the browser takes the object for a PDF, whatever its type is.
    #[serde(default)]
    pdf: bool,
    /// The life of a share link.
    #[serde(default)]
    seconds: u64,
    /// The ETag of the object that the sharer has seen.
    etag: Option<String>,
}

impl Asked {
    pub(crate) fn pairs(&self) -> Vec<(&str, &str)> {
        let version = self.version_id.as_deref().map(|id| ("versionId", id));
        [("bucket", self.bucket.as_str()), ("key", &self.key)].into_iter().chain(version).collect()
    }
}

pub(crate) async fn to_object(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    // A page reuses the picture of a known URL despite `no-store`, so each link gets its own.
    let mut pairs = asked.pairs();
    pairs.push(("link", call.visit.request_id()));
    pairs.extend(asked.pdf.then_some(("pdf", "")));
    let url = format!("api/object?{}{}", form_of(&pairs), if asked.save { "&save" } else { "" });
    Ok(answer(&json!({"url": session.with_ticket(&url)})))
}

pub(crate) async fn open_object(call: Called) -> Answer {
    let (session, query) = Session::by_ticket(&call).await?;
    let mut target = Target::parse(query)?;
    target.take("link");
    let intent = match (target.take("save"), target.take("pdf")) {
        (Some(_), _) => Intent::Save,
        (None, Some(_)) => Intent::Pdf,
        (None, None) => Intent::Show,
    };
    let read = request(&call, &call.head.method, &target.uri(), OF_A_READ)?;
    let response = call.visit.call(sign(&call, &session.signer(&call, "s3"), read)?).await;
    Ok(disarm(require_success(response).await?, target.file_name(), intent))
}

/// Makes a presigned URL under a token of its own, which has the source of the sign-in and outlives it.
pub(crate) async fn share(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    if !(1..=SHARE_SECONDS_MAX).contains(&asked.seconds) {
        return Err(Failure::invalid("A link lasts from one second to seven days."));
    }
    if let Some(advice) = unfinished_upgrade(call.model(), IAM_FORMAT).await.map_err(AdminError::from)? {
        return Err(AdminError::NeedsUpgrade(format!("Share links need a finished upgrade. {advice}")).into());
    }
    let mut target = Target::of(&asked.pairs())?;
    let shared_etag = pin_version(&call, &session, &mut target).await?;
    if asked.etag.as_ref().is_some_and(|seen| seen.trim_matches('"') != shared_etag) {
        let message = "The object was replaced after this page had loaded. Look at it again before you share it.";
        return Err(Failure::new(StatusCode::PRECONDITION_FAILED, "PreconditionFailed", message));
    }
    let token = Token {
        shared_etag,
        // The signature ties the token to one key, because nobody gets the token's secret.
        policy: policy_allowing(&Setting::ShareLink.rights().actions().map(Action::as_str).collect::<Vec<_>>()),
        is_sign_in: false,
        ..session.token().clone()
    };
    let link = Session::issue(&call, &session.identity, token, asked.seconds).await?;
    try_link(&call, &link, &target).await?;
    let url = presign(&call, &link, &target, asked.seconds)?;
    let (caller, expires) = (session.identity.principal().arn(), link.token().expires.to_string());
    tracing::info!(caller, bucket = asked.bucket, key = asked.key, expires, "share link made");
    Ok(answer(&json!({"url": url, "expires": expires})))
}

/// Returns the object's ETag. Adds the id of its current version to `target`, if the sharer may read by id.
async fn pin_version(call: &Call, session: &Session, target: &mut Target) -> Result<String, Failure> {
    let headers = head_object(call, session, target).await?;
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(version) = text("x-amz-version-id").filter(|_| target.parameters.is_empty()) {
        target.parameters.push(("versionId".to_owned(), version.to_owned()));
        match head_object(call, session, target).await {
            Err(failure) if failure.status == StatusCode::FORBIDDEN => target.parameters.clear(),
            other => drop(other?),
        }
    }
    Ok(text("etag").ok_or_else(|| Failure::invalid("Only an object can be shared."))?.trim_matches('"').to_owned())
}

pub(crate) async fn head_object(call: &Call, session: &Session, target: &Target) -> Result<HeaderMap, Failure> {
    let head = sign(call, &session.signer(call, "s3"), request(call, &Method::HEAD, &target.uri(), &[])?)?;
    Ok(require_success(call.visit.call(head).await).await?.into_parts().0.headers)
}

/// Reads one byte through the link. A HEAD would not show that the object is archived, or that its key is forbidden.
async fn try_link(call: &Call, link: &Session, target: &Target) -> Result<(), Failure> {
    let query = signed_query(call, link, &Address::inner(target), target, SHARE_SECONDS_MAX)?;
    let mut read = request(call, &Method::GET, &format!("{}?{query}", target.path()), &[])?;
    read.headers_mut().insert(RANGE, HeaderValue::from_static("bytes=0-0"));
    match require_success(call.visit.call(read).await).await {
        // An empty object has no first byte.
        Err(failure) if failure.status != StatusCode::RANGE_NOT_SATISFIABLE => Err(failure),
        _ => Ok(()),
    }
}

/// Returns a whole URL of the S3 port, or else one that is relative to the console.
fn presign(call: &Call, link: &Session, target: &Target, seconds: u64) -> Result<String, Failure> {
    if let Some(url) = &call.shared.settings.console.public_url
        && let Some(address) = Address::below(url, call, target)
    {
        let query = signed_query(call, link, &address, target, seconds)?;
        return Ok(format!("{}://{}{}?{query}", url.scheme, address.host, address.path));
    }
    // The name in the path is only for people, and for programs that name a download after the path.
    let plain = |sign: char| if sign.is_ascii_alphanumeric() || ".-".contains(sign) { sign } else { '_' };
    let name: String = target.file_name().chars().map(plain).take(100).collect();
    let query = signed_query(call, link, &Address::inner(target), target, seconds)?;
    Ok(format!("share/{name}?{}&{query}", form_of(&[("bucket", &target.bucket), ("key", &target.key)])))
}

fn signed_query(call: &Call, link: &Session, at: &Address, target: &Target, seconds: u64) -> Result<String, Failure> {
    let headers = HeaderMap::from_iter([(HOST, at.host.parse().expect("public-url and the bucket were checked"))]);
    let parameters = target.query();
    let request = UnsignedRequest { method: &Method::GET, path: &at.path, query: parameters.as_deref() };
    Ok(link.signer(call, "s3").presign(request, &headers, seconds, call.model().context().clock.wall())?)
}

/// The place of an object, as a signature covers it.
struct Address {
    host: String,
    path: String,
}

impl Address {
    fn inner(target: &Target) -> Self {
        Self { host: INNER_HOST.to_owned(), path: target.path() }
    }

    /// Returns `None` if a browser cannot reach the object below `url`.
    fn below(url: &PublicUrl, call: &Call, Target { bucket, key, .. }: &Target) -> Option<Self> {
        let is_dots = |part: &str| part == "." || part == "..";
        // A browser would shorten `a/../b`, but leaves `a%2F..%2Fb` alone.
        let key =
            if key.split('/').any(is_dots) { uri_encode(key.as_bytes()) } else { uri_encode_path(key.as_bytes()) };
        if is_dots(&key) {
            None
        } else if call.shared.settings.path_style {
            Some(Self { host: url.host.clone(), path: format!("/{}/{key}", uri_encode(bucket.as_bytes())) })
        } else {
            (!bucket.contains(':')).then(|| Self { host: format!("{bucket}.{}", url.host), path: format!("/{key}") })
        }
    }
}

/// Serves a share link. Its reader may know nothing of S3, so an error is a sentence.
pub(crate) async fn open_shared(call: Called) -> Response {
    read_shared(&call).await.unwrap_or_else(|Failure { status, message, .. }| {
        let advice = if status.is_server_error() { "Try again later." } else { "Ask its sender for a new one." };
        (status, format!("This link does not work. {advice}\n\nThe server says: {message}\n")).into_response()
    })
}

async fn read_shared(call: &Call) -> Answer {
    let target = Target::parse(call.query())?;
    if target.key.is_empty() || !target.parameters.iter().any(|(name, _)| name == "X-Amz-Signature") {
        return Err(Failure::invalid("The link is incomplete."));
    }
    let response = call.visit.call(request(call, &Method::GET, &target.uri(), OF_A_READ)?).await;
    Ok(disarm(require_success(response).await?, target.file_name(), Intent::Share))
}
