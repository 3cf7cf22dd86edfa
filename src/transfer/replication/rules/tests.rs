use bytes::Bytes;
use cairn_catalog::query::{Delivery, DeliveryState};
use cairn_catalog::rows::{BucketAddress, FeedMark, Replica, VersionKind, VersionRow};
use cairn_s3::S3ErrorCode;
use cairn_s3::replication::{ReplicationConfiguration, ReplicationStatus};
use cairn_types::s3::StorageClass;
use cairn_types::{ClusterId, ConfigVersion, ObjectKey, UnixMillis};

use super::{ExtraOptions, NewRule, Rule, Rules, shown_replication};
use crate::limits::{INHERITED_FILTERS_MAX, RULE_PREFIXES_MAX};

const MARKERS: &str = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>";
const NO_MARKERS: &str = "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>";

fn address(name: &str) -> BucketAddress {
    BucketAddress { name: name.to_owned(), ..BucketAddress::default() }
}

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text.to_owned()).expect("a valid key")
}

/// Returns an enabled rule for the destination `other`, as XML.
fn rule(priority: u32, prefix: &str) -> String {
    format!(
        "<Rule><Priority>{priority}</Priority><Filter><Prefix>{prefix}</Prefix></Filter><Status>Enabled</Status>\
         <Destination><Bucket>arn:aws:s3:::other</Bucket></Destination>{NO_MARKERS}</Rule>"
    )
}

fn with_existing(rule: &str) -> String {
    let existing = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>";
    rule.replace("<Destination>", &format!("{existing}<Destination>"))
}

fn parse(rules: &str) -> Rules {
    let document = format!("<ReplicationConfiguration><Role>role</Role>{rules}</ReplicationConfiguration>");
    let ReplicationConfiguration { role, rules } = ReplicationConfiguration::parse(document.as_bytes()).expect(rules);
    let rules = rules.into_iter().map(|s3| {
        let destination = address(s3.destination.bucket.bucket.as_str());
        Rule::new(s3, destination, ExtraOptions::default())
    });
    Rules { role, rules: rules.collect(), ..Rules::default() }
}

fn written_under(version: u64) -> VersionRow {
    let feed = FeedMark { written_under: ConfigVersion(version), sequence: 1, restored: false };
    VersionRow { feed: Some(feed), ..VersionRow::default() }
}

/// A bucket's rules. The first edit makes the configuration version 1, the next one 2, and so on.
#[derive(Default)]
struct Edited {
    rules: Rules,
    version: ConfigVersion,
}

impl Edited {
    /// Stores rules and reads them again. Returns whether they need a backfill.
    fn store(&mut self, mut rules: Rules) -> bool {
        self.version = self.version.next();
        let backfills = rules.succeed(&self.rules, self.version);
        self.rules = Rules::decode(&rules.encode()).expect("just encoded");
        assert_eq!(self.rules, rules);
        !backfills.is_empty()
    }

    fn set(&mut self, rules: &str) -> bool {
        self.store(parse(rules))
    }

    fn selects(&self, name: &str, version: &VersionRow) -> bool {
        self.rules.routes().iter().any(|route| route.selection.selects(&key(name), version))
    }

    /// Imagines one write of this key under each configuration version. If the present rules select a write, its
    /// configuration version is in the result.
    fn selected(&self, name: &str) -> Vec<u64> {
        (0..=self.version.0).filter(|version| self.selects(name, &written_under(*version))).collect()
    }
}

#[test]
fn a_rule_applies_from_the_version_in_which_it_first_appeared() {
    let mut bucket = Edited::default();
    assert!(!bucket.set(&rule(1, "a/")));
    assert!(!bucket.set(&(rule(7, "a/") + &rule(2, "b/"))));
    assert_eq!([bucket.selected("a/1"), bucket.selected("b/1"), bucket.selected("c")], [vec![1, 2], vec![2], vec![]]);
}

#[test]
fn an_edited_rule_keeps_the_versions_that_it_selected_before_and_gains_no_older_ones() {
    let mut bucket = Edited::default();
    bucket.set(&rule(1, "a/"));
    assert!(!bucket.set(&rule(1, "")));
    assert_eq!([bucket.selected("a/1"), bucket.selected("b/1")], [vec![1, 2], vec![2]]);
    bucket.set(&rule(1, ""));
    assert_eq!(bucket.selected("a/1"), [1, 2, 3]);
    bucket.set(&rule(1, "a/b/"));
    assert_eq!([bucket.selected("a/b/1"), bucket.selected("a/1")], [vec![1, 2, 3, 4], vec![]]);
}

