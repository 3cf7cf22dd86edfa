//! The result of a comparison.

use serde::{Deserialize, Serialize};

use super::Manifests;
use super::look::Finding;
use super::verdict::{DifferenceKind, Judgement, Remedy};
use crate::limits::{NOTED_VERSIONS_NAMED_MAX, UNEQUAL_VERSIONS_NAMED_MAX};

/// The results of a comparison so far.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Default, Debug)]
#[serde(default)]
pub struct Tally {
    /// Number of the source's versions that the rules select.
    pub versions: u64,
    /// Number of versions that differ only by a change that is on its way.
    pub in_flight: u64,
    /// Number of differences that should not exist under the rules ([`DifferenceKind::is_unequal`]), including the
    /// repaired ones.
    pub unequal: u64,
    pub repaired: u64,
    /// Number of the unequal versions that are neither repaired nor set aside for another attempt.
    pub lasting: u64,
    /// Number of the `lasting` versions that were lost at the source and could not be copied back from the destination.
    pub unfetched: u64,
    /// Number of the `lasting` replicas of which the source knows nothing. Release 0.1.0 does not count them.
    pub extra: u64,
    /// Number of the differences that are expected under the rules, such as a delete that is not replicated.
    pub noted: u64,
    /// Number of the `noted` versions that one bucket has removed, so that a plain GET of their key gets different
    /// answers in the two buckets.
    pub changed_latest: u64,
    /// Number of the source's own versions that no rule selects. `None` if they were not counted, which needs format 2.
    pub left_out: Option<u64>,
    /// Number of the `lasting` versions whose bodies differ or cannot be read.
    pub different_bodies: u64,
    /// Number of such bodies that an earlier deep comparison has found, and that this comparison has not read.
    pub unread_different_bodies: u64,
    /// Number of the source's replicas from third buckets that the rules do not send on. `None` if a process of
    /// release 0.1.0 took part, which does not count them.
    pub skipped_replicas: Option<u64>,
    /// The large objects among the source's versions. Between two clusters, only a deep comparison counts them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Manifests>,
    /// The first differences that were found. Later ones appear only in the counts above.
    pub differences: Vec<Difference>,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    pub key: String,
    pub version_id: String,
    pub kind: DifferenceKind,
    pub repaired: bool,
    /// Why the difference exists or remains, if that is known.
    pub reason: Option<String>,
    /// Whether the difference is expected under the rules, and leaves the latest version of the key alone.
    #[serde(default)]
    pub is_harmless: bool,
}

impl Tally {
    /// Returns whether no difference remains. Changes may still be in flight.
    pub fn is_equal(&self) -> bool {
        self.unequal == self.repaired && self.unread_different_bodies == 0
    }

    pub(super) fn count(&mut self, finding: Finding) {
        let (kind, remedy) = match finding.verdict {
            Judgement::Same | Judgement::ExpiredAtSource { .. } => return,
            Judgement::InFlight => return increase(&mut self.in_flight),
            Judgement::Differs(kind, remedy) => (kind, remedy),
            Judgement::KeptLocal(kind) => (kind, Remedy::Keep),
        };
        let is_unequal = kind.is_unequal() && !matches!(finding.verdict, Judgement::KeptLocal(_));
        let is_set_aside = remedy == Remedy::Ship && finding.reason.is_some();
        if is_unequal && !finding.is_repaired && !is_set_aside {
            increase(&mut self.lasting);
            if kind == DifferenceKind::DifferentBody {
                increase(&mut self.different_bodies);
            }
            if kind == DifferenceKind::Extra {
                increase(&mut self.extra);
            }
            if remedy == Remedy::FetchBack {
                increase(&mut self.unfetched);
            }
        }
        let (count, named_max) = match is_unequal {
            true => (&mut self.unequal, UNEQUAL_VERSIONS_NAMED_MAX),
            false if finding.changes_latest => {
                increase(&mut self.noted);
                (&mut self.changed_latest, UNEQUAL_VERSIONS_NAMED_MAX)
            }
            false => (&mut self.noted, NOTED_VERSIONS_NAMED_MAX),
        };
        increase(count);
        if *count <= named_max {
            let (key, version_id) = (finding.candidate.name.key.as_str().to_owned(), finding.candidate.id.to_string());
            let (repaired, reason) = (finding.is_repaired, finding.reason);
            let is_harmless = !is_unequal && !finding.changes_latest;
            self.differences.push(Difference { key, version_id, kind, repaired, reason, is_harmless });
        }
        if finding.is_repaired {
            increase(&mut self.repaired);
        }
    }
}

/// Adds one without overflow. The count may have come from another region, so it can have any value.
fn increase(count: &mut u64) {
    *count = count.saturating_add(1);
}
