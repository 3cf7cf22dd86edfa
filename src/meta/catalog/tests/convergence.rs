//! Tests that two replicated buckets end with the same versions, even if their changes arrive out of order or several
//! times.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use cairn_catalog::command::*;
use cairn_catalog::query::Exported;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_types::planted::Bug;
use cairn_types::s3::RetentionMode;
use proptest::collection::vec;
use proptest::prelude::{Strategy, any, prop_oneof, proptest};
use proptest::sample::Index;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::support::site::{Message, Site, acl, retention, tags};
use crate::support::{cases, inline, put, recount};

/// Only versions of this key get object locks. The test with two writers never removes these versions. The reason: if
/// one site locks a version while the other site removes it, the buckets rightly stay different, and the test would
/// fail.
const LOCKED_KEY: &str = "locked";
const KEYS: [&str; 3] = ["a", "b", LOCKED_KEY];

#[derive(Clone, Debug)]
enum Action {
    Put(Index),
    Mark(Index),
    Remove(Index),
    Change(Index, VersionChange),
    /// Sets a retention that ends after this many milliseconds.
    Retain(Index, RetentionMode, u64),
    /// Receives one of the messages that the other site has sent so far.
    Receive(Index),
}

#[derive(Clone, Debug)]
struct Step {
    site: usize,
    /// Milliseconds by which the site's clock advances. The two clocks drift apart.
    pause: u64,
    action: Action,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let change = prop_oneof![
        2 => "[a-c]".prop_map(|text| tags(&text)),
        1 => "[a-c]".prop_map(|text| acl(&text)),
        1 => any::<bool>().prop_map(VersionChange::LegalHold),
    ];
    let mode = proptest::sample::select(vec![RetentionMode::Governance, RetentionMode::Compliance]);
    let action = prop_oneof![
        2 => any::<Index>().prop_map(Action::Put),
        1 => any::<Index>().prop_map(Action::Mark),
        1 => any::<Index>().prop_map(Action::Remove),
        5 => (any::<Index>(), change).prop_map(|(version, change)| Action::Change(version, change)),
        3 => (any::<Index>(), mode, 1..30u64).prop_map(|(version, mode, time)| Action::Retain(version, mode, time)),
        5 => any::<Index>().prop_map(Action::Receive),
    ];
    vec((0..2usize, 0..4u64, action).prop_map(|(site, pause, action)| Step { site, pause, action }), 1..80)
}

struct World {
    sites: [Site; 2],
    /// The messages to each site. A delivered message stays in the list, so it can arrive again.
    inboxes: [Vec<Message>; 2],
    /// Whether clients write to both sites. If false, they write only to the first.
    is_two_way: bool,
}

impl World {
    fn new(is_two_way: bool) -> Self {
        let mut world = Self { sites: [Site::new(1), Site::new(2)], inboxes: Default::default(), is_two_way };
        for site in 0..=usize::from(is_two_way) {
            let null = world.sites[site].write(put("a", VersioningMode::Off, "null", inline("null")));
            world.inboxes[1 - site].push(world.sites[site].export(&null));
        }
        world
    }

    fn take(&mut self, step: &Step) {
        // With one-way replication, site 0 does all writing and site 1 does all receiving.
        let number = if self.is_two_way { step.site } else { usize::from(matches!(step.action, Action::Receive(_))) };
        let is_two_way = self.is_two_way;
        self.sites[step.site].shard.now += step.pause;
        let site = &mut self.sites[number];
        let names: Vec<_> = site.versions().into_iter().map(|(name, _)| name).collect();
        let pick = |index: &Index, is_wanted: &dyn Fn(&str) -> bool| {
            let wanted: Vec<_> = names.iter().filter(|name| is_wanted(name.key.as_str())).collect();
            (!wanted.is_empty()).then(|| (*index.get(&wanted)).clone())
        };
        let changed = match &step.action {
            Action::Put(key) => Some(site.put(KEYS[key.index(KEYS.len())], &format!("body {}", site.shard.index.0))),
            Action::Mark(key) => Some(site.mark(KEYS[key.index(KEYS.len())])),
            Action::Remove(version) => {
                pick(version, &|key| !is_two_way || key != LOCKED_KEY).inspect(|name| drop(site.remove(name)))
            }
            Action::Change(version, change) => {
                let is_hold = matches!(change, VersionChange::LegalHold(_));
                pick(version, &|key| !is_hold || key == LOCKED_KEY)
                    .inspect(|name| drop(site.change(name, change.clone())))
            }
            Action::Retain(version, mode, time) => pick(version, &|key| key == LOCKED_KEY)
                .inspect(|name| drop(site.change(name, retention(*mode, site.shard.now + time)))),
            Action::Receive(message) => return receive_early(site, message.get(&self.inboxes[number])),
        };
        self.inboxes[1 - number].extend(changed.map(|name| site.export(&name)));
    }

