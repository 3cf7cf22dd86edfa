//! Decides what happens to a version or upload, when, and by which rule.

use std::time::Duration;

use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;

use super::compiled::{Clause, Target, TierClause};
use super::rule::TRANSITION_CLASSES;
use super::{Lifecycle, MinimumSize, When, coldness};
use crate::limits::TRANSITION_BYTES_MIN;
use crate::replication::Tag;

pub(super) const DAY_MILLIS: u64 = 86_400_000;

/// A version or an incomplete upload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Subject<'a> {
    pub key: &'a str,
    pub standing: Standing,
    /// The time from which days are counted. Each [`Standing`] says which time that is.
    pub since: UnixMillis,
    /// `None` for a delete marker or an upload. A filter sees these as empty objects without tags.
    pub content: Option<Content<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// The newest version of its key, since it was written. A delete marker that hides versions stays.
    Current,
    /// A delete marker that is its key's only version, since it was written.
    LoneMarker,
    /// An older version or delete marker, since its successor was written. `newer` counts the noncurrent versions and
    /// markers that are newer than this one.
    Noncurrent { newer: u32 },
    /// An incomplete upload, since it began.
    Upload,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Content<'a> {
    pub size: u64,
    pub class: StorageClass,
    pub tags: &'a [Tag],
    pub layout: Layout,
}

/// Says where the bytes of a version are. A manifest never moves to another class, because its segments would stay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    Plain,
    /// The size is that of the joined segments.
    StaticManifest,
    /// The size can change at any time, so no rule with a size applies.
    DynamicManifest,
}

/// The settings of the cluster that a plan depends on.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Terms {
    pub day: Day,
    /// The size of the smallest object that moves to a class, for the classes that have this setting.
    pub smallest: Vec<(StorageClass, u64)>,
    /// The classes that are mapped to tiers, each with its tier's name.
    pub tiers: Vec<(StorageClass, String)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Day {
    /// 24 hours. Times are rounded up to the next 00:00 UTC.
    #[default]
    Real,
    /// The setting `lifecycle-day`. Times are not rounded.
    Short(Duration),
}

/// All that the rules will do to a subject while it stays as it is.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Plan {
    removal: Option<Step>,
    /// The earliest transition to each class, from warm to cold.
    transitions: [Option<Step>; TRANSITION_CLASSES.len()],
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    pub action: Action,
    /// The action is due from this time on. The date of a rule can lie before the version was written.
    pub at: UnixMillis,
    /// An index into [`Lifecycle::rule_ids`].
    pub rule: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// Deletes the current version like a DELETE without a version id. With versioning, this writes a delete marker.
    Expire,
    /// Removes a noncurrent version or a lone delete marker for good.
    Remove,
    /// Removes the latest version for good, together with all older versions of its key.
    RemoveAll,
    /// Aborts an upload.
    Abort,
    Transition(StorageClass),
}

impl Lifecycle {
    /// Returns the plan for `subject`. If several rules order the same action, the earliest wins, and then the first.
    pub fn plan(&self, subject: &Subject<'_>, terms: &Terms) -> Plan {
        let Content { size, class, tags, layout } = subject.content.unwrap_or(Content {
            size: 0,
            class: StorageClass::Standard,
            tags: &[],
            layout: Layout::Plain,
        });
        let mut plan = Plan::default();
        let selections = || {
            self.candidates(subject.key, tags)
                .filter(|found| found.conditions.admit(subject.key, size, tags))
                .filter(|found| layout != Layout::DynamicManifest || !found.conditions.has_size())
        };
        // MinIO obeys only the first count that fits a key. So "keep 10 below a/" protects from a later "keep 2".
        // It takes the object for empty when it looks for that count.
        let is_overruled = |clause: &Clause| {
            let if_empty =
                || self.candidates(subject.key, &[]).filter(|found| found.conditions.admit(subject.key, 0, &[]));
            matches!((clause.target, clause.action, clause.when), (Target::Noncurrent { .. }, Action::Remove, None))
                && selections()
                    .chain(if_empty())
                    .filter_map(|found| found.actions.first_count)
                    .any(|first| first < clause.rule)
        };
        for selection in selections() {
            let is_large = |to| selection.conditions.has_size() || size >= self.smallest_object(to, terms);
            let own = selection.actions.clauses.iter().copied().filter(|clause| {
                subject.is(clause.target)
                    && !is_overruled(clause)
                    && if let Action::Transition(to) = clause.action { is_large(to) } else { true }
            });
            let to_tiers = selection.actions.to_tiers.iter().filter(|clause| subject.is(clause.target));
            let can_move = |to| subject.content.is_some() && layout == Layout::Plain && coldness(to) > coldness(class);
            for clause in own.chain(to_tiers.filter_map(|clause| terms.resolve(clause, class))) {
                let earliest = match clause.action {
                    Action::Expire | Action::Remove | Action::RemoveAll | Action::Abort => &mut plan.removal,
                    Action::Transition(to) if can_move(to) => &mut plan.transitions[coldness(to) - 1],
                    Action::Transition(_) => continue,
                };
                let at = match clause.when {
                    None => subject.since,
                    Some(When::Date(date)) => date,
                    Some(When::Days(days)) => terms.day.after(subject.since, days),
                    Some(When::CreatedBefore(date)) if subject.since < date => terms.day.after(subject.since, 0),
                    Some(When::CreatedBefore(_)) => continue,
                };
                if earliest.is_none_or(|known| (at, clause.rule) < (known.at, known.rule)) {
                    *earliest = Some(Step { action: clause.action, at, rule: clause.rule });
                }
            }
        }
        plan
    }

