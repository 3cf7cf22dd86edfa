//! Rules as MinIO takes them.

use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;

use crate::lifecycle::{Action, Content, Grammar, Lifecycle, LifecycleConfiguration, Standing, Subject, Terms};

const DAY: u64 = 86_400_000;
const SINCE: u64 = 1_000;
const SMALL: Content<'static> =
    Content { size: 1, class: StorageClass::Standard, tags: &[], layout: crate::lifecycle::Layout::Plain };

fn document(rules: &[&str]) -> String {
    let rules: Vec<_> = rules.iter().map(|rule| format!("<Rule><Status>Enabled</Status>{rule}</Rule>")).collect();
    format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat())
}

/// Returns the first action and its time. The tier `WARM` has the class `GLACIER_IR`, and `COLD` has `GLACIER`.
fn first(rules: &[&str], key: &str, standing: Standing, content: Option<Content<'_>>) -> Option<(Action, u64)> {
    let read = LifecycleConfiguration::parse(document(rules).as_bytes()).unwrap();
    assert_eq!(LifecycleConfiguration::from_stored(read.to_stored().as_bytes()).as_ref(), Ok(&read));
    let tiers = vec![(StorageClass::GlacierIr, "WARM".to_owned()), (StorageClass::Glacier, "COLD".to_owned())];
    let subject = Subject { key, standing, since: UnixMillis(SINCE), content };
    let step = Lifecycle::new(&read).plan(&subject, &Terms { tiers, ..Terms::default() }).next()?;
    Some((step.action, step.at.0))
}

fn keep(prefix: &str, count: u32) -> String {
    let count = format!("<NewerNoncurrentVersions>{count}</NewerNoncurrentVersions>");
    format!("<Prefix>{prefix}</Prefix><NoncurrentVersionExpiration>{count}</NoncurrentVersionExpiration>")
}

#[test]
fn a_count_without_days_acts_at_once_unless_an_earlier_count_fits_the_key() {
    let rules = [&keep("a/", 10)[..], &keep("", 2)];
    let removal = |key, newer| first(&rules, key, Standing::Noncurrent { newer }, Some(SMALL));
    assert_eq!([removal("b", 1), removal("a/k", 9)], [None; 2]);
    assert_eq!([removal("b", 2), removal("a/k", 10)], [Some((Action::Remove, SINCE)); 2]);
}

#[test]
fn a_count_beside_tags_or_sizes_needs_days_and_then_protects_from_later_counts() {
    let rule = |filter: &str, days: &str| {
        let count = "<NewerNoncurrentVersions>10</NewerNoncurrentVersions>";
        format!("<Filter>{filter}</Filter><NoncurrentVersionExpiration>{days}{count}</NoncurrentVersionExpiration>")
    };
    let small = "<ObjectSizeLessThan>5</ObjectSizeLessThan>";
    for filter in ["<Tag><Key>k</Key><Value>v</Value></Tag>", "<ObjectSizeGreaterThan>5</ObjectSizeGreaterThan>", small]
    {
        let error = LifecycleConfiguration::parse(document(&[&rule(filter, "")]).as_bytes()).unwrap_err();
        assert!(error.message.contains("add NoncurrentDays"), "{filter}");
    }
    let rules = [&rule(small, "<NoncurrentDays>1</NoncurrentDays>")[..], &keep("", 2)];
    assert_eq!(first(&rules, "k", Standing::Noncurrent { newer: 5 }, Some(Content { size: 9, ..SMALL })), None);
}

#[test]
fn all_versions_follow_a_current_object_or_a_current_marker_but_each_by_its_own_action() {
    let of_object = "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>";
    let of_marker = "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>";
    let all = Some((Action::RemoveAll, 2 * DAY));
    for (rule, expected) in [(of_object, [all, None]), (of_marker, [None, all])] {
        assert_eq!([Some(SMALL), None].map(|content| first(&[rule], "k", Standing::Current, content)), expected);
        assert_eq!(first(&[rule], "k", Standing::LoneMarker, None), Some((Action::Remove, 2 * DAY)));
        assert_eq!(first(&[rule], "k", Standing::Noncurrent { newer: 0 }, None), None);
    }
}

#[test]
fn a_version_of_any_size_moves_to_one_tier_by_name() {
    let to = |tier: &str, class| {
        let rule = format!("<Transition><StorageClass>{tier}</StorageClass></Transition>");
        first(&[&rule], "k", Standing::Current, Some(Content { class, ..SMALL }))
    };
    assert_eq!(to("WARM", StorageClass::Standard), Some((Action::Transition(StorageClass::GlacierIr), SINCE)));
    assert_eq!(to("COLD", StorageClass::GlacierIr), None);
    assert_eq!(to("REMOVED", StorageClass::Standard), None);
}

#[test]
fn the_grammar_of_aws_takes_a_doubtful_rule_only_back_from_the_bucket() {
    let late_move = "<Filter/><Expiration><Days>1</Days></Expiration>\
                     <Transition><Days>2</Days><StorageClass>GLACIER</StorageClass></Transition>";
    for rule in [late_move, &keep("", 101)] {
        let body = document(&[rule]);
        let read = |grammar, replaced| LifecycleConfiguration::parse_request(body.as_bytes(), grammar, replaced);
        let stored = read(Grammar::Minio, None).unwrap();
        assert!(stored.rules[0].is_only_in_minio());
        assert!(read(Grammar::Aws, None).is_err());
        assert!(read(Grammar::Aws, Some(&stored)).is_ok());
    }
}
