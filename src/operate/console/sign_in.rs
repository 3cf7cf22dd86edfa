//! Signs people in by key pair, LDAP password or OIDC. STS decides on all but a key pair.

use cairn_iam::store::Transaction;
use cairn_iam::{CodeFlow, ConsoleClient, OpenIdConfiguration, form_of};
use cairn_model::identity::documents::DIRECTORY_KIND;
use cairn_model::identity::{FirstCaller, Source, Token, UsedService};
use cairn_s3::auth::SecretKey;
use http::StatusCode;
use serde::Deserialize;
use serde_json::json;

use crate::forward::{form_request, read_xml, sign};
use crate::json::{self, Answer, Failure, answer};
use crate::limits::SIGN_IN_LIFETIME;
use crate::routes::{Call, Called};
use crate::session::Session;

const NEEDS_TLS: &str = "Signing in needs HTTPS, or a browser on the server's machine. Set tls-certificate, or name a \
    proxy with TLS in trusted-proxies. On a network that you trust, set insecure-console.";

/// `role` is the name or ARN of a role to assume afterwards.
#[derive(Deserialize)]
#[serde(tag = "method", rename_all = "lowercase")]
enum Credentials {
    Key { name: String, secret: String, role: Option<String> },
    Ldap { name: String, secret: String, role: Option<String> },
    Oidc(Callback),
}

/// The sealed flow, and the parameters with which the provider has sent the browser back.
#[derive(Deserialize)]
struct Callback {
    flow: String,
    code: String,
    state: String,
    iss: Option<String>,
}

#[derive(Deserialize)]
struct OidcStart {
    provider: String,
    /// The provider checks this URL against the client's registration.
    redirect_uri: String,
}

pub(crate) async fn list_methods(call: Called) -> Answer {
    require_privacy(&call)?;
    let root = Transaction::of_root(call.model()).await?;
    let has_directory = root.row(DIRECTORY_KIND, DIRECTORY_KIND).await?.is_some();
    let clients = ConsoleClient::all(&root).await?;
    let mut providers: Vec<_> =
        clients.iter().map(|client| json!({"url": client.url, "label": client.label})).collect();
    for configuration in OpenIdConfiguration::all(&root).await? {
        providers.push(json!({"url": configuration.console_name(), "label": configuration.settings.label}));
    }
    Ok(answer(&json!({"ldap": has_directory, "providers": providers})))
}

pub(crate) async fn begin_oidc(call: Called) -> Answer {
    require_privacy(&call)?;
    let start: OidcStart = json::read(&call).await?;
    let mut flow = CodeFlow::new(call.model(), &start.provider, start.redirect_uri);
    let url = as_attempt(&call, async { Ok(flow.authorization_url(call.model()).await?) }).await?;
    Ok(answer(&json!({"url": url, "flow": flow.seal(call.model()), "state": flow.state})))
}

pub(crate) async fn sign_in(call: Called) -> Answer {
    require_privacy(&call)?;
    let credentials = json::read(&call).await?;
    let proven = as_attempt(&call, Box::pin(verify(&call, credentials))).await?;
    let token = Token { is_sign_in: true, ..proven.token().clone() };
    let session = Session::issue(&call, &proven.identity, token, SIGN_IN_LIFETIME.as_secs()).await?;
    let (caller, client) = (session.identity.principal().arn(), call.visit.client.address);
    tracing::info!(caller, %client, request_id = call.visit.request_id(), "sign-in to the console");
    Ok(session.welcome(&call))
}

fn require_privacy(call: &Call) -> Result<(), Failure> {
    if call.visit.is_local || call.visit.client.uses_tls() || call.shared.settings.console.is_insecure {
        return Ok(());
    }
    Err(Failure::new(StatusCode::FORBIDDEN, "InsecureConnection", NEEDS_TLS))
}

/// Runs `step` unless the visitor's address has to wait, and counts a refusal against that address.
async fn as_attempt<T>(call: &Call, step: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let (attempts, client) = (&call.shared.attempts, call.visit.client.address);
    let attempt = attempts.begin(client, call.model().context().clock.now()).map_err(|wait| {
        let message = format!("Too many sign-ins from this address have failed. Wait {} s.", wait.as_secs() + 1);
        Failure::new(StatusCode::TOO_MANY_REQUESTS, "TooManyAttempts", &message)
    })?;
    let outcome = step.await;
    match &outcome {
        // STS gives the outage of a provider or directory the status 400.
        Err(Failure { status, code, message }) if status.is_client_error() && code != "IDPCommunicationError" => {
            let request_id = call.visit.request_id();
            tracing::info!(%client, request_id, error = message.as_str(), "sign-in to the console refused");
        }
        _ => attempts.forgive(attempt),
    }
    outcome
}

