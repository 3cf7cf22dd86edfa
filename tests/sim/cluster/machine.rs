//! A machine: its drives, its mount points, and the setting `data` of its process.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Weak};

use cairn_config::Role;
use cairn_metadata::MetadataNode;
use cairn_node::OpenedDisk;
use cairn_runtime::kv::KvRead;
use cairn_runtime::sim::{SimNode, SimNodeState};
use cairn_storage::StorageNode;
use cairn_types::{DiskId, NodeId};
use parking_lot::Mutex;

use super::Drive;
use super::installation::Installation;
use super::process::ProcessState;
use crate::log_watch::expect_from;

/// A machine that runs one process. Clones refer to the same machine.
#[derive(Clone)]
pub(crate) struct Machine {
    pub(crate) host: SimNode,
    pub(super) role: Role,
    /// The name in the certificate.
    pub(super) name: String,
    pub(super) installation: Arc<Installation>,
    pub(super) process: Arc<ProcessState>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The drives by the directory on which they are mounted.
    drives: BTreeMap<String, Drive>,
    /// The setting `data`.
    configured: Vec<String>,
    /// All mount points, also those that are no longer in use.
    mount_points: Vec<String>,
    node: Option<NodeId>,
    /// Substrings of errors that a step has provoked, and that may also come after a restart.
    expected_errors: BTreeSet<&'static str>,
    /// The open disks of the present process.
    storage: Weak<StorageNode>,
}

/// A directory of a node, and the drive that is mounted there.
pub(crate) struct Bay {
    pub(crate) directory: String,
    pub(crate) drive: Drive,
    /// Whether a running process has the drive open.
    pub(crate) is_served: bool,
}

impl Machine {
    pub(super) fn new(installation: &Arc<Installation>, role: Role, host: SimNode) -> Self {
        let (name, installation) = (host.name().to_owned(), Arc::clone(installation));
        Self { host, role, name, installation, process: Arc::default(), state: Arc::default() }
    }

    /// Installs `count` empty drives.
    pub(super) fn with_drives(self, count: usize) -> Self {
        (0..count).for_each(|_| self.install(self.new_drive()));
        self
    }

    /// Returns a machine with the same certificate, and with a snapshot of each drive in the same directory.
    pub(super) fn copy_to(&self, installation: &Arc<Installation>, host: SimNode) -> Self {
        let copy = Self { name: self.name.clone(), ..Self::new(installation, self.role, host) };
        let state = self.state.lock();
        for (directory, drive) in &state.drives {
            let volume = drive.volume.fork();
            volume.lose_power();
            copy.mount(directory, Drive::new(volume));
        }
        copy.state.lock().configured.clone_from(&state.configured);
        copy
    }

    /// Returns the id that the node had when it was last seen.
    pub(crate) fn node(&self) -> NodeId {
        self.state.lock().node.expect("the node has joined the cluster")
    }

    pub(super) fn note_node(&self, node: NodeId) {
        self.state.lock().node = Some(node);
    }

    pub(crate) fn bays(&self) -> Vec<Bay> {
        let state = self.state.lock();
        let storage = state.storage.upgrade().filter(|_| self.is_running());
        let open: Vec<DiskId> = storage.iter().flat_map(|storage| storage.stores()).map(|(disk, _)| disk).collect();
        let bay = |(directory, drive): (&String, &Drive)| Bay {
            directory: directory.clone(),
            drive: drive.clone(),
            is_served: drive.index_at_stop.is_none() && drive.disk.is_some_and(|disk| open.contains(&disk)),
        };
        state.drives.iter().map(bay).collect()
    }

    /// Returns the running metadata members whose drives are still mounted, each with its rows.
    pub(super) fn mounted_members(&self) -> Vec<(MetadataNode, Arc<dyn KvRead>)> {
        let rows = |directory: &Path| self.state.lock().drives.get(directory.to_str()?)?.rows();
        self.members().into_iter().filter_map(|(directory, member)| Some((member, rows(&directory)?))).collect()
    }

    /// Returns a directory that the node has never used.
    pub(crate) fn new_directory(&self) -> String {
        let mut state = self.state.lock();
        let directory = format!("/mnt/{}", state.mount_points.len() + 1);
        state.mount_points.push(directory.clone());
        directory
    }

