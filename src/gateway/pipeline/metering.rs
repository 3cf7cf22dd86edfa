//! Applies the rate limit of a request's account, and counts the request in the usage of an account and a bucket.
//!
//! # Invariants
//! A request with a verified signature counts for its signer's account. An anonymous request counts for the bucket's
//! owner, but only if the bucket has granted access, and against an allowance of its own. So strangers cannot use up
//! the limit of an account's signed requests.
//!
//! Bills have their own counts: only successful requests, and for the account that pays.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use cairn_catalog::rows::{UsageCount, UsageSubject};
use cairn_dialects::Subject;
use cairn_http_server::http1::{Pacer, RequestBody};
use cairn_model::buckets::{Moment, QualifiedName};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_model::rates::Throttle;
use cairn_model::usage::{Network, Tally, bucket_label};
use cairn_runtime::Clock;
use cairn_s3::configuration::Payer;
use cairn_s3::operation::Operation;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;
use http::header::CONTENT_LENGTH;
use http::{Method, StatusCode};
use parking_lot::Mutex;

use super::incoming::Arrival;
use super::report::{CallerSlot, KnownCaller};
use super::traffic_limit::TrafficLimit;
use crate::bucket_traffic::BucketTraffic;
use crate::gateway::Gateway;
use crate::request::{GrantRecord, catalog_failed};
use crate::settings::MinioMetrics;

/// The state of one request's limit and usage.
pub(super) struct Metering {
    kind: UsageCount,
    bucket: Option<BucketName>,
    is_download: bool,
    traffic_limit: Option<TrafficLimit>,
    /// Set for an account with a limit. A read that is served a second time keeps its first verdict.
    verdict: OnceLock<Result<Arc<Throttle>, S3Error>>,
    /// Whether an upload was refused after it had waited for its turn.
    has_missed_turn: AtomicBool,
    /// Set for an anonymous request.
    anonymous_grant: OnceLock<Arc<GrantRecord>>,
    /// Set for a signed request in a cluster with prices.
    signed_grant: OnceLock<Arc<GrantRecord>>,
    tally: OnceLock<Option<Arc<Tally>>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Accepted,
    Refused,
}

impl Metering {
    /// `operation` is `None` for a request that cannot be parsed.
    pub(super) fn new(method: &Method, operation: Option<&Operation>) -> Self {
        let bucket = operation.and_then(Operation::bucket).cloned();
        let kind = match operation.map_or("", Operation::name) {
            name if name.starts_with("List") => UsageCount::Lists,
            _ if bucket.is_none() => UsageCount::Others,
            name if name == "DeleteObjects" || method == Method::DELETE => UsageCount::Deletes,
            name if name == "SelectObjectContent" || method.is_safe() => UsageCount::Reads,
            _ => UsageCount::Writes,
        };
        let is_download = matches!(
            operation,
            Some(Operation::GetObject(_) | Operation::GetPart(_) | Operation::SelectObjectContent(_))
        );
        Self {
            kind,
            bucket,
            is_download,
            traffic_limit: None,
            verdict: OnceLock::new(),
            has_missed_turn: AtomicBool::new(false),
            anonymous_grant: OnceLock::new(),
            signed_grant: OnceLock::new(),
            tally: OnceLock::new(),
        }
    }

    /// Adds the rate that the client has asked for.
    pub(super) fn limited_to(self, bytes_per_second: Option<u64>, clock: &Clock) -> Self {
        Self {
            traffic_limit: bytes_per_second
                .map(|bytes_per_second| TrafficLimit { clock: clock.clone(), bytes_per_second }),
            ..self
        }
    }

    pub(super) fn of_website(bucket: Option<BucketName>) -> Self {
        Self { kind: UsageCount::Reads, bucket, is_download: true, ..Self::new(&Method::GET, None) }
    }

    pub(super) fn of_subject(subject: &Subject) -> Self {
        let begins = |word| subject.operation.starts_with(word);
        let kind = match subject.bucket {
            _ if begins("List") => UsageCount::Lists,
            _ if begins("DeleteObject") => UsageCount::Deletes,
            None => UsageCount::Others,
            Some(_) if begins("Delete") || begins("Abort") => UsageCount::Deletes,
            Some(_) if begins("Get") || begins("Head") => UsageCount::Reads,
            Some(_) => UsageCount::Writes,
        };
        let is_download = subject.operation == "GetObject";
        Self { kind, bucket: subject.bucket.clone(), is_download, ..Self::new(&Method::GET, None) }
    }

    /// Returns a pacer for a successful answer, if it has an object's bytes. Documents are never slowed, because they
    /// hold memory that all accounts share.
    pub(super) fn download_pacer(&self) -> Option<Pacer> {
        if self.is_download { self.pacer(self.byte_throttle().map(|throttle| Pacer::new(throttle))) } else { None }
    }

