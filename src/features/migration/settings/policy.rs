//! Translates a bucket policy. An `Allow` that cannot be kept exactly is left out. Such a `Deny` is an obstacle.

use cairn_iam::check_bucket_policy;
use cairn_iam::minio::import::{complete_bucket_policy, translate_bucket_statement};
use cairn_model::Model;
use cairn_model::buckets::Configured;
use cairn_policy::{BucketAccess, BucketPolicy, KeptPolicy};
use cairn_s3::S3ErrorCode;
use cairn_types::record::Record;
use serde_json::{Map, Value};

use super::translate::{Mapping, REACHES_OLDER_OBJECTS, Translation};
use crate::ProofError;

const ARN: &str = "arn:aws:s3:::";

/// These characters begin a wildcard or a variable.
const SPECIAL: [char; 3] = ['*', '?', '$'];

const BLOCKED: &str = "it is public, and a public access block may forbid that";

/// The actions in the policies that `mc anonymous set` writes.
const PRESET_ACTIONS: [&str; 8] = [
    "s3:AbortMultipartUpload",
    "s3:DeleteObject",
    "s3:GetBucketLocation",
    "s3:GetObject",
    "s3:ListBucket",
    "s3:ListBucketMultipartUploads",
    "s3:ListMultipartUploadParts",
    "s3:PutObject",
];

const PRESET_NOTE: &str =
    "unlike on MinIO, it covers no version ids, no uploads with tags or an ACL, and no anonymous multipart uploads";

const REWRITTEN_NOTE: &str = "`mc anonymous set private` cannot remove it: use DeleteBucketPolicy";

/// Returns whether a policy is of the kind that `mc anonymous set` writes. It must not be rewritten, or
/// `mc anonymous set private` would leave the bucket public. It gives a user only the rights that everybody has.
pub(super) fn is_preset(text: &str) -> bool {
    let policy: Value = serde_json::from_str(text).unwrap_or_default();
    let is_known = |action: &Value| PRESET_ACTIONS.iter().any(|known| action == known);
    let tests_prefix = |test: &Value| test.as_object().is_some_and(|keys| keys.keys().all(|key| key == "s3:prefix"));
    items(&policy["Statement"]).iter().all(|statement| {
        let principal = &statement["Principal"];
        is_allow(statement)
            && items(principal.get("AWS").unwrap_or(principal)).iter().all(|name| name == "*")
            && items(&statement["Action"]).iter().all(is_known)
            && statement["Condition"].as_object().is_none_or(|tests| tests.values().all(tests_prefix))
    })
}

pub(super) async fn translate(
    model: &Model,
    access: &BucketAccess,
    mapping: &Mapping<'_>,
    text: &str,
) -> Result<Translation, ProofError> {
    let policy: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    let Some(statements) = policy.get("Statement").map(items) else {
        return Ok(Translation::obstacle("the document is no policy of S3"));
    };
    let is_preset = mapping.has_minio_policy && is_preset(text);
    let mapping = &Mapping { has_minio_policy: mapping.has_minio_policy && !is_preset, ..*mapping };
    let text_with = |statements: Vec<Value>| {
        let mut policy = policy.clone();
        policy.insert("Statement".to_owned(), statements.into());
        Value::Object(policy).to_string()
    };
    let (mut kept, mut losses) = (Vec::new(), Vec::new());
    for (number, statement) in (1..).zip(statements) {
        let reason = match moved(mapping, statement) {
            Ok(None) => continue,
            Err(reason) => reason,
            Ok(Some(moved)) => match check(model, access, &text_with(vec![moved.clone()])).await? {
                Err(reason) => reason,
                Ok((_, alone)) if alone.is_public() && mapping.source_block.restrict_public_buckets => {
                    BLOCKED.to_owned()
                }
                Ok(_) => {
                    kept.push(moved);
                    continue;
                }
            },
        };
        if !is_allow(statement) {
            return Ok(Translation::obstacle(format!("statement {number} is a Deny: {reason}")));
        }
        losses.push(format!("statement {number}: {reason}"));
    }
    if kept.is_empty() {
        return Ok(Translation::of(Configured::default(), losses));
    }
    let has_deny = !kept.iter().all(is_allow);
    let mut notes = Vec::from_iter(is_preset.then(|| PRESET_NOTE.to_owned()));
    if mapping.has_minio_policy {
        let mut resources = vec![format!("{ARN}{}/{}*", mapping.bucket, mapping.prefix)];
        resources.extend(mapping.prefix.is_empty().then(|| format!("{ARN}{}", mapping.bucket)));
        notes = complete_bucket_policy(&mut kept, &resources);
        notes.insert(1, REWRITTEN_NOTE.to_owned());
    }
    if mapping.had_objects {
        notes.push("each Deny also reaches the objects that were in the target before".to_owned());
    }
    let text = if kept == statements { text.to_owned() } else { text_with(kept) };
    Ok(match check(model, access, &text).await? {
        Ok((stored, _)) => {
            Translation { notes, has_deny, ..Translation::of(Configured::document(stored.encode()), losses) }
        }
        Err(reason) => Translation { is_obstacle: has_deny, ..Translation::lost(reason) },
    })
}

/// Returns the policy, or the reason for which `PutBucketPolicy` would refuse it.
async fn check(
    model: &Model,
    access: &BucketAccess,
    text: &str,
) -> Result<Result<(KeptPolicy, BucketPolicy), String>, ProofError> {
    match check_bucket_policy(model, access, &KeptPolicy::default(), text.as_bytes()).await {
        Err(error) if error.code.status().is_server_error() => Err(error.into()),
        Err(error) if error.code == S3ErrorCode::AccessDenied => Ok(Err(BLOCKED.to_owned())),
        checked => Ok(checked.map_err(|error| error.message.into())),
    }
}

