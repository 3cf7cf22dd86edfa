//! `cairn kubernetes setup`: creates the Kubernetes secrets and the Cairn cluster of an installation, once.
//!
//! The last step creates the config map `NAME-setup-done`. After that, the command only checks that the secrets exist.
//! So the command never replaces a lost secret with a new one, or lost metadata with an empty cluster.
//!
//! # Crash
//! Each step can be repeated. Secrets are only created, never changed. The command reads the secrets back from
//! Kubernetes before it makes the cluster. So a second attempt uses the same values as the first.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_cluster::{Contacts, InitRequest, Initialised, grow, initialise, metadata_argument};
use cairn_directories::CLUSTER_KEY_FILE;
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials::{self, RootPairSource, Secret};
use cairn_model::ClusterKey;
use cairn_tls::{AUTHORITIES_FILE, Authority};
use cairn_types::Role;
use clap::{ArgMatches, Command, value_parser};
use serde_json::{Value, json};

use super::api::{Api, in_own_namespace};
use super::prepare::{AuthoritySecret, ISSUER_FILE};
use super::{directory_option, option, value};

const ACCESS_KEY: &str = "access-key";
const SECRET_KEY: &str = "secret-key";

pub(super) fn command() -> Command {
    Command::new("setup").about("Makes the secrets and the cluster of an installation, unless they exist").args([
        option("name", "name of the installation; the names of its secrets begin with it").required(true),
        option("authority", "existing secret with authority.pem and ca.crt"),
        option("cluster-key", "existing secret with cluster-key"),
        option("root", "existing secret with access-key and secret-key"),
        metadata_argument().required(false).help("address:port of each first metadata node, to make a cluster of them"),
        option("region", "name of the region").default_value("us-east-1"),
        option("disks", "number of disks to wait for").default_value("1").value_parser(value_parser!(usize)),
        directory_option("certificates", "/run/cairn", "directory for the certificate that this command uses"),
    ])
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let (api, config_maps) = (Api::of_this_pod()?, in_own_namespace("configmaps")?);
    let marker = format!("{}-setup-done", value::<String>(matches, "name"));
    let is_done = api.get(&config_maps, &marker)?.is_some();
    let setup = Setup { api, matches, is_done };
    let secrets = setup.secrets()?;
    if is_done {
        println!("the config map {marker} exists, so the setup was done before. Nothing was changed");
        return Ok(());
    }
    if matches.contains_id("metadata") {
        make_cluster(matches, &secrets)?;
    }
    setup.api.create(&config_maps, &json!({ "metadata": { "name": marker } }))?;
    println!("the setup is done");
    Ok(())
}

struct Setup<'a> {
    api: Api,
    matches: &'a ArgMatches,
    is_done: bool,
}

struct Secrets {
    authority: AuthoritySecret,
    cluster_key: ClusterKeySource,
    root: RootPairSource,
}

impl Setup<'_> {
    fn secrets(&self) -> Result<Secrets> {
        let (entropy, new) = (cairn_runtime::production::system_entropy(), Authority::generate()?);
        let pair = credentials::generate(&entropy);
        let authority = self.secret(
            "authority",
            &json!({ ISSUER_FILE: new.secret_pem().as_str(), AUTHORITIES_FILE: new.certificate_pem() }),
        )?;
        let key = self.secret("cluster-key", &json!({ CLUSTER_KEY_FILE: ClusterKey::generate(&entropy).as_str() }))?;
        let root = self.secret("root", &json!({ ACCESS_KEY: pair.access_key, SECRET_KEY: pair.secret_key }))?;
        Ok(Secrets {
            authority: AuthoritySecret {
                issuer: entry(&authority, ISSUER_FILE)?,
                trusted: entry(&authority, AUTHORITIES_FILE)?,
            },
            cluster_key: ClusterKeySource::Value(Secret(entry(&key, CLUSTER_KEY_FILE)?)),
            root: RootPairSource {
                access_key: Some(entry(&root, ACCESS_KEY)?),
                secret_key: Some(Secret(entry(&root, SECRET_KEY)?)),
                ..RootPairSource::default()
            },
        })
    }

    /// Returns the Kubernetes secret for `purpose`, which is "authority", "cluster-key" or "root". During the first
    /// setup, a missing secret is made from `new_entries`, unless the operator has given the name of a secret on the
    /// command line.
    fn secret(&self, purpose: &str, new_entries: &Value) -> Result<Value> {
        let secrets = in_own_namespace("secrets")?;
        if let Some(name) = self.matches.get_one::<String>(purpose) {
            return self.api.get(&secrets, name)?.with_context(|| format!("the secret {name} is missing: create it"));
        }
        let name = format!("{}-{purpose}", value::<String>(self.matches, "name"));
        let new = json!({ "metadata": { "name": name }, "stringData": new_entries });
        if !self.is_done && self.api.create(&secrets, &new)? {
            println!("made the secret {name}: keep a copy outside Kubernetes");
        }
        self.api.get(&secrets, &name)?.with_context(|| format!("the secret {name} is lost: restore it from your copy"))
    }
}

fn entry(secret: &Value, key: &str) -> Result<String> {
    let text = secret["data"][key].as_str().and_then(|encoded| String::from_utf8(STANDARD.decode(encoded).ok()?).ok());
    let text = text.with_context(|| format!("the secret {} has no text under {key}", secret["metadata"]["name"]))?;
    Ok(text.trim_end().to_owned())
}

fn make_cluster(matches: &ArgMatches, secrets: &Secrets) -> Result<()> {
    secrets.authority.issue(Role::Operator, "setup", Vec::new(), value::<PathBuf>(matches, "certificates"))?;
    let request = InitRequest {
        contacts: Contacts::of(matches)?,
        region: value::<String>(matches, "region").clone(),
        pair: &credentials::configured(&secrets.root)?.expect("both keys are set"),
        cluster_key: &secrets.cluster_key,
    };
    ensure!(
        matches!(initialise(&request)?, Initialised::Created),
        "the volumes hold a cluster that was made with other secrets: restore those secrets"
    );
    grow(&request.contacts, *value(matches, "disks"))
}
