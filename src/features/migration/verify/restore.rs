//! Words the comparison of a restore, and counts the keys that it has left as they were.

use cairn_imports::{Fate, KeyPlan};
use cairn_types::record::record;
use serde::{Deserialize, Serialize};

use super::line::{Line, Outcome};
use super::shortened;
use crate::limits::FINDINGS_SHOWN_MAX;

record! {
    /// The keys in which the bucket's own state differs from the backup's. A restore leaves them as they are.
    #[derive(Eq, Serialize, Deserialize)]
    pub struct KeptKeys without unknown {
        1 => pub count: u64,
        /// The first keys, each with its reason. The texts are printable, and may be shortened.
        2 => pub first: Vec<(String, String)>,
    }
}

impl KeptKeys {
    pub(super) fn of(key: &[u8], lines: &[Line<'_>]) -> Option<Self> {
        let line = lines.iter().find(|line| line.outcome == Outcome::Kept)?;
        Some(Self { count: 1, first: vec![(shortened(&String::from_utf8_lossy(key)), shortened(&line.detail))] })
    }

    pub(super) fn add(sum: &mut Option<Self>, other: Option<&Self>) {
        let Some(other) = other else { return };
        let sum = sum.get_or_insert_default();
        sum.count += other.count;
        sum.first.extend_from_slice(&other.first);
        sum.first.truncate(FINDINGS_SHOWN_MAX);
    }
}

/// Gives the lines of one key the meaning that their fates have in a restore. The lines of the entries come first, and
/// then those of the rows that have no entry.
pub(super) fn reword(plan: &KeyPlan, lines: &mut [Line<'_>]) {
    let (of_entries, of_rows) = lines.split_at_mut(plan.entries.len());
    for (fate, line) in plan.entries.iter().zip(of_entries) {
        let detail = match fate {
            Fate::Echo => "the bucket has this version already",
            Fate::Overruled => "the bucket's own versions or deletes of the key stay in its place",
            Fate::LeftOut => "not selected, or history that a bucket without versioning cannot hold",
            _ => continue,
        };
        line.outcome = Outcome::LeftOut;
        detail.clone_into(&mut line.detail);
    }
    if let Some((kept, latest)) = plan.kept.zip(of_rows.first_mut()) {
        latest.outcome = Outcome::Kept;
        latest.detail = kept.to_string();
    }
}
