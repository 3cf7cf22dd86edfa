//! `cairn kubernetes prepare`: gives a new pod its certificate and its zone.
//!
//! It runs as an init container. No other container of the pod mounts the certificate authority's key or a token for
//! the Kubernetes API. The command writes its results to a directory in memory, which the pod's main container reads.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow};
use cairn_cluster::LIFETIME_DEFAULT;
use cairn_directories::credentials::write_private;
use cairn_tls::{AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateOrder, Identity, KEY_FILE};
use cairn_types::Role;
use clap::{ArgAction, ArgMatches, Command};

use super::api::Api;
use super::{directory_option, option, read, value};

/// Name of the entry in the Kubernetes secret that holds the issuing authority's key and certificate.
pub(super) const ISSUER_FILE: &str = "authority.pem";

/// The configuration file that holds the zone.
const ZONE_FILE: &str = "zone.toml";

pub(super) fn command() -> Command {
    Command::new("prepare").about("Gives a new pod its certificate, and the zone of its machine").args([
        option("role", "role in the certificate").required(true).value_parser(Role::ALL.map(Role::name)),
        option("name", "name in the certificate").required(true),
        option("host", "host name under which tools reach the admin port").action(ArgAction::Append),
        option("machine", "name of the pod's machine in Kubernetes"),
        option("zone-label", "label of the machine that names its zone").requires("machine"),
        directory_option("authority", "/etc/cairn/authority", "directory with authority.pem and ca.crt"),
        directory_option("dir", "/run/cairn", "directory for tls.crt, tls.key, ca.crt and zone.toml"),
    ])
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let (secret, directory) = (value::<PathBuf>(matches, "authority"), value::<PathBuf>(matches, "dir"));
    if let Some(label) = matches.get_one::<String>("zone-label") {
        let name = value::<String>(matches, "machine");
        let machine = Api::of_this_pod()?.get("nodes", name)?.with_context(|| format!("no Kubernetes node {name}"))?;
        let zone = machine["metadata"]["labels"][label].as_str().unwrap_or_default();
        let mut settings = String::new();
        if zone.is_empty() {
            println!("{name} has no label {label}, so this pod has no zone");
        } else {
            // Label values have only letters, digits and `-_.`, so they need no escaping.
            settings = format!("zone = \"{zone}\"\n");
        }
        write_private(&directory.join(ZONE_FILE), &settings)?;
    }
    let role = Role::named(value::<String>(matches, "role")).expect("clap checks the role");
    let hosts = matches.get_many("host").into_iter().flatten().cloned().collect();
    let authority =
        AuthoritySecret { issuer: read(&secret.join(ISSUER_FILE))?, trusted: read(&secret.join(AUTHORITIES_FILE))? };
    authority.issue(role, value::<String>(matches, "name"), hosts, directory)
}

/// The content of the Kubernetes secret that holds the certificate authority, as PEM.
pub(super) struct AuthoritySecret {
    pub(super) issuer: String,
    /// The certificates of all trusted authorities. There are two while the authority is being replaced.
    pub(super) trusted: String,
}

impl AuthoritySecret {
    /// Writes a new key and certificate into `directory`. Prints the serial number, which a revocation needs.
    pub(super) fn issue(&self, role: Role, name: &str, hosts: Vec<String>, directory: &Path) -> Result<()> {
        let identity = Identity::new(role, name).map_err(|reason| anyhow!(reason))?;
        let authority = Authority::parse(&self.issuer).with_context(|| format!("cannot read {ISSUER_FILE}"))?;
        let issued = authority.issue(&CertificateOrder { identity, hosts, lifetime: LIFETIME_DEFAULT })?;
        write_private(&directory.join(AUTHORITIES_FILE), &self.trusted)?;
        write_private(&directory.join(KEY_FILE), &issued.key_pem)?;
        write_private(&directory.join(CERTIFICATE_FILE), &issued.certificate_pem)?;
        println!("{} has the certificate {}", issued.facts.identity, issued.facts.serial);
        Ok(())
    }
}
