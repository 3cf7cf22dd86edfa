//! Takes every request along one road: finds its row in the table, checks the row's right, and calls its handler.
//!
//! A request without a row needs an administrator too, so strangers cannot tell which operations exist. A wrong method
//! counts as an unknown operation. Therefore axum routes by path alone: its routing by method would answer 405 with an
//! `Allow` header to anybody.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use cairn_model::admin::{Administrator, PATH_PREFIX};
use cairn_runtime::boxed;
use http::request::Parts;
use http::{Method, Request, Response, StatusCode};
use http_body_util::BodyExt as _;
use tower::{ServiceExt as _, service_fn};

use crate::api::{AdminAnswer, require_operator};
use crate::call::Call;
use crate::health::text;
use crate::listener::Operations;
use crate::pages::Pages;
use crate::route::{Handler, Right, Route};
use crate::table::ROUTES;

/// Clones are cheap.
#[derive(Clone)]
pub struct AdminRouter(Router);

impl AdminRouter {
    pub(crate) fn new(pages: Pages, operations: Option<Operations>) -> Self {
        let dispatcher = Arc::new(Dispatcher { pages, operations });
        let service = |route: Option<&'static Route>| {
            let dispatcher = Arc::clone(&dispatcher);
            service_fn(move |request| Arc::clone(&dispatcher).serve(route, request))
        };
        let router = Router::new().fallback_service(service(None));
        Self(ROUTES.iter().fold(router, |router, route| router.route_service(route.path, service(Some(route)))))
    }

    /// The extensions of `request` must hold its `Client`, whose address and TLS the policies test.
    #[boxed]
    pub async fn answer(self, request: Request<Bytes>) -> Response<Bytes> {
        let Ok(response) = self.0.oneshot(request.map(Body::from)).await;
        let (parts, body) = response.into_parts();
        Response::from_parts(parts, bytes_of(body).await)
    }
}

struct Dispatcher {
    pages: Pages,
    operations: Option<Operations>,
}

impl Dispatcher {
    async fn serve(
        self: Arc<Self>,
        route: Option<&'static Route>,
        request: Request<Body>,
    ) -> Result<Response<Body>, Infallible> {
        let (parts, body) = request.into_parts();
        let body = bytes_of(body).await;
        let response = match route.filter(|route| route.takes(&parts.method)) {
            Some(route) => self.dispatch(route, &parts, &body).await,
            None => self.unknown(&parts, &body).await,
        };
        Ok(response.unwrap_or_else(Response::from).map(Body::from))
    }

    async fn dispatch(&self, route: &Route, parts: &Parts, body: &[u8]) -> Result<Response<Bytes>, AdminAnswer> {
        let by = self.require(route.right, parts, body).await?;
        Ok(match (route.handler, &self.operations, &by) {
            (Handler::Page(page), ..) => page(&self.pages, &parts.uri).await,
            (Handler::Operation(operation), Some(Operations { parts, .. }), Some(by)) => {
                operation(Call { name: route.path.trim_start_matches(PATH_PREFIX), by, parts, body }).await.into()
            }
            (Handler::Operation(_), ..) => self.no_such_operation(parts),
        })
    }

    async fn unknown(&self, parts: &Parts, body: &[u8]) -> Result<Response<Bytes>, AdminAnswer> {
        if matches!(parts.method, Method::GET | Method::HEAD) && parts.uri.path().starts_with("/health") {
            return Ok(no_such_health_check());
        }
        self.require(Right::Administrator, parts, body).await?;
        Ok(self.no_such_operation(parts))
    }

    /// Checks that the sender has `right`. Returns the administrator if the right needs one and this process performs
    /// operations.
    async fn require(&self, right: Right, parts: &Parts, body: &[u8]) -> Result<Option<Administrator>, AdminAnswer> {
        match (right, &self.operations) {
            (Right::Everybody, _) => Ok(None),
            (_, Some(operations)) => operations.api.administrator(right, parts, body).await.map(Some),
            (_, None) => require_operator(parts).map(|()| None),
        }
    }

    fn no_such_operation(&self, parts: &Parts) -> Response<Bytes> {
        match &self.operations {
            Some(operations) => operations.api.no_such_operation(parts).into(),
            None => text(StatusCode::NOT_FOUND, "this process has no admin API: ask a gateway or `cairn server`\n"),
        }
    }
}

fn no_such_health_check() -> Response<Bytes> {
    let checks: Vec<_> = ROUTES.iter().map(|route| route.path).filter(|path| path.starts_with("/health/")).collect();
    let (last, others) = checks.split_last().expect("the table has health checks");
    text(StatusCode::NOT_FOUND, format!("the health checks are {} and {last}\n", others.join(", ")))
}

async fn bytes_of(body: Body) -> Bytes {
    body.collect().await.expect("requests and answers of the admin port are in memory").to_bytes()
}
