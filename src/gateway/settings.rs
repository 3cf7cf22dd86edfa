//! The settings of a gateway that an operator can change.

use cairn_s3::address::{AddressStyles, Addressing, AddressingError};
use cairn_s3::auth::{AuthSettings, SigV2};

use crate::entrance::Entrance;
use crate::limits::CONNECTIONS_DEFAULT;

#[derive(Clone, Debug)]
pub struct GatewaySettings {
    pub(crate) region: String,
    pub(crate) addressing: Addressing,
    pub(crate) auth: AuthSettings,
    pub(crate) connections_max: usize,
    pub(crate) encrypt_all: EncryptAll,
    pub(crate) insecure_sse_c: InsecureSseC,
    pub(crate) entrance: Entrance,
}

/// Whether to encrypt objects if neither the request nor the bucket asks for it.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum EncryptAll {
    /// Encrypt with the cluster's key (SSE-S3).
    On,
    #[default]
    Off,
}

/// Which clients may send customer-provided encryption keys (SSE-C) without TLS.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum InsecureSseC {
    /// All clients.
    Always,
    /// Clients with a loopback address.
    #[default]
    OnLoopback,
    Never,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GatewaySettingsError {
    #[error("'{0}' is not a region: use 1 to 64 characters of a-z, 0-9 and -")]
    Region(String),
    #[error("the domains and address styles are not valid")]
    Addressing(#[source] AddressingError),
    #[error("at least one connection must be allowed")]
    Connections,
}

impl GatewaySettings {
    /// Returns the default settings for a region.
    pub fn new(region: &str) -> Result<Self, GatewaySettingsError> {
        let good = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        if !(1..=64).contains(&region.len()) || !region.bytes().all(good) {
            return Err(GatewaySettingsError::Region(region.to_owned()));
        }
        Ok(Self {
            region: region.to_owned(),
            addressing: Addressing::default(),
            auth: AuthSettings { region: region.to_owned(), sigv2: SigV2::default() },
            connections_max: CONNECTIONS_DEFAULT,
            encrypt_all: EncryptAll::default(),
            insecure_sse_c: InsecureSseC::default(),
            entrance: Entrance::default(),
        })
    }

    /// Sets the domains whose subdomains are buckets, and the accepted address styles.
    pub fn with_addressing(
        mut self,
        domains: impl IntoIterator<Item = String>,
        styles: AddressStyles,
    ) -> Result<Self, GatewaySettingsError> {
        self.addressing = Addressing::new(domains, styles).map_err(GatewaySettingsError::Addressing)?;
        Ok(self)
    }

    /// Sets where signatures of version 2 are accepted.
    #[must_use]
    pub fn with_sigv2(mut self, sigv2: SigV2) -> Self {
        self.auth.sigv2 = sigv2;
        self
    }

    #[must_use]
    pub fn with_encrypt_all(mut self, encrypt_all: EncryptAll) -> Self {
        self.encrypt_all = encrypt_all;
        self
    }

    #[must_use]
    pub fn with_insecure_sse_c(mut self, insecure_sse_c: InsecureSseC) -> Self {
        self.insecure_sse_c = insecure_sse_c;
        self
    }

    /// Sets the certificates of the S3 port, and the proxies in front of it.
    #[must_use]
    pub fn with_entrance(mut self, entrance: Entrance) -> Self {
        self.entrance = entrance;
        self
    }

    /// Sets the limit of open connections.
    pub fn with_connections_max(mut self, connections_max: usize) -> Result<Self, GatewaySettingsError> {
        if connections_max == 0 {
            return Err(GatewaySettingsError::Connections);
        }
        self.connections_max = connections_max;
        Ok(self)
    }

    pub fn region(&self) -> &str {
        &self.region
    }
}

#[cfg(test)]
mod tests {
    use cairn_s3::address::AddressStyles;

    use super::{GatewaySettings, GatewaySettingsError};

    #[test]
    fn invalid_settings_are_refused() {
        for region in ["", "US", "a b", &"r".repeat(65)] {
            assert_eq!(GatewaySettings::new(region).err(), Some(GatewaySettingsError::Region(region.to_owned())));
        }
        let settings = GatewaySettings::new("eu-central-1").unwrap();
        assert_eq!(settings.region(), "eu-central-1");
        assert!(settings.clone().with_addressing([], AddressStyles::VirtualHostedOnly).is_err());
        assert_eq!(settings.with_connections_max(0).err(), Some(GatewaySettingsError::Connections));
    }
}
