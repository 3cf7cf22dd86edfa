//! Stores the key services beside the KMS keys, and keeps one client for each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::VersionCheck;
use cairn_catalog::rows::{IdentityDocumentRow, KMS_SERVICE_KIND, Row, TransitKey, TransitService};
use cairn_encryption::KeyRing;
use cairn_metadata::{RootDocuments, WriterSession};
use cairn_runtime::{Context, boxed};
use parking_lot::Mutex;
use zeroize::Zeroizing;

use super::TransitError;
use super::client::{TokenLifetime, TransitClient};
use crate::kms::{KeyError, deadline};
use crate::limits::{KEYS_LISTED, TRANSIT_CACHE_TIMES, TRANSIT_CIPHERTEXT_BYTES_MAX, TRANSIT_NAME_BYTES_MAX};

pub struct TransitServices {
    context: Context,
    documents: RootDocuments,
    /// Encrypts the secrets of logins.
    wrapping: KeyRing,
    clients: Mutex<BTreeMap<String, Arc<TransitClient>>>,
}

/// A service with the version of its row. A service that is not stored yet has no version.
#[derive(Clone)]
pub struct FoundService {
    pub name: String,
    pub row: TransitService,
    pub version: Option<u64>,
}

/// Returns whether `text` can name a service, a key in a service, or one level of a mount. Such names are safe in URLs.
pub fn is_transit_name(text: &str) -> bool {
    let is_good = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    (1..=TRANSIT_NAME_BYTES_MAX).contains(&text.len()) && !text.starts_with('.') && text.bytes().all(is_good)
}

impl TransitServices {
    pub(in crate::kms) fn new(context: Context, session: WriterSession, wrapping: KeyRing) -> Self {
        let documents = RootDocuments::new(session, KMS_SERVICE_KIND);
        Self { context, documents, wrapping, clients: Mutex::default() }
    }

    #[boxed]
    pub async fn list(&self) -> Result<Vec<FoundService>, KeyError> {
        let page = self.documents.page("", KEYS_LISTED, deadline(&self.context)).await;
        let entries = page.map_err(KeyError::Catalog)?.entries;
        self.clients.lock().retain(|name, _| entries.iter().any(|(listed, _)| listed == name));
        let found = |(name, stored): (String, IdentityDocumentRow)| {
            let row = TransitService::from_value(stored.document).map_err(|_| KeyError::Row(name.clone()))?;
            Ok(FoundService { name, row, version: Some(stored.version) })
        };
        entries.into_iter().map(found).collect()
    }

    /// Stores a service, unless its row has changed since it was read.
    #[boxed]
    pub async fn put(&self, service: &FoundService) -> Result<(), KeyError> {
        self.write(service, Some(service.row.to_value())).await
    }

    #[boxed]
    pub async fn remove(&self, service: &FoundService) -> Result<(), KeyError> {
        self.write(service, None).await
    }

    async fn write(&self, service: &FoundService, document: Option<Bytes>) -> Result<(), KeyError> {
        let check = service.version.map_or(VersionCheck::Absent, VersionCheck::Is);
        let put = self.documents.put(&service.name, check, document, deadline(&self.context)).await;
        put.map(drop).map_err(KeyError::Catalog)
    }

    /// Encrypts the secret of a login. The result is valid only for the service's present name and URL.
    pub fn wrap_secret(&self, service: &FoundService, secret: &str) -> Bytes {
        self.wrapping.wrap(&about(service), self.context.entropy.bytes(), secret.as_bytes())
    }

    /// Tests the login that requests use, and renews a fixed token.
    #[boxed]
    pub(super) async fn check(&self, service: &FoundService) -> Result<(), KeyError> {
        self.client_of(service)?.check().await?;
        Ok(())
    }

    /// Prepares a test of the settings, without calling the service.
    pub fn probe(&self, service: &FoundService) -> Result<ServiceProbe, KeyError> {
        self.new_client(service).map(ServiceProbe)
    }

    /// Lets the service wrap `plain`. Fails unless the service also unwraps the result, which needs another right.
    #[boxed]
    pub(in crate::kms) async fn wrap(&self, key: &TransitKey, plain: &[u8]) -> Result<Bytes, KeyError> {
        let client = self.client(&key.service).await?;
        let wrapped = client.encrypt(&key.name, plain).await?;
        if wrapped.len() > TRANSIT_CIPHERTEXT_BYTES_MAX || *client.decrypt(&key.name, &wrapped).await? != plain {
            return Err(TransitError::unavailable(&key.service, "its ciphertext is too long or wrong").into());
        }
        Ok(wrapped)
    }

    /// Returns the bytes that were wrapped, and how long they may be used.
    #[boxed]
    pub(in crate::kms) async fn unwrap(
        &self,
        key: &TransitKey,
        wrapped: &[u8],
    ) -> Result<(Zeroizing<Vec<u8>>, Duration), KeyError> {
        let client = self.client(&key.service).await?;
        let (shortest, longest) = TRANSIT_CACHE_TIMES.into_inner();
        let cache_time = Duration::from_secs(client.row.cache_seconds).clamp(shortest, longest);
        Ok((client.decrypt(&key.name, wrapped).await?, cache_time))
    }

    async fn client(&self, name: &str) -> Result<Arc<TransitClient>, KeyError> {
        let missing = || TransitError::unavailable(name, "add it in each region with `cairn admin kms service add`");
        self.client_of(self.list().await?.iter().find(|service| service.name == name).ok_or_else(missing)?)
    }

    /// Returns the known client, with its login, as long as the service's settings stay the same.
    fn client_of(&self, service: &FoundService) -> Result<Arc<TransitClient>, KeyError> {
        let FoundService { name, row, .. } = service;
        if let Some(known) = self.clients.lock().get(name).filter(|known| known.row == *row) {
            return Ok(Arc::clone(known));
        }
        let client = self.new_client(service)?;
        self.clients.lock().insert(name.clone(), Arc::clone(&client));
        Ok(client)
    }

    fn new_client(&self, service: &FoundService) -> Result<Arc<TransitClient>, KeyError> {
        let FoundService { name, row, .. } = service;
        let secret = self.wrapping.unwrap(&about(service), &row.wrapped_secret);
        let secret = secret.map_err(|error| KeyError::of_ring(&self.wrapping, error))?;
        let secret = Zeroizing::new(String::from_utf8_lossy(&secret).into_owned());
        Ok(Arc::new(TransitClient::new(&self.context, name, row.clone(), secret)?))
    }
}

/// Tests a service with a login of its own, like a process that has just started. Requests keep their login.
pub struct ServiceProbe(Arc<TransitClient>);

impl ServiceProbe {
    /// Logs in, and renews a fixed token.
    #[boxed]
    pub async fn check_login(&self) -> Result<TokenLifetime, KeyError> {
        Ok(self.0.check().await?)
    }

    /// Tests whether the service unwraps the stored bytes of a version.
    #[boxed]
    pub async fn check_key(&self, key: &TransitKey, wrapped: &[u8]) -> Result<(), KeyError> {
        Ok(self.0.decrypt(&key.name, wrapped).await.map(drop)?)
    }
}

/// Binds a secret to its URL, so that a changed row cannot send the secret to another server.
fn about(service: &FoundService) -> [&[u8]; 3] {
    [b"cairn kms service", service.name.as_bytes(), service.row.url.as_bytes()]
}
