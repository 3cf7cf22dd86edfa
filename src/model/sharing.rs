//! Counts the ways into an account's buckets that need no access key: the keys for Swift's temporary URLs, and OCI's
//! pre-authenticated requests (*links*). A restore brings revoked ones back, and a failover leaves them behind.

use std::collections::BTreeMap;

use cairn_catalog::query::ListIdentityDocuments;
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::CanonicalId;

use crate::admin::LISTED_MAX;
use crate::identity::documents::{LINK_KIND, TEMP_URL_KEYS_KIND};
use crate::limits::CATALOG_WAIT_MAX;
use crate::{AccountDocument, Model, temp_url};

pub struct Sharing {
    /// The number of the account's own keys. Those of its buckets are not included.
    pub url_keys: usize,
    /// The number of stored links, by the name of their bucket. Some may have expired.
    pub links: BTreeMap<String, usize>,
}

impl Sharing {
    #[boxed]
    pub async fn of(model: &Model, account: &CanonicalId) -> Result<Self, MetadataError> {
        let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
        let keys = AccountDocument::read(model, account, TEMP_URL_KEYS_KIND, deadline).await?;
        let mut sharing = Self { url_keys: temp_url::count_keys(keys.content.as_ref()), links: BTreeMap::new() };
        let mut next = Some(String::new());
        while let Some(after) = next {
            let list = ListIdentityDocuments {
                account: account.clone(),
                kind: LINK_KIND.to_owned(),
                after,
                max: LISTED_MAX,
                ..ListIdentityDocuments::default()
            };
            let page = model.metadata().query(Route::ROOT, list, deadline).await?;
            for (bucket, _) in page.entries.iter().filter_map(|(name, _)| name.split_once('/')) {
                *sharing.links.entry(bucket.to_owned()).or_default() += 1;
            }
            next = page.entries.last().filter(|_| page.more).map(|(name, _)| name.clone());
        }
        Ok(sharing)
    }
}

/// Logs a change of a key or a link, so that an operator can repeat it after a restore. `about` must hold no secret.
pub fn log_change(operation: &str, about: &str, credential: Option<&str>) {
    tracing::info!(operation, about, credential, "administrative operation done");
}
