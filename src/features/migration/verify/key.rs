//! Compares all versions of one key.

use cairn_catalog::rows::{EncryptionMode, Evidence, VersionRow};
use cairn_imports::{Conflict, Fate, ImportError, KeyPlan, KeySides, RowFate, StandIn, Tags, class_of};
use cairn_remotes::RemoteEncryption;
use cairn_sources::Entry;
use cairn_types::VersionOrder;
use cairn_types::s3::ChecksumType;
use futures::{StreamExt, TryStreamExt, stream};

use super::Verifier;
use super::line::{BodyEvidence, Line, Outcome};
use crate::limits::VERSIONS_COMPARED_AT_ONCE;

const CHANGED: &str = "changed or removed while it was compared";

impl Verifier {
    /// Returns a line for each version of the source, newest first, and then for each version that only Cairn has.
    pub(super) async fn compare_key<'a>(&self, sides: &'a KeySides) -> Result<Vec<Line<'a>>, ImportError> {
        if let Some(pattern) = self.importer.migration().exclusion_of(&sides.key) {
            return Ok(super::excluded::lines(sides, pattern));
        }
        let plan = match self.importer.examine(sides).await {
            Err(ImportError::Changed | ImportError::SetAside(_)) => self.importer.plan(sides),
            plan => plan?,
        };
        let done = self.open_bookmark(sides);
        let mut compared = stream::iter(0..sides.entries.len())
            .map(|index| Box::pin(self.compare_entry(sides, &plan, index, (index as u64) < done)))
            .buffered(VERSIONS_COMPARED_AT_ONCE);
        let mut lines = Vec::new();
        while let Some(line) = compared.try_next().await? {
            self.with_bookmark(&sides.key, |mark| {
                if mark.done == lines.len() as u64 && (line.outcome == Outcome::Matching || line.row.is_none()) {
                    mark.done += 1;
                    mark.offsets.retain(|order, _| line.row.is_none_or(|row| row.order != *order));
                }
            });
            lines.push(line);
        }
        compare_order(&plan, &mut lines);
        let mut unpaired = plan.rows.clone();
        for stand_in in &plan.stand_ins {
            let line = &mut lines[stand_in.entry];
            if plan.entries[stand_in.entry] == Fate::Overruled {
                *line = Line { entry: line.entry, row: Some(&sides.rows[stand_in.row]), ..Line::default() };
                unpaired[stand_in.row] = RowFate::Matched;
            }
            if plan.conflict == Some(Conflict::InTarget) && !stand_in.has_same_etag {
                line.note(Outcome::Conflict, "hidden");
            } else if !line.outcome.is_finding() {
                let asked = self.compare_stand_in(sides, *stand_in, line).await;
                note_failure(line, asked)?;
            }
        }
        lines.extend(sides.rows.iter().zip(&unpaired).filter_map(|(row, fate)| only_here(row, fate)));
        self.excuse_hidden(sides, &mut lines).await?;
        if self.importer.migration().restore.is_some() {
            super::restore::reword(&plan, &mut lines);
        }
        if let Some(conflict) = plan.conflict {
            let at = lines.iter().position(|line| line.outcome == Outcome::Conflict).unwrap_or(0);
            if let Some(line) = lines.get_mut(at) {
                line.note(Outcome::Conflict, &conflict.to_string());
            }
        }
        super::census::note_sighting(sides, &mut lines);
        Ok(lines)
    }

    /// `is_done` says that an earlier attempt has compared the version.
    async fn compare_entry<'a>(
        &self,
        sides: &'a KeySides,
        plan: &KeyPlan,
        index: usize,
        is_done: bool,
    ) -> Result<Line<'a>, ImportError> {
        let entry = &sides.entries[index];
        let mut line = Line { entry: Some(entry), ..Line::default() };
        let asked = match &plan.entries[index] {
            Fate::Matched(row) => {
                let row = &sides.rows[*row];
                (line.row, line.body) = (Some(row), self.evidence_for(row));
                if is_done { Ok(()) } else { self.compare_copy(sides, entry, row, &mut line).await }
            }
            Fate::Copy(placement) => {
                let replaced = plan.rows.iter().position(|fate| matches!(fate, RowFate::Replaced));
                line.row = replaced.map(|row| &sides.rows[row]).filter(|row| row.id() == placement.id);
                self.explain_absence(entry, &mut line).await
            }
            Fate::Overruled => return Ok(noted(line, Outcome::ChangedByClient, "deleted or replaced in Cairn")),
            Fate::Echo => return Ok(noted(line, Outcome::ChangedByClient, "sent to the source by Cairn")),
            Fate::LeftOut => return Ok(noted(line, Outcome::LeftOut, "by the options of the migration")),
            Fate::Blocked => return Ok(noted(line, Outcome::Conflict, "not copied")),
            Fate::SetAside(reason) => return Ok(noted(line, Outcome::SetAside, reason)),
        };
        note_failure(&mut line, asked)?;
        Ok(line)
    }

    fn evidence_for(&self, row: &VersionRow) -> Option<BodyEvidence> {
        match row.imported.as_ref().map(|imported| imported.evidence) {
            _ if row.is_marker() => None,
            _ if self.order.deep => Some(BodyEvidence::ReadAgain),
            Some(Evidence::Checksum) => Some(BodyEvidence::Checksum),
            Some(Evidence::Size) | None => Some(BodyEvidence::SizeOnly),
        }
    }

    async fn explain_absence(&self, entry: &Entry, line: &mut Line<'_>) -> Result<(), ImportError> {
        let migration = self.importer.migration();
        match (self.importer.obstacle(entry).await?, line.row) {
            (Some(reason), _) => line.note(Outcome::SetAside, &reason),
            (None, Some(row)) => {
                line.note(Outcome::Different, "replaced at the source");
                line.compare_listed(migration, entry, row, None);
            }
            // Tombstones end with the migration.
            (None, None) if migration.ending.is_some() => {
                line.note(Outcome::Missing, "not copied, or deleted in Cairn")
            }
            (None, None) => line.note(Outcome::Missing, "not copied"),
        }
        Ok(())
    }

    async fn compare_copy(
        &self,
        sides: &KeySides,
        entry: &Entry,
        row: &VersionRow,
        line: &mut Line<'_>,
    ) -> Result<(), ImportError> {
        let (importer, migration) = (&self.importer, self.importer.migration());
        if entry.is_marker() || row.is_marker() {
            line.compare_listed(migration, entry, row, None);
            return Ok(());
        }
        let head = importer.head(entry).await?;
        let described = importer.describe(entry, &head, Tags::Always).await?;
        let listed = Entry { size: entry.size.or(head.size), ..entry.clone() };
        line.compare_listed(migration, &listed, row, described.provenance.as_ref());
        line.compare_meta(&described.meta, row, importer.model().context().clock.wall());
        if !entry.class.is_empty() && class_of(&entry.class).is_none() {
            line.note(Outcome::Adjusted, "class unknown to Cairn");
        }
        if !described.refused_tags.is_empty() {
            line.note(
                Outcome::Adjusted,
                &format!("without tags that Cairn refuses: {}", described.refused_tags.join(" ")),
            );
        }
        let is_kept = row.facts.checksums.iter().any(|kept| kept.kind == ChecksumType::Composite);
        if let Some(lost) = head.checksums.iter().find(|sum| sum.kind() == ChecksumType::Composite && !is_kept) {
            let algorithm = lost.value().algorithm();
            line.note(
                Outcome::Adjusted,
                &format!("composite checksum ({algorithm}) not kept, as the parts were not served"),
            );
        }
        line.require(head.missing_metadata == 0, "metadata that the source withholds");
        let mode = row.meta.encryption.as_ref().map(|encryption| encryption.mode);
        if head.encryption == RemoteEncryption::Kms && mode == Some(EncryptionMode::Managed) {
            line.note(Outcome::Adjusted, "SSE-KMS replaced by SSE-S3");
        }
        if self.order.deep
            && let Some(offset) = Box::pin(self.compare_body(&sides.key, entry, row, row.order)).await?
        {
            line.note(Outcome::Different, &format!("body at byte {offset}"));
        }
        Ok(())
    }

    /// Compares only the bytes, because a stand-in keeps its own time, metadata and tags.
    async fn compare_stand_in(
        &self,
        sides: &KeySides,
        stand_in: StandIn,
        line: &mut Line<'_>,
    ) -> Result<(), ImportError> {
        let (entry, row) = (&sides.entries[stand_in.entry], &sides.rows[stand_in.row]);
        let mut evidence = BodyEvidence::Checksum;
        if !row.is_marker() && (self.order.deep || !stand_in.has_same_etag) {
            // One row can be compared with several entries.
            let place = VersionOrder { index: u64::MAX - stand_in.entry as u64, ..row.order };
            if Box::pin(self.compare_body(&sides.key, entry, row, place)).await?.is_some() {
                line.note(Outcome::Conflict, &Conflict::InTarget.to_string());
                return Ok(());
            }
            evidence = BodyEvidence::ReadAgain;
        }
        line.body = line.body.or_else(|| (!row.is_marker()).then_some(evidence));
        line.note(Outcome::Adjusted, "the bucket's earlier version with the same content stays");
        Ok(())
    }
}

