//! Mutual TLS 1.3 between the processes of a cluster.
//!
//! A certificate can be revoked while a connection is open. So a server checks the caller's certificate on every call,
//! and a client opens new connections whenever [`Credentials::version`] changes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use cairn_runtime::net::BoxStream;
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit, gauges};
use cairn_types::{NodeId, Role, UnixMillis};
use parking_lot::RwLock;
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::certificate::{CertificateFacts, DOMAIN, Identity, Serial, Untrusted, expiry_of};
use crate::files::{Followed, PemFile, TlsError};
use crate::limits::{EXPIRY_CHECK_INTERVAL, SEND_BUFFER_BYTES};
use crate::verify::{Refusals, TrustedAuthorities, expect_holder};
use crate::{buffered, provider};

// Kubernetes and cert-manager use these file names.
pub const CERTIFICATE_FILE: &str = "tls.crt";
pub const KEY_FILE: &str = "tls.key";
pub const AUTHORITIES_FILE: &str = "ca.crt";

/// The certificate and key of this process, and the data needed to verify peers. Cheap to clone.
#[derive(Clone)]
pub struct Credentials(Arc<Shared>);

struct Shared {
    files: Followed<Loaded>,
    peers: RwLock<KnownPeers>,
    /// Certificates that other nodes report as revoked. Such a report might be false.
    reported_revocations: RwLock<BTreeSet<Serial>>,
    has_fresh_roster: AtomicBool,
    /// Counts revocations, removals and expiries. After each of them, a connected server might no longer be trusted.
    refusal_changes: AtomicU64,
    /// The earliest expiry among the certificates of connected servers, in seconds since 1970.
    next_server_expiry: AtomicU64,
}

/// A copy of the *roster*: the root shard's list of registered nodes, revoked certificates and the names of removed
/// nodes.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct KnownPeers {
    pub nodes: BTreeMap<NodeId, Identity>,
    pub refusals: Refusals,
}

/// The name that a server's certificate must have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ExpectedName {
    Exactly(Arc<str>),
    /// Any name except that of a removed node. Used for the first contact with the addresses in the setting `metadata`,
    /// because the names of these nodes are not known yet.
    Any,
    /// Any name, even that of a removed node. Used for a node that an administrator is adding to the cluster.
    AnyEvenRemoved,
    /// Like `Any`, but also accepts a certificate that other nodes report as revoked. Such a report might be false. To
    /// check it, the process must be able to ask the certificate's holder for its status.
    AnyEvenReported,
}

impl Credentials {
    /// Reads the certificate, its private key and the trusted authorities from their files in `directory`. Fails unless
    /// the certificate is valid now and has this role.
    pub fn read(directory: &Path, role: Role) -> Result<Self, TlsError> {
        let paths = [CERTIFICATE_FILE, KEY_FILE, AUTHORITIES_FILE].map(|name| directory.join(name));
        // The closure runs again whenever the files change. Every later certificate must have the name of the first
        // one.
        let first_name = OnceLock::new();
        let files = Followed::read(paths.into(), move |files| {
            let loaded = Loaded::parse(files)?;
            let holder = &loaded.facts.identity;
            let name = first_name.get_or_init(|| holder.name().to_owned());
            expect_holder(holder, role, Some(name.as_str())).map_err(|error| files[0].invalid(error))?;
            Ok(loaded)
        })?;
        Ok(Self(Arc::new(Shared {
            files,
            peers: RwLock::default(),
            reported_revocations: RwLock::default(),
            has_fresh_roster: AtomicBool::new(false),
            refusal_changes: AtomicU64::new(0),
            next_server_expiry: AtomicU64::new(u64::MAX),
        })))
    }

