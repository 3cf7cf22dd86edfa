//! The way of one request: find its sender and its account, and then run its operation.

use std::sync::Arc;

use cairn_dialects::{Answer, Api, Refusal, Sender, Subject, Tenant, Tenants, Visit};
use cairn_model::Model;
use cairn_model::identity::{Identity, UsedService};
use cairn_s3::S3ErrorCode;
use futures::future::BoxFuture;
use http::Method;
use http::request::Parts;

use crate::error::{self, no_such_namespace, not_authenticated};
use crate::request::Request;
use crate::route::Route;
use crate::signature::{BodyCover, Claim};
use crate::{links, operations};

/// The API behind the setting `oci-listen`.
pub struct Oci {
    model: Model,
    tenants: Tenants,
}

impl Oci {
    pub fn new(model: Model) -> Self {
        Self { tenants: Tenants::new(model.clone()), model }
    }

    async fn answer(&self, visit: Visit<'_>) -> Result<Answer, Refusal> {
        let route = Route::of(visit.head)?;
        if let Some(secret) = route.secret {
            let tenant = self.tenant(&route, None).await.map_err(links::hide_namespace)?;
            return Box::pin(links::serve(&self.model, visit, tenant, secret, &route.target)).await;
        }
        let caller = self.authenticate(visit.head, &route).await?;
        let tenant = self.tenant(&route, caller.as_deref()).await?;
        let session = visit.begin(caller.map_or(Sender::Anonymous, Sender::Caller), tenant).await?;
        operations::run(&Request::new(session, &self.model)?, &route.target).await
    }

    /// Returns `None` for an anonymous request.
    async fn authenticate(&self, head: &Parts, route: &Route<'_>) -> Result<Option<Arc<Identity>>, Refusal> {
        let has_document = [Method::PUT, Method::POST].contains(&head.method) && !route.target.streams_body();
        let cover = if has_document { BodyCover::Required } else { BodyCover::Optional };
        let Some(claim) = Claim::of(head, cover, self.model.context().clock.wall())? else { return Ok(None) };
        let identities = self.model.identities();
        match identities.find_by_public_key(claim.key_id).await {
            Ok(caller) if caller.verify_rsa_sha256(&claim.signed_text, &claim.signature) => {
                identities.note_use(&caller, UsedService::Oci);
                Ok(Some(caller))
            }
            Err(error) if error.code != S3ErrorCode::InvalidAccessKeyId => Err(error.into()),
            Ok(_) | Err(_) => Err(not_authenticated("The key is unknown or disabled, or the signature is wrong.")),
        }
    }

    async fn tenant(&self, route: &Route<'_>, caller: Option<&Identity>) -> Result<Arc<Tenant>, Refusal> {
        match (route.tenant_name(), caller) {
            (Some(name), _) => self.tenants.find(&name?, caller).await?.ok_or_else(no_such_namespace),
            (None, Some(caller)) => Ok(Arc::new(Tenant::of(caller))),
            (None, None) => Err(not_authenticated("This request needs a signature.")),
        }
    }
}

impl Api for Oci {
    fn subject(&self, head: &Parts) -> Subject {
        Route::of(head).map_or(Subject::UNKNOWN, |route| route.target.into_subject())
    }

    fn serve<'a>(&'a self, visit: Visit<'a>) -> BoxFuture<'a, Result<Answer, Refusal>> {
        let head = visit.head;
        Box::pin(async move { Ok(with_common_headers(head, self.answer(visit).await?)) })
    }

    fn refuse(&self, head: &Parts, refusal: &Refusal) -> Answer {
        with_common_headers(head, error::answer(head, refusal))
    }

    fn request_id_headers(&self) -> &'static [&'static str] {
        &["opc-request-id"]
    }
}

fn with_common_headers(head: &Parts, mut answer: Answer) -> Answer {
    if let Some(id) = head.headers.get("opc-client-request-id") {
        answer.set("opc-client-request-id", id);
    }
    answer.set("x-content-type-options", "nosniff");
    answer
}
