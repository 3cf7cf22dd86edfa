//! TLS 1.2 and 1.3 for the S3 port and the admin port, and for Cairn's own clients of these ports.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use cairn_runtime::net::BoxStream;
use cairn_runtime::{Context, gauges};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::client::verify_server_name;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme};

use crate::certificate::expiry_of;
use crate::{Credentials, Followed, Greeted, Identity, PemFile, ServerTrust, TlsError, Untrusted, provider};

/// A special TLS server name (SNI). A client with an operator's certificate sends this name to the admin port.
/// The port then presents the process's own certificate, issued by the cluster's certificate authority, instead of a
/// configured HTTPS certificate.
pub const ADMIN_HOST_NAME: &str = "admin.cairn.internal";

/// The PEM files of one certificate.
#[derive(Clone, Debug)]
pub struct CertificateFiles {
    /// The certificate, followed by any intermediate certificates.
    pub chain: PathBuf,
    pub key: PathBuf,
}

impl CertificateFiles {
    /// Fails unless both files can be read and belong together.
    pub fn check(&self) -> Result<(), TlsError> {
        PemFile::read(&self.chain)?.with_key(&PemFile::read(&self.key)?).map(drop)
    }
}

/// Performs the server's side of TLS handshakes. Clones are cheap.
#[derive(Clone, Debug)]
pub struct HttpsAcceptor {
    config: Arc<ServerConfig>,
    certificates: Arc<Certificates>,
}

/// A connection after its handshake.
pub struct HttpsConnection {
    pub stream: BoxStream,
    /// The number of the protocol version: 0x0304 is TLS 1.3.
    pub version: u16,
    /// The number that IANA gives the cipher suite. `None` for the link between regions.
    pub cipher_suite: Option<u16>,
    pub client_certificate: Option<ClientCertificate>,
}

/// A certificate that a client presented. The client has proved that it holds the private key, but the issuer has not
/// been checked yet.
pub struct ClientCertificate {
    chain: Vec<CertificateDer<'static>>,
    verifier: Credentials,
}

impl HttpsAcceptor {
    /// Reads the certificates, and starts tasks that read them again when their files change. Returns `None` if there
    /// is no certificate at all.
    ///
    /// For an admin port, pass the `credentials` of the process. The port then asks clients for an operator's
    /// certificate, and can also show the certificate of the process.
    pub fn start(
        context: &Context,
        files: &[CertificateFiles],
        credentials: Option<Credentials>,
    ) -> Result<Option<Self>, TlsError> {
        if files.is_empty() && credentials.is_none() {
            return Ok(None);
        }
        let mut configured = Vec::new();
        for CertificateFiles { chain, key } in files {
            let parse = |pair: &[PemFile]| pair[0].with_key(&pair[1]);
            let certificate = Followed::read(vec![chain.clone(), key.clone()], parse)?;
            certificate.follow(context);
            configured.push(certificate);
        }
        let builder = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider supports TLS 1.2 and 1.3");
        let builder = if credentials.is_some() {
            builder.with_client_cert_verifier(Arc::new(ProofOfKey(provider().signature_verification_algorithms)))
        } else {
            builder.with_no_client_auth()
        };
        let certificates = Arc::new(Certificates { configured, credentials });
        let mut config = builder.with_cert_resolver(Arc::clone(&certificates) as _);
        config.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        Ok(Some(Self { config: Arc::new(config), certificates }))
    }

    /// Registers a metric, labelled with `port`, for the earliest expiry time among the configured certificates.
    #[must_use]
    pub fn shown_as(self, port: &'static str) -> Self {
        gauges::register(&self.certificates, move |all, samples| {
            if let Some(first) = all.configured.iter().filter_map(|one| expiry_of(one.current().cert.first()?)).min() {
                samples.add("cairn_https_certificate_expiry_timestamp_seconds", &[("port", &port)], first.seconds());
            }
        });
        self
    }

    /// Performs the TLS handshake. There is no timeout here; the caller must set one.
    pub async fn accept(&self, stream: BoxStream) -> io::Result<HttpsConnection> {
        self.finish(Greeted::read(stream).await?).await
    }

    /// Like [`HttpsAcceptor::accept`], but for a connection from which the client's first message was already read.
    pub async fn finish(&self, greeted: Greeted) -> io::Result<HttpsConnection> {
        let stream = greeted.into_handshake().into_stream(Arc::clone(&self.config)).await?;
        let (_, session) = stream.get_ref();
        let version = session.protocol_version().expect("a finished handshake has a version").into();
        let cipher_suite = session.negotiated_cipher_suite().map(|suite| suite.suite().into());
        let shown = session.peer_certificates().zip(self.certificates.credentials.clone());
        let client_certificate = shown.map(|(chain, verifier)| ClientCertificate { chain: chain.to_vec(), verifier });
        Ok(HttpsConnection { stream: Box::new(stream), version, cipher_suite, client_certificate })
    }
}

impl ClientCertificate {
    /// Checks that this certificate belongs to an operator, and that the cluster still trusts it.
    pub fn verify_operator(&self) -> Result<Identity, Untrusted> {
        self.verifier.verify_operator(&self.chain)
    }
}

/// Returns the settings for a client. The client trusts the certificates in a PEM file and those that they have issued,
/// and checks host names.
pub fn https_client_config(authorities: &Path) -> Result<Arc<ClientConfig>, TlsError> {
    Ok(ServerTrust::Listed(PemFile::read(authorities)?.certificates()?).into_client_config())
}

/// The certificates that a port can show.
struct Certificates {
    configured: Vec<Followed<CertifiedKey>>,
    credentials: Option<Credentials>,
}

impl ResolvesServerCert for Certificates {
    /// Chooses the first certificate that is valid for the requested host name. If none is valid for that name, chooses
    /// the first certificate in the list. An admin port instead presents the process's own certificate if the list is
    /// empty, or if the client asks for `ADMIN_HOST_NAME`.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let Some(credentials) = &self.credentials
            && (self.configured.is_empty() || hello.server_name() == Some(ADMIN_HOST_NAME))
        {
            return Some(credentials.certified_key());
        }
        let all = || self.configured.iter().map(Followed::current);
        let host = hello.server_name().and_then(|name| ServerName::try_from(name).ok());
        host.and_then(|host| all().find(|certificate| is_valid_for(certificate, &host))).or_else(|| all().next())
    }
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificates").finish_non_exhaustive()
    }
}

fn is_valid_for(certificate: &CertifiedKey, host: &ServerName<'_>) -> bool {
    let parsed = certificate.end_entity_cert().and_then(ParsedCertificate::try_from);
    parsed.and_then(|parsed| verify_server_name(&parsed, host)).is_ok()
}

/// If a client presents a certificate, checks only that the client has the matching private key.
/// [`ClientCertificate::verify_operator`] checks issuer, role and revocation later, when a request arrives. So a
/// revocation also applies to open connections and to resumed TLS sessions.
#[derive(Debug)]
struct ProofOfKey(WebPkiSupportedAlgorithms);

impl ClientCertVerifier for ProofOfKey {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
