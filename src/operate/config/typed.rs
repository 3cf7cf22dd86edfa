//! Checks the configuration strings of a role (a kind of process, such as gateway), and parses them into types.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials::{RootPairSource, Secret};
use cairn_fragments::limits::SEGMENT_BYTES_DEFAULT_MIN;
use cairn_gateway::{AclSharing, ClientLimits, ImageSettings, MinioMetrics};
use cairn_http_client::{OutboundAllow, OutboundProxy};
use cairn_http_server::entrance::{InternalNetworks, ProxyReport, TrustedProxies};
use cairn_metadata::MetadataCopies;
use cairn_metadata::limits::{FEED_BYTES_MIN, MEMBER_SILENCE_MAX};
use cairn_model::{EncryptAll, MinioRules, PlainHttp};
use cairn_repair::CollectorSettings;
use cairn_runtime::limits::DISK_QUEUE_MAX;
use cairn_telemetry::access_log::Destination;
use cairn_telemetry::traces::{TraceEndpoint, TraceSettings};
use cairn_text::braces;
use cairn_tls::{CertificateFiles, Credentials};
use cairn_types::{Address, GIB, Host, KIB, MIB};

use super::backup_to::BackupTo;
use super::budget::{self, MEMORY_BYTES_MIN, MemoryBudget, PART_BYTES_MAX, Part, PartCounts};
use super::console::{ConsoleListen, ConsoleSettings, PublicUrl};
use super::key::Role;
use super::resolve::{Faults, Resolved, Source, list};
use super::value;
use super::warnings::warnings;

/// Settings of every role.
#[derive(Clone, Debug)]
pub struct Common {
    pub admin_listen: SocketAddr,
    pub admin_certificates: Vec<CertificateFiles>,
    /// Time limit for a graceful shutdown. Requests that are still running after this time are aborted.
    pub stop_timeout: Duration,
    pub log_level: String,
    pub log_json: bool,
    pub traces: Option<TraceSettings>,
    /// The key `name` of an earlier release.
    pub name: Option<String>,
    /// Minor mistakes in the configuration, to be logged at the start.
    pub warnings: Vec<String>,
    pub memory: MemoryBudget,
}

/// Settings of the roles that serve S3: gateway and server.
#[derive(Clone, Debug)]
pub struct S3Settings {
    pub listen: SocketAddr,
    /// The TLS certificates of the S3 port. Empty if the port speaks plain HTTP.
    pub certificates: Vec<CertificateFiles>,
    pub proxies: TrustedProxies,
    pub internal_networks: InternalNetworks,
    pub access_log: Option<Destination>,
    pub access_log_buffer_bytes: usize,
    /// Domains of this service. A request to the host `BUCKET.DOMAIN` is for the bucket `BUCKET`.
    pub domains: Vec<String>,
    /// Those of `domains` under which anonymous requests are OSS requests.
    pub oss_domains: Vec<String>,
    /// The address of the website port; `None` leaves the port closed.
    pub website_listen: Option<SocketAddr>,
    pub website_domains: Vec<String>,
    /// The address of Swift's port; `None` leaves the port closed.
    pub swift_listen: Option<SocketAddr>,
    /// The address of the port of OCI's API; `None` leaves the port closed.
    pub oci_listen: Option<SocketAddr>,
    /// The clients that may use these two ports over plain HTTP.
    pub insecure_dialects: PlainHttp,
    pub console: ConsoleSettings,
    pub path_style: bool,
    pub virtual_style: bool,
    /// Whether the `Authorization` header may use signature version 2. Presigned URLs may use it regardless.
    pub allow_sigv2: bool,
    pub sigv2_url_lifetime_max: Option<Duration>,
    /// Whether a request may name a region other than the cluster's.
    pub any_region: bool,
    pub acl_sharing: AclSharing,
    pub minio_metrics: MinioMetrics,
    pub minio_rules: MinioRules,
    pub minio_lifecycle: bool,
    /// Patterns of the origins that may use buckets without CORS rules.
    pub cors_origins: Vec<String>,
    /// `None` if image processing is switched off. The font is read from `image_font` at the start.
    pub images: Option<ImageSettings>,
    pub image_font: Option<PathBuf>,
    pub credential_roots: Vec<PathBuf>,
    pub outbound_allow: OutboundAllow,
    pub data_path: DataPathSettings,
    /// Whether clients may send SSE-C keys over plain HTTP.
    pub insecure_sse_c: PlainHttp,
    pub limits: ClientLimits,
    pub collector: CollectorSettings,
    pub backup_to: BackupTo,
    pub connections_max: usize,
    /// The memory of a small process for the console's costly calls. `None` in a large process.
    pub console_memory_bytes: Option<u64>,
    /// Time for which connections are still accepted after the signal to stop.
    pub stop_delay: Duration,
}

