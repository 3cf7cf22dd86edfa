//! `minio server`: translates MinIO's flags and variables, and runs `cairn server`. All other settings come from the
//! `CAIRN_*` variables.

mod default_buckets;
mod kms_key;
mod ownership;
mod privileges;
mod settings;
mod stale_uploads;
mod variables;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, ToSocketAddrs as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use cairn_config::{PublicUrl, Role, RootPairUse, ServerConfig};
use cairn_directories as directories;
use cairn_directories::credentials::{self, RootPair, RootPairSource, Secret};
use cairn_model::identity::PairRules;
use cairn_node::minio_admin::settings::{Values, api};
use cairn_s3::address::{AddressStyles, Addressing};
use cairn_tls::CertificateFiles;
use clap::{Arg, ArgAction, CommandFactory as _, FromArgMatches as _, Parser};

use self::default_buckets::DefaultBuckets;
use self::kms_key::NamedKey;
use self::variables::{Variables, switch_state};
use super::go_flags::respell;

/// MinIO's user and password if none are set.
const DEFAULT_CREDENTIAL: &str = "minioadmin";

/// MinIO's flags for tuning and for its log files. Each takes a value, and is ignored with a warning.
const IGNORED_FLAGS: [&str; 14] = [
    "conn-user-timeout",
    "crossdomain-xml",
    "dns-cache-ttl",
    "idle-timeout",
    "listeners",
    "log-dir",
    "log-prefix",
    "log-size",
    "max-idle-conns-per-host",
    "memlimit",
    "read-header-timeout",
    "recv-buf-size",
    "send-buf-size",
    "shutdown-timeout",
];

/// Runs `cairn server` with the flags and variables of MinIO
#[derive(Parser)]
#[command(name = "minio", display_name = "cairn", version, args_override_self = true)]
struct Minio {
    #[arg(value_name = "COMMAND", value_parser = ["server"])]
    _command: Option<String>,
    /// One directory for each disk, such as /data or /data{1...4}
    directories: Vec<String>,
    /// Address of S3; by default :9000
    #[arg(long)]
    address: Option<String>,
    /// Address of the console; by default :9001
    #[arg(long)]
    console_address: Option<String>,
    /// Folder with public.crt and private.key; by default ~/.minio/certs
    #[arg(short = 'S', long)]
    certs_dir: Option<PathBuf>,
    /// Folder that contains the folder `certs`
    #[arg(short = 'C', long)]
    config_dir: Option<PathBuf>,
    /// Write the log as JSON
    #[arg(long)]
    json: bool,
    /// Has no effect
    #[arg(short = 'q', long = "quiet", visible_aliases = ["anonymous", "compat", "no-compat", "log-compress"])]
    _quiet: bool,
}

pub(super) fn run(command_line: Vec<OsString>) -> Result<()> {
    let ignored = IGNORED_FLAGS.map(|name| Arg::new(name).long(name).action(ArgAction::Set).hide(true));
    let command = Minio::command().args(ignored);
    let command_line = respell(&command, command_line);
    let matches = command.get_matches_from(command_line);
    let mut minio = Minio::from_arg_matches(&matches)?;
    let mut variables = Variables::read()?;
    let of_bitnami = variables.take(&["MINIO_SCHEME"]).filter(|scheme| scheme == "https").map(|_| "/certs".into());
    minio.certs_dir = minio.certs_dir.or(of_bitnami);
    let (mut config, api_values) = minio.server_config(&mut variables)?;
    let kms_key = NamedKey::read(&mut variables, &mut config)?;
    let settings = settings::read(&mut variables, &minio.certificate_folder().join("CAs"), &api_values)?;
    let root = choose_root_pair(&mut config, &mut variables)?;
    let list = variables.take(&["MINIO_DEFAULT_BUCKETS"]).unwrap_or_default();
    let mut buckets = DefaultBuckets::parse(&list, &root).context("MINIO_DEFAULT_BUCKETS")?;
    config.data.iter().try_for_each(|directory| directories::refuse_minio_data(directory))?;

    // Up to here nothing was changed, and no port was opened.
    buckets.add_folders(&config.data[0])?;
    let privileges::Remarks { changes, mut warnings } = privileges::drop_root(&mut config)?;
    let ignored = IGNORED_FLAGS.iter().filter(|name| matches.contains_id(name)).map(|name| format!("--{name}"));
    warnings.extend(ignored.chain(variables.unused()).map(|name| format!("{name} is ignored")));
    settle_admin_port(&mut config)?;
    cairn_process::run_process(Role::Server, &config.common.clone(), async |mut process| {
        for change in changes {
            tracing::info!("{change}");
        }
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        process.before_serving = vec![Box::new(kms_key), Box::new(settings), Box::new(buckets)];
        Box::pin(cairn_node::start_server(process, config)).await
    })
}