    /// Starts two tasks. One reads the files again when they change; a new certificate must have the same name and
    /// role. The other notices when the certificate of a connected server expires.
    pub fn follow(&self, context: &Context) {
        self.0.files.follow(context);
        let (credentials, Context { clock, tasks, .. }) = (self.clone(), context.clone());
        context.tasks.spawn("watch the expiry of servers", OnExit::Report, async move {
            let watch = async {
                loop {
                    clock.sleep_about(EXPIRY_CHECK_INTERVAL).await;
                    credentials.notice_expired_servers(clock.wall());
                }
            };
            select(tasks.shutdown_requested(), watch).await;
        });
    }

    /// Raises `version` if the certificate of a connected server has expired, so that clients open new connections.
    /// Also resets `next_server_expiry`. Each new connection then sets it again.
    pub(crate) fn notice_expired_servers(&self, now: UnixMillis) {
        if now.seconds() > self.0.next_server_expiry.load(Ordering::Acquire) {
            self.0.next_server_expiry.store(u64::MAX, Ordering::Release);
            self.0.refusal_changes.fetch_add(1, Ordering::Release);
        }
    }

    /// Registers metrics for the expiry times of the certificates, the number of trusted authorities, and the number of
    /// revoked certificates. `revoked_max` is the largest allowed number of revoked certificates.
    pub fn register_gauges(&self, revoked_max: u64) {
        let revoked = |shared: &Shared| shared.peers.read().refusals.revoked.len() as u64;
        gauges::limit("revoked_certificates", revoked_max, &self.0, revoked);
        gauges::register(&self.0, |shared, samples| {
            let loaded = shared.files.current();
            samples.add("cairn_certificate_expiry_timestamp_seconds", &[], loaded.facts.expires.seconds());
            samples.add("cairn_authority_expiry_timestamp_seconds", &[], loaded.authority_expires.seconds());
            samples.add("cairn_trusted_authorities", &[], loaded.authorities.roots.len() as u64);
        });
    }

    #[cfg(test)]
    pub(crate) fn read_again(&self) -> Result<(), TlsError> {
        self.0.files.read_again()
    }

    pub fn certificate(&self) -> CertificateFacts {
        self.0.files.current().facts.clone()
    }