/// Settings of the roles that read and write objects: gateway, replicator and server.
#[derive(Clone, Debug)]
pub struct DataPathSettings {
    pub encrypt_all: EncryptAll,
    pub lifecycle_day: Duration,
    pub lifecycle_moves: usize,
    pub bucket_log_interval: Duration,
    /// File of the cluster key. Mutually exclusive with `cluster_key`.
    pub cluster_key_file: Option<PathBuf>,
    pub cluster_key: Option<Secret>,
    pub upload_bytes: u64,
    pub download_bytes: u64,
    /// Objects up to this size are stored in the metadata.
    pub inline_bytes_max: u64,
    pub import_roots: Vec<PathBuf>,
    pub outbound_proxy: Option<OutboundProxy>,
}

impl DataPathSettings {
    /// Returns the configured source of the cluster key, or `None` if no source is configured.
    pub fn cluster_key_source(&self) -> Result<Option<ClusterKeySource>> {
        match (&self.cluster_key_file, &self.cluster_key) {
            (Some(_), Some(_)) => bail!("cluster-key and cluster-key-file are both set: remove one of them"),
            (Some(file), None) => Ok(Some(ClusterKeySource::File(file.clone()))),
            (None, Some(key)) => Ok(Some(ClusterKeySource::Value(key.clone()))),
            (None, None) => Ok(None),
        }
    }
}

/// When the configured root key pair takes effect.
#[derive(Clone, Copy, Debug)]
pub enum RootPairUse {
    FirstStart,
    /// At every start. If the configured pair has changed, it replaces the stored one, as users of MinIO expect.
    EveryStart,
}

/// Settings of the roles that keep metadata: metadata and server.
#[derive(Clone, Copy, Debug)]
pub struct MemberSettings {
    pub memory: MemoryBudget,
    /// Time after which a missing member is replaced.
    pub replace_after: Duration,
    /// Disk space on one member for the feeds (the lists of changes that wait for replication), in bytes. `None` means
    /// a tenth of the member's disk.
    pub feed_space: Option<u64>,
    pub copies: MetadataCopies,
}

/// Limits of the roles that have disks: storage and server.
#[derive(Clone, Copy, Debug)]
pub struct DiskLimits {
    pub memory: MemoryBudget,
    /// Maximum total size in bytes of the fragments that one disk receives at once.
    pub queue_bytes: u64,
    /// Lowest rate of the scrub, in bytes per second.
    pub scrub_rate: u64,
    pub collector: CollectorSettings,
}

impl DiskLimits {
    /// Returns the size limit for the idle buffers of each disk: a third of `disk-memory`.
    pub fn pool_bytes(&self) -> usize {
        self.memory.bytes(Part::Disk) as usize / 3
    }

    /// Returns the size of each disk's cache of leads (the headers of fragments): the other two thirds of
    /// `disk-memory`.
    pub fn lead_cache_bytes(&self) -> usize {
        2 * self.pool_bytes()
    }
}

/// Settings of `cairn server`.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub common: Common,
    pub s3: S3Settings,
    pub data: Vec<PathBuf>,
    pub region: String,
    /// Whether the operator has set `region`. If false, `region` has its default value.
    pub region_is_given: bool,
    pub finish_upgrade_after: Duration,
    /// `None` if idle uploads stay.
    pub idle_upload_limit: Option<Duration>,
    pub create_cluster: bool,
    /// Whether the operator has set `create-cluster`. If so, the marker file is ignored.
    pub create_cluster_is_given: bool,
    pub marker_file: Option<PathBuf>,
    /// `None` if the size of each device decides.
    pub segment_bytes: Option<u64>,
    pub disk_limits: DiskLimits,
    pub rebuild_after: Duration,
    pub members: MemberSettings,
    pub root: RootPairSource,
    pub root_pair_use: RootPairUse,
}

/// Settings of `cairn metadata`.
#[derive(Clone, Debug)]
pub struct MetadataConfig {
    pub common: Common,
    pub certificates: PathBuf,
    pub data: PathBuf,
    pub listen: SocketAddr,
    /// The address at which other processes reach this node.
    pub advertise: Address,
    pub metadata: Vec<Address>,
    pub zone: String,
    pub rebuild_after: Duration,
    pub members: MemberSettings,
}

