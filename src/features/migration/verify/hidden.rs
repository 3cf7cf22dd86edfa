//! Tells hidden copies from the other versions that only Cairn has.

use cairn_catalog::rows::VersionRow;
use cairn_imports::progress::{Disposal, PassKind, PassState};
use cairn_imports::{ImportError, KeySides};
use cairn_remotes::Volume;
use cairn_types::ObjectKey;

use super::Verifier;
use super::line::{Line, Outcome};

impl Verifier {
    /// Takes over the pass's order for the copies without an original. Each of them is a finding if the migration is held
    /// and the operator has made no choice.
    #[must_use]
    pub(crate) fn for_pass(self, pass: &PassState) -> Self {
        let is_kept_by_force = pass.doubts_absences && pass.kind == PassKind::ForcedFinish;
        let keeps_hidden = pass.disposal == Some(Disposal::Keep) || is_kept_by_force;
        Self { doubts_absences: pass.doubts_absences, keeps_hidden, ..self }
    }

    /// Gives the hidden copies among the extra versions their own result.
    pub(super) async fn excuse_hidden(&self, sides: &KeySides, lines: &mut [Line<'_>]) -> Result<(), ImportError> {
        let is_extra = |line: &Line<'_>| line.outcome == Outcome::Extra;
        if self.doubts_absences || !self.importer.migration().is_active() || !lines.iter().any(is_extra) {
            return Ok(());
        }
        let has_unmarked =
            lines.iter().any(|line| is_extra(line) && !line.row.is_some_and(VersionRow::is_marked_hidden));
        let mut confirmed = Vec::new();
        // In the middle of an upgrade, no pass can leave a mark.
        if has_unmarked
            && !self.importer.can_hide().await?
            && let Ok(key) = ObjectKey::parse(sides.key.clone())
        {
            confirmed = self.importer.confirmed_absent(&key, &|_| true).await?;
        }
        let is_hidden = |row: &VersionRow| {
            row.is_marked_hidden() || confirmed.binary_search_by_key(&row.order, |gone| gone.order).is_ok()
        };
        for line in lines.iter_mut().filter(|line| is_extra(line) && line.row.is_some_and(is_hidden)) {
            line.outcome = Outcome::Hidden;
        }
        Ok(())
    }
}

/// Counts the hidden copies among the lines of one key.
pub(super) fn volume_of(lines: &[Line<'_>]) -> Volume {
    let rows = lines.iter().filter(|line| line.outcome == Outcome::Hidden).filter_map(|line| line.row);
    let sum =
        rows.map(|row| Volume { keys: 0, versions: 1, bytes: row.facts.size }).fold(Volume::default(), Volume::plus);
    Volume { keys: sum.versions.min(1), ..sum }
}
