//! The paths below `/minio/` that MinIO's tools call on the S3 port.
//!
//! The same paths also name objects in a bucket `minio`. A request goes to that bucket unless it is an unsigned health
//! check or comes from MinIO's admin library (`docs/internals/design/s3-protocol.md#minios-paths`).

use async_trait::async_trait;
use bytes::Bytes;
use cairn_http_server::http1::ResponseBody;
use cairn_policy::Principal;
use cairn_s3::auth::Service;
use cairn_s3::response::ResponseHead;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderValue, Method, Response};

use super::authenticate::{Authenticated, authenticate};
use super::report::{CallerSlot, KnownCaller};
use crate::gateway::Gateway;
use crate::request::{Answer, Caller};

const REFUSAL: &str = "This server is Cairn. Of MinIO's admin commands it answers only `mc admin info`. Use `cairn \
    admin` instead: docs/start/from-minio.md names the replacement for each command";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MinioPage {
    Live,
    Ready,
    /// The health check that asks whether the cluster accepts writes.
    Cluster,
    /// The health check that asks whether this process may be stopped now.
    Maintenance,
    /// The answer to `mc admin info`. Only administrators get it.
    Info,
}

/// Builds the answer for a `MinioPage`. Implemented outside the gateway, because the answers need knowledge of the
/// whole process and cluster.
#[async_trait]
pub trait MinioPages: Send + Sync + 'static {
    async fn page(&self, page: MinioPage) -> Response<Bytes>;
}

#[derive(Clone, Copy)]
pub(super) enum MinioCall {
    Page(MinioPage),
    Unsupported,
}

impl MinioCall {
    /// Returns `None` for an S3 request.
    pub(super) fn of(gateway: &Gateway, head: &RequestHead<'_>) -> Option<Self> {
        let path = head.path.strip_prefix("/minio/")?;
        if matches!(gateway.settings().addressing.host_bucket(head), Ok(Some(_))) {
            return None;
        }
        if let Some(page) = health_check(path, head) {
            return Some(Self::Page(page));
        }
        let is_from_admin_library = head.headers.get(USER_AGENT)?.to_str().ok()?.contains("madmin-go");
        if !is_from_admin_library {
            return None;
        }
        let asks_for_info = *head.method == Method::GET && matches!(path, "admin/v3/info" | "admin/v4/info");
        Some(if asks_for_info { Self::Page(MinioPage::Info) } else { Self::Unsupported })
    }

    /// Returns the name of the operation in metrics and logs.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Page(MinioPage::Info) | Self::Unsupported => "MinioAdmin",
            Self::Page(_) => "MinioHealth",
        }
    }

    pub(super) async fn answer(
        self,
        gateway: &Gateway,
        head: &RequestHead<'_>,
        caller_slot: &CallerSlot,
    ) -> Result<Answer, S3Error> {
        let (Self::Page(page), Some(pages)) = (self, gateway.minio_pages()) else {
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, REFUSAL));
        };
        if page == MinioPage::Info {
            let Authenticated { caller, signature, .. } = authenticate(gateway, head, Service::S3).await?;
            caller_slot.get_or_init(|| KnownCaller { caller: caller.clone(), namespace: Some(caller.namespace()) });
            // A presigned URL with this path was meant for an object in the bucket `minio`. Its holder must not be able
            // to turn it into an admin call by choosing the `User-Agent`.
            if signature.is_some_and(|facts| facts.scheme.is_presigned()) {
                let message = "An admin call must be signed in its Authorization header, not in its URL";
                return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
            }
            if !is_administrator(&caller) {
                return Err(S3Error::with_message(
                    S3ErrorCode::AccessDenied,
                    "The access key is not an administrator's",
                ));
            }
        }
        let (parts, body) = pages.page(page).await.into_parts();
        Ok(Answer {
            head: ResponseHead { status: parts.status, headers: parts.headers },
            body: ResponseBody::Whole(body),
        })
    }
}

/// Returns an error as JSON, which MinIO's admin library expects.
pub(super) fn minio_refusal(error: &S3Error) -> Answer {
    let mut head = ResponseHead::new(error.code.status());
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    let document = serde_json::json!({ "Code": error.code.as_str(), "Message": error.message });
    Answer { head, body: ResponseBody::Whole(document.to_string().into()) }
}

fn health_check(path: &str, head: &RequestHead<'_>) -> Option<MinioPage> {
    let query = head.query.unwrap_or_default();
    let is_signed = head.headers.contains_key(AUTHORIZATION) || query.contains("Signature=");
    if is_signed || !matches!(*head.method, Method::GET | Method::HEAD) {
        return None;
    }
    // Any `maintenance` parameter except `maintenance=false` selects the maintenance check, as on the admin port.
    // Otherwise a typo would select the weaker cluster check, and a script could stop a node that is still needed.
    let is_maintenance = |pair: &str| pair.starts_with("maintenance") && pair != "maintenance=false";
    match path {
        "health/live" => Some(MinioPage::Live),
        "health/ready" | "health/cluster/read" => Some(MinioPage::Ready),
        "health/cluster" if query.split('&').any(is_maintenance) => Some(MinioPage::Maintenance),
        "health/cluster" => Some(MinioPage::Cluster),
        _ => None,
    }
}

fn is_administrator(caller: &Caller) -> bool {
    let Caller::Authenticated(identity) = caller else { return false };
    matches!(identity.principal(), Principal::Account { .. }) && identity.administers()
}
