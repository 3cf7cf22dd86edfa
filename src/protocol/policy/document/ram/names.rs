//! The names that RAM gives to resources and principals.

use cairn_types::AccountId;

use crate::Principal;
use crate::arn::{AcceptedArns, S3_ARN};
use crate::document::elements::{Elements, Scalars, texts};
use crate::document::json::Json;
use crate::document::policy::Attached;
use crate::document::principals::{parse_canonical, parse_number};
use crate::document::{NamedPrincipal, PolicyError};
use crate::pattern::{Casing, Glob, Pattern, Syntax};

/// A value of `Resource`, such as `acs:oss:*:*:bucket/key`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::document) struct RamResource {
    /// A pattern for the short form of ARNs. RAM has no namespaces.
    pub(in crate::document) pattern: Pattern,
    /// The account that must own the bucket. `None` stands for any account.
    owner: Option<AccountId>,
}

impl RamResource {
    /// Returns the patterns for one value; `None` if the value is malformed or could never match.
    pub(in crate::document) fn parse(text: &str, attached: Attached<'_>) -> Option<Vec<Self>> {
        let text = if matches!(text, "acs:oss:*" | "acs:oss:*:*") { "acs:oss:*:*:*" } else { text };
        let fields: Vec<&str> = text.splitn(5, ':').collect();
        let (arns, owner) = match (&fields[..], attached) {
            (["*"], _) => (vec![text.to_owned()], None),
            // A bucket's policy covers only its own bucket, so the region and the account cannot narrow it.
            (["acs", "oss", _, _, path], Attached::ToBucket(bucket)) => {
                let (glob, name) = (Glob::parse(path), bucket.name.as_str());
                let reaches_bucket = glob.matches(name) || glob.matches_some_with(&format!("{name}/"));
                (vec![storage_arn(path).filter(|_| reaches_bucket)?], None)
            }
            (["acs", service, "" | "*", account, path], Attached::ToIdentity) => {
                let owner = if matches!(*account, "" | "*") { None } else { Some(parse_number(account)?) };
                let account = if owner.is_some() { *account } else { "*" };
                match *service {
                    "oss" => (vec![storage_arn(path)?], owner),
                    "kms" => (vec![format!("arn:aws:kms:*:{account}:{path}")], None),
                    // A role can have a path here, which RAM leaves out.
                    "ram" => {
                        let paths = [(*path).to_owned(), path.replacen('/', "/*/", 1)];
                        (paths.map(|path| format!("arn:aws:iam::{account}:{path}")).to_vec(), None)
                    }
                    _ => return None,
                }
            }
            _ => return None,
        };
        let syntax = Syntax { has_wildcards: true, has_variables: false };
        arns.iter().map(|arn| Some(Self { pattern: Pattern::parse(arn, syntax, Casing::Exact).ok()?, owner })).collect()
    }

    /// Returns whether the resource can belong to the named account. A decision knows only the number of the caller's
    /// account, so every other number stands for all other accounts.
    pub(in crate::document) fn fits_owner(&self, caller: &Principal, arns: AcceptedArns<'_>) -> bool {
        let own = caller.account().map(|(_, number)| number);
        self.owner.is_none() || (self.owner == own) != arns.is_foreign
    }
}

/// Returns the ARN for `bucket` or `bucket/key`. `bucket/` means the bucket too.
fn storage_arn(path: &str) -> Option<String> {
    let path = match path.split_once('/').unwrap_or((path, "")) {
        ("", _) => return None,
        // A wildcard also matches slashes. Without its slash, `*/` would cover all objects.
        (bucket, "") if !bucket.contains(['*', '?']) => bucket,
        _ => path,
    };
    Some(format!("{S3_ARN}::{path}"))
}

/// Reads the list of a bucket's policy, or `{"RAM": …, "Service": …}` as in a trust policy.
///
/// # Errors
/// Fails if a value is not a valid principal.
pub(in crate::document) fn principals(json: Json) -> Result<Vec<NamedPrincipal>, PolicyError> {
    let kinds: Vec<(String, Json)> = match json {
        Json::List(list) if list.is_empty() => return Ok(vec![NamedPrincipal::Everyone]),
        json @ Json::Object(_) => Elements::of("Principal", json)?.into_all().collect(),
        json => vec![("RAM".to_owned(), json)],
    };
    let mut named = Vec::new();
    for (kind, json) in kinds {
        for text in texts("Principal", json, Scalars::TextOnly)? {
            named.push(match kind.as_str() {
                "RAM" => principal(&text).ok_or_else(|| {
                    let has_uid = text.split(':').any(|part| part.len() > 12 && part.parse::<u64>().is_ok());
                    if has_uid { PolicyError::AlibabaUid { text } } else { PolicyError::Principal { text } }
                })?,
                "Service" => NamedPrincipal::Service(text),
                _ => return Err(PolicyError::Principal { text: kind }),
            });
        }
    }
    if named.is_empty() { Err(PolicyError::Empty { name: "Principal".to_owned() }) } else { Ok(named) }
}

/// Reads one principal in the spelling of RAM or of AWS.
pub(in crate::document) fn principal(text: &str) -> Option<NamedPrincipal> {
    let Some(rest) = text.strip_prefix("acs:ram::").or_else(|| text.strip_prefix("arn:sts::")) else {
        return parse_canonical(text).or_else(|| NamedPrincipal::parse_aws(text));
    };
    let (account, who) = rest.split_once(':')?;
    NamedPrincipal::parse_aws(&match who.strip_prefix("assumed-role/").map(|session| session.strip_suffix("/*")) {
        Some(Some(role)) => format!("arn:aws:iam::{account}:role/{role}"),
        Some(None) => format!("arn:aws:sts::{rest}"),
        None => format!("arn:aws:iam::{rest}"),
    })
}
