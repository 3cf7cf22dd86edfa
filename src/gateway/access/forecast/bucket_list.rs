//! Lists the buckets that a caller can use, each with the folders to which the caller is confined.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::query::{ListBuckets, ListedBucket};
use cairn_metadata::Route;
use cairn_model::buckets::{Bucket, Moment, QualifiedName};
use cairn_model::limits::BUCKETS_PER_QUERY;
use cairn_policy::{AccessedResource, Action, Principal, named_prefixes};
use cairn_runtime::boxed;
use cairn_s3::S3Error;
use cairn_types::UnixMillis;
use futures::{StreamExt, TryStreamExt, stream};

use super::Forecast;
use crate::access::ruling::values_of_request;
use crate::limits::{BUCKET_LOOKUPS_AT_ONCE, FOLDERS_TRIED_MAX, NAMED_BUCKETS_MAX, SEARCHED_BUCKETS_MAX};
use crate::request::{Exchange, catalog_failed};

pub struct VisibleBuckets {
    /// Those of the caller's account by name, and then those of other accounts.
    pub buckets: Vec<VisibleBucket>,
    /// False if the account has more buckets than one search covers. There is no next page, because its marker would
    /// be the name of a bucket that the caller must not see.
    pub is_complete: bool,
    /// Whether the caller has `s3:ListAllMyBuckets`, and so also sees the buckets that it cannot use.
    pub has_all: bool,
}

pub struct VisibleBucket {
    pub name: String,
    /// `None` for a bucket of another account.
    pub created: Option<UnixMillis>,
    pub usable: BucketUse,
    /// The beginnings of the keys for which `usable` holds. Empty if it holds for the whole bucket.
    pub prefixes: Vec<String>,
}

/// The best use that a caller can make of a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BucketUse {
    List,
    /// Uploading, without a listing.
    Upload,
    /// Reading objects whose keys the caller knows.
    Read,
    Nothing,
}

impl Forecast {
    /// Returns the buckets in which the caller may list, upload or read. These are buckets of the caller's account, and
    /// buckets of other accounts that a policy of the caller names.
    ///
    /// This answer gives names away, so a "perhaps" is not enough: a plain request must be allowed.
    ///
    /// # Errors
    /// The metadata does not answer.
    pub async fn visible_buckets(mut self) -> Result<VisibleBuckets, S3Error> {
        Arc::make_mut(&mut self.exchange.facts).overrides.is_plain = true;
        self.search_buckets().await
    }

    #[boxed]
    async fn search_buckets(&self) -> Result<VisibleBuckets, S3Error> {
        let has_all = self.decide(Action::ListAllMyBuckets, AccessedResource::OwnAccount).is_allowed();
        let (own, is_complete) = self.own_buckets().await?;
        let each = stream::iter(own).map(|listed| self.describe_own(listed));
        let mut buckets: Vec<_> = each.buffered(BUCKET_LOOKUPS_AT_ONCE).try_collect().await?;
        buckets.retain(|bucket| has_all || bucket.usable != BucketUse::Nothing);
        for name in self.named_buckets(Action::ListBucket).names.into_iter().take(NAMED_BUCKETS_MAX) {
            if buckets.iter().any(|bucket| bucket.name == name) {
                continue;
            }
            let found = self.find_bucket(&name).await?.filter(|bucket| bucket.access.owner != self.exchange.writer());
            if let Some((usable, prefixes)) = found.and_then(|bucket| self.use_of(&bucket)) {
                buckets.push(VisibleBucket { name, created: None, usable, prefixes });
            }
        }
        Ok(VisibleBuckets { buckets, is_complete, has_all })
    }

