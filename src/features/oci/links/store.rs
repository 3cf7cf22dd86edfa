//! Keeps the links of one account in the root shard, as identity documents with the names `BUCKET/ID`.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::command::{ChangeIdentities, CommandBody, PutIdentityDocument, VersionCheck};
use cairn_catalog::query::{FindAccessKey, FindIdentityDocument, FindSpelling, ListIdentityDocuments};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{IdentityDocumentRow, REVISION_KIND};
use cairn_dialects::Tenant;
use cairn_metadata::{MetadataError, Route};
use cairn_model::identity::Delegation;
use cairn_model::identity::documents::LINK_KIND as KIND;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_model::{Model, log_and_convert};
use cairn_runtime::Instant;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::{BucketId, BucketName, UnixMillis};

use super::link::Link;
use crate::limits::{
    LINK_ATTEMPTS_MAX, LINK_PAUSE_MILLISECONDS, LINKS_PER_ACCOUNT_MAX, LINKS_SWEPT_MAX, PAGE_ENTRIES_MAX,
};
use crate::request::find_bucket;

pub(super) struct Store<'a> {
    model: &'a Model,
    tenant: &'a Tenant,
    deadline: Instant,
}

/// The keys that one request has looked up, by id, with the times of their creation. `None` for a missing key.
#[derive(Default)]
pub(super) struct KnownKeys(BTreeMap<String, Option<UnixMillis>>);

impl<'a> Store<'a> {
    pub(super) fn new(model: &'a Model, tenant: &'a Tenant) -> Self {
        Self { model, tenant, deadline: model.context().clock.now() + CATALOG_WAIT_MAX }
    }

    /// Returns the id of the account's present bucket with this name.
    pub(super) async fn bucket_id(&self, name: &BucketName) -> Result<Option<BucketId>, S3Error> {
        Ok(find_bucket(self.model, self.tenant, name, self.deadline).await?.map(|bucket| bucket.id))
    }

    /// Returns whether the key that has made a link is deleted or made anew. A disabled key can come back, so this asks
    /// the catalog: the cache of identities has one answer for both.
    pub(super) async fn has_lost_key(&self, creator: &Delegation, known: &mut KnownKeys) -> Result<bool, S3Error> {
        let id = &creator.key.id;
        if !known.0.contains_key(id) {
            let query = FindAccessKey { id: id.clone(), ..FindAccessKey::default() };
            let created = match self.model.metadata().query(Route::ROOT, query, self.deadline).await {
                Err(MetadataError::Refused(Refusal::NoSuchEntity)) => None,
                found => Some(found.map_err(|error| log_and_convert(&error))?.key.created),
            };
            known.0.insert(id.clone(), created);
        }
        Ok(known.0[id] != Some(creator.key.created))
    }

    /// Returns a link even if it has expired, or if its bucket is gone.
    pub(super) async fn get(&self, bucket: &BucketName, id: &str) -> Result<Option<Link>, S3Error> {
        Ok(self.row(KIND, format!("{bucket}/{id}")).await?.and_then(|row| Link::decode(row.document).ok()))
    }

