//! Decides which servers Cairn's HTTPS clients trust. Connections inside a cluster have other rules: see `verify`.

use std::borrow::Cow;
use std::sync::Arc;

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::certificate::X509Certificate;
use x509_parser::x509::X509Version;

use crate::provider;

/// The certificates that a client accepts from a server.
#[derive(Debug)]
pub enum ServerTrust {
    /// These certificates themselves, and the certificates that they have issued.
    Listed(Vec<CertificateDer<'static>>),
    /// As `Listed`. A certificate that the server sends counts as listed if its SHA-1 is among the `thumbprints`. This
    /// is how IAM names the private authority of an OIDC provider.
    ListedAnd { listed: Vec<CertificateDer<'static>>, thumbprints: Vec<Vec<u8>> },
    /// Any certificate (`--insecure`).
    Any,
}

impl ServerTrust {
    pub fn into_client_config(self) -> Arc<ClientConfig> {
        let mut roots = RootCertStore::empty();
        if let Self::Listed(certificates) | Self::ListedAnd { listed: certificates, .. } = &self {
            roots.add_parsable_certificates(certificates.iter().cloned());
        }
        let verifier = Verifier { trust: self, roots, algorithms: provider().signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider supports TLS 1.2 and 1.3");
        Arc::new(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
    }
}

#[derive(Debug)]
struct Verifier {
    trust: ServerTrust,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (listed, thumbprints) = match &self.trust {
            ServerTrust::Any => return Ok(ServerCertVerified::assertion()),
            ServerTrust::Listed(listed) => (listed, &[][..]),
            ServerTrust::ListedAnd { listed, thumbprints } => (listed, &thumbprints[..]),
        };
        let is_named =
            |der: &[u8]| thumbprints.iter().any(|known| known == digest(&SHA1_FOR_LEGACY_USE_ONLY, der).as_ref());
        if listed.contains(own) || is_named(own) {
            check_listed(own, name, now)?;
        } else {
            refuse_unless_issuable(own)?;
            let mut roots = Cow::Borrowed(&self.roots);
            for authority in intermediates.iter().filter(|der| is_named(der)) {
                roots.to_mut().add(authority.clone())?;
            }
            let own = ParsedCertificate::try_from(own)?;
            verify_server_cert_signed_by_trust_anchor(&own, &roots, intermediates, now, self.algorithms.all)?;
            verify_server_name(&own, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    /// Takes the key out of the certificate itself, because rustls cannot read a certificate of X.509 version 1.
    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = parse(certificate)?.public_key().raw.to_vec();
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Checks the dates and the name of a certificate that the client trusts itself. It may be marked as an authority, as
/// `openssl req -x509` does by default. If it has no alternative names, its common name counts, as in curl.
pub(crate) fn check_listed(der: &CertificateDer<'_>, name: &ServerName<'_>, now: UnixTime) -> Result<(), Error> {
    let certificate = parse(der)?;
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < certificate.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now > certificate.validity().not_after.timestamp() {
        return Err(CertificateError::Expired.into());
    }
    if !matches!(certificate.subject_alternative_name(), Ok(None)) {
        return verify_server_name(&ParsedCertificate::try_from(der)?, name);
    }
    let mut common_names = certificate.subject().iter_common_name().filter_map(|common| common.as_str().ok());
    if common_names.any(|common| common.eq_ignore_ascii_case(&name.to_str())) {
        return Ok(());
    }
    Err(CertificateError::NotValidForName.into())
}

/// Refuses in plain words the two kinds of certificate that rustls never accepts from an authority.
fn refuse_unless_issuable(der: &CertificateDer<'_>) -> Result<(), Error> {
    let kind = match parse(der) {
        Ok(certificate) if certificate.version() != X509Version::V3 => "has X.509 version 1",
        Ok(certificate) if certificate.is_ca() => "is marked as an authority (CA:TRUE)",
        _ => return Ok(()),
    };
    Err(Error::General(format!(
        "the server's certificate {kind}, so it is accepted only if it is itself among the trusted certificates"
    )))
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::BadEncoding)?;
    Ok(certificate)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
    use rustls::CertificateError::{Expired, NotValidYet};
    use rustls::pki_types::UnixTime;

    use super::check_listed;

    #[test]
    fn a_listed_certificate_still_needs_its_dates_and_its_name() {
        let mut parameters = CertificateParams::new(["a.test".to_owned()]).unwrap();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        (parameters.not_before, parameters.not_after) = (date_time_ymd(1980, 1, 1), date_time_ymd(1990, 1, 1));
        let certificate = parameters.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let check = |name: &str, year: u64| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 86_400));
            check_listed(certificate.der(), &name.try_into().unwrap(), now)
        };
        assert_eq!(check("a.test", 1985), Ok(()));
        assert_eq!(check("a.test", 1975), Err(NotValidYet.into()));
        assert_eq!(check("a.test", 1995), Err(Expired.into()));
        assert!(check("b.test", 1985).is_err());
    }
}