/// Makes a failure of one version its result. An outage stays an error.
fn note_failure(line: &mut Line<'_>, asked: Result<(), ImportError>) -> Result<(), ImportError> {
    match asked {
        Ok(()) => {}
        Err(ImportError::Changed) => line.note(Outcome::Different, CHANGED),
        Err(ImportError::SetAside(reason)) => line.note(Outcome::SetAside, &reason),
        Err(outage) => return Err(outage),
    }
    Ok(())
}

fn noted<'a>(mut line: Line<'a>, outcome: Outcome, detail: &str) -> Line<'a> {
    line.note(outcome, detail);
    line
}

fn compare_order(plan: &KeyPlan, lines: &mut [Line<'_>]) {
    let mut newer = None;
    for (fate, line) in plan.entries.iter().zip(lines) {
        if let Fate::Matched(row) = fate {
            line.require(newer < Some(row), "order");
            newer = Some(row);
        }
    }
}

fn only_here<'a>(row: &'a VersionRow, fate: &RowFate) -> Option<Line<'a>> {
    let (outcome, detail) = match fate {
        RowFate::Matched | RowFate::Replaced => return None,
        RowFate::Client => (Outcome::ChangedByClient, "written in Cairn"),
        RowFate::Earlier => (Outcome::LeftOut, "in the bucket before the migration"),
        RowFate::Kept if row.settled.is_some() => (Outcome::ChangedByClient, "kept by `settle`"),
        RowFate::Kept => (Outcome::ChangedByClient, "replaced at the source by the write-back"),
        RowFate::Remove => (Outcome::Extra, "gone at the source"),
        RowFate::Blocked => (Outcome::Conflict, "gone or replaced at the source"),
    };
    Some(noted(Line { row: Some(row), ..Line::default() }, outcome, detail))
}
