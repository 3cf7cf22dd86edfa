//! The settings of a gateway that an operator can change.

use std::sync::Arc;
use std::time::Duration;

use cairn_http_server::entrance::{Entrance, InternalNetworks};
use cairn_http_server::http1::ConnectionLimits;
use cairn_http_server::limits::{BODY_WAIT_MAX, IDLE_MAX, READ_BUFFER_BYTES_MAX, WRITE_WAIT_MAX};
use cairn_model::PlainHttp;
use cairn_s3::address::{AddressStyles, Addressing, AddressingError};
use cairn_s3::auth::{AuthSettings, Regions, SigV2};
use cairn_s3::cors::DefaultOrigins;
use cairn_s3::limits::PUT_BYTES_MAX;

use crate::access_log::AccessLog;
use crate::images::ImageSettings;
use crate::limits::{ARCHIVE_MEMORY_DEFAULT, CONNECTIONS_DEFAULT, DOCUMENT_MEMORY_DEFAULT, SELECT_MEMORY_DEFAULT};

#[derive(Clone, Debug)]
pub struct GatewaySettings {
    pub(crate) region: String,
    pub(crate) addressing: Addressing,
    pub(crate) website_addressing: Addressing,
    pub(crate) auth: AuthSettings,
    pub(crate) default_origins: DefaultOrigins,
    pub(crate) connections_max: usize,
    pub(crate) limits: ClientLimits,
    pub(crate) images: Option<ImageSettings>,
    pub(crate) insecure_sse_c: PlainHttp,
    pub(crate) insecure_dialects: PlainHttp,
    pub(crate) acl_sharing: AclSharing,
    pub(crate) minio_metrics: MinioMetrics,
    pub(crate) entrance: Entrance,
    pub(crate) internal_networks: InternalNetworks,
    pub(crate) access_log: Option<Arc<dyn AccessLog>>,
}

/// Whether a request may set an ACL that gives others access.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AclSharing {
    On,
    Off,
}

/// Who may read MinIO's paths for Prometheus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MinioMetrics {
    /// The paths name objects in a bucket `minio`.
    Off,
    Token,
    Public,
}

/// Limits on the time and the memory that clients may use. `docs/reference/settings.md` explains each value.
#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    pub idle_timeout: Duration,
    pub upload_timeout: Duration,
    pub download_timeout: Duration,
    pub connection_buffer_bytes: usize,
    pub document_memory_bytes: u64,
    pub select_memory_bytes: u64,
    pub archive_memory_bytes: u64,
    pub archive_bytes_max: u64,
}

impl ClientLimits {
    pub(crate) fn of_connection(self) -> ConnectionLimits {
        let Self { idle_timeout, upload_timeout, download_timeout, connection_buffer_bytes, .. } = self;
        ConnectionLimits { idle_timeout, upload_timeout, download_timeout, connection_buffer_bytes }
    }
}