/// Settings of `cairn storage`.
#[derive(Clone, Debug)]
pub struct StorageConfig {
    pub common: Common,
    pub certificates: PathBuf,
    pub data: Vec<PathBuf>,
    pub listen: SocketAddr,
    /// The address at which other processes reach this node.
    pub advertise: Address,
    pub metadata: Vec<Address>,
    pub zone: String,
    /// Maximum number of concurrent calls from this process to one disk of another process.
    pub disk_calls_max: usize,
    /// `None` if the size of each device decides.
    pub segment_bytes: Option<u64>,
    pub disk_limits: DiskLimits,
}

/// Settings of `cairn gateway`.
#[derive(Clone, Debug)]
pub struct GatewayConfig {
    pub common: Common,
    pub certificates: PathBuf,
    pub s3: S3Settings,
    pub metadata: Vec<Address>,
    /// Maximum number of concurrent calls from this process to one disk of another process.
    pub disk_calls_max: usize,
}

/// Settings of `cairn replicator`.
#[derive(Clone, Debug)]
pub struct ReplicatorConfig {
    pub outbound_allow: OutboundAllow,
    pub common: Common,
    pub certificates: PathBuf,
    pub data_path: DataPathSettings,
    pub metadata: Vec<Address>,
    /// Maximum number of concurrent calls from this process to one disk of another process.
    pub disk_calls_max: usize,
}

/// Checks the values of `role` and its certificate files, without running anything.
pub fn check(role: Role, resolved: &Resolved) -> Result<(), Faults> {
    let parsed = match role {
        Role::Server => ServerConfig::from_resolved(resolved).map(drop),
        Role::Metadata => MetadataConfig::from_resolved(resolved).map(drop),
        Role::Storage => StorageConfig::from_resolved(resolved).map(drop),
        Role::Gateway => GatewayConfig::from_resolved(resolved).map(drop),
        Role::Replicator => ReplicatorConfig::from_resolved(resolved).map(drop),
    };
    let mut faults = parsed.err().unwrap_or_default();
    if let Some((directory, role)) = resolved.one("certificates").zip(role.in_certificate()) {
        faults.ok_or_add(
            "certificates",
            Credentials::read(Path::new(directory), role).map_err(|error| error.to_string()),
        );
    }
    for prefix in ["tls", "admin-tls"] {
        for files in Reader::new(role, resolved).certificate_files(prefix) {
            faults.ok_or_add(&format!("{prefix}-certificate"), files.check().map_err(|error| error.to_string()));
        }
    }
    faults.check()
}

/// Returns how the role's memory is divided among its caches and buffers. Invalid values count as not set.
pub(super) fn memory_budget(role: Role, resolved: &Resolved) -> MemoryBudget {
    Reader::new(role, resolved).memory
}

/// Parses the values of one role, and collects the errors. A method that meets an invalid value adds an error to
/// `faults` and returns `None`. Parsing goes on, so that `finish` can report all errors at once.
struct Reader<'a> {
    role: Role,
    resolved: &'a Resolved,
    faults: Faults,
    memory: MemoryBudget,
}

impl<'a> Reader<'a> {
    fn new(role: Role, resolved: &'a Resolved) -> Self {
        let mut faults = Faults::default();
        let mut size = |key: &str, least, most| faults.ok_or_add(key, value::size(resolved.one(key)?, least, most));
        let total =
            size("memory", MEMORY_BYTES_MIN, u64::MAX).unwrap_or_else(|| budget::available_bytes(Path::new("/")));
        let disks = expand(resolved.list("data")).map_or(0, |directories| directories.len());
        let shared = size("gateway-memory", 64 * MIB, 2 * PART_BYTES_MAX);
        let copies = resolved.one("metadata-copies").and_then(|text| metadata_copies(text).ok()).unwrap_or_default();
        let memory = MemoryBudget::divide(total, role, PartCounts::of(disks, copies), |rule| {
            size(rule.key, rule.least, PART_BYTES_MAX).or_else(|| budget::part_of_gateway_memory(shared?, rule))
        });
        // The release with `gateway-memory` had no budget, and started with a value above the machine's memory.
        let has_budget = shared.is_none() || resolved.one("memory").is_some();
        if has_budget && memory.needed() > memory.total {
            faults.add(format!(
                "memory: the process has {} MiB, but the keys that end in -memory add up to {} MiB",
                memory.total / MIB,
                memory.needed() / MIB
            ));
        }
        Self { role, resolved, faults, memory }
    }

