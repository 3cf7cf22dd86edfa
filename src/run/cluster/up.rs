//! `cairn cluster up` and `start`: run a cluster of many processes on this machine.
//!
//! `up` starts metadata nodes, storage nodes, gateways and replicators in this order, and stops them in reverse. It
//! never restarts a process, so that people can experiment with failures. A killed process stays down until someone
//! runs `cairn cluster start`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials::{self, RootPair};
use cairn_directories::shell_file::{ShellFile, quoted};

use super::file::{ClusterFile, ProcessEntry, ProcessId};
use super::init::{self, InitRequest, Initialised, initialise, root_pair_source};
use super::layout::{Shape, cluster_key_file, lay_out};
use super::old_layout;
use super::ports::{self, HeldPorts};
use super::process::{Lifetime, is_alive, kill, process_id, refuse_ended, spawn, terminate, wait_for};

/// How long to wait for processes to stop. After that they are killed.
const STOP_WAIT_MAX: Duration = Duration::from_secs(30);

/// Runs the cluster in `directory` until a signal stops it. Creates the cluster first if there is none.
pub(crate) fn up(directory: &Path, shape: &Shape) -> Result<()> {
    let signals = Signals::listen()?;
    let given = credentials::configured(&root_pair_source())?;
    let (file, ports) = match ClusterFile::read(directory)? {
        Some(mut file) => {
            warn_of_ignored(shape, given.as_ref(), &file, directory)?;
            if let Some(entry) = file.processes.iter().find(|entry| entry.process().is_some_and(is_alive)) {
                bail!("{} is already running, as process {}: stop it first", entry.name, entry.pid.unwrap_or_default());
            }
            let ports = HeldPorts::of(&file)?;
            if file.operator_certificates.as_os_str().is_empty() {
                old_layout::convert(directory, &mut file)?;
            }
            (file, ports)
        }
        None => lay_out(directory, shape, given, &cairn_runtime::production::system_entropy())?,
    };
    let mut supervisor = Supervisor { directory, file, ports, signals, children: Vec::new() };
    let run = supervisor.run();
    supervisor.stop();
    run.or_else(|error| if error.is::<StopRequested>() { Ok(()) } else { Err(error) })
}

/// Ends the start early. The command still succeeds, and the next `up` finishes an interrupted first start.
#[derive(Debug, thiserror::Error)]
#[error("a signal has stopped the start")]
struct StopRequested;

/// Prints a warning for each setting that has no effect, because the cluster was created with another value.
fn warn_of_ignored(shape: &Shape, given: Option<&RootPair>, file: &ClusterFile, directory: &Path) -> Result<()> {
    for (name, present) in shape.ignored_by(file) {
        eprintln!("--{name} is ignored: the cluster in {} was made with the value {present}", directory.display());
    }
    let known = credentials::read(directory)?;
    let is_same = |given: &RootPair, known: &RootPair| {
        (&given.access_key, &given.secret_key) == (&known.access_key, &known.secret_key)
    };
    if given.zip(known.as_ref()).is_some_and(|(given, known)| !is_same(given, known)) {
        let path = file.root_credentials_file.display();
        eprintln!(
            "CAIRN_ROOT_ACCESS_KEY and CAIRN_ROOT_SECRET_KEY are ignored: this cluster has another root key pair, in \
             {path}. `cairn admin root-key` makes a new pair"
        );
    }
    Ok(())
}

/// Restarts the named processes and waits until they answer. They outlive this command. When `up` shuts down, it finds
/// their process ids in `cluster.json` and stops them too.
pub(crate) fn start(directory: &Path, names: &[String]) -> Result<()> {
    let mut file = ClusterFile::read(directory)?
        .with_context(|| format!("there is no cluster in {}: make one with `cairn cluster up`", directory.display()))?;
    let mut chosen = BTreeSet::new();
    for name in names {
        let place = file.processes.iter().position(|entry| entry.name == *name);
        let place =
            place.with_context(|| format!("the cluster has no process {name}: cluster.json lists the names"))?;
        if file.processes[place].process().is_some_and(is_alive) {
            bail!("{name} is already running");
        }
        chosen.insert(place);
    }
    // Another program on an admin port could answer in place of the process.
    for entry in chosen.iter().map(|place| &file.processes[*place]) {
        drop(ports::bind(entry, &entry.admin_address)?);
    }
    for place in chosen {
        let entry = &mut file.processes[place];
        let child = spawn(entry, Lifetime::Independent, Vec::new())?;
        entry.set_process(process_id(child.id()));
        // Record each process at once, because the next one may fail to start.
        file.write(directory)?;
    }
    file.processes.retain(|entry| names.contains(&entry.name));
    wait_for(&file.processes, "/health/live")
}

