//! Decides whether a bucket takes versions from another bucket.
//!
//! A bucket trusts a source in three cases. First, the source and its owner are on the bucket's list of accepted
//! sources. Second, both buckets are in this cluster and have the same owner. Third, both belong to the same *carried*
//! account (an account that exists in both regions). A trusted source has every right that the bucket's policy does not
//! deny. Any other source has only the rights that the policy gives to the source's owner.
//!
//! # Invariants
//! A bucket's *own versions* are those that are not replicas. A caller can change them only if the bucket replicates to
//! the caller. The caller can remove them only if the bucket also replicates removals to the caller, or if they are
//! delete markers. A standby (see `Standing::Standby`) can do neither.

use std::sync::Arc;

use cairn_catalog::command::SenderAccess;
use cairn_catalog::format::LARGE_OBJECTS_FORMAT;
use cairn_types::{AccountId, CanonicalId, ObjectKey};

use super::calls::CallingBucket;
use super::local::is_well_formed;
use super::{
    Acceptance, AskedKeys, LocalBucket, LocalSite, Origin, PolicyAnswer, PolicyQuestion, ReplicationRight, SiteError,
    reason,
};
use crate::limits::CANONICAL_ID_BYTES_MAX;

/// One call to a bucket, with everything that is known about the caller's rights.
pub(super) struct Visit<'a> {
    pub(super) site: &'a LocalSite,
    /// The bucket that is called.
    pub(super) bucket: Arc<LocalBucket>,
    pub(super) caller: CallingBucket,
    pub(super) access: SenderAccess,
    standing: Standing,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Standing {
    Trusted,
    /// The caller is the destination of this bucket's one-way rule, and a failover has happened. The caller's region
    /// can declare a failover by itself at any time. So the caller has rights only on the versions that were written in
    /// the calling bucket.
    Standby,
    /// The bucket's policy decides. Holds the 12-digit id of the caller's owner.
    ByPolicy(AccountId),
    /// The caller has no rights at all.
    Stranger,
}

impl<'a> Visit<'a> {
    pub(super) async fn begin(
        site: &'a LocalSite,
        origin: Origin,
        caller: CallingBucket,
        bucket: Arc<LocalBucket>,
    ) -> Result<Self, SiteError> {
        let Origin::Cluster(cluster) = origin else {
            return Ok(Self { site, bucket, caller, access: SenderAccess::Restore, standing: Standing::Trusted });
        };
        if caller.bucket.cluster != cluster || !is_well_formed(&caller.bucket) || !is_account_id(&caller.owner) {
            return Err(SiteError::protocol("the caller is not a bucket of the region that makes the call"));
        }
        let replicates_to_caller = bucket.route_to(&caller.bucket).is_some();
        let access = if replicates_to_caller { SenderAccess::OwnVersions } else { SenderAccess::Replicas };
        let standing = standing_of(site, &caller, &bucket).await?;
        Ok(Self { site, bucket, caller, access, standing })
    }

    /// Checks that the caller has a right on a key.
    pub(super) async fn require(&self, right: ReplicationRight, key: &ObjectKey) -> Result<(), SiteError> {
        self.require_on(right, AskedKeys::One(key)).await
    }

    pub(super) async fn require_on(&self, right: ReplicationRight, keys: AskedKeys<'_>) -> Result<(), SiteError> {
        let ask_policy = |number| {
            let question = PolicyQuestion { bucket: &self.bucket, account: &self.caller.owner, number, right, keys };
            self.site.host.ask_policy(question)
        };
        let (answer, is_trusted) = match self.standing {
            _ if self.access == SenderAccess::Restore => return Ok(()),
            Standing::Trusted | Standing::Standby => (ask_policy(self.caller.number).await?, true),
            Standing::ByPolicy(number) => (ask_policy(number).await?, false),
            Standing::Stranger => return Err(not_permitted(right)),
        };
        match answer {
            PolicyAnswer::Allow => Ok(()),
            PolicyAnswer::Silent | PolicyAnswer::DenyUnlessTrusted if is_trusted => Ok(()),
            PolicyAnswer::Silent => Err(not_permitted(right)),
            PolicyAnswer::Deny | PolicyAnswer::DenyUnlessTrusted => Err(denied(right)),
        }
    }

