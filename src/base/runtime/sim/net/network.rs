//! The simulated network as one node sees it.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use cairn_types::{Address, Host};
use tokio::sync::{Mutex, mpsc};

use super::fabric::{Connecting, Fabric, Incoming};
use crate::net::{BoxStream, Listener, Network};

pub(in crate::sim) struct NodeNetwork {
    fabric: Arc<Fabric>,
    host: IpAddr,
}

impl NodeNetwork {
    pub(in crate::sim) fn new(fabric: Arc<Fabric>, host: IpAddr) -> Self {
        Self { fabric, host }
    }

    async fn wait(&self, from: IpAddr, to: IpAddr) {
        tokio::time::sleep(self.fabric.draw_latency(from, to)).await;
    }
}

#[async_trait]
impl Network for NodeNetwork {
    async fn connect(&self, address: &Address) -> io::Result<BoxStream> {
        let to = match address.host() {
            Host::Ip(ip) if ip.is_loopback() => self.host,
            Host::Ip(ip) => *ip,
            Host::Name(name) => {
                return Err(io::Error::other(format!("cannot resolve {name}: the simulator has no DNS")));
            }
        };
        let address = SocketAddr::new(to, address.port());
        let mut changes = self.fabric.changes();
        loop {
            self.wait(self.host, to).await;
            changes.mark_unchanged();
            match self.fabric.connect(self.host, address)? {
                Connecting::Done(stream) => {
                    self.wait(to, self.host).await;
                    return Ok(Box::new(stream));
                }
                // The network exists as long as the world, so an error means that the run is over.
                Connecting::Lost => changes.changed().await.map_err(|_| io::ErrorKind::NetworkDown)?,
            }
        }
    }

    async fn listen(&self, address: SocketAddr) -> io::Result<Arc<dyn Listener>> {
        let asked = if address.ip().is_loopback() { SocketAddr::new(self.host, address.port()) } else { address };
        let (bound, incoming) = self.fabric.listen(self.host, asked)?;
        // The admin port serves plain HTTP only if its listener reports a loopback address.
        let address = if address.ip().is_loopback() { SocketAddr::new(address.ip(), bound.port()) } else { bound };
        Ok(Arc::new(SimListener { address, incoming: Mutex::new(incoming) }))
    }
}

/// A simulated listener. Dropping it closes the port.
struct SimListener {
    address: SocketAddr,
    incoming: Mutex<mpsc::Receiver<Incoming>>,
}

#[async_trait]
impl Listener for SimListener {
    async fn accept(&self) -> io::Result<(BoxStream, SocketAddr)> {
        let (stream, peer) = self.incoming.lock().await.recv().await.ok_or(io::ErrorKind::NotConnected)?;
        Ok((Box::new(stream), peer))
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}
