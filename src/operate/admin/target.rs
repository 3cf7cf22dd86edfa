//! The admin operations that define the targets of events. No answer contains a secret.

use cairn_catalog::format::EVENTS_FORMAT;
use cairn_catalog::query::FindAccount;
use cairn_catalog::reply::Refusal;
use cairn_events::limits::{TARGET_ACCOUNTS_MAX, TARGET_CACHE_TIME, TARGET_NAME_BYTES_MAX, TARGETS_MAX};
use cairn_events::target::{StoredTarget, TargetRow, Targets, is_target_name};
use cairn_metadata::{MetadataError, Partner};
use cairn_model::admin::{AccountReference, AdminError, Administrator, Done, Entity, Perform};
use cairn_runtime::boxed;
use cairn_targets::{Effect, Message, Secret, Settings};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::key::ShownSecret;
use crate::redundancy::deadline;

/// The number of buckets that a refusal names, so that the message stays readable.
const BUCKETS_SHOWN_MAX: usize = 10;
/// The bucket in the event of [`TestTarget`].
const TEST_BUCKET: &str = "cairn-target-test";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddTarget {
    pub name: String,
    pub settings: TargetSettings,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetTarget {
    pub name: String,
    pub settings: TargetSettings,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListTargets {}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestTarget {
    pub name: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveTarget {
    pub name: String,
    /// Removes the target although buckets use it. Their events for the target are dropped.
    #[serde(default)]
    pub force: bool,
}

/// A missing field keeps its value, and an empty text clears it.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TargetSettings {
    /// `webhook`, `kafka`, `nats`, `amqp` or `redis`. A new target needs a kind, and keeps it.
    pub kind: Option<String>,
    /// A URL. Its scheme says whether TLS is used.
    pub endpoint: Option<String>,
    /// Kafka's topic, the subject in NATS, AMQP's routing key, or the key in Redis.
    pub topic: Option<String>,
    /// The accounts that may use the target; `*` for all. A new target has the administrator's own account.
    pub accounts: Option<Vec<String>>,
    pub user: Option<String>,
    /// The user's password. Without a user, a token.
    pub secret: Option<ShownSecret>,
    /// The key of the HMAC-SHA256 over the bodies that a webhook gets.
    pub signing_key: Option<ShownSecret>,
    /// Certificate authorities in PEM. Empty for those of the system.
    pub authority: Option<String>,
    pub client_certificate: Option<String>,
    pub client_key: Option<ShownSecret>,
    /// For Kafka: `plain`, `scram-sha-256` or `scram-sha-512`.
    pub sasl: Option<String>,
    pub jetstream: Option<bool>,
    pub exchange: Option<String>,
    /// If this is set, Cairn declares the AMQP exchange as durable.
    pub exchange_type: Option<String>,
    /// For Redis: `stream`, `namespace` or `access`.
    pub format: Option<String>,
    pub minio_envelope: Option<bool>,
}

#[derive(Serialize, Deserialize)]
pub struct TargetInfo {
    pub name: String,
    pub arn: String,
    pub kind: String,
    /// The URL without its login and query, or the reason why the target has no settings.
    pub endpoint: String,
    pub topic: String,
    pub exchange: String,
    pub user: String,
    /// Names of accounts, or `*`.
    pub accounts: Vec<String>,
    pub minio_envelope: bool,
}

#[derive(Serialize, Deserialize)]
pub struct TargetList {
    pub targets: Vec<TargetInfo>,
}

fn entity(name: &str) -> Entity {
    Entity::Named("target", name.to_owned())
}

fn replace<T>(value: &mut T, new: Option<T>) {
    if let Some(new) = new {
        *value = new;
    }
}

impl TargetSettings {
    fn applied_to(self, before: &Settings) -> Result<Settings, String> {
        if self.kind.map(|kind| kind.parse()).transpose()?.is_some_and(|kind| before.kind != kind) {
            return Err(format!("the target's kind is {}, and cannot be changed", before.kind.name()));
        }
        let mut settings = Settings { secret: Secret::default(), ..before.clone() };
        if let Some(endpoint) = &self.endpoint {
            settings.set_endpoint(endpoint)?;
        }
        if self.secret.is_none() && settings.secret.0.is_empty() && !before.secret.0.is_empty() {
            if settings.servers != before.servers || before.has_tls && !settings.has_tls {
                return Err("give the secret again: a stored secret goes to no other endpoint".to_owned());
            }
            settings.secret = before.secret.clone();
        }
        let secret = |shown: ShownSecret| Secret(shown.expose().to_owned());
        replace(&mut settings.topic, self.topic);
        replace(&mut settings.user, self.user);
        replace(&mut settings.secret, self.secret.map(secret));
        replace(&mut settings.signing_key, self.signing_key.map(secret));
        replace(&mut settings.authority, self.authority);
        replace(&mut settings.client_certificate, self.client_certificate);
        replace(&mut settings.client_key, self.client_key.map(secret));
        replace(&mut settings.sasl, self.sasl.map(|text| text.parse()).transpose()?);
        replace(&mut settings.is_jetstream, self.jetstream);
        replace(&mut settings.amqp.exchange, self.exchange);
        replace(&mut settings.amqp.exchange_type, self.exchange_type);
        replace(&mut settings.redis_format, self.format.map(|text| text.parse()).transpose()?);
        Ok(settings)
    }

    async fn store(self, by: &Administrator, target: &mut StoredTarget, before: &Settings) -> Result<(), AdminError> {
        if let Some(accounts) = &self.accounts {
            set_accounts(by, &mut target.row, accounts).await?;
        }
        replace(&mut target.row.minio_envelope, self.minio_envelope);
        let settings = self.applied_to(before).map_err(AdminError::Refused)?;
        cairn_targets::publisher(by.model.context(), &settings).map_err(AdminError::Refused)?;
        let targets = Targets::of(&by.model);
        targets.set_settings(target, &settings);
        targets.put(target).await.map_err(|error| AdminError::of(error, entity(&target.name)))
    }
}

async fn set_accounts(by: &Administrator, row: &mut TargetRow, names: &[String]) -> Result<(), AdminError> {
    if names.len() > TARGET_ACCOUNTS_MAX {
        return Err(AdminError::Refused(format!("a target names at most {TARGET_ACCOUNTS_MAX} accounts, or '*'")));
    }
    (row.allows_all_accounts, row.accounts) = (false, Vec::new());
    for name in names {
        if name == "*" {
            row.allows_all_accounts = true;
            continue;
        }
        let reference = AccountReference::parse(name).map_err(|error| AdminError::Refused(error.to_string()))?;
        row.accounts.push(by.account(Some(&reference)).await?.id);
    }
    Ok(())
}

async fn find(by: &Administrator, name: &str) -> Result<StoredTarget, AdminError> {
    Targets::of(&by.model).read(name).await?.ok_or_else(|| AdminError::NotFound(entity(name)))
}

async fn describe(by: &Administrator, target: StoredTarget) -> Result<TargetInfo, AdminError> {
    let mut accounts = Vec::from_iter(target.row.allows_all_accounts.then(|| "*".to_owned()));
    for id in &target.row.accounts {
        match by.ask(FindAccount { id: id.clone(), ..FindAccount::default() }).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => {}
            found => accounts.push(found?.row.name),
        }
    }
    // Terraform checks that an ARN of AWS has an account of 12 digits.
    let arn = match target.is_from_variables() {
        true => format!("arn:minio:sqs::{}", target.name),
        false => format!("arn:aws:sqs:{}:000000000000:{}", by.model.settings().region, target.name),
    };
    let settings = Targets::of(&by.model).settings(&target);
    let endpoint = settings.as_ref().map_or_else(|reason| format!("({reason})"), Settings::endpoint);
    let Settings { topic, user, amqp, .. } = settings.unwrap_or_default();
    let (kind, minio_envelope) = (target.row.kind.name().to_owned(), target.row.minio_envelope);
    Ok(TargetInfo {
        name: target.name,
        arn,
        kind,
        endpoint,
        topic,
        exchange: amqp.exchange,
        user,
        accounts,
        minio_envelope,
    })
}

/// Waits until no process has the old row in its cache. The administrator may then revoke the old secret.
async fn outlast_caches(by: &Administrator) {
    by.model.context().clock.sleep(TARGET_CACHE_TIME).await;
}

impl Perform for AddTarget {
    type Answer = TargetInfo;

    fn about(&self) -> String {
        entity(&self.name).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TargetInfo, AdminError> {
        by.require_format(EVENTS_FORMAT, "targets").await?;
        if !is_target_name(&self.name) {
            let rule = format!("the name of a target has 1 to {TARGET_NAME_BYTES_MAX} letters, digits and _-.");
            return Err(AdminError::Refused(rule));
        }
        let all = Targets::of(&by.model).list().await?;
        if all.iter().any(|target| target.name == self.name) {
            return Err(AdminError::Exists(entity(&self.name)));
        }
        if all.len() >= TARGETS_MAX {
            return Err(AdminError::Refused(format!("a cluster has at most {TARGETS_MAX} targets")));
        }
        let kind = self.settings.kind.as_deref().unwrap_or_default().parse().map_err(AdminError::Refused)?;
        let row = TargetRow { accounts: vec![by.account(None).await?.id], ..TargetRow::default() };
        let mut target = StoredTarget { name: self.name, row, version: None };
        self.settings.store(by, &mut target, &Settings { kind, ..Settings::default() }).await?;
        describe(by, target).await
    }
}

impl Perform for SetTarget {
    type Answer = TargetInfo;

    fn about(&self) -> String {
        entity(&self.name).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TargetInfo, AdminError> {
        let mut target = find(by, &self.name).await?;
        let before = Targets::of(&by.model).settings(&target);
        let before = before.unwrap_or_else(|_| Settings { kind: target.row.kind, ..Settings::default() });
        self.settings.store(by, &mut target, &before).await?;
        outlast_caches(by).await;
        describe(by, target).await
    }
}

impl Perform for ListTargets {
    type Answer = TargetList;

    fn about(&self) -> String {
        entity("*").to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TargetList, AdminError> {
        let mut targets = Vec::new();
        for target in Targets::of(&by.model).list().await? {
            targets.push(describe(by, target).await?);
        }
        Ok(TargetList { targets })
    }
}

impl Perform for TestTarget {
    type Answer = Done;

    fn about(&self) -> String {
        entity(&self.name).to_string()
    }

    /// Uses a new connection, because an open one would outlive a revoked password.
    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (context, target) = (by.model.context(), find(by, &self.name).await?);
        let failed = |reason| AdminError::Refused(format!("{} did not take the test event: {reason}", self.about()));
        let settings = Targets::of(&by.model).settings(&target).map_err(failed)?;
        let permit = by.model.metadata().permit_outside(&Partner::Target, deadline(by)).await;
        permit.map_err(|reason| AdminError::Refused(format!("no test event was sent: {reason}")))?;
        let publisher = cairn_targets::publisher(context, &settings).map_err(failed)?;
        let id = format!("{:016X}", u64::from_be_bytes(context.entropy.bytes()));
        let event = json!({
            "Service": "Amazon S3", "Event": "s3:TestEvent", "Time": context.clock.wall().to_string(),
            "Bucket": TEST_BUCKET, "RequestId": id, "HostId": id,
        });
        let message = Message { key: TEST_BUCKET.to_owned(), body: event.to_string().into(), effect: Effect::Other };
        publisher.publish(&[message]).await.map_err(|error| failed(error.reason))?;
        Ok(Done {})
    }
}

impl Perform for RemoveTarget {
    type Answer = Done;

    fn about(&self) -> String {
        entity(&self.name).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let targets = Targets::of(&by.model);
        let target = find(by, &self.name).await?;
        let users = if self.force { Vec::new() } else { targets.buckets_using(&self.name, BUCKETS_SHOWN_MAX).await? };
        if !users.is_empty() {
            return Err(AdminError::Refused(format!(
                "buckets have rules or undelivered events for the target, among them: {}. Remove the rules and wait, \
                 or drop the events with --force",
                users.join(", ")
            )));
        }
        targets.remove(&target).await.map_err(|error| AdminError::of(error, entity(&self.name)))?;
        outlast_caches(by).await;
        Ok(Done {})
    }
}
