//! The host names that administrators have given to buckets (`docs/internals/formats/websites.md`).
//!
//! # Invariants
//! A request uses only this gateway's memory. The list is read every [`DOMAINS_INTERVAL`]. While the root shard is
//! silent, the last known list stays in force.

use std::collections::BTreeMap;

use cairn_catalog::command::VersionCheck;
use cairn_metadata::{MetadataClient, MetadataError};
use cairn_runtime::boxed;
use cairn_s3::address::{HostedBucket, KnownHost};
use cairn_types::record::{Record, record};
use cairn_types::{CanonicalId, ShardId};
use parking_lot::RwLock;

use crate::buckets::QualifiedName;
use crate::limits::{CATALOG_WAIT_MAX, DOMAINS_INTERVAL};

/// The name of the region document that holds the [`DomainList`].
pub const DOCUMENT: &str = "domains";

record! {
    pub struct DomainList {
        /// By host name, in lower case and without a final dot.
        1 => pub by_host: BTreeMap<String, Domain>,
    }
}

record! {
    pub struct Domain {
        /// `NAME` or `NAMESPACE:NAME`.
        1 => pub bucket: String,
        /// The bucket's owner when the domain was added. An account that takes the name later does not get the domain.
        2 => pub owner: CanonicalId,
    }
}

/// The domains as one gateway knows them.
pub struct Domains {
    metadata: MetadataClient,
    /// Locked while the list is read, so that an older list never replaces a newer one.
    reading: tokio::sync::Mutex<()>,
    list: RwLock<DomainList>,
}

impl Domains {
    pub(crate) fn new(metadata: MetadataClient) -> Self {
        Self { metadata, reading: tokio::sync::Mutex::default(), list: RwLock::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.list.read().by_host.is_empty()
    }

    /// Returns `None` unless `host` is an added domain.
    pub fn find(&self, host: &str) -> Option<KnownHost> {
        let list = self.list.read();
        let domain = list.by_host.get(host)?;
        Some(QualifiedName::parse(&domain.bucket).map_or(KnownHost::Vacant, |QualifiedName { namespace, name }| {
            KnownHost::Bucket(HostedBucket { namespace, name, owner: Some(domain.owner.clone()) })
        }))
    }

    /// Returns the stored list, and the condition under which a changed list may replace it.
    #[boxed]
    pub async fn stored(&self) -> Result<(DomainList, VersionCheck), MetadataError> {
        let deadline = self.metadata.context().clock.now() + CATALOG_WAIT_MAX;
        let Some(row) = self.metadata.region_document(DOCUMENT, deadline).await? else {
            return Ok((DomainList::default(), VersionCheck::Absent));
        };
        let list =
            DomainList::decode(row.document).map_err(|_| MetadataError::UnexpectedAnswer { shard: ShardId::ROOT })?;
        Ok((list, VersionCheck::Is(row.version)))
    }

    /// Makes this gateway use the stored list.
    #[boxed]
    pub async fn refresh(&self) -> Result<(), MetadataError> {
        let _reading = self.reading.lock().await;
        let (mut list, _) = self.stored().await?;
        // The former list is freed after the lock is released.
        std::mem::swap(&mut *self.list.write(), &mut list);
        Ok(())
    }

    /// Keeps the list up to date, until the future is dropped.
    #[boxed]
    pub async fn run(&self) {
        loop {
            self.metadata.context().clock.sleep_about(DOMAINS_INTERVAL).await;
            if let Err(error) = self.refresh().await {
                tracing::debug!(%error, "cannot read the domains; retrying");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CanonicalId, Domain, DomainList, Record};

    #[test]
    fn the_list_keeps_its_bytes() {
        let domain = Domain { bucket: "n:bkt".into(), owner: CanonicalId { digits: "01".into() }, ..Domain::default() };
        let list = DomainList { by_host: [("a.b".to_owned(), domain)].into(), ..DomainList::default() };
        assert_eq!(hex::encode(list.encode()), "0a140a03612e62120d0a056e3a626b7412040a023031");
        assert_eq!(DomainList::decode(list.encode()).unwrap(), list);
    }
}
