//! Script commands that change or move a version: `update`, `append`, `rename`.

use cairn_catalog::command::*;
use cairn_types::s3::{Retention, RetentionMode, VersionSelector};
use cairn_types::{CanonicalId, UnixMillis};

use super::parse::Words;
use crate::support;

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    match words.verb {
        "update" => update(words),
        "append" => append(words),
        _ => rename(words),
    }
}

/// Arguments: `tags=k:v,…`, `acl=text`, `retain=time [compliance] [bypass]` (`retain=0` removes the retention),
/// `hold=on|off`, `rewrap=id:key`. `decided=` is the version for which access was checked.
fn update(words: &Words<'_>) -> CommandBody {
    let mut changes = Vec::new();
    if let Some(text) = words.text("tags") {
        let pairs = text.split(',').filter_map(|pair| pair.split_once(':'));
        let tags = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        changes.push(VersionChange::Tags(TagsChange { tags, ..TagsChange::default() }));
    }
    if words.has("acl") {
        let acl = Some(words.bytes("acl")).filter(|acl| !acl.is_empty());
        changes.push(VersionChange::Acl(AclChange { acl, ..AclChange::default() }));
    }
    if let Some(until) = words.number("retain") {
        let mode = if words.has("compliance") { RetentionMode::Compliance } else { RetentionMode::Governance };
        let retention = (until > 0).then_some(Retention { mode, until: UnixMillis(until) });
        let bypass_governance = words.has("bypass");
        let change = RetentionChange { retention, bypass_governance, ..RetentionChange::default() };
        changes.push(VersionChange::Retention(change));
    }
    if let Some(hold) = words.text("hold") {
        changes.push(VersionChange::LegalHold(hold == "on"));
    }
    changes.extend(words.encryption("rewrap").map(VersionChange::Encryption));
    CommandBody::UpdateVersion(Box::new(UpdateVersion {
        scope: words.scope(),
        target: match (words.text("id"), words.order("order")) {
            (Some("null"), _) => VersionSelector::Null,
            (_, Some(order)) => VersionSelector::Ordered(order),
            _ => VersionSelector::Latest,
        },
        precondition: words.precondition(),
        object_lock: words.has("lock"),
        changes,
        decided: words.order("decided"),
        checked: words.checked(),
        ..UpdateVersion::default()
    }))
}

/// Arguments: `at-byte=` is the offset of the new bytes. `source=` is the version that the gateway read before the
/// append. `u=` is the upload id under which the object's parts are stored. The body is given as for `put`.
fn append(words: &Words<'_>) -> CommandBody {
    let body = words.body();
    let part = words.facts(Some(&body));
    let offset = words.number("at-byte").unwrap_or(0);
    let whole = support::facts(offset.saturating_add(part.size), words.text("etag").unwrap_or("e"));
    CommandBody::AppendObject(Box::new(AppendObject {
        scope: words.scope(),
        versioning: words.versioning(),
        precondition: words.precondition(),
        offset,
        source: words.order("source"),
        whole,
        part,
        meta: words.meta(),
        body,
        upload: words.upload(),
        appendable: words.has("appendable"),
        checked: words.checked(),
        ..AppendObject::default()
    }))
}

/// Arguments: `from=` is the old key, `k=` the new key. `from-if=`, `from-unless=`, `from-since=` and `from-until=` are
/// conditions on the old key. They stand for `If-Match`, `If-None-Match`, `If-Modified-Since` and
/// `If-Unmodified-Since`. The same arguments with `to-` are conditions on the new key. `decided=` is the version for
/// which access was checked. With `encrypted=`, a body as for `put` replaces the version's body. `acl=` is the
/// ACL for a version without one.
fn rename(words: &Words<'_>) -> CommandBody {
    let etag = |name: &str| {
        words.text(name).map(|tag| match tag {
            "any" => ETagCondition::Any,
            tag => ETagCondition::Is(support::etag(tag)),
        })
    };
    let conditions = |of: &str| HttpConditions {
        matches: etag(&format!("{of}-if")),
        differs: etag(&format!("{of}-unless")),
        modified_since: words.number(&format!("{of}-since")).map(UnixMillis),
        unmodified_since: words.number(&format!("{of}-until")).map(UnixMillis),
        ..HttpConditions::default()
    };
    CommandBody::RenameObject(Box::new(RenameObject {
        scope: words.scope(),
        source: support::key(words.text("from").expect("from=")),
        versioning: words.versioning(),
        source_conditions: conditions("from"),
        conditions: conditions("to"),
        owner: CanonicalId { digits: words.text("owner").unwrap_or("").to_owned() },
        decided: words.order("decided"),
        checked: words.checked(),
        lock: words.new_lock(),
        acl: words.has("acl").then(|| words.bytes("acl")),
        encrypted: words.encryption("encrypted").map(|encryption| {
            let body = words.body();
            Box::new(EncryptedBody { facts: words.facts(Some(&body)), encryption, body, ..EncryptedBody::default() })
        }),
        ..RenameObject::default()
    }))
}
