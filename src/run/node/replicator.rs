//! The role `replicator`: copies new versions to other buckets and regions. `cairn server` runs the same task.
//!
//! A replicator reads and writes objects, with the same code and encryption keys as a gateway. So it builds a
//! `Model`, but opens no S3 port.

use std::sync::Arc;

use anyhow::Result;
use cairn_admin_listener::AdminListener;
use cairn_bucket_logs::BucketLogs;
use cairn_config::ReplicatorConfig;
use cairn_directories::release;
use cairn_events::TargetNotifier;
use cairn_jobs::Runner;
use cairn_metadata::SessionOwner;
use cairn_model::{Components, Model, ModelSettings};
use cairn_regions::{LinkedRegions, http_link};
use cairn_replication::replicator::ReplicatorJobs;
use cairn_runtime::boxed;
use cairn_types::Role;

use super::cluster_key::{KeeperParts, KeyKeeper};
use super::gateway::{Joined, Joining};
use super::jobs::replicator_jobs;
use super::process::{Process, Stop};
use super::s3_edge::{close_session, fragment_services, open_data_path, start_replicator};
use super::status::ClusterStatus;

/// The purpose of a replicator's session. The status page recognises a replicator by this text.
pub(crate) const SESSION_PURPOSE: &str = cairn_jobs::REPLICATOR_PURPOSE;

#[boxed]
pub async fn start(mut process: Process, config: ReplicatorConfig) -> Result<Stop> {
    let context = process.context.clone();
    let trust = process.open_trust(&config.certificates, Role::Gateway)?;
    let admin_port = AdminListener::bind(&context, &config.common, process.credentials()).await?;
    let joining = Joining {
        trust: &trust,
        contacts: config.metadata,
        data_path: &config.data_path,
        address: config.common.admin_listen,
        admin: &admin_port,
        reason: "the replicator waits for the metadata\n",
    };
    let Joined { client, cluster, node, region, cluster_key, key_place } = joining.join(&context).await?;

    let owner = SessionOwner { node, purpose: SESSION_PURPOSE.to_owned(), release: release::own() };
    let services = fragment_services(&process, None, config.disk_calls_max);
    let objects = open_data_path(&process, client.clone(), owner, services, &config.data_path).await?;
    let session = objects.session().clone();
    let key = cluster_key.clone();
    let keeper = KeeperParts { key, place: key_place, session: session.clone(), node, is_only_process: false };
    KeyKeeper::start(&process, keeper).await?;
    let settings = ModelSettings {
        encrypt_all: config.data_path.encrypt_all,
        lifecycle_day: config.data_path.lifecycle_day,
        lifecycle_moves: config.data_path.lifecycle_moves,
        outbound_allow: config.outbound_allow,
        import_roots: config.data_path.import_roots.clone(),
        outbound_proxy: config.data_path.outbound_proxy.clone(),
        bucket_log_interval: config.data_path.bucket_log_interval,
        ..ModelSettings::new(&region)
    };
    let components = Components { context: context.clone(), cluster, objects, cluster_key };
    let model = Model::new(components, settings, http_link, cairn_iam::ldap::client);
    let regions = LinkedRegions::new(model.clone());
    let logs = BucketLogs::new(model.clone(), Arc::new(regions.clone()));
    logs.start();
    let jobs = ReplicatorJobs {
        runner: Runner::new(client.clone()),
        jobs: replicator_jobs(&model, &logs),
        notifier: Some(Arc::new(TargetNotifier::new(model.clone()))),
    };
    let stop_replicator = start_replicator(&context, regions, jobs);

    process.readiness.set_node(node);
    process.readiness.depend_on(client.clone());
    let status = Arc::new(ClusterStatus::new(&process, client, None));
    AdminListener { readiness: process.readiness, status, operations: None }.start(&context, admin_port);
    Ok(Box::pin(async move {
        stop_replicator.await;
        logs.finish().await;
        close_session(&context, &session).await;
    }) as Stop)
}
