//! Counts the results of a comparison.

use std::collections::BTreeMap;

use cairn_text::output::printable;
use cairn_types::record::record;
use serde::{Deserialize, Serialize};

use super::Reservation;
use super::census::Census;
use super::line::{BodyEvidence, Line, Outcome};
use crate::limits::{FINDING_TEXT_BYTES_MAX, FINDINGS_SHOWN_MAX};
use crate::settings::Setting;

record! {
    /// The counts of some keys.
    pub struct Tally {
        /// The versions that the source has.
        1 => pub versions: u64,
        2 => pub bytes: u64,
        /// The number of lines, by the word in their column `result`.
        3 => pub results: BTreeMap<String, u64>,
        4 => pub changed_keys: u64,
        5 => pub bodies: Bodies,
        6 => pub findings: Vec<Finding>,
        55 => pub census: Census,
        30 => pub hidden: cairn_remotes::Volume,
        50 => pub kept: Option<super::KeptKeys>,
    }
}

record! {
    /// The equal bodies, by their best evidence.
    #[derive(Eq, Serialize, Deserialize)]
    pub struct Bodies without unknown {
        1 => pub read_again: u64,
        2 => pub checksum: u64,
        3 => pub size_only: u64,
    }
}

record! {
    /// A version that prevents the verdict "equal". The texts are printable, and may be shortened.
    #[derive(Eq, Serialize, Deserialize)]
    pub struct Finding without unknown {
        1 => pub key: String,
        2 => pub version_id: String,
        3 => pub result: String,
        4 => pub detail: String,
    }
}

/// The result of a `verify`. The numbers count versions, unless they say otherwise.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Default, Debug)]
#[serde(default)]
pub struct Summary {
    /// False if findings were accepted.
    pub equal: bool,
    /// The versions and settings whose findings `finish --accept` has named.
    pub accepted: u64,
    /// Tells this migration from others into the same bucket.
    pub migration: String,
    pub bucket: String,
    pub source: String,
    pub deep: bool,
    pub started: String,
    pub ended: String,
    /// The bucket and the prefix of the report.
    pub report: String,
    /// The number of CSV files.
    pub files: u64,
    pub versions: u64,
    pub bytes: u64,
    pub matching: u64,
    pub adjusted: u64,
    pub left_out: u64,
    pub missing: u64,
    pub different: u64,
    pub extra: u64,
    pub conflicts: u64,
    pub set_aside: u64,
    /// Counts keys.
    pub changed_by_clients: u64,
    /// The copies that the source no longer has.
    pub hidden: crate::hidden::HiddenSummary,
    pub bodies: Bodies,
    /// The first ones.
    pub findings: Vec<Finding>,
    pub settings: Vec<Setting>,
    /// The ways in which the source was asked for its keys.
    pub ways: Vec<String>,
    pub reservations: Vec<Reservation>,
    /// Set if a restore has left keys as they were.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept: Option<super::KeptKeys>,
}

impl Tally {
    pub(super) fn of(key: &[u8], lines: &[Line<'_>]) -> Self {
        let mut tally = Self::default();
        for line in lines {
            tally.versions += u64::from(line.entry.is_some());
            let size = line.entry.and_then(|entry| entry.size.or_else(|| Some(line.row?.facts.size)));
            tally.bytes = tally.bytes.saturating_add(size.unwrap_or(0));
            *tally.results.entry(line.outcome.word().to_owned()).or_default() += 1;
            match line.body {
                Some(BodyEvidence::ReadAgain) => tally.bodies.read_again += 1,
                Some(BodyEvidence::Checksum) => tally.bodies.checksum += 1,
                Some(BodyEvidence::SizeOnly) => tally.bodies.size_only += 1,
                None => {}
            }
            if line.outcome.is_finding() && tally.findings.len() < FINDINGS_SHOWN_MAX {
                tally.findings.push(Finding {
                    key: shortened(&String::from_utf8_lossy(key)),
                    version_id: shortened(&line.version_id()),
                    result: line.outcome.word().to_owned(),
                    detail: shortened(&line.detail),
                });
            }
        }
        tally.kept = super::KeptKeys::of(key, lines);
        tally.hidden = super::hidden::volume_of(lines);
        tally.changed_keys = tally.count(Outcome::ChangedByClient).min(1);
        tally
    }

    pub fn add(&mut self, other: &Self) {
        self.versions += other.versions;
        self.bytes = self.bytes.saturating_add(other.bytes);
        for (result, count) in &other.results {
            *self.results.entry(result.clone()).or_default() += count;
        }
        self.changed_keys += other.changed_keys;
        self.census.add(&other.census);
        self.hidden = self.hidden.plus(other.hidden);
        super::KeptKeys::add(&mut self.kept, other.kept.as_ref());
        self.bodies.read_again += other.bodies.read_again;
        self.bodies.checksum += other.bodies.checksum;
        self.bodies.size_only += other.bodies.size_only;
        self.findings.extend_from_slice(&other.findings);
        self.findings.truncate(FINDINGS_SHOWN_MAX);
    }

    pub(crate) fn only_findings(self) -> Self {
        let outcomes = [Outcome::Missing, Outcome::Different, Outcome::Extra, Outcome::Conflict, Outcome::SetAside];
        let results = outcomes.map(|outcome| (outcome.word().to_owned(), self.count(outcome))).into();
        Self { results, findings: self.findings, ..Self::default() }
    }

    /// Returns a summary with the counts and the verdict.
    pub(super) fn summary(&self, settings: Vec<Setting>) -> Summary {
        Summary {
            equal: self.findings.is_empty() && !settings.iter().any(|setting| setting.result.is_finding()),
            versions: self.versions,
            bytes: self.bytes,
            matching: self.count(Outcome::Matching),
            adjusted: self.count(Outcome::Adjusted),
            left_out: self.count(Outcome::LeftOut),
            missing: self.count(Outcome::Missing),
            different: self.count(Outcome::Different),
            extra: self.count(Outcome::Extra),
            conflicts: self.count(Outcome::Conflict),
            set_aside: self.count(Outcome::SetAside),
            changed_by_clients: self.changed_keys,
            hidden: self.hidden.into(),
            kept: self.kept.clone(),
            bodies: self.bodies.clone(),
            findings: self.findings.clone(),
            settings,
            ..Summary::default()
        }
    }

    pub(super) fn count(&self, outcome: Outcome) -> u64 {
        self.results.get(outcome.word()).copied().unwrap_or(0)
    }
}

pub(crate) fn shortened(text: &str) -> String {
    let text = printable(text);
    match text.char_indices().find(|(at, _)| *at >= FINDING_TEXT_BYTES_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
