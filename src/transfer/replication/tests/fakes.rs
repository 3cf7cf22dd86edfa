//! Replacements for the gateway in tests and in the simulator: a link without HTTP, and a `SiteHost` (the source of
//! accounts, policies and keys) without policies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::rows::{Encryption, EncryptionMode, MigrationId};
use cairn_encryption::{EncryptionId, SealingKey, WrappingKey};
use cairn_objects::layers_of;
use cairn_runtime::Clock;
use cairn_s3::lock::DefaultRetention;
use cairn_types::{AccountId, CanonicalId, ClusterId, ObjectKey};
use futures::StreamExt;
use parking_lot::Mutex;

use crate::limits::LINK_HEAD_BYTES_MAX;
use crate::link::{Link, LinkBody, LinkError, LinkService};
use crate::regions::Region;
use crate::remote::Unselected;
use crate::site::{
    BodyKey, BucketDefaults, DataKey, LocalBucket, PolicyAnswer, PolicyQuestion, SiteError, SiteHost, reason,
};

/// Connects clusters of one process. Clones share all state.
#[derive(Clone)]
pub(crate) struct MemoryNetwork {
    clock: Clock,
    state: Arc<Mutex<NetworkState>>,
}

/// Counts the calls that a network has carried so far, and the bytes of their bodies in both directions.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct LinkTraffic {
    pub(crate) calls: u64,
    pub(crate) body_bytes: u64,
}

#[derive(Default)]
struct NetworkState {
    services: BTreeMap<(ClusterId, &'static str), Arc<dyn LinkService>>,
    is_cut: bool,
    /// The network is cut as soon as `traffic.body_bytes` exceeds this number.
    cut_at: Option<u64>,
    delay: Duration,
    traffic: LinkTraffic,
}

struct MemoryLink {
    network: MemoryNetwork,
    from: ClusterId,
}

impl MemoryNetwork {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, state: Arc::default() }
    }

    /// Returns the link with which the cluster `from` calls the others.
    pub(crate) fn link(&self, from: ClusterId) -> Arc<dyn Link> {
        Arc::new(MemoryLink { network: self.clone(), from })
    }

    /// Lets `service` answer the calls to the service `name` of `cluster`.
    pub(crate) fn serve(&self, cluster: ClusterId, name: &'static str, service: Arc<dyn LinkService>) {
        self.state.lock().services.insert((cluster, name), service);
    }

    /// Cuts or restores all connections. A cut also breaks the calls that are under way.
    pub(crate) fn cut(&self, is_cut: bool) {
        let mut state = self.state.lock();
        (state.is_cut, state.cut_at) = (is_cut, None);
    }

    /// Cuts all connections once they have carried this many further bytes of bodies.
    pub(crate) fn cut_after(&self, bytes: u64) {
        let mut state = self.state.lock();
        state.cut_at = Some(state.traffic.body_bytes + bytes);
    }

    /// Sets the time that a call needs in each direction.
    pub(crate) fn set_delay(&self, delay: Duration) {
        self.state.lock().delay = delay;
    }

    pub(crate) fn traffic(&self) -> LinkTraffic {
        self.state.lock().traffic
    }

    /// Counts bytes of a body. Fails if the network is cut.
    fn pass(&self, bytes: usize) -> Result<(), LinkError> {
        let mut state = self.state.lock();
        state.is_cut |= state.cut_at.is_some_and(|at| state.traffic.body_bytes + bytes as u64 > at);
        if state.is_cut {
            return Err(LinkError::Unreachable("the network is cut".to_owned()));
        }
        state.traffic.body_bytes += bytes as u64;
        Ok(())
    }

    /// Carries a head and a body in one direction.
    async fn carry(&self, head: Bytes, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        if head.len() > LINK_HEAD_BYTES_MAX {
            return Err(LinkError::Local("the head is too long".to_owned()));
        }
        let delay = self.state.lock().delay;
        self.clock.sleep(delay).await;
        self.pass(0)?;
        let network = self.clone();
        Ok((head, body.map(move |piece| piece.and_then(|piece| network.pass(piece.len()).map(|()| piece))).boxed()))
    }
}

#[async_trait]
impl Link for MemoryLink {
    async fn call(
        &self,
        region: ClusterId,
        service: &'static str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<(Bytes, LinkBody), LinkError> {
        let (head, body) = self.network.carry(head, body).await?;
        let service = {
            let mut state = self.network.state.lock();
            state.traffic.calls += 1;
            state.services.get(&(region, service)).cloned().ok_or(LinkError::NotLinked)?
        };
        let from = Region { cluster: self.from, ..Region::default() };
        let answer = service.serve(&from, head, body).await;
        let (head, body) = answer.map_err(|error| LinkError::Service(error.to_string()))?;
        self.network.carry(head, body).await
    }
}

/// The one ACL that a [`SimpleHost`] refuses.
pub(crate) const BLOCKED_ACL: &[u8] = b"public";

/// A host whose buckets have no policies, and which wraps every data key with one key.
pub(crate) struct SimpleHost {
    /// The accounts of this cluster. An account's 12-digit id is its position here, counted from 1.
    accounts: Vec<CanonicalId>,
    carried: Mutex<BTreeSet<CanonicalId>>,
    wrapping: WrappingKey,
    refuses_bodies: AtomicBool,
    delay: Mutex<Option<(Clock, Duration)>>,
    default_encryption: Mutex<Option<EncryptionMode>>,
    default_retention: Mutex<Option<DefaultRetention>>,
    created_keys: AtomicU64,
}

