//! Speaks the HTTP API of Vault and OpenBao: logs in, encrypts and decrypts.

use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use cairn_catalog::rows::{TransitLogin, TransitService};
use cairn_http_client::{Endpoint, HttpClient, Origin, RequestBody, Reuse, Timeouts, Trust};
use cairn_runtime::{Context, Instant, files};
use http::{HeaderValue, Method, Request, StatusCode, Uri};
use serde_json::{Value, json};
use tokio::sync::{Mutex, Semaphore};
use zeroize::Zeroizing;

use super::TransitError;
use crate::generic_error::Chain;
use crate::limits::{
    TRANSIT_ANSWER_BYTES_MAX, TRANSIT_CALLS_MAX, TRANSIT_CAUSE_CHARS_MAX, TRANSIT_CHECK_OVERDUE_AFTER,
    TRANSIT_LOGIN_KEPT_MAX, TRANSIT_REJECTED_LOGIN_PAUSE, TRANSIT_RETRY_PAUSES, TRANSIT_SECRET_BYTES_MAX,
    TRANSIT_WAIT_MAX,
};

pub struct TransitClient {
    name: String,
    pub(super) row: TransitService,
    secret: Zeroizing<String>,
    http: HttpClient,
    /// Locked during a login, so that concurrent calls share it.
    login: Mutex<Option<Login>>,
    calls: Semaphore,
    /// After a timeout, calls fail at once until this time. So a caller with many keys waits only once.
    silent_until: parking_lot::Mutex<Option<Instant>>,
}

/// The result of the last login. A failure is remembered too, so that many keys do not cause many attempts.
struct Login {
    token: Result<HeaderValue, TransitError>,
    repeat_at: Instant,
}

struct FailedLogin {
    error: TransitError,
    /// The time until the next attempt.
    pause: Duration,
}

impl From<TransitError> for FailedLogin {
    fn from(error: TransitError) -> Self {
        Self { error, pause: *TRANSIT_RETRY_PAUSES.start() }
    }
}

/// The lifetime of a fixed token. Other logins have the default value, because they replace their tokens.
#[derive(Default)]
pub struct TokenLifetime {
    /// `None` for a token without an expiry.
    pub left: Option<Duration>,
    /// Whether the token may expire although it is renewed.
    pub is_limited: bool,
}

struct Answer {
    status: StatusCode,
    /// Null unless the body is JSON.
    body: Value,
}

impl TransitClient {
    pub fn new(
        context: &Context,
        name: &str,
        row: TransitService,
        secret: Zeroizing<String>,
    ) -> Result<Self, TransitError> {
        let endpoint = endpoint_of(&row).map_err(|error| TransitError::unavailable(name, Chain(&*error)))?;
        let timeouts = Timeouts { connect: TRANSIT_WAIT_MAX, tcp_handshake: None, stall: TRANSIT_WAIT_MAX };
        // Calls are rare, and a new connection finds the active node after a failover.
        let http = HttpClient::new(context, endpoint, timeouts, Reuse::Never);
        let calls = Semaphore::new(TRANSIT_CALLS_MAX);
        Ok(Self { name: name.to_owned(), row, secret, http, login: Mutex::new(None), calls, silent_until: None.into() })
    }

    pub async fn encrypt(&self, key: &str, plain: &[u8]) -> Result<Bytes, TransitError> {
        let answer = self.bounded(self.use_key("encrypt", key, json!({ "plaintext": BASE64.encode(plain) }))).await?;
        let text = answer["data"]["ciphertext"].as_str().ok_or_else(|| self.unexpected())?;
        Ok(Bytes::copy_from_slice(text.as_bytes()))
    }

    pub async fn decrypt(&self, key: &str, wrapped: &[u8]) -> Result<Zeroizing<Vec<u8>>, TransitError> {
        let request = json!({ "ciphertext": String::from_utf8_lossy(wrapped) });
        let answer = self.bounded(self.use_key("decrypt", key, request)).await?;
        let plain = answer["data"]["plaintext"].as_str().and_then(|text| BASE64.decode(text).ok());
        plain.map(Zeroizing::new).ok_or_else(|| self.unexpected())
    }

