//! The RSA key that signs upload callbacks. The first gateway that needs the key makes it for the whole cluster.
//!
//! # Invariants
//! A gateway signs only with the key that it has read from the catalog, so all gateways agree after a race. The key is
//! stored encrypted with the cluster key (`docs/internals/formats/identities.md`).

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::VersionCheck;
use cairn_encryption::{KeyRing, UnwrapError};
use cairn_metadata::RootDocuments;
use cairn_runtime::{Context, Entropy, boxed, files};
use md5::{Digest, Md5};
use rsa::pkcs8::{DecodePrivateKey, EncodePrivateKey, EncodePublicKey, LineEnding};
use rsa::rand_core::{TryCryptoRng, TryRng};
use rsa::{Pkcs1v15Sign, PrivateKey};
use tokio::sync::{OnceCell, Semaphore};

use super::{KeyError, deadline};
use crate::Model;
use crate::limits::{CALLBACK_KEY_BITS, CALLBACK_KEY_THREADS_MAX, KEYS_LISTED};

/// The kind and the name of the document that holds the key.
const KIND: &str = "callback-key";

pub struct CallbackKey {
    context: Context,
    documents: RootDocuments,
    wrapping: KeyRing,
    threads: Arc<Semaphore>,
    key: OnceCell<Arc<PrivateKey>>,
}

#[derive(Debug, thiserror::Error)]
pub enum CallbackKeyError {
    #[error("the key for callbacks cannot be read or stored")]
    Catalog(#[from] KeyError),
    #[error("the key for callbacks cannot be decrypted")]
    Unreadable(#[from] UnwrapError),
    #[error("the key for callbacks cannot be made or used")]
    Unusable,
}

impl CallbackKey {
    pub fn new(model: &Model) -> Self {
        Self {
            context: model.context().clone(),
            documents: RootDocuments::new(model.objects().session().clone(), KIND),
            wrapping: model.cluster_key().wrapping("callbacks"),
            threads: Arc::new(Semaphore::new(CALLBACK_KEY_THREADS_MAX)),
            key: OnceCell::new(),
        }
    }

    pub fn is_loaded(&self) -> bool {
        self.key.initialized()
    }

    /// Returns the public key as PEM. The first call in a cluster stores the key, which needs format 2.
    #[boxed]
    pub async fn public_pem(&self) -> Result<String, CallbackKeyError> {
        self.key().await?.to_public_key().to_public_key_pem(LineEnding::LF).map_err(|_| CallbackKeyError::Unusable)
    }

    /// Signs the MD5 of `message` as PKCS #1 v1.5 specifies.
    #[boxed]
    pub async fn sign(&self, message: &[u8]) -> Result<Vec<u8>, CallbackKeyError> {
        let (key, digest) = (Arc::clone(self.key().await?), Md5::digest(message));
        self.compute(move |random| key.sign_with_rng(random, Pkcs1v15Sign::new::<Md5>(), &digest).ok()).await
    }

    async fn key(&self) -> Result<&Arc<PrivateKey>, CallbackKeyError> {
        let load = || async {
            let open = |wrapped: &Bytes| self.wrapping.unwrap(&[KIND.as_bytes()], wrapped);
            let stored = self.read().await?;
            let encoded = match stored.last().map(open) {
                Some(Ok(encoded)) => encoded,
                Some(Err(error)) if !self.wrapping.is_lost(error) => return Err(error.into()),
                Some(Err(_)) | None => open(&self.create(stored.len()).await?)?,
            };
            self.compute(move |_| PrivateKey::from_pkcs8_der(&encoded).ok().map(Arc::new)).await
        };
        self.key.get_or_try_init(load).await
    }

    /// Returns the stored keys. The last one is in use, and the others were lost with a cluster key.
    async fn read(&self) -> Result<Vec<Bytes>, KeyError> {
        let page = self.documents.page("", KEYS_LISTED, deadline(&self.context)).await.map_err(KeyError::Catalog)?;
        Ok(page.entries.into_iter().map(|(_, row)| row.document).collect())
    }

    /// Stores a new key behind `lost` others, unless another gateway is faster. Returns the stored key in both cases.
    async fn create(&self, lost: usize) -> Result<Bytes, CallbackKeyError> {
        let key = self.compute(|random| PrivateKey::new(random, CALLBACK_KEY_BITS).ok()?.to_pkcs8_der().ok()).await?;
        let name = if lost == 0 { KIND.to_owned() } else { format!("{KIND}-{lost:04}") };
        let wrapped = self.wrapping.wrap(&[KIND.as_bytes()], self.context.entropy.bytes(), key.as_bytes());
        let put = self.documents.put(&name, VersionCheck::Absent, Some(wrapped), deadline(&self.context)).await;
        let failure = put.err().map(KeyError::Catalog);
        let stored = self.read().await?.into_iter().nth(lost);
        stored.ok_or_else(|| failure.map_or(CallbackKeyError::Unusable, CallbackKeyError::Catalog))
    }

    /// Runs RSA's arithmetic off the threads that serve requests.
    async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Random) -> Option<T> + Send + 'static,
    ) -> Result<T, CallbackKeyError> {
        let turn = Arc::clone(&self.threads).acquire_owned().await.expect("the semaphore is never closed");
        let mut random = Random(self.context.entropy.clone());
        // The thread holds the turn, because the work goes on if the client leaves.
        let finished = files::blocking(async move { (work(&mut random), turn) }).await;
        finished.ok().and_then(|(result, _)| result).ok_or(CallbackKeyError::Unusable)
    }
}

/// The node's randomness, as the crate `rsa` takes it.
struct Random(Entropy);

impl TryRng for Random {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(u32::from_le_bytes(self.0.bytes()))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.0.u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.0.fill(bytes);
        Ok(())
    }
}

impl TryCryptoRng for Random {}