impl Minio {
    /// Also returns the values that win over those of `mc admin config set api`.
    fn server_config(&self, variables: &mut Variables) -> Result<(ServerConfig, Values)> {
        let address = self.address.clone().or_else(|| variables.take(&["MINIO_ADDRESS", "MINIO_API_PORT_NUMBER"]));
        let address = address.or_else(|| std::env::var("CAIRN_LISTEN").ok());
        let binding_region = variables.take(&["MINIO_REGION", "MINIO_SITE_REGION"]);
        // MinIO ignores this variable, and accepts every region. Existing volumes have it as their region's name.
        let region_name = if binding_region.is_none() { variables.take(&["MINIO_REGION_NAME"]) } else { None };
        let is_only_named = region_name.is_some();
        let values = [
            ("listen", Some(listen_address(address.as_deref().unwrap_or(":9000"))?.to_string())),
            ("console-listen", self.console_listen(variables)?),
            ("public-url", variables.take(&["MINIO_SERVER_URL"]).filter(|url| is_public_url(url))),
            ("region", binding_region.or(region_name).as_deref().and_then(region)),
            ("cors-origins", variables.take(&["MINIO_API_CORS_ALLOW_ORIGIN"])),
            ("domain", variables.take(&["MINIO_DOMAIN"]).as_deref().map(without_ports)),
            ("abort-idle-uploads", stale_uploads::expiry(variables)?),
            ("log-format", self.json.then(|| "json".to_owned())),
        ];
        let mut flags = BTreeMap::from([("data", self.data(variables)?)]);
        flags.extend(values.into_iter().filter_map(|(key, value)| Some((key, vec![value?]))));
        let file = std::env::var_os("CAIRN_CONFIG").map(PathBuf::from);
        let mut resolved = cairn_config::resolve(Role::Server, flags, file.as_deref())?;
        // MinIO's defaults, which show in no compose file.
        resolved.replace_default("acl-sharing", "false");
        resolved.replace_default("abort-idle-uploads", "24h");
        resolved.replace_default("minio-lifecycle", "true");
        resolved.replace_default("minio-rules", "true");
        let is_public =
            variables.take(&["MINIO_PROMETHEUS_AUTH_TYPE"]).is_some_and(|kind| kind.eq_ignore_ascii_case("public"));
        resolved.replace_default("minio-metrics", if is_public { "public" } else { "token" });
        resolved.replace_default("allow-sigv2", "true");
        resolved.replace_default("insecure-console", "true");
        resolved.replace_default("cors-origins", "*");
        if is_only_named || !resolved.is_given("region") {
            resolved.replace_default("any-region", "true");
        }
        let mut config = ServerConfig::from_resolved(&resolved)?;
        Addressing::new(config.s3.domains.iter().cloned(), AddressStyles::Both).context("MINIO_DOMAIN")?;
        config.s3.console.answers_every_path = true;
        config.s3.certificates.extend(self.certificates()?);
        let keys = [(api::ORIGINS, "cors-origins"), (api::EXPIRY, "abort-idle-uploads")];
        let given = keys.into_iter().filter(|(_, setting)| resolved.is_given(setting));
        Ok((config, given.map(|(key, setting)| (key.to_owned(), resolved.list(setting).join(","))).collect()))
    }

    fn console_listen(&self, variables: &mut Variables) -> Result<Option<String>> {
        let names = ["MINIO_CONSOLE_ADDRESS", "MINIO_CONSOLE_PORT_NUMBER"];
        let address = self.console_address.clone().or_else(|| variables.take(&names));
        if variables.take(&["MINIO_BROWSER"]).is_some_and(|switch| switch_state(&switch) == Some(false)) {
            return Ok(Some("off".to_owned()));
        }
        Ok(address.as_deref().map(listen_address).transpose()?.map(|address| address.to_string()))
    }

    fn data(&self, variables: &mut Variables) -> Result<Vec<String>> {
        let mut data = self.directories.clone();
        if data.is_empty() {
            // Compose files for Bitnami's MinIO image give no command line, and mount their volume below /bitnami.
            let default = if Path::new("/bitnami").exists() { "/bitnami/minio/data" } else { "/data" };
            let named =
                variables.take(&["MINIO_VOLUMES", "MINIO_DATA_DIR"]).or_else(|| std::env::var("CAIRN_DATA").ok());
            data.extend(named.as_deref().unwrap_or(default).split_whitespace().map(str::to_owned));
        }
        if data.iter().any(|one| one.contains("://")) || variables.take(&["MINIO_DISTRIBUTED_NODES"]).is_some() {
            bail!(
                "this command runs a single server, so its disks must be local directories. For several machines, \
                 see \"A cluster of many processes\" in docs/deploy/cluster.md"
            );
        }
        Ok(data)
    }

