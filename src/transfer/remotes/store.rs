//! The remotes of the cluster. They are identity documents of the account `root` (`docs/internals/formats/remotes.md`).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::VersionCheck;
use cairn_encryption::KeyRing;
use cairn_metadata::{MetadataError, RootDocuments, WriterSession};
use cairn_runtime::{Context, Instant, boxed};
use cairn_s3::auth::SecretKey;
use cairn_types::record::Record;
use cairn_types::{ClusterId, ShardId};
use tokio::sync::Mutex;

use crate::bucket::RemoteBucket;
use crate::error::printable;
use crate::limits::{CATALOG_WAIT_MAX, REMOTE_LIST_AGE_MAX, REMOTES_MAX};
use crate::remote::{Remote, RemoteRow};

const REMOTE_KIND: &str = "remote";

#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    #[error("there is no remote '{0}': add it with `cairn admin remote add`")]
    Unknown(String),
    #[error("the remote '{name}' cannot be used: {reason}")]
    Unusable { name: String, reason: String },
    #[error(transparent)]
    Metadata(#[from] MetadataError),
}

pub struct StoredRemote {
    pub name: String,
    pub row: RemoteRow,
    /// The version of the row; `None` for a new remote.
    pub version: Option<u64>,
}

/// Clones share the cache and the connections.
#[derive(Clone)]
pub struct Remotes(Arc<Shared>);

struct Shared {
    context: Context,
    documents: RootDocuments,
    key: KeyRing,
    cluster: ClusterId,
    /// Locked during a refresh, so that one query serves all callers.
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// The time at which the last query began.
    asked: Option<Instant>,
    used: BTreeMap<String, Arc<Remote>>,
}

impl Remotes {
    /// `key` is derived from the cluster key, and encrypts the secrets.
    pub fn new(context: Context, session: WriterSession, key: KeyRing, cluster: ClusterId) -> Self {
        let documents = RootDocuments::new(session, REMOTE_KIND);
        Self(Arc::new(Shared { context, documents, key, cluster, cache: Mutex::default() }))
    }

    /// Returns the cluster that calls the remotes.
    pub fn cluster(&self) -> ClusterId {
        self.0.cluster
    }

    /// Returns a remote as it was at most a second ago: the same `Arc` as long as its settings stay the same. The
    /// answer [`RemoteError::Unknown`] is always current.
    #[boxed]
    pub async fn get(&self, name: &str) -> Result<Arc<Remote>, RemoteError> {
        let (now, deadline) = (self.0.context.clock.now(), self.deadline());
        let mut cache = self.0.cache.lock().await;
        let is_fresh = cache.asked.is_some_and(|asked| now < asked + REMOTE_LIST_AGE_MAX);
        if let Some(known) = cache.used.get(name).filter(|_| is_fresh) {
            return Ok(Arc::clone(known));
        }
        let asked = self.0.context.clock.now();
        let all = self.read_all(deadline).await?;
        cache.asked = Some(asked);
        cache.used.retain(|name, known| all.iter().any(|stored| stored.name == *name && stored.row == known.row));
        if let Some(unchanged) = cache.used.get(name) {
            return Ok(Arc::clone(unchanged));
        }
        let stored = all.into_iter().find(|stored| stored.name == name);
        let stored = stored.ok_or_else(|| RemoteError::Unknown(printable(name)))?;
        let secret = self.secret(&stored)?;
        let remote = Arc::new(Remote::new(&self.0.context, stored.name, stored.row, secret, self.0.cluster)?);
        cache.used.insert(name.to_owned(), Arc::clone(&remote));
        Ok(remote)
    }

    /// Returns the client of a bucket on an S3 remote, with the settings that [`Self::get`] finds.
    pub async fn bucket(&self, remote: &str, bucket: &str) -> Result<RemoteBucket, RemoteError> {
        self.get(remote).await?.bucket(bucket)
    }

    /// Reads all remotes from the root shard, sorted by name.
    #[boxed]
    pub async fn list(&self) -> Result<Vec<StoredRemote>, MetadataError> {
        self.read_all(self.deadline()).await
    }

    pub fn secret(&self, stored: &StoredRemote) -> Result<SecretKey, RemoteError> {
        match self.0.key.unwrap(&about(stored), &stored.row.wrapped_secret) {
            Ok(secret) => Ok(SecretKey::new(String::from_utf8_lossy(&secret).into_owned())),
            Err(error) => Err(RemoteError::Unusable { name: stored.name.clone(), reason: error.to_string() }),
        }
    }

    /// Stores a remote, unless its row has changed since it was read. The caller has checked the cluster's format.
    #[boxed]
    pub async fn put(&self, stored: &StoredRemote, secret: &SecretKey) -> Result<(), MetadataError> {
        let wrapped_secret =
            self.0.key.wrap(&about(stored), self.0.context.entropy.bytes(), secret.expose().as_bytes());
        self.write(stored, Some(RemoteRow { wrapped_secret, ..stored.row.clone() }.encode())).await
    }

    #[boxed]
    pub async fn remove(&self, stored: &StoredRemote) -> Result<(), MetadataError> {
        self.write(stored, None).await
    }

    async fn write(&self, stored: &StoredRemote, document: Option<Bytes>) -> Result<(), MetadataError> {
        let check = stored.version.map_or(VersionCheck::Absent, VersionCheck::Is);
        self.0.documents.put(&stored.name, check, document, self.deadline()).await?;
        self.0.cache.lock().await.used.remove(&stored.name);
        Ok(())
    }

    async fn read_all(&self, deadline: Instant) -> Result<Vec<StoredRemote>, MetadataError> {
        let mut all = Vec::new();
        for (name, stored) in self.0.documents.list(REMOTES_MAX as u32, deadline).await? {
            let row = RemoteRow::decode(stored.document).map_err(|_| unexpected_answer())?;
            all.push(StoredRemote { name, row, version: Some(stored.version) });
        }
        Ok(all)
    }

    fn deadline(&self) -> Instant {
        self.0.context.clock.now() + CATALOG_WAIT_MAX
    }
}

fn unexpected_answer() -> MetadataError {
    MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }
}

/// Binds a secret to its endpoint, so that a changed row cannot send signed requests to another server.
fn about(stored: &StoredRemote) -> [&[u8]; 3] {
    [stored.name.as_bytes(), stored.row.endpoint.as_bytes(), stored.row.access_key.as_bytes()]
}
