//! The findings of an earlier report, which an operator accepts with `finish --accept`.
//!
//! A report repeats its findings in the folder `findings/`, so that they can be read without its other lines. Each
//! finding becomes a digest. It covers the key, the version, the result and the object on both sides, so any later
//! change makes a new finding. An accepted line has the digest of its finding, so the new report can be accepted too.
//!
//! # Limits
//! [`ACCEPTED_FINDINGS_MAX`].

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, LookupTarget};
use cairn_model::Model;
use cairn_model::admin::{AdminError, LISTED_MAX};
use cairn_model::buckets::{Bucket, Migration, QualifiedName};
use cairn_objects::ListRequest;
use cairn_runtime::boxed;
use cairn_text::output::printable;
use cairn_types::record::record;
use cairn_types::{Digest128, DigestBuilder, ObjectKey};
use futures::{StreamExt, TryStreamExt, stream};

use super::line::{Line, Outcome};
use super::{Summary, Verifier};
use crate::limits::{ACCEPTED_FINDINGS_MAX, REPORT_FILES_AT_ONCE, REPORT_LINE_BYTES_MAX, REPORT_SUMMARY_BYTES_MAX};
use crate::settings::{Setting, SettingResult};
use crate::{ProofError, buckets, own_object};

pub(super) const FINDINGS_FOLDER: &str = "findings/";

const FINDINGS: [Outcome; 5] =
    [Outcome::Extra, Outcome::Missing, Outcome::SetAside, Outcome::Different, Outcome::Conflict];

record! {
    /// Names the report whose findings are accepted.
    pub struct Acceptance {
        /// `BUCKET/PREFIX/`, in the namespace of the migrated bucket.
        1 => pub report: String,
        /// Of all findings, as they were when the operator gave the order.
        2 => pub digest: Digest128,
    }
}

impl Acceptance {
    /// Reads the whole report, and refuses unless it is a complete report of this migration.
    #[boxed]
    pub(crate) async fn new(
        model: &Model,
        bucket: &Bucket,
        migration: &Migration,
        given: &str,
    ) -> Result<Self, AdminError> {
        let report = place_of(given, &bucket.access.namespace);
        match Accepted::read(model, bucket, migration, &report).await {
            Ok(accepted) => Ok(Self { report, digest: accepted.digest(), ..Self::default() }),
            Err(Unusable::Outage(error)) => Err(error.into()),
            Err(Unusable::Report(reason)) => {
                Err(AdminError::Invalid(format!("cannot accept '{}': {reason}", printable(given))))
            }
        }
    }
}

impl Verifier {
    /// Returns the findings that the order accepts.
    pub(super) async fn accepted(&self) -> Result<&Accepted, ProofError> {
        let importer = &self.importer;
        let load = async {
            let Some(order) = &self.order.accept else { return Ok(Accepted::default()) };
            Accepted::load(importer.model(), importer.bucket(), importer.migration(), order).await
        };
        self.accepted.get_or_try_init(|| load).await
    }

    /// Gives the accepted findings of one key their own result.
    pub(super) fn accept(&self, key: &[u8], lines: &mut [Line<'_>]) {
        if let Some(accepted) = self.accepted.get().filter(|accepted| !accepted.0.is_empty()) {
            accepted.mark_lines(key, lines);
        }
    }
}

impl Summary {
    /// Returns whether no finding is left, or only accepted ones.
    pub fn may_finish(&self) -> bool {
        let is_open = |setting: &Setting| setting.result.is_finding() && !setting.accepted;
        self.equal || self.accepted > 0 && self.findings.is_empty() && !self.settings.iter().any(is_open)
    }

    pub fn verdict(&self) -> String {
        let accepted = format!("{} accepted finding{}", self.accepted, if self.accepted == 1 { "" } else { "s" });
        match self.accepted {
            0 if self.equal && self.kept.is_some() => "equal, except for the keys that were not restored".to_owned(),
            0 if self.equal => "equal".to_owned(),
            0 => "NOT EQUAL".to_owned(),
            _ if self.may_finish() => format!("no differences but {accepted}"),
            _ => format!("NOT EQUAL, beyond {accepted}"),
        }
    }

