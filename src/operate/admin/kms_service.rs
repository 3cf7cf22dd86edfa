//! The admin operations on outside key services. No answer contains the secret of a login.

use std::time::Duration;

use cairn_catalog::format::TRANSIT_FORMAT;
use cairn_catalog::rows::{TransitKey, TransitLogin, TransitService};
use cairn_model::admin::{AdminError, Administrator, Done, Entity, Perform};
use cairn_model::kms::{FoundKey, FoundService, KeyError, ServiceProbe, TransitError, is_transit_name};
use cairn_model::limits::{TRANSIT_CACHE_TIMES, TRANSIT_SECRET_BYTES_MAX, TRANSIT_SERVICES_MAX};
use cairn_runtime::boxed;
use http::Uri;
use serde::{Deserialize, Serialize};

use crate::key::ShownSecret;

const POD_TOKEN_FILE: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";
const NAME_RULE: &str = "1 to 128 letters, digits and _-. without a dot in front";
const LIMITED_TOKEN: &str = "the token may expire although Cairn renews it, and its keys then stop working. \
                             Make a periodic token with `vault token create -orphan -period=72h`";
/// The number of refused keys that an error names, so that the message stays readable.
const REFUSALS_SHOWN_MAX: usize = 5;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddKmsService {
    pub name: String,
    pub settings: KmsServiceSettings,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetKmsService {
    pub name: String,
    pub settings: KmsServiceSettings,
    /// Stores the settings without a test of the login and the keys.
    #[serde(default)]
    pub force: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListKmsServices {}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckKmsService {
    pub name: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveKmsService {
    pub name: String,
}

/// A missing field keeps its value, or gets its default in a new service.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KmsServiceSettings {
    /// A new URL needs `login` too.
    pub url: Option<String>,
    /// The path of the transit engine.
    pub mount: Option<String>,
    pub namespace: Option<String>,
    /// Certificate authorities in PEM. Empty for those of the system.
    pub authority: Option<String>,
    pub cache_seconds: Option<u64>,
    pub login: Option<KmsLogin>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KmsLogin {
    /// `token`, `approle` or `kubernetes`.
    pub method: String,
    /// The path of the login method. By default, the method's name.
    pub mount: Option<String>,
    /// The role id of an AppRole, or the role of a Kubernetes login.
    pub role: Option<String>,
    /// The token, or the secret id of an AppRole.
    pub secret: Option<ShownSecret>,
    /// The file with the service-account token, in the pods of gateways and replicators.
    pub token_file: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct KmsServiceInfo {
    pub name: String,
    pub url: String,
    pub mount: String,
    pub namespace: String,
    pub login: String,
    pub cache_seconds: u64,
    /// Present if the test of new settings has found a token that may expire.
    pub warning: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct KmsServiceList {
    pub services: Vec<KmsServiceInfo>,
}

#[derive(Serialize, Deserialize)]
pub struct KmsServiceChecked {
    /// The time that a fixed token has left, if it expires.
    pub token_seconds: Option<u64>,
    /// The number of keys whose oldest and newest versions the service has unwrapped.
    pub working_keys: u64,
    /// One sentence for each key that the service refuses.
    pub refused_keys: Vec<String>,
    /// Present if the token may expire although it is renewed.
    pub warning: Option<String>,
}

impl KmsServiceInfo {
    fn of(FoundService { name, row, .. }: FoundService) -> Self {
        let TransitService { url, mount, namespace, login, cache_seconds, .. } = row;
        let login = match login {
            TransitLogin::Token => "token",
            TransitLogin::AppRole => "approle",
            TransitLogin::Kubernetes => "kubernetes",
        };
        Self { name, url, mount, namespace, login: login.to_owned(), cache_seconds, warning: None }
    }
}

fn require(holds: bool, otherwise: impl Into<String>) -> Result<(), AdminError> {
    if holds { Ok(()) } else { Err(AdminError::Refused(otherwise.into())) }
}

fn parse_path(text: &str) -> Result<String, AdminError> {
    let path = text.trim_matches('/');
    require(path.split('/').all(is_transit_name), format!("each level of a mount or namespace has {NAME_RULE}"))?;
    Ok(path.to_owned())
}

fn parse_url(text: &str) -> Result<String, AdminError> {
    let is_origin = |url: Uri| matches!(url.scheme_str(), Some("http" | "https")) && url.path() == "/";
    let is_valid = !text.contains(['@', '?', '#']) && text.parse().is_ok_and(is_origin);
    require(is_valid, "the URL must have only scheme, host and port, such as https://vault.example.com:8200")?;
    Ok(text.trim_end_matches('/').to_owned())
}

impl KmsServiceSettings {
    fn apply_to(self, service: &mut FoundService, by: &Administrator) -> Result<(), AdminError> {
        let row = &mut service.row;
        let url = parse_url(self.url.as_ref().unwrap_or(&row.url))?;
        require(
            url == row.url || self.login.is_some(),
            "a new URL needs --login: a stored secret goes to no other URL",
        )?;
        row.url = url;
        row.mount = parse_path(self.mount.as_ref().unwrap_or(&row.mount))?;
        if let Some(namespace) = self.namespace {
            row.namespace = if namespace.is_empty() { namespace } else { parse_path(&namespace)? };
        }
        if let Some(authority) = self.authority {
            require(!authority.contains("PRIVATE KEY"), "the authority's file must hold only certificates")?;
            row.authority = authority;
        }
        require(row.authority.is_empty() || row.url.starts_with("https:"), "an authority needs an https:// URL")?;
        row.cache_seconds = self.cache_seconds.unwrap_or(row.cache_seconds);
        require(TRANSIT_CACHE_TIMES.contains(&Duration::from_secs(row.cache_seconds)), "the cache time is 1s to 5min")?;
        self.login.map_or(Ok(()), |login| login.apply_to(service, by))
    }
}

impl KmsLogin {
    fn apply_to(self, service: &mut FoundService, by: &Administrator) -> Result<(), AdminError> {
        let (row, secret) = (&mut service.row, self.secret.as_ref().map_or("", ShownSecret::expose));
        require(secret.len() <= TRANSIT_SECRET_BYTES_MAX, "the secret is too long")?;
        row.login = match (self.method.as_str(), &self.role, &self.token_file) {
            ("token", None, None) if !secret.is_empty() => TransitLogin::Token,
            ("approle", Some(_), None) if !secret.is_empty() => TransitLogin::AppRole,
            ("kubernetes", Some(_), _) if secret.is_empty() => TransitLogin::Kubernetes,
            _ => {
                let forms = "the login 'token' takes a secret, 'approle' a role and a secret, and 'kubernetes' a role \
                             and perhaps a token file";
                return Err(AdminError::Refused(forms.to_owned()));
            }
        };
        row.login_mount = parse_path(self.mount.as_ref().unwrap_or(&self.method))?;
        row.role = self.role.unwrap_or_default();
        let usual_file = (row.login == TransitLogin::Kubernetes).then(|| POD_TOKEN_FILE.to_owned());
        row.token_file = self.token_file.or(usual_file).unwrap_or_default();
        service.row.wrapped_secret = by.keys().services().wrap_secret(service, secret);
        Ok(())
    }
}

async fn find(by: &Administrator, name: &str) -> Result<FoundService, AdminError> {
    let found = by.keys().services().list().await?.into_iter().find(|service| service.name == name);
    found.ok_or_else(|| AdminError::NotFound(Entity::KmsService(name.to_owned())))
}

async fn store(by: &Administrator, service: FoundService) -> Result<KmsServiceInfo, AdminError> {
    match by.keys().services().put(&service).await {
        Ok(()) => Ok(KmsServiceInfo::of(service)),
        Err(KeyError::Catalog(error)) => Err(AdminError::of(error, Entity::KmsService(service.name))),
        Err(error) => Err(error.into()),
    }
}

async fn check(by: &Administrator, service: &FoundService) -> Result<KmsServiceChecked, AdminError> {
    let probe = by.keys().services().probe(service)?;
    let token = probe.check_login().await?;
    let mut checked = KmsServiceChecked {
        token_seconds: token.left.map(|left| left.as_secs()),
        working_keys: 0,
        refused_keys: Vec::new(),
        warning: token.is_limited.then(|| LIMITED_TOKEN.to_owned()),
    };
    for found in by.keys().keys_of_service(&service.name).await? {
        match refusal_of(&probe, &found).await? {
            Some(refusal) => checked.refused_keys.push(refusal),
            None => checked.working_keys += 1,
        }
    }
    Ok(checked)
}

/// Tests the newest version of a key, and the oldest: a service that retires its own versions locks that one first.
async fn refusal_of(probe: &ServiceProbe, found: &FoundKey) -> Result<Option<String>, KeyError> {
    let (Some(transit), Some((newest, older))) = (&found.key.transit, found.key.versions.split_last()) else {
        return Ok(None);
    };
    let tested: Vec<_> = std::iter::once(newest).chain(older.first()).collect();
    for version in tested {
        match probe.check_key(transit, &version.wrapped).await {
            Err(KeyError::Transit(error @ TransitError::Refused { .. })) => {
                return Ok(Some(format!("key '{}', version {}: {error}", found.id, version.number)));
            }
            result => result?,
        }
    }
    Ok(None)
}

/// Parses `SERVICE/KEY`. If the cluster has only one service, `KEY` is enough.
pub(crate) async fn transit_key(by: &Administrator, text: &str) -> Result<TransitKey, AdminError> {
    by.require_format(TRANSIT_FORMAT, "transit keys").await?;
    let (service, name) = match text.split_once('/') {
        Some((service, name)) => (find(by, service).await?.name, name),
        None => {
            let mut all = by.keys().services().list().await?;
            require(!all.is_empty(), "there is no key service: add one with `cairn admin kms service add`")?;
            require(all.len() == 1, "there are several key services: write --transit SERVICE/KEY")?;
            (all.remove(0).name, text)
        }
    };
    require(is_transit_name(name), format!("the name of a key in a service has {NAME_RULE}"))?;
    Ok(TransitKey { service, name: name.to_owned(), ..TransitKey::default() })
}

impl Perform for AddKmsService {
    type Answer = KmsServiceInfo;

    fn about(&self) -> String {
        Entity::KmsService(self.name.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KmsServiceInfo, AdminError> {
        by.require_format(TRANSIT_FORMAT, "key services").await?;
        require(is_transit_name(&self.name), format!("the name of a key service has {NAME_RULE}"))?;
        let all = by.keys().services().list().await?;
        if all.iter().any(|service| service.name == self.name) {
            return Err(AdminError::Exists(Entity::KmsService(self.name)));
        }
        require(
            all.len() < TRANSIT_SERVICES_MAX,
            format!("a cluster has at most {TRANSIT_SERVICES_MAX} key services"),
        )?;
        let cache_seconds = TRANSIT_CACHE_TIMES.end().as_secs();
        let row = TransitService { mount: "transit".to_owned(), cache_seconds, ..TransitService::default() };
        let mut service = FoundService { name: self.name, row, version: None };
        self.settings.apply_to(&mut service, by)?;
        let warning = check(by, &service).await?.warning;
        Ok(KmsServiceInfo { warning, ..store(by, service).await? })
    }
}

impl Perform for SetKmsService {
    type Answer = KmsServiceInfo;

    fn about(&self) -> String {
        Entity::KmsService(self.name.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KmsServiceInfo, AdminError> {
        let mut service = find(by, &self.name).await?;
        self.settings.apply_to(&mut service, by)?;
        if self.force {
            // Settings from which no client can be made, such as a damaged certificate, are still refused.
            by.keys().services().probe(&service)?;
            return store(by, service).await;
        }
        let KmsServiceChecked { refused_keys, warning, .. } = check(by, &service).await?;
        let count = refused_keys.len();
        let shown = refused_keys[..count.min(REFUSALS_SHOWN_MAX)].join("; ");
        require(count == 0, format!("these settings lock {count} of the keys; --force accepts that. {shown}"))?;
        Ok(KmsServiceInfo { warning, ..store(by, service).await? })
    }
}

impl Perform for ListKmsServices {
    type Answer = KmsServiceList;

    fn about(&self) -> String {
        Entity::KmsService("*".to_owned()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KmsServiceList, AdminError> {
        Ok(KmsServiceList {
            services: by.keys().services().list().await?.into_iter().map(KmsServiceInfo::of).collect(),
        })
    }
}

impl Perform for CheckKmsService {
    type Answer = KmsServiceChecked;

    fn about(&self) -> String {
        Entity::KmsService(self.name.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KmsServiceChecked, AdminError> {
        check(by, &find(by, &self.name).await?).await
    }
}

impl Perform for RemoveKmsService {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::KmsService(self.name.clone()).to_string()
    }

    /// A key that is created at the same moment loses nothing: it works once the service is added again.
    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let service = find(by, &self.name).await?;
        if let Some(key) = by.keys().keys_of_service(&self.name).await?.first() {
            return Err(AdminError::Refused(format!("key '{}' still uses the service: delete that key first", key.id)));
        }
        by.keys().services().remove(&service).await?;
        Ok(Done {})
    }
}
