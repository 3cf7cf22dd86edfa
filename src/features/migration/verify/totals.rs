//! The part of a verdict that no single key decides: the ways in which the source was asked, its own count, the copies
//! that lifecycle rules would expire, and the reservations.

use cairn_remotes::ListingStyle;
use cairn_runtime::boxed;

use super::count::Counted;
use super::line::Outcome;
use super::{Reservation, Tally, Verifier};
use crate::ProofError;
use crate::limits::LOST_UNCOPIED_VERSIONS_MIN;
use crate::second_listing::remote_of;
use crate::settings::{Setting, SettingResult};

const KEEP_THEM: &str = "To keep them, put rules that spare them on the bucket in Cairn, which then replace any copied \
                         ones";

/// The facts about a pass that only its verdict needs.
#[derive(Clone, Copy, Default)]
pub(crate) struct Occasion {
    /// See `Control::first_count`.
    pub(crate) first_count: u64,
    /// Whether the source is detached after an equal verdict.
    pub(crate) is_finishing: bool,
}

#[derive(Default)]
pub(super) struct Totals {
    pub(super) ways: Vec<String>,
    pub(super) findings: Vec<Setting>,
    pub(super) reservations: Vec<Reservation>,
}

impl Verifier {
    #[must_use]
    pub(crate) fn on(self, occasion: Occasion) -> Self {
        Self { occasion, ..self }
    }

    #[boxed]
    pub(super) async fn totals(&self, tally: &Tally) -> Result<Totals, ProofError> {
        let census = &tally.census;
        let mut totals = Totals::default();
        let is_complete = census.versions == tally.versions;
        if !is_complete {
            let text =
                "a replicator of release 0.2.0 has compared some keys, by one listing and without lifecycle rules";
            totals.reservations.push(Reservation::new("one-listing", text));
        }
        if self.importer.source().hides_nested_keys().await? {
            totals.reservations.push(Reservation::hidden_keys());
        }
        totals.reservations.extend(census.reservations());
        self.add_expiry(tally, &mut totals);
        let migration = self.importer.migration();
        if migration.ending.is_none() {
            let known = tally.versions + tally.count(Outcome::Hidden) + tally.count(Outcome::Extra);
            totals.findings.extend(lost_at_source(self.occasion.first_count, known));
        }
        let Some(remote) = remote_of(&self.importer).await? else {
            totals.ways.push("its listing".to_owned());
            return Ok(totals);
        };
        let follows = migration.ending.is_none() && migration.restore.is_none();
        if follows && remote.shows_open_upload(&migration.source_prefix).await? {
            totals.reservations.push(Reservation::open_uploads());
        }
        if follows && migration.source_prefix.is_empty() && remote.has_swift_settings().await? {
            totals.reservations.push(Reservation::bucket_metadata());
        }
        let current = if remote.listing_style() == ListingStyle::V1 { "ListObjects" } else { "ListObjectsV2" };
        let listings = match remote.listing_style() {
            ListingStyle::Folders => vec!["ListObjectVersions"],
            _ if census.without_id > 0 => vec![current],
            _ => vec!["ListObjectVersions", current],
        };
        totals.reservations.extend((listings.len() == 1).then(Reservation::one_listing));
        totals.ways.extend(listings.into_iter().map(str::to_owned));
        totals.ways.extend((census.by_name > 0).then(|| format!("hidden keys by name ({})", census.by_name)));
        if is_complete {
            match self.compare_count(&remote, census.listed).await? {
                Counted::NotOffered => {}
                Counted::Agrees(by) => totals.ways.push(format!("its own count ({by})")),
                Counted::InDoubt(text) => totals.reservations.push(Reservation::new("object-count", text)),
                Counted::Differs(text) => {
                    totals.ways.push("its own count".to_owned());
                    totals.findings.push(Setting::named("object-count", SettingResult::Different, &text));
                }
            }
        }
        Ok(totals)
    }

    fn add_expiry(&self, tally: &Tally, totals: &mut Totals) {
        if self.later_rules.is_none() {
            return;
        }
        let expiring = &tally.census.expiring;
        let detail = if tally.census.rules.iter().any(|counted| *counted != self.rules_digest) {
            "the rules have changed during the comparison: repeat it".to_owned()
        } else if expiring.is_empty() {
            return;
        } else {
            totals.reservations.extend(Reservation::expiry(expiring));
            format!("{expiring} at once, because copies keep their old times. {KEEP_THEM}")
        };
        totals.findings.push(Setting::named(Reservation::EXPIRY, SettingResult::Conflict, &detail));
    }
}

/// Returns a finding if most versions left the source before they were copied. No hold notices that, because a hold
/// counts copies. `known` counts the source's present versions, and the copies of those that it has lost.
fn lost_at_source(first_count: u64, known: u64) -> Option<Setting> {
    let lost = first_count.saturating_sub(known);
    (lost > known && lost >= LOST_UNCOPIED_VERSIONS_MIN).then(|| {
        let detail = format!(
            "the source had {first_count} versions when the migration began, and most of them have left it before they \
             were copied. If that is a mistake, mend the source"
        );
        Setting::named("lost-at-source", SettingResult::Different, &detail)
    })
}