    /// Counts the accepted findings. They differ as before, so the sides are not equal.
    pub(super) fn with_accepted(self, versions: u64) -> Self {
        let accepted = versions + self.settings.iter().filter(|setting| setting.accepted).count() as u64;
        Self { accepted, equal: self.equal && accepted == 0, ..self }
    }
}

/// The digests of the accepted findings, sorted.
#[derive(Default)]
pub(super) struct Accepted(Vec<u128>);

enum Unusable {
    Report(String),
    Outage(ProofError),
}

impl<E: Into<ProofError>> From<E> for Unusable {
    fn from(error: E) -> Self {
        Self::Outage(error.into())
    }
}

impl Accepted {
    /// Accepts nothing if somebody has changed or deleted the report since the order. `finish` then fails as usual.
    #[boxed]
    async fn load(
        model: &Model,
        bucket: &Bucket,
        migration: &Migration,
        order: &Acceptance,
    ) -> Result<Self, ProofError> {
        match Self::read(model, bucket, migration, &order.report).await {
            Ok(accepted) if accepted.digest() == order.digest => Ok(accepted),
            Err(Unusable::Outage(error)) => Err(error),
            Ok(_) | Err(Unusable::Report(_)) => {
                tracing::warn!(report = order.report.as_str(), "the report has changed, so no finding is accepted");
                Ok(Self::default())
            }
        }
    }

    /// Turns the accepted findings of one key into lines that stop nothing.
    fn mark_lines(&self, key: &[u8], lines: &mut [Line<'_>]) {
        for line in lines.iter_mut().filter(|line| line.outcome.is_finding()) {
            if digest_of_line(line.to_csv(key).trim_end()).is_some_and(|digest| self.has(digest)) {
                line.detail = format!("{}: {}", line.outcome.word(), line.detail);
                line.outcome = Outcome::Accepted;
            }
        }
    }

    pub(super) fn mark_settings(&self, settings: &mut [Setting]) {
        for setting in settings {
            setting.accepted = digest_of_setting(setting).is_some_and(|digest| self.has(digest));
        }
    }

    fn has(&self, digest: u128) -> bool {
        self.0.binary_search(&digest).is_ok()
    }

    fn digest(&self) -> Digest128 {
        let mut all = DigestBuilder::new(0);
        for digest in &self.0 {
            all.update(&digest.to_be_bytes());
        }
        all.finish()
    }

    #[boxed]
    async fn read(model: &Model, bucket: &Bucket, migration: &Migration, place: &str) -> Result<Self, Unusable> {
        let report = Report::find(model, bucket, place).await?;
        let summary = report.summary().await?;
        let expected = check(&summary, &buckets::name_of(bucket), migration).map_err(Unusable::Report)?;
        let mut digests = report.findings().await?;
        if (digests.len() as u64) < expected {
            return Err(Unusable::Report(format!(
                "the report is incomplete: it counts {expected} findings, but its folder {FINDINGS_FOLDER} has {}. \
                 Run `cairn migrate verify` for a new one",
                digests.len()
            )));
        }
        digests.extend(summary.settings.iter().filter_map(digest_of_setting));
        digests.sort_unstable();
        Ok(Self(digests))
    }
}

/// The objects of one report.
struct Report<'a> {
    model: &'a Model,
    bucket: Arc<Bucket>,
    prefix: &'a str,
}

impl<'a> Report<'a> {
    /// Looks only in the buckets of the same owner, because reports are written nowhere else.
    async fn find(model: &'a Model, compared: &Bucket, place: &'a str) -> Result<Self, Unusable> {
        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        let found = match QualifiedName::parse(&format!("{}:{name}", compared.access.namespace)) {
            Some(name) => buckets::find(model, &name).await?,
            None => None,
        };
        let bucket = found.filter(|found| found.access.owner == compared.access.owner).ok_or_else(no_report)?;
        Ok(Self { model, bucket, prefix })
    }

    async fn summary(&self) -> Result<Summary, Unusable> {
        let key = ObjectKey::parse(format!("{}summary.json", self.prefix)).map_err(|_| no_report())?;
        let Some(mut body) = own_object::open(self.model, &self.bucket, key, LookupTarget::Latest).await? else {
            let has_lines = !self.list("versions/", ListPosition::Start, 1).await?.0.is_empty();
            let incomplete =
                "the report is incomplete: it has no summary.json. Run `cairn migrate verify` for a new one";
            return Err(if has_lines { Unusable::Report(incomplete.to_owned()) } else { no_report() });
        };
        let mut text = Vec::new();
        while let Some(piece) = body.try_next().await?.filter(|_| text.len() <= REPORT_SUMMARY_BYTES_MAX) {
            text.extend_from_slice(&piece);
        }
        serde_json::from_slice(&text).map_err(|_| Unusable::Report("its summary.json cannot be read".to_owned()))
    }