    /// Delivers every message, after all retentions have ended according to both clocks. `order` shuffles the messages.
    fn deliver_all(&mut self, order: &[Index]) {
        for (site, inbox) in self.sites.iter_mut().zip(&mut self.inboxes) {
            site.shard.now += 1_000;
            for position in 0..inbox.len() {
                let other = order[position % order.len()].index(inbox.len());
                inbox.swap(position, other);
            }
            for message in inbox {
                site.receive(message);
            }
        }
    }

    fn check(&self) {
        let seen_by_clients = |site: &Site| -> Vec<_> {
            let state = |row| VersionState { null: false, ..VersionState::of(row) };
            site.versions().into_iter().map(|(name, row)| (name, state(row))).collect()
        };
        assert!(seen_by_clients(&self.sites[0]) == seen_by_clients(&self.sites[1]), "the buckets differ");
        for removed in self.inboxes.iter().flatten().filter(|message| matches!(message.content, Exported::Removed(_))) {
            assert!(self.sites.iter().all(|site| site.row(&removed.name).is_none()), "a removed version is back");
        }
        for site in &self.sites {
            for (name, _) in site.versions() {
                assert!(name.order <= site.latest(name.key.as_str()), "{name:?} is newer than the latest version");
            }
            recount::everything(&site.shard);
        }
    }
}

/// Receives a message while the clocks differ. If a retention has ended by the sender's clock but not by the
/// receiver's, the site can refuse the message. `deliver_all` sends it again later.
fn receive_early(site: &mut Site, message: &Message) {
    let compliance = |site: &Site| {
        let retention = site.row(&message.name)?.meta.lock?.retention?;
        (retention.mode == RetentionMode::Compliance && retention.until.0 > site.shard.now).then_some(retention.until)
    };
    let before = compliance(site);
    let reply = site.try_receive(message);
    assert!(matches!(reply, Reply::Arrived(_) | Reply::Refused(Refusal::ArrivalTooEarly | Refusal::Locked)));
    assert!(compliance(site) >= before, "an arrival has weakened a compliance retention");
}

fn play(is_two_way: bool, steps: &[Step], order: &[Index]) {
    let mut world = World::new(is_two_way);
    steps.iter().for_each(|step| world.take(step));
    world.deliver_all(order);
    world.check();
}

proptest! {
    #![proptest_config(cases(128))]

    #[test]
    fn a_destination_equals_its_source_after_arrivals_in_any_order(steps in steps(), order in vec(any::<Index>(), 40)) {
        play(false, &steps, &order);
    }

    #[test]
    fn two_buckets_that_both_write_end_equal(steps in steps(), order in vec(any::<Index>(), 40)) {
        play(true, &steps, &order);
    }
}

#[test]
fn bugs_that_are_planted_in_arrivals_are_found() {
    let test = || {
        let (mut runner, cases) = (TestRunner::deterministic(), (steps(), vec(any::<Index>(), 40)));
        for _ in 0..200 {
            let (steps, order) = cases.new_tree(&mut runner).expect("a case").current();
            play(false, &steps, &order);
        }
    };
    Bug::LatePutAfterDelete.assert_found_by(test, "the buckets differ");
    Bug::OlderTagsWin.assert_found_by(test, "the buckets differ");
    let found = Bug::ArrivalDecidesLatest.failure_of(test).expect("the bug is found");
    assert!(found.contains("newer than the latest") || found.contains("the head counts"), "{found}");
}