    fn required<T>(&mut self, key: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<T> {
        match self.resolved.one(key) {
            Some(text) => self.faults.ok_or_add(key, parse(text)),
            None => {
                self.faults.add(format!("{key}: must be set"));
                None
            }
        }
    }

    fn path(&self, key: &str) -> Option<PathBuf> {
        self.resolved.one(key).map(PathBuf::from)
    }

    fn certificates(&mut self) -> Option<PathBuf> {
        let directory = self.path("certificates");
        if directory.is_none() {
            self.faults.add(
                "certificates: must be set. Name a directory that `cairn cluster cert issue` has made. A cluster \
                 without certificates first needs `cairn cluster cert init`",
            );
        }
        directory
    }

    fn addresses(&mut self, key: &str) -> Option<Vec<Address>> {
        let list = self.resolved.list(key);
        if list.is_empty() {
            self.faults.add(format!("{key}: must be set"));
        }
        let parsed: Vec<_> = list.iter().map(|text| self.faults.ok_or_add(key, value::peer_address(text))).collect();
        parsed.into_iter().collect()
    }

    fn advertise(&mut self, listen: Option<SocketAddr>) -> Option<Address> {
        let address = match self.resolved.one("node-advertise") {
            Some(text) => self.faults.ok_or_add("node-advertise", value::peer_address(text))?,
            None => listen?.into(),
        };
        if matches!(address.host(), Host::Ip(ip) if ip.is_unspecified()) {
            self.faults.add(format!(
                "node-advertise: other processes cannot connect to {address}. Set this key to the host name or IP \
                 address of this machine, with the port"
            ));
        }
        Some(address)
    }

    fn directories(&mut self) -> Option<Vec<PathBuf>> {
        let directories = self.faults.ok_or_add("data", expand(self.resolved.list("data")))?;
        if directories.is_empty() {
            self.faults.add("data: must name at least one directory, for example /srv/cairn/disk{1...6}");
        }
        let mut sorted = directories.clone();
        sorted.sort();
        if let Some(twice) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
            self.faults.add(format!("data: {} is listed twice", twice[0].display()));
        }
        Some(directories)
    }

    fn rebuild_after(&mut self) -> Option<Duration> {
        self.required("rebuild-after", |text| value::duration(text, Duration::ZERO))
    }

    fn members(&mut self) -> Option<MemberSettings> {
        let replace_after = self.required("metadata-replace-after", |text| value::duration(text, MEMBER_SILENCE_MAX));
        let feed_space = match self.resolved.one("feed-space") {
            Some(text) => Some(self.faults.ok_or_add("feed-space", value::size(text, FEED_BYTES_MIN, u64::MAX))?),
            None => None,
        };
        let copies = self.required("metadata-copies", metadata_copies);
        Some(MemberSettings { memory: self.memory, replace_after: replace_after?, feed_space, copies: copies? })
    }

    fn common(&mut self) -> Option<Common> {
        let admin_listen = self.required("admin-listen", value::address);
        let stop_timeout = self.required("stop-timeout", |text| value::duration(text, Duration::ZERO));
        let log_level = self.required("log-level", |text| Ok(text.to_owned()));
        let log_json = self.required("log-format", |text| value::choice(text, &["text", "json"]));
        Some(Common {
            traces: self.traces(),
            name: self.resolved.one("name").filter(|name| !name.is_empty()).map(str::to_owned),
            warnings: warnings(self.role, self.resolved),
            memory: self.memory,
            admin_certificates: self.certificate_files("admin-tls"),
            admin_listen: admin_listen?,
            stop_timeout: stop_timeout?,
            log_level: log_level?,
            log_json: log_json? == "json",
        })
    }

    fn traces(&mut self) -> Option<TraceSettings> {
        let ratio = self.required("trace-ratio", value::ratio);
        let endpoint = TraceEndpoint::parse(self.resolved.one("trace-endpoint")?);
        if endpoint.is_none() {
            self.faults.add("trace-endpoint: must be a URL such as http://collector:4318, without password or query");
        }
        Some(TraceSettings { endpoint: endpoint?, ratio: ratio?, ca_file: self.path("trace-ca-file")? })
    }

