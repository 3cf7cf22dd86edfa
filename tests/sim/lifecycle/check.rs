//! Checks invariant D9: lifecycle removes only what a present rule names and no lock holds.
//!
//! The only client lists its bucket after each request. Every difference between two listings must be the client's own
//! work, or be allowed by a rule. Lifecycle may have acted before or after the request, so both states count. All
//! times are measured from the start of the run, and err in favour of the product.

use std::time::Duration;

use super::rule::{Action, DAY, Rule};

#[derive(Clone, Default, Debug)]
pub(super) struct Version {
    pub(super) key: String,
    pub(super) id: String,
    /// `None` for a delete marker. Every body is different.
    pub(super) etag: Option<String>,
    pub(super) class: String,
    pub(super) is_tagged: bool,
    pub(super) is_held: bool,
    /// The earliest time at which the version can have been written, and at which it can have become noncurrent.
    pub(super) written: Duration,
    pub(super) superseded: Option<Duration>,
}

/// The client's request between two listings.
#[derive(Clone, Debug)]
pub(super) enum Deed {
    Nothing,
    Put {
        key: String,
        etag: String,
        is_tagged: bool,
    },
    Delete {
        key: String,
    },
    /// The version has these tags and this legal hold from now on.
    Change(Version),
    SetRules(Vec<Rule>),
}

/// Two listings, each sorted by key and from newest to oldest, and all that happened between them.
#[derive(Debug)]
pub(super) struct Interval<'a> {
    pub(super) is_versioned: bool,
    /// The rules before the deed.
    pub(super) rules: &'a [Rule],
    pub(super) before: &'a [Version],
    pub(super) deed: &'a Deed,
    pub(super) after: &'a [Version],
    /// When the first listing was asked for, and when the second one arrived.
    pub(super) began: Duration,
    pub(super) ended: Duration,
}

impl Version {
    pub(super) fn is(&self, other: &Self) -> bool {
        (&self.key, &self.id, &self.etag) == (&other.key, &other.id, &other.etag)
    }

    pub(super) fn is_in(&self, listing: &[Self]) -> bool {
        listing.iter().any(|other| self.is(other))
    }
}

impl Interval<'_> {
    pub(super) fn check(&self) -> Result<(), String> {
        for old in self.before {
            match self.after.iter().find(|new| new.is(old)) {
                None if self.states(old).all(|state| state.is_held) => return self.fail("a held version is gone", old),
                None if !self.may_vanish(old) => return self.fail("no rule removes", old),
                Some(new) if new.class != old.class && !self.may_move(old, &new.class) => {
                    return self.fail("no rule moves", old);
                }
                Some(_) | None => {}
            }
        }
        for marker in self.after.iter().filter(|new| new.etag.is_none() && !new.is_in(self.before)) {
            let is_clients = matches!(self.deed, Deed::Delete { key } if *key == marker.key);
            let hidden = self.history(&marker.key).skip_while(|version| !version.is(marker)).nth(1);
            let is_due = hidden.is_some_and(|hidden| hidden.etag.is_some() && self.may_expire(hidden));
            if !(is_clients || is_due || self.may_have_missed_a_version(&marker.key)) {
                return self.fail("no rule hides", hidden.unwrap_or(marker));
            }
        }
        match self.deed {
            Deed::Put { key, etag, .. } if !self.may_have_missed_a_version(key) => {
                let is_listed = self.after.iter().any(|new| new.etag.as_ref() == Some(etag));
                if is_listed { Ok(()) } else { Err(format!("the new version of {key} is gone")) }
            }
            _ => Ok(()),
        }
    }

    fn may_vanish(&self, old: &Version) -> bool {
        if !self.is_versioned {
            return self.is_written(&old.key) || self.may_expire(old);
        }
        let is_marker = old.etag.is_none();
        let mut others = self.before.iter().filter(|other| other.key == old.key);
        if is_marker && self.may_expire(old) && !others.any(|other| other.is_in(self.after)) {
            return true;
        }
        let may_be_superseded = self.is_written(&old.key) || (!is_marker && self.may_expire(old));
        let Some(since) = old.superseded.or_else(|| may_be_superseded.then_some(self.began)) else { return false };
        let newer = self.history(&old.key).take_while(|other| !other.is(old)).count();
        let is_spare = |kept| kept == 0 || newer > kept;
        self.is_due(old, since, |action| matches!(action, Action::ExpireNoncurrent { kept } if is_spare(kept)))
    }

    fn may_expire(&self, version: &Version) -> bool {
        self.is_due(version, version.written, |action| action == Action::Expire)
    }

    fn may_move(&self, old: &Version, class: &str) -> bool {
        old.superseded.is_none()
            && self.is_due(old, old.written, |action| matches!(action, Action::Move(to) if to == class))
    }

    /// Returns whether a fault has delayed the listing so long that a new version can have expired unseen.
    fn may_have_missed_a_version(&self, key: &str) -> bool {
        self.is_written(key) && self.ended >= self.began + DAY
    }

    fn is_due(&self, version: &Version, since: Duration, is_wanted: impl Fn(Action) -> bool) -> bool {
        let new_rules = if let Deed::SetRules(rules) = self.deed { &rules[..] } else { &[] };
        self.rules.iter().chain(new_rules).any(|rule| {
            is_wanted(rule.action)
                && version.key.starts_with(rule.prefix)
                && (!rule.needs_tag || self.states(version).any(|state| state.is_tagged))
                && since + DAY * rule.days <= self.ended
        })
    }

    fn is_written(&self, wanted: &str) -> bool {
        matches!(self.deed, Deed::Put { key, .. } | Deed::Delete { key } if key == wanted)
    }

    /// Returns the version as it was before and after the deed.
    fn states<'a>(&'a self, version: &'a Version) -> impl Iterator<Item = &'a Version> {
        let changed = if let Deed::Change(changed) = self.deed { Some(changed) } else { None };
        changed.filter(|changed| changed.is(version)).into_iter().chain([version])
    }

    /// Returns the versions of a key that are in either listing, newest first.
    fn history<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Version> {
        let new = self.after.iter().filter(|new| !new.is_in(self.before));
        new.chain(self.before).filter(move |version| version.key == key)
    }

    fn fail(&self, what: &str, version: &Version) -> Result<(), String> {
        Err(format!("{what} {}: {version:?} in {self:?}", version.key))
    }
}

