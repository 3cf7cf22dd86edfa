//! Every route of the console's port. All URLs in the page are relative, so a proxy can serve the port below a path.

use std::sync::Arc;

use axum::body::Body;
use axum::response::IntoResponse;
use axum::routing::{any, get, post};
use axum::{Extension, Router};
use bytes::Bytes;
use cairn_admin_listener::{AdminRouter, PortGuest};
use cairn_config::S3Settings;
use cairn_gateway::{ConsolePort, Gateway, Port, Visit};
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::ResponseBody;
use cairn_model::Model;
use cairn_runtime::net::BoxStream;
use cairn_s3::S3Error;
use futures::future::BoxFuture;
use http::request::Parts;
use http::{Request, Response, StatusCode};
use tower::ServiceExt as _;

use crate::attempts::Attempts;
use crate::json::{Answer, Failure};
use crate::memory::{Memory, Reservation};
use crate::{assets, backup, content, edit, effects, forward, links, manual, reach, rights, session, sign_in, zip};

fn router() -> Router {
    Router::new()
        .route("/", get(assets::serve))
        .route("/oidc-callback", get(assets::serve))
        .route("/web/{*file}", get(assets::serve))
        .route("/api/zip/form", get(zip::form_holder))
        .route("/share/{name}", get(links::open_shared))
        .route("/api/manual", get(manual::list_pages))
        .route("/api/manual/{page}", get(manual::serve))
        .route("/api/sign-in", get(sign_in::list_methods).post(sign_in::sign_in))
        .route("/api/sign-in/oidc", post(sign_in::begin_oidc))
        // These need the cookie and the proof, except for signing out.
        .route("/api/session", get(session::show).delete(session::sign_out))
        .route("/api/rights", post(rights::forecast))
        .route("/api/buckets", get(rights::list_buckets))
        .route("/api/s3", any(forward::to_s3))
        .route("/api/oss", any(forward::to_oss))
        .route("/api/effects/lifecycle", post(effects::lifecycle::preview))
        .route("/api/effects/public", get(effects::public::try_anonymously))
        .route("/api/effects/website", get(effects::website::show))
        .route("/api/effects/website-dialect", get(effects::website::dialect))
        .route("/api/iam", post(forward::to_iam))
        .route("/api/admin/{*operation}", any(forward::to_admin))
        .route("/api/edit", post(edit::edit))
        .route("/api/reach", post(reach::find))
        .route("/api/links/share", post(links::share))
        .route("/api/links/object", post(links::to_object))
        .route("/api/links/folder", post(zip::link))
        .route("/api/links/selection", post(zip::link_to_selection))
        .route("/api/links/backup", post(backup::link))
        // These need the cookie and the ticket of a link.
        .route("/api/backup", get(backup::download))
        .route("/api/object", get(links::open_object))
        .route("/api/zip", get(zip::download))
        .route("/api/zip/selection", post(zip::download_selection))
        // Bookmarks that were made for MinIO's console.
        .route("/login", get(assets::serve))
        .route("/browser", get(assets::serve))
        // Format 0 had the admin port here.
        .route("/health/{*check}", any(forward::from_loopback))
        .route("/metrics", any(forward::from_loopback))
        .route("/admin/{*operation}", any(forward::from_loopback))
        .fallback(async |call: Called| {
            call.not_served(Failure::new(
                StatusCode::NOT_FOUND,
                "NotFound",
                "This is the console's port, not that of S3.",
            ))
        })
}

/// Answers the requests to the console's port. Clones are cheap.
#[derive(Clone)]
pub struct Console {
    router: Router,
    shared: Arc<Shared>,
}

pub(crate) struct Shared {
    gateway: Gateway,
    pub(crate) admin: AdminRouter,
    pub(crate) settings: S3Settings,
    pub(crate) attempts: Attempts,
    pub(crate) previews: effects::lifecycle::Previews,
    pub(crate) zips: zip::OpenFolders,
    pub(crate) memory: Memory,
}

/// A request, with everything that its handler needs.
pub(crate) struct Call {
    pub(crate) shared: Arc<Shared>,
    pub(crate) visit: Arc<Visit>,
    pub(crate) head: Parts,
}

pub(crate) type Called = Extension<Arc<Call>>;

impl Call {
    /// Reads a large body, and reserves its memory as it arrives.
    pub(crate) async fn read_reserved(&self, bytes_max: usize) -> Result<(Bytes, Reservation), S3Error> {
        let mut reservation = Reservation::default();
        let mut admit = |bytes| self.shared.memory.raise(&mut reservation, bytes);
        let body = self.visit.read_admitted_body(bytes_max, &mut admit).await?;
        Ok((body, reservation))
    }

    pub(crate) fn model(&self) -> &Model {
        self.shared.gateway.model()
    }

    /// Answers a request for a path that the port lacks.
    pub(crate) fn not_served(&self, failure: Failure) -> Answer {
        // An S3 client at the wrong port must not take its upload for stored.
        let is_probe = self.shared.settings.console.answers_every_path && self.head.method.is_safe();
        if is_probe { Ok("Cairn is running. Its console is at /\n".into_response()) } else { Err(failure) }
    }

    pub(crate) fn query(&self) -> &str {
        self.head.uri.query().unwrap_or_default()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }
}

impl Console {
    pub fn new(gateway: Gateway, admin: AdminRouter, settings: S3Settings) -> Self {
        let (attempts, zips) = (Attempts::default(), zip::OpenFolders::default());
        let previews = effects::lifecycle::Previews::default();
        let memory = Memory::new(settings.console_memory_bytes);
        let shared = Shared { gateway, admin, settings, attempts, previews, zips, memory };
        Self { router: router(), shared: Arc::new(shared) }
    }
}

impl ConsolePort for Console {
    fn answer(&self, visit: Arc<Visit>, head: Result<Parts, S3Error>) -> BoxFuture<'_, Response<ResponseBody>> {
        Box::pin(async move {
            let mut response = match head {
                Ok(head) => {
                    let mut request = Request::from_parts(head.clone(), Body::empty());
                    request.extensions_mut().insert(Arc::new(Call { shared: Arc::clone(&self.shared), visit, head }));
                    self.router.clone().oneshot(request).await.into_response()
                }
                Err(error) => Failure::from(error).into_response(),
            };
            content::add_guards(response.headers_mut());
            response.map(ResponseBody::of)
        })
    }
}

impl PortGuest for Console {
    fn wants(&self, target: &[u8]) -> bool {
        let starts = ["/?", "/login", "/browser", "/oidc-callback", "/web/", "/share/", "/api/"];
        target == b"/" || starts.iter().any(|start| target.starts_with(start.as_bytes()))
    }

    fn take(&self, stream: BoxStream, client: Client) -> BoxFuture<'_, ()> {
        Box::pin(self.shared.gateway.adopt(stream, client, Port::Console(Arc::new(self.clone()))))
    }
}
