//! The directory in which `cairn cluster cert` keeps a certificate authority and its certificates.
//!
//! ```text
//! ca/current.pem          key and certificate of the authority that signs new certificates
//! ca/next.pem             during a rotation: the new authority, trusted but still unused
//! ca/previous.pem         during a rotation: the old authority, still trusted
//! ca/issued/SERIAL.crt    every certificate ever issued; renamed to SERIAL.revoked when revoked
//! NAME/                   tls.crt, tls.key and ca.crt of one process or operator
//! ```
//!
//! # Crash
//! Each file is replaced atomically. Running an interrupted command again completes it.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use cairn_directories::credentials::write_private;
use cairn_tls::{
    AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateFacts, CertificateOrder, Identity, KEY_FILE, PemFile,
    Serial,
};
use cairn_types::Role;

const CURRENT: &str = "ca/current.pem";
const NEXT: &str = "ca/next.pem";
const PREVIOUS: &str = "ca/previous.pem";
const ISSUED: &str = "ca/issued";

/// Name of the first operator's certificate.
pub(super) const OPERATOR: &str = "operator";

/// Default lifetime of a certificate: five years. It is long because the certificates of a cluster usually all expire
/// on the same day, and the whole cluster then stops.
pub const LIFETIME_DEFAULT: Duration = Duration::from_secs(5 * 365 * 86_400);

pub(super) struct CertificateDirectory {
    path: PathBuf,
    /// The directory, opened and locked. Other commands wait until this value is dropped.
    _lock: File,
}

impl CertificateDirectory {
    /// Makes the authority and the first operator's certificate, unless they exist.
    pub(super) fn create(path: &Path) -> Result<Self> {
        create_private(&path.join(ISSUED))?;
        let directory = Self::lock(path)?;
        if !path.join(CURRENT).try_exists()? {
            ensure!(directory.issued()?.is_empty(), "{} is missing: restore it", path.join(CURRENT).display());
            write_private(&path.join(CURRENT), &Authority::generate()?.secret_pem())?;
        }
        directory.issue_if_missing(Role::Operator, OPERATOR)?;
        Ok(directory)
    }

    pub(super) fn open(path: &Path) -> Result<Self> {
        let exists = path.join(CURRENT).try_exists().with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(exists, "{} has no certificate authority: make one with `cairn cluster cert init`", path.display());
        Self::lock(path)
    }

    fn lock(path: &Path) -> Result<Self> {
        let lock = File::open(path).and_then(|folder| folder.lock().map(|()| folder));
        Ok(Self { path: path.to_owned(), _lock: lock.with_context(|| format!("cannot lock {}", path.display()))? })
    }

    /// Returns the folder with `tls.crt`, `tls.key` and `ca.crt` of a process or an operator.
    pub(super) fn folder_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Returns the certificate in the folder `name`, if there is one.
    pub(super) fn current(&self, name: &str) -> Result<Option<CertificateFacts>> {
        let path = self.folder_of(name).join(CERTIFICATE_FILE);
        path.try_exists()?.then(|| read_facts(&path)).transpose()
    }

