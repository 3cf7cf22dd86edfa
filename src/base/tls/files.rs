//! Reads certificates and keys from PEM files, and reads them again when they change.
//!
//! A change is detected by comparing digests of the contents. Modification times are not reliable: Kubernetes replaces
//! files by switching a symbolic link, and `cp -p` keeps the old time. The contents include private keys, so they are
//! wiped after use.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::select::select;
use cairn_runtime::{Clock, Context, OnExit};
use cairn_types::Digest128;
use parking_lot::{Mutex, RwLock};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use zeroize::Zeroizing;

use crate::limits::FILES_CHECK_INTERVAL;

/// A file of certificates or keys cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("cannot use {}: {reason}", path.display())]
pub struct TlsError {
    path: PathBuf,
    reason: String,
}

pub struct PemFile {
    pub path: PathBuf,
    content: Zeroizing<Vec<u8>>,
}

impl PemFile {
    pub fn read(path: &Path) -> Result<Self, TlsError> {
        let content =
            std::fs::read(path).map_err(|error| TlsError { path: path.to_owned(), reason: error.to_string() })?;
        let mut file = Self { path: path.to_owned(), content: Zeroizing::new(content) };
        if matches!(file.content[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
            return Err(file.invalid("the text is UTF-16: save it as UTF-8"));
        }
        blank_marks(&mut file.content);
        Ok(file)
    }

    /// Wraps text that is stored elsewhere than in a file. Errors call the text `name`.
    pub fn of_text(name: &str, text: &str) -> Self {
        let mut file = Self { path: name.into(), content: Zeroizing::new(text.into()) };
        blank_marks(&mut file.content);
        file
    }

    /// Returns an error that names this file.
    pub fn invalid(&self, reason: impl Display) -> TlsError {
        TlsError { path: self.path.clone(), reason: reason.to_string() }
    }

    /// Returns the certificates in the file. There is at least one.
    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.content).collect();
        all.ok().filter(|all| !all.is_empty()).ok_or_else(|| self.invalid("expected certificates in PEM format"))
    }

    /// Combines the certificates in this file with the private key in `key_file`. Fails unless they belong together.
    pub fn with_key(&self, key_file: &Self) -> Result<CertifiedKey, TlsError> {
        // Parse the certificates first, so that nothing can fail between decoding the key and passing it to rustls.
        // Only rustls wipes the decoded key from memory.
        let certificates = self.certificates()?;
        let key = PrivateKeyDer::from_pem_slice(&key_file.content)
            .map_err(|_| key_file.invalid("expected a private key in PEM format, without a password"))?;
        let key = crate::provider().key_provider.load_private_key(key).map_err(|_| {
            key_file.invalid("expected a key of the kind RSA (2048 to 4096 bits), ECDSA (P-256 or P-384) or Ed25519")
        })?;
        // The keys are compared here, because rustls cannot read a certificate of X.509 version 1. OpenSSL 3.0 makes
        // that version with `x509 -req`.
        let own = crate::trust::parse(&certificates[0]).map_err(|_| self.invalid("the certificate is not X.509"))?;
        if key.public_key().is_some_and(|public| public.as_ref() != own.public_key().raw) {
            let path = self.path.display();
            return Err(key_file.invalid(format!("the key does not belong to the certificate in {path}")));
        }
        Ok(CertifiedKey::new(certificates, key))
    }
}

/// Turns byte order marks into line ends. A chain that was put together from several files can have several marks.
fn blank_marks(content: &mut [u8]) {
    for start in 0..content.len() {
        if let Some(mark @ [0xef, 0xbb, 0xbf]) = content.get_mut(start..start + 3) {
            mark.fill(b'\n');
        }
    }
}

/// A value that is parsed from files. After `follow`, it is replaced whenever the files change. Cheap to clone.
pub struct Followed<T>(Arc<Shared<T>>);

type Parse<T> = Box<dyn Fn(&[PemFile]) -> Result<T, TlsError> + Send + Sync>;

struct Shared<T> {
    parse: Parse<T>,
    paths: Vec<PathBuf>,
    /// The digests of the files from which `value` was made.
    digests: Mutex<Vec<Digest128>>,
    value: RwLock<Arc<T>>,
    changes: AtomicU64,
}

impl<T> Clone for Followed<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: Send + Sync + 'static> Followed<T> {
    /// Reads the files once. `parse` gets them in the order of `paths`.
    pub fn read(
        paths: Vec<PathBuf>,
        parse: impl Fn(&[PemFile]) -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Self, TlsError> {
        let files = read_all(&paths)?;
        let value = RwLock::new(Arc::new(parse(&files)?));
        let shared = Shared {
            parse: Box::new(parse),
            paths,
            digests: Mutex::new(digests_of(&files)),
            value,
            changes: AtomicU64::new(0),
        };
        Ok(Self(Arc::new(shared)))
    }

    pub fn current(&self) -> Arc<T> {
        Arc::clone(&self.0.value.read())
    }

    /// Returns how many times the value was replaced.
    pub(crate) fn changes(&self) -> u64 {
        self.0.changes.load(Ordering::Acquire)
    }

    /// Starts a task that replaces the value whenever the files have changed and are valid.
    pub fn follow(&self, context: &Context) {
        let (followed, Context { clock, tasks, .. }) = (self.clone(), context.clone());
        context.tasks.spawn("follow certificate files", OnExit::Report, async move {
            select(tasks.shutdown_requested(), followed.read_always(&clock)).await;
        });
    }

    async fn read_always(&self, clock: &Clock) {
        let mut failures = 0u64;
        loop {
            clock.sleep_about(FILES_CHECK_INTERVAL).await;
            let followed = self.clone();
            let Ok(Err(error)) = tokio::task::spawn_blocking(move || followed.read_again()).await else {
                failures = 0;
                continue;
            };
            failures += 1;
            // Do not log the first failure. One failure is normal: somebody may have replaced the key but not yet the
            // certificate. Log only failures 2, 4, 8 and so on, to keep the log short.
            if failures > 1 && failures.is_power_of_two() {
                tracing::error!("{error}. The earlier certificates stay in use; repair the file before a restart");
            }
        }
    }

    /// Reads the files, and replaces the value if their contents have changed. After an error, the old value stays.
    pub(crate) fn read_again(&self) -> Result<(), TlsError> {
        let mut known = self.0.digests.lock();
        let files = read_all(&self.0.paths)?;
        let digests = digests_of(&files);
        if digests == *known {
            return Ok(());
        }
        let value = Arc::new((self.0.parse)(&files)?);
        *self.0.value.write() = value;
        self.0.changes.fetch_add(1, Ordering::Release);
        for (file, _) in files.iter().zip(digests.iter().zip(&*known)).filter(|(_, (new, old))| new != old) {
            tracing::info!("the new content of {} is in use", file.path.display());
        }
        *known = digests;
        Ok(())
    }
}

fn read_all(paths: &[PathBuf]) -> Result<Vec<PemFile>, TlsError> {
    paths.iter().map(|path| PemFile::read(path)).collect()
}

fn digests_of(files: &[PemFile]) -> Vec<Digest128> {
    files.iter().map(|file| Digest128::of(0, &file.content)).collect()
}