    fn pacer(&self, of_account: Option<Pacer>) -> Option<Pacer> {
        match &self.traffic_limit {
            Some(limit) => Some(limit.pacer(of_account)),
            None => of_account,
        }
    }

    fn byte_throttle(&self) -> Option<Arc<Throttle>> {
        self.verdict.get()?.as_ref().ok().filter(|throttle| throttle.limits_bytes()).cloned()
    }

    /// Returns the record for the access check of an anonymous request.
    pub(super) fn watch_grants(&self) -> Arc<GrantRecord> {
        Arc::clone(self.anonymous_grant.get_or_init(Arc::default))
    }

    /// Judges an anonymous request by its access check, because the status misleads: a 304 is an error here, and
    /// DeleteObjects succeeds even if every key is denied.
    pub(super) fn outcome(&self, error: Option<&S3Error>) -> Outcome {
        let is_accepted = match self.anonymous_grant.get() {
            Some(grant) => grant.is_granted() && error.is_none_or(|error| error.code != S3ErrorCode::AccessDenied),
            None => error.is_none(),
        };
        if is_accepted { Outcome::Accepted } else { Outcome::Refused }
    }

    /// Returns the counts to which an answered request belongs in MinIO's metrics. Invented names of buckets get none.
    pub(super) fn traffic(
        &self,
        gateway: &Gateway,
        caller_slot: &CallerSlot,
        operation: &str,
        status: StatusCode,
    ) -> Option<Arc<Mutex<BucketTraffic>>> {
        let bucket = self.bucket.as_ref().filter(|_| gateway.settings().minio_metrics != MinioMetrics::Off)?;
        let name = QualifiedName { namespace: caller_slot.get()?.namespace.clone()?, name: bucket.clone() };
        let label = bucket_label(name.namespace.as_str(), bucket);
        let buckets = &gateway.metrics().buckets;
        match operation {
            "DeleteBucket" if status.is_success() => {
                buckets.forget(&label);
                None
            }
            // These succeed without an existing bucket.
            "CreateBucket" | "PreflightRequest" => None,
            _ if status.is_success() => buckets.of(label),
            _ => gateway.buckets().cached(&name).and_then(|_| buckets.of(label)),
        }
    }

    pub(super) fn is_throttled(&self) -> bool {
        self.verdict.get().is_some_and(Result::is_err) || self.has_missed_turn.load(Ordering::Relaxed)
    }

    pub(super) fn into_tally(self) -> Option<Arc<Tally>> {
        self.tally.into_inner().flatten()
    }
}

impl<'a> Arrival<'a> {
    /// Applies the limit of the reported caller's account. For an anonymous caller, applies that of the bucket's owner.
    ///
    /// # Errors
    /// `SlowDown`
    pub(super) async fn admit(&self) -> Result<(), S3Error> {
        let limiter = self.gateway.model().limiter();
        match self.caller_slot.get().and_then(|known| known.caller.account_id()) {
            Some(account) => {
                if let Some(throttle) = limiter.throttle(account) {
                    self.metering.verdict.get_or_init(|| throttle.admit().map(|()| throttle));
                }
            }
            None if limiter.has_limits() => Box::pin(self.judge_anonymous()).await?,
            None => {}
        }
        self.metering.verdict.get().map_or(Ok(()), |verdict| verdict.as_ref().map(drop).map_err(S3Error::clone))
    }

    /// Notes the verdict on an anonymous request, if the owner of its bucket has a limit.
    async fn judge_anonymous(&self) -> Result<(), S3Error> {
        let namespace = self.caller_slot.get().and_then(|known| known.namespace.clone());
        let Some((namespace, name)) = namespace.zip(self.metering.bucket.clone()) else { return Ok(()) };
        let name = QualifiedName { namespace, name };
        let deadline = self.gateway.context().clock.now() + CATALOG_WAIT_MAX;
        let found = self.gateway.buckets().find(&name, Moment::ANY_CACHED, deadline).await;
        let owner = found.map_err(|error| catalog_failed(&error))?.and_then(|bucket| bucket.account().number());
        if let Some(throttle) = owner.and_then(|owner| self.gateway.model().limiter().unsigned_throttle(owner)) {
            self.metering.watch_grants().throttle.get_or_init(|| Arc::clone(&throttle));
            self.metering.verdict.get_or_init(|| throttle.admit_uncharged().map(|()| throttle));
        }
        Ok(())
    }

