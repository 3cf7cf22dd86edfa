//! The roles. A role is a kind of process, such as gateway or storage node. Each role has a `start` function that
//! builds its components; the module `frame` runs and stops them.

pub(crate) mod backup_jobs;
mod catch_up;
mod descriptors;
mod directory_use;
mod disk_orders;
mod disks;
mod embedded;
mod epoch_guard;
mod examine;
mod finder;
mod frame;
mod gateway;
mod given_up;
mod inherited;
mod local_disks;
mod marker;
mod member_changes;
mod members;
mod metadata;
mod metadata_nodes;
mod minio_pages;
mod open_member;
mod registered_node;
mod reopening;
mod replicator;
mod restore_watch;
mod rights;
mod s3_edge;
mod status;
mod storage;
mod survey;
mod systemd;
mod trust;
mod upgrade;
mod weak_secrets;

use std::sync::Arc;

use anyhow::Result;
use cairn_runtime::Entropy;
use cairn_runtime::entropy::EntropySource;

use crate::config::{GatewayConfig, MetadataConfig, ReplicatorConfig, Resolved, Role, ServerConfig, StorageConfig};
use crate::format0;

pub(crate) use embedded::{open_metadata, start_server};
pub(crate) use examine::examine;
pub(crate) use finder::find;
pub(crate) use frame::{AlreadyLogged, SUPERVISED, run_client, run_process};
pub(crate) use inherited::LISTENERS;
pub(crate) use members::{RunningMembers, member_profile};
pub(crate) use metadata_nodes::add_metadata_node;
pub(crate) use survey::Survey;
pub(crate) use trust::Trust;

/// Runs a role until it is told to stop.
pub(crate) fn run(role: Role, resolved: &Resolved) -> Result<()> {
    match role {
        Role::Server => {
            let config = ServerConfig::from_resolved(resolved)?;
            run_process(role, &config.common.clone(), async |process| start_server(process, config).await)
        }
        Role::Metadata => {
            // This comes before the other checks, because a configuration of format 0 lacks the certificates.
            resolved.list("data").iter().try_for_each(|directory| format0::refuse(directory.as_ref()))?;
            let config = MetadataConfig::from_resolved(resolved)?;
            run_process(role, &config.common.clone(), async |process| metadata::start(process, config).await)
        }
        Role::Storage => {
            let config = StorageConfig::from_resolved(resolved)?;
            run_process(role, &config.common.clone(), async |process| storage::start(process, config).await)
        }
        Role::Gateway => {
            let config = GatewayConfig::from_resolved(resolved)?;
            run_process(role, &config.common.clone(), async |process| gateway::start(process, config).await)
        }
        Role::Replicator => {
            let config = ReplicatorConfig::from_resolved(resolved)?;
            run_process(role, &config.common.clone(), async |process| replicator::start(process, config).await)
        }
    }
}

/// Returns a source of random bytes from the operating system, for commands that run no role.
pub(crate) fn entropy() -> Entropy {
    struct System;

    impl EntropySource for System {
        fn fill(&self, bytes: &mut [u8]) {
            let mut filled = 0;
            while filled < bytes.len() {
                match rustix::rand::getrandom(&mut bytes[filled..], rustix::rand::GetRandomFlags::empty()) {
                    Ok(count) => filled += count,
                    Err(rustix::io::Errno::INTR) => {}
                    Err(error) => panic!("the system gives no randomness: {error}"),
                }
            }
        }
    }

    Entropy::new(Arc::new(System))
}
