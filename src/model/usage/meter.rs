//! Counts requests and bytes in a gateway, and sends the counts to the root shard.
//!
//! # Invariants
//! A count moves from its tally into exactly one numbered batch. A batch is repeated unchanged until the shard
//! acknowledges it, and the shard ignores numbers that it has seen.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use cairn_catalog::command::{AddUsage, CountList};
use cairn_catalog::format::BILLING_FORMAT;
use cairn_catalog::limits::USAGE_LINES_PER_PAGE;
use cairn_catalog::rows::{ByteHours, UsageCount, UsageSubject};
use cairn_metadata::{MetadataClient, MetadataError, Route, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::s3::StorageClass;
use cairn_types::{AccountId, Hashed, SessionId, ShardId};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{MeteringFormat, deadline};
use crate::limits::{METERING_CALL_MAX, OWN_BILLS_AT_ONCE, TALLIES_MAX, USAGE_INTERVAL, USAGE_REPEAT_MAX};

const COUNTS: [UsageCount; 8] = [
    UsageCount::Reads,
    UsageCount::Writes,
    UsageCount::Lists,
    UsageCount::Deletes,
    UsageCount::Others,
    UsageCount::Throttled,
    UsageCount::ReceivedBytes,
    UsageCount::SentBytes,
];

pub struct Meter {
    client: MetadataClient,
    sender: SessionId,
    format: MeteringFormat,
    /// Whether the root shard knows the counts of internal traffic.
    has_billing_format: AtomicBool,
    tallies: Mutex<BTreeMap<TallyKey, Arc<Tally>>>,
    outbox: tokio::sync::Mutex<Outbox>,
    own_bills: Semaphore,
}

type TallyKey = (Network, Hashed<UsageSubject>);

/// The side of the setting `internal-networks` on which a client is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Network {
    Public,
    Internal,
}

/// The unsent counts of one account in one bucket. They are collected for as long as a request holds the tally.
#[derive(Default)]
pub struct Tally {
    counters: [Arc<AtomicU64>; COUNTS.len()],
    account: OnceLock<(AccountId, String)>,
    /// The requests and bytes that the account pays for. This field and the following ones need a cluster with prices.
    billed: [AtomicU64; COUNTS.len()],
    retrieved: Mutex<BTreeMap<StorageClass, u64>>,
    restored: Mutex<Option<ByteHours>>,
}

#[derive(Default)]
struct Outbox {
    /// Unacknowledged batches, each with the time at which it was made.
    batches: VecDeque<(Instant, AddUsage)>,
    last_batch: u64,
}

impl Tally {
    /// Notes the account's id and name, because the account may be deleted before the counts are sent.
    #[inline]
    pub fn name_account(&self, id: AccountId, name: &str) {
        self.account.get_or_init(|| (id, name.to_owned()));
    }

    #[inline]
    pub fn add(&self, count: UsageCount, amount: u64) {
        // `Release` here and `Acquire` in `take`, so that a count is never sent without the account named before it.
        self.counter(count).fetch_add(amount, Ordering::Release);
    }

    #[inline]
    pub fn counter(&self, count: UsageCount) -> &Arc<AtomicU64> {
        &self.counters[place_of(count)]
    }

    /// Call this only in a cluster with prices.
    #[inline]
    pub fn add_billed(&self, count: UsageCount, amount: u64) {
        self.billed[place_of(count)].fetch_add(amount, Ordering::Release);
    }

    /// Call this only in a cluster with prices.
    pub fn add_restored(&self, byte_hours: u128) {
        self.restored.lock().get_or_insert_default().increase(byte_hours);
    }

    /// Call this only in a cluster with prices.
    pub fn add_retrieved(&self, class: StorageClass, bytes: u64) {
        *self.retrieved.lock().entry(class).or_default() += bytes;
    }

    fn take(&self, network: Network) -> CountList {
        let named = |count| match (network, count) {
            (Network::Internal, UsageCount::ReceivedBytes) => UsageCount::InternalReceivedBytes,
            (Network::Internal, UsageCount::SentBytes) => UsageCount::InternalSentBytes,
            _ => count,
        };
        let retrieved = std::mem::take(&mut *self.retrieved.lock());
        let counts = COUNTS.into_iter().map(|count| (named(count), self.counter(count).swap(0, Ordering::Acquire)));
        let counts = counts.filter(|(_, amount)| *amount > 0).collect();
        let billed = COUNTS.map(|count| (named(count), self.billed[place_of(count)].swap(0, Ordering::Acquire)));
        let billed = billed.into_iter().filter(|(_, amount)| *amount > 0).collect();
        let restored = self.restored.lock().take();
        let (account_id, name) = self.account.get().cloned().unzip();
        let account_name = name.unwrap_or_default();
        CountList { counts, account_id, account_name, retrieved, billed, restored, ..CountList::default() }
    }
}