    /// Waits for the turn of an admitted upload and slows its body down, if the account or the request has a limit.
    ///
    /// # Errors
    /// `SlowDown`
    pub(super) async fn pace_upload(&self, body: &mut RequestBody) -> Result<(), S3Error> {
        if let Some(pacer) = self.metering.pacer(self.wait_for_turn().await?) {
            body.slow_down(pacer, Arc::clone(self.connection));
        }
        Ok(())
    }

    async fn wait_for_turn(&self) -> Result<Option<Pacer>, S3Error> {
        let Some(throttle) = self.metering.byte_throttle() else { return Ok(None) };
        let headers = &self.parts.headers;
        let length = headers.get(CONTENT_LENGTH).or_else(|| headers.get("x-amz-decoded-content-length"));
        let length: Option<u64> = length.and_then(|value| value.to_str().ok()?.parse().ok());
        let turn = Box::pin(throttle.begin_upload(length)).await;
        self.metering.has_missed_turn.store(turn.is_err(), Ordering::Relaxed);
        turn.map(Some)
    }

    /// Counts the request as usage, at the first call. Returns the counter for the bytes of its body.
    pub(super) fn count(&self, outcome: Outcome) -> Option<&'a Arc<AtomicU64>> {
        let tally = self.metering.tally.get_or_init(|| {
            let tally = self.gateway.model().meter().tally(self.subject(outcome)?, self.network());
            let caller = &self.caller_slot.get()?.caller;
            if let Some((id, identity)) = caller.account_id().zip(caller.identity()) {
                tally.name_account(id, identity.account_name());
            }
            tally.add(if self.metering.is_throttled() { UsageCount::Throttled } else { self.metering.kind }, 1);
            Some(tally)
        });
        Some(tally.as_ref()?.counter(UsageCount::ReceivedBytes))
    }

    /// Returns the record for the request's access checks, if the usage or the bill depends on them.
    pub(super) fn grant_record(&self, is_anonymous: bool) -> Option<Arc<GrantRecord>> {
        if is_anonymous {
            return Some(self.metering.watch_grants());
        }
        let has_prices = self.gateway.model().limiter().has_prices();
        has_prices.then(|| Arc::clone(self.metering.signed_grant.get_or_init(Arc::default)))
    }

    /// Bills a counted request and its body, unless the request has failed. Returns the tally that pays for the answer.
    pub(super) fn bill(&self, status: StatusCode, received_bytes: u64) -> Option<Arc<Tally>> {
        if !self.gateway.model().limiter().has_prices() || status.is_client_error() || status.is_server_error() {
            return None;
        }
        let counted = self.metering.tally.get()?.as_ref()?;
        let payer = self.tally_of_paying_owner().unwrap_or_else(|| Arc::clone(counted));
        payer.add_billed(self.metering.kind, 1);
        payer.add_billed(UsageCount::ReceivedBytes, received_bytes);
        Some(payer)
    }

    /// Returns the owner's tally, if the owner pays for a request that another account has signed. That needs a granted
    /// right, because DeleteObjects succeeds even if every key is denied.
    fn tally_of_paying_owner(&self) -> Option<Arc<Tally>> {
        let bucket = self.metering.signed_grant.get()?.granted_by()?;
        let KnownCaller { caller, namespace } = self.caller_slot.get()?;
        let (signer, _) = caller.principal().account()?;
        if bucket.access.owner == *signer || bucket.payer == Payer::Requester {
            return None;
        }
        let label = bucket_label(namespace.as_ref()?.as_str(), self.metering.bucket.as_ref()?);
        let subject = UsageSubject { account: bucket.access.owner.clone(), bucket: label };
        Some(self.gateway.model().meter().tally(subject, self.network()))
    }

    fn network(&self) -> Network {
        let is_internal = self.gateway.settings().internal_networks.contains(self.client.address);
        if is_internal { Network::Internal } else { Network::Public }
    }

    fn subject(&self, outcome: Outcome) -> Option<UsageSubject> {
        let KnownCaller { caller, namespace } = self.caller_slot.get()?;
        let named = namespace.as_ref().zip(self.metering.bucket.as_ref());
        let cached = || {
            let (namespace, name) = named?;
            self.gateway.buckets().cached(&QualifiedName { namespace: namespace.clone(), name: name.clone() })
        };
        let account = match (caller.principal().account(), outcome) {
            (Some((account, _)), _) => account.clone(),
            (None, Outcome::Accepted) => cached()?.access.owner.clone(),
            (None, Outcome::Refused) => return None,
        };
        // Invented names of buckets must not become rows.
        let existing = named.filter(|_| outcome == Outcome::Accepted || cached().is_some());
        let bucket = existing.map(|(namespace, name)| bucket_label(namespace.as_str(), name)).unwrap_or_default();
        Some(UsageSubject { account, bucket })
    }
}