    fn smallest_object(&self, class: StorageClass, terms: &Terms) -> u64 {
        let default = match (self.minimum_size, class) {
            (MinimumSize::VariesByClass, StorageClass::Glacier | StorageClass::DeepArchive)
            | (MinimumSize::None, _) => 0,
            _ => TRANSITION_BYTES_MIN,
        };
        terms.smallest.iter().find(|(known, _)| *known == class).map_or(default, |(_, size)| *size)
    }
}

impl Terms {
    /// Returns the transition to a tier's class, for a version of the class `from`. As on MinIO, a version of any size
    /// moves, and a version moves to one tier only.
    fn resolve(&self, clause: &TierClause, from: StorageClass) -> Option<Clause> {
        if self.tiers.iter().any(|(class, _)| *class == from) {
            return None;
        }
        let classes = self.tiers.iter().filter(|(_, tier)| *tier == clause.tier).map(|(class, _)| *class);
        let to = classes.filter(|to| coldness(*to) > coldness(from)).min_by_key(|to| coldness(*to))?;
        Some(Clause { target: clause.target, action: Action::Transition(to), when: clause.when, rule: clause.rule })
    }
}

impl Plan {
    /// Returns the step to take at `now`. A removal beats a transition. If an expiration would only hide the version,
    /// the caller takes [`Self::transition_due`] first.
    pub fn due(&self, now: UnixMillis) -> Option<Step> {
        self.removal.filter(|step| step.at <= now).or_else(|| self.transition_due(now))
    }

    /// Returns the step that expires, removes or aborts the subject, even if it is not due yet.
    pub fn removal(&self) -> Option<Step> {
        self.removal
    }

    /// Returns the due transition to the coldest class. An old version skips the classes between, and moves once.
    pub fn transition_due(&self, now: UnixMillis) -> Option<Step> {
        self.transitions.iter().flatten().rfind(|step| step.at <= now).copied()
    }

    /// Returns the step that becomes due first.
    pub fn next(&self) -> Option<Step> {
        self.due(self.transitions.iter().chain([&self.removal]).flatten().map(|step| step.at).min()?)
    }
}

impl Subject<'_> {
    fn is(&self, target: Target) -> bool {
        match target {
            Target::Current => self.standing == Standing::Current && self.content.is_some(),
            Target::LoneMarker => self.standing == Standing::LoneMarker && self.content.is_none(),
            Target::HidingMarker => self.standing == Standing::Current && self.content.is_none(),
            Target::Noncurrent { kept } => matches!(self.standing, Standing::Noncurrent { newer } if newer >= kept),
            Target::Upload => self.standing == Standing::Upload,
        }
    }
}

impl Day {
    /// Returns the day for a value of the setting `lifecycle-day`.
    pub fn of(length: Duration) -> Self {
        if length == Duration::from_millis(DAY_MILLIS) { Self::Real } else { Self::Short(length) }
    }

    /// Returns the time at which `days` days since `start` are over.
    pub fn after(self, start: UnixMillis, days: u32) -> UnixMillis {
        UnixMillis(match self {
            Self::Real => (start.0 / DAY_MILLIS + u64::from(days) + 1).saturating_mul(DAY_MILLIS),
            Self::Short(length) => {
                start.0.saturating_add(u64::try_from(length.saturating_mul(days).as_millis()).unwrap_or(u64::MAX))
            }
        })
    }
}
