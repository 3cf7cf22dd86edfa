//! Compares a bucket with the source of its migration, and writes a report. The job walks the key ranges, and calls a
//! [`Verifier`] for each key.
//!
//! # Invariants
//! Nothing here changes an object of the bucket, or imports one. An outage is an error, and never a result. A key is
//! read again on both sides before it counts as a finding.
//!
//! # Cancel safety
//! Every call can be dropped and repeated.

mod accepted;
mod attributes;
mod body;
mod bookmark;
mod census;
mod count;
mod excluded;
mod hidden;
mod key;
mod line;
mod report;
mod reservation;
mod restore;
mod summary;
#[cfg(test)]
mod tests;
mod totals;

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_imports::{ImportError, Importer, KeySides};
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::delivery::Deliverer;
use cairn_runtime::boxed;
use cairn_types::Digest128;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

pub use self::accepted::Acceptance;
use self::accepted::Accepted;
use self::bookmark::Bookmark;
use self::line::{Line, Outcome};
pub use self::report::VerifyOrder;
pub use self::reservation::Reservation;
pub use self::restore::KeptKeys;
pub(crate) use self::summary::shortened;
pub use self::summary::{Bodies, Finding, Summary, Tally};
pub(crate) use self::totals::Occasion;
use crate::admin::{MigrationList, order_verify};
use crate::expiry::LaterRules;
use crate::limits::{KEY_REREADS_MAX, LARGE_BODIES_AT_ONCE};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifyMigration {
    pub bucket: String,
    /// Whether to read every body on both sides.
    #[serde(default)]
    pub deep: bool,
    /// `BUCKET[/PREFIX]`
    pub report: Option<String>,
}

impl Perform for VerifyMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        Entity::Bucket(self.bucket.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        order_verify(by, &self.bucket, self.deep, self.report.as_deref()).await
    }
}

pub struct Verifier {
    importer: Importer,
    deliverer: Deliverer,
    order: VerifyOrder,
    /// One for each key that is being compared.
    bookmarks: Mutex<BTreeMap<Bytes, Bookmark>>,
    large_bodies: Semaphore,
    /// Read before the first comparison.
    accepted: tokio::sync::OnceCell<Accepted>,
    later_rules: Option<LaterRules>,
    rules_digest: Digest128,
    occasion: Occasion,
    doubts_absences: bool,
    keeps_hidden: bool,
}

/// The result for one key.
pub struct Examined {
    /// CSV without titles.
    pub lines: Vec<u8>,
    pub tally: Tally,
}

impl Verifier {
    pub fn new(importer: Importer, deliverer: Deliverer, order: VerifyOrder) -> Self {
        let rules = crate::settings::later_lifecycle(importer.bucket(), importer.migration());
        Self {
            later_rules: rules.as_ref().and_then(|rules| LaterRules::of(importer.model(), rules)),
            rules_digest: Digest128::of(0, &rules.unwrap_or_default()),
            importer,
            deliverer: deliverer.for_administrator(),
            order,
            occasion: Occasion::default(),
            bookmarks: Mutex::default(),
            accepted: tokio::sync::OnceCell::new(),
            large_bodies: Semaphore::new(LARGE_BODIES_AT_ONCE),
            doubts_absences: false,
            keeps_hidden: false,
        }
    }

    #[boxed]
    pub async fn examine(&self, listed: &KeySides) -> Result<Examined, ImportError> {
        self.accepted().await.map_err(|error| ImportError::Outage(error.to_string()))?;
        let (mut sides, mut rereads) = (Cow::Borrowed(listed), 0);
        loop {
            let mut lines = self.compare_key(&sides).await?;
            let is_doubtful = rereads < KEY_REREADS_MAX && lines.iter().any(|line| line.outcome.is_finding());
            if is_doubtful && let Some(fresh) = self.read_again(&sides).await? {
                let has_changed =
                    fresh.entries != sides.entries || fresh.rows != sides.rows || fresh.tombstones != sides.tombstones;
                let has_changed = has_changed || fresh.sighting != sides.sighting;
                // No listing shows a change of tags, or a body that was damaged on its way.
                if has_changed || rereads == 0 && lines.iter().any(|line| line.outcome >= Outcome::Different) {
                    (sides, rereads) = (Cow::Owned(fresh), rereads + 1);
                    continue;
                }
            }
            self.accept(&sides.key, &mut lines);
            return Ok(self.with_census(&sides, &lines, self.close(&sides.key, &lines)));
        }
    }

    /// Reports a key that cannot be compared as set aside.
    pub(crate) fn give_up(&self, sides: &KeySides, reason: &str) -> Examined {
        let mut lines: Vec<_> =
            sides.entries.iter().map(|entry| Line { entry: Some(entry), ..Line::default() }).collect();
        if lines.is_empty() {
            lines.push(Line { row: sides.rows.first(), ..Line::default() });
        }
        for line in &mut lines {
            line.note(Outcome::SetAside, reason);
        }
        self.accept(&sides.key, &mut lines);
        self.with_census(sides, &lines, self.close(&sides.key, &lines))
    }

    fn close(&self, key: &Bytes, lines: &[Line<'_>]) -> Examined {
        self.bookmarks.lock().remove(key);
        let csv: String = lines.iter().map(|line| line.to_csv(key)).collect();
        Examined { lines: csv.into_bytes(), tally: Tally::of(key, lines) }
    }

    /// Returns `None` for a key that one side cannot look up.
    async fn read_again(&self, sides: &KeySides) -> Result<Option<KeySides>, ImportError> {
        match self.importer.read_anew(sides).await {
            Err(ImportError::SetAside(_)) => Ok(None),
            read => read.map(Some),
        }
    }
}
