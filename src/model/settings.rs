//! The settings that apply to identities, keys and buckets.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use cairn_http_client::{OutboundAllow, OutboundProxy};
use cairn_http_server::entrance::Client;
use cairn_s3::lifecycle::Grammar;

#[derive(Clone, Debug)]
pub struct ModelSettings {
    /// The S3 region of the cluster, such as `us-east-1`.
    pub region: String,
    pub encrypt_all: EncryptAll,
    pub minio_rules: MinioRules,
    /// The addresses of this process's S3 port. Other regions use them, unless the administrator names other endpoints.
    pub own_addresses: Vec<SocketAddr>,
    /// The setting `website-listen` of this process.
    pub website_listen: Option<SocketAddr>,
    /// The setting `public-url`.
    pub public_url: Option<String>,
    /// The setting `finish-upgrade-after` of `cairn server`. `None` in a cluster of many processes.
    pub finish_upgrade_after: Option<Duration>,
    /// The length of a day for lifecycle rules, restored copies and inventories. Only tests shorten it.
    pub lifecycle_day: Duration,
    /// The setting `minio-lifecycle`.
    pub lifecycle_grammar: Grammar,
    /// The setting `abort-idle-uploads` of `cairn server`. `None` if idle uploads stay.
    pub idle_upload_limit: Option<Duration>,
    /// Versions of one bucket that move to one class at the same time.
    pub lifecycle_moves: usize,
    /// Time from the first line of a log object to its delivery, unless the bucket sets its own.
    pub bucket_log_interval: Duration,
    pub outbound_allow: OutboundAllow,
    /// The folders that migrations may read.
    pub import_roots: Vec<PathBuf>,
    pub outbound_proxy: Option<OutboundProxy>,
    /// The folders in which an administrator may name a file with credentials.
    pub credential_roots: Vec<PathBuf>,
}

impl ModelSettings {
    /// Returns the URL under which events name this process's S3 port; empty without such a port. It never comes from a
    /// request's `Host`, because a receiver may send its own keys there.
    pub fn own_url(&self, scheme: &str) -> String {
        let listening = || Some(format!("{scheme}://{}", self.own_addresses.first()?));
        self.public_url.clone().or_else(listening).unwrap_or_default()
    }

    /// The default of `lifecycle_day`.
    pub const REAL_DAY: Duration = Duration::from_secs(24 * 60 * 60);

    /// Returns the default settings for a region.
    pub fn new(region: &str) -> Self {
        Self {
            region: region.to_owned(),
            encrypt_all: EncryptAll::default(),
            minio_rules: MinioRules::Off,
            own_addresses: Vec::new(),
            website_listen: None,
            public_url: None,
            finish_upgrade_after: None,
            lifecycle_day: Self::REAL_DAY,
            lifecycle_grammar: Grammar::Aws,
            idle_upload_limit: None,
            lifecycle_moves: 4,
            bucket_log_interval: Duration::from_secs(5 * 60),
            outbound_allow: OutboundAllow::default(),
            import_roots: Vec::new(),
            outbound_proxy: None,
            credential_roots: Vec::new(),
        }
    }
}

/// Whether to encrypt objects if neither the request nor the bucket asks for it.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum EncryptAll {
    /// Encrypt them with SSE-S3.
    On,
    #[default]
    Off,
}

/// Whether the server stands in for a MinIO. The callers that no row can mark then count as coming from MinIO: the
/// administrator's account, anonymous callers, and the sessions from OIDC and LDAP.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MinioRules {
    On,
    Off,
}

/// The clients that may send secrets, such as encryption keys (SSE-C), without TLS.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum PlainHttp {
    /// All clients.
    Always,
    /// Clients with a loopback address.
    #[default]
    OnLoopback,
    Never,
}

impl PlainHttp {
    /// Returns whether the client uses TLS, or needs none.
    pub fn admits(self, client: Client) -> bool {
        client.uses_tls() || self == Self::Always || (self == Self::OnLoopback && client.address.is_loopback())
    }
}
