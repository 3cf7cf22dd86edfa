//! A certificate authority (CA) for one cluster. All new keys are ECDSA P-256.

use std::io;
use std::path::Path;
use std::time::Duration;

use cairn_types::Role;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, SerialNumber,
};
use rustls::pki_types::CertificateDer;
use time::OffsetDateTime;
use zeroize::Zeroizing;

use crate::certificate::{CertificateFacts, Identity, Untrusted};
use crate::limits::{AUTHORITY_LIFETIME, CLOCK_SKEW_MAX};

const CERTIFICATE_START: &str = "-----BEGIN CERTIFICATE-----";

#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error(transparent)]
    Encoding(#[from] rcgen::Error),
    #[error(transparent)]
    Unusable(#[from] Untrusted),
    #[error("a certificate may be valid for 30 years at most")]
    TooLong,
}

pub struct Authority {
    key: Zeroizing<KeyPair>,
    certificate_pem: String,
}

/// Describes a certificate to be issued.
pub struct CertificateOrder {
    pub identity: Identity,
    /// Further host names and IP addresses: see [`CertificateFacts::hosts`].
    pub hosts: Vec<String>,
    pub lifetime: Duration,
}

/// A new certificate with its new private key.
pub struct Issued {
    pub facts: CertificateFacts,
    pub certificate_pem: String,
    pub key_pem: Zeroizing<String>,
}

impl Authority {
    pub fn generate() -> Result<Self, IssueError> {
        let mut parameters = parameters(Vec::new(), AUTHORITY_LIFETIME)?;
        // Give each authority a unique name. During the change from an old authority to a new one, both are trusted,
        // and some tools tell them apart only by name.
        let name = format!("Cairn authority {:016x}", u64::from_be_bytes(random()));
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = new_key()?;
        let certificate_pem = parameters.self_signed(&*key)?.pem();
        Ok(Self { key, certificate_pem })
    }

    /// Reads the output of [`Authority::secret_pem`].
    pub fn parse(pem: &str) -> Result<Self, IssueError> {
        let start = pem.find(CERTIFICATE_START).ok_or(rcgen::Error::CouldNotParseCertificate)?;
        let (key, certificate) = pem.split_at(start);
        let authority = Self { key: Zeroizing::new(KeyPair::from_pem(key)?), certificate_pem: certificate.to_owned() };
        authority.issuer()?;
        Ok(authority)
    }

    /// Reads a file with the output of [`Authority::secret_pem`].
    pub fn read(path: &Path) -> io::Result<Self> {
        Self::parse(&Zeroizing::new(std::fs::read_to_string(path)?)).map_err(io::Error::other)
    }

    fn issuer(&self) -> Result<Issuer<'static, &KeyPair>, IssueError> {
        Ok(Issuer::from_ca_cert_pem(&self.certificate_pem, &*self.key)?)
    }

    /// Returns the private key, followed by the certificate.
    pub fn secret_pem(&self) -> Zeroizing<String> {
        let key = Zeroizing::new(self.key.serialize_pem());
        Zeroizing::new([key.as_str(), &self.certificate_pem].concat())
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn issue(&self, order: &CertificateOrder) -> Result<Issued, IssueError> {
        let names = std::iter::once(order.identity.dns_name()).chain(order.hosts.iter().cloned()).collect();
        let mut parameters = parameters(names, order.lifetime)?;
        parameters.distinguished_name.push(DnType::CommonName, order.identity.name());
        parameters.use_authority_key_identifier_extension = true;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if order.identity.role() != Role::Operator {
            parameters.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        let key = new_key()?;
        let certificate = parameters.signed_by(&*key, &self.issuer()?)?;
        let facts = CertificateFacts::parse(certificate.der())?;
        Ok(Issued { facts, certificate_pem: certificate.pem(), key_pem: Zeroizing::new(key.serialize_pem()) })
    }

    /// Issues a certificate for a server with these host names, and returns it with its new private key. The
    /// certificate has no [`Identity`], and is valid for `AUTHORITY_LIFETIME`.
    pub(crate) fn issue_for_server(
        &self,
        hosts: Vec<String>,
    ) -> Result<(CertificateDer<'static>, Zeroizing<KeyPair>), IssueError> {
        let mut parameters = parameters(hosts, AUTHORITY_LIFETIME)?;
        parameters.use_authority_key_identifier_extension = true;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let key = new_key()?;
        Ok((parameters.signed_by(&*key, &self.issuer()?)?.into(), key))
    }
}

/// Names the curve because rcgen's default is P-384, which makes a handshake several times as expensive.
fn new_key() -> Result<Zeroizing<KeyPair>, IssueError> {
    Ok(Zeroizing::new(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?))
}

fn parameters(names: Vec<String>, lifetime: Duration) -> Result<CertificateParams, IssueError> {
    if lifetime > AUTHORITY_LIFETIME {
        return Err(IssueError::TooLong);
    }
    let mut parameters = CertificateParams::new(names)?;
    let now = OffsetDateTime::now_utc();
    // The validity begins in the past, so that a machine with a slow clock accepts the new certificate too.
    parameters.not_before = now - CLOCK_SKEW_MAX;
    parameters.not_after = now + lifetime;
    parameters.serial_number = Some(SerialNumber::from_slice(&random::<16>()));
    Ok(parameters)
}

fn random<const BYTES: usize>() -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    crate::provider().secure_random.fill(&mut bytes).expect("the system gives randomness");
    bytes
}
