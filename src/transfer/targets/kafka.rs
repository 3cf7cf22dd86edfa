//! Produces to a topic of Kafka, with `acks=all`. `rskafka` opens its own sockets, so it cannot run in the simulator.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_runtime::{Clock, Context, Instant};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared, join_all};
use parking_lot::Mutex;
use rskafka::BackoffConfig;
use rskafka::chrono::DateTime;
use rskafka::client::error::Error;
use rskafka::client::partition::{Compression, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder, Credentials, SaslConfig};
use rskafka::record::Record;
use rustls::ClientConfig;
use tokio::sync::OnceCell;

use crate::limits::{ACKNOWLEDGEMENT_WAIT_MAX, KAFKA_ANSWER_BYTES_MAX, KAFKA_LEADER_WAIT_MAX};
use crate::{Message, PublishError, Publisher, SaslMechanism, Settings, no_acknowledgement};

/// One attempt to connect. All batches wait for the same attempt, and then share its connections.
type Attempt = Arc<Shared<BoxFuture<'static, Result<Arc<Topic>, String>>>>;

pub(crate) struct Kafka {
    clock: Clock,
    settings: Settings,
    tls: Option<Arc<ClientConfig>>,
    current: Mutex<Option<Attempt>>,
}

struct Topic {
    client: Client,
    name: String,
    /// Never empty. Each is opened at its first use, so a partition without a leader stops only its own keys.
    partitions: Vec<OnceCell<PartitionClient>>,
}

impl Kafka {
    pub(crate) fn new(context: &Context, settings: &Settings) -> Result<Self, String> {
        let tls = settings.tls_config()?;
        Ok(Self { clock: context.clock.clone(), settings: settings.clone(), tls, current: Mutex::default() })
    }

    fn new_attempt(&self) -> Attempt {
        let Settings { servers, topic, user, secret, sasl, .. } = self.settings.clone();
        let backoff = BackoffConfig { base: 1.5, deadline: Some(KAFKA_LEADER_WAIT_MAX), ..BackoffConfig::default() };
        let mut builder = ClientBuilder::new(servers)
            .client_id("cairn")
            .max_message_size(KAFKA_ANSWER_BYTES_MAX)
            .backoff_config(backoff);
        if let Some(config) = self.tls.clone() {
            builder = builder.tls_config(config);
        }
        if !user.is_empty() {
            let login = Credentials::new(user, secret.0);
            builder = builder.sasl_config(match sasl {
                SaslMechanism::Plain => SaslConfig::Plain(login),
                SaslMechanism::ScramSha256 => SaslConfig::ScramSha256(login),
                SaslMechanism::ScramSha512 => SaslConfig::ScramSha512(login),
            });
        }
        Arc::new(Topic::open(builder, topic).boxed().shared())
    }

    async fn until<T>(&self, deadline: Instant, work: BoxFuture<'_, Result<T, String>>) -> Result<T, String> {
        self.clock.until(deadline, work).await.map_err(|_| no_acknowledgement())?
    }

    async fn send(&self, attempt: &Attempt, messages: &[Message]) -> Result<(), PublishError> {
        let deadline = self.clock.now() + ACKNOWLEDGEMENT_WAIT_MAX;
        let topic = self.until(deadline, Shared::clone(attempt).boxed()).await;
        let topic = topic.map_err(|reason| PublishError::new(0, &reason))?;
        let timestamp = DateTime::from_timestamp_millis(self.clock.wall().0 as i64).unwrap_or_default();
        let mut batches = BTreeMap::new();
        for (index, Message { key, body, .. }) in messages.iter().enumerate() {
            let partition = (murmur2(key.as_bytes()) & 0x7fff_ffff) as usize % topic.partitions.len();
            let (_first, records) = batches.entry(partition).or_insert_with(|| (index, Vec::new()));
            let (key, value) = (Some(key.as_bytes().to_vec()), Some(body.to_vec()));
            records.push(Record { key, value, headers: BTreeMap::new(), timestamp });
        }
        let mut calls = Vec::new();
        for (partition, (first, records)) in batches {
            let call = self.until(deadline, topic.produce(partition, records).boxed());
            calls.push(async move { call.await.err().map(|reason| PublishError::new(first, &reason)) });
        }
        join_all(calls).await.into_iter().flatten().min_by_key(|error| error.taken).map_or(Ok(()), Err)
    }
}

#[async_trait]
impl Publisher for Kafka {
    async fn publish(&self, messages: &[Message]) -> Result<(), PublishError> {
        let attempt = Arc::clone(self.current.lock().get_or_insert_with(|| self.new_attempt()));
        let outcome = self.send(&attempt, messages).await;
        if outcome.is_err() {
            self.current.lock().take_if(|current| Arc::ptr_eq(current, &attempt));
        }
        outcome
    }
}

impl Topic {
    async fn open(builder: ClientBuilder, name: String) -> Result<Arc<Self>, String> {
        let mut topic = Self { client: builder.build().boxed().await.map_err(describe)?, name, partitions: Vec::new() };
        let mut count = topic.count_partitions().await?;
        if count == 0 {
            // Asking for a topic by name creates it, if the brokers allow that.
            topic.open_partition(0).await?;
            count = topic.count_partitions().await?;
        }
        topic.partitions.resize_with(count, OnceCell::new);
        if count == 0 { Err(format!("Kafka has no topic {}", topic.name)) } else { Ok(Arc::new(topic)) }
    }

    async fn count_partitions(&self) -> Result<usize, String> {
        let all = self.client.list_topics().boxed().await.map_err(describe)?;
        Ok(all.iter().find(|topic| topic.name == self.name).map_or(0, |topic| topic.partitions.len()))
    }

    async fn open_partition(&self, partition: usize) -> Result<PartitionClient, String> {
        let opening = self.client.partition_client(self.name.clone(), partition as i32, UnknownTopicHandling::Retry);
        opening.boxed().await.map_err(describe)
    }

    async fn produce(&self, partition: usize, records: Vec<Record>) -> Result<(), String> {
        let client = self.partitions[partition].get_or_try_init(|| self.open_partition(partition)).await?;
        client.produce(records, Compression::NoCompression).boxed().await.map(drop).map_err(describe)
    }
}

fn describe(error: Error) -> String {
    format!("the request to Kafka failed: {error}")
}

/// Returns the hash by which Kafka's own producer chooses a key's partition. Joins between topics rely on it.
fn murmur2(key: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let (words, tail) = key.as_chunks::<4>();
    let mut hash = SEED ^ key.len() as u32;
    for word in words {
        let word = u32::from_le_bytes(*word).wrapping_mul(FACTOR);
        hash = hash.wrapping_mul(FACTOR) ^ (word ^ (word >> 24)).wrapping_mul(FACTOR);
    }
    if !tail.is_empty() {
        let word = tail.iter().rev().fold(0, |word, byte| (word << 8) | u32::from(*byte));
        hash = (hash ^ word).wrapping_mul(FACTOR);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    hash ^ (hash >> 15)
}