async fn verify(call: &Call, credentials: Credentials) -> Result<Session, Failure> {
    let (own, role) = match credentials {
        Credentials::Key { name, secret, role } => (verify_key(call, name.trim(), &secret).await?, role),
        Credentials::Ldap { name, secret, role } => {
            let form = [("Action", "AssumeRoleWithLDAPIdentity"), ("LDAPUsername", &name), ("LDAPPassword", &secret)];
            (ask_sts(call, None, &form).await?, role)
        }
        Credentials::Oidc(callback) => return verify_oidc(call, callback).await,
    };
    match role {
        Some(role) => assume(call, &own, role).await,
        None => Ok(own),
    }
}

async fn verify_key(call: &Call, access_key: &str, secret: &str) -> Result<Session, Failure> {
    // Pasting often adds a space. The exact text counts too, because a secret from MinIO can end with one.
    let meant = [secret, secret.trim()].map(|text| SecretKey::new(text.to_owned()));
    let identity = match call.model().identities().find_usable(access_key, None).await {
        Ok(identity) if meant.iter().any(|secret| identity.secret().equals(secret)) => identity,
        Err(error) if error.code.status().is_server_error() => return Err(error.into()),
        _ => {
            return Err(Failure::denied(
                "The access key or the secret key is wrong, or the key is disabled or has expired.",
            ));
        }
    };
    call.model().identities().note_use(&identity, UsedService::SignIn);
    let (key, (account, _)) = identity.key().zip(identity.principal().account()).expect("a stored key has an account");
    let issued = call.model().context().clock.wall();
    let token = Token { account: account.clone(), source: Source::Key(key.clone()), issued, ..Token::default() };
    Session::issue(call, &identity, token, SIGN_IN_LIFETIME.as_secs()).await
}

async fn verify_oidc(call: &Call, callback: Callback) -> Result<Session, Failure> {
    let fits = |flow: &CodeFlow| flow.state == callback.state && callback.iss.iter().all(|iss| *iss == flow.issuer);
    let flow = CodeFlow::open(call.model(), &callback.flow).filter(fits);
    let flow = flow.ok_or_else(|| Failure::denied("The provider's answer is late, or belongs to another sign-in."))?;
    let redeemed = flow.redeem(call.model(), &callback.code).await?;
    for role in &redeemed.roles {
        let form = [
            ("Action", "AssumeRoleWithWebIdentity"),
            ("RoleArn", role),
            ("RoleSessionName", &redeemed.session_name),
            ("WebIdentityToken", &redeemed.id_token),
            ("WebIdentityAccessToken", &redeemed.access_token),
        ];
        match ask_sts(call, None, &form).await {
            Err(failure) if failure.code == "AccessDenied" => {}
            outcome => return outcome,
        }
    }
    Err(Failure::denied("The provider knows you, but none of the console's roles trusts you."))
}

async fn assume(call: &Call, own: &Session, role: String) -> Result<Session, Failure> {
    let principal = own.identity.principal();
    let (_, account) = principal.account().expect("a session has an account");
    let arn = if role.starts_with("arn:aws:") { role } else { format!("arn:aws:iam::{account}:role/{role}") };
    let caller = principal.arn().unwrap_or_default();
    let name = caller.rsplit(['/', ':']).next().unwrap_or_default();
    let form =
        [("Action", "AssumeRole"), ("RoleArn", &arn), ("RoleSessionName", &cairn_iam::session_name_of(None, name))];
    let assumed = ask_sts(call, Some(own), &form).await?;
    let Token { account, source, .. } = own.token().clone();
    let token = Token { assumed_by: Some(FirstCaller { account, source }), ..assumed.token().clone() };
    Session::issue(call, &own.identity, token, SIGN_IN_LIFETIME.as_secs()).await
}

async fn ask_sts(call: &Call, caller: Option<&Session>, form: &[(&str, &str)]) -> Result<Session, Failure> {
    #[derive(Deserialize)]
    struct Document {
        #[serde(rename = "AssumeRoleResult")]
        #[serde(alias = "AssumeRoleWithWebIdentityResult", alias = "AssumeRoleWithLDAPIdentityResult")]
        result: Outcome,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Outcome {
        credentials: Issued,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Issued {
        access_key_id: String,
        session_token: String,
    }

    let mut request = form_request(call, form_of(form).into())?;
    if let Some(caller) = caller {
        request = sign(call, &caller.signer(call, "sts"), request)?;
    }
    let issued = read_xml::<Document>(call.visit.call(request).await).await?.result.credentials;
    Session::open(call, issued.access_key_id, issued.session_token).await
}
