//! Decides who is at the other end of a connection, and which methods that process may call
//! (docs/reference/security.md).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use cairn_runtime::net::BoxStream;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, Instant};
use cairn_tls::{CertificateFacts, CertifiedPeer, Credentials, ExpectedName, Identity, Untrusted};
use cairn_types::{Address, ErrorKind, NodeId, Role};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::handshakes::Handshakes;
use crate::limits::{HANDSHAKE_WAIT_MAX, REFUSED_CONNECTIONS_MAX, WARNING_INTERVAL, WARNINGS_MAX};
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

    /// Returns a peer whose certificate may have any name. Used for an address from the settings, where the name is not
    /// known yet.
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

/// States which roles may call one method.
pub struct MethodRight {
    pub method: Method,
    /// The roles that may call the method.
    pub roles: &'static [Role],
    /// The roles that may still call the method after the caller's node was removed from the cluster.
    pub roles_after_removal: &'static [Role],
}

/// Protects the connections of a process with mutual TLS, or leaves them plain (`Security::NONE`). Cheap to clone.
#[derive(Clone)]
pub struct Security(Option<Arc<MutualTls>>);

struct MutualTls {
    clock: Clock,
    credentials: Credentials,
    rights: &'static [MethodRight],
    handshakes: Handshakes,
    /// A peer whose certificate was revoked or whose node was removed may still open a few connections, to learn why it
    /// is refused. Each such connection holds one permit of the peer's semaphore.
    refused_connections: Mutex<BTreeMap<Identity, Arc<Semaphore>>>,
    warnings: Mutex<RecentWarnings>,
}

struct RecentWarnings {
    since: Instant,
    texts: BTreeSet<String>,
}

impl Security {
    /// Plain connections on which every call is allowed. For the simulator, and for measuring the cost of TLS.
    pub const NONE: Self = Self(None);

    /// Protects connections with mutual TLS. A method without an entry in `rights` is refused.
    pub fn tls(clock: Clock, credentials: Credentials, rights: &'static [MethodRight]) -> Self {
        let warnings = Mutex::new(RecentWarnings { since: clock.now(), texts: BTreeSet::new() });
        let (handshakes, refused_connections) = (Handshakes::default(), Mutex::default());
        Self(Some(Arc::new(MutualTls { clock, credentials, rights, handshakes, refused_connections, warnings })))
    }

    /// Returns a number that changes whenever a peer might no longer be trusted, or this process gets a new
    /// certificate. After such a change, older connections must not be used for new calls.
    pub(crate) fn version(&self) -> u64 {
        self.0.as_ref().map_or(0, |tls| tls.credentials.version())
    }

    /// Makes the handshake on a new connection to a peer, which must have this role. With TLS, also returns the peer's
    /// certificate. There is no timeout here; the caller must set one.
    pub(crate) async fn connect(
        &self,
        socket: BoxStream,
        peer: &Peer,
        role: Role,
    ) -> io::Result<(BoxStream, Option<CertificateFacts>)> {
        let Some(tls) = &self.0 else { return Ok((socket, None)) };
        let (stream, certificate) = tls.credentials.connect(socket, role, &peer.name).await?;
        Ok((stream, Some(certificate)))
    }

    /// Makes the handshake on an accepted connection. Returns `None` if the connection must be closed.
    pub(crate) async fn accept(&self, socket: BoxStream, from: SocketAddr) -> Option<(BoxStream, Caller)> {
        let Some(tls) = &self.0 else { return Some((socket, Caller(None))) };
        let mut permit = tls.handshakes.begin(from.ip());
        let handshake = tls.clock.within(HANDSHAKE_WAIT_MAX, tls.credentials.accept(socket));
        let Either::Left(ended) = select(handshake, permit.withdrawn()).await else {
            tls.warn(format!("connections from {} are closed: too many TLS handshakes are unfinished", from.ip()));
            return None;
        };
        match ended.ok()? {
            Ok((stream, peer)) => {
                let refused = if peer.check().is_ok() { None } else { Some(tls.count_refused(peer.identity())?) };
                Some((stream, Caller(Some(Arc::new(CertifiedCaller { peer, tls: Arc::clone(tls), refused })))))
            }
            Err(error) => {
                if let Some(reason) = untrusted(&error) {
                    tls.refuse(format!("the TLS handshake with {} failed: {reason}", from.ip()));
                }
                None
            }
        }
    }

    /// Logs `failure` if its cause is that one side does not trust the other. Higher layers cannot log this reason:
    /// they only see that the peer is unavailable.
    pub(crate) fn log_distrust(&self, peer: &Peer, failure: &Failure) {
        // This module's refusals have no `detail`. A failure with a `detail` comes from the service that was called.
        if let (Some(tls), ErrorKind::Denied, true) = (&self.0, failure.kind, failure.detail.is_empty()) {
            tls.warn(format!("cannot call {peer}: {failure}"));
        }
    }
}

impl MutualTls {
    /// Counts a connection of a peer whose certificate is refused. The connection counts until the returned permit is
    /// dropped. Returns `None` if the peer already has `REFUSED_CONNECTIONS_MAX` such connections.
    fn count_refused(&self, holder: &Identity) -> Option<OwnedSemaphorePermit> {
        let mut all = self.refused_connections.lock();
        let permits = all.entry(holder.clone()).or_insert_with(|| Arc::new(Semaphore::new(REFUSED_CONNECTIONS_MAX)));
        Arc::clone(permits).try_acquire_owned().ok()
    }

    fn refuse(&self, text: String) -> Failure {
        metrics::counter!("cairn_refused_peers_total").increment(1);
        self.warn(format!("a caller is refused: {text}"));
        Failure::plain(ErrorKind::Denied, text)
    }

    /// Logs a warning, unless it was logged recently. A refused process tries again many times a second, and would
    /// otherwise flood the log.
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

/// Converts a connection error into a `Failure`, if the error means that the server's certificate was refused. Returns
/// `None` for all other errors.
pub(crate) fn refused_server(error: &io::Error) -> Option<Failure> {
    untrusted(error).map(|reason| Failure::plain(ErrorKind::Denied, format!("the server is refused: {reason}")))
}

/// The process that makes a call. Cheap to clone. Under [`Security::NONE`] it passes every check.
#[derive(Clone)]
pub struct Caller(Option<Arc<CertifiedCaller>>);

struct CertifiedCaller {
    peer: CertifiedPeer,
    tls: Arc<MutualTls>,
    /// The permit from `count_refused`. Set only if the caller was already refused when it connected.
    refused: Option<OwnedSemaphorePermit>,
}

impl Caller {
    pub fn identity(&self) -> Option<&Identity> {
        self.0.as_ref().map(|caller| caller.peer.identity())
    }

    /// Returns whether the caller's node was removed. See [`MethodRight::roles_after_removal`].
    pub fn is_removed(&self) -> bool {
        self.0.as_ref().is_some_and(|caller| caller.tls.credentials.is_removed(caller.peer.identity()))
    }

    /// Returns whether the caller's certificate and name are accepted at this moment.
    pub(crate) fn is_trusted(&self) -> bool {
        self.0.as_ref().is_none_or(|caller| caller.peer.check().is_ok())
    }

    /// Returns whether the caller was refused when it connected, and still is.
    pub(crate) fn is_refused_since_connecting(&self) -> bool {
        self.0.as_ref().is_some_and(|caller| caller.refused.is_some()) && !self.is_trusted()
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
