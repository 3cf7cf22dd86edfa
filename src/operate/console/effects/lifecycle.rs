//! The preview of lifecycle rules, for every visitor who may set the bucket's rules.
//!
//! # Invariants
//! The visitor chooses the filter, so even a count tells names, sizes and tags. Cairn therefore counts only for a visitor
//! who may read those. The place of the next call can hold any key, so it is encrypted.

use std::collections::BTreeMap;

use cairn_catalog::rows::VersioningMode;
use cairn_lifecycle::preview::{PreviewLifecycle, PreviewedAction};
use cairn_model::buckets::Bucket;
use cairn_policy::Action;
use cairn_s3::lifecycle::{DOCUMENT, Expiration, Lifecycle, LifecycleConfiguration, LifecycleRule};
use cairn_s3::limits::LIFECYCLE_BODY_BYTES_MAX;
use cairn_s3::replication::Switch;
use cairn_s3::{S3Error, S3ErrorCode};
use http::Method;
use serde::Deserialize;
use serde_json::json;

use super::{is_allowed, require};
use crate::forward::{request, sign};
use crate::json::{Answer, Failure, answer};
use crate::limits::{DOCUMENT_BYTES_MAX, PREVIEWS};
use crate::places::Places;
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::target::Target;

const PURPOSE: &str = "console: place of a lifecycle preview";
/// A time at which every rule is due and every retention has ended.
const END_OF_TIME: u64 = u64::MAX / 2;