    fn s3(&mut self) -> Option<S3Settings> {
        let listen = self.required("listen", value::address);
        let path_style = self.required("path-style", value::boolean);
        let virtual_style = self.required("virtual-style", value::boolean);
        let allow_sigv2 = self.required("allow-sigv2", value::boolean);
        let any_region = self.required("any-region", value::boolean);
        let minio_lifecycle = self.required("minio-lifecycle", value::boolean);
        let minio_metrics = self.required("minio-metrics", minio_metrics);
        let acl_sharing = self.required("acl-sharing", value::boolean);
        let minio_rules = self.required("minio-rules", value::boolean);
        let data_path = self.data_path();
        let insecure_sse_c = self.required("insecure-sse-c", plain_http);
        let insecure_dialects = self.required("insecure-dialects", plain_http);
        let (limits, collector) = (self.client_limits(), self.collector("collect-rate"));
        let connections_max = match self.resolved.one("connections-max") {
            Some(text) => self.faults.ok_or_add("connections-max", value::number(text, 16)),
            None => Some(self.memory.connections()),
        };
        let sigv2_url_lifetime_max = match self.resolved.one("sigv2-url-lifetime-max") {
            Some(text) => {
                self.faults.ok_or_add("sigv2-url-lifetime-max", value::duration(text, Duration::ZERO)).map(Some)
            }
            None => Some(None),
        };
        let [website_listen, swift_listen, oci_listen] = ["website-listen", "swift-listen", "oci-listen"]
            .map(|key| self.resolved.one(key).and_then(|text| self.faults.ok_or_add(key, value::address(text))));
        let stop_delay = self.required("stop-delay", |text| value::duration(text, Duration::ZERO));
        let access_log_buffer_bytes = self.required("access-log-buffer-size", |text| value::size(text, MIB, GIB));
        let console = self.console(listen);
        Some(S3Settings {
            certificates: self.certificate_files("tls"),
            outbound_allow: self.outbound_allow(),
            credential_roots: self.roots("credential-roots"),
            backup_to: self.backup_to(),
            console_memory_bytes: self.memory.console_bytes(),
            internal_networks: self.internal_networks(),
            proxies: self.proxies()?,
            access_log: self.resolved.one("access-log").map(Destination::parse),
            access_log_buffer_bytes: access_log_buffer_bytes? as usize,
            listen: listen?,
            domains: ["domain", "oss-domain"]
                .into_iter()
                .flat_map(|key| self.resolved.list(key))
                .map(|domain| domain.to_lowercase())
                .collect(),
            oss_domains: self.resolved.list("oss-domain").to_vec(),
            console: console?,
            website_listen,
            swift_listen,
            oci_listen,
            insecure_dialects: insecure_dialects?,
            website_domains: self.resolved.list("website-domain").to_vec(),
            path_style: path_style?,
            virtual_style: virtual_style?,
            allow_sigv2: allow_sigv2?,
            sigv2_url_lifetime_max: sigv2_url_lifetime_max?,
            any_region: any_region?,
            minio_lifecycle: minio_lifecycle?,
            acl_sharing: if acl_sharing? { AclSharing::On } else { AclSharing::Off },
            minio_rules: if minio_rules? { MinioRules::On } else { MinioRules::Off },
            minio_metrics: minio_metrics?,
            cors_origins: self.resolved.list("cors-origins").to_vec(),
            images: self.images(),
            image_font: self.resolved.one("image-font").map(PathBuf::from),
            data_path: data_path?,
            insecure_sse_c: insecure_sse_c?,
            limits: limits?,
            collector: collector?,
            connections_max: usize::try_from(connections_max?).unwrap_or(usize::MAX),
            stop_delay: stop_delay?,
        })
    }

    fn backup_to(&mut self) -> BackupTo {
        let given = self.resolved.one("backup-to");
        let default = if self.role == Role::Server { BackupTo::DataDirectories } else { BackupTo::Off };
        given.and_then(|text| self.faults.ok_or_add("backup-to", BackupTo::parse(text))).unwrap_or(default)
    }

    fn console(&mut self, s3: Option<SocketAddr>) -> Option<ConsoleSettings> {
        let listen = match self.resolved.one("console-listen") {
            Some(text) => self.faults.ok_or_add("console-listen", ConsoleListen::parse(text)),
            None => s3.map(ConsoleListen::beside),
        };
        let public_url = self
            .resolved
            .one("public-url")
            .and_then(|text| self.faults.ok_or_add("public-url", PublicUrl::parse(text)));
        Some(ConsoleSettings {
            answers_every_path: false,
            is_insecure: self.required("insecure-console", value::boolean)?,
            listen: listen?,
            public_url,
        })
    }

    fn data_path(&mut self) -> Option<DataPathSettings> {
        let encrypt_all = self.required("encrypt-all", value::boolean);
        let inline_bytes_max = self.required("inline-limit", |text| value::size(text, 0, 64 * KIB));
        let lifecycle_day = self.required("lifecycle-day", value::day);
        let lifecycle_moves = self.required("lifecycle-moves", value::moves);
        let bucket_log_interval = self.required("bucket-log-interval", value::day);
        Some(DataPathSettings {
            import_roots: self.roots("import-roots"),
            outbound_proxy: self.outbound_proxy(),
            lifecycle_day: lifecycle_day?,
            lifecycle_moves: lifecycle_moves?,
            bucket_log_interval: bucket_log_interval?,
            encrypt_all: if encrypt_all? { EncryptAll::On } else { EncryptAll::Off },
            cluster_key_file: self.path("cluster-key-file"),
            cluster_key: self.resolved.one("cluster-key").map(|key| Secret(key.to_owned())),
            upload_bytes: self.memory.bytes(Part::Uploads),
            download_bytes: self.memory.bytes(Part::Downloads),
            inline_bytes_max: inline_bytes_max?,
        })
    }

