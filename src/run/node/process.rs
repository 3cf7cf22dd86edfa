//! The parts that a process gives to its role, and gets back from it.

use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;

use anyhow::Result;
use async_trait::async_trait;
use cairn_admin_listener::Readiness;
use cairn_gateway::Gateway;
use cairn_jobs::{Runner, Successes};
use cairn_metadata::MetadataClient;
use cairn_rpc::Security;
use cairn_runtime::Context;
use cairn_tls::{CertificateFiles, Credentials};
use cairn_types::Role;

use super::members::RunningMembers;
use super::platform::Platform;
use super::rehearsal::Rehearsal;
use super::trust::Trust;

/// The parts of a process that every role gets when it starts.
pub struct Process {
    pub context: Context,
    pub(super) platform: Arc<dyn Platform>,
    pub readiness: Readiness,
    /// The role adds its metadata members here, so that they are stopped even if the role fails to start.
    pub metadata: RunningMembers,
    pub before_serving: Vec<Box<dyn BeforeServing>>,
    /// The flag `--rehearsal` of a server or a metadata node.
    pub rehearsal: Option<Rehearsal>,
    /// Stays empty except in `cairn server`.
    pub(super) job_successes: Successes,
    /// `None` in `cairn server`, which has no connections to other processes.
    trust: Option<Trust>,
    /// The key `name` of an earlier release.
    name: Option<String>,
}

impl Process {
    pub fn new(context: Context, platform: Arc<dyn Platform>, name: Option<String>) -> Self {
        Self {
            context,
            platform,
            readiness: Readiness::default(),
            metadata: RunningMembers::default(),
            before_serving: Vec::new(),
            rehearsal: None,
            job_successes: Successes::default(),
            trust: None,
            name,
        }
    }

    /// Reads the certificate of this process. Every role except `cairn server` does this first.
    pub(super) fn open_trust(&mut self, certificates: &Path, role: Role) -> Result<Trust> {
        let trust = Trust::open(&self.context, Arc::clone(&self.platform), certificates, role)?;
        // Other processes grant rights by the name in the certificate, so a setting cannot replace that name.
        match (self.name.as_deref(), trust.name()) {
            (Some(name), certified) if name == certified => tracing::info!(name, "the name of this process"),
            (Some(name), certified) => {
                tracing::warn!(name, "listings show this process as {certified}, the name in its certificate");
            }
            (None, _) => {}
        }
        Ok(self.trust.insert(trust).clone())
    }

    pub(super) fn credentials(&self) -> Option<Credentials> {
        self.trust.as_ref().map(|trust| trust.credentials.clone())
    }

    /// Returns the name in the certificate of this process; `None` in `cairn server`.
    pub(super) fn certified_name(&self) -> Option<String> {
        self.trust.as_ref().map(Trust::name)
    }

    /// Returns a new runner for the background jobs of this process.
    pub(super) fn job_runner(&self, client: MetadataClient) -> Runner {
        match self.trust {
            Some(_) => Runner::new(client),
            None => Runner::of_only_process(client, self.job_successes.clone()),
        }
    }

    pub(super) fn security(&self) -> Security {
        self.trust.as_ref().map_or(Security::NONE, |trust| trust.security.clone())
    }
}

/// Work that must be done before the first S3 client gets an answer, such as making MinIO's default buckets.
#[async_trait]
pub trait BeforeServing: Send + Sync {
    /// Does the work. `tls` has the certificates of the S3 port. An error ends the start.
    async fn run(&self, context: &Context, gateway: &Gateway, tls: &[CertificateFiles]) -> Result<()>;
}

/// Stops a role gracefully: takes no more requests, finishes the accepted ones, flushes the disks.
pub type Stop = Pin<Box<dyn Future<Output = ()> + Send>>;