    fn certificate_folder(&self) -> PathBuf {
        let home = self.config_dir.clone().unwrap_or_else(|| std::env::home_dir().unwrap_or_default().join(".minio"));
        self.certs_dir.clone().unwrap_or_else(|| home.join("certs"))
    }

    /// Returns the TLS files in MinIO's certificate folder (by default `~/.minio/certs`), followed by those in its
    /// subfolders. Returns nothing if the top folder has neither `public.crt` nor `private.key`.
    fn certificates(&self) -> Result<Vec<CertificateFiles>> {
        let top = self.certificate_folder();
        let files =
            |folder: &Path| CertificateFiles { chain: folder.join("public.crt"), key: folder.join("private.key") };
        let first = files(&top);
        if !first.chain.exists() && !first.key.exists() {
            if self.certs_dir.is_some() {
                eprintln!("minio: TLS is off, because {} has no public.crt and private.key", top.display());
            }
            return Ok(Vec::new());
        }
        let entries = std::fs::read_dir(&top).with_context(|| format!("cannot read {}", top.display()))?;
        // Skip hidden folders: Kubernetes keeps copies of a mounted secret in them.
        let visible = entries.flatten().filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
        let others = visible.map(|entry| files(&entry.path())).filter(|files| files.key.exists());
        Ok([first].into_iter().chain(others).collect())
    }
}

/// Checks the name of a region. MinIO also takes names such as `EU_1`, which Cairn cannot store. The server then has no
/// region of its own, so it accepts the signatures for that name too.
fn region(name: &str) -> Option<String> {
    cairn_config::region(name).inspect_err(|fault| eprintln!("minio: every region is accepted, because {fault}")).ok()
}

fn is_public_url(url: &str) -> bool {
    PublicUrl::parse(url).inspect_err(|fault| eprintln!("minio: MINIO_SERVER_URL is ignored: it {fault}")).is_ok()
}

/// Removes the ports from a list of domains such as `localhost:9000,s3.test`. A domain applies to every port.
fn without_ports(domains: &str) -> String {
    let hosts = domains.split(',').map(|domain| match domain.trim().rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => domain,
    });
    hosts.collect::<Vec<_>>().join(",")
}

/// Reads the root key pair, and puts it into `config`. Call this before `drop_root`, because the pair may be in files
/// that only the Unix user root can read.
fn choose_root_pair(config: &mut ServerConfig, variables: &mut Variables) -> Result<RootPair> {
    let given = match variables.take_root_pair()? {
        Some(pair) => Some(pair),
        None => credentials::configured_even_if_weak(&config.root)?,
    };
    // The default pair applies only to a new cluster, and never replaces a stored pair. Otherwise an operator who
    // forgets to set the variables would open an existing cluster to everybody.
    config.root_pair_use = if given.is_some() { RootPairUse::EveryStart } else { RootPairUse::FirstStart };
    let default = || RootPair { access_key: DEFAULT_CREDENTIAL.into(), secret_key: DEFAULT_CREDENTIAL.into() };
    let pair = given.unwrap_or_else(default);
    config.root = RootPairSource {
        access_key: Some(pair.access_key.clone()),
        secret_key: Some(Secret(pair.secret_key.clone())),
        rules: PairRules::Minio,
        ..RootPairSource::default()
    };
    Ok(pair)
}

/// Parses `HOST:PORT`. `:PORT` and `PORT` mean all addresses of the machine.
fn listen_address(text: &str) -> Result<SocketAddr> {
    // Remove quotes. If a compose file gives the command as a list, no shell has removed them.
    let text = text.trim_matches(['"', '\'']);
    let (host, port) = text.rsplit_once(':').unwrap_or(("", text));
    // If `bindv6only` is 0, a socket on `[::]` accepts both IPv4 and IPv6.
    let serves_both = std::fs::read("/proc/sys/net/ipv6/bindv6only").is_ok_and(|value| value.starts_with(b"0"));
    let host = match host {
        "" | "0.0.0.0" if serves_both => "[::]",
        "" => "0.0.0.0",
        host => host,
    };
    let address = format!("{host}:{port}").to_socket_addrs().ok().and_then(|all| all.min_by_key(SocketAddr::is_ipv6));
    address.with_context(|| format!("{text:?} is not an address such as :9000"))
}

/// If the default admin port is already in use, chooses a free port instead. For example, a compose file for MinIO may
/// use 9002 for something else.
fn settle_admin_port(config: &mut ServerConfig) -> Result<()> {
    let wanted = config.common.admin_listen;
    let others = [Some(config.s3.listen), config.s3.console.listen.address()];
    if ["CAIRN_ADMIN_LISTEN", "CAIRN_CONFIG"].iter().all(|name| std::env::var_os(name).is_none())
        && (others.iter().flatten().any(|other| other.port() == wanted.port()) || TcpListener::bind(wanted).is_err())
    {
        config.common.admin_listen = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    }
    Ok(())
}