#[inline]
fn place_of(count: UsageCount) -> usize {
    COUNTS.iter().position(|known| *known == count).expect("every count is listed")
}

impl Meter {
    pub(crate) fn new(session: &WriterSession) -> Self {
        Self {
            client: session.client().clone(),
            sender: session.id(),
            format: MeteringFormat::default(),
            tallies: Mutex::default(),
            outbox: tokio::sync::Mutex::default(),
            has_billing_format: AtomicBool::new(false),
            own_bills: Semaphore::new(OWN_BILLS_AT_ONCE),
        }
    }

    pub fn tally(&self, subject: UsageSubject, network: Network) -> Arc<Tally> {
        let mut key = (network, Hashed::new(subject));
        let mut tallies = self.tallies.lock();
        if tallies.len() >= TALLIES_MAX && !tallies.contains_key(&key) {
            key.1 = Hashed::new(UsageSubject { account: key.1.key().account.clone(), bucket: String::new() });
        }
        Arc::clone(tallies.entry(key).or_default())
    }

    /// Waits until this gateway may add up one more bill for a tenant.
    pub async fn turn_for_bill(&self) -> SemaphorePermit<'_> {
        self.own_bills.acquire().await.expect("the semaphore is never closed")
    }

    /// Sends the counts at intervals, until the future is dropped.
    #[boxed]
    pub async fn run(&self) {
        loop {
            self.client.context().clock.sleep_about(USAGE_INTERVAL).await;
            if let Err(error) = self.send_all().await {
                metrics::counter!("cairn_usage_send_failures_total").increment(1);
                tracing::debug!(%error, "cannot store the counts of usage; retrying");
            }
        }
    }

    /// Sends the counts now, but waits only briefly. Returns whether all are stored.
    #[boxed]
    pub async fn flush(&self) -> bool {
        matches!(self.client.context().clock.within(METERING_CALL_MAX, self.send_all()).await, Ok(Ok(())))
    }

    /// # Cancel safety
    /// Cancel-safe: a batch stays in the outbox until it is acknowledged.
    async fn send_all(&self) -> Result<(), MetadataError> {
        let mut outbox = self.outbox.lock().await;
        // During an outage, new counts add up in their tallies, so the outbox stays small.
        self.empty(&mut outbox).await?;
        self.learn_billing_format().await?;
        for lines in self.take_lines().chunks(USAGE_LINES_PER_PAGE) {
            outbox.last_batch += 1;
            let add = AddUsage {
                sender: self.sender,
                batch: outbox.last_batch,
                lines: lines.to_vec(),
                ..AddUsage::default()
            };
            outbox.batches.push_back((self.client.context().clock.now(), add));
        }
        self.empty(&mut outbox).await
    }

    /// Sends the batches in order. Until an upgrade from format 1 is finished, drops them instead.
    async fn empty(&self, outbox: &mut Outbox) -> Result<(), MetadataError> {
        while let Some((made, add)) = outbox.batches.front() {
            if self.client.context().clock.now() > *made + USAGE_REPEAT_MAX {
                tracing::warn!("some counts of usage are lost, because the root shard has not taken them for a day");
            } else if self.format.is_reached(&self.client, deadline(&self.client)).await? {
                self.client.submit(Route::ROOT, add.clone(), deadline(&self.client)).await?;
            }
            outbox.batches.pop_front();
        }
        Ok(())
    }

    /// Asks the root shard only while there is internal traffic.
    async fn learn_billing_format(&self) -> Result<(), MetadataError> {
        let has_internal = self.tallies.lock().last_key_value().is_some_and(|(key, _)| key.0 == Network::Internal);
        if has_internal && !self.has_billing_format.load(Ordering::Relaxed) {
            let format = self.client.format(ShardId::ROOT, deadline(&self.client)).await?.format;
            self.has_billing_format.store(format >= BILLING_FORMAT, Ordering::Relaxed);
        }
        Ok(())
    }

    fn take_lines(&self) -> Vec<(UsageSubject, CountList)> {
        let mut lines = Vec::new();
        let has_billing_format = self.has_billing_format.load(Ordering::Relaxed);
        self.tallies.lock().retain(|(network, subject), tally| {
            // Ask this first: a request that ends after `take` may have added more.
            let is_in_use = Arc::get_mut(tally).is_none();
            let taken = tally.take(if has_billing_format { *network } else { Network::Public });
            let has_charges = !taken.billed.is_empty() || !taken.retrieved.is_empty() || taken.restored.is_some();
            lines.extend((has_charges || !taken.counts.is_empty()).then(|| (subject.key().clone(), taken)));
            is_in_use
        });
        // The shard then finds the rows of one batch side by side.
        lines.sort_by(|(one, _), (other, _)| one.cmp(other));
        lines
    }
}
