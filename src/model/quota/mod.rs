//! Sets and reads the quotas of buckets and accounts. [`cairn_metadata::quota`] makes the shards obey them.
//!
//! The caller must have checked that an administrator has sent the request.

mod job;

use std::sync::Arc;

use cairn_catalog::command::{PutAccount, SetBucketDocument, VersionCheck};
use cairn_catalog::format::QUOTA_FORMAT;
use cairn_catalog::limits::BUCKET_QUOTA_MAX;
use cairn_catalog::query::NamedAccount;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccountRow, Amount, BucketSettings, Quota, QuotaHolder};
use cairn_metadata::{MetadataError, Route, quota, set_bucket_document};
use cairn_runtime::{Instant, boxed};

pub use self::job::QuotaJob;
use crate::admin::{AdminError, Entity};
use crate::buckets::{Bucket, QualifiedName};
use crate::failover::{Standing, is_copy, standing};
use crate::limits::CATALOG_WAIT_MAX;
use crate::usage::bucket_label;
use crate::{Model, unfinished_upgrade};

/// A quota, and the data that counts against it.
pub struct QuotaUse {
    pub quota: Quota,
    pub used: Amount,
    /// The number of an account's buckets; `None` for a bucket.
    pub buckets: Option<u64>,
}

/// Changes some bounds of a quota, for example `&move |quota| quota.bytes = Some(size)`.
pub type QuotaChange = dyn Fn(&mut Quota) + Sync;

#[boxed]
pub async fn bucket_quota(model: &Model, name: &QualifiedName) -> Result<QuotaUse, AdminError> {
    require_format(model).await?;
    let bucket = find_bucket(model, name).await?;
    let used = quota::used_by_bucket(model.metadata(), bucket.id).await?;
    Ok(QuotaUse { quota: Quota::of_bucket(&bucket.settings), used, buckets: None })
}

/// Changes the quota of a bucket. Returns once every later write obeys the new quota.
#[boxed]
pub async fn set_bucket_quota(model: &Model, name: &QualifiedName, change: &QuotaChange) -> Result<(), AdminError> {
    require_format(model).await?;
    let bucket = find_bucket(model, name).await?;
    let home = copied_from(model, &bucket).await?;
    let settings = Some(changed_settings(&bucket.settings, home.as_deref(), change)?);
    let set = SetBucketDocument { bucket: bucket.id, expected: bucket.config_version, settings, ..Default::default() };
    set_bucket_document(model.objects().session(), set, deadline(model)).await.map_err(|error| match error {
        MetadataError::Refused(
            Refusal::ConfigurationChanged(_) | Refusal::BucketBusy | Refusal::BucketSealed(_) | Refusal::NoSuchBucket,
        ) => AdminError::Changed(entity_of(name)),
        other => other.into(),
    })?;
    enforce(model, QuotaHolder::Bucket(bucket.id)).await
}

#[boxed]
pub async fn account_quota(model: &Model, account: &NamedAccount) -> Result<QuotaUse, AdminError> {
    require_format(model).await?;
    let used = quota::used_by_account(model.metadata(), &account.id).await?;
    Ok(QuotaUse {
        quota: *account.row.quota.clone().unwrap_or_default(),
        buckets: Some(used.len() as u64),
        used: used.into_iter().fold(Amount::default(), Amount::plus),
    })
}

/// Changes the quota of an account, whose home must be this region. Returns once every later write obeys the new quota.
#[boxed]
pub async fn set_account_quota(model: &Model, account: NamedAccount, change: &QuotaChange) -> Result<(), AdminError> {
    require_format(model).await?;
    let NamedAccount { id, mut row, .. } = account;
    let mut quota = row.quota.take().unwrap_or_default();
    change(&mut quota);
    if quota.buckets.is_some_and(|buckets| buckets > BUCKET_QUOTA_MAX) {
        return Err(AdminError::Refused(format!("a quota of buckets is at most {BUCKET_QUOTA_MAX}")));
    }
    let (entity, check) = (Entity::Account(row.name.clone()), VersionCheck::Is(row.version));
    let row = AccountRow { quota: (*quota != Quota::default()).then_some(quota), ..row };
    let put = PutAccount { id: id.clone(), check, row, ..PutAccount::default() };
    let stored = model.objects().session().submit(Route::ROOT, put, deadline(model)).await;
    stored.map_err(|error| AdminError::of(error, entity))?;
    enforce(model, QuotaHolder::Account(id)).await
}

async fn enforce(model: &Model, holder: QuotaHolder) -> Result<(), AdminError> {
    let enforced = quota::enforce(model.objects().session(), &holder).await;
    enforced.map_err(|error| AdminError::from(error).after("the quota was stored".to_owned()))
}

async fn require_format(model: &Model) -> Result<(), AdminError> {
    let Some(advice) = unfinished_upgrade(model, QUOTA_FORMAT).await? else { return Ok(()) };
    Err(AdminError::NeedsUpgrade(format!("quotas need a finished upgrade. {advice}")))
}

/// Changes the local bounds. Changes the shared bounds too, unless they are a copy from the region `home`.
fn changed_settings(
    old: &BucketSettings,
    home: Option<&str>,
    change: &QuotaChange,
) -> Result<BucketSettings, AdminError> {
    let changed = |mut quota: Quota| {
        change(&mut quota);
        quota
    };
    let local = changed(old.local_quota.as_deref().cloned().unwrap_or_default());
    if local.buckets.is_some() {
        return Err(AdminError::Refused("only an account can have a quota of buckets".to_owned()));
    }
    let new = BucketSettings { local_quota: (local != Quota::default()).then(|| Box::new(local)), ..old.clone() };
    let Some(region) = home else {
        let shared = changed(Quota::shared(old));
        return Ok(BucketSettings { quota_bytes: shared.bytes, quota_objects: shared.objects, ..new });
    };
    let removes_only_copied_bounds = new == *old && changed(Quota::of_bucket(old)) != Quota::of_bucket(old);
    if removes_only_copied_bounds {
        return Err(AdminError::Refused(format!(
            "the bound is a copy, and its home is region {region}: remove it there, or set a higher one here"
        )));
    }
    Ok(new)
}

/// Returns the region from which the bucket's configuration is copied, if any. Fails during a handover.
async fn copied_from(model: &Model, bucket: &Bucket) -> Result<Option<String>, AdminError> {
    match standing(model, &bucket.access.owner).await? {
        Standing::Leaving { region } => Err(AdminError::Refused(format!(
            "the bucket's owner is being handed over to region {region}: try again when the handover has ended"
        ))),
        Standing::Copy { region } if is_copy(bucket) => Ok(Some(region)),
        Standing::AtHome | Standing::Copy { .. } => Ok(None),
    }
}

async fn find_bucket(model: &Model, name: &QualifiedName) -> Result<Arc<Bucket>, AdminError> {
    let found = model.buckets().find(name, model.buckets().moment(), deadline(model)).await?;
    found.ok_or_else(|| AdminError::NotFound(entity_of(name)))
}

fn entity_of(name: &QualifiedName) -> Entity {
    Entity::Bucket(bucket_label(name.namespace.as_str(), &name.name))
}

fn deadline(model: &Model) -> Instant {
    model.context().clock.now() + CATALOG_WAIT_MAX
}
