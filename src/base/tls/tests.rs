//! Handshakes between two holders of certificates, over a pipe in memory.

use std::io;
use std::time::Duration;

use cairn_types::{Address, ClusterId, Role, UnixMillis};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384};
use tempfile::TempDir;

use crate::{
    AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateOrder, CertifiedPeer, Credentials, ExpectedName,
    Identity, IssueError, KEY_FILE, KnownPeers, Refusals, Serial, Untrusted,
};

/// Stands for one process: its certificate files, and the credentials that were read from them.
struct Holder {
    directory: TempDir,
    credentials: Credentials,
}

impl Holder {
    fn new(authority: &Authority, role: Role, name: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        write_files(&directory, authority, &order(role, name));
        Self { credentials: Credentials::read(directory.path(), role).unwrap(), directory }
    }

    /// Connects to `server`, which must be the metadata node `name`. Returns the client as the server sees it.
    async fn connect(&self, server: &Self, name: Option<&str>) -> Result<CertifiedPeer, Untrusted> {
        self.connect_expecting(server, name.map_or(ExpectedName::Any, |name| ExpectedName::Exactly(name.into()))).await
    }

    async fn connect_expecting(&self, server: &Self, name: ExpectedName) -> Result<CertifiedPeer, Untrusted> {
        let (near, far) = tokio::io::duplex(1 << 16);
        let connect = self.credentials.connect(Box::new(near), Role::Metadata, &name);
        let (connected, accepted) = futures::future::join(connect, server.credentials.accept(Box::new(far))).await;
        connected.and(accepted).map(|(_, peer)| peer).map_err(|error: io::Error| error.downcast().unwrap())
    }
}

fn order(role: Role, name: &str) -> CertificateOrder {
    let hosts = vec!["host.example.org".to_owned(), "10.0.0.1".to_owned()];
    CertificateOrder { identity: Identity::new(role, name).unwrap(), hosts, lifetime: Duration::from_secs(3_600) }
}

fn write_files(directory: &TempDir, authority: &Authority, order: &CertificateOrder) {
    let issued = authority.issue(order).unwrap();
    std::fs::write(directory.path().join(CERTIFICATE_FILE), issued.certificate_pem).unwrap();
    std::fs::write(directory.path().join(KEY_FILE), issued.key_pem).unwrap();
    std::fs::write(directory.path().join(AUTHORITIES_FILE), authority.certificate_pem()).unwrap();
}

fn authority() -> Authority {
    Authority::parse(&Authority::generate().unwrap().secret_pem()).unwrap()
}

#[tokio::test]
async fn a_client_refuses_a_server_with_another_name_role_or_authority() {
    let ours = authority();
    let client = Holder::new(&ours, Role::Gateway, "gate");
    let server = Holder::new(&ours, Role::Metadata, "one");
    assert_eq!(client.connect(&server, Some("one")).await.unwrap().identity().name(), "gate");
    assert!(matches!(client.connect(&server, Some("two")).await, Err(Untrusted::OtherHolder { .. })));
    let (storage, foreign) =
        (Holder::new(&ours, Role::Storage, "one"), Holder::new(&authority(), Role::Metadata, "one"));
    for name in [Some("one"), None] {
        assert!(matches!(client.connect(&storage, name).await, Err(Untrusted::OtherHolder { .. })));
        assert!(matches!(client.connect(&foreign, name).await, Err(Untrusted::OtherAuthority)));
    }
}

#[tokio::test]
async fn a_client_refuses_a_removed_or_revoked_server_and_a_revocation_is_final() {
    let ours = authority();
    let (client, server) = (Holder::new(&ours, Role::Gateway, "gate"), Holder::new(&ours, Role::Metadata, "one"));
    let facts = server.credentials.certificate();
    let learn = |refusals| client.credentials.learn(KnownPeers { refusals, ..KnownPeers::default() });
    learn(Refusals { removed: [facts.identity].into(), ..Refusals::default() });
    assert!(matches!(client.connect(&server, Some("one")).await, Err(Untrusted::Removed(_))));
    learn(Refusals { revoked: [facts.serial].into(), ..Refusals::default() });
    client.credentials.learn(KnownPeers::default());
    assert!(matches!(client.connect(&server, None).await, Err(Untrusted::Revoked { .. })));
    assert_eq!(client.credentials.version(), 2);
}

#[tokio::test]
async fn a_reported_revocation_applies_but_is_not_passed_on_and_can_end() {
    let ours = authority();
    let (client, server) = (Holder::new(&ours, Role::Gateway, "gate"), Holder::new(&ours, Role::Metadata, "one"));
    // A "reported" revocation is one that another node has told us about. Such a report might be false.
    client.credentials.set_reported_revocations([server.credentials.certificate().serial].into());
    assert!(matches!(client.connect(&server, None).await, Err(Untrusted::Revoked { .. })));
    assert_eq!(client.credentials.refusals(), Refusals::default());
    client.credentials.set_reported_revocations([].into());
    assert!(client.connect(&server, None).await.is_ok());
}

#[tokio::test]
async fn a_call_that_checks_reports_ignores_only_the_reported_revocations() {
    let ours = authority();
    let (client, server) = (Holder::new(&ours, Role::Gateway, "gate"), Holder::new(&ours, Role::Metadata, "one"));
    let serial = server.credentials.certificate().serial;
    client.credentials.set_reported_revocations([serial.clone()].into());
    assert!(client.connect_expecting(&server, ExpectedName::AnyEvenReported).await.is_ok());
    client.credentials.add_refusals(Refusals { revoked: [serial].into(), ..Refusals::default() });
    let refused = client.connect_expecting(&server, ExpectedName::AnyEvenReported).await;
    assert!(matches!(refused, Err(Untrusted::Revoked { .. })));
}

