//! A parsed request whose sender is not known yet, and the steps that authenticate and authorise it.

use std::any::Any;
use std::sync::{Arc, OnceLock};

use cairn_dialects::Served;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{ConnectionState, RequestBody};
use cairn_model::encryption::refuse_insecure;
use cairn_model::limits::{CATALOG_WAIT_MAX, IDENTITY_REFRESH};
use cairn_s3::address::Namespace;
use cairn_s3::auth::{Service, SignatureFacts};
use cairn_s3::dialect::Dialect;
use cairn_s3::operation::BodyKind;
use cairn_s3::payload::BodyProof;
use cairn_s3::{RequestHead, S3Error};
use cairn_types::AccountId;
use http::request::Parts;
use parking_lot::Mutex;

use super::authenticate::{Authenticated, authenticate};
use super::metering::{Metering, Outcome};
use super::report::{CallerSlot, KnownCaller};
use crate::access::Access;
use crate::gateway::Gateway;
use crate::request::{
    Body, Caller, ConditionOverrides, ConditionSource, Exchange, OperationKeys, RequestFacts, RequestId,
};

/// The facts about a request that are known without parsing it.
#[derive(Clone, Copy)]
pub(super) struct Arrival<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) connection: &'a Arc<ConnectionState>,
    pub(super) parts: &'a Arc<Parts>,
    pub(super) client: Client,
    pub(super) request_id: RequestId,
    pub(super) caller_slot: &'a CallerSlot,
    pub(super) metering: &'a Metering,
    pub(super) body_spelling: &'a OnceLock<BodySpelling>,
}

/// The spelling of a request that can be signed in its body. It decides the spelling of the answer.
#[derive(Clone, Copy)]
pub(super) enum BodySpelling {
    Form(Dialect),
    AlibabaSts,
}

impl<'a> Arrival<'a> {
    pub(super) fn head(&self) -> RequestHead<'a> {
        RequestHead::of(self.parts)
    }

    /// Verifies the signature in the request's headers or URL.
    pub(super) async fn authenticate(&self, body: &mut RequestBody) -> Result<Authenticated, S3Error> {
        let authenticated = authenticate(self.gateway, &self.head(), Service::S3).await?;
        if matches!(authenticated.caller, Caller::Authenticated(_)) {
            body.note_authenticated();
        }
        Ok(authenticated)
    }
}

/// The parts of a parsed request that all operations have in common.
pub(super) struct IncomingRequest<'a> {
    pub(super) arrival: Arrival<'a>,
    /// The name of the S3 operation, such as `PutObject`.
    pub(super) operation: &'static str,
    pub(super) condition_keys: OperationKeys,
    pub(super) body_kind: BodyKind,
    pub(super) has_customer_key: bool,
    /// Whether the answer repeats the request's document, and so needs its memory before anything is changed.
    pub(super) repeats_document: bool,
    /// The namespace that the request names, if any.
    pub(super) namespace: Option<Namespace>,
    pub(super) expected_owner: Option<AccountId>,
    pub(super) is_paying: bool,
    pub(super) other_call: Option<&'a OtherCall<'a>>,
}

/// A call that Swift or OCI makes. The dialect has verified the sender, and writes the answer.
pub(super) struct OtherCall<'a> {
    pub(super) caller: &'a Caller,
    pub(super) signature: Option<SignatureFacts>,
    /// Receives the operation's output. With a second return type, each operation would be compiled twice.
    pub(super) served: Mutex<Option<Served<Box<dyn Any + Send>>>>,
}

/// A request that has passed all checks of the pipeline, ready for its operation.
pub(super) struct AuthorisedRequest<'b, A: Access> {
    pub(super) exchange: Exchange,
    pub(super) granted: A::Granted,
    pub(super) body: Body<'b>,
}

