//! Compares the compiled rules with a naive model, which reads every rule as the client wrote it.

use std::cmp::Reverse;
use std::time::Duration;

use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, any, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::sample::select;

use crate::lifecycle::{
    Action, Conditions, Content, Day, Exclusion, Expiration, Lifecycle, LifecycleConfiguration, LifecycleRule,
    MinimumSize, MinioActions, NoncurrentAge, NoncurrentTransition, Scope, Standing, Step, Subject, Terms, Transition,
    When,
};
use crate::replication::{Switch, Tag};

const DAY: u64 = 24 * 60 * 60 * 1_000;
const WARM_TO_COLD: [&str; 6] =
    ["STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE"];

fn rank(class: StorageClass) -> Option<usize> {
    WARM_TO_COLD.iter().position(|name| *name == class.as_str())
}

fn conditions_of(rule: &LifecycleRule) -> Vec<Conditions> {
    match rule.scope.clone() {
        Scope::Prefix(prefix) => vec![Conditions { prefix, ..Conditions::default() }],
        Scope::Filter { direct, and } => vec![direct, and.unwrap_or_default()],
    }
}

fn fits(conditions: &Conditions, subject: &Subject<'_>) -> bool {
    let size = subject.content.map_or(0, |content| content.size);
    let lacks = |tag: &Tag| subject.content.is_none_or(|content| !content.tags.contains(tag));
    conditions.excluded.iter().all(|not| !subject.key.starts_with(&not.prefix) || not.tag.iter().any(lacks))
        && conditions.prefix.iter().all(|prefix| subject.key.starts_with(prefix))
        && conditions.tags.iter().all(|tag| subject.content.is_some_and(|content| content.tags.contains(tag)))
        && (conditions.larger_than.map_or(0, |bound| bound + 1)..conditions.smaller_than.unwrap_or(u64::MAX))
            .contains(&size)
}

fn orders_of(rule: &LifecycleRule, subject: &Subject<'_>) -> Vec<(Action, When)> {
    let mut orders = Vec::new();
    match (subject.standing, rule.expiration) {
        (Standing::Current, expiration) if subject.content.is_some() => {
            orders.extend(rule.transitions.iter().map(|step| (Action::Transition(step.class), step.when)));
            if let Some(Expiration::At(when)) = expiration {
                orders.push((Action::Expire, when));
            }
        }
        (Standing::LoneMarker, Some(Expiration::LoneMarkers(true))) => {
            orders.push((Action::Remove, When::Date(subject.since)));
        }
        (Standing::LoneMarker, Some(Expiration::At(days @ When::Days(_)))) => orders.push((Action::Remove, days)),
        (Standing::Noncurrent { newer }, _) => {
            let moves = rule.noncurrent_transitions.iter().map(|step| (Action::Transition(step.class), step.age));
            for (action, age) in moves.chain(rule.noncurrent_expiration.map(|age| (Action::Remove, age))) {
                let is_kept = (0..age.kept.unwrap_or(0)).contains(&newer);
                orders.extend((!is_kept).then_some((action, When::Days(age.days))));
            }
        }
        (Standing::Upload, _) => orders.extend(rule.abort.map(|when| (Action::Abort, when))),
        (Standing::Current | Standing::LoneMarker, _) => {}
    }
    orders.retain(|(_, when)| !matches!(when, When::CreatedBefore(date) if *date <= subject.since));
    orders
}

fn time_of(when: When, since: UnixMillis, day: Day) -> UnixMillis {
    match (when, day) {
        (When::Date(date), _) => date,
        (When::CreatedBefore(_), _) => time_of(When::Days(0), since, day),
        (When::Days(days), Day::Short(length)) => UnixMillis(since.0 + (length * days).as_secs() * 1_000),
        (When::Days(days), Day::Real) => {
            let mut midnights = (0..100).map(|day| day * DAY);
            UnixMillis(midnights.find(|time| *time > since.0 + u64::from(days) * DAY).expect("a midnight"))
        }
    }
}

