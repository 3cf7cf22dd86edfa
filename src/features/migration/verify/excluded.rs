//! The lines of a key that `--exclude` leaves out. Neither side is compared with the other.

use cairn_imports::{KeySides, is_copy_of};

use super::line::{Line, Outcome};

/// Returns a line for each version of the source, and then for each version that only Cairn has.
pub(super) fn lines<'a>(sides: &'a KeySides, pattern: &str) -> Vec<Line<'a>> {
    let mut unpaired: Vec<_> = sides.rows.iter().collect();
    let mut lines = Vec::new();
    for entry in &sides.entries {
        let copy = unpaired.iter().position(|row| is_copy_of(row, entry)).map(|at| unpaired.remove(at));
        lines.push(Line { entry: Some(entry), row: copy, ..Line::default() });
    }
    lines.extend(unpaired.into_iter().map(|row| Line { row: Some(row), ..Line::default() }));
    for line in &mut lines {
        if line.entry.is_none() && line.row.is_some_and(|row| row.imported.is_none()) {
            line.note(Outcome::ChangedByClient, "written in Cairn");
            continue;
        }
        line.note(Outcome::LeftOut, &format!("by --exclude {pattern}"));
        if line.row.is_some() {
            line.note(Outcome::LeftOut, "the version in Cairn stays");
        }
    }
    lines
}