    /// Returns every certificate that was ever issued, sorted by identity (role and name), and then oldest first.
    pub(super) fn issued(&self) -> Result<Vec<CertificateFacts>> {
        let (folder, mut all) = (self.path.join(ISSUED), Vec::new());
        for entry in std::fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "crt" || extension == "revoked") {
                all.push(read_facts(&path)?);
            }
        }
        all.sort_by_key(|facts| (facts.identity.clone(), facts.begins));
        Ok(all)
    }

    /// Returns the certificates in the folders of processes and operators, without revoked ones.
    pub(super) fn in_use(&self) -> Result<Vec<CertificateFacts>> {
        let mut in_use = Vec::new();
        for facts in self.issued()? {
            if !self.is_revoked(&facts.serial) && self.current(facts.identity.name())?.as_ref() == Some(&facts) {
                in_use.push(facts);
            }
        }
        Ok(in_use)
    }

    /// Returns whether the `ca.crt` in `folder` contains one of this directory's authorities. During a rotation, the
    /// old and the new authority both count, because `folder` may be a copy from an earlier step.
    pub(super) fn is_trusted_by(&self, folder: &Path) -> Result<bool> {
        let trusted = PemFile::read(&folder.join(AUTHORITIES_FILE))?.certificates()?;
        for file in [PREVIOUS, CURRENT, NEXT].into_iter().filter(|file| self.has(file)) {
            if PemFile::read(&self.path.join(file))?.certificates()?.iter().any(|own| trusted.contains(own)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn is_revoked(&self, serial: &Serial) -> bool {
        self.record_of(serial).with_extension("revoked").exists()
    }

    pub(super) fn note_revoked(&self, serial: &Serial) -> Result<()> {
        if self.is_revoked(serial) {
            return Ok(());
        }
        let record = self.record_of(serial);
        std::fs::rename(&record, record.with_extension("revoked"))
            .with_context(|| format!("cannot rename {}", record.display()))
    }

    fn record_of(&self, serial: &Serial) -> PathBuf {
        self.path.join(ISSUED).join(format!("{serial}.crt"))
    }

    pub(super) fn issue_if_missing(&self, role: Role, name: &str) -> Result<()> {
        if self.current(name)?.is_none() {
            let identity = Identity::new(role, name).map_err(|reason| anyhow!(reason))?;
            self.issue(&CertificateOrder { identity, hosts: Vec::new(), lifetime: LIFETIME_DEFAULT })?;
        }
        Ok(())
    }

    /// Makes a new private key and certificate, and writes them to the folder that is named after `order.identity`.
    pub(super) fn issue(&self, order: &CertificateOrder) -> Result<CertificateFacts> {
        ensure!(order.identity.name() != "ca", "the name ca is reserved for the folder of the authority");
        let issued = self.authority(CURRENT)?.issue(order).context("cannot issue the certificate")?;
        // Write the copy in `ca/issued` first, so that every certificate in use can be listed and revoked, even after a
        // crash.
        write_private(&self.record_of(&issued.facts.serial), &issued.certificate_pem)?;
        let folder = self.folder_of(order.identity.name());
        create_private(&folder)?;
        write_private(&folder.join(AUTHORITIES_FILE), &self.trusted(&[PREVIOUS, CURRENT, NEXT])?)?;
        write_private(&folder.join(KEY_FILE), &issued.key_pem)?;
        write_private(&folder.join(CERTIFICATE_FILE), &issued.certificate_pem)?;
        Ok(issued.facts)
    }

    /// Replaces a certificate by a new one with the same role, name and hosts.
    pub(super) fn renew(&self, old: CertificateFacts, lifetime: Duration) -> Result<CertificateFacts> {
        self.issue(&CertificateOrder { identity: old.identity, hosts: old.hosts, lifetime })
    }

    /// Begins a rotation, which replaces the authority in three steps. This step makes a new authority, and adds it to
    /// every `ca.crt`.
    pub(super) fn begin_rotation(&self) -> Result<()> {
        ensure!(!self.has(PREVIOUS), "a rotation is under way: go on with `rotate reissue` or `rotate finish`");
        if !self.has(NEXT) {
            write_private(&self.path.join(NEXT), &Authority::generate()?.secret_pem())?;
        }
        self.distribute(&self.trusted(&[CURRENT, NEXT])?)
    }

    /// Second step: the new authority issues all certificates again.
    pub(super) fn reissue(&self, lifetime: Duration) -> Result<()> {
        ensure!(self.has(NEXT) || self.has(PREVIOUS), "no rotation is under way: run `rotate begin` first");
        if self.has(NEXT) {
            if !self.has(PREVIOUS) {
                write_private(&self.path.join(PREVIOUS), &self.authority(CURRENT)?.secret_pem())?;
            }
            write_private(&self.path.join(CURRENT), &self.authority(NEXT)?.secret_pem())?;
        }
        for old in self.in_use()? {
            self.renew(old, lifetime)?;
        }
        // Delete `NEXT` last. While it exists, `finish_rotation` refuses to run, so the old authority stays trusted
        // until all certificates are replaced.
        self.delete(NEXT)
    }

    /// Third step: removes the old authority from every `ca.crt`.
    pub(super) fn finish_rotation(&self) -> Result<()> {
        ensure!(!self.has(NEXT), "certificates of the old authority are still in use: run `rotate reissue` first");
        ensure!(self.has(PREVIOUS), "no rotation is under way: run `rotate begin` first");
        self.distribute(&self.trusted(&[CURRENT])?)?;
        self.delete(PREVIOUS)
    }

    /// Writes `authorities` to the `ca.crt` in the folder of each certificate that is in use.
    fn distribute(&self, authorities: &str) -> Result<()> {
        let path = |facts: &CertificateFacts| self.folder_of(facts.identity.name()).join(AUTHORITIES_FILE);
        self.in_use()?.iter().try_for_each(|facts| write_private(&path(facts), authorities))
    }

    /// Returns the content of a `ca.crt` with the authorities in these files. Skips missing files.
    fn trusted(&self, files: &[&str]) -> Result<String> {
        let mut certificates = Vec::new();
        for file in files.iter().filter(|file| self.has(file)) {
            certificates.push(self.authority(file)?.certificate_pem().to_owned());
        }
        certificates.dedup();
        Ok(certificates.concat())
    }

    fn authority(&self, file: &str) -> Result<Authority> {
        let path = self.path.join(file);
        Authority::read(&path).with_context(|| format!("cannot read {}", path.display()))
    }

    fn has(&self, file: &str) -> bool {
        self.path.join(file).exists()
    }

    fn delete(&self, file: &str) -> Result<()> {
        let path = self.path.join(file);
        if self.has(file) {
            std::fs::remove_file(&path).with_context(|| format!("cannot delete {}", path.display()))?;
        }
        Ok(())
    }
}

fn read_facts(path: &Path) -> Result<CertificateFacts> {
    let file = PemFile::read(path)?;
    Ok(CertificateFacts::parse(&file.certificates()?[0]).map_err(|reason| file.invalid(reason))?)
}

fn create_private(folder: &Path) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.with_context(|| format!("cannot create {}", folder.display()))
}

#[cfg(test)]
mod tests {
    use cairn_tls::Credentials;

    use super::{AUTHORITIES_FILE, CertificateDirectory, LIFETIME_DEFAULT, OPERATOR, Role};

    #[test]
    fn a_copy_of_ca_crt_trusts_its_own_directory_until_a_rotation_has_replaced_the_authority() {
        let temporary = tempfile::tempdir().unwrap();
        let ours = CertificateDirectory::create(&temporary.path().join("ours")).unwrap();
        let other = CertificateDirectory::create(&temporary.path().join("other")).unwrap();
        let (operator, copy) = (ours.folder_of(OPERATOR), temporary.path());
        std::fs::copy(operator.join(AUTHORITIES_FILE), copy.join(AUTHORITIES_FILE)).unwrap();
        assert!(ours.is_trusted_by(copy).unwrap() && !other.is_trusted_by(copy).unwrap());

        ours.begin_rotation().unwrap();
        ours.reissue(LIFETIME_DEFAULT).unwrap();
        assert!(ours.is_trusted_by(copy).unwrap());
        ours.finish_rotation().unwrap();
        assert!(ours.is_trusted_by(&operator).unwrap() && !ours.is_trusted_by(copy).unwrap());
    }

    #[test]
    fn an_interrupted_rotation_is_completed_by_repeating_the_step_and_leaves_revoked_holders_out() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = CertificateDirectory::create(temporary.path()).unwrap();
        let operator = || Credentials::read(&directory.folder_of(OPERATOR), Role::Operator).unwrap();
        directory.issue_if_missing(Role::Storage, "stolen").unwrap();
        let stolen = directory.current("stolen").unwrap().unwrap();
        directory.note_revoked(&stolen.serial).unwrap();
        let before = operator().certified_key();
        assert!(directory.reissue(LIFETIME_DEFAULT).is_err());
        directory.begin_rotation().unwrap();

        let obstacle = directory.folder_of(OPERATOR).join("tls.crt.new");
        std::fs::create_dir(&obstacle).unwrap();
        assert!(directory.reissue(LIFETIME_DEFAULT).is_err() && directory.finish_rotation().is_err());
        std::fs::remove_dir(&obstacle).unwrap();
        directory.reissue(LIFETIME_DEFAULT).unwrap();
        assert!(operator().verify_operator(&before.cert).is_ok());

        directory.finish_rotation().unwrap();
        assert!(operator().verify_operator(&before.cert).is_err());
        assert_eq!(directory.current("stolen").unwrap(), Some(stolen));
    }
}
