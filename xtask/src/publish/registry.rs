//! A repository in a container registry, reached through skopeo.
//!
//! skopeo finds the login itself: that of `skopeo login`, `podman login` or `docker login`, or the file that
//! `REGISTRY_AUTH_FILE` names. So no password passes through this program.

use std::fmt;
use std::net::Ipv4Addr;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::index::Index;
use super::record::sha256;
use crate::command;

/// The longest time for one call of skopeo, so that a silent registry ends the run. An image has about 50 MB.
const UPLOAD_TIMEOUT: &str = "--command-timeout=30m";
const LOOKUP_TIMEOUT: &str = "--command-timeout=2m";

#[derive(Debug)]
pub(super) struct Repository {
    /// With the port, if it has one.
    host: String,
    path: String,
}

impl Repository {
    /// Parses `HOST/PATH`. Registries know only small letters, so `ghcr.io/Owner/Cairn` becomes `ghcr.io/owner/cairn`.
    pub(super) fn parse(name: &str) -> Result<Self> {
        // The messages do not repeat the name, which may have a password in it.
        let name = name.to_ascii_lowercase();
        let (host, path) = name.split_once('/').unwrap_or_default();
        let (machine, port) = host.split_once(':').unwrap_or((host, "443"));
        ensure!(
            is_word(machine) && port.parse::<u16>().is_ok() && path.split('/').all(is_word),
            "TO must have the form HOST/OWNER/NAME, without a scheme, a login or a tag"
        );
        // skopeo would take any other first word for an owner on Docker Hub.
        ensure!(
            host.contains(['.', ':']) || host == "localhost",
            "TO must begin with the host of a registry, such as registry.example.com"
        );
        Ok(Self { host: host.to_owned(), path: path.to_owned() })
    }

    pub(super) fn with_suffix(&self, suffix: &str) -> Self {
        Self { host: self.host.clone(), path: format!("{}{suffix}", self.path) }
    }

    pub(super) fn is_on_this_machine(&self) -> bool {
        let machine = self.host.split(':').next().unwrap_or_default();
        machine == "localhost" || machine.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback())
    }

    /// Uploads an index with its images, and gives it no tag.
    pub(super) fn upload(&self, index: &Index) -> Result<()> {
        self.copy(index, &format!("@{}", index.digest)).with_context(|| {
            format!(
                "cannot upload to {self}, so no tag was set. Check that the registry is up, and that you are logged in \
                 (`skopeo login {}`)",
                self.host
            )
        })
    }

    /// Sets a tag, and reads it back.
    pub(super) fn tag(&self, index: &Index, tag: &str) -> Result<()> {
        let tagged = self.copy(index, &format!(":{tag}")).and_then(|()| self.digest_of(tag));
        let digest = tagged.with_context(|| format!("cannot set {self}:{tag}. Run the same command again"))?;
        ensure!(digest.as_ref() == Some(&index.digest), "{self}:{tag} does not point to the uploaded {}", index.digest);
        Ok(())
    }

    /// Returns the digest that a tag points to, or `None` if the registry says that the tag does not exist.
    pub(super) fn digest_of(&self, tag: &str) -> Result<Option<String>> {
        Ok(self.inspect(tag, &["--raw"])?.map(|manifest| format!("sha256:{}", sha256(&manifest))))
    }

    /// Returns the version in the labels of a tag's image, or an empty text if there is no such label. Returns `None`
    /// if the tag does not exist.
    pub(super) fn version_of(&self, tag: &str) -> Result<Option<String>> {
        if self.digest_of(tag)?.is_none() {
            return Ok(None);
        }
        let config = self.inspect(tag, &["--raw", "--config"])?;
        let config: Value = serde_json::from_slice(&config.with_context(|| format!("{self}:{tag} is incomplete"))?)?;
        let version = config["config"]["Labels"]["org.opencontainers.image.version"].as_str();
        Ok(Some(version.unwrap_or_default().to_owned()))
    }

    fn copy(&self, index: &Index, reference: &str) -> Result<()> {
        let mut skopeo = Command::new("skopeo");
        skopeo.args([UPLOAD_TIMEOUT, "copy", "--quiet", "--all", "--preserve-digests", "--retry-times=2"]);
        skopeo.arg(format!("--dest-tls-verify={}", !self.is_on_this_machine()));
        // skopeo would end a path at its first colon, so name the folder from inside.
        command::run_quietly(skopeo.current_dir(&index.folder).arg("oci:.").arg(format!("docker://{self}{reference}")))
    }

    fn inspect(&self, tag: &str, flags: &[&str]) -> Result<Option<Vec<u8>>> {
        let mut skopeo = Command::new("skopeo");
        skopeo.args([LOOKUP_TIMEOUT, "inspect"]).args(flags);
        skopeo.arg(format!("--tls-verify={}", !self.is_on_this_machine())).arg(format!("docker://{self}:{tag}"));
        let done = skopeo.output().context("cannot start skopeo")?;
        let said = String::from_utf8_lossy(&done.stderr);
        match done.status.success() {
            true => Ok(Some(done.stdout)),
            // The text of the error MANIFEST_UNKNOWN. Other registries, such as Harbor, have their own words for it.
            false if said.contains("manifest unknown") || self.is_unlisted(tag) => Ok(None),
            false => bail!("cannot read {self}:{tag}: {}", said.trim_end()),
        }
    }

    /// Returns whether the registry lists the tags, and this one is missing. Without a list, the tag may well exist.
    /// The list alone is not enough: Docker's registry has none for a repository without tags.
    fn is_unlisted(&self, tag: &str) -> bool {
        let mut skopeo = Command::new("skopeo");
        skopeo.args([LOOKUP_TIMEOUT, "list-tags"]).arg(format!("--tls-verify={}", !self.is_on_this_machine()));
        let done = skopeo.arg(format!("docker://{self}")).output().ok().filter(|done| done.status.success());
        let list = done.and_then(|done| serde_json::from_slice::<Value>(&done.stdout).ok());
        list.is_some_and(|list| list["Tags"].as_array().is_some_and(|tags| tags.iter().all(|listed| listed != tag)))
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.host, self.path)
    }
}

fn is_word(text: &str) -> bool {
    let is_plain = |character: char| character.is_ascii_alphanumeric();
    text.starts_with(is_plain) && text.chars().all(|character| is_plain(character) || "._-".contains(character))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capitals_become_small_letters() {
        let repository = Repository::parse("Registry.Example/Some-Owner/Cairn").unwrap();
        assert_eq!(repository.with_suffix("-minio").to_string(), "registry.example/some-owner/cairn-minio");
    }

    #[test]
    fn a_name_has_a_host_and_a_path_and_nothing_else() {
        for name in [
            "",
            "cairn",
            "owner/cairn",
            "a.example",
            "a.example/",
            "a.example//cairn",
            "a.example/cairn:1",
            "a.example/cairn@sha256:00",
            "a.example:port/cairn",
            "https://a.example/cairn",
            "user:secret@a.example/cairn",
        ] {
            let error = Repository::parse(name).unwrap_err().to_string();
            assert!(!error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn only_a_loopback_address_is_on_this_machine() {
        let is_local = |host| Repository::parse(&format!("{host}/cairn")).unwrap().is_on_this_machine();
        assert!(["localhost", "localhost:5000", "127.0.0.1:5000", "127.0.0.9"].into_iter().all(is_local));
        assert!(
            !["localhost.example", "127.0.0.1.example", "192.0.2.1:5000", "registry:5000"].into_iter().any(is_local)
        );
    }
}
