//! Counts how the source has shown its keys, and turns a contradiction between its listings into a finding.

use cairn_imports::{KeySides, RowFate, Sighting};
use cairn_replication::compare::Manifests;
use cairn_types::record::record;
use cairn_types::{Digest128, ObjectKey};

use super::count::Listed;
use super::line::{Line, Outcome};
use super::{Examined, Reservation, Verifier};
use crate::expiry::Expiring;

record! {
    pub struct Census {
        /// The versions and delete markers of the counted keys. Release 0.2.0 takes no census of the keys that it
        /// compares.
        1 => pub versions: u64,
        /// The versions that came from a listing without ids.
        2 => pub without_id: u64,
        3 => pub listed: Listed,
        /// Copied keys that the pages of one listing have left out.
        4 => pub skipped_in_versions: u64,
        5 => pub skipped_in_current: u64,
        /// Keys that were found by their names, and those of them whose older versions no request shows.
        6 => pub by_name: u64,
        7 => pub without_history: u64,
        /// Named keys that the source does not serve.
        8 => pub not_served: u64,
        9 => pub expiring: Expiring,
        /// Digests of the lifecycle rules under which keys were counted. Two are enough to show a change.
        10 => pub rules: Vec<Digest128>,
        /// The copies that are manifests of large objects. Only format 3 has such copies.
        11 => pub manifests: Option<Manifests>,
    }
}

impl Census {
    pub(super) fn add(&mut self, other: &Self) {
        self.versions += other.versions;
        self.without_id += other.without_id;
        self.listed.add(other.listed);
        self.skipped_in_versions += other.skipped_in_versions;
        self.skipped_in_current += other.skipped_in_current;
        self.by_name += other.by_name;
        self.without_history += other.without_history;
        self.not_served += other.not_served;
        self.expiring.add(&other.expiring);
        Manifests::add(&mut self.manifests, other.manifests.as_ref());
        for rules in &other.rules {
            if self.rules.len() < 2 && !self.rules.contains(rules) {
                self.rules.push(*rules);
            }
        }
    }

    pub(super) fn reservations(&self) -> Vec<Reservation> {
        let counted = [
            (
                "skipped-keys",
                self.skipped_in_versions,
                "ListObjectVersions skips keys, so the history of a deleted key may be lost. Current keys that only \
                 the second listing has found, and that are copied",
            ),
            ("skipped-keys", self.skipped_in_current, "copied keys that the listing of current keys has skipped"),
            ("hidden-versions", self.without_history, "hidden keys whose older versions MinIO does not show"),
            ("named-keys", self.not_served, "named keys that the source does not serve, being deleted or misspelt"),
        ];
        let counted = counted.into_iter().filter(|(_, count, _)| *count > 0);
        let counted = counted.map(|(kind, count, text)| Reservation::new(kind, format!("{text}: {count}")));
        let manifests = self.manifests.iter().map(|manifests| Reservation::new("large-objects", manifests.words()));
        counted.chain(manifests).collect()
    }
}

