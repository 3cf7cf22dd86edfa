//! The certificates that a client accepts, and the handshake that checks them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use cairn_runtime::net::BoxStream;
use cairn_tls::{
    ADMIN_HOST_NAME, CertificateFacts, LinkConnector, PemFile, Refusals, ServerTrust, TlsError, Untrusted, buffered,
    https_client_config,
};
use cairn_types::{Address, Role};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection};
use tokio_rustls::TlsConnector;

use crate::error::ConnectError;

/// The files in which Debian, Red Hat and SUSE keep the certificate authorities that the system trusts.
const SYSTEM_AUTHORITIES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

/// The certificates that a client accepts from an `https://` server.
#[derive(Clone, Debug)]
pub enum Trust {
    /// Certificates from the authorities in this PEM file.
    Only(PathBuf),
    /// Certificates from the authorities in this PEM text.
    OnlyText(String),
    /// Certificates from the system's authorities, or from those in these files or in `SSL_CERT_FILE`.
    SystemAnd(Vec<PathBuf>),
    /// Certificates from the system's authorities, or from those in this PEM text.
    SystemAndText(String),
    /// Certificates from the system's authorities, or from an authority in the server's chain that has such a SHA-1.
    SystemAndThumbprints(Vec<Vec<u8>>),
    /// The caller's own configuration, for example one with a client certificate.
    Prepared(Arc<ClientConfig>),
    /// Any certificate (`--insecure`).
    Any,
}

/// Returns the file with the certificate authorities that the system trusts.
#[expect(clippy::disallowed_methods, reason = "certificates are real files, as in `cairn-tls`")]
pub fn system_authorities() -> Option<PathBuf> {
    SYSTEM_AUTHORITIES.into_iter().map(Path::new).find(|file| file.exists()).map(Path::to_owned)
}

impl Trust {
    pub fn client_config(&self) -> Result<Arc<ClientConfig>, TlsError> {
        match self {
            Self::Only(file) => https_client_config(file),
            Self::OnlyText(text) => {
                Ok(ServerTrust::Listed(PemFile::of_text("the authority", text).certificates()?).into_client_config())
            }
            Self::SystemAnd(files) => Ok(ServerTrust::Listed(system_and(files)?).into_client_config()),
            Self::SystemAndText(text) => {
                let own = PemFile::of_text("the authority", text).certificates()?;
                Ok(ServerTrust::Listed([own, system_and(&[])?].concat()).into_client_config())
            }
            Self::SystemAndThumbprints(thumbprints) => {
                Ok(ServerTrust::ListedAnd { listed: system_and(&[])?, thumbprints: thumbprints.clone() }
                    .into_client_config())
            }
            Self::Prepared(config) => Ok(Arc::clone(config)),
            Self::Any => Ok(ServerTrust::Any.into_client_config()),
        }
    }
}

fn system_and(files: &[PathBuf]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let named = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from).filter(|file| file.is_file());
    let mut trusted = Vec::new();
    for file in files.iter().chain(&named).chain(&system_authorities()) {
        trusted.extend(PemFile::read(file)?.certificates()?);
    }
    Ok(trusted)
}

#[derive(Clone)]
pub(crate) enum Tls {
    Off,
    Https { config: Arc<ClientConfig>, name: ServerName<'static> },
    Operator { config: Arc<ClientConfig>, refusals: Refusals, role: Option<Role> },
    Region(Arc<LinkConnector>),
}

impl Tls {
    pub(crate) async fn handshake(&self, address: &Address, stream: BoxStream) -> Result<BoxStream, ConnectError> {
        let connect = |config, name, stream| TlsConnector::from(Arc::clone(config)).connect(name, buffered(stream));
        match self {
            Self::Off => Ok(stream),
            Self::Https { config, name } => {
                Ok(Box::new(connect(config, name.clone(), stream).await.map_err(ConnectError::Tls)?))
            }
            Self::Operator { config, refusals, role } => {
                let name = ServerName::try_from(ADMIN_HOST_NAME).expect("the constant is a DNS name");
                let stream = connect(config, name, stream).await.map_err(ConnectError::Tls)?;
                check_process(stream.get_ref().1, refusals, *role)?;
                Ok(Box::new(stream))
            }
            Self::Region(connector) => connector.connect(address.host(), stream).await.map_err(ConnectError::Region),
        }
    }
}

/// Fails if the server's certificate is revoked, its node was removed, or it has another role. An operator's handshake
/// itself accepts any certificate of the cluster.
fn check_process(session: &ClientConnection, refusals: &Refusals, role: Option<Role>) -> Result<(), ConnectError> {
    let certificate = session.peer_certificates().unwrap_or_default().first().ok_or(Untrusted::Missing);
    let facts = certificate.and_then(|der| CertificateFacts::parse(der)).map_err(ConnectError::Untrusted)?;
    refusals.check(&facts).map_err(ConnectError::Untrusted)?;
    match role {
        Some(expected) if facts.identity.role() != expected => {
            Err(ConnectError::OtherRole { expected, found: facts.identity })
        }
        _ => Ok(()),
    }
}
