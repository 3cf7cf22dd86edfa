//! `GET /`: lists the buckets of the caller's account.

use cairn_catalog::query::{self, BucketPage, ListedBucket};
use cairn_metadata::Route;
use cairn_model::buckets::Freshness;
use cairn_model::limits::{BUCKETS_PER_QUERY, STORAGE_QUERIES_IN_FLIGHT};
use cairn_policy::Action;
use cairn_s3::configuration::Compartment;
use cairn_s3::operation::{BucketDetails, BucketEntry, BucketVersion, ListBuckets, ListBucketsOutput, PageStart};
use cairn_s3::oss::bucket_filter::TagFilter;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;
use futures::{StreamExt, TryStreamExt, stream};

use super::Serve;
use crate::access::{Access, DecidedBeforeServing, OnBucketList, Right, ServedIn, Shown, is_visible};
use crate::request::{Body, ConditionSource, Exchange, Owners, Reply, catalog_failed};
use crate::steps::bucket_configuration::tagging;
use crate::steps::contents::contents_of;

impl Serve for ListBuckets {
    type Access = OnBucketList;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnBucketList {
        OnBucketList { action: Action::ListAllMyBuckets }
    }

    async fn serve(self, exchange: &Exchange, shown: &mut Shown, _: Body<'_>) -> Result<Reply<Self::Output>, S3Error> {
        let max = self.max_buckets as usize;
        // Fetch one bucket more than the client wants, to learn whether the listing is truncated.
        let found = find_buckets(exchange, &self, *shown, max + 1).await?;
        let asks_for_all = self.position.is_none() && self.prefix.is_empty() && self.tags.is_none();
        if found.is_empty() && *shown == Shown::Usable && asks_for_all {
            return Err(S3ErrorCode::AccessDenied.into());
        }
        let is_truncated = found.len() > max;
        let listed = found.into_iter().take(max);
        let buckets = if self.with_details {
            let entries = stream::iter(listed).map(|listed| detailed_entry(exchange, listed));
            entries.buffered(STORAGE_QUERIES_IN_FLIGHT).try_collect().await?
        } else {
            listed.map(entry).collect()
        };
        let (caller, _) = exchange.require_account()?;
        let owner = Owners::one(exchange, caller).await;
        Ok(ListBucketsOutput { request: self, owner, endpoint: exchange.endpoint()?, buckets, is_truncated }.into())
    }
}

/// Returns at most `count` of the caller's buckets. The list is empty if the request names another region.
async fn find_buckets(
    exchange: &Exchange,
    list: &ListBuckets,
    shown: Shown,
    count: usize,
) -> Result<Vec<ListedBucket>, S3Error> {
    let mut found = Vec::new();
    let settings = exchange.gateway.settings();
    if !settings.accepts_any_region() && list.region.as_deref().is_some_and(|region| region != settings.region()) {
        return Ok(found);
    }
    let mut after = list.position.as_ref().map(PageStart::as_str).unwrap_or_default().to_owned();
    let takes_all = shown == Shown::All && list.tags.is_none();
    loop {
        let wanted = count - found.len();
        let page = read_page(exchange, list, after, if takes_all { wanted } else { usize::MAX }).await?;
        for entry in page.entries {
            if found.len() < count
                && (shown == Shown::All || is_visible(exchange, &entry.row))
                && has_tags(exchange, &entry.row.name, list.tags.as_ref()).await?
            {
                found.push(entry);
            }
        }
        match page.next {
            Some(next) if found.len() < count => after = next,
            _ => return Ok(found),
        }
    }
}

/// Returns whether the bucket matches the filter. A match reveals tags, so the caller needs the right to read them.
async fn has_tags(exchange: &Exchange, bucket: &BucketName, filter: Option<&TagFilter>) -> Result<bool, S3Error> {
    let Some(filter) = filter else { return Ok(true) };
    let access = DecidedBeforeServing {
        bucket: bucket.clone(),
        rights: vec![Right::on_bucket(Action::GetBucketTagging)],
        served_in: ServedIn::AnyRegion,
        freshness: Freshness::Current,
    };
    match Box::pin(access.authorise(exchange, None)).await {
        Ok(bucket) => Ok(filter.matches(&tagging::pairs(bucket.configuration())?)),
        Err(error)
            if matches!(
                error.code,
                S3ErrorCode::AccessDenied | S3ErrorCode::NoSuchBucket | S3ErrorCode::InvalidBucketName
            ) =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

async fn read_page(
    exchange: &Exchange,
    list: &ListBuckets,
    after: String,
    count: usize,
) -> Result<BucketPage, S3Error> {
    let query = query::ListBuckets {
        namespace: exchange.namespace.as_str().to_owned(),
        owner: exchange.caller.principal().account().map(|(id, _)| id.clone()),
        prefix: list.prefix.clone(),
        after,
        max: u32::try_from(count).unwrap_or(u32::MAX).min(BUCKETS_PER_QUERY),
        ..query::ListBuckets::default()
    };
    exchange
        .gateway
        .metadata()
        .query(Route::ROOT, query, exchange.deadline)
        .await
        .map_err(|error| catalog_failed(&error))
}

fn entry(listed: ListedBucket) -> BucketEntry {
    BucketEntry {
        name: listed.row.name,
        created: listed.row.created,
        region: listed.row.region,
        default_class: listed.row.settings.default_class,
        details: None,
    }
}

async fn detailed_entry(exchange: &Exchange, listed: ListedBucket) -> Result<BucketEntry, S3Error> {
    let details = BucketDetails {
        contents: contents_of(exchange, listed.bucket).await?,
        compartment: Compartment::from_stored(listed.row.settings.compartment.clone()),
        version: BucketVersion { bucket: listed.bucket, configuration: listed.row.config_version },
    };
    Ok(BucketEntry { details: Some(details), ..entry(listed) })
}
