//! Makes certificates for the tests of both transports.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_tls::{AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateOrder, Credentials, Identity, KEY_FILE};
use cairn_types::Role;

use crate::{MethodRight, Security};

const RIGHTS: &[MethodRight] =
    &[MethodRight { method: "script/echo", roles: &[Role::Gateway], roles_after_removal: &[] }];

/// Returns the security of a process that has a new certificate with this role.
pub(crate) fn security(context: &Context, authority: &Authority, role: Role) -> Security {
    security_of(context, credentials(authority, role))
}

pub(crate) fn security_of(context: &Context, credentials: Credentials) -> Security {
    Security::tls(context.clock.clone(), credentials, RIGHTS)
}

#[allow(clippy::disallowed_methods, reason = "credentials are read from real files only")]
pub(crate) fn credentials(authority: &Authority, role: Role) -> Credentials {
    let identity = Identity::new(role, "one").unwrap();
    let order = CertificateOrder { identity, hosts: Vec::new(), lifetime: Duration::from_secs(3_600) };
    let issued = authority.issue(&order).unwrap();
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(CERTIFICATE_FILE), &issued.certificate_pem).unwrap();
    std::fs::write(directory.path().join(KEY_FILE), &issued.key_pem).unwrap();
    std::fs::write(directory.path().join(AUTHORITIES_FILE), authority.certificate_pem()).unwrap();
    Credentials::read(directory.path(), role).unwrap()
}
