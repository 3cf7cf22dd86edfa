//! Takes over a directory that `cairn cluster up` made in format 0, when clusters had no certificates.
//!
//! # Crash
//! Each step may be repeated. `cluster.json` records the first half when it names the operator's certificate, and the
//! second half when `has_empty_metadata_nodes` is gone.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use cairn_directories as directories;
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials;
use cairn_node::format0;
use cairn_types::Role;

use super::Contacts;
use super::cert_directory::{CertificateDirectory, OPERATOR};
use super::file::{ClusterFile, ProcessEntry};
use super::layout::{CERTIFICATES, cluster_key_file};

/// Converts the metadata, and gives each process a certificate. All processes must be stopped.
pub(super) fn convert(directory: &Path, file: &mut ClusterFile) -> Result<()> {
    let directory = &directory.canonicalize().with_context(|| format!("cannot find {}", directory.display()))?;
    let metadata = file.processes.iter().filter(|process| process.role == "metadata");
    let data: Vec<PathBuf> = metadata.flat_map(|process| process.data.clone()).filter(|path| path.exists()).collect();
    let storage = file.processes.iter().filter(|process| process.role == "storage").flat_map(|process| &process.data);
    // The storage node itself reports a directory that cannot be read.
    let claims: Vec<_> = storage.filter_map(|path| directories::known_node_claim(path).ok().flatten()).collect();
    let key = ClusterKeySource::File(cluster_key_file(directory));
    let converted = cairn_process::run_client(async |context| format0::convert(&context, &data, &key, &claims).await)?;
    converted.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));

    let certificates = CertificateDirectory::create(&directory.join(CERTIFICATES))?;
    for process in &file.processes {
        let role = Role::named(&process.role).with_context(|| format!("{} has an unknown role", process.name))?;
        certificates.issue_if_missing(role, &process.name)?;
        name_certificates(process, &certificates.folder_of(&process.name))?;
    }
    file.operator_certificates = certificates.folder_of(OPERATOR);
    file.has_empty_metadata_nodes = true;
    file.write(directory)?;
    println!("the cluster is converted from format 0. Once it runs, use `cairn cluster upgrade finish`");
    Ok(())
}

/// Replaces the setting `name` of a process by the setting `certificates`. Keeps all other lines.
fn name_certificates(process: &ProcessEntry, folder: &Path) -> Result<()> {
    let path = &process.config;
    let old = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let kept = old.lines().filter(|line| !line.starts_with("name = ") && !line.starts_with("certificates = "));
    let mut text = format!("certificates = {folder:?}\n");
    if process.role == "gateway" && !old.contains("stop-delay") {
        // A trial cluster has no load balancer to wait for.
        text += "stop-delay = \"0s\"\n";
    }
    text.extend(kept.map(|line| format!("{line}\n")));
    credentials::write_private(path, &text)
}

/// Adds the metadata nodes that the conversion has left empty. The node that has the metadata stays as it is.
pub(super) fn add_metadata_nodes(contacts: &Contacts) -> Result<()> {
    cairn_process::run_client(async |context| {
        let (trust, client) = (contacts.trust(&context)?, contacts.client(&context).await?);
        for address in &contacts.metadata {
            cairn_node::add_metadata_node(&context, &client, &trust, address).await?;
        }
        Ok(())
    })
}
