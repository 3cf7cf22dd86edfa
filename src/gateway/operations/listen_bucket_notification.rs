//! `GET /bucket?events=…`: sends the bucket's events as they happen, for `mc watch`.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_events::WatchError;
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_metadata::MetadataError;
use cairn_model::buckets::Freshness;
use cairn_objects::BucketRefusal;
use cairn_policy::{Action, Setting};
use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};
use cairn_s3::auth::{Claim, ClaimContext, Service};
use cairn_s3::operation::{ListenBucketNotification, ListenBucketNotificationOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use futures::{StreamExt, stream};
use tokio::sync::mpsc;

use super::Serve;
use crate::access::{Access, AuthorisedBucket, DecidedBeforeServing, NewSetting, Right, ServedIn, retry_on_change};
use crate::limits::WATCH_CHECK_PAUSE;
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, catalog_failed};
use crate::steps::format::require_format;

impl Serve for ListenBucketNotification {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListenBucketNotification)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        require_format(exchange, EVENTS_FORMAT, "ListenBucketNotification").await?;
        let gateway = &exchange.gateway;
        let lines = retry_on_change!(bucket, async {
            require_for_watch(exchange, bucket, &self)?;
            gateway.watches().join(bucket.configuration(), self.filter.clone()).await.map_err(failure)
        })?;
        // The first line takes the head through proxies, and so tells the client that the watch has begun.
        let first = stream::iter([Ok(Bytes::from(self.idle_line))]);
        let next_check = gateway.context().clock.now() + WATCH_CHECK_PAUSE;
        let watching = Watching { exchange: exchange.clone(), request: self, lines, next_check };
        let rest = stream::unfold(watching, |mut watching| async { Some((watching.next_line().await?, watching)) });
        let gateway = gateway.clone();
        let rest = rest.take_until(async move { gateway.until_stopping().await });
        Ok(Reply::from(ListenBucketNotificationOutput).with_body(ResponseBody::Unbounded(Box::pin(first.chain(rest)))))
    }
}

fn require_for_watch(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    request: &ListenBucketNotification,
) -> Result<(), S3Error> {
    NewSetting::on_prefix(bucket.access(), request.filter.fixed_prefix()).require(exchange, Setting::Events)
}

fn failure(error: WatchError) -> CallFailure {
    match error {
        WatchError::Full => {
            CallFailure::Final(S3Error::with_message(S3ErrorCode::SlowDown, "Too many clients are watching."))
        }
        WatchError::Metadata(MetadataError::Refused(Refusal::ConfigurationChanged(current))) => {
            CallFailure::BucketChanged(BucketRefusal::Stale(current))
        }
        WatchError::Metadata(error) => CallFailure::Final(catalog_failed(&error)),
    }
}

struct Watching {
    exchange: Exchange,
    request: ListenBucketNotification,
    lines: mpsc::Receiver<Bytes>,
    next_check: Instant,
}

impl Watching {
    /// After a clean end, clients ask again, and reach another gateway or get the error. A watcher that has missed
    /// events gets a broken body instead, which its client reports.
    async fn next_line(&mut self) -> Option<Result<Bytes, BodyCut>> {
        let clock = self.exchange.gateway.context().clock.clone();
        match select(clock.sleep_until(self.next_check), self.lines.recv()).await {
            Either::Left(()) => {
                Box::pin(self.check_right()).await.ok()?;
                self.next_check = clock.now() + WATCH_CHECK_PAUSE;
                Some(Ok(self.request.idle_line.into()))
            }
            Either::Right(line) => Some(line.ok_or(BodyCut)),
        }
    }

    /// Decides the access again, because the request can outlast its credentials and its right.
    async fn check_right(&mut self) -> Result<(), S3Error> {
        let exchange = &mut self.exchange;
        let now = exchange.gateway.context().clock.wall();
        Arc::make_mut(&mut exchange.facts).now = now;
        if exchange.is_presigned() {
            // The parser refuses a URL that has expired.
            let settings = exchange.gateway.settings();
            let context = ClaimContext { service: Service::S3, addressing: &settings.addressing, now };
            Claim::parse(&exchange.facts.head(), &settings.auth, &context)?;
        }
        exchange.renew_caller(None).await?;
        exchange.began = exchange.gateway.buckets().moment();
        exchange.renew_deadline();
        let bucket = self.request.access().authorise(exchange, None).await?;
        require_for_watch(exchange, &bucket, &self.request)
    }
}
