//! A simulated node. Its process can be killed, lose power and restart. Its disks outlive the process.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::future::Future;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use cairn_types::UnixMillis;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::event_log::on_node;
use super::{EventLog, World};
use crate::clock::WallClock;
use crate::files::FileSystem as _;
use crate::sim::files::SimFiles;
use crate::sim::net::NodeNetwork;
use crate::sim::{CrashPolicy, KvCrash, SeededEntropy, SimDisk, SimKv, SimVolume};
use crate::tasks::{BoxFuture, ExitHook, NodeParts, OnExit, Owner, TaskHandle};
use crate::{Clock, Context, Entropy};

/// Wall-clock time at the start of every run: 2026-01-01T00:00:00Z.
const EPOCH_MS: u64 = 1_767_225_600_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SimNodeState {
    /// The process runs.
    Running,
    /// The process is dead. The kernel still runs and refuses connections.
    Dead,
    /// The node has no power and does not answer at all.
    PoweredOff,
}

/// A node of a world. Cheap to clone.
#[derive(Clone)]
pub struct SimNode(Arc<Node>);

struct Node {
    world: Weak<World>,
    name: Arc<str>,
    address: IpAddr,
    clock: Arc<Mutex<MachineClock>>,
    state: Mutex<Process>,
    disks: Mutex<BTreeMap<String, SimDisk>>,
    engines: Mutex<BTreeMap<String, SimKv>>,
    files: Arc<SimFiles>,
}

struct Process {
    state: SimNodeState,
    /// Grows with every start, so each process of this node has its own number.
    incarnation: u64,
    /// The owner of the process's tasks. `None` while no process runs.
    owner: Option<Arc<Owner>>,
}

impl SimNode {
    pub(super) fn start(world: &Arc<World>, name: &str, address: IpAddr) -> Self {
        let process = Process { state: SimNodeState::Dead, incarnation: 0, owner: None };
        let node = Self(Arc::new(Node {
            world: Arc::downgrade(world),
            name: name.into(),
            address,
            clock: Arc::default(),
            state: Mutex::new(process),
            disks: Mutex::default(),
            engines: Mutex::default(),
            files: Arc::new(SimFiles::new(SimVolume::new(SimDisk::new(name, 0), 0))),
        }));
        node.restart();
        node
    }

    pub fn name(&self) -> &str {
        &self.0.name
    }

    pub fn address(&self) -> IpAddr {
        self.0.address
    }

    pub fn state(&self) -> SimNodeState {
        self.0.state.lock().state
    }

    /// Returns the context of the node's present process.
    ///
    /// # Panics
    /// Panics if the node is not running.
    pub fn context(&self) -> Context {
        self.owner().context()
    }