    /// Checks that the caller may add the manifest of a large object. Its segments can be in any bucket of this bucket's
    /// owner, so the policy of this bucket cannot allow that.
    pub(super) async fn admit_manifest(&self) -> Result<(), SiteError> {
        let message = if !matches!(self.standing, Standing::Trusted | Standing::Standby) {
            "another account can send large objects only after `cairn admin replication accept` at the destination"
        } else if !self.site.has_reached(LARGE_OBJECTS_FORMAT).await? {
            "the destination takes large objects once its upgrade is finished"
        } else {
            return Ok(());
        };
        Err(SiteError::refused(reason::DST_PUT_NOT_PERMITTED, message))
    }

    /// Returns `false` if the caller certainly has no right on any key. The bucket is never scanned for such a caller.
    pub(super) async fn may_have_rights(&self) -> Result<bool, SiteError> {
        match self.standing {
            Standing::Trusted | Standing::Standby => Ok(true),
            Standing::ByPolicy(_) => self.site.host.has_policy(&self.bucket).await,
            Standing::Stranger => Ok(false),
        }
    }

    /// Returns on which kind of versions the caller may change attributes.
    pub(super) fn access_for_changes(&self) -> SenderAccess {
        if self.standing == Standing::Standby { SenderAccess::Replicas } else { self.access }
    }

    /// Returns which kind of versions the caller may remove.
    pub(super) fn access_for_removals(&self) -> SenderAccess {
        let route = self.bucket.route_to(&self.caller.bucket);
        let shares_removals = route.is_some_and(|route| route.selection.filters.iter().any(|filter| filter.removals));
        if shares_removals { self.access_for_changes() } else { SenderAccess::Replicas }
    }

    /// Returns whether `account` is the same account here and in the caller's cluster.
    pub(super) async fn shares_account(&self, account: &CanonicalId) -> Result<bool, SiteError> {
        shares_account(self.site, &self.caller, account).await
    }
}

pub(super) fn not_permitted(right: ReplicationRight) -> SiteError {
    let action = action_of(right);
    let message =
        format!("allow {action} in the policy of the destination, or run `cairn admin replication accept` there");
    SiteError::refused(reason_of(right), message)
}

fn denied(right: ReplicationRight) -> SiteError {
    let action = action_of(right);
    let message = format!("the policy of the destination has a Deny that covers {action}, or cannot be read");
    SiteError::refused(reason_of(right), message)
}

fn action_of(right: ReplicationRight) -> &'static str {
    match right {
        ReplicationRight::Object => "s3:ReplicateObject",
        ReplicationRight::Delete => "s3:ReplicateDelete",
        ReplicationRight::Tags => "s3:ReplicateTags",
        ReplicationRight::LinkTarget => "s3:GetObject on the target of the symlink",
    }
}

fn reason_of(right: ReplicationRight) -> &'static str {
    match right {
        ReplicationRight::Object | ReplicationRight::LinkTarget => reason::DST_PUT_NOT_PERMITTED,
        ReplicationRight::Delete => reason::DST_DELETE_NOT_PERMITTED,
        ReplicationRight::Tags => reason::DST_TAGGING_NOT_PERMITTED,
    }
}

async fn standing_of(site: &LocalSite, caller: &CallingBucket, bucket: &LocalBucket) -> Result<Standing, SiteError> {
    if caller.bucket == bucket.address {
        return Ok(Standing::Stranger);
    }
    let listed = bucket.sources().find(&caller.bucket).filter(|listed| listed.owner == caller.owner).cloned();
    let acceptance = listed.map(|listed| listed.acceptance);
    if matches!(acceptance, Some(Acceptance::Agreed | Acceptance::Creator)) {
        return Ok(Standing::Trusted);
    }
    let is_shared = shares_account(site, caller, &caller.owner).await?;
    Ok(match site.host.account_number(&caller.owner).await? {
        Some(_) if is_shared && caller.owner == bucket.row.owner => Standing::Trusted,
        _ if acceptance.is_some() && bucket.has_failed_over_with(&caller.bucket) => Standing::Standby,
        Some(number) if is_shared => Standing::ByPolicy(number),
        // Another region is not allowed to act as an account of this cluster, by its canonical id or by its 12-digit
        // id.
        Some(_) => Standing::Stranger,
        None if site.host.has_account_number(caller.number).await? => Standing::Stranger,
        None => Standing::ByPolicy(caller.number),
    })
}

async fn shares_account(site: &LocalSite, caller: &CallingBucket, account: &CanonicalId) -> Result<bool, SiteError> {
    let region = caller.bucket.cluster;
    Ok(region == site.cluster || (is_account_id(account) && site.host.is_carried(account, region).await?))
}

fn is_account_id(id: &CanonicalId) -> bool {
    (1..=CANONICAL_ID_BYTES_MAX).contains(&id.digits.len()) && id.digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}
