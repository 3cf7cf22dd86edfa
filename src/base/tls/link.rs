//! TLS for the link: the connection over which one region (cluster) calls a gateway of another.
//!
//! Each cluster has a *link CA*: a certificate authority (CA) that is used only for the link. A caller always asks for
//! the server name [`LINK_HOST_NAME`], regardless of the address that it connects to. The caller trusts only the link
//! CA of the region that it is calling. So the link needs no DNS names and no configured certificates.
//!
//! The exception is a region behind a load balancer that terminates TLS. The caller then trusts the balancer's CA, and
//! checks the host name as every HTTPS client does.

use std::io;
use std::sync::Arc;

use cairn_runtime::net::BoxStream;
use cairn_types::{ClusterId, Host};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::Acceptor;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme};
use tokio_rustls::{LazyConfigAcceptor, StartHandshake, TlsConnector};

use crate::certificate::hosts_of;
use crate::https::HttpsConnection;
use crate::{Authority, IssueError, provider};

/// If a client asks for this TLS server name (SNI), an S3 port presents a certificate issued by the link CA.
pub const LINK_HOST_NAME: &str = "link.cairn.internal";

/// The error by which [`RegionVerifier`] reports a certificate of another cluster.
const OTHER_CLUSTER: CertificateError = CertificateError::ApplicationVerificationFailure;

/// A connection whose client has sent the first message of a TLS handshake.
pub struct Greeted(StartHandshake<BoxStream>);

impl Greeted {
    /// Reads the client's first message. There is no timeout here; the caller must set one.
    pub async fn read(stream: BoxStream) -> io::Result<Self> {
        LazyConfigAcceptor::new(Acceptor::default(), stream).await.map(Self)
    }

    pub fn wants_link(&self) -> bool {
        self.0.client_hello().server_name() == Some(LINK_HOST_NAME)
    }

    /// Gives up the handshake, and returns the connection.
    pub fn into_stream(self) -> BoxStream {
        self.0.io
    }

    pub(crate) fn into_handshake(self) -> StartHandshake<BoxStream> {
        self.0
    }
}

/// Performs the server's side of TLS handshakes on the link between regions. Clones are cheap.
#[derive(Clone)]
pub struct LinkAcceptor(Arc<ServerConfig>);

impl LinkAcceptor {
    /// Issues a server certificate whose private key exists only in the memory of this process. The certificate also
    /// contains the cluster's id, so that a caller can report that it has reached the wrong cluster.
    pub fn new(link_ca: &Authority, cluster: ClusterId) -> Result<Self, IssueError> {
        let (certificate, key) =
            link_ca.issue_for_server(vec![LINK_HOST_NAME.to_owned(), format!("{cluster}.{LINK_HOST_NAME}")])?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports TLS 1.3")
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)
            .expect("the certificate was just issued for this key");
        Ok(Self(Arc::new(config)))
    }

    /// Finishes the handshake. There is no timeout here; the caller must set one.
    pub async fn accept(&self, greeted: Greeted) -> io::Result<HttpsConnection> {
        let stream = greeted.0.into_stream(Arc::clone(&self.0)).await?;
        let version = stream.get_ref().1.protocol_version().expect("a finished handshake has a version").into();
        Ok(HttpsConnection { stream: Box::new(stream), version, cipher_suite: None, client_certificate: None })
    }
}

/// The input was expected to contain CA certificates, but could not be read as such.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected the certificates of one or more CAs")]
pub struct NotAuthorities;

/// Converts the certificates in a PEM text to DER.
pub fn certificates_in_pem(pem: &str) -> Result<Vec<Vec<u8>>, NotAuthorities> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let all = all.ok().filter(|all| !all.is_empty()).ok_or(NotAuthorities)?;
    Ok(all.iter().map(|certificate| certificate.to_vec()).collect())
}

/// Why a caller's handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("the certificate belongs to another cluster")]
    OtherCluster,
    #[error(transparent)]
    Untrusted(rustls::Error),
    #[error("the TLS handshake failed: {0}")]
    Broken(io::Error),
}

/// Performs the caller's side of TLS handshakes with one region.
pub struct LinkConnector {
    connector: TlsConnector,
    checks_host_name: bool,
}

impl LinkConnector {
    /// Returns a connector that trusts only the link CA of `cluster`. `link_ca` is that CA's DER-encoded certificate.
    pub fn for_link_ca(link_ca: &[u8], cluster: ClusterId) -> Result<Self, NotAuthorities> {
        Ok(Self { connector: connector([link_ca], cluster)?, checks_host_name: false })
    }

    /// Returns a connector that trusts the CAs of the load balancer in front of `cluster`, given in DER.
    pub fn for_balancer(cas: &[impl AsRef<[u8]>], cluster: ClusterId) -> Result<Self, NotAuthorities> {
        Ok(Self { connector: connector(cas.iter().map(AsRef::as_ref), cluster)?, checks_host_name: true })
    }