    /// Runs `future` as a task of the node's present process.
    ///
    /// # Panics
    /// Panics if the node is not running.
    pub fn spawn<T: Send + 'static>(
        &self,
        name: &'static str,
        future: impl Future<Output = T> + Send + 'static,
    ) -> TaskHandle<T> {
        self.context().tasks.spawn(name, OnExit::Ignore, future)
    }

    /// Returns the disk with this name, creating it on first use. Disks survive the process.
    pub fn disk(&self, name: &str) -> SimDisk {
        let mut disks = self.0.disks.lock();
        let label = format!("{}/{name}", self.0.name);
        disks.entry(name.to_owned()).or_insert_with(|| self.world().new_disk(label)).clone()
    }

    /// Returns the key-value engine with this name, creating it on first use. Engines survive the process.
    pub fn kv(&self, name: &str) -> SimKv {
        self.0.engines.lock().entry(name.to_owned()).or_default().clone()
    }

    /// Returns an empty volume that is not mounted yet.
    pub fn new_volume(&self) -> SimVolume {
        let world = self.world();
        let seed = world.random.lock().u64();
        SimVolume::new(world.new_disk(format!("volume {seed:x}")), seed)
    }

    /// Mounts a volume, and makes the mount point if it is missing.
    pub fn mount(&self, path: impl AsRef<Path>, volume: &SimVolume) {
        self.0.files.mount(path.as_ref(), volume);
    }

    /// Unplugs the volume at `path`, which [loses its power](SimVolume::lose_power). The mount point stays.
    pub fn unmount(&self, path: impl AsRef<Path>) -> Option<SimVolume> {
        self.0.files.unmount(path.as_ref())
    }

    /// Returns the names in a folder, also while the node is down. A missing folder has none.
    pub fn names_in(&self, folder: impl AsRef<Path>) -> Vec<OsString> {
        self.0.files.names(folder.as_ref()).into_iter().flatten().flatten().collect()
    }

    /// Sets how far the node's wall clock is ahead. Negative values mean that it is behind. The boot clock does not
    /// follow, so the node sees a jump.
    pub fn set_clock_skew_ms(&self, skew_ms: i64) {
        self.0.clock.lock().skew_ms = skew_ms;
    }

    /// Lets time pass at once, as in a laptop's sleep: the wall clock and the boot clock advance, and timers do not.
    /// This is no jump. Call it for all nodes, to let days pass in a short run.
    pub fn skip_time(&self, time: Duration) {
        self.0.clock.lock().slept += time;
    }

    /// Sets whether the kernel calls the wall clock synchronised. At first it does not.
    pub fn set_clock_synchronised(&self, is_synchronised: bool) {
        self.0.clock.lock().is_synchronised = is_synchronised;
    }

    /// Cuts the power of the node, if it is running. All tasks vanish, peers get no more answers, and disks and
    /// key-value engines keep a random part of their unsynced data. Must not be called by a task of this node, because
    /// the task would vanish during the call.
    pub async fn crash(&self) {
        let world = self.world();
        if self.stop(SimNodeState::PoweredOff, "loses power").await {
            world.spawn("keepalive", Arc::clone(&world.fabric).reset_after_keepalive(self.0.address));
        }
    }

    /// Kills the process of the node, if it is running. All tasks vanish and streams are reset. Disks lose nothing, but
    /// key-value engines lose a random part of their unflushed data. Must not be called by a task of this node.
    pub async fn kill(&self) {
        self.stop(SimNodeState::Dead, "is killed").await;
    }

    /// Starts a new process without any tasks; the caller must start them. Does nothing if the node is running.
    pub fn restart(&self) -> Context {
        let world = self.world();
        let mut process = self.0.state.lock();
        if let Some(owner) = &process.owner {
            return owner.context();
        }
        process.incarnation += 1;
        process.state = SimNodeState::Running;
        let hook = WorldHook {
            world: Weak::clone(&self.0.world),
            node: Arc::clone(&self.0.name),
            incarnation: process.incarnation,
        };
        let owner = Owner::root(self.parts(&world), Handle::current(), Arc::new(hook));
        process.owner = Some(Arc::clone(&owner));
        drop(process);
        world.fabric.revive(self.0.address);
        world.log.note(&self.0.name, "starts".to_owned());
        owner.context()
    }

    /// Aborts the node's tasks at the end of a run.
    pub(super) async fn end(&self) {
        let owner = {
            let mut process = self.0.state.lock();
            process.state = SimNodeState::Dead;
            process.owner.take()
        };
        if let Some(owner) = owner {
            owner.abort().await;
        }
    }

    /// Stops the process because a task with [`OnExit::Abort`] ended. Does nothing if that process is gone already.
    pub(super) fn die_of(&self, task: &'static str, incarnation: u64) {
        let world = self.world();
        if self.0.state.lock().incarnation != incarnation {
            return;
        }
        let node = self.clone();
        world.spawn("process end", async move {
            if node.0.state.lock().incarnation == incarnation {
                node.stop(SimNodeState::Dead, &format!("stops because task {task} ended")).await;
            }
        });
    }

    /// Stops the process. Returns `false` if none is running.
    async fn stop(&self, state: SimNodeState, what: &str) -> bool {
        let world = self.world();
        let owner = {
            let mut process = self.0.state.lock();
            let Some(owner) = process.owner.take() else { return false };
            process.state = state;
            owner
        };
        world.log.note(&self.0.name, what.to_owned());
        // Stop disks and network first, so that the dropped tasks cannot change anything any more.
        self.stop_disks(&world, state);
        match state {
            SimNodeState::PoweredOff => world.fabric.silence(self.0.address),
            SimNodeState::Dead | SimNodeState::Running => world.fabric.kill(self.0.address),
        }
        owner.abort().await;
        true
    }

    fn stop_disks(&self, world: &World, state: SimNodeState) {
        let mut random = world.random.lock().fork();
        let (disks, engines): (Vec<_>, Vec<_>) = self.0.files.volumes().iter().map(SimVolume::release).unzip();
        for disk in self.0.disks.lock().values().chain(disks.iter().flatten()) {
            match state {
                SimNodeState::PoweredOff => disk.crash(CrashPolicy::Random(random.u64())),
                SimNodeState::Dead | SimNodeState::Running => disk.unmount(),
            }
        }
        for engine in self.0.engines.lock().values().chain(engines.iter().flatten()) {
            engine.crash(KvCrash::Random(random.u64()));
        }
    }

    fn parts(&self, world: &World) -> NodeParts {
        let wall = SimWall { log: Arc::clone(&world.log), machine: Arc::clone(&self.0.clock) };
        NodeParts {
            clock: Clock::new(Arc::new(wall)),
            entropy: Entropy::new(Arc::new(SeededEntropy::new(world.random.lock().u64()))),
            net: Arc::new(NodeNetwork::new(Arc::clone(&world.fabric), self.0.address)),
            files: Arc::clone(&self.0.files) as _,
        }
    }

    fn owner(&self) -> Arc<Owner> {
        let process = self.0.state.lock();
        Arc::clone(process.owner.as_ref().expect("the node runs"))
    }

    fn world(&self) -> Arc<World> {
        self.0.world.upgrade().expect("a node is used within its world's run")
    }
}

