//! Creates buckets at the start, when Cairn is run as `minio server` to replace MinIO. The buckets come from the
//! variable `MINIO_DEFAULT_BUCKETS`, and from folders in the data directory.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use async_trait::async_trait;
use cairn_directories::credentials::{RootPair, Secret};
use cairn_directories::{self as directories, CLUSTER_KEY_FILE, OWN_NAMES};
use cairn_gateway::Gateway;
use cairn_http_client::{Endpoint, Origin, Trust};
use cairn_node::BeforeServing;
use cairn_runtime::Context;
use cairn_runtime::select::{Either, select};
use cairn_s3_client::anonymous::{self, Access};
use cairn_s3_client::{Keys, S3Client};
use cairn_tls::CertificateFiles;
use cairn_types::BucketName;
use clap::ValueEnum as _;
use http::HeaderMap;

pub(super) struct DefaultBuckets {
    wanted: BTreeMap<String, Access>,
    /// The folders in the data directory that become buckets, as they would in MinIO. A folder is removed only after
    /// its bucket exists. So if the server crashes before that, the next start still finds the folder.
    folders: Vec<PathBuf>,
    access_key: String,
    secret_key: Secret,
}

impl DefaultBuckets {
    /// Parses a list such as `a,b:public`: a private bucket `a` and a public bucket `b`. Semicolons and spaces also
    /// separate items, as in Bitnami's MinIO image.
    pub(super) fn parse(list: &str, root: &RootPair) -> Result<Self> {
        let mut wanted = BTreeMap::new();
        for item in list.split([',', ';', ' ']).map(str::trim).filter(|item| !item.is_empty()) {
            let (name, access) = item.split_once(':').unwrap_or((item, "none"));
            BucketName::parse_narrow(name).with_context(|| format!("{name:?} cannot be the name of a bucket"))?;
            let Ok(access) = Access::from_str(access, true) else {
                bail!("{access:?} is not one of none, download, upload, public");
            };
            wanted.insert(name.to_owned(), access);
        }
        let (access_key, secret_key) = (root.access_key.clone(), Secret(root.secret_key.clone()));
        Ok(Self { wanted, folders: Vec::new(), access_key, secret_key })
    }

    /// Adds a bucket for each folder that somebody has made in a data directory. An empty folder is removed once its
    /// bucket exists. A folder with files is not removed, and it gets a bucket only at the first start. Otherwise each
    /// start would create the bucket again, even after a user has deleted that bucket.
    pub(super) fn add_folders(&mut self, directory: &Path) -> Result<()> {
        // Ignore an unreadable directory here. The server reports it when it starts.
        let Ok(entries) = std::fs::read_dir(directory) else { return Ok(()) };
        let is_new = !directory.join(CLUSTER_KEY_FILE).exists()
            && matches!(directories::known_claim(directory), Ok(None))
            && matches!(directories::has_metadata(directory), Ok(false));
        for entry in entries.flatten() {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let is_own = OWN_NAMES.contains(&name.as_str());
            let counts = is_new || (!is_own && matches!(directories::first_file(&path), Ok(None)));
            if !counts || !path.is_dir() || BucketName::parse_narrow(&name).is_err() {
                continue;
            }
            // Cairn needs names such as `metadata` for its own files, so remove such a folder before the server starts.
            // The removal fails unless the folder is empty.
            if is_own {
                std::fs::remove_dir(&path)
                    .with_context(|| format!("Cairn needs the name {}: move that folder away", path.display()))?;
            } else {
                self.folders.push(path);
            }
            self.wanted.entry(name).or_insert(Access::Private);
        }
        Ok(())
    }

    async fn make_with(&self, client: &S3Client) -> Result<()> {
        for (name, access) in &self.wanted {
            // An existing bucket keeps its policy: its owner may have made it private on purpose.
            if client.make_bucket(name, HeaderMap::new()).await? {
                anonymous::set(client, name, *access).await?;
                tracing::info!(?access, "made the bucket {name}");
            }
        }
        for folder in &self.folders {
            if let Err(error) = std::fs::remove_dir(folder) {
                let folder = folder.display();
                tracing::warn!(%error, "files in {folder} do not become objects: copy them with `mc mirror`");
            }
        }
        Ok(())
    }
}

#[async_trait]
impl BeforeServing for DefaultBuckets {
    /// Makes the missing buckets with ordinary S3 requests. The requests go through a temporary port, because a health
    /// check on the real port must not succeed before the buckets exist.
    async fn run(&self, context: &Context, gateway: &Gateway, tls: &[CertificateFiles]) -> Result<()> {
        let listener = context.net.listen((Ipv4Addr::LOCALHOST, 0).into()).await?;
        let scheme = if tls.is_empty() { "http" } else { "https" };
        let url = format!("{scheme}://{}", listener.local_address()?).parse()?;
        let keys = Keys { access_key: self.access_key.clone(), secret_key: self.secret_key.0.clone() };
        let client = S3Client::new(context, Endpoint::new(Origin::of(&url)?, &Trust::Any)?, Some(keys));
        match select(self.make_with(&client), gateway.serve(listener)).await {
            Either::Left(made) => made.context("cannot make the default buckets as MINIO_ROOT_USER"),
            Either::Right(()) => bail!("the server was stopped while it made the default buckets"),
        }
    }
}