    pub fn certified_key(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.0.files.current().key)
    }

    /// Returns the TLS settings for a client that presents this process's certificate, and accepts any node of the
    /// cluster as the server.
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.0.files.current().client)
    }

    /// Returns a number that grows when a file changes, a certificate is revoked or expires, or a node is removed.
    pub fn version(&self) -> u64 {
        self.0.files.changes() + self.0.refusal_changes.load(Ordering::Acquire)
    }

    /// Replaces the known nodes and the names of removed nodes with those in `peers`. The lists of revoked certificates
    /// are merged, so a revoked certificate stays revoked.
    pub fn learn(&self, mut peers: KnownPeers) {
        self.change_peers(|known| {
            peers.refusals.revoked.append(&mut known.refusals.revoked);
            *known = peers;
        });
    }

    /// Notes whether the latest periodic read of the roster has succeeded. Call [`Self::learn`] first.
    pub fn set_has_fresh_roster(&self, is_fresh: bool) {
        self.0.has_fresh_roster.store(is_fresh, Ordering::Release);
    }

    /// Returns whether [`Self::refusals`] is up to date: the latest periodic read of the roster has succeeded.
    pub fn has_fresh_roster(&self) -> bool {
        self.0.has_fresh_roster.load(Ordering::Acquire)
    }

    /// Adds refusals from a source that might be out of date, such as a file or a single node. Revoked certificates are
    /// always added. The list of removed nodes is used only if it is newer than the known list.
    pub fn add_refusals(&self, refusals: Refusals) {
        self.change_peers(|known| known.refusals.merge(refusals));
    }

    /// Replaces the set of certificates that other nodes report as revoked. These certificates are refused like revoked
    /// ones, but [`Self::refusals`] leaves them out. So if an attacker with a stolen node key reports a false
    /// revocation, this process neither stores it nor passes it on.
    pub fn set_reported_revocations(&self, serials: BTreeSet<Serial>) {
        let mut reported = self.0.reported_revocations.write();
        if !serials.is_subset(&reported) {
            self.0.refusal_changes.fetch_add(1, Ordering::Release);
        }
        *reported = serials;
    }

    pub fn reported_revocations(&self) -> BTreeSet<Serial> {
        self.0.reported_revocations.read().clone()
    }

    fn change_peers(&self, change: impl FnOnce(&mut KnownPeers)) {
        let mut known = self.0.peers.write();
        let (revoked_count, removed) = (known.refusals.revoked.len(), known.refusals.removed.clone());
        change(&mut known);
        if known.refusals.revoked.len() != revoked_count || known.refusals.removed != removed {
            self.0.refusal_changes.fetch_add(1, Ordering::Release);
        }
    }

    pub fn refusals(&self) -> Refusals {
        self.0.peers.read().refusals.clone()
    }

    /// Returns whether the roster lists `node` with a name or role that differs from `identity`.
    pub fn is_other_node(&self, identity: &Identity, node: NodeId) -> bool {
        self.0.peers.read().nodes.get(&node).is_some_and(|registered| registered != identity)
    }

    pub fn is_removed(&self, identity: &Identity) -> bool {
        self.0.peers.read().refusals.removed.contains(identity)
    }

    /// Checks that a client's certificate chain is valid now, and that it belongs to an operator.
    pub fn verify_operator(&self, chain: &[CertificateDer<'_>]) -> Result<Identity, Untrusted> {
        let facts = self.0.files.current().authorities.verify_client(chain)?;
        expect_holder(&facts.identity, Role::Operator, None)?;
        self.check_refusals(&facts)?;
        Ok(facts.identity)
    }

    /// Performs the TLS handshake as a client. The server must have the given role and name. Returns the connection and
    /// the server's certificate.
    ///
    /// # Errors
    /// A refused certificate gives an error of the kind `PermissionDenied`.
    pub async fn connect(
        &self,
        socket: BoxStream,
        role: Role,
        name: &ExpectedName,
    ) -> io::Result<(BoxStream, CertificateFacts)> {
        // The TLS library needs a server name, so pass a fixed one. The server's real name and role are checked below.
        let domain = ServerName::try_from(DOMAIN).expect("the domain is a valid DNS name");
        let handshake = TlsConnector::from(self.client_config()).connect(domain, buffered(socket));
        let mut stream = Box::pin(handshake).await.map_err(explain)?;
        let (_, session) = stream.get_mut();
        session.set_buffer_limit(Some(SEND_BUFFER_BYTES));
        let facts = facts_of(session.peer_certificates().unwrap_or_default())?;
        let exact = if let ExpectedName::Exactly(name) = name { Some(&**name) } else { None };
        let refusal = match name {
            ExpectedName::AnyEvenReported => self.0.peers.read().refusals.check(&facts),
            _ => self.check_refusals(&facts),
        };
        match expect_holder(&facts.identity, role, exact).and(refusal) {
            Err(Untrusted::Removed(_)) if *name == ExpectedName::AnyEvenRemoved => {}
            checked => checked.map_err(denied)?,
        }
        self.0.next_server_expiry.fetch_min(facts.expires.seconds(), Ordering::AcqRel);
        Ok((Box::new(stream), facts))
    }

    /// Performs the TLS handshake as a server. A revoked certificate passes the handshake, so that its holder can be
    /// told the reason for the refusal. Use [`CertifiedPeer::check`] before every call.
    pub async fn accept(&self, socket: BoxStream) -> io::Result<(BoxStream, CertifiedPeer)> {
        let verified_at = AtomicU64::new(self.0.files.changes());
        let handshake = TlsAcceptor::from(Arc::clone(&self.0.files.current().server)).accept(buffered(socket));
        let mut stream = Box::pin(handshake).await.map_err(explain)?;
        let (_, session) = stream.get_mut();
        session.set_buffer_limit(Some(SEND_BUFFER_BYTES));
        let chain = session.peer_certificates().unwrap_or_default().to_vec();
        let peer = CertifiedPeer { credentials: self.clone(), facts: facts_of(&chain)?, chain, verified_at };
        Ok((Box::new(stream), peer))
    }

    fn check_refusals(&self, facts: &CertificateFacts) -> Result<(), Untrusted> {
        if self.0.reported_revocations.read().contains(&facts.serial) {
            return Err(Untrusted::Revoked { holder: facts.identity.clone(), serial: facts.serial.clone() });
        }
        self.0.peers.read().refusals.check(facts)
    }
}