#[derive(Deserialize)]
struct Asked {
    subject: Subject,
    /// Whether to count all that the rules will ever do to today's objects, and not only the due actions.
    ever: bool,
    after: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Subject {
    /// The id of a saved rule.
    Rule(String),
    /// The XML that is about to be saved. Only the rules that can delete more than before are counted.
    Document(String),
}

/// The calls that this gateway is answering.
#[derive(Default)]
pub(crate) struct Previews(Places);

/// Reads a bounded part of the bucket. The page adds up the answers.
pub(crate) async fn preview(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let name = Target::parse(call.query())?.bucket;
    let document = Target::of(&[("bucket", &name), ("lifecycle", "")])?;
    let (_, bucket) = require(&call, &session, &document, Action::PutLifecycleConfiguration).await?;
    let _place = call
        .shared
        .previews
        .0
        .take(&session, PREVIEWS)
        .ok_or_else(|| Failure::from(S3Error::from(S3ErrorCode::SlowDown)))?;
    let (body, _memory) = call.read_reserved(LIFECYCLE_BODY_BYTES_MAX + DOCUMENT_BYTES_MAX).await?;
    let asked: Asked = serde_json::from_slice(&body).map_err(|_| Failure::invalid("The request lacks a field."))?;

    let saved = bucket.document(DOCUMENT).and_then(|stored| LifecycleConfiguration::from_stored(stored).ok());
    let (rules, counted) = choose(&asked.subject, saved.unwrap_or_default())?;
    let described = rules.rules.iter().filter(|rule| counted.contains(&rule.id));
    let described: Vec<_> = described
        .map(|rule| json!({"id": rule.id, "prefix": rule.scope.conditions().map(|conditions| conditions.prefix)}))
        .collect();
    let uncounted = |doubt: Option<&str>| {
        answer(&json!({"rules": described, "examined": 0, "actions": {}, "doubt": doubt, "next": null}))
    };
    if counted.is_empty() {
        return Ok(uncounted(None));
    }
    let tried = Lifecycle::new(&narrowed(&rules, &counted));
    if !may_list_all(&call, &session, &name, &bucket, &tried).await? {
        return Ok(uncounted(Some("listing")));
    }
    if depends_on_tags(&rules, &counted, &tried) && !may_read_all_tags(&call, &session, &document, &bucket).await? {
        return Ok(uncounted(Some("tags")));
    }
    let after = asked.after.map(|sealed| open_place(&call, &sealed)).transpose()?;
    let part = PreviewLifecycle { bucket: name, rules: None, at: asked.ever.then_some(END_OF_TIME), after };
    let found = part.of_rules(call.model(), bucket.id, &tried, &Lifecycle::new(&rules)).await?;

    let mut actions = BTreeMap::<&str, PreviewedAction>::new();
    for (action, figures) in found.rules.iter().filter(|rule| counted.contains(&rule.id)).flat_map(|rule| &rule.actions)
    {
        actions.entry(action).or_default().add(figures);
    }
    Ok(answer(&json!({
        "rules": described,
        "examined": found.examined,
        "actions": actions,
        "doubt": bucket.migration().map(|_| "migration"),
        "next": found.next.as_deref().map(|place| seal_place(&call, place)),
    })))
}

/// Returns the rules in question, and the ids of those whose actions count.
fn choose(
    subject: &Subject,
    mut saved: LifecycleConfiguration,
) -> Result<(LifecycleConfiguration, Vec<String>), Failure> {
    match subject {
        Subject::Document(xml) => {
            let next = LifecycleConfiguration::parse(xml.as_bytes())?;
            let counted = deleting_more(&saved.rules, &next.rules);
            Ok((LifecycleConfiguration { minimum_size: saved.minimum_size, ..next }, counted))
        }
        Subject::Rule(id) => {
            let rule = saved.rules.iter_mut().find(|rule| rule.id == *id);
            // A rule that is off shows what it would do.
            rule.ok_or_else(|| Failure::invalid("The rule is gone. Reload the page."))?.status = Switch::Enabled;
            Ok((saved, vec![id.clone()]))
        }
    }
}

/// Returns the ids of the rules in `next` that can delete something which `saved` has spared.
fn deleting_more(saved: &[LifecycleRule], next: &[LifecycleRule]) -> Vec<String> {
    let is_same = |one: &LifecycleRule, other: &LifecycleRule| {
        one.scope == other.scope && *one == LifecycleRule { id: one.id.clone(), ..other.clone() }
    };
    let is_unchanged = |at: usize, rule: &LifecycleRule| {
        saved.iter().position(|old| is_same(old, rule)).is_some_and(|old_at| {
            let is_kept = |guard| next[..at].iter().any(|other| is_same(guard, other));
            !has_only_count(rule) || saved[..old_at].iter().filter(|old| is_guard(old)).all(is_kept)
        })
    };
    let changed = next.iter().enumerate().filter(|(at, rule)| deletes(rule) && !is_unchanged(*at, rule));
    changed.map(|(_, rule)| rule.id.clone()).collect()
}

/// Returns the counted rules, and the rules that protect versions from them.
fn narrowed(all: &LifecycleConfiguration, counted: &[String]) -> LifecycleConfiguration {
    let last_guarded = all.rules.iter().rposition(|rule| counted.contains(&rule.id) && has_only_count(rule));
    let kept = all.rules.iter().enumerate().filter(|(at, rule)| {
        counted.contains(&rule.id) || (is_guard(rule) && last_guarded.is_some_and(|last| *at < last))
    });
    // A guard's own expiration would take the credit for hiding an object.
    let kept = kept.map(|(_, rule)| LifecycleRule {
        expiration: rule.expiration.filter(|_| counted.contains(&rule.id)),
        ..rule.clone()
    });
    LifecycleConfiguration { rules: kept.collect(), minimum_size: all.minimum_size }
}

fn deletes(rule: &LifecycleRule) -> bool {
    let expires = rule.expiration.is_some_and(|expiration| expiration != Expiration::LoneMarkers(false));
    let removes = rule.noncurrent_expiration.is_some() || rule.abort.is_some() || rule.minio.removes_all_versions();
    rule.status == Switch::Enabled && (expires || removes)
}

/// Returns whether a rule keeps a number of old versions and has no days. Such a rule yields to an earlier guard.
fn has_only_count(rule: &LifecycleRule) -> bool {
    rule.noncurrent_expiration.is_some_and(|age| age.days == 0)
}

fn is_guard(rule: &LifecycleRule) -> bool {
    rule.status == Switch::Enabled && rule.noncurrent_expiration.is_some_and(|age| age.kept.is_some())
}

/// Returns whether a rule tests the tags of an object that the preview of `tried` reads.
fn depends_on_tags(all: &LifecycleConfiguration, counted: &[String], tried: &Lifecycle) -> bool {
    let read = tried.version_prefixes();
    let is_read = |prefix: &str| read.iter().any(|other| other.starts_with(prefix) || prefix.starts_with(other));
    let deciding = all.rules.iter().filter(|rule| deletes(rule) || counted.contains(&rule.id));
    deciding.filter_map(|rule| rule.scope.conditions()).any(|conditions| {
        let has_tags = !conditions.tags.is_empty() || conditions.excluded.iter().any(|spared| spared.tag.is_some());
        has_tags && is_read(conditions.prefix.as_deref().unwrap_or_default())
    })
}

async fn may_read_all_tags(
    call: &Call,
    session: &Session,
    document: &Target,
    bucket: &Bucket,
) -> Result<bool, Failure> {
    let rights: &[Action] = if bucket.settings.versioning == VersioningMode::Off {
        &[Action::GetObjectTagging]
    } else {
        &[Action::GetObjectTagging, Action::GetObjectVersionTagging]
    };
    let signed = sign(call, &session.signer(call, "s3"), request(call, &Method::GET, &document.uri(), &[])?)?;
    let decision = call.visit.require_with(signed.into_parts().0, Action::PutLifecycleConfiguration, rights).await;
    is_allowed(decision.map_err(Failure::from))
}

/// A parameter that selects a listing, and the right that the listing needs.
type Listing = (&'static str, &'static str, Action);

/// Returns whether the visitor may list all versions and uploads that the preview of `tried` reads.
async fn may_list_all(
    call: &Call,
    session: &Session,
    name: &str,
    bucket: &Bucket,
    tried: &Lifecycle,
) -> Result<bool, Failure> {
    const VERSIONS: Listing = ("versions", "", Action::ListBucketVersions);
    const UPLOADS: &[Listing] = &[("uploads", "", Action::ListBucketMultipartUploads)];
    let of_versions: &[Listing] = if bucket.settings.versioning == VersioningMode::Off {
        &[("list-type", "2", Action::ListBucket), VERSIONS]
    } else {
        &[VERSIONS]
    };
    for (listings, prefixes) in [(of_versions, tried.version_prefixes()), (UPLOADS, tried.upload_prefixes())] {
        // One decision for the whole bucket saves up to 1,000.
        if prefixes.is_empty() || may_list(call, session, name, listings, "").await? {
            continue;
        }
        for prefix in prefixes {
            if !may_list(call, session, name, listings, prefix).await? {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Decides listings without a delimiter, which show all keys below `prefix`.
async fn may_list(
    call: &Call,
    session: &Session,
    bucket: &str,
    listings: &[Listing],
    prefix: &str,
) -> Result<bool, Failure> {
    for (parameter, value, right) in listings {
        let listing = Target::of(&[("bucket", bucket), (parameter, value), ("prefix", prefix)])?;
        if is_allowed(require(call, session, &listing, *right).await)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn seal_place(call: &Call, place: &str) -> String {
    let model = call.model();
    hex::encode(model.cluster_key().wrapping(PURPOSE).wrap(&[], model.context().entropy.bytes(), place.as_bytes()))
}

fn open_place(call: &Call, sealed: &str) -> Result<String, Failure> {
    let key = call.model().cluster_key().wrapping(PURPOSE);
    let place =
        hex::decode(sealed).ok().and_then(|bytes| String::from_utf8(key.unwrap(&[], &bytes).ok()?.to_vec()).ok());
    place.ok_or_else(|| Failure::invalid("The preview has lost its place. Begin again."))
}

#[cfg(test)]
mod tests {
    use super::{LifecycleConfiguration, deleting_more, narrowed};

    const WEEK: &str = "<Expiration><Days>7</Days></Expiration>";

    fn rule(id: &str, prefix: &str, action: &str) -> String {
        format!("<Rule><ID>{id}</ID><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>{action}</Rule>")
    }

    fn keep(id: &str, prefix: &str, count: u32) -> String {
        let count = format!("<NewerNoncurrentVersions>{count}</NewerNoncurrentVersions>");
        rule(id, prefix, &format!("<NoncurrentVersionExpiration>{count}</NoncurrentVersionExpiration>"))
    }

    fn parse(rules: &str) -> LifecycleConfiguration {
        let xml = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
        LifecycleConfiguration::parse(xml.as_bytes()).expect("the rules are valid")
    }

    fn asked(saved: &str, next: &str) -> Vec<String> {
        deleting_more(&parse(saved).rules, &parse(next).rules)
    }

    #[test]
    fn a_new_a_wider_and_an_enabled_rule_are_counted_and_a_renamed_one_is_not() {
        let logs = rule("a", "log/", WEEK);
        let moving = rule("m", "", "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>");
        let off = logs.replace("Enabled", "Disabled");
        assert_eq!(asked(&moving, &format!("{moving}{logs}")), ["a"]);
        assert_eq!(asked(&logs, &rule("a", "log", WEEK)), ["a"]);
        assert_eq!(asked(&off, &logs), ["a"]);
        for harmless in [off, rule("b", "log/", WEEK), format!("{moving}{logs}")] {
            assert!(asked(&logs, &harmless).is_empty(), "{harmless}");
        }
    }

    #[test]
    fn a_rule_is_counted_when_it_loses_the_rule_that_has_overruled_it() {
        let guard = keep("guard", "a/", 10);
        let wide = keep("wide", "", 2);
        let saved = format!("{guard}{wide}");
        assert_eq!(asked(&saved, &wide), ["wide"]);
        assert_eq!(asked(&saved, &format!("{wide}{guard}")), ["wide"]);
        assert!(asked(&saved, &saved).is_empty());
        assert_eq!(narrowed(&parse(&saved), &["wide".into()]).rules.len(), 2);
        assert_eq!(narrowed(&parse(&saved), &["guard".into()]).rules.len(), 1);
    }
}
