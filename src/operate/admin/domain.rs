//! Operations on domains: host names that lead to a bucket, on the website port and on the S3 port.

use cairn_catalog::command::PutRegionDocument;
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_model::admin::{AdminError, Administrator, Done, Entity, HostName, Perform};
use cairn_model::buckets::QualifiedName;
use cairn_model::domains::{DOCUMENT, Domain, DomainList};
use cairn_model::limits::{CATALOG_WAIT_MAX, DOMAIN_CHANGE_ATTEMPTS_MAX, DOMAINS_MAX};
use cairn_runtime::boxed;
use cairn_types::CanonicalId;
use cairn_types::record::Record;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddDomain {
    pub host: HostName,
    /// `NAME` or `NAMESPACE:NAME`.
    pub bucket: String,
    /// Allows the change of a domain that leads to another bucket or owner.
    #[serde(default)]
    pub replace: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveDomain {
    pub host: HostName,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListDomains {}

#[derive(Serialize, Deserialize)]
pub struct ListedDomains {
    pub domains: Vec<DomainInfo>,
}

#[derive(Serialize, Deserialize)]
pub struct DomainInfo {
    pub host: String,
    pub bucket: String,
    /// The canonical id of the account that must own the bucket.
    pub owner: String,
    pub state: DomainState,
    /// Whether the gateway that answers has a website port. Without one, the domain leads only to the S3 port.
    #[serde(default)]
    pub website_port: Option<bool>,
}

#[derive(Serialize, Deserialize, Clone, Copy)]
#[serde(rename_all = "kebab-case")]
pub enum DomainState {
    /// The domain leads to its bucket. `website_port` says whether a port serves the bucket's website.
    Active,
    /// The domain works again when the same account creates the bucket again.
    BucketDeleted,
    /// Another account has taken the bucket's name. The domain leads nowhere.
    OtherOwner,
}

impl Perform for AddDomain {
    type Answer = DomainInfo;

    fn about(&self) -> String {
        format!("{}, {}", entity(&self.host), bucket_entity(&self.bucket))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<DomainInfo, AdminError> {
        by.require_format(EVENTS_FORMAT, "domains").await?;
        let owner =
            owner_of(by, &self.bucket).await?.ok_or_else(|| AdminError::NotFound(bucket_entity(&self.bucket)))?;
        let domain = Domain { bucket: self.bucket.trim_start_matches(':').to_owned(), owner, ..Domain::default() };
        let host = key_of(&self.host);
        let add = |list: &mut DomainList| match list.by_host.insert(host.clone(), domain.clone()) {
            Some(former) if former != domain && !self.replace => Err(AdminError::Refused(format!(
                "domain '{host}' belongs to bucket '{}' of account {}: use --replace to change that",
                former.bucket, former.owner
            ))),
            None if list.by_host.len() > DOMAINS_MAX => {
                Err(AdminError::Limit(format!("a cluster has at most {DOMAINS_MAX} domains")))
            }
            Some(_) | None => Ok(()),
        };
        change(by, &self.host, &add).await?;
        let Domain { bucket, owner, .. } = domain;
        let website_port = Some(by.model.settings().website_listen.is_some());
        Ok(DomainInfo { host, bucket, owner: owner.digits, state: DomainState::Active, website_port })
    }
}

impl Perform for RemoveDomain {
    type Answer = Done;

    fn about(&self) -> String {
        entity(&self.host).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let remove = |list: &mut DomainList| {
            list.by_host.remove(&key_of(&self.host)).map(drop).ok_or_else(|| AdminError::NotFound(entity(&self.host)))
        };
        change(by, &self.host, &remove).await.map(|()| Done {})
    }
}

impl Perform for ListDomains {
    type Answer = ListedDomains;

    fn about(&self) -> String {
        String::new()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ListedDomains, AdminError> {
        let (list, _) = by.model.domains().stored().await?;
        let website_port = Some(by.model.settings().website_listen.is_some());
        let mut domains = Vec::new();
        for (host, Domain { bucket, owner, .. }) in list.by_host {
            let state = match owner_of(by, &bucket).await? {
                Some(present) if present == owner => DomainState::Active,
                Some(_) => DomainState::OtherOwner,
                None => DomainState::BucketDeleted,
            };
            domains.push(DomainInfo { host, bucket, owner: owner.digits, state, website_port });
        }
        Ok(ListedDomains { domains })
    }
}

/// Edits the stored list. Starts again if somebody else has changed the list meanwhile.
async fn change(
    by: &Administrator,
    host: &HostName,
    edit: &(dyn Fn(&mut DomainList) -> Result<(), AdminError> + Sync),
) -> Result<(), AdminError> {
    let domains = by.model.domains();
    for _ in 0..DOMAIN_CHANGE_ATTEMPTS_MAX {
        let (mut list, check) = domains.stored().await?;
        edit(&mut list)?;
        let document = (!list.by_host.is_empty()).then(|| list.encode());
        let put = PutRegionDocument { name: DOCUMENT.to_owned(), check, document, ..PutRegionDocument::default() };
        match by.submit(put).await.map_err(|error| AdminError::of(error, entity(host))) {
            Err(AdminError::Changed(_)) => {}
            Err(error) => return Err(error),
            Ok(_) => {
                let refreshed = domains.refresh().await;
                return refreshed.map_err(|error| AdminError::from(error).after("the change was stored".to_owned()));
            }
        }
    }
    Err(AdminError::Changed(entity(host)))
}

/// Returns `None` if the bucket does not exist.
async fn owner_of(by: &Administrator, bucket: &str) -> Result<Option<CanonicalId>, AdminError> {
    let Some(name) = QualifiedName::parse(bucket) else { return Ok(None) };
    let (buckets, deadline) = (by.model.buckets(), by.model.context().clock.now() + CATALOG_WAIT_MAX);
    Ok(buckets.find(&name, buckets.moment(), deadline).await?.map(|found| found.access.owner.clone()))
}

fn key_of(host: &HostName) -> String {
    host.as_str().trim_end_matches('.').to_ascii_lowercase()
}

fn entity(host: &HostName) -> Entity {
    Entity::Named("domain", key_of(host))
}

fn bucket_entity(text: &str) -> Entity {
    Entity::Bucket(text.escape_debug().to_string())
}