    /// Returns an empty drive.
    pub(crate) fn new_drive(&self) -> Drive {
        Drive::new(self.host.new_volume())
    }

    /// Mounts a drive on a new directory, and adds that directory to `data`.
    pub(crate) fn install(&self, drive: Drive) {
        let directory = self.new_directory();
        self.mount(&directory, drive);
        self.configure(&directory);
    }

    pub(crate) fn mount(&self, directory: &str, drive: Drive) {
        self.host.mount(directory, &drive.volume);
        self.state.lock().drives.insert(directory.to_owned(), drive);
    }

    /// Takes a drive out, and leaves an empty mount point. All calls of a running process to the drive fail.
    pub(crate) fn pull(&self, directory: &str) -> Drive {
        let mut drive = self.state.lock().drives.remove(directory).expect("the directory has a drive");
        if self.host.state() == SimNodeState::Running {
            self.expect_failures_of(&drive);
        }
        self.expect_errors(&["is missing: mount the disk"]);
        self.expect_a_member_to_stop();
        drive.lose_power();
        self.host.unmount(directory);
        drive
    }

    /// Lets the present process log that a pulled drive fails. The process needs some seconds to close the drive.
    fn expect_failures_of(&self, drive: &Drive) {
        let process = self.host.context();
        expect_from(&process, "the simulated disk lost power");
        expect_from(&process, "the simulated engine crashed");
        // These two lines leave the cause out.
        if drive.rows().is_some() {
            expect_from(&process, "IOFlushed error");
        }
        if let Some(disk) = drive.disk {
            expect_from(&process, &format!("reading its fragments one by one disk={disk} "));
        }
    }

    /// A server stops the member of a disk that leaves. openraft logs each call that still reaches that member.
    pub(crate) fn expect_a_member_to_stop(&self) {
        if self.role == Role::Server {
            self.expect_errors(&["openraft::raft::raft_inner", "failed to send HeartbeatProgress"]);
        }
    }

    /// Lets the present and all later processes log errors that contain one of `parts`.
    pub(crate) fn expect_errors(&self, parts: &[&'static str]) {
        self.state.lock().expected_errors.extend(parts);
        self.renew_expected_errors();
    }

    pub(super) fn renew_expected_errors(&self) {
        if self.host.state() == SimNodeState::Running {
            self.state.lock().expected_errors.iter().for_each(|part| expect_from(&self.host.context(), part));
        }
    }

    /// Adds a directory to `data`. The process reads that setting at its next start.
    pub(crate) fn configure(&self, directory: &str) {
        self.state.lock().configured.push(directory.to_owned());
    }

    /// Takes a directory out of `data`.
    pub(crate) fn unconfigure(&self, directory: &str) {
        self.state.lock().configured.retain(|other| other != directory);
    }

    pub(super) fn configured(&self) -> Vec<String> {
        self.state.lock().configured.clone()
    }

    /// Cuts the power of the machine. Its drives lose all data that was not synced.
    pub(crate) async fn crash(&self) {
        self.state.lock().drives.values_mut().for_each(Drive::lose_power);
        self.host.crash().await;
    }

    /// Ends the process at once. Unlike after a power cut, callers learn at once that the node is down.
    pub(crate) async fn kill(&self) {
        self.state.lock().drives.values_mut().for_each(Drive::keep_index);
        self.host.kill().await;
    }

    pub(super) fn note_opened(&self, opened: &OpenedDisk<'_>) {
        let mut state = self.state.lock();
        (state.node, state.storage) = (Some(opened.node), Arc::downgrade(opened.storage));
        // Without a drive, the process has made a disk in a bare mount point. The oracle finds the files there.
        if let Some(drive) = state.drives.get_mut(&*opened.directory.to_string_lossy()) {
            (drive.disk, drive.index_at_stop) = (Some(opened.disk), None);
        }
    }

    pub(super) fn note_all_closed(&self) {
        self.state.lock().storage = Weak::new();
    }

    /// Returns a file in a mount point on which no drive is mounted, if there is such a file.
    pub(crate) fn file_in_bare_mount_point(&self) -> Option<String> {
        let state = self.state.lock();
        let mut bare = state.mount_points.iter().filter(|directory| !state.drives.contains_key(*directory));
        bare.find_map(|directory| Some(format!("{directory}/{}", self.host.names_in(directory).first()?.display())))
    }
}