impl Verifier {
    pub(super) fn with_census(&self, sides: &KeySides, lines: &[Line<'_>], mut examined: Examined) -> Examined {
        examined.tally.census = self.census_of(sides, lines);
        examined
    }

    fn census_of(&self, sides: &KeySides, lines: &[Line<'_>]) -> Census {
        let latest = sides.entries.first();
        let is_copied = lines.first().is_some_and(|line| line.entry.is_some() && line.outcome <= Outcome::Adjusted);
        let is_by_name = matches!(sides.sighting, Sighting::ListedByName | Sighting::ServedByName);
        let is_served = sides.sighting == Sighting::ServedByName;
        Census {
            versions: sides.entries.len() as u64,
            without_id: sides.entries.iter().filter(|entry| entry.version_id.is_none()).count() as u64,
            listed: Listed::of(&sides.entries),
            skipped_in_versions: (is_copied && sides.sighting == Sighting::SkippedInVersions).into(),
            skipped_in_current: (is_copied && sides.sighting == Sighting::SkippedInCurrent).into(),
            by_name: (is_by_name && latest.is_some()).into(),
            without_history: (is_served && latest.is_some_and(|latest| !latest.id().is_empty())).into(),
            not_served: (is_served && latest.is_none() && sides.rows.is_empty()).into(),
            expiring: self.expiring_copies(sides),
            rules: vec![self.rules_digest],
            manifests: self.manifests_in(lines),
            ..Census::default()
        }
    }

    fn manifests_in(&self, lines: &[Line<'_>]) -> Option<Manifests> {
        let own_bucket = self.importer.bucket().access.name.as_str();
        let mut sum = None;
        for large in lines.iter().filter(|line| line.entry.is_some()).filter_map(|line| line.row?.large()) {
            Manifests::add(&mut sum, Some(&Manifests::of(large, own_bucket)));
        }
        sum
    }

    /// Applies the rules to the versions that stay after `finish`, and counts the copies among them.
    fn expiring_copies(&self, sides: &KeySides) -> Expiring {
        let (Some(rules), Ok(key)) = (&self.later_rules, ObjectKey::parse(sides.key.clone())) else {
            return Expiring::default();
        };
        let plan = self.importer.plan(sides);
        let id = self.importer.migration().id;
        let undone_markers = cairn_imports::Absence::of(sides, &plan).undone_markers;
        let all = sides.rows.iter().cloned().zip(plan.rows).skip(undone_markers);
        let (rows, fates): (Vec<_>, Vec<_>) =
            all.filter(|(_, fate)| self.keeps_hidden || *fate != RowFate::Remove).unzip();
        let is_copy =
            |at: usize| matches!(fates[at], RowFate::Matched | RowFate::Remove) && rows[at].migration() == Some(id);
        rules.among_rows(&key, &rows, is_copy, self.importer.model().context().clock.wall())
    }
}

/// Adds to the lines of a key how the source has shown it.
pub(super) fn note_sighting(sides: &KeySides, lines: &mut Vec<Line<'_>>) {
    if lines.is_empty() && sides.sighting == Sighting::ServedByName {
        lines.push(Line::default());
        return lines[0].note(Outcome::LeftOut, "named, but the source does not serve the key");
    }
    let Some(line) = lines.first_mut().filter(|line| line.entry.is_some()) else { return };
    let has_id = line.entry.is_some_and(|entry| !entry.id().is_empty());
    if let Some((outcome, detail)) = remark(sides.sighting, line.outcome, has_id) {
        line.note(outcome, detail);
    }
}

/// Returns what a sighting adds to the result of the key's latest version.
fn remark(sighting: Sighting, outcome: Outcome, has_id: bool) -> Option<(Outcome, &'static str)> {
    Some(match (sighting, outcome) {
        (Sighting::Listed | Sighting::SkippedInCurrent, _) | (_, Outcome::ChangedByClient) => return None,
        // The options may have left the key out by the time of the wrong version.
        (Sighting::OtherLatest, _) => (Outcome::Different, "the source's two listings show different current objects"),
        (_, Outcome::LeftOut) => return None,
        (Sighting::SkippedInVersions, _) => (outcome, "found by the listing of current keys"),
        (Sighting::OnlyCurrent, _) if has_id => {
            (Outcome::Missing, "ListObjectVersions does not show the key, so its older versions are unknown")
        }
        (Sighting::OnlyCurrent, _) => (outcome, "only the listing of current keys shows the key"),
        (Sighting::OnlyVersions, _) => (
            Outcome::Different,
            "ListObjectVersions shows the key as current, but the listing of current keys lacks it",
        ),
        (Sighting::ListedByName | Sighting::ServedByName, _) => (outcome, "hidden from listings, and read by name"),
    })
}

#[cfg(test)]
mod tests {
    use super::{Outcome, Sighting, remark};

    #[test]
    fn a_lasting_contradiction_is_a_finding_unless_a_client_or_an_option_decides_the_key() {
        let is_finding = |sighting, outcome, has_id| {
            remark(sighting, outcome, has_id).is_some_and(|(outcome, _)| outcome.is_finding())
        };
        for sighting in [Sighting::OnlyCurrent, Sighting::OnlyVersions, Sighting::OtherLatest] {
            assert!(is_finding(sighting, Outcome::Matching, true), "{sighting:?}");
            assert!(!is_finding(sighting, Outcome::ChangedByClient, true), "{sighting:?}");
            assert_eq!(is_finding(sighting, Outcome::LeftOut, true), sighting == Sighting::OtherLatest);
        }
        assert!(!is_finding(Sighting::OnlyCurrent, Outcome::Matching, false));
        for sighting in [
            Sighting::Listed,
            Sighting::SkippedInVersions,
            Sighting::SkippedInCurrent,
            Sighting::ListedByName,
            Sighting::ServedByName,
        ] {
            assert!(!is_finding(sighting, Outcome::Matching, true), "{sighting:?}");
        }
    }
}