    async fn findings(&self) -> Result<Vec<u128>, Unusable> {
        let mut digests = Vec::new();
        let mut after = Some(ListPosition::Start);
        while let Some(position) = after {
            let (keys, next) = self.list(FINDINGS_FOLDER, position, LISTED_MAX).await?;
            let reads: Vec<_> = keys.into_iter().map(|key| self.findings_in(key)).collect();
            let mut files = stream::iter(reads).buffered(REPORT_FILES_AT_ONCE);
            while let Some(found) = files.try_next().await? {
                digests.extend(found);
                require_room(digests.len() as u64).map_err(Unusable::Report)?;
            }
            after = next;
        }
        Ok(digests)
    }

    #[boxed]
    async fn findings_in(&self, key: ObjectKey) -> Result<Vec<u128>, Unusable> {
        let mut digests = Vec::new();
        let mut rest = Vec::new();
        let Some(mut body) = own_object::open(self.model, &self.bucket, key, LookupTarget::Latest).await? else {
            return Ok(digests);
        };
        while let Some(piece) = body.try_next().await?.filter(|_| rest.len() <= REPORT_LINE_BYTES_MAX) {
            rest.extend_from_slice(&piece);
            let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
            digests.extend(String::from_utf8_lossy(&rest[..whole]).lines().filter_map(digest_of_line));
            require_room(digests.len() as u64).map_err(Unusable::Report)?;
            rest.drain(..whole);
        }
        Ok(digests)
    }

    async fn list(
        &self,
        folder: &str,
        after: ListPosition,
        max: u32,
    ) -> Result<(Vec<ObjectKey>, Option<ListPosition>), Unusable> {
        let prefix = Bytes::from(format!("{}{folder}", self.prefix));
        let request = ListRequest { prefix, delimiter: Bytes::new(), after, max };
        let page = self.model.objects().list_objects(&self.bucket.view(), request).await?;
        Ok((page.entries.into_iter().map(|object| object.key).collect(), page.next))
    }
}

/// Returns the name by which a report says to which migration it belongs.
pub(super) fn name_of(migration: &Migration) -> String {
    format!("{:016x}-{}", migration.id.number, migration.started.0)
}

/// Returns the lines of `csv` that are findings, accepted or not.
pub(super) fn findings_among(csv: &[u8]) -> String {
    let csv = String::from_utf8_lossy(csv);
    csv.split_inclusive('\n').filter(|line| digest_of_line(line.trim_end()).is_some()).collect()
}

/// Turns each spelling of a report's place into `BUCKET/PREFIX/`.
fn place_of(given: &str, namespace: &str) -> String {
    let place = given.trim();
    let place = place.strip_prefix("s3://").unwrap_or(place);
    let place = place.strip_prefix(&format!("{namespace}:")).unwrap_or(place);
    let place = place.strip_suffix("summary.json").unwrap_or(place);
    format!("{}/", place.strip_suffix('/').unwrap_or(place))
}

fn no_report() -> Unusable {
    Unusable::Report("there is no such report. Give its place as `finish`, `verify` or `status` prints it".to_owned())
}

/// Returns the number of versions with findings, or the reason why the report does not fit.
fn check(summary: &Summary, bucket: &str, migration: &Migration) -> Result<u64, String> {
    let advice = format!("Run `cairn migrate verify {bucket}` for a new one");
    let compared = summary.bucket.split('/').next().unwrap_or_default();
    if compared != bucket {
        return Err(format!("the report is about the bucket '{}', not about {bucket}", printable(compared)));
    }
    if summary.migration.is_empty() {
        return Err(format!("an earlier release has written the report. {advice}"));
    }
    if summary.migration != name_of(migration) {
        return Err(format!("the report is about an earlier migration into {bucket}. {advice}"));
    }
    let settings = summary.settings.iter().filter(|setting| setting.accepted).count() as u64;
    let accepted = summary.accepted.saturating_sub(settings);
    let counts = [summary.missing, summary.different, summary.extra, summary.conflicts, summary.set_aside, accepted];
    let count = counts.into_iter().fold(0, u64::saturating_add);
    require_room(count).map(|()| count)
}

fn require_room(findings: u64) -> Result<(), String> {
    if findings <= ACCEPTED_FINDINGS_MAX {
        return Ok(());
    }
    Err(format!(
        "the report has more than {ACCEPTED_FINDINGS_MAX} findings. Leave keys out with `cairn migrate set --exclude`, \
         or end conflicts with `cairn migrate settle`"
    ))
}

/// Returns `None` for a line that is no finding. Only the column `detail` has quotes, or commas of its own.
fn digest_of_line(line: &str) -> Option<u128> {
    let (names, rest) = line.split_once('"')?;
    let (detail, objects) = rest.rsplit_once('"')?;
    let mut cells = names.split(',');
    let key = cells.next()?;
    let version = cells.next()?;
    let (result, detail) = match cells.next()? {
        word if word == Outcome::Accepted.word() => detail.split_once(": ")?,
        word => (word, detail),
    };
    let outcome = FINDINGS.into_iter().find(|outcome| outcome.word() == result)?;
    // The detail of a difference lists the attributes. Other details can quote the source, which varies its words.
    let detail = if outcome == Outcome::Different { detail } else { "" };
    Some(Digest128::of(0, [key, version, result, detail, objects].join("\n").as_bytes()).0)
}

fn digest_of_setting(setting: &Setting) -> Option<u128> {
    let Setting { name, result, detail, state, .. } = setting;
    let detail = if *result == SettingResult::Unknown { "" } else { detail };
    result.is_finding().then(|| Digest128::of(1, format!("{name}\n{result:?}\n{detail}\n{state}").as_bytes()).0)
}

#[cfg(test)]
mod tests {
    use cairn_sources::Entry;

