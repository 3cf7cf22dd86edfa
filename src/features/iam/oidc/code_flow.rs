//! The authorization code flow with PKCE (RFC 7636), by which the console obtains a person's ID token.
//!
//! The page keeps the sealed flow between the two steps, so each step can reach another gateway.

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use cairn_http_client::RequestBody;
use cairn_model::Model;
use cairn_runtime::boxed;
use cairn_s3::auth::uri_encode;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record};
use http::Request;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use ring::digest::{SHA256, digest};

use super::discovery::{Discovery, send};
use super::{CalledProvider, ConsoleClient, WebToken, invalid_token};
use crate::form_of;
use crate::limits::{CODE_FLOW_MAX, PROVIDER_WAIT_MAX};
use crate::store::Transaction;

const PURPOSE: &str = "code flows";

record! {
    pub struct CodeFlow without unknown {
        1 => pub issuer: String,
        2 => pub redirect_uri: String,
        3 => pub state: String,
        4 => pub nonce: String,
        5 => pub verifier: String,
        6 => pub began: UnixMillis,
    }
}

/// The outcome of a flow. STS verifies the token.
pub struct Redeemed {
    pub id_token: String,
    pub session_name: String,
    /// The ARNs of the roles to try.
    pub roles: Vec<String>,
}

impl CodeFlow {
    pub fn new(model: &Model, issuer: &str, redirect_uri: String) -> Self {
        let [state, nonce, verifier] = [(); 3].map(|()| hex::encode(model.context().entropy.bytes::<32>()));
        Self { issuer: issuer.to_owned(), redirect_uri, state, nonce, verifier, began: model.context().clock.wall() }
    }

    pub fn seal(&self, model: &Model) -> String {
        let key = model.cluster_key().wrapping(PURPOSE);
        BASE64_URL_SAFE_NO_PAD.encode(key.wrap(&[], model.context().entropy.bytes(), &self.encode()))
    }

    /// Returns `None` if the text is forged or too old.
    pub fn open(model: &Model, sealed: &str) -> Option<Self> {
        let record = model.cluster_key().wrapping(PURPOSE).unwrap(&[], &BASE64_URL_SAFE_NO_PAD.decode(sealed).ok()?);
        let flow = Self::decode(Bytes::copy_from_slice(&record.ok()?)).ok()?;
        (model.context().clock.wall().since(flow.began) < CODE_FLOW_MAX).then_some(flow)
    }

    /// Returns the URL of the provider's sign-in page.
    #[boxed]
    pub async fn authorization_url(&self, model: &Model) -> Result<String, S3Error> {
        let client = self.client(model).await?;
        let discovery = in_time(model, Discovery::fetch(model, &client.provider(model).await?)).await?;
        let page = discovery.url("authorization_endpoint").map_err(|reason| provider_failed(&reason))?;
        let query = form_of(&[
            ("response_type", "code"),
            ("scope", "openid profile email"),
            ("client_id", &client.client_id),
            ("redirect_uri", &self.redirect_uri),
            ("state", &self.state),
            ("nonce", &self.nonce),
            ("code_challenge", &BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, self.verifier.as_bytes()))),
            ("code_challenge_method", "S256"),
        ]);
        Ok(format!("{page}{}{query}", if page.contains('?') { '&' } else { '?' }))
    }

    /// Exchanges the code for an ID token, and checks that the token belongs to this flow.
    #[boxed]
    pub async fn redeem(&self, model: &Model, code: &str) -> Result<Redeemed, S3Error> {
        let client = self.client(model).await?;
        let id_token = in_time(model, self.fetch_token(model, &client, &client.provider(model).await?, code)).await?;
        let token = WebToken::parse(&id_token)?;
        if !token.answers(&client, &self.nonce) {
            return Err(invalid_token("its issuer, audience or nonce belongs to another sign-in"));
        }
        let session_name = token.session_name();
        Ok(Redeemed { id_token, session_name, roles: client.roles })
    }

    async fn client(&self, model: &Model) -> Result<ConsoleClient, S3Error> {
        let found = ConsoleClient::find(&Transaction::of_root(model).await?, &self.issuer).await?;
        let message = "The console does not use this provider: see `cairn admin provider set-console`";
        found.ok_or_else(|| S3Error::with_message(S3ErrorCode::AccessDenied, message))
    }

    async fn fetch_token(
        &self,
        model: &Model,
        client: &ConsoleClient,
        provider: &CalledProvider,
        code: &str,
    ) -> Result<String, String> {
        let mut request = Request::post(Discovery::fetch(model, provider).await?.url("token_endpoint")?)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &self.redirect_uri),
            ("code_verifier", &self.verifier),
        ];
        match client.secret(model) {
            Some(secret) => {
                let pair = format!("{}:{}", uri_encode(client.client_id.as_bytes()), uri_encode(&secret));
                request = request.header(AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(pair)));
            }
            None => fields.push(("client_id", &client.client_id)),
        }
        let request = request.body(RequestBody::Whole(form_of(&fields).into())).map_err(|error| error.to_string())?;
        let answer = send(model, provider, request).await;
        let answer = answer.map_err(|error| format!("token_endpoint: {error}. Check the client's id and secret"))?;
        Ok(answer["id_token"].as_str().ok_or("token_endpoint has sent no id_token")?.to_owned())
    }
}

async fn in_time<T>(model: &Model, call: impl Future<Output = Result<T, String>>) -> Result<T, S3Error> {
    let answer = model.context().clock.within(2 * PROVIDER_WAIT_MAX, Box::pin(call)).await;
    answer.unwrap_or_else(|_| Err("it does not answer".to_owned())).map_err(|reason| provider_failed(&reason))
}

fn provider_failed(reason: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::IDPCommunicationError, format!("The identity provider failed: {reason}"))
}
