//! Tests the server of a tier, and looks for the objects that it has lost.

use cairn_catalog::query::{BodyRange, FindBucket, LookupTarget};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{TierRow, TierState};
use cairn_metadata::{MetadataError, NoPermit, Partner};
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_model::buckets::Bucket;
use cairn_objects::{ObjectError, ReadRequest};
use cairn_runtime::boxed;
use cairn_tiers::{BucketReview, LostObject, TierError, VerifyDepth};
use cairn_types::{ObjectKey, TierObjectId};
use serde::{Deserialize, Serialize};

use super::{Edit, about, deadline};

/// On an open tier, the first step also tries a write, a read and a delete.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckTier {
    pub name: String,
    /// Whether to read every byte. Otherwise the step compares the tier's listing, and reads only the objects that
    /// are marked as lost.
    #[serde(default)]
    pub read: bool,
    /// `next` of the previous step.
    pub after: Option<String>,
}

#[derive(Serialize, Deserialize, Default)]
pub struct TierChecked {
    /// Number of versions that were checked.
    pub checked: u64,
    pub lost: Vec<LostOnTier>,
    /// `None` after the last step.
    pub next: Option<String>,
    /// Settings of the bucket that make it unfit for a tier. The first step reads the settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// Settings that may do harm, or that could not be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct LostOnTier {
    pub namespace: String,
    pub bucket: String,
    pub key: String,
    pub version: String,
    /// The key in the tier's bucket.
    pub object: String,
    /// `missing` or `damaged`.
    pub problem: String,
}

impl Perform for CheckTier {
    type Answer = TierChecked;

