//! Starts and stops the process of a machine. The roles are started by the same functions as in the binary.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cairn_config::{GatewayConfig, MetadataConfig, ReplicatorConfig, Role, ServerConfig, StorageConfig};
use cairn_metadata::MetadataNode;
use cairn_node::{Process, RunningMembers, Stop, gateway, metadata, replicator, start_server, storage};
use cairn_runtime::sim::log;
use cairn_runtime::{Context, OnExit, watch};
use cairn_types::MIB;
use parking_lot::Mutex;

use super::Machine;

/// Smaller than `segment-size` allows, so that every run fills some segment files.
const SEGMENT_BYTES: u64 = 8 * MIB;

/// Time from the exit of a process to its next start.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
enum Phase {
    #[default]
    Down,
    Starting,
    Running,
    Stopping,
    /// The role has stopped, and the process is about to end.
    Stopped,
}

/// The present process of a machine.
#[derive(Default)]
pub(super) struct ProcessState {
    phase: watch::Sender<Phase>,
    /// The member of a metadata node.
    member: Mutex<Option<MetadataNode>>,
    /// The members of a server.
    members: Mutex<RunningMembers>,
}

impl Machine {
    /// Starts the process if it is down, and waits until it has started.
    pub(crate) async fn start(&self) {
        if *self.process.phase.borrow() == Phase::Down {
            self.host.restart();
            self.renew_expected_errors();
            self.process.phase.send_replace(Phase::Starting);
            let (machine, ended) = (self.clone(), self.clone());
            let end = OnDrop(move || ended.forget_process());
            self.host.spawn("main", async move {
                let _end = end;
                machine.run().await;
            });
        }
        self.wait_for(&[Phase::Running]).await;
    }

    /// Stops a running process in order, as SIGTERM does.
    pub(crate) async fn stop(&self) {
        if self.is_running() {
            self.process.phase.send_replace(Phase::Stopping);
            if self.wait_for(&[Phase::Stopped, Phase::Starting, Phase::Down]).await == Phase::Stopped {
                self.kill().await;
            }
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        *self.process.phase.borrow() == Phase::Running
    }

    /// Returns the metadata members that run in the process, each with its directory.
    pub(super) fn members(&self) -> Vec<(PathBuf, MetadataNode)> {
        match self.process.member.lock().clone() {
            Some(member) => vec![(self.configured().remove(0).into(), member)],
            None => self.process.members.lock().by_directory(),
        }
    }

    /// Lists `member` in `members` until the result is dropped. A member cannot close its files while it is listed.
    pub(super) fn show_member(&self, member: MetadataNode) -> impl Send {
        *self.process.member.lock() = Some(member);
        OnDrop(|| *self.process.member.lock() = None)
    }

    pub(super) fn restart_by_supervisor(&self) {
        let machine = self.clone();
        self.installation.supervisor.spawn("supervisor", OnExit::Ignore, async move {
            machine.kill().await;
            Context::current().clock.sleep(RESTART_PAUSE).await;
            machine.start().await;
        });
    }

    async fn run(&self) {
        let mut process = Process::new(Context::current(), Arc::new(self.clone()), None);
        process.rehearsal = self.installation.rehearsal;
        let readiness = process.readiness.clone();
        *self.process.members.lock() = process.metadata.clone();
        let stop = self.start_role(process).await.unwrap_or_else(|error| panic!("the start fails: {error:#}"));
        log("has started");
        readiness.set(true);
        self.process.phase.send_replace(Phase::Running);
        self.wait_for(&[Phase::Stopping]).await;
        readiness.set(false);
        stop.await;
        self.process.phase.send_replace(Phase::Stopped);
        std::future::pending().await
    }

    async fn start_role(&self, process: Process) -> anyhow::Result<Stop> {
        let settings = &self.installation.settings(self.role, &self.host, self.configured());
        let segment_bytes = Some(SEGMENT_BYTES);
        match self.role {
            Role::Metadata => metadata::start(process, MetadataConfig::from_resolved(settings)?).await,
            Role::Gateway => gateway::start(process, GatewayConfig::from_resolved(settings)?).await,
            Role::Replicator => replicator::start(process, ReplicatorConfig::from_resolved(settings)?).await,
            Role::Storage => {
                storage::start(process, StorageConfig { segment_bytes, ..StorageConfig::from_resolved(settings)? })
                    .await
            }
            Role::Server => {
                start_server(process, ServerConfig { segment_bytes, ..ServerConfig::from_resolved(settings)? }).await
            }
        }
    }

    fn forget_process(&self) {
        *self.process.members.lock() = RunningMembers::default();
        self.note_all_closed();
        self.process.phase.send_replace(Phase::Down);
    }

    async fn wait_for(&self, phases: &[Phase]) -> Phase {
        let mut phase = self.process.phase.subscribe();
        let reached = phase.wait_for(|phase| phases.contains(phase)).await;
        *reached.expect("the sender is in `self`")
    }
}

/// Calls a function when it is dropped. A crash drops all tasks of the process.
struct OnDrop<F: FnMut()>(F);

impl<F: FnMut()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}
