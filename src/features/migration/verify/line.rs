//! The result for one version, and its line in the report.

use std::fmt::Write as _;

use cairn_catalog::rows::VersionRow;
use cairn_sources::Entry;
use cairn_text::output::printable;
use cairn_types::UnixMillis;

pub(super) const TITLES: &str = "key,version_id,result,body,detail,source_size,source_etag,source_modified,\
                                 cairn_version_id,cairn_size,cairn_etag,cairn_modified,delete_marker\n";

/// If several outcomes apply to a version, the last of this list counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(super) enum Outcome {
    #[default]
    Matching,
    /// The copy is complete, but has another id, time or class for a known reason.
    Adjusted,
    LeftOut,
    /// A finding that `finish --accept` has named.
    Accepted,
    /// The source no longer has the version, and clients do not see its copy.
    Hidden,
    /// A restore has left the key as it was, although the backup has another state.
    Kept,
    ChangedByClient,
    Extra,
    Missing,
    SetAside,
    Different,
    Conflict,
}

impl Outcome {
    pub(super) fn is_finding(self) -> bool {
        self > Self::ChangedByClient
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Matching => "matching",
            Self::Adjusted => "adjusted",
            Self::LeftOut => "left-out",
            Self::Accepted => "accepted",
            Self::Hidden => "hidden",
            Self::Kept => "kept",
            Self::ChangedByClient => "changed-by-client",
            Self::Extra => "extra",
            Self::Missing => "missing",
            Self::SetAside => "set-aside",
            Self::Different => "different",
            Self::Conflict => "conflict",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BodyEvidence {
    ReadAgain,
    Checksum,
    SizeOnly,
}

#[derive(Default, Debug)]
pub(super) struct Line<'a> {
    pub(super) entry: Option<&'a Entry>,
    pub(super) row: Option<&'a VersionRow>,
    pub(super) outcome: Outcome,
    pub(super) body: Option<BodyEvidence>,
    pub(super) detail: String,
}

impl Line<'_> {
    pub(super) fn note(&mut self, outcome: Outcome, detail: &str) {
        self.outcome = self.outcome.max(outcome);
        self.body = self.body.filter(|_| !self.outcome.is_finding());
        if !self.detail.is_empty() {
            self.detail.push_str("; ");
        }
        self.detail.push_str(&printable(detail));
    }

    pub(super) fn version_id(&self) -> String {
        match (self.entry, self.row) {
            (Some(entry), _) if !entry.id().is_empty() => entry.id().to_owned(),
            (None, Some(row)) => row.id().to_string(),
            _ => "null".to_owned(),
        }
    }

    pub(super) fn to_csv(&self, key: &[u8]) -> String {
        let facts = |size: Option<u64>, etag: &str, modified: Option<UnixMillis>| {
            let (size, modified) = (size.map(|size| size.to_string()), modified.map(|time| time.to_string()));
            [size.unwrap_or_default(), encoded(etag.as_bytes()), modified.unwrap_or_default()]
        };
        let source = self.entry.map(|entry| facts(entry.size, &entry.etag, entry.modified));
        let here = self.row.map(|row| facts(Some(row.facts.size), &row.facts.etag.text, Some(row.last_modified())));
        let body = self.body.map_or("", |body| match body {
            BodyEvidence::ReadAgain => "read-again",
            BodyEvidence::Checksum => "checksum",
            BodyEvidence::SizeOnly => "size-only",
        });
        let cells = [
            encoded(key),
            encoded(self.version_id().as_bytes()),
            self.outcome.word().to_owned(),
            body.to_owned(),
            format!("\"{}\"", self.detail.trim_start_matches(['=', '+', '-', '@']).replace('"', "\"\"")),
            source.unwrap_or_default().join(","),
            self.row.map(|row| encoded(row.id().to_string().as_bytes())).unwrap_or_default(),
            here.unwrap_or_default().join(","),
            self.entry.map_or_else(|| self.row.is_some_and(VersionRow::is_marker), Entry::is_marker).to_string(),
        ];
        cells.join(",") + "\n"
    }
}

/// Encodes bytes as in a URL. The result needs no quotes, and no spreadsheet takes it for a formula.
fn encoded(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for &byte in bytes {
        if byte.is_ascii_alphanumeric() || b"/._".contains(&byte) || byte == b'-' && !text.is_empty() {
            text.push(byte.into());
        } else {
            _ = write!(text, "%{byte:02X}");
        }
    }
    text
}