    /// Tests the login, and renews a fixed token.
    pub async fn check(&self) -> Result<TokenLifetime, TransitError> {
        self.bounded(async {
            let (token, facts) = self.verified_token().await?;
            let seconds = match self.row.login {
                TransitLogin::Token if facts["data"]["renewable"] == true => {
                    let renewed = self.send("auth/token/renew-self", Some(&token), Some(&json!({}))).await?;
                    self.success(renewed, "the token's renewal")?["auth"]["lease_duration"].as_u64()
                }
                TransitLogin::Token => facts["data"]["ttl"].as_u64(),
                TransitLogin::AppRole | TransitLogin::Kubernetes => None,
            };
            let left = seconds.filter(|seconds| *seconds > 0).map(Duration::from_secs);
            Ok(TokenLifetime { left, is_limited: left.is_some() && !is_renewable_forever(&facts["data"]) })
        })
        .await
    }

    /// Runs `work` within the limits of time and concurrency.
    async fn bounded<T>(&self, work: impl Future<Output = Result<T, TransitError>>) -> Result<T, TransitError> {
        let (clock, began) = (self.http.clock(), self.http.clock().now());
        let timed_out = || Err(self.unavailable(format!("no answer within {TRANSIT_WAIT_MAX:?}")));
        if self.silent_until.lock().is_some_and(|until| began < until) {
            return timed_out();
        }
        let in_turn = Box::pin(async {
            let _permit = self.calls.acquire().await;
            work.await
        });
        let result = clock.within(TRANSIT_WAIT_MAX, in_turn).await.unwrap_or_else(|_| timed_out());
        if result.is_err() && clock.now() >= began + TRANSIT_WAIT_MAX {
            *self.silent_until.lock() = Some(clock.now() + *TRANSIT_RETRY_PAUSES.start());
        }
        metrics::counter!("cairn_kms_service_calls_total").increment(1);
        metrics::counter!("cairn_kms_service_failed_calls_total").increment(u64::from(result.is_err()));
        result
    }

    async fn use_key(&self, verb: &str, key: &str, request: Value) -> Result<Value, TransitError> {
        let (path, token) = (format!("{}/{verb}/{key}", self.row.mount), self.token().await?);
        let mut answer = self.send(&path, Some(&token), Some(&request)).await?;
        // The service answers 403 both for a dead token and for a missing right.
        if answer.status == StatusCode::FORBIDDEN {
            let (verified, _) = self.verified_token().await?;
            if verified != token {
                answer = self.send(&path, Some(&verified), Some(&request)).await?;
            }
        }
        // An answer without `errors` comes from a proxy, and says nothing about the key.
        if matches!(answer.status, StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN) && answer.body["errors"].is_array()
        {
            let cause = format!("{path} got {}", self.cause(&answer));
            return Err(TransitError::Refused { service: self.name.clone(), key: key.to_owned(), cause });
        }
        self.success(answer, &path)
    }

    /// Returns a token that the service has just accepted, with the service's facts about it.
    async fn verified_token(&self) -> Result<(HeaderValue, Value), TransitError> {
        const PATH: &str = "auth/token/lookup-self";
        let mut token = self.token().await?;
        let mut answer = self.send(PATH, Some(&token), None).await?;
        if answer.status == StatusCode::FORBIDDEN && self.row.login != TransitLogin::Token {
            self.login.lock().await.take_if(|login| login.token.as_ref() == Ok(&token));
            token = self.token().await?;
            answer = self.send(PATH, Some(&token), None).await?;
        }
        Ok((token, self.success(answer, PATH)?))
    }

