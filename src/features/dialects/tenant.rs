//! The account that a URL names: `ACCOUNT` in Swift's `/v1/ACCOUNT`, and `NAMESPACE` in OCI's `/n/NAMESPACE`.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::query::FindAccount;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::AliasKind;
use cairn_metadata::{MetadataError, Route};
use cairn_model::Model;
use cairn_model::identity::Identity;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_runtime::{Instant, boxed};
use cairn_s3::address::Namespace;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, CanonicalId};
use parking_lot::RwLock;

use crate::limits::{TENANT_KEPT_MAX, TENANTS_KEPT_MAX};

/// The account whose buckets a request is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tenant {
    pub id: CanonicalId,
    pub number: AccountId,
    pub namespace: Namespace,
}

/// The two spellings of an account. They cannot collide, because a namespace has neither capitals nor `_`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TenantName {
    /// `AUTH_123456789012`
    Number(AccountId),
    /// The account's own namespace.
    Namespace(Namespace),
}

/// Finds accounts by their names in URLs.
pub struct Tenants {
    model: Model,
    kept: RwLock<BTreeMap<TenantName, Kept>>,
}

struct Kept {
    asked: Instant,
    tenant: Option<Arc<Tenant>>,
}

impl Tenant {
    pub fn of(identity: &Identity) -> Self {
        let (id, number) = identity.principal().account().expect("every identity has an account");
        Self { id: id.clone(), number, namespace: identity.namespace().clone() }
    }
}

impl TenantName {
    pub fn parse(text: &str) -> Option<Self> {
        match text.strip_prefix("AUTH_") {
            Some(digits) => {
                let is_id = digits.len() == 12 && digits.bytes().all(|byte| byte.is_ascii_digit());
                digits.parse().ok().filter(|_| is_id).map(|number| Self::Number(AccountId { number }))
            }
            None => Namespace::parse(text).ok().filter(|_| !text.is_empty()).map(Self::Namespace),
        }
    }

    pub fn is_of(&self, identity: &Identity) -> bool {
        match self {
            Self::Number(number) => identity.principal().account().is_some_and(|(_, own)| own == *number),
            Self::Namespace(namespace) => identity.namespace() == namespace,
        }
    }
}

impl Tenants {
    pub fn new(model: Model) -> Self {
        Self { model, kept: RwLock::default() }
    }

    /// Returns the account with this name. The account of `caller` needs no lookup.
    ///
    /// # Errors
    /// `ServiceUnavailable` if the root shard is silent, and the name was never looked up.
    pub async fn find(&self, name: &TenantName, caller: Option<&Identity>) -> Result<Option<Arc<Tenant>>, S3Error> {
        match caller.filter(|caller| name.is_of(caller)) {
            Some(caller) => Ok(Some(Arc::new(Tenant::of(caller)))),
            None => self.find_other(name).await,
        }
    }

    #[boxed]
    async fn find_other(&self, name: &TenantName) -> Result<Option<Arc<Tenant>>, S3Error> {
        let clock = &self.model.context().clock;
        let known = self.kept.read().get(name).map(|kept| (kept.asked, kept.tenant.clone()));
        if let Some((_, tenant)) = known.as_ref().filter(|(asked, _)| clock.now() < *asked + TENANT_KEPT_MAX) {
            return Ok(tenant.clone());
        }
        let tenant = match (self.look_up(name).await, known) {
            (Ok(tenant), _) => tenant,
            // Public buckets stay readable while the root shard is silent. Each bucket still checks its owner.
            (Err(_), Some((_, tenant @ Some(_)))) => tenant,
            (Err(_), _) => return Err(S3ErrorCode::ServiceUnavailable.into()),
        };
        let mut kept = self.kept.write();
        if kept.len() >= TENANTS_KEPT_MAX {
            kept.clear();
        }
        kept.insert(name.clone(), Kept { asked: clock.now(), tenant: tenant.clone() });
        Ok(tenant)
    }

    async fn look_up(&self, name: &TenantName) -> Result<Option<Arc<Tenant>>, MetadataError> {
        let (kind, name) = match name {
            TenantName::Number(number) => (AliasKind::Number, number.to_string()),
            TenantName::Namespace(namespace) => (AliasKind::Namespace, namespace.to_string()),
        };
        let deadline = self.model.context().clock.now() + CATALOG_WAIT_MAX;
        let query = FindAccount { kind, name, ..FindAccount::default() };
        let found = match self.model.metadata().query(Route::ROOT, query, deadline).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => return Ok(None),
            found => found?,
        };
        let namespace = Namespace::parse(&found.row.namespace).ok();
        Ok(namespace.map(|namespace| Arc::new(Tenant { id: found.id.clone(), number: found.row.account, namespace })))
    }
}

#[cfg(test)]
mod tests {
    use super::TenantName;

    #[test]
    fn an_account_is_named_by_its_number_or_by_its_own_namespace() {
        assert!(matches!(TenantName::parse("AUTH_123456789012"), Some(TenantName::Number(_))));
        assert!(matches!(TenantName::parse("123456789012"), Some(TenantName::Namespace(_))));
        for text in ["", "AUTH_", "AUTH_shop", "Shop", "a:b"] {
            assert_eq!(TenantName::parse(text), None, "{text}");
        }
    }
}
