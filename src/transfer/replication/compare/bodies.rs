//! The deep part of a comparison: both sides read their bodies. A repair replaces a body that only one side cannot
//! read.
//!
//! # Invariants
//! A body that can be read is never replaced. If both sides read different bytes, each has checked its bytes against
//! its own digests, so nothing says which side is right.

use futures::future::join;
use futures::{StreamExt, TryStreamExt, stream};

use super::look::Finding;
use super::verdict::{Judgement, Remedy};
use super::{Comparison, DifferenceKind};
use crate::limits::{
    BODIES_COMPARED_AT_ONCE, REPAIRS_AT_ONCE, SMALL_BODIES_COMPARED_AT_ONCE, SMALL_COMPARED_BODY_BYTES_MAX,
};
use crate::ship::{ShipOutcome, Side};
use crate::site::{BodyCheck, SiteError, VersionName, check_body};

/// The way in which the two bodies of a version differ.
struct Mismatch {
    reason: Option<String>,
    /// Set if exactly one side can read its body: the other side, and the offset at which that side fails.
    loss: Option<(Side, u64)>,
}

impl Comparison {
    /// Compares the bodies of the versions in `findings`. Returns a further finding for each body that differs.
    pub(super) async fn compare_bodies(&self, findings: &[Finding]) -> Result<Vec<Finding>, SiteError> {
        let is_small = |finding: &&Finding| finding.candidate.size <= SMALL_COMPARED_BODY_BYTES_MAX;
        let (small, large): (Vec<_>, Vec<_>) = findings.iter().filter(|one| has_two_bodies(one)).partition(is_small);
        let mut different = Vec::new();
        for (findings, at_once) in [(small, SMALL_BODIES_COMPARED_AT_ONCE), (large, BODIES_COMPARED_AT_ONCE)] {
            let checks: Vec<_> = findings.into_iter().map(|finding| self.compare_body(finding)).collect();
            let checked: Vec<_> = stream::iter(checks).buffer_unordered(at_once).try_collect().await?;
            different.extend(checked.into_iter().flatten());
        }
        let repairs: Vec<_> = different.into_iter().map(|(finding, loss)| self.repair_body(finding, loss)).collect();
        let mut found: Vec<Finding> = stream::iter(repairs).buffer_unordered(REPAIRS_AT_ONCE).try_collect().await?;
        found.sort_by(|one, other| one.candidate.name.cmp(&other.candidate.name));
        Ok(found)
    }

    async fn compare_body(&self, finding: &Finding) -> Result<Option<(Finding, Option<(Side, u64)>)>, SiteError> {
        let verdict = Judgement::Differs(DifferenceKind::DifferentBody, Remedy::Keep);
        let mismatch = self.mismatch(&finding.candidate.name).await?;
        Ok(mismatch.map(|Mismatch { reason, loss }| {
            (Finding { verdict, reason, is_repaired: false, ..finding.clone() }, loss)
        }))
    }

    /// Reads both bodies of a version. Returns `None` if they are equal.
    async fn mismatch(&self, name: &VersionName) -> Result<Option<Mismatch>, SiteError> {
        let own = check_body(&self.replication().sites, &self.shipper.source, name);
        let (own, theirs) = join(own, self.other_side().await.check_body(name)).await;
        let at = |side: &str, message: &str| Some(format!("at the {side}: {message}"));
        let (reason, loss) = match (own?, theirs) {
            (_, Err(SiteError::Refused(failure))) => (at("destination", &failure.message), None),
            (_, Err(error)) => return Err(error),
            (BodyCheck::Digest(own), Ok(BodyCheck::Digest(theirs))) if own != theirs => (None, None),
            (BodyCheck::Unreadable { offset, message }, Ok(BodyCheck::Digest(_))) => {
                (at("source", &message), Some((Side::Source, offset)))
            }
            (BodyCheck::Digest(_), Ok(BodyCheck::Unreadable { offset, message })) => {
                (at("destination", &message), Some((Side::Destination, offset)))
            }
            (BodyCheck::Unreadable { message, .. }, Ok(BodyCheck::Unreadable { .. })) => {
                (at("source and at the destination", &message), None)
            }
            (BodyCheck::Unreadable { message, .. }, Ok(BodyCheck::Absent)) => (at("source", &message), None),
            // If a body is absent, its version is still on its way, or was removed a moment ago.
            (BodyCheck::Absent | BodyCheck::Digest(_), Ok(_)) => return Ok(None),
        };
        Ok(Some(Mismatch { reason, loss }))
    }

    /// If this comparison repairs, replaces the lost body. Then reads both bodies again, because a destination of
    /// release 0.1.0 acknowledges the transfer and keeps its body.
    async fn repair_body(&self, mut finding: Finding, loss: Option<(Side, u64)>) -> Result<Finding, SiteError> {
        let Some((side, offset)) = loss.filter(|_| self.options.repair) else { return Ok(finding) };
        let name = &finding.candidate.name;
        let obstacle = if side == Side::Source && !self.may_fetch_bodies {
            "run the repair in the source's region".to_owned()
        } else if let ShipOutcome::Refused(failure) = self.shipper.mend_body(name, side, offset).await? {
            failure.to_string()
        } else if self.mismatch(name).await?.is_some() {
            "a region takes a new body only after its upgrade to release 0.2.0 is finished".to_owned()
        } else {
            return Ok(Finding { is_repaired: true, ..finding });
        };
        finding.reason = finding.reason.map(|reason| format!("{reason}; not repaired: {obstacle}"));
        Ok(finding)
    }
}

/// Returns whether both sides may have a body for the version. A version whose attributes differ or are in flight
/// counts too: a deep comparison clears the findings of earlier ones, so it must not leave out such a body.
fn has_two_bodies(finding: &Finding) -> bool {
    let is_on_both_sides = matches!(
        finding.verdict,
        Judgement::Same
            | Judgement::InFlight
            | Judgement::Differs(DifferenceKind::Different | DifferenceKind::ChangedAtDestination, _)
    );
    is_on_both_sides && !finding.candidate.is_marker
}
