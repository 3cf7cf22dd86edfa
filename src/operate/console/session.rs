//! A sign-in, as a request shows it.
//!
//! The token is in an HttpOnly cookie. Browsers also send that cookie for an HTML object on the S3 port of the same
//! host. So a request needs a second value, a MAC under the token's secret key: the *proof* in a header, which the page
//! keeps, or a *ticket* for one URL, because `<img>` and downloads send no headers.

use std::sync::Arc;

use axum::response::IntoResponse;
use cairn_admin::role::RoleMark;
use cairn_model::identity::{Identity, Token};
use cairn_s3::auth::sign::Signer;
use cairn_s3::auth::{SecretKey, SigningKey};
use cairn_types::UnixMillis;
use http::StatusCode;
use http::header::{COOKIE, SET_COOKIE};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::json::{Answer, Failure, answer};
use crate::limits::SIGN_IN_LIFETIME;
use crate::routes::{Call, Called};

const PROOF_HEADER: &str = "x-cairn-console";
/// The text under the proof's MAC. That of a ticket begins with `/`.
const PROOF: &str = "proof";
const TICKET: &str = "&ticket=";

/// Temporary credentials that the gateway holds for a visitor.
pub(crate) struct Session {
    pub(crate) identity: Arc<Identity>,
    access_key: String,
    sealed: String,
}

impl Session {
    pub(crate) async fn open(call: &Call, access_key: String, sealed: String) -> Result<Self, Failure> {
        let identity = call.model().identities().find_usable(&access_key, Some(&sealed)).await?;
        Ok(Self { identity, access_key, sealed })
    }

    /// Seals `token` with a life of `seconds`, or until its access key expires. A sign-in also ends with the longest
    /// session of its role.
    pub(crate) async fn issue(call: &Call, of: &Identity, token: Token, seconds: u64) -> Result<Self, Failure> {
        let end = UnixMillis((call.model().context().clock.wall().seconds() + seconds) * 1_000);
        let role_end = of.role_session_end().filter(|_| token.is_sign_in);
        let expires = of.key_expires().into_iter().chain(role_end).fold(end, UnixMillis::min);
        let credentials = call.model().identities().issue(&Token { expires, ..token })?;
        Self::open(call, credentials.pair.access_key, credentials.token).await
    }

    pub(crate) async fn by_proof(call: &Call) -> Result<Self, Failure> {
        Self::by_mac(call, call.header(PROOF_HEADER).unwrap_or_default(), PROOF).await
    }

    /// Returns the session, and the query without the ticket.
    pub(crate) async fn by_ticket(call: &Call) -> Result<(Self, &str), Failure> {
        let (query, ticket) = call.query().rsplit_once(TICKET).unwrap_or_default();
        Ok((Self::by_mac(call, ticket, &format!("{}?{query}", call.head.uri.path())).await?, query))
    }

    async fn by_mac(call: &Call, shown: &str, text: &str) -> Result<Self, Failure> {
        let ended =
            || Failure::new(StatusCode::UNAUTHORIZED, "SignInRequired", "The sign-in has ended. Sign in again.");
        let (access_key, _) = shown.split_once('.').ok_or_else(ended)?;
        let sealed = token_in_cookies(call, access_key).ok_or_else(ended)?;
        let session = match Self::open(call, access_key.to_owned(), sealed.to_owned()).await {
            Err(failure) if failure.status.is_client_error() => return Err(ended()),
            session => session?,
        };
        let is_proven = SecretKey::new(session.mac(text)).equals(&SecretKey::new(shown.to_owned()));
        if is_proven && session.token().is_sign_in { Ok(session) } else { Err(ended()) }
    }

    pub(crate) fn token(&self) -> &Token {
        self.identity.token().expect("a session is opened with its token")
    }

    pub(crate) fn signer(&self, call: &Call, service: &'static str) -> Signer {
        let secret = SecretKey::new(self.identity.secret().expose().to_owned());
        let signer = Signer::new(self.access_key.clone(), secret, call.model().settings().region.clone());
        signer.with_session_token(self.sealed.clone()).with_service(service)
    }

    /// Adds a ticket to a relative URL that has a query.
    pub(crate) fn with_ticket(&self, url: &str) -> String {
        format!("{url}{TICKET}{}", self.mac(&format!("/{url}")))
    }

    /// Hands the browser the cookie and the proof.
    pub(crate) fn welcome(&self, call: &Call) -> axum::response::Response {
        let cookie = cookie(call, &format!("{}.{}", self.access_key, self.sealed), SIGN_IN_LIFETIME.as_secs());
        let document = json!({"proof": self.mac(PROOF), "session": self.describe(call)});
        ([(SET_COOKIE, cookie)], answer(&document)).into_response()
    }

    fn mac(&self, text: &str) -> String {
        let key = SigningKey::derive(self.identity.secret(), "", "", PROOF_HEADER);
        format!("{}.{}", self.access_key, key.sign(text.as_bytes()))
    }

    fn describe(&self, call: &Call) -> Value {
        let (identity, settings) = (&self.identity, &call.shared.settings);
        json!({
            "arn": identity.principal().arn(),
            "account_name": identity.account_name(),
            "account_id": identity.principal().account().map(|(_, number)| number.to_string()),
            "access_key": identity.key().map(|key| &key.id),
            "key_expires": identity.key_expires().map(|end| end.to_string()),
            "namespace": identity.namespace().as_str(),
            "mark": identity.admin_mark().map(RoleMark::from),
            "expires": self.token().expires.to_string(),
            "region": call.model().settings().region,
            "public_url": settings.console.public_url.as_ref().map(|url| format!("{}://{}", url.scheme, url.host)),
            "s3_port": settings.listen.port(),
            "s3_has_tls": !settings.certificates.is_empty(),
            "version": env!("CARGO_PKG_VERSION"),
        })
    }
}

pub(crate) async fn show(call: Called) -> Answer {
    Ok(answer(&Session::by_proof(&call).await?.describe(&call)))
}

/// Removes the cookie. This asks no metadata, so it also works during an outage.
pub(crate) async fn sign_out(call: Called) -> impl IntoResponse {
    ([(SET_COOKIE, cookie(&call, "", 0))], answer(&json!({})))
}

/// Searches by value, because another port of the host can set a cookie of any name.
fn token_in_cookies<'a>(call: &'a Call, access_key: &str) -> Option<&'a str> {
    let lines = call.head.headers.get_all(COOKIE).into_iter();
    let mut cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    cookies
        .find_map(|cookie| str::from_utf8(cookie).ok()?.split_once('=')?.1.strip_prefix(access_key)?.strip_prefix('.'))
}

/// The ports of a host share their cookies, so the name depends on the origin. Without `Path`, the browser takes the
/// folder `api` as it sees it, also below the path of a proxy.
fn cookie(call: &Call, value: &str, seconds: u64) -> String {
    let origin = call.header("origin").unwrap_or_default();
    let name = hex::encode(&Sha256::digest(origin)[..4]);
    let secure = if call.visit.client.uses_tls() || origin.starts_with("https:") { "; Secure" } else { "" };
    format!("cairn-console-{name}={value}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}")
}
