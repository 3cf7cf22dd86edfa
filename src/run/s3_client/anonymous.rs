//! Translates an access level, such as `download`, into statements of a bucket policy. The levels are those of MinIO's
//! command `mc anonymous set`.

use anyhow::Result;
use clap::ValueEnum;
use http::Method;
use serde_json::{Value, json};

use super::{Call, S3Client, bucket_and_key, found};

/// The rights of clients that have no access key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Access {
    /// List, read, write and delete
    Public,
    /// List and read
    Download,
    /// Write and delete
    Upload,
    #[value(alias = "none")]
    Private,
}

/// Sets the anonymous access to `path`, which is `BUCKET` or `BUCKET/PREFIX`. Keeps the statements about other prefixes
/// and other principals. Returns whether the new policy or the bucket's ACL allows any anonymous access.
pub async fn set(client: &S3Client, path: &str, access: Access) -> Result<bool> {
    let mut all = stored_statements(client, path).await?;
    withdraw(&mut all, path);
    all.extend(statements(path, access));
    let call = if all.is_empty() {
        policy_call(Method::DELETE, path)
    } else {
        policy_call(Method::PUT, path).body(json!({"Version": "2012-10-17", "Statement": all}).to_string())
    };
    client.send(call).await?;
    Ok(all.iter().any(allows_anybody) || has_public_acl(client, path).await)
}

/// Returns the level of access that [`set`] has given to a path. Returns `None` if anonymous clients have some access
/// that no level describes.
pub async fn get(client: &S3Client, path: &str) -> Result<Option<Access>> {
    let level = level_of(&stored_statements(client, path).await?, path);
    Ok(if level != Some(Access::Public) && has_public_acl(client, path).await { None } else { level })
}

fn level_of(stored: &[Value], path: &str) -> Option<Access> {
    let public: Vec<_> = stored.iter().filter(|statement| allows_anybody(statement)).collect();
    Access::value_variants().iter().copied().find(|access| {
        let own = statements(path, *access);
        match access {
            Access::Private => public.is_empty(),
            _ => own.iter().all(|one| stored.contains(one)) && !public.iter().any(|other| exceeds(other, &own, path)),
        }
    })
}

/// Returns whether `statement` may allow more on all objects of `path` than the statements of a level do.
fn exceeds(statement: &Value, level: &[Value], path: &str) -> bool {
    let objects = Scope::of(path).objects;
    let covers = |resource: &Value| {
        // `None` stands for `NotResource`.
        resource.as_str().is_none_or(|name| name.split_once('*').is_some_and(|(start, _)| objects.starts_with(start)))
    };
    let allowed: Vec<_> = level.iter().flat_map(|own| list(&own["Action"])).collect();
    list(&statement["Resource"]).iter().any(covers)
        && list(&statement["Action"]).iter().any(|action| !allowed.contains(action))
}

/// Returns whether the bucket's ACL names the group of all users. A caller who cannot read the ACL gets `false`.
async fn has_public_acl(client: &S3Client, path: &str) -> bool {
    let acl = client.text(Call::new(Method::GET, bucket_and_key(path).0).query("acl", "")).await;
    acl.is_ok_and(|document| document.contains("groups/global/AllUsers"))
}

pub fn policy_call(method: Method, path: &str) -> Call {
    Call::new(method, bucket_and_key(path).0).query("policy", "")
}

async fn stored_statements(client: &S3Client, path: &str) -> Result<Vec<Value>> {
    let Some(text) = found(client.text(policy_call(Method::GET, path)).await)? else { return Ok(Vec::new()) };
    Ok(list(&serde_json::from_str::<Value>(&text)?["Statement"]))
}

/// The resources of a path, as a policy names them.
struct Scope {
    bucket: String,
    objects: String,
    /// The policy condition that restricts listings to the prefix. JSON `null` if the path is a bucket without a
    /// prefix.
    listing_condition: Value,
}

impl Scope {
    fn of(path: &str) -> Self {
        let (bucket, prefix) = bucket_and_key(path.trim_end_matches('*'));
        let condition = (!prefix.is_empty()).then(|| json!({"StringEquals": {"s3:prefix": [prefix]}}));
        Self {
            bucket: format!("arn:aws:s3:::{bucket}"),
            objects: format!("arn:aws:s3:::{bucket}/{prefix}*"),
            listing_condition: condition.unwrap_or_default(),
        }
    }
}

fn statements(path: &str, access: Access) -> Vec<Value> {
    let scope = Scope::of(path);
    let mut statements = Vec::new();
    if access != Access::Private && scope.listing_condition.is_null() {
        statements.push(allow(&["s3:GetBucketLocation"], &scope.bucket));
    }
    if matches!(access, Access::Public | Access::Download) {
        let mut listing = allow(&["s3:ListBucket"], &scope.bucket);
        if !scope.listing_condition.is_null() {
            listing["Condition"] = scope.listing_condition;
        }
        statements.extend([listing, allow(&["s3:GetObject"], &scope.objects)]);
    }
    if matches!(access, Access::Public | Access::Upload) {
        let actions = ["s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"];
        statements.push(allow(&actions, &scope.objects));
    }
    statements
}

fn allow(actions: &[&str], resource: &str) -> Value {
    json!({"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": actions, "Resource": [resource]})
}

/// Removes the resources of `path` from all statements that allow anonymous access, including statements that another
/// tool has written. Drops a statement if none of its resources is left.
fn withdraw(statements: &mut Vec<Value>, path: &str) {
    let scope = Scope::of(path);
    statements.retain_mut(|statement| {
        if !allows_anybody(statement) || statement["Resource"].is_null() {
            return true;
        }
        // Every statement that allows listing names the bucket's own ARN, whatever its prefix is. So remove that ARN
        // only from statements whose condition matches this path.
        let lists_the_path = statement["Condition"] == scope.listing_condition;
        let is_withdrawn = |name: &Value| *name == scope.objects || (lists_the_path && *name == scope.bucket);
        statement["Resource"] = list(&statement["Resource"]).into_iter().filter(|name| !is_withdrawn(name)).collect();
        statement["Resource"] != json!([])
    });
}

fn allows_anybody(statement: &Value) -> bool {
    let principal = &statement["Principal"];
    // A RAM policy has a plain list of principals.
    let names_all = [principal, &principal["AWS"]].into_iter().any(|named| list(named).contains(&json!("*")));
    statement["Effect"] == "Allow" && (names_all || !statement["NotPrincipal"].is_null())
}

/// Returns the items of a list. A policy may leave out the brackets around a single item.
fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_else(|| vec![value.clone()])
}
