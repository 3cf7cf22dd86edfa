//! Calls a provider at the URLs of its discovery document. Strangers see the errors, so these quote no answer.

use cairn_http_client::{Endpoint, HttpClient, Origin, OutboundAllow, RequestBody, Reuse, Timeouts, Trust};
use cairn_model::Model;
use http::header::USER_AGENT;
use http::{HeaderValue, Request, StatusCode, Uri};
use serde_json::Value;

use super::CalledProvider;
use super::key::PublicKey;
use crate::limits::{PROVIDER_ANSWER_BYTES_MAX, PROVIDER_KEYS_MAX, PROVIDER_WAIT_MAX};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A provider's discovery document.
pub(super) struct Discovery(Value);

impl Discovery {
    pub(super) async fn fetch(model: &Model, provider: &CalledProvider) -> Result<Self, String> {
        let issuer = &provider.settings.url;
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let document = get(model, provider, &url).await.map_err(|error| format!("{url}: {error}"))?;
        if document["issuer"] == *issuer { Ok(Self(document)) } else { Err(format!("{url} names another issuer")) }
    }

    /// Returns the URL in the field `name`. It may lack TLS only if the issuer does.
    pub(super) fn url(&self, name: &str) -> Result<&str, String> {
        let is_plain = |url: &str| url.starts_with("http:");
        let is_fit =
            |url: &&str| url.starts_with("https:") || is_plain(url) && self.0["issuer"].as_str().is_some_and(is_plain);
        self.0[name]
            .as_str()
            .filter(is_fit)
            .ok_or_else(|| format!("the discovery document has no {name} with https://"))
    }
}

pub(super) async fn fetch_keys(model: &Model, provider: &CalledProvider) -> Result<Vec<PublicKey>, String> {
    let discovery = Discovery::fetch(model, provider).await?;
    let url = discovery.url("jwks_uri")?;
    let set = get(model, provider, url).await.map_err(|error| format!("jwks_uri: {error}"))?;
    let keys = set["keys"].as_array().ok_or("jwks_uri has no list of keys")?;
    Ok(keys.iter().filter_map(PublicKey::parse).take(PROVIDER_KEYS_MAX).collect())
}

async fn get(model: &Model, provider: &CalledProvider, url: &str) -> Result<Value, Failure> {
    send(model, provider, Request::get(url).body(RequestBody::empty())?).await
}

/// Sends a request that has a whole URL, and returns the JSON document of the answer.
pub(super) async fn send(
    model: &Model,
    provider: &CalledProvider,
    mut request: Request<RequestBody>,
) -> Result<Value, Failure> {
    let url = request.uri().clone();
    let timeouts =
        Timeouts { connect: PROVIDER_WAIT_MAX, tcp_handshake: Some(PROVIDER_WAIT_MAX / 3), stall: PROVIDER_WAIT_MAX };
    let client = HttpClient::new(model.context(), endpoint_of(model, provider, &url)?, timeouts, Reuse::Never);
    *request.uri_mut() = url.path_and_query().map_or("/", |path| path.as_str()).parse()?;
    request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("Cairn"));
    let mut answer = client.send(request).await?;
    if answer.status() != StatusCode::OK {
        return Err(format!("the status is {}", answer.status()).into());
    }
    let body = answer.body_mut().read_to_end(PROVIDER_ANSWER_BYTES_MAX).await?;
    serde_json::from_slice(&body).map_err(|_| "the answer is not JSON".into())
}

fn endpoint_of(model: &Model, provider: &CalledProvider, url: &Uri) -> Result<Endpoint, Failure> {
    let settings = &provider.settings;
    let trust = match settings.authority.as_str() {
        "" => {
            Trust::SystemAndThumbprints(settings.thumbprints.iter().filter_map(|text| hex::decode(text).ok()).collect())
        }
        text => Trust::OnlyText(text.to_owned()),
    };
    let origin = Origin::of(url)?;
    let listed = model.settings().outbound_allow.clone();
    // Anybody on the way could replace keys that come without TLS. So plain HTTP reaches only the listed networks.
    let allowed = OutboundAllow { public: listed.public && origin.is_https(), ..listed };
    let endpoint = Endpoint::new(origin, &trust)?;
    Ok(if provider.is_approved { endpoint } else { endpoint.only_within(allowed) })
}