#[tokio::test]
async fn invalid_files_leave_the_earlier_certificate_in_use() {
    let ours = authority();
    let (client, server) = (Holder::new(&ours, Role::Gateway, "gate"), Holder::new(&ours, Role::Metadata, "one"));
    let error = || server.credentials.read_again().unwrap_err().to_string();
    let replace = |name: &str, text: &str| std::fs::write(server.directory.path().join(name), text).unwrap();
    replace(AUTHORITIES_FILE, authority().certificate_pem());
    assert!(error().contains("not issued by an authority in ca.crt"));
    replace(KEY_FILE, &ours.issue(&order(Role::Metadata, "one")).unwrap().key_pem);
    assert!(error().contains("does not belong to the certificate"));
    replace(CERTIFICATE_FILE, "");
    assert!(error().contains("expected certificates"));
    write_files(&server.directory, &ours, &order(Role::Metadata, "two"));
    assert!(error().contains("but one was expected"));
    assert_eq!(client.connect(&server, Some("one")).await.unwrap().check(), Ok(()));
    assert_eq!(server.credentials.version(), 0);
}

#[test]
fn a_certificate_states_exactly_one_identity() {
    let mut order = order(Role::Storage, "one");
    let facts = authority().issue(&order).unwrap().facts;
    assert_eq!((&facts.identity, &facts.hosts), (&order.identity, &order.hosts));
    order.hosts.push("one.operator.cairn.internal".to_owned());
    assert!(matches!(authority().issue(&order), Err(IssueError::Unusable(Untrusted::NoIdentity))));
    for name in ["*.storage.cairn.internal", "a.b.storage.cairn.internal", "a.storagecairn.internal"] {
        assert_eq!(Identity::from_dns_name(name), None);
    }
}

#[test]
fn a_serial_number_is_the_same_in_every_spelling() {
    assert_eq!("00:0A:FF".parse::<Serial>().unwrap().to_string(), "aff");
    assert!("storage-1".parse::<Serial>().is_err() && "".parse::<Serial>().is_err());
}

#[tokio::test]
async fn a_client_gives_its_connections_up_once_when_a_server_has_expired() {
    let ours = authority();
    let (client, server) = (Holder::new(&ours, Role::Gateway, "gate"), Holder::new(&ours, Role::Metadata, "one"));
    client.connect(&server, None).await.unwrap();
    // When `version` grows, clients open new connections. It must grow only once for one expired certificate.
    for (millis_after, version) in [(0, 0), (1_000, 1), (2_000, 1)] {
        client
            .credentials
            .notice_expired_servers(UnixMillis(server.credentials.certificate().expires.0 + millis_after));
        assert_eq!(client.credentials.version(), version);
    }
}

#[test]
fn only_a_newer_list_replaces_the_removed_names() {
    let removed = [Identity::new(Role::Metadata, "one").unwrap()].into();
    let mut known = Refusals { removed, node_changes: 5, ..Refusals::default() };
    known.merge(Refusals { revoked: ["a1".parse().unwrap()].into(), node_changes: 4, ..Refusals::default() });
    assert_eq!((known.revoked.len(), known.removed.len()), (1, 1));
    known.merge(Refusals { node_changes: 6, ..Refusals::default() });
    assert_eq!((known.revoked.len(), known.removed.len()), (1, 0));
}

#[test]
fn every_new_key_is_on_the_curve_p256() {
    let ours = authority();
    let of_process = ours.issue(&order(Role::Storage, "one")).unwrap().key_pem;
    let of_server = ours.issue_for_server(vec!["host.example.org".to_owned()]).unwrap().1.serialize_pem();
    for pem in [ours.secret_pem().as_str(), of_process.as_str(), of_server.as_str()] {
        assert_eq!(KeyPair::from_pem(pem).unwrap().algorithm(), &PKCS_ECDSA_P256_SHA256);
    }
}

/// The release with format 1 made all keys on the curve P-384.
#[tokio::test]
async fn an_authority_on_the_curve_p384_goes_on_issuing_certificates() {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).unwrap();
    let mut parameters = CertificateParams::default();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let old = Authority::parse(&(key.serialize_pem() + &parameters.self_signed(&key).unwrap().pem())).unwrap();
    let (client, server) = (Holder::new(&old, Role::Gateway, "gate"), Holder::new(&old, Role::Metadata, "one"));
    assert_eq!(client.connect(&server, Some("one")).await.unwrap().check(), Ok(()));
}

#[tokio::test]
async fn a_link_trusts_the_listed_self_signed_certificate_of_a_balancer_for_its_own_name_only() {
    let mut parameters = CertificateParams::new(["balancer.test".to_owned()]).unwrap();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let certificate = parameters.self_signed(&key).unwrap().der().clone();
    let server = rustls::ServerConfig::builder_with_provider(crate::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.clone()], key.serialize_der().try_into().unwrap())
        .unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(std::sync::Arc::new(server));
    let connector = crate::LinkConnector::for_balancer(&[certificate], ClusterId([1; 16])).unwrap();
    for (address, is_trusted) in [("balancer.test:443", true), ("other.test:443", false)] {
        let (address, (near, far)) = (address.parse::<Address>().unwrap(), tokio::io::duplex(1 << 16));
        let connect = connector.connect(address.host(), Box::new(near));
        let (connected, _) = futures::future::join(connect, acceptor.accept(far)).await;
        assert_eq!(connected.is_ok(), is_trusted, "{address}");
    }
}
