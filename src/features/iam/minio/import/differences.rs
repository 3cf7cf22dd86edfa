//! Deals with the requests that need other rights here than on MinIO. A further statement makes up for a difference
//! where it can do so exactly. The other differences get a note.

use cairn_model::identity::Permissions;
use cairn_policy::{Action, ActionSet, actions_matching};
use serde_json::{Value, json};

use super::policy::items;

const ACL_CHANGES: &str = "s3:Put*Acl";

/// The key of a tag that each imported user gets. Its value has no meaning.
pub(super) const IGNORE_ACLS_TAG: &str = "ignore-acls";

/// The canned ACLs that grant nothing to a third party.
const PRIVATE_ACLS: [&str; 3] = ["bucket-owner-full-control", "bucket-owner-read", "private"];

/// A policy that allows the first action without the second one gets the note.
const NOTES: [(Action, Action, &str); 4] = [
    (Action::PutObject, Action::PutObjectAcl, "an upload with an ACL that shares needs s3:PutObjectAcl here"),
    (Action::PutObject, Action::PutObjectTagging, "an upload with tags needs s3:PutObjectTagging here"),
    (Action::GetObject, Action::GetObjectTagging, "a copy of a tagged object needs s3:GetObjectTagging here"),
    (Action::DeleteObjectVersion, Action::DeleteObject, "s3:DeleteObjectVersion works without s3:DeleteObject here"),
];

pub(super) const ACLS_IGNORED: &str = "as on MinIO, ACLs share nothing";
const ACLS_REFUSED: &str = "an ACL such as public-read, which MinIO ignores, is refused";

/// Returns whether the gateway must keep the caller from sharing through ACLs. A policy cannot do that well: it sees no
/// ACL document, and it can only refuse an upload with `public-read`, which MinIO accepts and keeps private.
pub fn ignores_acls(caller: &Permissions) -> bool {
    // `aws:PrincipalTag` compares keys in the same way.
    caller.tags.iter().any(|(key, _)| key.chars().flat_map(char::to_lowercase).eq(IGNORE_ACLS_TAG.chars()))
}

/// Completes the translated statements of an identity's policy.
pub(super) fn complete_identity_policy(statements: &mut Vec<Value>, notes: &mut Vec<String>) {
    let (allowed, denied) = (actions_of(statements, "Allow"), actions_of(statements, "Deny"));
    // Another policy of the user can allow ACLs, and an ACL would let anonymous requests pass this policy's `Deny`.
    let needs_guard = overlaps(allowed, ACL_CHANGES) || overlaps(denied, "s3:*");
    if allowed.contains(Action::PutObject) {
        statements.push(upload_rights());
    }
    if needs_guard || allowed.contains(Action::PutObject) {
        // The policy can later be attached to somebody without the tag, such as a user from LDAP.
        let mut guard = acl_guard(&["*".to_owned()]);
        guard["Condition"]["Null"] = json!({format!("aws:PrincipalTag/{IGNORE_ACLS_TAG}"): "true"});
        statements.push(guard);
        notes.push(ACLS_IGNORED.to_owned());
    }
    notes.extend(notes_about(statements));
    // MinIO lists the buckets on which the caller has one of these two rights.
    let sees_buckets = allowed.contains(Action::ListBucket) || allowed.contains(Action::GetBucketLocation);
    if sees_buckets && !statements.iter().any(lists_all_buckets) {
        notes.push("ListBuckets needs s3:ListAllMyBuckets on all buckets here".to_owned());
    }
}

/// Completes the translated statements of a bucket's policy, which apply within `resources`. Returns the notes.
pub fn complete_bucket_policy(statements: &mut Vec<Value>, resources: &[String]) -> Vec<String> {
    let mut notes = vec!["as on MinIO, it decides only for anonymous requests".to_owned()];
    if overlaps(actions_of(statements, "Allow"), ACL_CHANGES) {
        let mut guard = acl_guard(resources);
        guard["Principal"] = json!("*");
        guard["Condition"]["StringEquals"] = json!({"aws:PrincipalType": "Anonymous"});
        statements.push(guard);
        notes.push(ACLS_REFUSED.to_owned());
    }
    if actions_of(statements, "Allow").contains(Action::PutObject) {
        notes.extend(notes_about(statements));
    }
    notes
}

/// MinIO has no ACLs, so nobody can share an object through one.
fn acl_guard(resources: &[String]) -> Value {
    let shares = json!({"StringNotEquals": {"s3:x-amz-acl": PRIVATE_ACLS}});
    json!({"Effect": "Deny", "Action": [ACL_CHANGES], "Resource": resources, "Condition": shares})
}

/// On MinIO, `s3:PutObject` is enough for an upload with tags or an ACL. This statement can name all buckets: only
/// uploads have `s3:ObjectCreationOperation`, and each of them needs `s3:PutObject` on its key too.
fn upload_rights() -> Value {
    let actions = [Action::PutObjectAcl.as_str(), Action::PutObjectTagging.as_str()];
    let in_upload = json!({"Null": {"s3:ObjectCreationOperation": "false"}});
    json!({"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"], "Condition": in_upload})
}

fn notes_about(statements: &[Value]) -> Vec<String> {
    let (allowed, denied) = (actions_of(statements, "Allow"), actions_of(statements, "Deny"));
    let lacking = NOTES.iter().filter(|(has, lacks, _)| allowed.contains(*has) && !allowed.contains(*lacks));
    let stops_uploads = denied.contains(Action::PutObjectTagging) && !denied.contains(Action::PutObject);
    let of_deny = stops_uploads.then_some("the Deny of s3:PutObjectTagging also stops uploads with tags here");
    lacking.map(|(.., note)| *note).chain(of_deny).map(str::to_owned).collect()
}

fn lists_all_buckets(statement: &Value) -> bool {
    actions_of(std::slice::from_ref(statement), "Allow").contains(Action::ListAllMyBuckets)
        && items(statement.get("Resource")).iter().any(|resource| resource == "*" || resource == "arn:aws:s3:::*")
}

fn overlaps(actions: ActionSet, pattern: &str) -> bool {
    actions_matching(pattern).iter().any(|action| actions.contains(action))
}

/// Returns the actions that any statement with this effect covers, whatever its resources and conditions.
fn actions_of(statements: &[Value], effect: &str) -> ActionSet {
    let named = |element: &Value| -> ActionSet {
        items(Some(element)).iter().filter_map(Value::as_str).flat_map(|text| actions_matching(text).iter()).collect()
    };
    let covered = statements.iter().filter(|statement| statement["Effect"] == effect).map(|statement| {
        statement.get("NotAction").map_or_else(|| named(&statement["Action"]), |except| named(except).complement())
    });
    covered.fold(ActionSet::default(), ActionSet::union)
}
