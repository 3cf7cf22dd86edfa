//! Decides who is at the other end of a connection, and which methods that process may call (docs/security.md).

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use cairn_runtime::net::{BoxStream, Net};
use cairn_runtime::{Clock, Instant};
use cairn_tls::{CertifiedPeer, Credentials, ExpectedName, Identity, Role, Untrusted};
use cairn_types::{Address, ErrorKind, NodeId};
use parking_lot::Mutex;

use crate::limits::{HANDSHAKE_WAIT_MAX, HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX, WARNING_INTERVAL, WARNINGS_MAX};
use crate::message::{Failure, Method};

/// A process to call: its address, and the name that its certificate must have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Peer {
    pub address: Address,
    pub name: ExpectedName,
}

impl Peer {
    pub fn named(address: Address, name: &str) -> Self {
        Self { address, name: ExpectedName::Exactly(name.into()) }
    }

    /// Describes a first contact, whose name is still unknown.
    pub fn contact(address: Address) -> Self {
        Self { address, name: ExpectedName::Any }
    }
}

impl From<SocketAddr> for Peer {
    fn from(address: SocketAddr) -> Self {
        Self::contact(address.into())
    }
}

impl Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

/// One row of the table of rights.
pub struct MethodRight {
    pub method: Method,
    /// The roles that may call the method.
    pub roles: &'static [Role],
    /// The roles that may still call the method after their node was removed.
    pub roles_after_removal: &'static [Role],
}

/// Protects the connections of a process. Cheap to clone.
#[derive(Clone)]
pub struct Security(Option<Arc<MutualTls>>);

struct MutualTls {
    clock: Clock,
    credentials: Credentials,
    rights: &'static [MethodRight],
    handshakes: Handshakes,
    warnings: Mutex<RecentWarnings>,
}

/// The client's address for each unfinished handshake.
#[derive(Default)]
struct Handshakes(Mutex<Vec<IpAddr>>);

impl Handshakes {
    /// Returns `None` if too many handshakes are unfinished, in total or from this address.
    fn begin(&self, from: IpAddr) -> Option<HandshakePermit<'_>> {
        let mut addresses = self.0.lock();
        let count = addresses.iter().filter(|address| **address == from).count();
        if addresses.len() >= HANDSHAKES_MAX || count >= HANDSHAKES_PER_ADDRESS_MAX {
            return None;
        }
        addresses.push(from);
        Some(HandshakePermit { handshakes: self, from })
    }
}

struct HandshakePermit<'a> {
    handshakes: &'a Handshakes,
    from: IpAddr,
}

impl Drop for HandshakePermit<'_> {
    fn drop(&mut self) {
        let mut addresses = self.handshakes.0.lock();
        if let Some(index) = addresses.iter().position(|address| *address == self.from) {
            addresses.swap_remove(index);
        }
    }
}

struct RecentWarnings {
    since: Instant,
    texts: BTreeSet<String>,
}

impl Security {
    /// Plain connections on which every call is allowed. For the simulator, and for measuring the cost of TLS.
    pub const NONE: Self = Self(None);

    /// Returns mutual TLS. A method without a row in `rights` is refused.
    pub fn tls(clock: Clock, credentials: Credentials, rights: &'static [MethodRight]) -> Self {
        let warnings = Mutex::new(RecentWarnings { since: clock.now(), texts: BTreeSet::new() });
        let handshakes = Handshakes::default();
        Self(Some(Arc::new(MutualTls { clock, credentials, rights, handshakes, warnings })))
    }

    /// Returns a number that changes when a peer may no longer be trusted, or this process has a new certificate.
    /// Connections that were opened under another number must get no new calls.
    pub(crate) fn version(&self) -> u64 {
        self.0.as_ref().map_or(0, |tls| tls.credentials.version())
    }

    /// Opens a connection to a peer, which must have this role.
    pub(crate) async fn connect(&self, net: &Net, peer: &Peer, role: Role) -> io::Result<BoxStream> {
        let socket = net.connect(&peer.address).await?;
        match &self.0 {
            Some(tls) => tls.credentials.connect(socket, role, &peer.name).await,
            None => Ok(socket),
        }
    }

    /// Makes the handshake on an accepted connection. Returns `None` if the handshake fails.
    pub(crate) async fn accept(&self, socket: BoxStream, from: SocketAddr) -> Option<(BoxStream, Caller)> {
        let Some(tls) = &self.0 else { return Some((socket, Caller(None))) };
        let Some(_permit) = tls.handshakes.begin(from.ip()) else {
            tls.warn(format!("connections from {} are refused: too many TLS handshakes are unfinished", from.ip()));
            return None;
        };
        match tls.clock.within(HANDSHAKE_WAIT_MAX, tls.credentials.accept(socket)).await.ok()? {
            Ok((stream, peer)) => {
                Some((stream, Caller(Some(Arc::new(CertifiedCaller { peer, tls: Arc::clone(tls) })))))
            }
            Err(error) => {
                if let Some(reason) = untrusted(&error) {
                    tls.refuse(format!("the TLS handshake with {} failed: {reason}", from.ip()));
                }
                None
            }
        }
    }

