//! Verifies certificates against the authorities of a cluster. Host names and addresses are not checked.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_types::Role;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::certificate::{CertificateFacts, Identity, Serial, Untrusted};
use crate::files::{PemFile, TlsError};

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

    /// Checks that a client's certificate chain is valid now, and was signed by one of the trusted authorities.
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

/// The certificates and names that a cluster refuses.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Refusals {
    pub revoked: BTreeSet<Serial>,
    /// The names and roles of nodes that were removed from the cluster.
    pub removed: BTreeSet<Identity>,
    /// The version number of the list `removed`. It rises with each registration and removal of a node. `merge` uses it
    /// to pick the newer of two lists. Joining both lists would be wrong, because a removed node's name can be used
    /// again.
    pub node_changes: u64,
}

impl Refusals {
    /// Fails if the certificate is revoked or its holder was removed. If both are true, the error reports the
    /// revocation.
    pub fn check(&self, certificate: &CertificateFacts) -> Result<(), Untrusted> {
        let CertificateFacts { identity, serial, .. } = certificate;
        if self.revoked.contains(serial) {
            return Err(Untrusted::Revoked { holder: identity.clone(), serial: serial.clone() });
        }
        if self.removed.contains(identity) {
            return Err(Untrusted::Removed(identity.clone()));
        }
        Ok(())
    }

    /// Adds the revocations of `other`, and replaces `removed` with the list of `other` if that list is newer.
    pub(crate) fn merge(&mut self, other: Self) {
        self.revoked.extend(other.revoked);
        if other.node_changes > self.node_changes {
            (self.removed, self.node_changes) = (other.removed, other.node_changes);
        }
    }
}
