//! Carries out the copies of a plan, newest first, so that readers soon find the latest version.

use std::borrow::Cow;

use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::{Evidence, VersionRow};
use cairn_objects::ArrivingBytes;
use cairn_remotes::printable;
use cairn_runtime::boxed;
use cairn_sources::{Entry, Extent, ObjectHead, SourceAddress, SourceError};
use cairn_types::{ObjectKey, UnixMillis};

use crate::describe::Tags;
use crate::error::ImportError;
use crate::importer::Importer;
use crate::limits::{PLANS_MAX, WHOLE_BYTES_MAX};
use crate::plan::{Clues, Conflict, Fate, KeyPlan, KeySides, RowFate, listed_as};
use crate::through::MIRRORED;
use crate::transfer::{Beginning, Transfer};

const NOT_SERVED: &str = "the source lists the object, but says that it is missing (404) when it is read";
const LIKE_A_SYMLINK: &str = "the source lists an empty object, but serves another one, as it does for a symlink";

/// The versions of a key that the caller needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wanted<'a> {
    All,
    /// Holds the id at the source, which is empty for the null version. The latest version is copied first.
    Id(&'a str),
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Copied {
    /// The versions and delete markers that this call has created.
    pub versions: u64,
    pub bytes: u64,
    pub set_aside: Vec<SetAside>,
    pub conflict: Option<Conflict>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SetAside {
    pub version_id: String,
    pub reason: String,
}

impl SetAside {
    pub(crate) fn new(entry: &Entry, reason: String) -> Self {
        Self { version_id: printable(entry.id()), reason }
    }
}

impl Importer {
    /// Copies the wanted versions that are missing here. Reads the key again if `sides` turns out to be outdated.
    #[boxed]
    pub async fn copy(&self, sides: &KeySides, wanted: Wanted<'_>) -> Result<Copied, ImportError> {
        let (mut sides, mut copied) = (Cow::Borrowed(sides), Copied::default());
        for number in 1..=PLANS_MAX {
            if number > 1 {
                let key = sides.object_key()?;
                sides = Cow::Owned(match wanted {
                    Wanted::All => self.read_anew(&sides).await?,
                    Wanted::Id(id) => self.read_named_key(&key, Some(id)).await?,
                });
            }
            let mut round = Round { is_last: number == PLANS_MAX, ..Round::new(self, &sides) };
            if number == 1 && round.may_be_outdated() {
                continue;
            }
            let result = round.run(wanted).await;
            let (versions, bytes) = (copied.versions + round.copied.versions, copied.bytes + round.copied.bytes);
            copied = Copied { versions, bytes, conflict: round.plan.conflict, ..round.copied };
            if result != Err(ImportError::Changed) {
                return result.map(|()| copied);
            }
        }
        Err(ImportError::Changed)
    }

    /// Copies a key from a source that has no listing. Returns `false` if the source says that the key is missing.
    #[boxed]
    pub(crate) async fn copy_unlisted(&self, key: &ObjectKey) -> Result<bool, ImportError> {
        let Some(name) = self.migration().source_key(key.as_str()) else { return Ok(false) };
        let entries = vec![Entry { key: name.into(), is_latest: true, ..Entry::default() }];
        // The tombstones of a cancelled migration do not concern an origin.
        let sides = KeySides { entries, tombstones: Vec::new(), ..self.read_local(key).await? };
        if !sides.rows.is_empty() {
            return Ok(true);
        }
        self.require_right(key).await?;
        let beginning = match self.begin(&sides.entries[0]).await {
            Err(SourceError::Missing) => return Ok(false),
            beginning => beginning?,
        };
        match Round::new(self, &sides).store(0, beginning).await {
            Err(ImportError::Changed) if !self.read_local(key).await?.rows.is_empty() => Ok(true),
            stored => stored.map(|()| true),
        }
    }

    /// Returns the reason for which a copy of `entry` would be set aside. Only a GET shows that an object is archived.
    #[boxed]
    pub async fn obstacle(&self, entry: &Entry) -> Result<Option<String>, ImportError> {
        if entry.is_marker() {
            return Ok(None);
        }
        let described = match self.source().open(entry, Extent::Whole).await.map(|opened| opened.head) {
            Ok(head) => self.describe(entry, &head, Tags::IfCounted).await,
            Err(SourceError::Missing) => return Ok(Some(NOT_SERVED.to_owned())),
            Err(error) => Err(error.into()),
        };
        match described {
            Err(ImportError::SetAside(reason)) => Ok(Some(reason)),
            described => described.map(|_| None),
        }
    }

    /// Returns the row that an entry has here, or that its copy would get. Such a row has no body, and its checksums
    /// are in clear text. Returns `None` if the entry gets no copy.
    #[boxed]
    pub async fn preview(
        &self,
        sides: &KeySides,
        entry: usize,
        head: &ObjectHead,
    ) -> Result<Option<VersionRow>, ImportError> {
        let mut round = Round::new(self, sides);
        if let Fate::Matched(row) = round.plan.entries[entry] {
            return Ok(Some(sides.rows[row].clone()));
        }
        Ok(round.prepare(entry, head.clone()).await?.map(|transfer| transfer.preview()))
    }
}

/// One attempt to carry out a plan.
struct Round<'a> {
    importer: &'a Importer,
    sides: &'a KeySides,
    plan: KeyPlan,
    has_clues: bool,
    /// Whether the key will not be read again.
    is_last: bool,
    copied: Copied,
}

impl<'a> Round<'a> {
    fn new(importer: &'a Importer, sides: &'a KeySides) -> Self {
        Self {
            importer,
            sides,
            plan: importer.plan(sides),
            has_clues: false,
            is_last: false,
            copied: Copied::default(),
        }
    }

    /// A pass reads the two sides at different times. Returns whether the plan could stem from that difference.
    fn may_be_outdated(&self) -> bool {
        let KeySides { entries, rows, .. } = self.sides;
        let newest = entries.first().and_then(|entry| entry.modified);
        let is_ahead = |(row, fate): (&VersionRow, &RowFate)| {
            matches!(fate, RowFate::Replaced | RowFate::Remove | RowFate::Blocked)
                && Some(listed_as(row).modified) >= newest
        };
        !self.plan.is_settled()
            && (self.plan.conflict.is_some()
                || rows.iter().zip(&self.plan.rows).any(is_ahead)
                || self.importer.may_copy_echo(self.sides, &self.plan))
    }

    async fn run(&mut self, wanted: Wanted<'_>) -> Result<(), ImportError> {
        let (importer, sides) = (self.importer, self.sides);
        let needs_clues = if wanted == Wanted::All { Importer::needs_clues } else { Importer::may_copy_echo };
        if needs_clues(importer, sides, &self.plan) {
            self.plan_again(Clues::default()).await?;
        }
        // Without the latest version, an older one would pass for it: in an outage, and after a forced finish.
        let latest = self
            .plan
            .entries
            .iter()
            .position(|fate| !matches!(fate, Fate::Echo | Fate::LeftOut))
            .filter(|_| !self.plan.is_claimed);
        let mut result = Ok(());
        for (at, entry) in sides.entries.iter().enumerate() {
            let is_needed_by_all = Some(at) == latest;
            if !is_needed_by_all && wanted != Wanted::All && wanted != Wanted::Id(entry.id()) {
                continue;
            }
            match self.copy_one(at).await {
                Ok(()) => continue,
                Err(ImportError::SetAside(reason)) => self.copied.set_aside.push(SetAside::new(entry, reason)),
                Err(error @ ImportError::TryAgain(_)) => result = Err(error),
                Err(ImportError::Changed) if self.is_last => result = Err(ImportError::Changed),
                Err(error) => return Err(error),
            }
            if is_needed_by_all {
                break;
            }
        }
        result
    }

    async fn plan_again(&mut self, clues: Clues) -> Result<(), ImportError> {
        (self.plan, self.has_clues) = (self.importer.plan_with_clues(self.sides, clues).await?, true);
        Ok(())
    }

    async fn copy_one(&mut self, at: usize) -> Result<(), ImportError> {
        let (importer, entry) = (self.importer, &self.sides.entries[at]);
        match &self.plan.entries[at] {
            Fate::SetAside(reason) => Err(ImportError::SetAside(reason.clone())),
            Fate::Copy(placement) if entry.is_marker() => {
                let transfer = Box::new(Transfer::bare(importer, self.sides.object_key()?, entry, placement.clone()));
                let outcome = transfer.publish(transfer.row(), Evidence::Size, ArrivingBytes::Absent).await?;
                self.count(outcome, 0)
            }
            Fate::Copy(_) => match importer.begin(entry).await {
                Err(SourceError::Missing) if self.is_last => Err(ImportError::SetAside(NOT_SERVED.to_owned())),
                Err(SourceError::Changed) if self.is_last && importer.is_s3() && entry.size == Some(0) => {
                    Err(ImportError::SetAside(LIKE_A_SYMLINK.to_owned()))
                }
                beginning => self.store(at, beginning?).await,
            },
            Fate::Matched(_) | Fate::Overruled | Fate::LeftOut | Fate::Echo | Fate::Blocked => Ok(()),
        }
    }

    async fn store(&mut self, at: usize, beginning: Beginning) -> Result<(), ImportError> {
        let Some(transfer) = self.prepare(at, beginning.head).await? else { return Ok(()) };
        let stored = transfer.run(beginning.body).await?;
        self.count(stored.outcome, stored.size)
    }

    /// Completes the plan of one version with the source's answer. Returns `None` if the version needs no copy.
    async fn prepare(&mut self, at: usize, head: ObjectHead) -> Result<Option<Box<Transfer<'a>>>, ImportError> {
        let (importer, sides) = (self.importer, self.sides);
        if let Some(provenance) = importer.provenance_of(&sides.entries[at], &head).filter(|_| !self.has_clues) {
            self.plan_again(Clues { provenances: [(at, provenance)].into(), ..Clues::default() }).await?;
        }
        let mut placement = match &self.plan.entries[at] {
            Fate::Copy(placement) => placement.clone(),
            Fate::SetAside(reason) => return Err(ImportError::SetAside(reason.clone())),
            Fate::Matched(_) | Fate::Overruled | Fate::LeftOut | Fate::Echo | Fate::Blocked => return Ok(None),
        };
        let entry = &sides.entries[at];
        if entry.modified.is_none() {
            let (now, planned) = (importer.rules().now, UnixMillis(placement.order.time));
            let latest = if self.plan.is_claimed { planned } else { now };
            // The start of the migration is the same for each attempt, so a large body can resume. An origin has none.
            let fallback = if planned == UnixMillis(0) { now } else { planned };
            placement.date_by(&head, head.modified.unwrap_or(fallback).min(latest));
            // A longer body needs the same order for each attempt, to find its pieces. A mirror gives that up,
            // because its copies are often deleted and fetched again.
            let has_fixed_time = head.modified.is_some_and(|modified| modified <= latest);
            let may_resume = head.size > Some(WHOLE_BYTES_MAX) && has_fixed_time && importer.migration().id != MIRRORED;
            if matches!(importer.migration().source, SourceAddress::Web(_)) && !may_resume {
                placement.rank_by(now);
            }
        }
        let mut transfer = Box::new(Transfer::bare(importer, sides.object_key()?, entry, placement));
        if !entry.is_marker() {
            transfer.describe(head).await?;
        }
        Ok(Some(transfer))
    }

    fn count(&mut self, outcome: ImportOutcome, size: u64) -> Result<(), ImportError> {
        match outcome {
            ImportOutcome::Created => {
                self.copied.versions += 1;
                self.copied.bytes += size;
                Ok(())
            }
            // Another process has copied the version meanwhile.
            ImportOutcome::Unchanged | ImportOutcome::Changed => Ok(()),
            ImportOutcome::ClientWins | ImportOutcome::Outdated | ImportOutcome::Missing | ImportOutcome::Removed => {
                Err(ImportError::Changed)
            }
        }
    }
}
