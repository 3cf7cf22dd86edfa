//! Verifies certificates against the authorities of a cluster. Host names and addresses play no part.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::certificate::{CertificateFacts, DOMAIN, Identity, Role, Serial};
use crate::files::{PemFile, TlsError};

/// The reason why a certificate is refused.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Untrusted {
    #[error("no certificate was shown")]
    Missing,
    #[error("the certificate was not issued by an authority in ca.crt")]
    OtherAuthority,
    #[error("the certificate has expired: check the clock, or renew the certificate")]
    Expired,
    #[error("the certificate must have exactly one DNS name of the form NAME.ROLE.{DOMAIN}")]
    NoIdentity,
    #[error("the certificate belongs to {found}, but {expected} was expected")]
    OtherHolder { found: Identity, expected: String },
    #[error("certificate {serial} of {holder} is revoked")]
    Revoked { holder: Identity, serial: Serial },
    #[error("{0} was removed from the cluster")]
    Removed(Identity),
    #[error(transparent)]
    Invalid(rustls::Error),
}

impl From<rustls::Error> for Untrusted {
    fn from(error: rustls::Error) -> Self {
        use CertificateError::{BadSignature, Expired, ExpiredContext, UnknownIssuer};
        match error {
            rustls::Error::NoCertificatesPresented => Self::Missing,
            rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature) => Self::OtherAuthority,
            rustls::Error::InvalidCertificate(Expired | ExpiredContext { .. }) => Self::Expired,
            other => Self::Invalid(other),
        }
    }
}

/// Fails unless `found` has this role and, if a name is given, this name.
pub(crate) fn expect_holder(found: &Identity, role: Role, name: Option<&str>) -> Result<(), Untrusted> {
    let expected = match name {
        _ if found.role() != role => format!("the role {role}"),
        Some(name) if found.name() != name => name.to_owned(),
        _ => return Ok(()),
    };
    Err(Untrusted::OtherHolder { found: found.clone(), expected })
}

/// The authorities in the file `ca.crt`.
#[derive(Debug)]
pub(crate) struct TrustedAuthorities {
    pub(crate) roots: Arc<RootCertStore>,
    pub(crate) client_verifier: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl TrustedAuthorities {
    pub(crate) fn parse(file: &PemFile) -> Result<Self, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in file.certificates()? {
            roots.add(certificate).map_err(|error| file.invalid(error))?;
        }
        let (roots, provider) = (Arc::new(roots), crate::provider());
        let algorithms = provider.signature_verification_algorithms;
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider).build();
        Ok(Self { roots, client_verifier: verifier.map_err(|error| file.invalid(error))?, algorithms })
    }

    /// Checks that the certificates of a client lead to one of the authorities, and are valid now.
    pub(crate) fn verify_client(&self, chain: &[CertificateDer<'_>]) -> Result<CertificateFacts, Untrusted> {
        let (own, intermediates) = chain.split_first().ok_or(Untrusted::Missing)?;
        self.client_verifier.verify_client_cert(own, intermediates, UnixTime::now())?;
        CertificateFacts::parse(own)
    }
}

/// Accepts every node of the cluster as a server. `Credentials::connect` checks name and role after the handshake.
impl ServerCertVerifier for TrustedAuthorities {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let parsed = ParsedCertificate::try_from(own)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)?;
        match CertificateFacts::parse(own) {
            Ok(facts) if facts.identity.role() != Role::Operator => Ok(ServerCertVerified::assertion()),
            _ => Err(CertificateError::NotValidForName.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
