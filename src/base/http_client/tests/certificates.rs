//! TLS on real sockets. A server with a refused certificate never sees the request.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::production::ProductionRuntime;
use cairn_tls::{
    AUTHORITIES_FILE, Authority, CERTIFICATE_FILE, CertificateOrder, Credentials, HttpsAcceptor, Identity, KEY_FILE,
    Refusals,
};
use cairn_types::Role;
use tempfile::TempDir;

use super::{LOOPBACK, Server, TIMEOUTS, post};
use crate::{ConnectError, Endpoint, HttpClient, HttpError, Origin, Reuse, Trust};

/// The holder of a certificate for the host `server.test`.
struct Holder {
    directory: TempDir,
    credentials: Credentials,
}

impl Holder {
    #[allow(clippy::disallowed_methods, reason = "cairn-tls reads certificates from real files")]
    fn new(authority: &Authority, role: Role) -> Self {
        let (identity, hosts) = (Identity::new(role, "one").unwrap(), vec!["server.test".to_owned()]);
        let order = CertificateOrder { identity, hosts, lifetime: Duration::from_secs(3_600) };
        let (issued, directory) = (authority.issue(&order).unwrap(), tempfile::tempdir().unwrap());
        std::fs::write(directory.path().join(CERTIFICATE_FILE), issued.certificate_pem).unwrap();
        std::fs::write(directory.path().join(KEY_FILE), issued.key_pem).unwrap();
        std::fs::write(directory.path().join(AUTHORITIES_FILE), authority.certificate_pem()).unwrap();
        Self { credentials: Credentials::read(directory.path(), role).unwrap(), directory }
    }

    fn serve(&self, test: impl AsyncFnOnce(&Server)) {
        let runtime = ProductionRuntime::new(1).unwrap();
        let tls = HttpsAcceptor::start(&runtime.context(), &[], Some(self.credentials.clone())).unwrap();
        runtime.block_on(async { test(&*Server::start(&runtime.context(), LOOPBACK, tls).await).await });
    }
}

/// Sends a request. Returns the reason if the client refuses the server.
async fn refusal(server: &Server, endpoint: Endpoint) -> Option<ConnectError> {
    let sent = post(&HttpClient::new(&Context::current(), endpoint, TIMEOUTS, Reuse::Never), "/").await;
    server.sees_a_close().await;
    assert_eq!(server.requests.lock().pop().is_some(), sent.is_ok());
    sent.err().map(|error| match error {
        HttpError::NotSent { cause, .. } => cause,
        other => panic!("{other:?}"),
    })
}

#[test]
fn a_certificate_needs_a_trusted_issuer_and_the_name_in_the_url() {
    let [holder, stranger] = [(); 2].map(|()| Holder::new(&Authority::generate().unwrap(), Role::Gateway));
    let [own, other] = [&holder, &stranger].map(|holder| holder.directory.path().join(AUTHORITIES_FILE));
    holder.serve(async |server| {
        for (host, trust, is_refused) in [
            ("server.test", Trust::Only(own.clone()), false),
            ("server.test", Trust::SystemAnd(vec![own.clone()]), false),
            ("other.test", Trust::Any, false),
            ("other.test", Trust::Only(own), true),
            ("server.test", Trust::Only(other), true),
            ("server.test", Trust::SystemAnd(Vec::new()), true),
        ] {
            let url = format!("https://{host}:{}", server.address.port()).parse().unwrap();
            let mut endpoint = Endpoint::new(Origin::of(&url).unwrap(), &trust).unwrap();
            endpoint.connect_to(LOOPBACK);
            let refused = refusal(server, endpoint).await;
            assert!(matches!(refused, None | Some(ConnectError::Tls(_))), "{refused:?}");
            assert_eq!(refused.is_some(), is_refused, "{host} {trust:?}");
        }
    });
}

#[test]
fn an_operator_refuses_another_role_and_a_revoked_certificate() {
    let authority = Authority::generate().unwrap();
    let [storage, operator] = [Role::Storage, Role::Operator].map(|role| Holder::new(&authority, role));
    storage.serve(async |server| {
        let needing =
            |role| refusal(server, Endpoint::for_operator(server.address.into(), &operator.credentials, role));
        assert!(needing(None).await.is_none() && needing(Some(Role::Storage)).await.is_none());
        let other_role = needing(Some(Role::Gateway)).await.unwrap().to_string();
        assert!(other_role.starts_with("this command needs a gateway, but"), "{other_role}");
        let revoked = [storage.credentials.certificate().serial].into();
        operator.credentials.add_refusals(Refusals { revoked, ..Refusals::default() });
        assert!(matches!(needing(None).await, Some(ConnectError::Untrusted(_))));
    });
}
