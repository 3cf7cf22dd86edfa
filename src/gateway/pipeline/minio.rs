//! The paths below `/minio/` that MinIO's tools call on the S3 port.
//!
//! The same paths also name objects in a bucket `minio`. A request goes to that bucket unless it is an unsigned health
//! check or comes from MinIO's admin library (`docs/internals/design/s3-protocol.md#minios-paths`).

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::rows::AdminMark;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{RequestBody, ResponseBody};
use cairn_iam::minio::{AdminCall, MinioUser, Route};
use cairn_model::identity::{AdminRight, AdminValues, Identity};
use cairn_s3::auth::{AuthScheme, Service};
use cairn_s3::payload::BodyProof;
use cairn_s3::response::ResponseHead;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderValue, Method, Response};

use super::authenticate::{Authenticated, authenticate};
use super::minio_metrics::{admit_scrape, is_scrape};
use super::minio_trace::{TRACE_RIGHTS, answer_trace};
use super::report::{CallerSlot, KnownCaller};
use crate::bucket_traffic::TrafficByBucket;
use crate::gateway::Gateway;
use crate::request::{Answer, Caller, DocumentCheck, DocumentPlan, Sender, read_document};

const REFUSAL: &str = "This server is Cairn, and lacks this admin command of MinIO. Use `cairn admin` instead: \
    docs/reference/minio-commands.md names the replacement for each command";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MinioPage {
    Live,
    Ready,
    /// The health check that asks whether the cluster accepts writes.
    Cluster,
    /// The health check that asks whether this process may be stopped now.
    Maintenance,
    /// The answer to `mc admin info`. Only administrators and users with `admin:ServerInfo` get it.
    Info,
}

/// Builds the answer for a `MinioPage`. Implemented outside the gateway, because the answers need knowledge of the
/// whole process and cluster.
#[async_trait]
pub trait MinioPages: Send + Sync + 'static {
    async fn page(&self, page: MinioPage) -> Response<Bytes>;
    /// Answers one of the paths for Prometheus.
    async fn metrics(&self, path: &str, traffic: &TrafficByBucket) -> Response<Bytes>;
}

#[derive(Clone, Copy)]
pub(super) enum MinioCall {
    Page(MinioPage),
    Metrics,
    Trace,
    /// A call from one of the tables of routes.
    Identity(&'static Route),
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
        if is_scrape(gateway, path, head) {
            return Some(Self::Metrics);
        }
        let has = |name, part| {
            head.headers.get(name).is_some_and(|value| value.to_str().is_ok_and(|text| text.contains(part)))
        };
        // The admin client of minio-py differs from its S3 client only in that it signs for no region.
        let is_from_admin_library = has(USER_AGENT, "madmin-go")
            || path.starts_with("admin/") && has(USER_AGENT, "minio-py") && has(AUTHORIZATION, "//s3/aws4_request");
        if !is_from_admin_library {
            return None;
        }
        let name = path.strip_prefix("admin/v3/").or_else(|| path.strip_prefix("admin/v4/"));
        let name = name.or_else(|| path.starts_with("kms/v1/").then_some(path)).unwrap_or_default();
        if *head.method == Method::GET && name == "info" {
            return Some(Self::Page(MinioPage::Info));
        }
        if *head.method == Method::GET && name == "trace" {
            return Some(Self::Trace);
        }
        Some(gateway.iam().find_minio_route(head.method, name).map_or(Self::Unsupported, Self::Identity))
    }

