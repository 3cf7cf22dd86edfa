//! Connects an operator's command to the metadata nodes of a cluster.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_metadata::{Directory, MetadataClient, RemoteMetadata};
use cairn_node::{Survey, Trust};
use cairn_process::RealPlatform;
use cairn_rpc::{CallError, Peer};
use cairn_runtime::Context;
use cairn_types::{Address, Role};
use clap::{Arg, ArgAction, ArgMatches, value_parser};

/// Longest wait for the first answer of a metadata node.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The argument `--metadata`: addresses of the metadata nodes.
pub fn metadata_argument() -> Arg {
    Arg::new("metadata")
        .long("metadata")
        .env("CAIRN_METADATA")
        .value_delimiter(',')
        .action(ArgAction::Append)
        .required(true)
        .help("address:port of every metadata node")
}

/// The argument `--certificates`: the directory with the operator's certificate.
pub fn certificates_argument() -> Arg {
    Arg::new("certificates")
        .long("certificates")
        .env("CAIRN_CERTIFICATES")
        .value_name("DIRECTORY")
        .value_parser(value_parser!(PathBuf))
        .required(true)
        .help("directory with an operator's tls.crt, tls.key and ca.crt, as made by `cairn cluster cert init`")
}

/// The addresses of metadata nodes, and the directory of the operator's certificate.
pub struct Contacts {
    pub(super) metadata: Vec<String>,
    pub(super) certificates: PathBuf,
}

impl Contacts {
    pub fn of(matches: &ArgMatches) -> Result<Self> {
        let metadata = matches.get_many::<String>("metadata").into_iter().flatten().cloned().collect();
        let certificates = matches.get_one::<PathBuf>("certificates").cloned();
        let missing = "an operator's certificate is needed: name its directory with --certificates";
        Ok(Self { metadata, certificates: certificates.context(missing)? })
    }

    pub(super) fn addresses(&self) -> Result<Vec<Address>> {
        self.metadata.iter().map(|text| Ok(text.parse()?)).collect()
    }

    /// Loads the operator's certificate, for connections to the nodes of the cluster.
    pub fn trust(&self, context: &Context) -> Result<Trust> {
        Trust::open(context, Arc::new(RealPlatform), &self.certificates, Role::Operator)
    }

    /// Returns a client of the metadata nodes. Fails at once if the connections to all reachable nodes fail because of
    /// a certificate, whether ours or the node's.
    pub async fn client(&self, context: &Context) -> Result<MetadataClient> {
        let trust = self.trust(context)?;
        self.check_certificates(context, &trust).await?;
        let directory = Directory::new();
        cairn_node::find(context, trust, self.addresses()?, None, directory.clone());
        Ok(MetadataClient::new(context.clone(), directory))
    }

    /// Like `trust`, but first asks the metadata nodes which certificates are revoked and which nodes are removed. The
    /// returned `Trust` refuses such peers. Works even if the root shard has no leader. Without metadata addresses, it
    /// behaves exactly like `trust`.
    pub async fn informed_trust(&self, context: &Context) -> Result<Trust> {
        let trust = self.trust(context)?;
        if !self.metadata.is_empty() && !Survey::new(context, trust.clone()).learn_refusals(&self.addresses()?).await {
            self.check_certificates(context, &trust).await?;
            bail!(
                "cannot read the revoked certificates: no member answers at {} (set by --metadata or CAIRN_METADATA)",
                self.metadata.join(", ")
            );
        }
        Ok(trust)
    }

    /// Calls the metadata nodes. Fails if the calls to all reachable nodes are refused, which usually means a problem
    /// with a certificate. Succeeds if no node can be reached at all.
    async fn check_certificates(&self, context: &Context, trust: &Trust) -> Result<()> {
        let (transport, mut refusals) = (trust.metadata_transport(), Vec::new());
        for address in self.addresses()? {
            let node = RemoteMetadata::new(Arc::clone(&transport), Peer::contact(address.clone()));
            match node.probe(context.clock.now() + ANSWER_WAIT_MAX).await {
                Ok(_) => return Ok(()),
                Err(CallError::Failed(failure)) => refusals.push(format!("cannot call {address}: {failure}")),
                Err(_) => {}
            }
        }
        if !refusals.is_empty() {
            bail!(refusals.join("\n"));
        }
        Ok(())
    }
}
