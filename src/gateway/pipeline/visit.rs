//! Websites on the S3 port. OSS has no port for websites: a bucket's own host shows the site to anonymous readers.

use cairn_http_server::http1::RequestBody;
use cairn_model::buckets::{Moment, QualifiedName};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_s3::address::Namespace;
use cairn_s3::dialect::Dialect;
use cairn_s3::operation::{BucketConfiguration, Operation};
use cairn_s3::website::PageRequest;
use cairn_s3::{S3Error, S3ErrorCode};
use http::HeaderValue;
use http::header::CONTENT_DISPOSITION;

use super::dispatch::run_boxed;
use super::incoming::{Arrival, IncomingRequest};
use crate::access::NO_KEYS;
use crate::operations::serve_page;
use crate::request::{Answer, Caller};

/// The host of a read that may be the visit of a website.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SiteHost {
    /// A host under `oss-domain`. It shows every website, but browsers save its objects instead of showing them.
    Default,
    /// An added domain. It shows only a website with OSS's document, because S3's belongs on the website port.
    Added,
}

impl SiteHost {
    pub(super) fn of(arrival: Arrival<'_>) -> Option<Self> {
        let head = arrival.head();
        if !head.method.is_safe() {
            return None;
        }
        if head.hosted_bucket().is_some() {
            return Some(Self::Added);
        }
        (head.dialect == Dialect::Oss && arrival.gateway.settings().addressing.is_oss_host(&head))
            .then_some(Self::Default)
    }

    pub(super) async fn serve(
        self,
        operation: Operation,
        incoming: &IncomingRequest<'_>,
        body: &mut RequestBody,
    ) -> Result<Answer, S3Error> {
        let (head, addressing) = (incoming.arrival.head(), &incoming.arrival.gateway.settings().addressing);
        let page =
            PageRequest::of_operation(&head, addressing, &operation).filter(|_| incoming.expected_owner.is_none());
        let Some(page) = page else { return self.run(operation, incoming, body).await };
        // Either way of answering brings the cached bucket up to date. So a second look finds a wrong choice (E5).
        if self.shows_site(incoming, &page).await {
            let answer = self.visit(&page, incoming, body).await;
            return if self.shows_site(incoming, &page).await {
                answer
            } else {
                self.run(operation, incoming, body).await
            };
        }
        let answer = self.run(operation, incoming, body).await;
        let has_bucket = !answer.as_ref().is_err_and(|error| error.code == S3ErrorCode::NoSuchBucket);
        if has_bucket && self.shows_site(incoming, &page).await {
            drop(answer);
            return self.visit(&page, incoming, body).await;
        }
        answer
    }

    /// Returns false if the bucket cannot be found. The operation then reports the cause.
    async fn shows_site(self, incoming: &IncomingRequest<'_>, page: &PageRequest<'_>) -> bool {
        let (gateway, namespace) = (incoming.arrival.gateway, incoming.namespace.clone());
        let name = QualifiedName { namespace: namespace.unwrap_or_else(Namespace::shared), name: page.bucket.clone() };
        let deadline = gateway.context().clock.now() + CATALOG_WAIT_MAX;
        let Ok(Some(bucket)) = gateway.buckets().find(&name, Moment::ANY_CACHED, deadline).await else { return false };
        match bucket.oss_website() {
            // A bucket that has only rules keeps its listing.
            Some(site) => page.key().is_some() || site.index_of("").is_some(),
            None => self == Self::Default && bucket.document(BucketConfiguration::Website.parameter()).is_some(),
        }
    }

    async fn run(
        self,
        operation: Operation,
        incoming: &IncomingRequest<'_>,
        body: &mut RequestBody,
    ) -> Result<Answer, S3Error> {
        let is_download = matches!(operation, Operation::GetObject(_) | Operation::HeadObject(_));
        let answer = run_boxed(operation, incoming, body).await?;
        Ok(if is_download { self.with_disposition(answer) } else { answer })
    }

    async fn visit(
        self,
        page: &PageRequest<'_>,
        incoming: &IncomingRequest<'_>,
        body: &mut RequestBody,
    ) -> Result<Answer, S3Error> {
        // Refuses the remains of a signed URL.
        incoming.arrival.authenticate(body).await?;
        incoming.report_caller(&Caller::Anonymous);
        incoming.arrival.admit().await?;
        let visitor = IncomingRequest { condition_keys: NO_KEYS, namespace: incoming.namespace.clone(), ..*incoming };
        let exchange = visitor.exchange(Caller::Anonymous, None);
        Ok(self.with_disposition(Box::pin(serve_page(&exchange, page)).await?))
    }

    fn with_disposition(self, mut answer: Answer) -> Answer {
        if self == Self::Default && answer.head.status.is_success() {
            answer.head.headers.entry(CONTENT_DISPOSITION).or_insert(const { HeaderValue::from_static("attachment") });
        }
        answer
    }
}