    /// Returns the name of the operation in metrics and logs.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Page(MinioPage::Info) | Self::Trace | Self::Identity(_) | Self::Unsupported => "MinioAdmin",
            Self::Page(_) => "MinioHealth",
            Self::Metrics => "MinioMetrics",
        }
    }

    pub(super) async fn answer(
        self,
        gateway: &Gateway,
        client: Client,
        head: &RequestHead<'_>,
        body: &mut RequestBody,
        caller_slot: &CallerSlot,
    ) -> Result<Answer, S3Error> {
        if let Self::Identity(route) = self {
            let (caller, proof) = authenticate_caller(gateway, head, caller_slot).await?;
            let values =
                AdminValues { caller: &caller, client, headers: head.headers, now: gateway.context().clock.wall() };
            let user = admit(gateway, &values, route.name(), &route.rights()).await?;
            body.note_authenticated();
            let proof = proof.ok_or_else(|| denied("An admin call needs Signature Version 4 over its body"))?;
            let plan = DocumentPlan {
                sender: Sender::Authenticated,
                check: DocumentCheck::Now(proof),
                bytes_max: route.body_bytes_max(),
            };
            let document = read_document(gateway, body, head.headers, plan).await?;
            let call = AdminCall {
                route,
                values: &values,
                user: user.as_ref(),
                path: head.path,
                query: head.query.unwrap_or_default(),
                body: document.bytes(),
            };
            let (parts, answer) = gateway.iam().answer_minio(call).await?.into_parts();
            let head = ResponseHead { status: parts.status, headers: parts.headers };
            return Ok(Answer { head, body: ResponseBody::Whole(answer.into()) });
        }
        if let Self::Trace = self {
            let (caller, _) = authenticate_caller(gateway, head, caller_slot).await?;
            let values =
                AdminValues { caller: &caller, client, headers: head.headers, now: gateway.context().clock.wall() };
            // Not through `admit`: a trace shows all accounts, so MinIO's `admin:ServerTrace` must never grant one.
            TRACE_RIGHTS.iter().try_for_each(|right| caller.require_admin_right(*right, &values))?;
            body.note_authenticated();
            return Ok(answer_trace(gateway, caller, client, head).await);
        }
        if let (Self::Metrics, Some(pages)) = (self, gateway.minio_pages()) {
            admit_scrape(gateway, client, head, caller_slot).await?;
            if head.query.unwrap_or_default().split(['&', '=']).any(|name| name == "list") {
                return Err(S3Error::with_message(
                    S3ErrorCode::NotImplemented,
                    "docs/reference/minio-metrics.md lists the names",
                ));
            }
            let (parts, body) = pages.metrics(head.path, &gateway.metrics().buckets).await.into_parts();
            let head = ResponseHead { status: parts.status, headers: parts.headers };
            return Ok(Answer { head, body: ResponseBody::Whole(body) });
        }
        let (Self::Page(page), Some(pages)) = (self, gateway.minio_pages()) else {
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, REFUSAL));
        };
        if page == MinioPage::Info {
            let (caller, _) = authenticate_caller(gateway, head, caller_slot).await?;
            let values =
                AdminValues { caller: &caller, client, headers: head.headers, now: gateway.context().clock.wall() };
            admit(gateway, &values, "info", &[AdminRight::to_view("status")]).await?;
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

/// Returns the caller, and the hash of the body if the signature covers the body and the query.
async fn authenticate_caller(
    gateway: &Gateway,
    head: &RequestHead<'_>,
    caller_slot: &CallerSlot,
) -> Result<(Arc<Identity>, Option<BodyProof>), S3Error> {
    let Authenticated { caller, signature, proof } = authenticate(gateway, head, Service::S3).await?;
    caller_slot.get_or_init(|| KnownCaller { caller: caller.clone(), namespace: Some(caller.namespace()) });
    // A presigned URL with this path was meant for an object in the bucket `minio`. Its holder must not be able to turn
    // it into an admin call by choosing the `User-Agent`.
    if signature.is_some_and(|facts| facts.scheme.is_presigned()) {
        return Err(denied("An admin call must be signed in its Authorization header, not in its URL"));
    }
    let covers_all =
        signature.is_some_and(|facts| facts.scheme == AuthScheme::HeaderV4) && matches!(proof, BodyProof::Sha256(_));
    match caller {
        Caller::Authenticated(identity) => Ok((identity, covers_all.then_some(proof))),
        _ => Err(denied("The access key is not an administrator's")),
    }
}

/// Checks that the caller may make the call with this name. Returns `None` for an administrator, who needs `rights`.
async fn admit(
    gateway: &Gateway,
    values: &AdminValues<'_>,
    name: &str,
    rights: &[AdminRight<'_>],
) -> Result<Option<MinioUser>, S3Error> {
    if values.caller.admin_mark() != Some(AdminMark::Admin) {
        return Ok(Some(gateway.iam().admit_minio_user(name, values).await?));
    }
    rights.iter().try_for_each(|right| values.caller.require_admin_right(*right, values))?;
    Ok(None)
}

fn denied(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, message)
}