/// Returns every step that any rule orders.
fn naive_steps(all: &LifecycleConfiguration, subject: &Subject<'_>, terms: &Terms) -> Vec<Step> {
    let mut steps = Vec::new();
    for (index, rule) in all.rules.iter().enumerate() {
        let conditions = conditions_of(rule);
        if rule.status == Switch::Disabled || !conditions.iter().all(|conditions| fits(conditions, subject)) {
            continue;
        }
        for (action, when) in orders_of(rule, subject) {
            if let Action::Transition(to) = action {
                let smallest = match terms.smallest.iter().find(|(class, _)| *class == to) {
                    _ if conditions.iter().any(|it| it.larger_than.or(it.smaller_than).is_some()) => 0,
                    Some((_, size)) => *size,
                    None if all.minimum_size == MinimumSize::VariesByClass && rank(to) >= Some(4) => 0,
                    None => 131_072,
                };
                if subject.content.is_none_or(|content| content.size < smallest || rank(content.class) >= rank(to)) {
                    continue;
                }
            }
            steps.push(Step { action, at: time_of(when, subject.since, terms.day), rule: index });
        }
    }
    steps
}

fn strength(step: &Step) -> Option<usize> {
    if let Action::Transition(class) = step.action { rank(class) } else { Some(usize::MAX) }
}

fn strongest(steps: &[Step], is_wanted: impl Fn(&Step) -> bool) -> Option<Step> {
    steps.iter().copied().filter(is_wanted).min_by_key(|step| (Reverse(strength(step)), step.at, step.rule))
}

fn size() -> impl Strategy<Value = u64> {
    select(&[0, 1, 500, 131_071, 131_072, 131_073, 9_000_000][..])
}

fn cold_class() -> impl Strategy<Value = StorageClass> {
    select(&WARM_TO_COLD[..]).prop_map(|name| StorageClass::from_name(name).expect("a class"))
}

fn tags(count_max: usize) -> impl Strategy<Value = Vec<Tag>> {
    vec((0..2, 0..2).prop_map(|(key, value)| (format!("k{key}"), format!("v{value}"))), 0..=count_max)
}

fn key(length_max: usize) -> impl Strategy<Value = String> {
    vec(select(&['a', 'é'][..]), 0..=length_max).prop_map(String::from_iter)
}

fn conditions() -> impl Strategy<Value = Conditions> {
    let positive = size().prop_map(|size| size.max(1));
    let not = (key(3), tags(1)).prop_map(|(prefix, mut tags)| Exclusion { prefix, tag: tags.pop() });
    (
        weighted(0.1, vec(not, 1..3)),
        weighted(0.7, key(3)),
        weighted(0.4, tags(2)),
        weighted(0.15, size()),
        weighted(0.15, positive),
    )
        .prop_map(|(excluded, prefix, tags, larger_than, smaller_than)| Conditions {
            prefix,
            tags: tags.unwrap_or_default(),
            larger_than,
            smaller_than,
            excluded: excluded.unwrap_or_default(),
        })
}

fn rule() -> impl Strategy<Value = LifecycleRule> {
    let date = || (0..8_u64).prop_map(|day| UnixMillis(day * DAY));
    let abort = || prop_oneof![5 => (1..6_u32).prop_map(When::Days), 1 => date().prop_map(When::CreatedBefore)];
    let when = || prop_oneof![3 => abort(), 1 => date().prop_map(When::Date)];
    let age = || (1..6_u32, weighted(0.4, 1..4_u32)).prop_map(|(days, kept)| NoncurrentAge { days, kept });
    let scope = prop_oneof![
        1 => weighted(0.9, key(3)).prop_map(Scope::Prefix),
        2 => (conditions(), weighted(0.3, conditions())).prop_map(|(direct, and)| Scope::Filter { direct, and }),
    ];
    let expiration =
        prop_oneof![3 => when().prop_map(Expiration::At), 1 => any::<bool>().prop_map(Expiration::LoneMarkers)];
    let transition = (when(), cold_class()).prop_map(|(when, class)| Transition { when, class });
    let noncurrent = (age(), cold_class()).prop_map(|(age, class)| NoncurrentTransition { age, class });
    let removals = (weighted(0.4, expiration), weighted(0.3, age()), weighted(0.3, abort()));
    (0..8, scope, removals, vec(transition, 0..3), vec(noncurrent, 0..3)).prop_map(
        |(die, scope, (expiration, noncurrent_expiration, abort), transitions, noncurrent_transitions)| {
            let (id, status) = (String::new(), Switch::of(die > 0));
            LifecycleRule {
                id,
                status,
                scope,
                expiration,
                transitions,
                noncurrent_expiration,
                noncurrent_transitions,
                abort,
                minio: MinioActions::default(),
            }
        },
    )
}

