//! Links to objects: for the signed-in browser's own previews and downloads, and for other people.

use axum::response::{IntoResponse, Response};
use cairn_catalog::format::IAM_FORMAT;
use cairn_config::PublicUrl;
use cairn_iam::form_of;
use cairn_model::admin::AdminError;
use cairn_model::identity::{Token, policy_allowing};
use cairn_model::unfinished_upgrade;
use cairn_s3::auth::sign::UnsignedRequest;
use cairn_s3::auth::{uri_encode, uri_encode_path};
use http::header::HOST;
use http::{HeaderMap, Method, StatusCode};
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
struct Asked {
    bucket: String,
    key: String,
    version_id: Option<String>,
    /// Whether the browser saves the object, even if it could show it.
    #[serde(default)]
    save: bool,
    /// The life of a share link.
    #[serde(default)]
    seconds: u64,
}

impl Asked {
    fn pairs(&self) -> Vec<(&str, &str)> {
        let version = self.version_id.as_deref().map(|id| ("versionId", id));
        [("bucket", self.bucket.as_str()), ("key", &self.key)].into_iter().chain(version).collect()
    }
}

pub(crate) async fn to_object(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let url = format!("api/object?{}{}", form_of(&asked.pairs()), if asked.save { "&save" } else { "" });
    Ok(answer(&json!({"url": session.with_ticket(&url)})))
}

pub(crate) async fn open_object(call: Called) -> Answer {
    let (session, query) = Session::by_ticket(&call).await?;
    let mut target = Target::parse(query)?;
    let intent = target.take("save").map_or(Intent::Show, |_| Intent::Save);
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
    let token = Token {
        shared_etag: pin_version(&call, &session, &mut target).await?,
        // The signature ties the token to one key, because nobody gets the token's secret.
        policy: policy_allowing(&["s3:GetObject", "s3:GetObjectVersion", "kms:Decrypt"]),
        is_sign_in: false,
        ..session.token().clone()
    };
    let link = Session::issue(&call, &session.identity, token, asked.seconds).await?;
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

async fn head_object(call: &Call, session: &Session, target: &Target) -> Result<HeaderMap, Failure> {
    let head = sign(call, &session.signer(call, "s3"), request(call, &Method::HEAD, &target.uri(), &[])?)?;
    Ok(require_success(call.visit.call(head).await).await?.into_parts().0.headers)
}

/// Returns a whole URL of the S3 port, or else one that is relative to the console.
fn presign(call: &Call, link: &Session, target: &Target, seconds: u64) -> Result<String, Failure> {
    let public = public_address(call, target);
    let (host, path) =
        public.clone().map_or_else(|| (INNER_HOST.to_owned(), target.path()), |(url, path)| (url.host, path));
    let headers = HeaderMap::from_iter([(HOST, host.try_into().expect("public-url and the bucket were checked"))]);
    let parameters = target.query();
    let request = UnsignedRequest { method: &Method::GET, path: &path, query: parameters.as_deref() };
    let query = link.signer(call, "s3").presign(request, &headers, seconds, call.model().context().clock.wall())?;
    Ok(match public {
        Some((PublicUrl { scheme, host }, _)) => format!("{scheme}://{host}{path}?{query}"),
        None => {
            // The name in the path is only for people, and for programs that name a download after the path.
            let plain = |sign: char| if sign.is_ascii_alphanumeric() || ".-".contains(sign) { sign } else { '_' };
            let name: String = target.file_name().chars().map(plain).take(100).collect();
            format!("share/{name}?{}&{query}", form_of(&[("bucket", &target.bucket), ("key", &target.key)]))
        }
    })
}

/// Returns the host and the path of an object below `public-url`. `None` if a browser cannot reach the object there.
fn public_address(call: &Call, target: &Target) -> Option<(PublicUrl, String)> {
    let (settings, Target { bucket, key, .. }) = (&call.shared.settings, target);
    let is_dots = |part: &str| part == "." || part == "..";
    let url = settings.console.public_url.clone().filter(|_| !is_dots(key))?;
    // A browser would shorten `a/../b`, but leaves `a%2F..%2Fb` alone.
    let key = if key.split('/').any(is_dots) { uri_encode(key.as_bytes()) } else { uri_encode_path(key.as_bytes()) };
    if settings.path_style {
        return Some((url, format!("/{}/{key}", uri_encode(bucket.as_bytes()))));
    }
    (!bucket.contains(':')).then(|| (PublicUrl { host: format!("{bucket}.{}", url.host), ..url }, format!("/{key}")))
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
    Ok(disarm(require_success(response).await?, target.file_name(), Intent::Show))
}
