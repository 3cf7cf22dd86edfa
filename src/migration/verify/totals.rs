//! The part of a verdict that no single key decides: the ways in which the source was asked, its own count, the copies
//! that lifecycle rules would expire, and the reservations.

use cairn_remotes::ListingStyle;
use cairn_runtime::boxed;

use super::count::Counted;
use super::{Reservation, Tally, Verifier};
use crate::ProofError;
use crate::second_listing::remote_of;
use crate::settings::{Setting, SettingResult};

const KEEP_THEM: &str = "To keep them, put rules that spare them on the bucket in Cairn, which then replace any copied \
                         ones";

#[derive(Default)]
pub(super) struct Totals {
    pub(super) ways: Vec<String>,
    pub(super) findings: Vec<Setting>,
    pub(super) reservations: Vec<Reservation>,
}

impl Verifier {
    #[boxed]
    pub(super) async fn totals(&self, tally: &Tally) -> Result<Totals, ProofError> {
        let (census, mut totals) = (&tally.census, Totals::default());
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
        let Some(remote) = remote_of(&self.importer).await? else {
            totals.ways.push("its listing".to_owned());
            return Ok(totals);
        };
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