fn configuration() -> impl Strategy<Value = LifecycleConfiguration> {
    (vec(rule(), 1..16), select(&[MinimumSize::AllClasses, MinimumSize::VariesByClass][..]))
        .prop_map(|(rules, minimum_size)| LifecycleConfiguration { rules, minimum_size })
}

fn terms() -> impl Strategy<Value = Terms> {
    let day = prop_oneof![Just(Day::Real), Just(Day::Short(Duration::from_secs(50_000)))];
    (day, vec((cold_class(), size()), 0..3)).prop_map(|(day, smallest)| Terms { day, smallest, tiers: Vec::new() })
}

/// Returns the object in each standing that a version, a marker or an upload can have.
fn subjects<'a>(key: &'a str, since: UnixMillis, content: Content<'a>) -> Vec<Subject<'a>> {
    let versions = (0..4).map(|newer| Standing::Noncurrent { newer }).chain([Standing::Current]);
    let versions = versions.flat_map(|standing| [(standing, Some(content)), (standing, None)]);
    let all = versions.chain([(Standing::LoneMarker, None), (Standing::Upload, None)]);
    all.map(|(standing, content)| Subject { key, standing, since, content }).collect()
}

proptest! {
    #[test]
    fn plans_and_prefixes_equal_those_of_a_naive_model(
        all in configuration(),
        terms in terms(),
        objects in vec((key(4), 0..3 * DAY, size(), select(&StorageClass::ACCEPTED[..]), tags(3)), 8),
    ) {
        let lifecycle = Lifecycle::new(&all);
        let (versions, uploads) = (lifecycle.version_prefixes(), lifecycle.upload_prefixes());
        for prefixes in [&versions, &uploads] {
            prop_assert!(prefixes.is_sorted_by(|before, after| before < after && !after.starts_with(before)));
        }
        for (key, since, size, class, tags) in objects {
            let content = Content { size, class, tags: &tags, layout: crate::lifecycle::Layout::Plain };
            for subject in subjects(&key, UnixMillis(since), content) {
                let (plan, steps) = (lifecycle.plan(&subject, &terms), naive_steps(&all, &subject, &terms));
                let moves = |step: &Step| matches!(step.action, Action::Transition(_));
                let first = steps.iter().map(|step| step.at).min();
                prop_assert_eq!(plan.removal(), strongest(&steps, |step| !moves(step)));
                prop_assert_eq!(plan.next(), strongest(&steps, |step| Some(step.at) == first));
                let edges = steps.iter().flat_map(|step| [step.at.0.saturating_sub(1), step.at.0]);
                for now in edges.chain([u64::MAX]).map(UnixMillis) {
                    prop_assert_eq!(plan.due(now), strongest(&steps, |step| step.at <= now));
                    prop_assert_eq!(plan.transition_due(now), strongest(&steps, |step| step.at <= now && moves(step)));
                }
                let prefixes = if subject.standing == Standing::Upload { &uploads } else { &versions };
                prop_assert!(steps.is_empty() || prefixes.iter().any(|prefix| key.starts_with(prefix)));
            }
        }
    }

    #[test]
    fn a_written_rule_is_read_as_the_same_rule_or_gets_the_error_of_its_check(all in configuration()) {
        for rule in all.rules.into_iter().filter(|rule| rule.element_only_in_oss().is_none()) {
            let rules = vec![LifecycleRule { id: " <&\"\r\n é".to_owned(), ..rule }];
            let one = LifecycleConfiguration { rules, minimum_size: all.minimum_size };
            let read = LifecycleConfiguration::from_stored(one.to_stored().as_bytes());
            prop_assert_eq!(read, one.check_meaning().map(|()| one.clone()));
        }
    }
}
