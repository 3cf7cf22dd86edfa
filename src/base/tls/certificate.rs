//! The fields that a cluster reads from a certificate: name, role, serial number and lifetime.
//!
//! Name and role are written as one DNS name, `NAME.ROLE.cairn.internal`, because every certificate tool can produce
//! DNS names. The DNS name is never resolved.

use std::fmt;
use std::str::FromStr;

use cairn_types::{Role, UnixMillis};
use x509_parser::extensions::GeneralName;
use x509_parser::time::ASN1Time;

use crate::limits::{NAME_BYTES_MAX, SERIAL_DIGITS_MAX};

pub(crate) const DOMAIN: &str = "cairn.internal";

/// The holder of a certificate.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Identity {
    role: Role,
    name: String,
}

impl Identity {
    pub fn new(role: Role, name: &str) -> Result<Self, String> {
        let has_valid_bytes = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        if has_valid_bytes && (1..=NAME_BYTES_MAX).contains(&name.len()) && name.trim_matches('-') == name {
            return Ok(Self { role, name: name.to_owned() });
        }
        Err(format!("{name:?} is not a valid name: use up to {NAME_BYTES_MAX} of a-z, 0-9 and -, as in storage-1"))
    }

    pub fn role(&self) -> Role {
        self.role
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn dns_name(&self) -> String {
        format!("{}.{}.{DOMAIN}", self.name, self.role)
    }

    pub fn from_dns_name(dns_name: &str) -> Option<Self> {
        let (name, role) = dns_name.strip_suffix(DOMAIN)?.strip_suffix('.')?.split_once('.')?;
        Self::new(Role::named(role)?, name).ok()
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (role {})", self.name, self.role)
    }
}

/// The serial number of a certificate, in lower-case hexadecimal without leading zeros.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Serial(String);

impl FromStr for Serial {
    type Err = String;

    /// Also accepts the spelling of other tools, such as `00:A1:B2`.
    fn from_str(text: &str) -> Result<Self, String> {
        let digits = text.replace(':', "").trim_start_matches('0').to_ascii_lowercase();
        if (1..=SERIAL_DIGITS_MAX).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(Self(digits));
        }
        Err(format!("{text:?} is not a serial number of up to {SERIAL_DIGITS_MAX} hexadecimal digits"))
    }
}

impl fmt::Display for Serial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CertificateFacts {
    pub identity: Identity,
    pub serial: Serial,
    pub begins: UnixMillis,
    pub expires: UnixMillis,
    /// Host names and IP addresses besides the DNS name of `identity`. Only clients of the admin port, such as curl,
    /// look at them.
    pub hosts: Vec<String>,
}

impl CertificateFacts {
    /// Reads a certificate in DER. Does not verify its signature.
    pub fn parse(der: &[u8]) -> Result<Self, Untrusted> {
        let malformed = || Untrusted::Invalid(rustls::CertificateError::BadEncoding.into());
        let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| malformed())?;
        let names = certificate.subject_alternative_name().map_err(|_| malformed())?;
        let mut hosts: Vec<String> = names.iter().flat_map(|all| &all.value.general_names).filter_map(host).collect();
        let identities: Vec<Identity> = hosts.iter().filter_map(|host| Identity::from_dns_name(host)).collect();
        let [identity]: [Identity; 1] = identities.try_into().map_err(|_| Untrusted::NoIdentity)?;
        hosts.retain(|host| *host != identity.dns_name());
        Ok(Self {
            identity,
            serial: certificate.raw_serial_as_string().parse().map_err(|_| malformed())?,
            begins: millis(certificate.validity().not_before),
            expires: millis(certificate.validity().not_after),
            hosts,
        })
    }
}

/// Returns the expiry time of a DER-encoded certificate. The certificate may come from any issuer.
pub fn expiry_of(der: &[u8]) -> Option<UnixMillis> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
    Some(millis(certificate.validity().not_after))
}

/// Returns the host names and IP addresses in a DER-encoded certificate. Does not verify its signature.
pub(crate) fn hosts_of(der: &[u8]) -> Vec<String> {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(der) else { return Vec::new() };
    let names = certificate.subject_alternative_name().ok().flatten();
    names.iter().flat_map(|all| &all.value.general_names).filter_map(host).collect()
}

fn millis(time: ASN1Time) -> UnixMillis {
    UnixMillis(u64::try_from(time.timestamp()).unwrap_or(0) * 1_000)
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(std::net::IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(std::net::IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}

/// The reason why a certificate is refused.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Untrusted {
    #[error("the peer presented no certificate")]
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
