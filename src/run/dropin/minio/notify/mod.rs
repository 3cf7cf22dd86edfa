//! Stores the targets of the variables `MINIO_NOTIFY_*` at each start.

mod settings;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, ensure};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_events::limits::TARGETS_MAX;
use cairn_events::target::{StoredTarget, TargetRow, Targets};
use cairn_gateway::Gateway;
use cairn_model::{Model, unfinished_upgrade};
use cairn_node::BeforeServing;
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_targets::Settings;
use cairn_text::text_file;
use cairn_tls::CertificateFiles;

use super::variables::Variables;

const UPGRADE_CHECK_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct NotifyTargets(BTreeMap<String, Settings>);

impl NotifyTargets {
    /// Reads the variables, and the certificates in the folder `authorities`. Call this before `drop_root`.
    pub(super) fn read(variables: &mut Variables, authorities: &Path) -> Result<Self> {
        let mut wanted = settings::read(variables)?;
        ensure!(wanted.len() <= TARGETS_MAX, "MINIO_NOTIFY_* describes more than {TARGETS_MAX} targets");
        for settings in wanted.values_mut().filter(|settings| settings.has_tls) {
            (settings.authority, settings.also_trusts_system) = (certificates_in(authorities), true);
        }
        Ok(Self(wanted))
    }

    /// Writes only the differences, so that an ordinary restart needs no free space.
    async fn store(&self, targets: &Targets) -> Result<()> {
        for (name, settings) in &self.0 {
            let accounts = vec![targets.root_account().await?];
            let row = TargetRow { accounts, minio_envelope: true, ..TargetRow::default() };
            let new = StoredTarget { name: name.clone(), row, version: None };
            let mut target = targets.read(name).await?.unwrap_or(new);
            if targets.settings(&target).as_ref() != Ok(settings) {
                targets.set_settings(&mut target, settings);
                targets.put(&target).await?;
            }
            tracing::info!("buckets can send events to arn:minio:sqs::{name}");
        }
        for target in targets.list().await? {
            if target.is_from_variables() && !self.0.contains_key(&target.name) {
                retire(targets, target).await?;
            }
        }
        Ok(())
    }

    async fn store_after_upgrade(&self, model: &Model) {
        while !matches!(unfinished_upgrade(model, EVENTS_FORMAT).await, Ok(None)) {
            model.context().clock.sleep(UPGRADE_CHECK_PAUSE).await;
        }
        if let Err(error) = self.store(&Targets::of(model)).await {
            tracing::error!("cannot store the targets of MINIO_NOTIFY_*: {error:#}. Restart the server");
        }
    }
}

/// Returns the text of the PEM files in a folder. Skips all other files, as MinIO does.
fn certificates_in(folder: &Path) -> String {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut texts: Vec<String> = entries.filter_map(|entry| text_file::read(&entry.path()).ok()).collect();
    texts.retain(|text| text.contains("BEGIN CERTIFICATE"));
    texts.sort();
    texts.join("\n")
}

/// Removes a target whose variables are gone. A target in use only loses its settings: its events then wait, so one
/// start with the wrong file loses nothing.
async fn retire(targets: &Targets, mut target: StoredTarget) -> Result<()> {
    let name = &target.name;
    let Some(bucket) = targets.buckets_using(name, 1).await?.pop() else { return Ok(targets.remove(&target).await?) };
    tracing::warn!(
        bucket,
        "events for arn:minio:sqs::{name} wait, because its MINIO_NOTIFY_* variables are gone or off. Set them again, \
         or drop the events with `cairn admin target remove {name} --force`"
    );
    if !target.row.wrapped_settings.is_empty() {
        target.row.wrapped_settings = Bytes::new();
        targets.put(&target).await?;
    }
    Ok(())
}

#[async_trait]
impl BeforeServing for NotifyTargets {
    async fn run(&self, context: &Context, gateway: &Gateway, _: &[CertificateFiles]) -> Result<()> {
        for (name, settings) in &self.0 {
            let publisher = cairn_targets::publisher(context, settings).map_err(Error::msg);
            publisher.with_context(|| format!("the MINIO_NOTIFY_* variables of the target {name}"))?;
        }
        let (wanted, model) = (self.clone(), gateway.model().clone());
        let Some(advice) = unfinished_upgrade(&model, EVENTS_FORMAT).await? else {
            return self.store(&Targets::of(&model)).await.context("cannot store the targets of MINIO_NOTIFY_*");
        };
        if !self.0.is_empty() {
            tracing::warn!("the targets of MINIO_NOTIFY_* need a finished upgrade. {advice}");
            context.tasks.spawn("targets of variables", OnExit::Ignore, async move {
                select(Box::pin(wanted.store_after_upgrade(&model)), model.context().tasks.shutdown_requested()).await;
            });
        }
        Ok(())
    }
}
