//! The admin port that `--endpoint` names, and the advice for an operator who cannot reach it.

use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow};
use cairn_http_client::{ConnectError, Endpoint, HttpError, Origin, RequestBody, Trust, system_authorities};
use cairn_process::{Answer, exchange};
use cairn_tls::Credentials;
use cairn_types::{Address, Role};
use http::{Method, Request};

pub(super) struct AdminEndpoint {
    /// The URL as the user wrote it.
    pub(super) url: String,
    for_pages: Endpoint,
    /// For every method but GET.
    for_operations: Endpoint,
}

impl AdminEndpoint {
    /// Parses an `http://` or `https://` URL. TLS trusts the authorities in `ca_file`, or else those of the system.
    pub(super) fn new(url: &str, ca_file: Option<&PathBuf>) -> Result<Self> {
        let origin = parse(url)?;
        let endpoint = if origin.is_https() {
            let ca_file = ca_file.cloned().or_else(system_authorities);
            let ca_file = ca_file.context("this system lists no certificate authorities: pass --ca-file")?;
            Endpoint::new(origin, &Trust::Only(ca_file))?
        } else {
            Endpoint::plain(origin.address().clone())
        };
        Ok(Self { url: url.to_owned(), for_pages: endpoint.clone(), for_operations: endpoint })
    }

    /// Returns an endpoint that uses TLS with an operator's certificate, even if the URL begins with `http://`.
    ///
    /// Operations go only to a gateway. Otherwise a compromised node of another role could read the secrets in a
    /// request, and pretend to perform the request.
    pub(super) fn for_operator(url: &str, credentials: &Credentials) -> Result<Self> {
        let origin = parse(url)?;
        let with_role = |role| Endpoint::for_operator(origin.address().clone(), credentials, role);
        Ok(Self { url: url.to_owned(), for_pages: with_role(None), for_operations: with_role(Some(Role::Gateway)) })
    }

    pub(super) fn address(&self) -> &Address {
        self.for_pages.address()
    }

    pub(super) fn send(&self, request: Request<RequestBody>) -> Result<Answer> {
        let endpoint = if request.method() == Method::GET { &self.for_pages } else { &self.for_operations };
        exchange(endpoint, request).map_err(|error| self.with_advice(error))
    }

    fn with_advice(&self, mut error: anyhow::Error) -> anyhow::Error {
        if error.downcast_ref().is_some_and(HttpError::is_not_http) {
            return anyhow!(
                "the answer is not HTTP: does the endpoint name an admin listener? If so, the connection broke, and the \
                 server may have performed the request"
            );
        }
        if matches!(
            error.downcast_ref(),
            Some(HttpError::Broken(_) | HttpError::Stalled(_) | HttpError::TooLarge { .. })
        ) {
            return error
                .context(format!("cannot read the answer of {}, which may have performed the request", self.url));
        }
        if let Some(HttpError::NotSent { cause: ConnectError::Tls(_), .. }) = error.downcast_ref() {
            error = error.context(
                "the TLS handshake failed (to trust a private authority, pass --ca-file; --certificates does not work \
                 with `cairn server`)",
            );
        }
        error.context(format!("cannot reach {} (set by --endpoint or CAIRN_ADMIN_ENDPOINT)", self.url))
    }
}

/// Parses a URL. Without a scheme, it stands for plain HTTP.
fn parse(url: &str) -> Result<Origin> {
    let invalid = || format!("the endpoint {url:?} is not a URL such as https://cairn.example.org:9002");
    let scheme = if url.contains("://") { "" } else { "http://" };
    Origin::of(&format!("{scheme}{url}").parse().with_context(invalid)?).ok().with_context(invalid)
}