/// The client of an accepted connection.
pub struct CertifiedPeer {
    credentials: Credentials,
    facts: CertificateFacts,
    chain: Vec<CertificateDer<'static>>,
    /// The value of `Followed::changes` when `chain` was last verified. It counts the reloads of the certificate files.
    verified_at: AtomicU64,
}

impl CertifiedPeer {
    pub fn identity(&self) -> &Identity {
        &self.facts.identity
    }

    /// Checks that the client is still trusted. The client's certificate chain is verified again only if this process
    /// has reloaded its certificate files since the last verification. Removal is checked last, so the error
    /// [`Untrusted::Removed`] means that all other checks have passed.
    pub fn check(&self) -> Result<(), Untrusted> {
        let files = &self.credentials.0.files;
        let changes = files.changes();
        if self.verified_at.load(Ordering::Relaxed) != changes {
            files.current().authorities.verify_client(&self.chain)?;
            self.verified_at.store(changes, Ordering::Relaxed);
        }
        if UnixTime::now().as_secs() > self.facts.expires.seconds() {
            return Err(Untrusted::Expired);
        }
        self.credentials.check_refusals(&self.facts)
    }
}

/// The parsed content of the three files: the certificate, its private key and the trusted authorities.
struct Loaded {
    /// The earliest expiry time among the trusted authorities.
    authority_expires: UnixMillis,
    facts: CertificateFacts,
    key: Arc<CertifiedKey>,
    authorities: Arc<TrustedAuthorities>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Loaded {
    fn parse(files: &[PemFile]) -> Result<Self, TlsError> {
        let [certificate, key, authorities] = files else { unreachable!("three files are read") };
        let key = Arc::new(certificate.with_key(key)?);
        let authorities = Arc::new(TrustedAuthorities::parse(authorities)?);
        let facts = authorities.verify_client(&key.cert).map_err(|error| certificate.invalid(error))?;
        let own = Arc::new(SingleCertAndKey::from(Arc::clone(&key)));
        let mut client = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider supports TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::<TrustedAuthorities>::clone(&authorities))
            .with_client_cert_resolver(Arc::<SingleCertAndKey>::clone(&own));
        let mut server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider supports TLS 1.3")
            .with_client_cert_verifier(Arc::clone(&authorities.client_verifier))
            .with_cert_resolver(own);
        // Turn off session resumption, because a resumed TLS session would skip the verification of certificates.
        client.resumption = Resumption::disabled();
        server.send_tls13_tickets = 0;
        let first_expiry = files[2].certificates()?.iter().filter_map(|der| expiry_of(der)).min();
        Ok(Self {
            authority_expires: first_expiry.unwrap_or_default(),
            facts,
            key,
            authorities,
            client: Arc::new(client),
            server: Arc::new(server),
        })
    }
}

fn facts_of(chain: &[CertificateDer<'_>]) -> io::Result<CertificateFacts> {
    chain.first().ok_or(Untrusted::Missing).and_then(|own| CertificateFacts::parse(own)).map_err(denied)
}

fn denied(reason: Untrusted) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

/// Turns a TLS failure into a `PermissionDenied` error that contains an `Untrusted`. Network errors stay unchanged.
fn explain(error: io::Error) -> io::Error {
    error.downcast::<rustls::Error>().map_or_else(|other| other, |error| denied(error.into()))
}