    /// Returns the current token. Logs in again after half of a token's lifetime. Unlike a renewal, this also works
    /// for batch tokens and beyond a role's longest lifetime.
    async fn token(&self) -> Result<HeaderValue, TransitError> {
        let mut login = self.login.lock().await;
        let now = self.http.clock().now();
        if let Some(login) = login.as_ref().filter(|login| now < login.repeat_at) {
            return login.token.clone();
        }
        let (token, kept) = match Box::pin(self.log_in()).await {
            Ok((token, lifetime)) => (Ok(token), (lifetime / 2).min(TRANSIT_LOGIN_KEPT_MAX)),
            Err(FailedLogin { error, pause }) => (Err(error), pause),
        };
        login.insert(Login { token, repeat_at: now + kept }).token.clone()
    }

    /// Returns a token and its lifetime.
    async fn log_in(&self) -> Result<(HeaderValue, Duration), FailedLogin> {
        let TransitService { role, login_mount, token_file, .. } = &self.row;
        let request = match self.row.login {
            TransitLogin::Token => return Ok((self.header_of(&self.secret)?, Duration::MAX)),
            TransitLogin::AppRole => json!({ "role_id": role, "secret_id": *self.secret }),
            TransitLogin::Kubernetes => {
                let token = read_pod_token(token_file.into()).await;
                let token = token.map_err(|error| self.unavailable(format!("cannot use {token_file}: {error}")))?;
                json!({ "role": role, "jwt": token.trim() })
            }
        };
        let answer = self.send(&format!("auth/{login_mount}/login"), None, Some(&request)).await?;
        if self.row.login == TransitLogin::AppRole && answer.body["errors"].is_array() {
            self.check_approle_answer(&answer)?;
        }
        let granted = &self.success(answer, "the login")?["auth"];
        let token = self.header_of(granted["client_token"].as_str().ok_or_else(|| self.unexpected())?)?;
        let seconds = granted["lease_duration"].as_u64().filter(|seconds| *seconds > 0);
        Ok((token, seconds.map_or(Duration::MAX, Duration::from_secs)))
    }

    /// Fails if the service has rejected the secret id, or may have locked the role.
    fn check_approle_answer(&self, answer: &Answer) -> Result<(), FailedLogin> {
        const REPLACE: &str = "Give Cairn a valid role id and secret id";
        const UNLOCK: &str = "If `vault read sys/locked-users` lists the role, store a valid secret id with `cairn \
                              admin kms service set --force`, and run `vault write -f \
                              sys/locked-users/MOUNT_ACCESSOR/unlock/ROLE_ID`";
        let (remedy, pause) = match answer.status {
            StatusCode::BAD_REQUEST => (REPLACE, TRANSIT_REJECTED_LOGIN_PAUSE),
            StatusCode::FORBIDDEN => (UNLOCK, *TRANSIT_RETRY_PAUSES.start()),
            _ => return Ok(()),
        };
        Err(FailedLogin { error: self.unavailable(format!("the login got {}. {remedy}", self.cause(answer))), pause })
    }

    fn header_of(&self, token: &str) -> Result<HeaderValue, TransitError> {
        let mut header =
            HeaderValue::from_bytes(token.as_bytes()).map_err(|_| self.unavailable("the token is not printable"))?;
        header.set_sensitive(true);
        Ok(header)
    }

    /// Sends a POST, or a GET if there is no body.
    async fn send(
        &self,
        path: &str,
        token: Option<&HeaderValue>,
        body: Option<&Value>,
    ) -> Result<Answer, TransitError> {
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let mut request =
            Request::builder().method(method).uri(format!("/v1/{path}")).header("x-vault-request", "true");
        if let Some(token) = token {
            request = request.header("x-vault-token", token);
        }
        if !self.row.namespace.is_empty() {
            request = request.header("x-vault-namespace", self.row.namespace.as_bytes());
        }
        let body = RequestBody::Whole(body.map(Value::to_string).unwrap_or_default().into());
        let request = request.body(body).map_err(|error| self.unavailable(error))?;
        let failed = |error| self.unavailable(format!("{}: {error}", self.row.url));
        let mut answer = self.http.send(request).await.map_err(failed)?;
        let body = Zeroizing::new(answer.body_mut().read_to_end(TRANSIT_ANSWER_BYTES_MAX).await.map_err(failed)?);
        Ok(Answer { status: answer.status(), body: serde_json::from_slice(&body).unwrap_or_default() })
    }