    fn about(&self) -> String {
        about(&self.name)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TierChecked, AdminError> {
        let row = Edit::begin(by, &self.name).await?.row;
        let bad_place = || AdminError::Refused("`after` must be the `next` of an earlier step".to_owned());
        let after = self.after.map(|after| TierObjectId::parse(&after).ok_or_else(bad_place)).transpose()?;
        let BucketReview { faults, warnings } =
            if after.is_none() { review(by, &row).await } else { BucketReview::default() };
        // A default retention would keep the probe's object.
        let needs_probe = after.is_none() && faults.is_empty() && row.state == TierState::Open;
        let tier = by.model.tier_store().candidate(if needs_probe { probed(by, row).await? } else { row });
        let depth = if self.read { VerifyDepth::Bytes } else { VerifyDepth::Names };
        let step = by.model.tier_mover().verify(&tier, after, depth).await.map_err(|error| failed(&error))?;
        let lost = step.lost.into_iter().map(report).collect();
        Ok(TierChecked { checked: step.checked, lost, next: step.next.map(|id| id.to_string()), faults, warnings })
    }
}

/// Raises the alarm for a lost object, and describes it.
fn report(LostObject { name, version, error, .. }: LostObject) -> LostOnTier {
    error.raise_alarm(&version.to_string());
    LostOnTier {
        namespace: version.namespace,
        bucket: version.bucket,
        key: version.key.as_str().to_owned(),
        version: version.version.to_string(),
        object: name,
        problem: if matches!(error, TierError::Missing { .. }) { "missing" } else { "damaged" }.to_owned(),
    }
}

async fn review(by: &Administrator, row: &TierRow) -> BucketReview {
    by.model.tier_store().candidate(row.clone()).review_bucket().await
}

/// Fails if a setting of the bucket would harm the tier. Otherwise returns the warnings.
pub(super) async fn require_fit_bucket(by: &Administrator, row: &TierRow) -> Result<Vec<String>, AdminError> {
    let BucketReview { faults, warnings } = review(by, row).await;
    if faults.is_empty() { Ok(warnings) } else { Err(AdminError::Refused(faults.join("; "))) }
}

/// Tries a write, a read and a delete. Returns `row` with the region that the server has accepted.
///
/// Only reads while a doubt forbids changes. A restored cluster must be able to add its tier again, and a contested tier
/// to get a new key.
pub(super) async fn probed(by: &Administrator, row: TierRow) -> Result<TierRow, AdminError> {
    let permit = match by.model.metadata().permit_outside(&Partner::Tier(row.name.clone()), deadline(by)).await {
        Ok(permit) => permit,
        Err(NoPermit::Doubt(_)) => return require_readable(by, &row).await.map(|()| row),
        Err(NoPermit::Unknown(error)) => return Err(error.into()),
    };
    let probe = by.model.tier_store().probe(permit, row.clone());
    probe.write().await.map_err(AdminError::Refused)?;
    let is_here = is_stored_here(by, &row, probe.object_name()).await;
    probe.finish().await.map_err(AdminError::Refused)?;
    if is_here? {
        // Such a tier could move its own objects to itself without end, and a restored backup would forget them.
        return Err(AdminError::Protected(
            "the bucket is in this cluster itself. For cheaper storage here, use `cairn admin class set --disks`",
        ));
    }
    Ok(TierRow { region: probe.region(), ..row })
}

/// Returns whether an object of the tier is in this cluster. Comparing addresses would miss a load balancer.
async fn is_stored_here(by: &Administrator, row: &TierRow, object: String) -> Result<bool, AdminError> {
    let namespace = match by.key(&row.access_key).await {
        // Temporary keys are not stored, so their namespace is unknown.
        Err(AdminError::NotFound(_)) if !row.credentials_file.is_empty() => String::new(),
        Err(AdminError::NotFound(_)) => return Ok(false),
        key => key?.account.namespace,
    };
    let bucket = match by.ask(FindBucket { namespace, name: row.bucket.clone(), ..FindBucket::default() }).await {
        Err(MetadataError::Refused(Refusal::NoSuchBucket)) => return Ok(false),
        found => Bucket::of(*found?),
    };
    let key = ObjectKey::parse(object).expect("the name of a tier's object is short ASCII");
    let request = ReadRequest { key, target: LookupTarget::Latest, body: BodyRange::Nothing };
    match by.model.objects().open(&bucket.view(), request).await {
        Ok(_) => Ok(true),
        Err(ObjectError::NoSuchKey) => Ok(false),
        Err(error) => Err(failed(&error)),
    }
}

/// Tries a listing, and a read if the tier has objects.
pub(super) async fn require_readable(by: &Administrator, row: &TierRow) -> Result<(), AdminError> {
    let tier = by.model.tier_store().candidate(row.clone());
    by.model.tier_mover().verify(&tier, None, VerifyDepth::Candidate).await.map_err(|error| failed(&error))?;
    Ok(())
}

/// Marks the versions whose objects the tier's bucket lacks.
pub(super) async fn mark_losses(by: &Administrator, row: TierRow) -> Result<(), AdminError> {
    let tier = by.model.tier_store().candidate(row);
    let mut after = None;
    loop {
        let step = by.model.tier_mover().verify(&tier, after, VerifyDepth::Names).await;
        after = step.map_err(|error| failed(&error))?.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Fails if the bucket of `row` lacks the objects of more than `losses_max` versions.
///
/// If only the key changes, the name most likely means the same bucket as in `former`. An object then counts only if
/// the former key still finds it. If that key is revoked, all reads fail until the new one is stored, so one object
/// that the new key finds is proof enough.
pub(super) async fn require_objects(
    by: &Administrator,
    row: &TierRow,
    former: TierRow,
    losses_max: u64,
) -> Result<(), AdminError> {
    let tier = by.model.tier_store().candidate(row.clone());
    let is_new_key = row.has_address_of(&former);
    let former = by.model.tier_store().candidate(former);
    let is_revoked = is_new_key && Box::pin(former.reach()).await.is_err();
    let mut after = None;
    let mut losses = 0;
    loop {
        let step =
            by.model.tier_mover().verify(&tier, after, VerifyDepth::Candidate).await.map_err(|error| failed(&error))?;
        if is_revoked && step.checked > step.lost.len() as u64 {
            return Ok(());
        }
        for lost in &step.lost {
            let is_new_loss = match (is_new_key, is_revoked) {
                (false, _) => true,
                (true, true) => lost.row.loss.is_none(),
                (true, false) => lost.is_on(&former).await.map_err(|error| failed(&error))?,
            };
            losses += u64::from(is_new_loss);
            // A later step may still find an object.
            if losses > losses_max && !is_revoked {
                return Err(lacks(row, losses, Some(&lost.name)));
            }
        }
        after = step.next;
        if after.is_none() {
            return if losses > losses_max { Err(lacks(row, losses, None)) } else { Ok(()) };
        }
    }
}

fn lacks(row: &TierRow, losses: u64, example: Option<&str>) -> AdminError {
    let example = example.map(|name| format!(", such as {name}")).unwrap_or_default();
    AdminError::Refused(format!(
        "the bucket '{}' at {} lacks {losses} or more of the tier's objects{example}: copy all objects there first, \
         with all their bytes. If some are lost for good, accept that with --lose",
        row.bucket, row.endpoint,
    ))
}

pub(super) fn failed(error: &dyn std::error::Error) -> AdminError {
    AdminError::Refused(format!("the tier cannot be checked now: {error}"))
}