impl SimpleHost {
    /// Creates the host of a cluster. Each cluster gets its own wrapping key.
    pub(crate) fn new(cluster: ClusterId, accounts: Vec<CanonicalId>) -> Self {
        let mut secret = [0; 32];
        secret[..16].copy_from_slice(&cluster.0);
        Self {
            accounts,
            carried: Mutex::default(),
            wrapping: WrappingKey::new(secret.into()),
            refuses_bodies: false.into(),
            delay: Mutex::default(),
            default_encryption: Mutex::default(),
            default_retention: Mutex::default(),
            created_keys: AtomicU64::default(),
        }
    }

    /// Sets the default encryption of all buckets.
    pub(crate) fn set_default_encryption(&self, mode: Option<EncryptionMode>) {
        *self.default_encryption.lock() = mode;
    }

    /// Sets the default retention of all buckets that have object lock.
    pub(crate) fn set_default_retention(&self, retention: Option<DefaultRetention>) {
        *self.default_retention.lock() = retention;
    }

    /// While `refuses` is set, all buckets refuse new versions. The reason that they give is the version's encryption.
    pub(crate) fn refuse_bodies(&self, refuses: bool) {
        self.refuses_bodies.store(refuses, Ordering::Relaxed);
    }

    /// Sets the time that the search for an account takes.
    pub(crate) fn set_delay(&self, clock: Clock, delay: Duration) {
        *self.delay.lock() = Some((clock, delay));
    }

    /// Shares an account with all regions.
    pub(crate) fn carry(&self, account: CanonicalId) {
        self.carried.lock().insert(account);
    }
}

#[async_trait]
impl SiteHost for SimpleHost {
    async fn account_number(&self, account: &CanonicalId) -> Result<Option<AccountId>, SiteError> {
        let delay = self.delay.lock().clone();
        if let Some((clock, delay)) = delay {
            clock.sleep(delay).await;
        }
        Ok((1..).zip(&self.accounts).find(|(_, known)| *known == account).map(|(number, _)| AccountId { number }))
    }

    async fn has_account_number(&self, number: AccountId) -> Result<bool, SiteError> {
        Ok((1..=self.accounts.len() as u64).contains(&number.number))
    }

    async fn unselected(&self, _: &LocalBucket, _: MigrationId, _: &ObjectKey) -> Result<Unselected, SiteError> {
        Ok(Unselected::default())
    }

    async fn is_paused(&self, _account: &CanonicalId) -> Result<bool, SiteError> {
        Ok(false)
    }

    async fn is_carried(&self, account: &CanonicalId, _region: ClusterId) -> Result<bool, SiteError> {
        Ok(self.carried.lock().contains(account))
    }

    async fn ask_policy(&self, _question: PolicyQuestion<'_>) -> Result<PolicyAnswer, SiteError> {
        Ok(PolicyAnswer::Silent)
    }

    async fn has_policy(&self, _bucket: &LocalBucket) -> Result<bool, SiteError> {
        Ok(false)
    }

    async fn defaults(&self, bucket: &LocalBucket) -> Result<BucketDefaults, SiteError> {
        let retention = self.default_retention.lock().filter(|_| bucket.view.object_lock);
        Ok(BucketDefaults { encrypts: self.default_encryption.lock().is_some(), retention })
    }

    async fn default_key(&self, bucket: &LocalBucket) -> Result<Option<BodyKey>, SiteError> {
        let Some(mode) = *self.default_encryption.lock() else { return Ok(None) };
        // The id makes the derived keys differ, so the secret can be the same each time.
        let id = u128::from(self.created_keys.fetch_add(1, Ordering::Relaxed)).to_be_bytes();
        let secret = DataKey::new(vec![1; layers_of(mode).secret_bytes()]);
        let row = Encryption { mode, encryption_id: Bytes::copy_from_slice(&id), ..Encryption::default() };
        let row = self.wrap_key(bucket, &row, &secret, None).await?;
        let key = SealingKey::new(secret, EncryptionId(id), layers_of(mode));
        Ok(Some(BodyKey { row, key: key.map_err(|error| SiteError::unavailable(&error))? }))
    }

    async fn accepts_encryption(&self, _bucket: &LocalBucket, _row: Option<&Encryption>) -> Result<bool, SiteError> {
        Ok(!self.refuses_bodies.load(Ordering::Relaxed))
    }

    async fn accepts_acl(&self, _bucket: &LocalBucket, acl: &Bytes) -> Result<bool, SiteError> {
        Ok(acl != BLOCKED_ACL)
    }

    async fn unwrap_key(&self, _bucket: &LocalBucket, row: &Encryption) -> Result<DataKey, SiteError> {
        let key = self.wrapping.unwrap(&[&row.encryption_id], &row.wrapped_data_key);
        key.map_err(|error| SiteError::refused(reason::SRC_KMS_KEY_INVALID_STATE, error))
    }

    async fn has_transit_key(&self, _row: &Encryption) -> Result<bool, SiteError> {
        Ok(false)
    }

    async fn wrap_key(
        &self,
        _bucket: &LocalBucket,
        row: &Encryption,
        key: &DataKey,
        kms_key: Option<&str>,
    ) -> Result<Encryption, SiteError> {
        // The fixed nonce is acceptable only because no real key is ever wrapped here.
        let wrapped_data_key = self.wrapping.wrap(&[&row.encryption_id], Default::default(), key);
        Ok(Encryption { wrapped_data_key, key_id: kms_key.unwrap_or(&row.key_id).to_owned(), ..row.clone() })
    }
}
