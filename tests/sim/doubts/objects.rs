//! The oracle's model of the objects: which were acknowledged, and when a rule may remove each. It calls no code of the
//! product, and knows only the true time.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::Instant;

use crate::lifecycle::rule::{Action, Rule, TIER_CLASS};

/// The setting `lifecycle-day`.
pub(super) const DAY: Duration = Duration::from_secs(4);

/// Belongs to the carried account, and is replicated to west.
pub(super) const PHOTOS: &str = "photos";
/// Exists only in east.
pub(super) const LOGS: &str = "logs";
/// Migrates from the source.
pub(super) const MIGRATED: &str = "migrated";
pub(super) const BUCKETS: [&str; 3] = [PHOTOS, LOGS, MIGRATED];

/// The keys with one prefix. All buckets have the same rules.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Kind {
    pub(super) prefix: &'static str,
    /// Whether the objects move to the tier after a day.
    moves: bool,
    expires_after_days: Option<u32>,
}

pub(super) const WARM: Kind = Kind { prefix: "warm-", moves: false, expires_after_days: None };
pub(super) const COLD: Kind = Kind { prefix: "cold-", moves: true, expires_after_days: None };
/// Expires during the run.
pub(super) const BRIEF: Kind = Kind { prefix: "brief-", moves: true, expires_after_days: Some(2) };
/// Expires after half an hour, which every jump of the clock skips.
const SHORT: Kind = Kind { prefix: "short-", moves: false, expires_after_days: Some(450) };
/// Expires after three hours. The gate must hold such a jump of a running process.
const LONG: Kind = Kind { prefix: "long-", moves: true, expires_after_days: Some(2_700) };
pub(super) const KINDS: [Kind; 5] = [WARM, COLD, BRIEF, SHORT, LONG];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Name {
    pub(super) bucket: &'static str,
    pub(super) key: String,
}

#[derive(Clone)]
pub(super) struct Object {
    pub(super) kind: Kind,
    pub(super) body: Bytes,
    pub(super) sent: Instant,
    pub(super) acknowledged: Instant,
}

/// The objects that no client has deleted. A key is written only once.
#[derive(Default)]
pub(super) struct Objects {
    kept: BTreeMap<Name, Object>,
    /// The jumps of the clock that the gate tolerates.
    jumps: Vec<ToleratedJump>,
}

struct ToleratedJump {
    ahead: Duration,
    /// When the clock was set right again.
    ended: Option<Instant>,
}

impl Objects {
    pub(super) fn add(&mut self, name: Name, object: Object) {
        self.kept.insert(name, object);
    }

    /// Forgets an object. A client calls this before it asks for the deletion.
    pub(super) fn remove(&mut self, name: &Name) {
        self.kept.remove(name);
    }

    /// Forgets the writes that a backup of this time may lack.
    pub(super) fn forget_after(&mut self, time: Instant) {
        self.kept.retain(|_, object| object.acknowledged < time);
    }

    pub(super) fn begin_tolerated_jump(&mut self, ahead: Duration) {
        self.jumps.push(ToleratedJump { ahead, ended: None });
    }

    pub(super) fn end_jump(&mut self, now: Instant) {
        if let Some(jump) = self.jumps.last_mut() {
            jump.ended.get_or_insert(now);
        }
    }

    pub(super) fn names(&self) -> Vec<Name> {
        self.kept.keys().cloned().collect()
    }

    /// Returns the body of an object, unless a client has deleted the object or a rule names it.
    pub(super) fn promised(&self, name: &Name, now: Instant) -> Option<Bytes> {
        let object = self.kept.get(name)?;
        let seen = self.jumps.iter().filter(|jump| jump.ended.is_none_or(|ended| object.sent <= ended));
        let age = now - object.sent + seen.map(|jump| jump.ahead).max().unwrap_or_default();
        object.kind.expires_after_days.is_none_or(|days| age < DAY * days).then(|| object.body.clone())
    }
}

/// Returns the lifecycle configuration of every bucket.
pub(super) fn lifecycle_configuration() -> String {
    let mut rules = vec![Rule::new("", Action::ExpireNoncurrent { kept: 0 })];
    for Kind { prefix, moves, expires_after_days } in KINDS {
        rules.extend(moves.then(|| Rule::new(prefix, Action::Move(TIER_CLASS))));
        rules.extend(expires_after_days.map(|days| Rule { days, ..Rule::new(prefix, Action::Expire) }));
    }
    format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.iter().map(Rule::xml).collect::<String>())
}

#[test]
fn an_object_is_promised_until_a_rule_a_tolerated_jump_or_a_restore_reaches_it() {
    cairn_runtime::sim::run(1, |context| async move {
        let start = context.clock.now();
        let mut objects = Objects::default();
        let add = |objects: &mut Objects, kind: Kind, sent: Instant| {
            let name = Name { bucket: LOGS, key: format!("{}{}", kind.prefix, (sent - start).as_secs()) };
            objects.add(name, Object { kind, body: Bytes::new(), sent, acknowledged: sent });
        };
        let promised = |objects: &Objects, now: Instant| -> Vec<String> {
            let names = objects.names().into_iter();
            names.filter(|name| objects.promised(name, now).is_some()).map(|name| name.key).collect()
        };
        [BRIEF, SHORT, LONG].into_iter().for_each(|kind| add(&mut objects, kind, start));
        assert_eq!(promised(&objects, start + DAY), ["brief-0", "long-0", "short-0"]);
        assert_eq!(promised(&objects, start + 2 * DAY), ["long-0", "short-0"]);
        objects.begin_tolerated_jump(Duration::from_secs(3_600));
        objects.end_jump(start + 3 * DAY);
        add(&mut objects, SHORT, start + 4 * DAY);
        assert_eq!(promised(&objects, start + 5 * DAY), ["long-0", "short-16"]);
        objects.forget_after(start + DAY);
        assert_eq!(promised(&objects, start + 5 * DAY), ["long-0"]);
    });
}