#[test]
fn switching_delete_markers_on_selects_only_later_markers() {
    let mut bucket = Edited::default();
    bucket.set(&rule(1, ""));
    bucket.set(&rule(1, "").replace(NO_MARKERS, MARKERS));
    let marker = |version| VersionRow { kind: VersionKind::DeleteMarker, ..written_under(version) };
    assert_eq!((bucket.selects("k", &marker(1)), bucket.selects("k", &marker(2))), (false, true));
    assert_eq!(bucket.selected("k"), [1, 2]);
}

#[test]
fn no_edit_makes_an_earlier_removal_travel() {
    let mut bucket = Edited::default();
    // Stores rules, of which the last `deleting` ones replicate removals. Then imagines one removal of `a/1` under each
    // configuration version, and returns the configuration versions whose removal is selected.
    let mut set = |text: &str, deleting: usize| -> Vec<u64> {
        let mut rules = parse(text);
        rules.rules.iter_mut().rev().take(deleting).for_each(|rule| rule.options.removals = true);
        bucket.store(rules);
        let selection = &bucket.rules.routes()[0].selection;
        let removal =
            |version| cairn_catalog::rows::RemovalRow { config_version: ConfigVersion(version), ..Default::default() };
        (0..=bucket.version.0).filter(|version| selection.selects_removal(&key("a/1"), &removal(*version))).collect()
    };
    assert!(set(&rule(1, ""), 0).is_empty());
    assert_eq!(set(&rule(1, ""), 1), [2]);
    assert_eq!(set(&with_existing(&rule(1, "")), 1), [2, 3]);
    assert!(set(&(rule(2, "a/") + &rule(1, "")), 1).is_empty());
    assert_eq!(set(&rule(1, ""), 1), [5], "the rule that kept the removals local is gone");
    assert_eq!(set(&(rule(2, "b/") + &rule(1, "")), 1), [5, 6]);
    assert_eq!(set(&(rule(2, "b/") + &rule(1, "")), 1), [5, 6, 7]);
    assert_eq!(set(&(rule(2, "b/") + &rule(1, "a/")), 1), [8]);
    assert_eq!(set(&rule(1, "a/"), 1), [8, 9], "the rule that is gone was for other keys");
}

#[test]
fn a_rule_that_was_disabled_begins_anew() {
    let mut bucket = Edited::default();
    bucket.set(&rule(1, ""));
    bucket.set(&rule(1, "").replace("Enabled", "Disabled"));
    assert_eq!(bucket.rules.routes(), []);
    bucket.set(&rule(1, ""));
    assert_eq!(bucket.selected("k"), [3]);
}

#[test]
fn a_rule_inherits_nothing_from_another_destination() {
    let mut bucket = Edited::default();
    bucket.set(&rule(1, ""));
    bucket.set(&rule(1, "").replace("other", "third"));
    assert_eq!(bucket.selected("k"), [2]);
}

#[test]
fn only_a_new_or_changed_rule_for_existing_versions_starts_a_backfill() {
    let mut bucket = Edited::default();
    assert!(bucket.set(&with_existing(&rule(1, "a/"))));
    assert!(bucket.selects("a/1", &VersionRow::default()));
    assert!(!bucket.set(&with_existing(&rule(2, "a/"))));
    assert!(bucket.set(&with_existing(&rule(2, ""))));
    assert!(!bucket.set(&rule(2, "")));
    assert!(bucket.selects("b/1", &VersionRow::default()), "the backfill may still be running");
}

#[test]
fn a_rule_that_replaces_too_many_rules_is_dated_back_and_misses_nothing() {
    let mut bucket = Edited::default();
    bucket.set(&(0..=INHERITED_FILTERS_MAX as u32).map(|n| rule(n, &format!("{n}/"))).collect::<String>());
    assert!(bucket.set(&rule(1, "")), "the older versions under other prefixes were never shipped");
    assert_eq!(bucket.selected(&format!("{INHERITED_FILTERS_MAX}/k")), [1, 2]);
    assert_eq!(bucket.rules.routes()[0].selection.filters.len(), 2);
}

#[test]
fn the_highest_priority_decides_the_translation() {
    let cold = rule(2, "cold/").replace("</Bucket>", "</Bucket><StorageClass>GLACIER</StorageClass>");
    let mut bucket = Edited::default();
    bucket.set(&(rule(1, "") + &cold + &rule(3, "cold/hot/") + &rule(4, "").replace("other", "third")));
    let routes = bucket.rules.routes();
    assert_eq!(routes.iter().map(|route| route.destination.name.as_str()).collect::<Vec<_>>(), ["other", "third"]);
    let classes = ["k", "cold/k", "cold/hot/k"].map(|name| routes[0].translation(&key(name), &[]).class);
    assert_eq!(classes, [None, Some(StorageClass::Glacier), None]);
}