    fn success(&self, answer: Answer, step: &str) -> Result<Value, TransitError> {
        match answer.status {
            StatusCode::OK if answer.body.is_object() => Ok(answer.body),
            StatusCode::OK => Err(self.unexpected()),
            status if status.is_redirection() => Err(self.unavailable("it redirects: use the URL of the active node")),
            _ => Err(self.unavailable(format!("{step} got {}", self.cause(&answer)))),
        }
    }

    /// Returns the status and the service's own explanation, in one short line.
    fn cause(&self, answer: &Answer) -> String {
        let Some(mut text) = answer.body["errors"][0].as_str().map(str::to_owned) else {
            return answer.status.to_string();
        };
        if !self.secret.is_empty() {
            text = text.replace(self.secret.as_str(), "(secret)");
        }
        let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let line: String = line.chars().filter(|letter| !letter.is_control()).take(TRANSIT_CAUSE_CHARS_MAX).collect();
        format!("{} ({line})", answer.status)
    }

    fn unexpected(&self) -> TransitError {
        self.unavailable("it does not answer like Vault or OpenBao")
    }

    fn unavailable(&self, cause: impl std::fmt::Display) -> TransitError {
        TransitError::unavailable(&self.name, cause)
    }
}

/// Returns whether the job `kms-services` can keep a token alive, given the service's facts about the token.
fn is_renewable_forever(facts: &Value) -> bool {
    let duration = |name: &str| Duration::from_secs(facts[name].as_u64().unwrap_or(0));
    facts["renewable"] == true
        && duration("period") > TRANSIT_CHECK_OVERDUE_AFTER
        && duration("explicit_max_ttl").is_zero()
}

fn endpoint_of(row: &TransitService) -> Result<Endpoint, Box<dyn std::error::Error>> {
    let trust = match row.authority.as_str() {
        "" => Trust::SystemAnd(Vec::new()),
        text => Trust::OnlyText(text.to_owned()),
    };
    Ok(Endpoint::new(Origin::of(&row.url.parse::<Uri>()?)?, &trust)?)
}

/// Reads the token of the pod's service account, which Kubernetes replaces from time to time. Accepts only a JSON web
/// token, so that a wrong path never sends another file, such as the cluster key.
async fn read_pod_token(path: PathBuf) -> io::Result<Zeroizing<String>> {
    let read = async move { io::read_to_string(files::open(&path)?.take(TRANSIT_SECRET_BYTES_MAX as u64)) };
    let text = Zeroizing::new(files::blocking(read).await??);
    let is_token = text.starts_with("eyJ") && text.split('.').count() == 3;
    if is_token { Ok(text) } else { Err(io::Error::other("the file holds no service-account token")) }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::SimWorld;

    use super::{Context, TRANSIT_RETRY_PAUSES, TRANSIT_WAIT_MAX, TransitClient, TransitService, Zeroizing};

    #[test]
    fn many_calls_in_a_row_wait_only_once_for_a_hanging_service() {
        SimWorld::run(1, |_| async {
            let context = Context::current();
            let row = TransitService { url: "http://127.0.0.1:8200".to_owned(), ..TransitService::default() };
            let client = TransitClient::new(&context, "vault", row, Zeroizing::default()).unwrap();
            let began = context.clock.now();
            for _ in 0..10 {
                assert!(client.bounded::<()>(std::future::pending()).await.is_err());
            }
            assert!(context.clock.now() < began + 2 * TRANSIT_WAIT_MAX);
            context.clock.sleep(*TRANSIT_RETRY_PAUSES.start()).await;
            assert!(client.bounded(async { Ok(()) }).await.is_ok());
        });
    }
}
