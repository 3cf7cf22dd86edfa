//! The part of the status page that says how many disks, nodes and zones may fail, and the problems that follow.

use cairn_jobs::{Problem, ProblemKind};
use cairn_placement::{Margin, Part, Tolerance};
use serde::{Deserialize, Serialize};

use super::status::StatusPage;

/// How many more failures the cluster survives, whichever they are. Counts fragments, metadata and the cluster key.
#[derive(Serialize, Deserialize, Debug)]
pub struct MayFail {
    /// The device of a metadata node counts as a disk.
    pub disks: ToleranceLine,
    pub nodes: ToleranceLine,
    /// Nodes without a zone count as one zone.
    pub zones: ToleranceLine,
    /// Whether the cluster key is kept outside the data disks. The numbers then assume that the key is safe.
    pub is_key_elsewhere: bool,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct ToleranceLine {
    /// After this many failures, every object can be read, if necessary after `cairn admin metadata recover`.
    pub without_loss: MarginLine,
    /// After this many failures, reads and writes go on without an operator.
    pub without_pause: MarginLine,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct MarginLine {
    pub count: u8,
    /// The weakest part: `fragments`, `metadata`, `cluster_key`, `majority`, `gateways` or `uploads`.
    pub part: String,
    /// The weakest part in words.
    pub weakest: String,
    /// The step that would raise `count`.
    pub remedy: String,
}

impl MayFail {
    /// Returns the three lines, each with its noun.
    pub fn lines(&self) -> [(&'static str, &ToleranceLine); 3] {
        [("disk", &self.disks), ("node", &self.nodes), ("zone", &self.zones)]
    }
}

impl From<Tolerance> for ToleranceLine {
    fn from(tolerance: Tolerance) -> Self {
        Self { without_loss: tolerance.without_loss.into(), without_pause: tolerance.without_pause.into() }
    }
}

impl From<Margin> for MarginLine {
    fn from(margin: Margin) -> Self {
        let part = match margin.weakest {
            Part::Fragments { .. } => "fragments",
            Part::Metadata { .. } => "metadata",
            Part::ClusterKey { .. } => "cluster_key",
            Part::Majority { .. } => "majority",
            Part::Gateways { .. } => "gateways",
            Part::Uploads { .. } => "uploads",
        };
        Self {
            count: margin.count,
            part: part.to_owned(),
            weakest: margin.weakest.to_string(),
            remedy: margin.remedy.to_string(),
        }
    }
}

pub(super) fn problems(page: &StatusPage) -> Vec<Problem> {
    let refused = |class| {
        let text = format!(
            "uploads to {class} are refused, because too few disks take writes: bring the missing disks back, replace \
             them, or make room. Only objects up to `inline-limit` can be stored"
        );
        Problem::new(ProblemKind::UploadsRefused, text)
    };
    let mut found: Vec<Problem> = page.classes_without_uploads.iter().map(refused).collect();
    if let Some(may_fail) = &page.may_fail {
        found.extend(of_weak_part(may_fail));
        found.extend(of_zone_with_majority(&may_fail.zones));
        let text = "the cluster key is not on the data disks. Keep a copy in a second place: without it, access keys \
                    and encrypted objects are lost";
        found.extend(may_fail.is_key_elsewhere.then(|| Problem::notice(ProblemKind::WeakTolerance, text)));
    }
    found
}

/// Reports metadata or a key that survives less than the fragments do. That is a problem if a single disk can destroy
/// them, and a notice otherwise: an operator may have chosen three copies.
fn of_weak_part(may_fail: &MayFail) -> Option<Problem> {
    let (noun, line) = may_fail.lines().into_iter().find(|(_, line)| line.without_loss.part != "fragments")?;
    let MarginLine { count, weakest, remedy, .. } = &line.without_loss;
    let number = match count {
        0 => format!("no {noun}"),
        1 => format!("only 1 {noun}"),
        _ => format!("only {count} {noun}s"),
    };
    let text = format!("{number} may fail without loss of data, because of {weakest}: {remedy}");
    let is_grave = noun == "disk" && *count == 0;
    Some(if is_grave {
        Problem::new(ProblemKind::WeakTolerance, text)
    } else {
        Problem::notice(ProblemKind::WeakTolerance, text)
    })
}

fn of_zone_with_majority(zones: &ToleranceLine) -> Option<Problem> {
    let MarginLine { count, part, weakest, remedy } = &zones.without_pause;
    let text = format!("the failure of one zone can stop all requests, because of {weakest}: {remedy}");
    (*count == 0 && part == "majority").then(|| Problem::notice(ProblemKind::WeakTolerance, text))
}

#[cfg(test)]
mod tests {
    use cairn_jobs::Scope;
    use cairn_placement::Remedy;
    use cairn_types::Geometry;
    use cairn_types::s3::StorageClass;

    use super::{Margin, MayFail, Part, StatusPage, Tolerance, problems};

    fn margin(count: u8, weakest: Part) -> Margin {
        Margin { count, weakest, remedy: Remedy::MendMember }
    }

    fn fragments(count: u8) -> Margin {
        margin(count, Part::Fragments { class: StorageClass::Standard, geometry: Geometry::new(4, 2).unwrap() })
    }

    fn alike(margin: Margin) -> Tolerance {
        Tolerance { without_loss: margin, without_pause: margin }
    }

    fn scopes(disks: Margin, zones: Tolerance, is_key_elsewhere: bool) -> Vec<Scope> {
        let nodes = alike(fragments(0)).into();
        let may_fail = MayFail { disks: alike(disks).into(), nodes, zones: zones.into(), is_key_elsewhere };
        let page = StatusPage { may_fail: Some(may_fail), ..StatusPage::default() };
        problems(&page).iter().map(|problem| problem.scope).collect()
    }

    #[test]
    fn metadata_that_is_weaker_than_the_fragments_is_named() {
        let of_disks = |disks| scopes(disks, alike(fragments(0)), false);
        assert_eq!(of_disks(fragments(0)), []);
        assert_eq!(of_disks(margin(0, Part::Metadata { copies: 1 })), [Scope::Other]);
        assert_eq!(of_disks(margin(2, Part::Metadata { copies: 3 })), [Scope::Notice]);
    }

    #[test]
    fn a_zone_with_a_majority_and_a_key_elsewhere_are_notices() {
        let without_pause = margin(0, Part::Majority { working: 3, voters: 3 });
        let zones = Tolerance { without_loss: fragments(1), without_pause };
        assert_eq!(scopes(fragments(2), zones, true), [Scope::Notice, Scope::Notice]);
    }
}