fn is_allow(statement: &Value) -> bool {
    statement["Effect"] == "Allow"
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or_else(|| std::slice::from_ref(value), Vec::as_slice)
}

/// Returns the statement with the target's names; `None` if it concerns none of the migrated keys.
fn moved(mapping: &Mapping<'_>, statement: &Value) -> Result<Option<Value>, String> {
    let is_negated = statement.get("NotResource").is_some();
    let element = if is_negated { "NotResource" } else { "Resource" };
    if is_negated && mapping.has_prefixes() {
        return Err("NotResource cannot be limited to a prefix".to_owned());
    }
    let mut resources = Vec::new();
    for resource in items(&statement[element]) {
        let found = resource.as_str().and_then(|arn| resources_in_target(mapping, arn));
        resources.extend(found.ok_or_else(|| format!("the resource {resource} has no equal in the target"))?);
    }
    if resources.is_empty() {
        return Ok(None);
    }
    if is_allow(statement) && mapping.had_objects {
        return Err(format!("it {REACHES_OLDER_OBJECTS}"));
    }
    if !mapping.prefix.is_empty() && resources.iter().any(|arn| !arn.contains('/')) {
        return Err("it covers the whole bucket, but the target is a prefix".to_owned());
    }
    let conditions = statement["Condition"].to_string().to_ascii_lowercase();
    let renames_keys = mapping.source_prefix != mapping.prefix;
    if renames_keys && conditions.contains("s3:prefix")
        || (renames_keys || mapping.source_bucket != mapping.bucket) && conditions.contains("s3:x-amz-copy-source")
    {
        return Err("its condition names keys of the source".to_owned());
    }
    let mut moved = statement.clone();
    if items(&statement[element]) != resources.as_slice() {
        moved[element] = resources.into();
    }
    if mapping.has_minio_policy {
        moved = translate_bucket_statement(&moved).ok_or("it is not as MinIO writes it")?;
    }
    Ok(Some(moved))
}

/// Returns the ARNs that cover the same things in the target; `None` if no ARNs do exactly that.
fn resources_in_target(mapping: &Mapping<'_>, arn: &str) -> Option<Vec<String>> {
    let path = if arn == "*" { arn } else { arn.strip_prefix("arn:")?.splitn(5, ':').nth(4)? };
    let bucket = format!("{ARN}{}", mapping.bucket);
    let (covers_bucket, pattern) = match path.split_once('/') {
        Some((name, pattern)) if name == mapping.source_bucket => (false, pattern),
        None if path == mapping.source_bucket => return Some(vec![bucket]),
        // MinIO accepts `photos*` for a bucket with its objects.
        None if mapping.source_bucket.starts_with(path.strip_suffix('*')?) => (true, "*"),
        _ => return None,
    };
    if mapping.source_prefix.contains(SPECIAL) || mapping.prefix.contains(SPECIAL) {
        return None;
    }
    let (literal, variable) = pattern.split_at(pattern.find(SPECIAL).unwrap_or(pattern.len()));
    let rest = match pattern.strip_prefix(mapping.source_prefix) {
        Some(rest) => rest,
        None if variable.is_empty() || !mapping.source_prefix.starts_with(literal) => return Some(Vec::new()),
        None if variable == "*" => variable,
        None => return None,
    };
    let objects = format!("{bucket}/{}{rest}", mapping.prefix);
    Some(if covers_bucket { vec![bucket, objects] } else { vec![objects] })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{ARN, Mapping, moved, resources_in_target};

    fn mapping() -> Mapping<'static> {
        Mapping { source_bucket: "old", source_prefix: "a/b/", bucket: "new", prefix: "c/", ..Mapping::default() }
    }

    #[test]
    fn a_resource_covers_the_same_keys_in_the_target_or_is_refused() {
        for (path, expected) in [
            ("old", Some("new")),
            ("old*", Some("new new/c/*")),
            ("old/*", Some("new/c/*")),
            ("old/a/*", Some("new/c/*")),
            ("old/a/b/${aws:username}/*", Some("new/c/${aws:username}/*")),
            ("old/a/", Some("")),
            ("old/x/*", Some("")),
            ("old/*.jpg", None),
            ("old/?/b/*", None),
            ("older/*", None),
        ] {
            let found = resources_in_target(&mapping(), &format!("{ARN}{path}"));
            assert_eq!(found.map(|arns| arns.join(" ").replace(ARN, "")).as_deref(), expected, "{path}");
        }
        assert_eq!(resources_in_target(&Mapping { prefix: "*/", ..mapping() }, "arn:aws:s3:::old/*"), None);
    }

    #[test]
    fn a_statement_that_would_change_its_meaning_is_refused() {
        for statement in [
            json!({"Effect": "Allow", "Resource": "arn:aws:s3:::old"}),
            json!({"Effect": "Allow", "NotResource": "arn:aws:s3:::old/a/b/secret"}),
            json!({"Effect": "Deny", "Resource": "arn:aws:s3:::old"}),
            json!("no statement"),
        ] {
            assert!(moved(&mapping(), &statement).is_err(), "{statement}");
        }
        let listing = json!({"Resource": "arn:aws:s3:::old", "Condition": {"StringLike": {"s3:prefix": "a"}}});
        assert!(moved(&Mapping { prefix: "", ..mapping() }, &listing).is_err());
    }
}