impl Default for ClientLimits {
    fn default() -> Self {
        Self {
            idle_timeout: IDLE_MAX,
            upload_timeout: BODY_WAIT_MAX,
            download_timeout: WRITE_WAIT_MAX,
            connection_buffer_bytes: READ_BUFFER_BYTES_MAX,
            document_memory_bytes: DOCUMENT_MEMORY_DEFAULT,
            select_memory_bytes: SELECT_MEMORY_DEFAULT,
            archive_memory_bytes: ARCHIVE_MEMORY_DEFAULT,
            archive_bytes_max: PUT_BYTES_MAX,
        }
    }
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
            website_addressing: Addressing::default(),
            auth: AuthSettings {
                region: region.to_owned(),
                regions: Regions::default(),
                sigv2: SigV2::default(),
                sigv2_url_lifetime_max: None,
            },
            default_origins: DefaultOrigins::default(),
            connections_max: CONNECTIONS_DEFAULT,
            limits: ClientLimits::default(),
            images: None,
            insecure_sse_c: PlainHttp::default(),
            insecure_dialects: PlainHttp::default(),
            acl_sharing: AclSharing::On,
            minio_metrics: MinioMetrics::Off,
            entrance: Entrance::default(),
            internal_networks: InternalNetworks::default(),
            access_log: None,
        })
    }

    /// Sets whether a request may name its bucket in the path, in the host name, or in both ways. With the domain
    /// `s3.example.org`, the host name `photos.s3.example.org` names the bucket `photos`.
    pub fn with_addressing(
        mut self,
        domains: impl IntoIterator<Item = String>,
        styles: AddressStyles,
    ) -> Result<Self, GatewaySettingsError> {
        self.addressing = Addressing::new(domains, styles).map_err(GatewaySettingsError::Addressing)?;
        Ok(self)
    }

    /// Sets the domains under which anonymous requests are OSS requests. Call it after [`Self::with_addressing`].
    pub fn with_oss_domains(mut self, domains: Vec<String>) -> Result<Self, AddressingError> {
        self.addressing = self.addressing.with_oss_domains(domains)?;
        Ok(self)
    }

    /// Sets the domains of the website port. With `web.example.org`, `blog.web.example.org` shows the bucket `blog`.
    pub fn with_website_domains(mut self, domains: Vec<String>) -> Result<Self, AddressingError> {
        self.website_addressing = Addressing::new(domains, AddressStyles::Both)?;
        Ok(self)
    }

    /// Sets which requests may be signed with AWS Signature Version 2.
    #[must_use]
    pub fn with_sigv2(mut self, sigv2: SigV2) -> Self {
        self.auth.sigv2 = sigv2;
        self
    }

    /// Limits the remaining lifetime of presigned URLs with Signature Version 2.
    #[must_use]
    pub fn with_sigv2_url_lifetime_max(mut self, max: Option<Duration>) -> Self {
        self.auth.sigv2_url_lifetime_max = max;
        self
    }

    #[must_use]
    pub fn with_regions(mut self, regions: Regions) -> Self {
        self.auth.regions = regions;
        self
    }

    /// Sets the origins that may use buckets without CORS rules.
    #[must_use]
    pub fn with_default_origins(mut self, default_origins: DefaultOrigins) -> Self {
        self.default_origins = default_origins;
        self
    }

    #[must_use]
    pub fn with_insecure_sse_c(mut self, insecure_sse_c: PlainHttp) -> Self {
        self.insecure_sse_c = insecure_sse_c;
        self
    }

    /// Sets the clients that may use the ports of Swift and OCI without TLS.
    #[must_use]
    pub fn with_insecure_dialects(mut self, insecure_dialects: PlainHttp) -> Self {
        self.insecure_dialects = insecure_dialects;
        self
    }

    #[must_use]
    pub fn with_acl_sharing(mut self, acl_sharing: AclSharing) -> Self {
        self.acl_sharing = acl_sharing;
        self
    }

    #[must_use]
    pub fn with_minio_metrics(mut self, minio_metrics: MinioMetrics) -> Self {
        self.minio_metrics = minio_metrics;
        self
    }

    /// Sets the TLS certificates of the S3 port, and which proxies in front of the port are trusted.
    #[must_use]
    pub fn with_entrance(mut self, entrance: Entrance) -> Self {
        self.entrance = entrance;
        self
    }

    #[must_use]
    pub fn with_internal_networks(mut self, internal_networks: InternalNetworks) -> Self {
        self.internal_networks = internal_networks;
        self
    }

    #[must_use]
    pub fn with_access_log(mut self, access_log: Option<Arc<dyn AccessLog>>) -> Self {
        self.access_log = access_log;
        self
    }

    #[must_use]
    pub fn with_limits(mut self, limits: ClientLimits) -> Self {
        self.limits = limits;
        self
    }

    /// `None` switches image processing off.
    #[must_use]
    pub fn with_images(mut self, images: Option<ImageSettings>) -> Self {
        self.images = images;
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

    pub(crate) fn accepts_any_region(&self) -> bool {
        self.auth.regions == Regions::Any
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
