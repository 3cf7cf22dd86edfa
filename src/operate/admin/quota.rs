//! Operations on the quotas of buckets and accounts.

use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::QualifiedName;
use cairn_model::quota::{QuotaChange, QuotaUse, account_quota, bucket_quota, set_account_quota, set_bucket_quota};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetQuota {
    /// `NAME` or `NAMESPACE:NAME`. Give either a bucket or an account.
    pub bucket: Option<String>,
    pub account: Option<AccountReference>,
    /// Bounds the size of all versions and open parts. An absent bound stays as it is.
    pub bytes: Option<u64>,
    /// Bounds the number of versions and open uploads.
    pub objects: Option<u64>,
    /// Bounds the number of an account's buckets.
    pub buckets: Option<u64>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnsetQuota {
    /// `NAME` or `NAMESPACE:NAME`. Give either a bucket or an account.
    pub bucket: Option<String>,
    pub account: Option<AccountReference>,
    /// Removes the bound on bytes. A request that names no bound removes all three.
    #[serde(default)]
    pub bytes: bool,
    #[serde(default)]
    pub objects: bool,
    #[serde(default)]
    pub buckets: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowQuota {
    /// `NAME` or `NAMESPACE:NAME`. Give either a bucket or an account.
    pub bucket: Option<String>,
    pub account: Option<AccountReference>,
}

#[derive(Serialize, Deserialize)]
pub struct QuotaInfo {
    pub bytes: BoundInfo,
    pub objects: BoundInfo,
    /// Only for an account.
    pub buckets: Option<BoundInfo>,
}

#[derive(Serialize, Deserialize)]
pub struct BoundInfo {
    pub used: u64,
    /// Absent if there is no bound.
    pub quota: Option<u64>,
}

impl Perform for SetQuota {
    type Answer = QuotaInfo;

    fn about(&self) -> String {
        let bounds = [("bytes", self.bytes), ("objects", self.objects), ("buckets", self.buckets)];
        let named = bounds.into_iter().filter_map(|(name, bound)| bound.map(|bound| format!("{bound} {name}")));
        std::iter::once(about(self.bucket.as_deref(), self.account.as_ref()))
            .chain(named)
            .collect::<Vec<_>>()
            .join(", ")
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<QuotaInfo, AdminError> {
        let Self { bucket, account, bytes, objects, buckets } = self;
        if bytes.or(objects).or(buckets).is_none() {
            return Err(malformed("give at least one of `bytes`, `objects` and `buckets`"));
        }
        let change: &QuotaChange = &move |quota| {
            quota.bytes = bytes.or(quota.bytes);
            quota.objects = objects.or(quota.objects);
            quota.buckets = buckets.or(quota.buckets);
        };
        Target::parse(bucket, account)?.change(by, change).await
    }
}

impl Perform for UnsetQuota {
    type Answer = QuotaInfo;

    fn about(&self) -> String {
        let bounds = [("bytes", self.bytes), ("objects", self.objects), ("buckets", self.buckets)];
        let named = bounds.into_iter().filter(|(_, is_named)| *is_named).map(|(name, _)| name.to_owned());
        std::iter::once(about(self.bucket.as_deref(), self.account.as_ref()))
            .chain(named)
            .collect::<Vec<_>>()
            .join(", ")
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<QuotaInfo, AdminError> {
        let Self { bucket, account, bytes, objects, buckets } = self;
        let all = !(bytes || objects || buckets);
        let change: &QuotaChange = &move |quota| {
            quota.bytes.take_if(|_| all || bytes);
            quota.objects.take_if(|_| all || objects);
            quota.buckets.take_if(|_| all || buckets);
        };
        Target::parse(bucket, account)?.change(by, change).await
    }
}

impl Perform for ShowQuota {
    type Answer = QuotaInfo;

    fn about(&self) -> String {
        about(self.bucket.as_deref(), self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<QuotaInfo, AdminError> {
        Target::parse(self.bucket, self.account)?.show(by).await
    }
}

enum Target {
    Bucket(QualifiedName),
    Account(AccountReference),
}

impl Target {
    fn parse(bucket: Option<String>, account: Option<AccountReference>) -> Result<Self, AdminError> {
        match (bucket, account) {
            (Some(text), None) => {
                QualifiedName::parse(&text).map(Self::Bucket).ok_or_else(|| AdminError::NotFound(bucket_entity(&text)))
            }
            (None, Some(account)) => Ok(Self::Account(account)),
            (Some(_), Some(_)) | (None, None) => Err(malformed("give either `bucket` or `account`")),
        }
    }

    async fn change(&self, by: &Administrator, change: &QuotaChange) -> Result<QuotaInfo, AdminError> {
        match self {
            Self::Bucket(name) => set_bucket_quota(&by.model, name, change).await?,
            Self::Account(name) => {
                set_account_quota(&by.model, by.account_to_change(Some(name)).await?, change).await?
            }
        }
        self.show(by).await.map_err(|error| error.after("the quota was changed".to_owned()))
    }

    async fn show(&self, by: &Administrator) -> Result<QuotaInfo, AdminError> {
        let QuotaUse { quota, used, buckets } = match self {
            Self::Bucket(name) => bucket_quota(&by.model, name).await?,
            Self::Account(name) => account_quota(&by.model, &by.account(Some(name)).await?).await?,
        };
        Ok(QuotaInfo {
            bytes: BoundInfo { used: used.bytes, quota: quota.bytes },
            objects: BoundInfo { used: used.objects, quota: quota.objects },
            buckets: buckets.map(|used| BoundInfo { used, quota: quota.buckets }),
        })
    }
}

fn about(bucket: Option<&str>, account: Option<&AccountReference>) -> String {
    let account = account.map(|account| Entity::Account(account.to_string()));
    account.unwrap_or_else(|| bucket_entity(bucket.unwrap_or_default())).to_string()
}

fn bucket_entity(text: &str) -> Entity {
    Entity::Bucket(text.escape_debug().to_string())
}

fn malformed(advice: &str) -> AdminError {
    AdminError::Malformed(serde::de::Error::custom(advice))
}