#[test]
fn an_administrators_rule_joins_rules_of_the_first_schema_and_can_be_added_again() {
    let first_schema = "<Rule><Prefix>s3/</Prefix><Status>Enabled</Status>\
                        <Destination><Bucket>arn:aws:s3:::other</Bucket></Destination></Rule>";
    let prefixes = vec!["a/".to_owned(), "b/".to_owned()];
    let new = NewRule { destination: address("third"), prefixes, removals: true, ..NewRule::default() };
    let mut bucket = Edited::default();
    bucket.set(first_schema);
    for _ in 0..2 {
        let mut rules = bucket.rules.clone();
        rules.add(new.clone()).expect("valid");
        rules.paused.insert(address("third"));
        bucket.store(rules);
    }
    assert_eq!(bucket.rules.rules.len(), 2);
    let selected = ["s3/k", "a/k", "b/k", "c/k"].map(|name| bucket.selected(name));
    assert_eq!(selected, [vec![1, 2, 3], vec![2, 3], vec![2, 3], vec![]]);
    let routes = bucket.rules.routes();
    let options = |at: usize| {
        let filter = &routes[at].selection.filters[0];
        [routes[at].paused, filter.markers, filter.kms_objects, filter.replica_modifications, filter.removals]
    };
    assert_eq!([options(0), options(1)], [[false, true, false, false, false], [true; 5]]);
}

#[test]
fn an_invalid_rule_of_an_administrator_changes_nothing() {
    let valid = NewRule { destination: address("other"), ..NewRule::default() };
    for invalid in [
        NewRule { prefixes: vec![String::new(); RULE_PREFIXES_MAX + 1], ..valid.clone() },
        NewRule { region: Some("a:b".to_owned()), ..valid.clone() },
        NewRule { destination: address("?"), ..valid },
    ] {
        let mut rules = Rules::default();
        assert_eq!(rules.add(invalid).map_err(|error| error.code), Err(S3ErrorCode::InvalidArgument));
        assert_eq!(rules, Rules::default());
    }
}

#[test]
fn the_status_is_that_of_the_worst_destination_whose_rule_selects_the_version() {
    use DeliveryState::{Completed, Failed, Pending};
    let mut bucket = Edited::default();
    bucket.set(&(rule(1, "a") + &rule(2, "ab").replace("other", "third")));
    let routes = bucket.rules.routes();
    for (name, states, expected) in [
        ("ab", [Completed, Completed], Some(ReplicationStatus::Completed)),
        ("ab", [Completed, Pending], Some(ReplicationStatus::Pending)),
        ("ab", [Failed, Pending], Some(ReplicationStatus::Failed)),
        ("a", [Completed, Failed], Some(ReplicationStatus::Completed)),
        ("b", [Completed, Completed], None),
    ] {
        let deliveries: Vec<_> =
            routes.iter().zip(states).map(|(route, state)| Delivery { reader: route.reader, state }).collect();
        assert_eq!(shown_replication(&routes, &key(name), &written_under(1), &deliveries).status, expected, "{name}");
    }
    let replica = Some(Box::new(Replica { arrived: UnixMillis(7), ..Replica::default() }));
    let shown = shown_replication(&[], &key("a"), &VersionRow { replica, ..VersionRow::default() }, &[]);
    assert_eq!((shown.status, shown.arrived), (Some(ReplicationStatus::Replica), Some(UnixMillis(7))));
}

#[test]
fn the_golden_document_is_read_and_written() {
    let digits = include_str!("golden.hex").replace('\n', "");
    let byte_at = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal digits");
    let golden: Bytes = (0..digits.len()).step_by(2).map(byte_at).collect();
    let prefixes = vec!["a/".to_owned(), "b/".to_owned()];
    let destination = BucketAddress { cluster: ClusterId([7; 16]), namespace: "team".to_owned(), ..address("other") };
    let mut rules = Rules { paused: [destination.clone()].into(), ..Rules::default() };
    let new = NewRule {
        markers: false,
        destination,
        region: Some("west".to_owned()),
        existing: true,
        prefixes,
        removals: true,
        adopted: Vec::new(),
        write_back: None,
    };
    rules.add(new).expect("valid");
    rules.succeed(&Rules::default(), ConfigVersion(5));
    assert_eq!(rules.encode(), golden);
    assert_eq!(Rules::decode(&golden), Ok(rules));
    assert!(Rules::decode(&golden.slice(..golden.len() / 2)).is_err());
}