    use super::{
        ACCEPTED_FINDINGS_MAX, Accepted, Line, Migration, Outcome, Summary, check, digest_of_line, findings_among,
        name_of, place_of,
    };

    fn line<'a>(entry: &'a Entry, outcome: Outcome, detail: &str) -> Line<'a> {
        Line { entry: Some(entry), outcome, detail: detail.to_owned(), ..Line::default() }
    }

    #[test]
    fn only_the_same_finding_of_the_same_object_is_accepted() {
        let entry = Entry { etag: "1".to_owned(), ..Entry::default() };
        let rewritten = Entry { etag: "2".to_owned(), ..entry.clone() };
        let other_version = Entry { version_id: Some("v".to_owned()), ..entry.clone() };
        let known = [line(&entry, Outcome::SetAside, "a \"link\", 1"), line(&entry, Outcome::Different, "tags")];
        let mut digests = Vec::from_iter(known.iter().filter_map(|line| digest_of_line(line.to_csv(b"a,\"").trim())));
        digests.sort_unstable();
        let accepted = Accepted(digests);
        for (key, line, expected) in [
            (&b"a,\""[..], line(&entry, Outcome::SetAside, "in other words"), true),
            (b"a,\"", line(&entry, Outcome::Different, "tags"), true),
            (b"a,\"", line(&entry, Outcome::Different, "tags; size"), false),
            (b"a,\"", line(&entry, Outcome::Missing, ""), false),
            (b"a,\"", line(&rewritten, Outcome::SetAside, ""), false),
            (b"a,\"", line(&other_version, Outcome::SetAside, ""), false),
            (b"b", line(&entry, Outcome::SetAside, ""), false),
        ] {
            let before = digest_of_line(line.to_csv(key).trim());
            let mut lines = [line];
            accepted.mark_lines(key, &mut lines);
            assert_eq!(lines[0].outcome == Outcome::Accepted, expected, "{lines:?}");
            assert_eq!(digest_of_line(lines[0].to_csv(key).trim()), before);
        }
    }

    #[test]
    fn the_findings_of_a_file_leave_its_other_lines_out() {
        let entry = Entry::default();
        let [good, bad] = [Outcome::Adjusted, Outcome::Missing].map(|outcome| line(&entry, outcome, "x").to_csv(b"a"));
        assert_eq!(findings_among(format!("{good}{bad}{good}").as_bytes()), bad);
    }

    #[test]
    fn a_report_must_be_of_this_migration_and_within_the_limit() {
        let migration = Migration::default();
        let own =
            Summary { bucket: "b/in/".to_owned(), migration: name_of(&migration), extra: 2, ..Summary::default() };
        assert_eq!(check(&own, "b", &migration), Ok(2));
        for (summary, expected) in [
            (Summary { bucket: "bb".to_owned(), ..own.clone() }, "about the bucket 'bb'"),
            (Summary { migration: String::new(), ..own.clone() }, "earlier release"),
            (Summary { migration: "1-1".to_owned(), ..own.clone() }, "earlier migration"),
            (Summary { missing: ACCEPTED_FINDINGS_MAX, ..own.clone() }, "more than"),
        ] {
            assert!(check(&summary, "b", &migration).unwrap_err().contains(expected), "{expected}");
        }
        for given in ["s3://r/a/", "r/a", "team:r/a/summary.json"] {
            assert_eq!(place_of(given, "team"), "r/a/");
        }
    }
}