    fn require_cluster_key(&mut self) {
        if self.resolved.one("cluster-key-file").is_none() && self.resolved.one("cluster-key").is_none() {
            self.faults.add(
                "cluster-key-file: must be set, unless cluster-key is set. Name a copy of the file that \
                 `cairn cluster init` wrote",
            );
        }
    }

    fn images(&mut self) -> Option<ImageSettings> {
        let threads = match self.resolved.one("image-threads") {
            Some(text) => self.faults.ok_or_add("image-threads", value::number(text, 1))? as usize,
            None => std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1)),
        };
        let memory_bytes = self.memory.bytes(Part::Images);
        self.required("images", value::boolean)?.then_some(ImageSettings { threads, memory_bytes, font: None })
    }

    fn client_limits(&mut self) -> Option<ClientLimits> {
        let [idle, upload, download] = ["idle-timeout", "upload-timeout", "download-timeout"]
            .map(|key| self.required(key, |text| value::duration(text, Duration::from_secs(1))));
        Some(ClientLimits {
            archive_bytes_max: self.required("archive-size-max", |text| value::size(text, 0, 1_024 * GIB))?,
            idle_timeout: idle?,
            upload_timeout: upload?,
            download_timeout: download?,
            connection_buffer_bytes: self.memory.connection_buffer_bytes(),
            document_memory_bytes: self.memory.bytes(Part::Documents),
            archive_memory_bytes: self.memory.bytes(Part::Archives),
            select_memory_bytes: self.memory.bytes(Part::Select),
        })
    }

    fn disk_limits(&mut self) -> Option<DiskLimits> {
        let queue_bytes = self.required("disk-queue-size", |text| value::size(text, 16 * MIB, 256 * MIB));
        let scrub_rate = self.required("scrub-rate", |text| value::size(text, MIB, 16 * GIB));
        Some(DiskLimits {
            collector: self.collector("sweep-rate")?,
            memory: self.memory,
            queue_bytes: queue_bytes?,
            scrub_rate: scrub_rate?,
        })
    }

    fn disk_calls_max(&mut self) -> Option<usize> {
        // More calls than a disk's queue can hold are useless: the extra calls would only wait in the storage node.
        self.required("disk-calls-max", |text| match value::number(text, 1)? {
            calls if calls > DISK_QUEUE_MAX as u64 => {
                Err(format!("{text} is too large: the limit is {DISK_QUEUE_MAX}"))
            }
            calls => Ok(calls as usize),
        })
    }

    fn collector(&mut self, rate_key: &str) -> Option<CollectorSettings> {
        let rate = self.required(rate_key, |text| value::number(text, 100))?;
        let fragments_per_second = NonZeroU32::new(u32::try_from(rate).unwrap_or(u32::MAX))?;
        Some(CollectorSettings { fragments_per_second, ..CollectorSettings::default() })
    }

    /// Pairs each file in the setting `PREFIX-certificate` with the file at the same position in `PREFIX-key`.
    fn certificate_files(&mut self, prefix: &str) -> Vec<CertificateFiles> {
        let chains = self.resolved.list(&format!("{prefix}-certificate"));
        let keys = self.resolved.list(&format!("{prefix}-key"));
        if chains.len() != keys.len() {
            self.faults.add(format!("{prefix}-key: must name one file for each file of {prefix}-certificate"));
        }
        chains.iter().zip(keys).map(|(chain, key)| CertificateFiles { chain: chain.into(), key: key.into() }).collect()
    }

    fn roots(&mut self, key: &str) -> Vec<PathBuf> {
        let roots: Vec<_> = self.resolved.list(key).iter().map(PathBuf::from).collect();
        for root in roots.iter().filter(|root| root.is_relative() || root.iter().any(|name| name == "..")) {
            self.faults.add(format!("{key}: {} must begin with `/` and contain no `..`", root.display()));
        }
        roots
    }

    fn outbound_proxy(&mut self) -> Option<OutboundProxy> {
        let listed = self.resolved.list("outbound-proxy-bypass");
        let bypass = listed.iter().filter_map(|text| self.faults.ok_or_add("outbound-proxy-bypass", text.parse()));
        let bypass = bypass.collect();
        self.faults.ok_or_add("outbound-proxy", OutboundProxy::new(self.resolved.one("outbound-proxy")?, bypass))
    }

    fn outbound_allow(&mut self) -> OutboundAllow {
        let listed = self.resolved.list("outbound-allow");
        let networks = listed.iter().filter(|text| *text != "public");
        let networks = networks.filter_map(|text| self.faults.ok_or_add("outbound-allow", value::network(text)));
        OutboundAllow { public: listed.iter().any(|text| text == "public"), networks: networks.collect() }
    }

    fn internal_networks(&mut self) -> InternalNetworks {
        let listed = self.resolved.list("internal-networks");
        let networks =
            listed.iter().filter_map(|text| self.faults.ok_or_add("internal-networks", value::network(text)));
        InternalNetworks(networks.collect())
    }

    fn proxies(&mut self) -> Option<TrustedProxies> {
        let listed = self.resolved.list("trusted-proxies");
        let networks =
            listed.iter().filter_map(|text| self.faults.ok_or_add("trusted-proxies", value::network(text))).collect();
        if !self.required("proxy-protocol", value::boolean)? {
            return Some(TrustedProxies { networks, report: ProxyReport::ForwardedHeaders });
        }
        if listed.is_empty() {
            self.faults.add("proxy-protocol: needs trusted-proxies, because only they may send a PROXY header");
        }
        Some(TrustedProxies { networks, report: ProxyReport::ProxyProtocol })
    }

    fn segment_bytes(&mut self) -> Option<u64> {
        let text = self.resolved.one("segment-size")?;
        let bytes = self.faults.ok_or_add("segment-size", value::size(text, 16 * MIB, 16 * GIB))?;
        // A segment must hold a fragment plus its header, and a fragment can be as large as a whole blob (16 MiB).
        Some(bytes.max(SEGMENT_BYTES_DEFAULT_MIN))
    }

    fn root(&self) -> RootPairSource {
        RootPairSource {
            access_key: self.resolved.one("root-access-key").map(str::to_owned),
            access_key_file: self.path("root-access-key-file"),
            secret_key_file: self.path("root-secret-key-file"),
            secret_key: self.resolved.one("root-secret-key").map(|secret| Secret(secret.to_owned())),
            ..RootPairSource::default()
        }
    }

    /// Returns the configuration, or all errors that were found.
    fn finish<T>(self, config: Option<T>) -> Result<T, Faults> {
        self.faults.check()?;
        Ok(config.expect("every missing value has added an error to `faults`"))
    }
}