impl IncomingRequest<'_> {
    /// Authenticates the sender, checks that the sender has `access`, and reads the request's document if it has one.
    /// `source` says whether the access check needs values from that document.
    pub(super) async fn authenticate_and_authorise<'b, A: Access>(
        &'b self,
        access: A,
        source: ConditionSource,
        body: &'b mut RequestBody,
    ) -> Result<AuthorisedRequest<'b, A>, S3Error> {
        let Authenticated { caller, signature, proof } = match self.other_call {
            None => self.arrival.authenticate(body).await?,
            Some(call) => {
                Authenticated { caller: call.caller.clone(), signature: call.signature, proof: BodyProof::None }
            }
        };
        self.report_caller(&caller);
        self.arrival.admit().await?;
        if matches!(self.body_kind, BodyKind::Payload) && !body.is_finished() {
            self.arrival.pace_upload(body).await?;
        }
        if self.has_customer_key {
            self.refuse_insecure()?;
        }
        let mut exchange = self.exchange(caller, signature);
        let mut body = Body::new(body, &self.arrival.parts.headers, proof);
        let granted = match source {
            ConditionSource::InHead => {
                // A client can hold its document back for minutes, and lose its rights meanwhile.
                let again = matches!(self.body_kind, BodyKind::Document { .. }).then(|| access.clone());
                let granted = access.authorise(&exchange, self.expected_owner).await?;
                body.prepare(&exchange, self.body_kind).await?;
                match again {
                    Some(access) => Box::pin(self.confirm(access, &mut exchange)).await?.unwrap_or(granted),
                    None => granted,
                }
            }
            ConditionSource::InDocument(read_values) => {
                // Strangers must not fill the gateway's memory with documents. So an anonymous caller needs an `Allow`
                // that does not depend on the document.
                if matches!(exchange.caller, Caller::Anonymous) {
                    Box::pin(access.clone().authorise(&exchange, self.expected_owner)).await?;
                }
                body.prepare(&exchange, self.body_kind).await?;
                Box::pin(exchange.renew_caller(None)).await?;
                Arc::make_mut(&mut exchange.facts).overrides = read_values(body.document());
                access.authorise(&exchange, self.expected_owner).await?
            }
        };
        // An upload can take hours or break off, so its bytes are counted as they arrive.
        if matches!(self.body_kind, BodyKind::Payload)
            && let Some(counter) = self.arrival.count(Outcome::Accepted)
        {
            body.count_in(counter);
        }
        Ok(AuthorisedRequest { exchange, granted, body })
    }

    /// Decides `access` again if the caller's policies may have changed, or if the request has waited for its client.
    async fn confirm<A: Access>(&self, access: A, exchange: &mut Exchange) -> Result<Option<A::Granted>, S3Error> {
        let has_waited = exchange.gateway.context().clock.wall().since(exchange.facts.now) >= IDENTITY_REFRESH;
        if !exchange.renew_caller(None).await? && !has_waited {
            return Ok(None);
        }
        exchange.began = exchange.gateway.buckets().moment();
        exchange.renew_deadline();
        access.authorise(exchange, self.expected_owner).await.map(Some)
    }

    /// Refuses the request if its connection is not private enough for a customer's encryption key (SSE-C).
    pub(super) fn refuse_insecure(&self) -> Result<(), S3Error> {
        refuse_insecure(self.arrival.client, self.arrival.gateway.settings().insecure_sse_c)
    }

    /// Tells the logs who sent the request. Call it right after authentication.
    pub(super) fn report_caller(&self, caller: &Caller) {
        let namespace = Some(self.namespace_for(caller));
        self.arrival.caller_slot.get_or_init(|| KnownCaller { caller: caller.clone(), namespace });
    }

    fn namespace_for(&self, caller: &Caller) -> Namespace {
        self.namespace.clone().unwrap_or_else(|| caller.namespace())
    }

    /// Returns the context of the request, now that its caller is known.
    pub(super) fn exchange(&self, caller: Caller, signature: Option<SignatureFacts>) -> Exchange {
        let Arrival { gateway, parts, client, request_id, .. } = self.arrival;
        let clock = &gateway.context().clock;
        let facts = RequestFacts {
            parts: Arc::clone(parts),
            client,
            now: clock.wall(),
            signature,
            keys: self.condition_keys,
            overrides: ConditionOverrides::default(),
        };
        Exchange {
            gateway: gateway.clone(),
            namespace: self.namespace_for(&caller),
            grant_record: self.arrival.grant_record(matches!(caller, Caller::Anonymous)),
            caller,
            request_id,
            operation: self.operation,
            facts: Arc::new(facts),
            is_paying: self.is_paying,
            began: gateway.buckets().moment(),
            deadline: clock.now() + CATALOG_WAIT_MAX,
        }
    }
}