    async fn row(&self, kind: &str, name: String) -> Result<Option<Box<IdentityDocumentRow>>, S3Error> {
        let account = self.tenant.id.clone();
        let query = FindIdentityDocument { account, kind: kind.to_owned(), name, ..FindIdentityDocument::default() };
        match self.model.metadata().query(Route::ROOT, query, self.deadline).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(None),
            row => row.map(Some).map_err(|error| log_and_convert(&error)),
        }
    }

    /// Returns the links of a bucket name whose ids sort after `after`, with these ids.
    pub(super) async fn of_bucket(&self, bucket: &BucketName, after: &str) -> Result<Vec<(String, Link)>, S3Error> {
        let prefix = format!("{bucket}/");
        let found = self.scan(&prefix, format!("{prefix}{after}")).await?;
        Ok(found.into_iter().map(|(name, link)| (name[prefix.len()..].to_owned(), link)).collect())
    }

    /// Returns the documents after the name `after`, as long as their names begin with `prefix`.
    async fn scan(&self, prefix: &str, mut after: String) -> Result<Vec<(String, Link)>, S3Error> {
        let mut found = Vec::new();
        loop {
            let query = ListIdentityDocuments {
                account: self.tenant.id.clone(),
                kind: KIND.to_owned(),
                after: after.clone(),
                max: PAGE_ENTRIES_MAX,
                ..ListIdentityDocuments::default()
            };
            let page = self.model.metadata().query(Route::ROOT, query, self.deadline).await;
            let page = page.map_err(|error| log_and_convert(&error))?;
            for (name, row) in page.entries {
                if !name.starts_with(prefix) {
                    return Ok(found);
                }
                found.extend(Link::decode(row.document).ok().map(|link| (name.clone(), link)));
                after = name;
            }
            if !page.more {
                return Ok(found);
            }
        }
    }

    /// Stores a new link. The shard takes it only if the account's revision is still the one at which the links were
    /// counted, so the limit holds for concurrent requests too.
    pub(super) async fn add(&self, bucket: &BucketName, id: &str, link: &Link) -> Result<(), S3Error> {
        let account = &self.tenant.id;
        let _turn = self.model.identities().turn(account).lock_owned().await;
        for _ in 0..LINK_ATTEMPTS_MAX {
            let revision = self.row(REVISION_KIND, String::new()).await?.map_or(0, |row| row.version);
            let removals = self.make_room().await?.into_iter().map(|name| (name, None));
            let changes = removals.chain([(format!("{bucket}/{id}"), Some(link.encode()))]);
            let documents = changes.map(|(name, document)| ((KIND.to_owned(), name), document)).collect();
            let change = ChangeIdentities { account: account.clone(), revision, documents, ..Default::default() };
            let command = CommandBody::ChangeIdentities(Box::new(change));
            match self.model.objects().session().submit(Route::ROOT, command, self.deadline).await {
                Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => {}
                outcome => return outcome.map(drop).map_err(|error| log_and_convert(&error)),
            }
            let context = self.model.context();
            context.clock.sleep(Duration::from_millis(context.entropy.below(LINK_PAUSE_MILLISECONDS))).await;
        }
        Err(S3ErrorCode::SlowDown.into())
    }

    /// Returns the documents to remove so that one more link fits.
    async fn make_room(&self) -> Result<Vec<String>, S3Error> {
        let query = FindSpelling {
            account: self.tenant.id.clone(),
            kind: KIND.to_owned(),
            count_max: LINKS_PER_ACCOUNT_MAX,
            ..FindSpelling::default()
        };
        let counted = self.model.metadata().query(Route::ROOT, query, self.deadline).await;
        if counted.map_err(|error| log_and_convert(&error))?.count < LINKS_PER_ACCOUNT_MAX {
            return Ok(Vec::new());
        }
        let dead = self.dead_links().await?;
        if dead.is_empty() {
            let message = format!(
                "An account has at most {LINKS_PER_ACCOUNT_MAX} pre-authenticated requests. Delete one, or wait until \
                 one expires."
            );
            return Err(S3Error::with_message(S3ErrorCode::LimitExceeded, message));
        }
        Ok(dead)
    }

    /// Returns the documents of links that have expired, or whose bucket or key is gone.
    async fn dead_links(&self) -> Result<Vec<String>, S3Error> {
        let now = self.model.context().clock.wall();
        let mut buckets: BTreeMap<String, Option<BucketId>> = BTreeMap::new();
        let mut keys = KnownKeys::default();
        let mut dead = Vec::new();
        for (name, link) in self.scan("", String::new()).await? {
            let Some(bucket) = name.split('/').next().and_then(|bucket| BucketName::parse(bucket).ok()) else {
                continue;
            };
            if link.expires > now && !buckets.contains_key(bucket.as_str()) {
                buckets.insert(bucket.to_string(), self.bucket_id(&bucket).await?);
            }
            if link.expires <= now
                || buckets.get(bucket.as_str()) != Some(&Some(link.bucket))
                || self.has_lost_key(&link.creator, &mut keys).await?
            {
                dead.push(name);
            }
            if dead.len() == LINKS_SWEPT_MAX {
                break;
            }
        }
        Ok(dead)
    }

    pub(super) async fn remove(&self, bucket: &BucketName, id: &str) -> Result<(), S3Error> {
        let command = PutIdentityDocument {
            account: self.tenant.id.clone(),
            kind: KIND.to_owned(),
            name: format!("{bucket}/{id}"),
            check: VersionCheck::Any,
            document: None,
            ..PutIdentityDocument::default()
        };
        match self.model.objects().session().submit(Route::ROOT, command, self.deadline).await {
            Ok(_) | Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(()),
            Err(error) => Err(log_and_convert(&error)),
        }
    }
}