struct Supervisor<'a> {
    directory: &'a Path,
    file: ClusterFile,
    ports: HeldPorts,
    signals: Signals,
    children: Vec<Child>,
}

impl Supervisor<'_> {
    fn run(&mut self) -> Result<()> {
        let shell_file = self.write_shell_file()?;
        self.start_role("metadata", "/health/live")?;
        if self.file.is_unfinished {
            self.make_cluster()?;
        }
        if self.file.has_empty_metadata_nodes {
            let contacts = self.file.contacts();
            self.run_step(move || old_layout::add_metadata_nodes(&contacts))?;
            self.file.has_empty_metadata_nodes = false;
            self.file.write(self.directory)?;
        }
        self.start_role("storage", "/health/serving")?;
        // Put the disks into service. Do so on every start, because the first start might have been interrupted before
        // this step. Repeating the step does no harm.
        let (contacts, disks) = (self.file.contacts(), self.file.addresses("storage").len());
        self.run_step(move || init::grow(&contacts, disks))?;
        self.start_role("gateway", "/health/ready")?;
        self.start_role("replicator", "/health/ready")?;
        self.check_start()?;
        self.announce(shell_file.as_deref());
        self.signals.wait_for_first();
        Ok(())
    }

    fn make_cluster(&mut self) -> Result<()> {
        let pair = credentials::read(self.directory)?
            .context("the file root-credentials is missing: empty the directory to make a new cluster")?;
        let (contacts, region) = (self.file.contacts(), self.file.region.clone());
        let cluster_key = ClusterKeySource::File(cluster_key_file(self.directory));
        self.run_step(move || {
            // Either result is fine: an earlier attempt may already have created the cluster.
            let _made: Initialised =
                initialise(&InitRequest { contacts, region, pair: &pair, cluster_key: &cluster_key })?;
            Ok(())
        })?;
        self.file.is_unfinished = false;
        self.file.write(self.directory)
    }

    /// Runs a step that waits for the started processes. The step may wait for minutes, so it gets its own thread, and
    /// is abandoned as soon as a signal arrives or a process ends.
    fn run_step(&self, step: impl FnOnce() -> Result<()> + Send + 'static) -> Result<()> {
        let thread = std::thread::Builder::new().name("start".into()).spawn(step).context("cannot start a thread")?;
        while !thread.is_finished() {
            self.check_start()?;
            std::thread::sleep(Duration::from_millis(20));
        }
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// Fails if a stop signal has arrived, or if a process has ended that this supervisor started.
    fn check_start(&self) -> Result<()> {
        if self.signals.count() > 0 {
            return Err(StopRequested.into());
        }
        // The other entries hold process ids of an earlier run.
        let is_child = |entry: &&ProcessEntry| self.children.iter().any(|child| entry.pid == Some(child.id()));
        self.file.processes.iter().filter(is_child).try_for_each(refuse_ended)
    }

    /// Starts all processes of a role, and waits until each answers `path` with 200.
    fn start_role(&mut self, role: &str, path: &'static str) -> Result<()> {
        self.check_start()?;
        for entry in self.file.processes.iter_mut().filter(|entry| entry.role == role) {
            let child = spawn(entry, Lifetime::Supervised, self.ports.take(entry))?;
            entry.set_process(process_id(child.id()));
            self.children.push(child);
        }
        // Write the process ids before waiting, so that the children can be found even if the supervisor is killed.
        self.file.write(self.directory)?;
        let started: Vec<_> = self.file.processes.iter().filter(|entry| entry.role == role).cloned().collect();
        self.run_step(move || wait_for(&started, path))
    }

    /// Writes `env.sh` for the first gateway. Returns `None` if the cluster has no gateway.
    fn write_shell_file(&self) -> Result<Option<PathBuf>> {
        let gateway = self.file.processes.iter().find(|entry| entry.role == "gateway");
        let file = gateway.map(|gateway| ShellFile {
            s3_url: format!("http://{}", gateway.address),
            admin_url: format!("https://{}", gateway.admin_address),
            region: self.file.region.clone(),
            certificates: Some(self.file.operator_certificates.clone()),
        });
        file.map(|file| file.write(self.directory)).transpose()
    }

    fn announce(&self, shell_file: Option<&Path>) {
        println!("S3 is served at {}", self.file.endpoints.join(" and "));
        if let Some(address) = self.file.processes.iter().find_map(|entry| entry.console_address.as_ref()) {
            println!("the console is at http://{address}");
        }
        if let Some(gateway) = self.file.processes.iter().find(|entry| entry.role == "gateway") {
            println!("the admin API is at https://{}", gateway.admin_address);
        }
        println!("the root key pair is in {}", self.file.root_credentials_file.display());
        println!("the operator's certificate is in {}", self.file.operator_certificates.display());
        println!("the processes are listed in {}", ClusterFile::path(self.directory).display());
        if let Some(path) = shell_file {
            println!("to use `aws` and `cairn admin`, run in another terminal:");
            println!("  . {}", quoted(&path.to_string_lossy()));
        }
        println!("press Ctrl-C to stop the cluster");
    }

    /// Stops all processes. The metadata nodes stop last. Reads `cluster.json` again, because `cairn cluster start` may
    /// have written new process ids.
    fn stop(&mut self) {
        if let Ok(Some(file)) = ClusterFile::read(self.directory) {
            self.file = file;
        }
        let until = Instant::now() + STOP_WAIT_MAX;
        for role in ["replicator", "gateway", "storage", "metadata"] {
            let entries = self.file.processes.iter().filter(|entry| entry.role == role);
            let processes: Vec<ProcessId> = entries.filter_map(ProcessEntry::process).collect();
            processes.iter().copied().for_each(terminate);
            while processes.iter().any(|process| is_alive(*process)) {
                // Kill the processes if the operator has sent a second signal, or if the time is up.
                if self.signals.count() > 1 || Instant::now() >= until {
                    processes.iter().copied().for_each(kill);
                }
                self.reap();
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        self.reap();
    }

    /// Collects the exit status of children that have ended. Until then the system would list them as zombies.
    fn reap(&mut self) {
        self.children.retain_mut(|child| !matches!(child.try_wait(), Ok(Some(_))));
    }
}

/// Counts the stop signals (such as Ctrl-C) that this process has received.
struct Signals(Arc<AtomicUsize>);

impl Signals {
    /// Starts counting. Only the calling thread may wait for a signal.
    fn listen() -> Result<Self> {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&count);
        let waiter = std::thread::current();
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot listen for signals")?;
        std::thread::Builder::new()
            .name("signals".into())
            .spawn(move || {
                runtime.block_on(async {
                    loop {
                        if cairn_runtime::production::stop_requested().await.is_err() {
                            return;
                        }
                        counted.fetch_add(1, Ordering::SeqCst);
                        waiter.unpark();
                    }
                });
            })
            .context("cannot listen for signals")?;
        Ok(Self(count))
    }

    fn count(&self) -> usize {
        self.0.load(Ordering::SeqCst)
    }

    fn wait_for_first(&self) {
        while self.count() == 0 {
            std::thread::park();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ClusterFile, ProcessEntry, process_id, start};

    #[test]
    fn nothing_is_started_if_a_later_name_is_unknown_or_running() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let entry = |name: &str| ProcessEntry {
            console_address: None,
            name: name.to_owned(),
            role: "storage".to_owned(),
            address: String::new(),
            admin_address: String::new(),
            pid: None,
            started: None,
            data: Vec::new(),
            config: path("config"),
            log: path("log"),
        };
        let mut running = entry("running");
        running.set_process(process_id(std::process::id()));
        let file = ClusterFile {
            region: String::new(),
            endpoints: Vec::new(),
            root_credentials_file: path("root-credentials"),
            operator_certificates: path("operator"),
            processes: vec![entry("stopped"), running],
            is_unfinished: false,
            has_empty_metadata_nodes: false,
        };
        file.write(directory.path()).unwrap();
        for (name, reason) in [("unknown", "has no process"), ("running", "already running")] {
            let error = start(directory.path(), &["stopped".to_owned(), name.to_owned()]).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
            assert!(!path("log").exists(), "a process was started");
        }
    }
}
