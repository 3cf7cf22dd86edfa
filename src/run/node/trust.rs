//! Gives a process its certificate, and keeps it informed about revoked certificates and removed nodes. These two lists
//! together are called the *refusals*. They come from the *roster*, the root shard's list of all nodes and revoked
//! certificates.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cairn_catalog::limits::REVOKED_CERTIFICATES_MAX;
use cairn_catalog::query::Roster;
use cairn_catalog::rows::NodeProfile;
use cairn_directories as directories;
use cairn_metadata::{MetadataClient, known_peers};
use cairn_rpc::{Security, Transport};
use cairn_runtime::select::{select, select3};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_tls::{Credentials, Identity, Refusals};
use cairn_types::{NodeId, Role};
use futures::future::join;
use tokio::sync::Notify;

use super::examine::in_directory;
use super::platform::Platform;
use super::rights::METHOD_RIGHTS;
use crate::register;

/// Time between two reads of the roster, and the longest wait for one. A revocation must take effect within 5 seconds,
/// even if one read fails.
const ROSTER_INTERVAL: Duration = Duration::from_secs(2);

/// A metadata node checks whether the refusals on its disk are up to date after each read of the roster. It also checks
/// at this interval, because other nodes can report refusals.
const STORE_INTERVAL: Duration = Duration::from_millis(500);

/// While the roster cannot be read, a warning is logged at this interval.
const ROSTER_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Time between two warnings that the certificate expires soon.
const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_secs(3_600);

/// The certificate of a process or an operator, and the connections that are made with it. Cheap to clone.
#[derive(Clone)]
pub struct Trust {
    context: Context,
    pub platform: Arc<dyn Platform>,
    pub credentials: Credentials,
    pub(super) security: Security,
}

impl Trust {
    /// Reads the certificate files in `directory`, and reloads them when they change. If the directory has a file
    /// `revoked`, the certificates listed there are refused.
    pub fn open(context: &Context, platform: Arc<dyn Platform>, directory: &Path, role: Role) -> Result<Self> {
        let credentials = platform
            .credentials(context, directory, role)
            .with_context(|| format!("a certificate with the role {role} is needed (see `cairn cluster cert`)"))?;
        credentials.add_refusals(directories::known_refusals(directory)?);
        credentials.register_gauges(REVOKED_CERTIFICATES_MAX as u64);
        let security = if platform.has_tls() {
            Security::tls(context.clock.clone(), credentials.clone(), METHOD_RIGHTS)
        } else {
            Security::NONE
        };
        Ok(Self { context: context.clone(), platform, credentials, security })
    }

    /// Returns the name in the certificate.
    pub(super) fn name(&self) -> String {
        self.credentials.certificate().identity.name().to_owned()
    }

    /// Fails if the data of this process was registered under a name that differs from the name in the certificate.
    pub(super) fn check_name(&self, registered: &NodeProfile) -> Result<()> {
        let (owner, name) = (&registered.name, self.name());
        ensure!(
            *owner == name,
            "the data belongs to {owner}, but the certificate to {name}: a node keeps its name. Start this node with \
             the certificate of {owner}"
        );
        Ok(())
    }

    /// Returns a new transport for calls to metadata nodes.
    pub fn metadata_transport(&self) -> Arc<dyn Transport> {
        self.platform.metadata_transport(&self.context, self.security.clone())
    }

    /// Returns whether the roster lists the id `node` under a name other than `name`, or with a role other than
    /// metadata. If so, a metadata node that answers with this name and this id must not be believed.
    pub(super) fn is_other_metadata_node(&self, name: &str, node: NodeId) -> bool {
        Identity::new(Role::Metadata, name).map_or(true, |identity| self.credentials.is_other_node(&identity, node))
    }

    /// Reads the nodes and the revoked certificates from the root shard, and applies them to all connections.
    pub async fn read_roster(&self, client: &MetadataClient, deadline: Instant) -> Result<Roster> {
        let roster = register::roster(client, deadline).await?;
        self.credentials.learn(known_peers(&roster));
        Ok(roster)
    }

    /// Applies the refusals that a metadata node stored before its restart. The node cannot wait for the roster,
    /// because it must answer calls before the root shard has a leader.
    pub(super) async fn recall_refusals(&self, data: &Path) -> Result<()> {
        self.credentials.add_refusals(in_directory(data, directories::known_refusals).await?);
        Ok(())
    }

    /// Starts a task that reads the roster regularly, and warns before the certificate expires. A metadata node passes
    /// its directory as `data`. The task then also stores the refusals there, for the next start.
    pub(super) fn follow_roster(&self, client: MetadataClient, data: Option<PathBuf>) {
        let trust = self.clone();
        self.context.tasks.spawn("follow the roster", OnExit::Report, async move {
            let was_read = Notify::new();
            let work = select3(
                Box::pin(trust.read_roster_always(&client, &was_read)),
                trust.store_refusals_always(data.as_deref(), &was_read),
                trust.warn_of_expiry(),
            );
            select(trust.context.tasks.shutdown_requested(), work).await;
        });
    }

    async fn read_roster_always(&self, client: &MetadataClient, was_read: &Notify) {
        let mut warn_at = self.context.clock.now() + ROSTER_WARNING_INTERVAL;
        loop {
            let next = self.context.clock.now() + ROSTER_INTERVAL;
            let turn = async {
                let read = self.read_roster(client, next).await;
                self.credentials.set_has_fresh_roster(read.is_ok());
                was_read.notify_one();
                if read.is_ok() || next >= warn_at {
                    warn_at = next + ROSTER_WARNING_INTERVAL;
                    if let Err(error) = &read {
                        tracing::warn!(
                            "this process cannot learn of revoked certificates and removed nodes: {error:#}"
                        );
                    }
                }
            };
            // The pause runs beside the read, so that a read that times out is repeated at once.
            join(self.context.clock.sleep_about(ROSTER_INTERVAL), turn).await;
        }
    }

    /// Stores the refusals when they change. This loop is separate from `read_roster_always`, so that a slow disk does
    /// not delay a revocation.
    async fn store_refusals_always(&self, data: Option<&Path>, was_read: &Notify) {
        let Some(data) = data else { return std::future::pending().await };
        let mut stored = Refusals::default();
        loop {
            let refusals = self.credentials.refusals();
            if refusals != stored {
                let keep = move |data: &Path| directories::keep_refusals(data, &refusals).map(|()| refusals);
                match in_directory(data, keep).await {
                    Ok(refusals) => stored = refusals,
                    Err(error) => {
                        tracing::warn!("cannot store the revoked certificates and removed names: {error:#}");
                        self.context.clock.sleep(ROSTER_INTERVAL).await;
                    }
                }
            }
            select(was_read.notified(), self.context.clock.sleep_about(STORE_INTERVAL)).await;
        }
    }

    /// Warns during the last tenth of the certificate's lifetime.
    async fn warn_of_expiry(&self) {
        let clock = &self.context.clock;
        loop {
            let own = self.credentials.certificate();
            if own.expires.since(clock.wall()) < own.expires.since(own.begins) / 10 {
                tracing::warn!(
                    "the certificate of this process is valid until {}: run `cairn cluster cert renew {}`",
                    own.expires,
                    own.identity.name()
                );
            }
            clock.sleep(EXPIRY_WARNING_INTERVAL).await;
        }
    }
}
