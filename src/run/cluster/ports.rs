//! Chooses the ports of `cairn cluster up`, and keeps other programs from taking them while the cluster starts.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::ops::Range;

use anyhow::{Context, Result};
use cairn_runtime::Entropy;

use super::file::{ClusterFile, ProcessEntry};

/// The range of the random ports. They are below 32,768, because Linux uses higher ports for outgoing
/// connections. If a process listened on a higher port, a connection could take that port while the process is down.
const LISTENING_PORTS: Range<u16> = 15_000..32_000;

/// How many random ports to try before giving up. The range contains 17,000 ports.
const PORT_ATTEMPTS_MAX: usize = 1_000;

/// The ports of processes that have not started yet, by their address in `cluster.json`. Each port stays bound, and its
/// process inherits the socket.
#[derive(Default)]
pub(crate) struct HeldPorts(BTreeMap<String, TcpListener>);

impl HeldPorts {
    /// Binds all ports of an existing cluster. The ports never change, because clients and nodes remember them.
    pub(crate) fn of(file: &ClusterFile) -> Result<Self> {
        let mut held = BTreeMap::new();
        for entry in &file.processes {
            for address in [&entry.admin_address, &entry.address] {
                // A replicator has the same address twice.
                if !held.contains_key(address) {
                    held.insert(address.clone(), bind(entry, address)?);
                }
            }
        }
        Ok(Self(held))
    }

    /// Binds one more port, and returns its address. The ports count up from `first`, or are random without it.
    pub(crate) fn choose(&mut self, first: Option<u16>, entropy: &Entropy) -> Result<String> {
        let listener = match first {
            Some(first) => self.bind_next(first)?,
            None => bind_random(entropy)?,
        };
        let address = listener.local_addr().context("cannot read the address of a listener")?.to_string();
        self.0.insert(address.clone(), listener);
        Ok(address)
    }

    /// Gives the consoles the ports that follow the chosen ones. They are not held: a console takes any free port if its
    /// own is in use.
    pub(crate) fn propose_consoles(&self, first: Option<u16>, processes: &mut [ProcessEntry]) {
        let ports = first.into_iter().flat_map(|first| first..=u16::MAX).skip(self.0.len());
        for (gateway, port) in processes.iter_mut().filter(|entry| entry.role == "gateway").zip(ports) {
            gateway.console_address = Some(format!("127.0.0.1:{port}"));
        }
    }

    /// Returns the sockets of a process that is about to start.
    pub(crate) fn take(&mut self, entry: &ProcessEntry) -> Vec<TcpListener> {
        [&entry.admin_address, &entry.address].into_iter().filter_map(|address| self.0.remove(address)).collect()
    }

    fn bind_next(&self, first: u16) -> Result<TcpListener> {
        let port = u16::try_from(usize::from(first) + self.0.len())
            .context("the cluster would need ports above 65535: choose a lower --first-port")?;
        TcpListener::bind(("127.0.0.1", port))
            .with_context(|| format!("cannot listen on 127.0.0.1:{port}: choose another --first-port"))
    }
}

/// Binds one of the addresses of a process.
pub(super) fn bind(entry: &ProcessEntry, address: &str) -> Result<TcpListener> {
    TcpListener::bind(address)
        .with_context(|| format!("{} cannot listen on {address}: stop the program that uses this port", entry.name))
}

/// Binds the last port of a gateway's console, or else any free one, and notes the address in the entry.
pub(super) fn bind_console(entry: &mut ProcessEntry) -> Result<Option<TcpListener>> {
    let last = entry.console_address.take();
    if entry.role != "gateway" || sets_console_listen(entry) {
        return Ok(None);
    }
    let listener =
        last.as_deref().into_iter().chain(["127.0.0.1:0"]).find_map(|address| TcpListener::bind(address).ok());
    let listener = listener.context("no port is free on 127.0.0.1")?;
    entry.console_address = Some(listener.local_addr().context("cannot read the address of a listener")?.to_string());
    Ok(Some(listener))
}

fn sets_console_listen(entry: &ProcessEntry) -> bool {
    // Reading a named pipe would block the supervisor, and take the text away from the gateway.
    let text = entry.config.is_file().then(|| std::fs::read_to_string(&entry.config).unwrap_or_default());
    text.is_some_and(|text| text.lines().any(|line| line.trim_start().starts_with("console-listen")))
}

fn bind_random(entropy: &Entropy) -> Result<TcpListener> {
    let listener = (0..PORT_ATTEMPTS_MAX).find_map(|_| TcpListener::bind(("127.0.0.1", draw(entropy))).ok());
    listener.context("no port between 15000 and 32000 is free on 127.0.0.1")
}

fn draw(entropy: &Entropy) -> u16 {
    let offset = entropy.below(LISTENING_PORTS.len() as u64);
    LISTENING_PORTS.start + u16::try_from(offset).expect("the offset is below the number of ports")
}