/// The state of a node's clock, which outlives its processes.
#[derive(Default)]
struct MachineClock {
    skew_ms: i64,
    slept: Duration,
    is_synchronised: bool,
}

/// The simulated wall clock: a fixed start time, plus the time since then, plus the skew of the node.
struct SimWall {
    log: Arc<EventLog>,
    machine: Arc<Mutex<MachineClock>>,
}

impl WallClock for SimWall {
    fn wall(&self) -> UnixMillis {
        let elapsed = u64::try_from(self.since_boot().as_millis()).unwrap_or(u64::MAX);
        UnixMillis((EPOCH_MS + elapsed).saturating_add_signed(self.machine.lock().skew_ms))
    }

    fn since_boot(&self) -> Duration {
        self.log.elapsed() + self.machine.lock().slept
    }

    fn is_synchronised(&self) -> bool {
        self.machine.lock().is_synchronised
    }
}

/// Tells the simulated world when a task of one process starts, panics or ends early.
struct WorldHook {
    world: Weak<World>,
    node: Arc<str>,
    incarnation: u64,
}

impl ExitHook for WorldHook {
    fn begins(&self, name: &'static str, future: BoxFuture) -> BoxFuture {
        if let Some(world) = self.world.upgrade() {
            world.log.fold(format_args!("{} spawns {name}", self.node));
        }
        Box::pin(on_node(&self.node, future))
    }

    fn panicked(&self, name: &'static str, _on_exit: OnExit, message: &str) {
        if let Some(world) = self.world.upgrade() {
            world.fail(format!("task {name} of {} panicked: {message}", self.node));
        }
    }

    fn ended_early(&self, name: &'static str, on_exit: OnExit) {
        let Some(world) = self.world.upgrade() else { return };
        world.log.note(&self.node, format!("task {name} ended early"));
        if on_exit == OnExit::Abort {
            let node: Option<SimNode> = world.nodes.lock().get(&*self.node).cloned();
            if let Some(node) = node {
                node.die_of(name, self.incarnation);
            }
        }
    }
}