#[cfg(test)]
mod tests {
    use super::{Action, DAY, Deed, Duration, Interval, Rule, Version};

    fn object(id: &str) -> Version {
        Version { key: "key".into(), id: id.into(), etag: Some(id.into()), ..Version::default() }
    }

    fn noncurrent(id: &str) -> Version {
        Version { superseded: Some(Duration::ZERO), ..object(id) }
    }

    fn allows(rule: Rule, before: &[Version], after: &[Version]) -> bool {
        let (rules, deed) = (&[rule], &Deed::Nothing);
        Interval { is_versioned: true, rules, before, deed, after, began: DAY, ended: DAY }.check().is_ok()
    }

    #[test]
    fn the_check_rejects_a_removal_that_is_early_unnamed_or_held() {
        let rule = Rule::new("k", Action::ExpireNoncurrent { kept: 0 });
        let both = [object("new"), noncurrent("old")];
        assert!(allows(rule, &both, &both[..1]));
        assert!(!allows(rule, &both, &[]));
        assert!(!allows(rule, &[object("new"), Version { is_held: true, ..noncurrent("old") }], &both[..1]));
        let keeping = Rule::new("k", Action::ExpireNoncurrent { kept: 1 });
        for other in [Rule { days: 2, ..rule }, Rule { prefix: "x", ..rule }, Rule { needs_tag: true, ..rule }, keeping]
        {
            assert!(!allows(other, &both, &both[..1]), "{other:?}");
        }
    }

    #[test]
    fn the_check_rejects_a_wrong_marker_an_uncovered_version_and_a_wrong_class() {
        let (expire, move_cold) = (Rule::new("k", Action::Expire), Rule::new("k", Action::Move("COLD")));
        let hidden = [Version { etag: None, ..object("marker") }, noncurrent("old")];
        let (current, cold) = ([object("old")], [Version { class: "COLD".into(), ..object("old") }]);
        assert!(allows(expire, &current, &hidden) && !allows(move_cold, &current, &hidden));
        assert!(allows(expire, &hidden[..1], &[]) && !allows(expire, &hidden, &current));
        assert!(allows(move_cold, &current, &cold) && !allows(expire, &current, &cold));
    }
}