fn metadata_copies(text: &str) -> Result<MetadataCopies, String> {
    Ok(match value::choice(text, &["auto", "3", "5"])?.as_str() {
        "3" => MetadataCopies::Three,
        "5" => MetadataCopies::Five,
        _ => MetadataCopies::Auto,
    })
}

impl ServerConfig {
    pub fn from_resolved(resolved: &Resolved) -> Result<Self, Faults> {
        let mut reader = Reader::new(Role::Server, resolved);
        let (common, s3) = (reader.common(), reader.s3());
        // Only `cairn server` needs this check. The other roles can always use TLS on the admin port, because they have
        // a certificate from the cluster's authority.
        if common
            .as_ref()
            .is_some_and(|common| !common.admin_listen.ip().is_loopback() && common.admin_certificates.is_empty())
        {
            reader.faults.add(
                "admin-listen: an address other than loopback needs TLS: set admin-tls-certificate and admin-tls-key",
            );
        }
        let (data, region) = (reader.directories(), reader.required("region", value::region));
        let (segment_bytes, root) = (reader.segment_bytes(), reader.root());
        let disk_limits = reader.disk_limits();
        let (rebuild_after, members) = (reader.rebuild_after(), reader.members());
        let create_cluster = reader.required("create-cluster", value::boolean);
        let idle_upload_limit = reader.required("abort-idle-uploads", |text| {
            (text != "off").then(|| value::duration(text, Duration::from_secs(1))).transpose()
        });
        let finish_upgrade_after =
            reader.required("finish-upgrade-after", |text| value::duration(text, Duration::ZERO));
        let is_given = |key| resolved.with_source(key).is_some_and(|(_, source)| source != Source::Default);
        let marker_file = reader.path("marker-file");
        let config = || {
            Some(Self {
                common: common?,
                s3: s3?,
                data: data?,
                region: region?,
                region_is_given: is_given("region"),
                finish_upgrade_after: finish_upgrade_after?,
                idle_upload_limit: idle_upload_limit?,
                create_cluster: create_cluster?,
                create_cluster_is_given: is_given("create-cluster"),
                marker_file,
                segment_bytes,
                disk_limits: disk_limits?,
                rebuild_after: rebuild_after?,
                members: members?,
                root,
                root_pair_use: RootPairUse::FirstStart,
            })
        };
        let config = config();
        reader.finish(config)
    }
}