    /// Performs the handshake on a connection to `host`. There is no timeout here; the caller must set one.
    pub async fn connect(&self, host: &Host, stream: BoxStream) -> Result<BoxStream, HandshakeError> {
        let name = match host {
            _ if !self.checks_host_name => ServerName::try_from(LINK_HOST_NAME),
            Host::Ip(ip) => Ok(ServerName::from(*ip)),
            Host::Name(name) => ServerName::try_from(name.to_string()),
        };
        let name = name.map_err(|error| HandshakeError::Broken(io::Error::other(error)))?;
        let error = match self.connector.connect(name, crate::buffered(stream)).await {
            Ok(stream) => return Ok(Box::new(stream)),
            Err(error) => error,
        };
        Err(match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(fault)) if *fault == OTHER_CLUSTER => HandshakeError::OtherCluster,
            Some(untrusted @ rustls::Error::InvalidCertificate(_)) => HandshakeError::Untrusted(untrusted.clone()),
            _ => HandshakeError::Broken(error),
        })
    }
}

fn connector<'a>(cas: impl IntoIterator<Item = &'a [u8]>, cluster: ClusterId) -> Result<TlsConnector, NotAuthorities> {
    let listed: Vec<_> = cas.into_iter().map(|ca| CertificateDer::from(ca.to_vec())).collect();
    let mut roots = RootCertStore::empty();
    for ca in &listed {
        roots.add(ca.clone()).map_err(|_| NotAuthorities)?;
    }
    let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build();
    let verifier = RegionVerifier { chains: chains.map_err(|_| NotAuthorities)?, listed, cluster };
    let config = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("the provider supports TLS 1.2 and 1.3")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Accepts the certificates that `chains` accepts, and a balancer's self-signed certificate in `listed`. If a refused
/// certificate contains the id of another cluster, the error says so.
#[derive(Debug)]
struct RegionVerifier {
    chains: Arc<WebPkiServerVerifier>,
    listed: Vec<CertificateDer<'static>>,
    cluster: ClusterId,
}

impl RegionVerifier {
    fn names_other_cluster(&self, certificate: &[u8]) -> bool {
        let cluster_in = |host: &String| ClusterId::parse(host.strip_suffix(LINK_HOST_NAME)?.strip_suffix('.')?);
        hosts_of(certificate).iter().filter_map(cluster_in).any(|named| named != self.cluster)
    }
}

impl ServerCertVerifier for RegionVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if self.listed.contains(certificate) {
            return crate::trust::check_listed(certificate, name, now).map(|()| ServerCertVerified::assertion());
        }
        let verified = self.chains.verify_server_cert(certificate, intermediates, name, ocsp_response, now);
        verified.map_err(|error| if self.names_other_cluster(certificate) { OTHER_CLUSTER.into() } else { error })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{ClusterId, Host};
    use futures::future::join;
    use tokio::io::duplex;

    use super::{Greeted, HandshakeError, LinkAcceptor, LinkConnector, NotAuthorities, certificates_in_pem};
    use crate::Authority;

    const WEST: ClusterId = ClusterId([1; 16]);
    const NORTH: ClusterId = ClusterId([2; 16]);

    fn der(authority: &Authority) -> Vec<u8> {
        certificates_in_pem(authority.certificate_pem()).unwrap().remove(0)
    }

    fn handshake(connector: &LinkConnector, acceptor: &LinkAcceptor) -> Result<(), HandshakeError> {
        let (client, server) = duplex(1 << 16);
        let accept = async { acceptor.accept(Greeted::read(Box::new(server)).await?).await };
        let host = Host::Ip([192, 0, 2, 1].into());
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(join(connector.connect(&host, Box::new(client)), accept)).0.map(drop)
    }

    #[test]
    fn a_caller_tells_its_region_from_an_impostor_and_from_another_cluster() {
        let (pinned, other) = (Authority::generate().unwrap(), Authority::generate().unwrap());
        let connector = LinkConnector::for_link_ca(&der(&pinned), WEST).unwrap();
        let against = |ca, cluster| handshake(&connector, &LinkAcceptor::new(ca, cluster).unwrap());
        assert!(against(&pinned, WEST).is_ok());
        assert!(matches!(against(&other, WEST), Err(HandshakeError::Untrusted(_))));
        assert!(matches!(against(&other, NORTH), Err(HandshakeError::OtherCluster)));
    }

    #[test]
    fn the_certificate_of_a_balancer_must_name_the_host() {
        let ca = Authority::generate().unwrap();
        let connector = LinkConnector::for_balancer(&[der(&ca)], WEST).unwrap();
        let refused = handshake(&connector, &LinkAcceptor::new(&ca, WEST).unwrap());
        assert!(matches!(refused, Err(HandshakeError::Untrusted(_))));
    }

    #[test]
    fn other_bytes_are_no_authorities() {
        assert_eq!(certificates_in_pem("hello").err(), Some(NotAuthorities));
        assert_eq!(LinkConnector::for_link_ca(b"hello", WEST).err(), Some(NotAuthorities));
    }
}