    /// Logs a call that failed because one side does not trust the other. Higher layers only see that the peer is
    /// unavailable.
    pub(crate) fn log_distrust(&self, peer: &Peer, failure: &Failure) {
        if let (Some(tls), ErrorKind::Denied, true) = (&self.0, failure.kind, failure.detail.is_empty()) {
            tls.warn(format!("cannot call {peer}: {failure}"));
        }
    }
}

impl MutualTls {
    fn refuse(&self, text: String) -> Failure {
        metrics::counter!("cairn_refused_peers_total").increment(1);
        self.warn(format!("a caller is refused: {text}"));
        Failure::plain(ErrorKind::Denied, text)
    }

    /// Logs a warning, unless it was logged recently. A refused process tries again many times a second.
    fn warn(&self, text: String) {
        let (now, mut recent) = (self.clock.now(), self.warnings.lock());
        if now >= recent.since + WARNING_INTERVAL {
            *recent = RecentWarnings { since: now, texts: BTreeSet::new() };
        }
        if recent.texts.len() < WARNINGS_MAX && !recent.texts.contains(&text) {
            tracing::warn!("{text}");
            recent.texts.insert(text);
        }
    }
}

fn untrusted(error: &io::Error) -> Option<&Untrusted> {
    error.get_ref()?.downcast_ref()
}

/// Returns the failure of a call whose connection failed because of the server's certificate.
pub(crate) fn refused_server(error: &io::Error) -> Option<Failure> {
    untrusted(error).map(|reason| Failure::plain(ErrorKind::Denied, format!("the server is refused: {reason}")))
}

/// The process that makes a call. Cheap to clone. Under [`Security::NONE`] it passes every check.
#[derive(Clone)]
pub struct Caller(Option<Arc<CertifiedCaller>>);

struct CertifiedCaller {
    peer: CertifiedPeer,
    tls: Arc<MutualTls>,
}

impl Caller {
    pub fn identity(&self) -> Option<&Identity> {
        self.0.as_ref().map(|caller| caller.peer.identity())
    }

    /// Returns whether the caller's node was removed. See [`MethodRight::roles_after_removal`].
    pub fn is_removed(&self) -> bool {
        self.0.as_ref().is_some_and(|caller| caller.tls.credentials.is_removed(caller.peer.identity()))
    }

    /// Refuses the call unless `is_allowed`. `action` completes the sentence "storage-1 has no right to …".
    pub fn require(&self, is_allowed: bool, action: impl Display) -> Result<(), Failure> {
        match &self.0 {
            Some(caller) if !is_allowed => {
                Err(caller.tls.refuse(format!("{} has no right to {action}", caller.peer.identity())))
            }
            _ => Ok(()),
        }
    }

    pub fn require_role(&self, roles: &[Role], action: impl Display) -> Result<(), Failure> {
        self.require(self.identity().is_some_and(|identity| roles.contains(&identity.role())), action)
    }

    /// Refuses the call if `node` is registered under a name other than the caller's.
    pub fn require_node(&self, node: NodeId) -> Result<(), Failure> {
        let Some(caller) = &self.0 else { return Ok(()) };
        let is_other = caller.tls.credentials.is_other_node(caller.peer.identity(), node);
        self.require(!is_other, format_args!("act as node {}", node.0))
    }

    /// Checks that the caller is still trusted, and may call the method.
    pub(crate) fn admit(&self, method: &str) -> Result<(), Failure> {
        let Some(caller) = &self.0 else { return Ok(()) };
        let Some(right) = caller.tls.rights.iter().find(|right| right.method == method) else {
            return self.require(false, "call an unknown method");
        };
        match caller.peer.check() {
            Ok(()) => self.require_role(right.roles, format_args!("call {method}")),
            Err(Untrusted::Removed(holder)) if right.roles_after_removal.contains(&holder.role()) => Ok(()),
            Err(reason) => Err(caller.tls.refuse(reason.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{HANDSHAKES_MAX, Handshakes, IpAddr};

    #[test]
    fn one_address_cannot_take_all_handshakes() {
        let handshakes = Handshakes::default();
        let stranger = IpAddr::from([10, 0, 0, 1]);
        let permits: Vec<_> = (0..HANDSHAKES_MAX).filter_map(|_| handshakes.begin(stranger)).collect();
        assert!(handshakes.begin(stranger).is_none());
        assert!(handshakes.begin(IpAddr::from([10, 0, 0, 2])).is_some());
        drop(permits);
        assert!(handshakes.begin(stranger).is_some());
    }
}