impl MetadataConfig {
    pub fn from_resolved(resolved: &Resolved) -> Result<Self, Faults> {
        let mut reader = Reader::new(Role::Metadata, resolved);
        let common = reader.common();
        let listen = reader.required("node-listen", value::address);
        let advertise = reader.advertise(listen);
        let metadata = reader.addresses("metadata");
        let data = reader.directories();
        if data.as_ref().is_some_and(|data| data.len() > 1) {
            reader.faults.add("data: a metadata node has exactly one directory");
        }
        let (rebuild_after, members) = (reader.rebuild_after(), reader.members());
        let certificates = reader.certificates();
        let config = || {
            let (listen, data) = (listen?, data?.into_iter().next()?);
            let advertise = advertise?;
            Some(Self {
                common: common?,
                certificates: certificates?,
                data,
                listen,
                advertise,
                metadata: metadata?,
                zone: resolved.one("zone").unwrap_or("").to_owned(),
                rebuild_after: rebuild_after?,
                members: members?,
            })
        };
        let config = config();
        reader.finish(config)
    }
}

impl StorageConfig {
    pub fn from_resolved(resolved: &Resolved) -> Result<Self, Faults> {
        let mut reader = Reader::new(Role::Storage, resolved);
        let common = reader.common();
        let listen = reader.required("node-listen", value::address);
        let advertise = reader.advertise(listen);
        let metadata = reader.addresses("metadata");
        let (data, segment_bytes) = (reader.directories(), reader.segment_bytes());
        let disk_limits = reader.disk_limits();
        let certificates = reader.certificates();
        let disk_calls_max = reader.disk_calls_max();
        let zone = resolved.one("zone").unwrap_or("").to_owned();
        let config = || {
            let listen = listen?;
            let advertise = advertise?;
            Some(Self {
                common: common?,
                certificates: certificates?,
                data: data?,
                listen,
                advertise,
                metadata: metadata?,
                zone,
                disk_calls_max: disk_calls_max?,
                segment_bytes,
                disk_limits: disk_limits?,
            })
        };
        let config = config();
        reader.finish(config)
    }
}

impl GatewayConfig {
    pub fn from_resolved(resolved: &Resolved) -> Result<Self, Faults> {
        let mut reader = Reader::new(Role::Gateway, resolved);
        let (common, s3, metadata) = (reader.common(), reader.s3(), reader.addresses("metadata"));
        reader.require_cluster_key();
        let certificates = reader.certificates();
        let disk_calls_max = reader.disk_calls_max();
        let config = || {
            let (s3, disk_calls_max) = (s3?, disk_calls_max?);
            Some(Self { common: common?, certificates: certificates?, s3, metadata: metadata?, disk_calls_max })
        };
        let config = config();
        reader.finish(config)
    }
}

impl ReplicatorConfig {
    pub fn from_resolved(resolved: &Resolved) -> Result<Self, Faults> {
        let mut reader = Reader::new(Role::Replicator, resolved);
        let (common, data_path, metadata) = (reader.common(), reader.data_path(), reader.addresses("metadata"));
        reader.require_cluster_key();
        let certificates = reader.certificates();
        let disk_calls_max = reader.disk_calls_max();
        let outbound_allow = reader.outbound_allow();
        let config = || {
            let (data_path, disk_calls_max) = (data_path?, disk_calls_max?);
            Some(Self {
                common: common?,
                certificates: certificates?,
                data_path,
                metadata: metadata?,
                disk_calls_max,
                outbound_allow,
            })
        };
        let config = config();
        reader.finish(config)
    }
}

/// Parses the `--data` argument of an admin command. The syntax is the same as for `cairn server`.
pub fn directories(given: &[String]) -> Result<Vec<PathBuf>> {
    list(given).and_then(|patterns| expand(&patterns)).map_err(|error| anyhow::anyhow!("data: {error}"))
}

fn expand(patterns: &[String]) -> Result<Vec<PathBuf>, String> {
    let mut directories = Vec::new();
    for pattern in patterns {
        directories.extend(braces::expand(pattern)?.into_iter().map(PathBuf::from));
    }
    Ok(directories)
}

fn minio_metrics(text: &str) -> Result<MinioMetrics, String> {
    Ok(match value::choice(text, &["off", "token", "public"])?.as_str() {
        "token" => MinioMetrics::Token,
        "public" => MinioMetrics::Public,
        _ => MinioMetrics::Off,
    })
}

fn plain_http(text: &str) -> Result<PlainHttp, String> {
    Ok(match value::choice(text, &["true", "false", "loopback"])?.as_str() {
        "true" => PlainHttp::Always,
        "false" => PlainHttp::Never,
        _ => PlainHttp::OnLoopback,
    })
}