    /// Returns the first buckets of the caller's account, and whether these are all.
    async fn own_buckets(&self) -> Result<(Vec<ListedBucket>, bool), S3Error> {
        let mut found = Vec::new();
        let mut next = Some(String::new());
        while let Some(after) = next.take_if(|_| found.len() < SEARCHED_BUCKETS_MAX) {
            let query = ListBuckets {
                namespace: self.exchange.namespace.as_str().to_owned(),
                owner: Some(self.exchange.writer()),
                after,
                max: BUCKETS_PER_QUERY,
                ..ListBuckets::default()
            };
            let page = self.exchange.gateway.metadata().query(Route::ROOT, query, self.exchange.deadline).await;
            let page = page.map_err(|error| catalog_failed(&error))?;
            found.extend(page.entries);
            next = page.next;
        }
        Ok((found, next.is_none()))
    }

    async fn describe_own(&self, listed: ListedBucket) -> Result<VisibleBucket, S3Error> {
        let permissions = self.exchange.caller.permissions();
        // An owner can undo every restriction, so its buckets need no lookup.
        let is_owner = matches!(permissions.principal, Principal::Account { .. }) && permissions.ceilings.is_empty();
        let found = if is_owner {
            Some((BucketUse::List, Vec::new()))
        } else {
            self.configuration_of(&listed).await?.and_then(|bucket| self.use_of(&bucket))
        };
        let (usable, prefixes) = found.unwrap_or((BucketUse::Nothing, Vec::new()));
        Ok(VisibleBucket {
            name: listed.row.name.as_str().to_owned(),
            created: Some(listed.row.created),
            usable,
            prefixes,
        })
    }

    /// Asks the metadata only if the cached configuration is not the one that the listing has named.
    async fn configuration_of(&self, listed: &ListedBucket) -> Result<Option<Arc<Bucket>>, S3Error> {
        let Exchange { gateway, namespace, began, deadline, .. } = &self.exchange;
        let name = QualifiedName { namespace: namespace.clone(), name: listed.row.name.clone() };
        let is_current = gateway
            .buckets()
            .cached(&name)
            .is_some_and(|known| known.id == listed.bucket && known.config_version >= listed.row.config_version);
        let since = if is_current { Moment::ANY_CACHED } else { *began };
        gateway.buckets().find(&name, since, *deadline).await.map_err(|error| catalog_failed(&error))
    }

    fn use_of(&self, bucket: &Bucket) -> Option<(BucketUse, Vec<String>)> {
        bucket.account().require_open().ok()?;
        if self.may_on_bucket(bucket, Action::ListBucket, Some("")) {
            return Some((BucketUse::List, Vec::new()));
        }
        let uses = [
            (BucketUse::List, Action::ListBucket),
            (BucketUse::Upload, Action::PutObject),
            (BucketUse::Read, Action::GetObject),
        ];
        uses.into_iter().find_map(|(usable, action)| {
            let mut prefixes = outermost(self.candidates(bucket, action), |prefix| match usable {
                BucketUse::List => self.may_on_bucket(bucket, action, Some(prefix)),
                _ => self.may_below(bucket, action, prefix),
            });
            let is_usable = !prefixes.is_empty();
            prefixes.retain(|prefix| !prefix.is_empty());
            is_usable.then_some((usable, prefixes))
        })
    }

    fn candidates(&self, bucket: &Bucket, action: Action) -> BTreeSet<String> {
        let values = values_of_request(&self.exchange, action, &bucket.access.namespace);
        let permissions = self.exchange.caller.permissions();
        named_prefixes(&permissions.question(action, AccessedResource::Bucket(&bucket.access), &values))
    }
}

/// Returns the allowed prefixes, except those that lie inside another one.
fn outermost(candidates: BTreeSet<String>, is_allowed: impl Fn(&str) -> bool) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    for prefix in candidates.into_iter().take(FOLDERS_TRIED_MAX) {
        if found.last().is_none_or(|outer| !prefix.starts_with(outer)) && is_allowed(&prefix) {
            found.push(prefix);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::outermost;

    #[test]
    fn a_folder_inside_an_allowed_folder_is_left_out() {
        let candidates = ["a/", "a/b/", "c/", "c/d/", "e/"].map(str::to_owned).into();
        assert_eq!(outermost(candidates, |prefix| prefix != "c/"), ["a/", "c/d/", "e/"]);
    }
}
