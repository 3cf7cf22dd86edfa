//! Parses the elements `Principal` and `NotPrincipal`. They say to which callers a policy statement applies.

use cairn_types::{AccountId, CanonicalId};

use super::PolicyError;
use super::elements::{Elements, Negatable, Scalars, texts};
use super::json::Json;
use crate::Principal;

/// A principal that is named in a bucket's policy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NamedPrincipal {
    /// `*`: everybody, with or without an account.
    Everyone,
    /// An account, named by its number or its ARN.
    Account(AccountId),
    /// An account, named by its canonical id (64 hexadecimal digits, as in ACLs).
    Canonical(CanonicalId),
    User {
        account: AccountId,
        /// Path and name as in the user's ARN: `/name` or `/path/name`.
        path_and_name: String,
        /// The user's unique id. It is `None` until [`super::BucketPolicy::set_user_ids`] sets it. Without the id, this
        /// entry matches no caller.
        user_id: Option<String>,
    },
    /// A service, such as `s3.amazonaws.com`.
    Service(String),
    /// A role or an identity provider. Cairn has no such callers, so this never matches.
    Nobody,
}

/// How a rule applies to a principal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum PrincipalMatch {
    /// The rule names the principal's account. For a user of that account, an `Allow` counts only if one of the user's
    /// own policies also allows the action.
    Account,
    /// The rule names the principal itself, or everybody.
    Directly,
}

/// The principals that a statement covers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Principals {
    is_negated: bool,
    named: Vec<NamedPrincipal>,
}

impl Principals {
    /// # Errors
    /// Fails if a value is not a valid principal.
    pub(super) fn parse(element: Negatable) -> Result<Self, PolicyError> {
        let Negatable { json, is_negated, .. } = element;
        let named = match json {
            Json::Text(text) if text == "*" => vec![NamedPrincipal::Everyone],
            Json::Text(text) => return Err(PolicyError::Principal { text }),
            json => parse_kinds(json)?,
        };
        Ok(Self { is_negated, named })
    }

    pub(crate) fn named(&self) -> &[NamedPrincipal] {
        &self.named
    }

    /// Sets the unique id of each named user. `id_of` finds it by the user's ARN.
    pub(super) fn set_user_ids(&mut self, id_of: &impl Fn(&str) -> Option<String>) {
        for named in &mut self.named {
            let arn = named.user_arn();
            if let (NamedPrincipal::User { user_id, .. }, Some(arn)) = (named, arn) {
                *user_id = id_of(&arn);
            }
        }
    }

    /// Returns whether the statement covers arbitrary callers, through `*` or `NotPrincipal`.
    pub(crate) fn include_everyone(&self) -> bool {
        self.is_negated || self.named.contains(&NamedPrincipal::Everyone)
    }

    /// Returns how the statement applies to `principal`, or `None` if it does not.
    ///
    /// `NotPrincipal` exempts exactly the principals it names. The ARN of an account exempts the account itself but
    /// none of its users.
    pub(super) fn principal_match(&self, principal: &Principal) -> Option<PrincipalMatch> {
        let principal_match = self.named.iter().filter_map(|named| named.principal_match(principal)).max();
        if self.is_negated {
            (principal_match != Some(PrincipalMatch::Directly)).then_some(PrincipalMatch::Directly)
        } else {
            principal_match
        }
    }
}

impl NamedPrincipal {
    fn principal_match(&self, principal: &Principal) -> Option<PrincipalMatch> {
        let of_account = match principal {
            Principal::Anonymous | Principal::User { .. } => PrincipalMatch::Account,
            Principal::Account { .. } | Principal::Service(_) => PrincipalMatch::Directly,
        };
        let (canonical, number) = match (self, principal.account()) {
            (Self::Everyone, _) => return Some(PrincipalMatch::Directly),
            (Self::Service(name), _) => {
                let is_named = matches!(principal, Principal::Service(service) if service.name == name);
                return is_named.then_some(PrincipalMatch::Directly);
            }
            (_, None) => return None,
            (_, Some(account)) => account,
        };
        let is_named = match self {
            Self::Everyone | Self::Service(_) | Self::Nobody => false,
            Self::Account(named) => *named == number,
            Self::Canonical(named) => named == canonical,
            Self::User { account, user_id, .. } => {
                let is_user = *account == number && user_id.is_some() && user_id.as_deref() == id_of_user(principal);
                return is_user.then_some(PrincipalMatch::Directly);
            }
        };
        is_named.then_some(of_account)
    }

    /// Returns the ARN if this is a user.
    pub fn user_arn(&self) -> Option<String> {
        match self {
            Self::User { account, path_and_name, .. } => Some(format!("arn:aws:iam::{account}:user{path_and_name}")),
            Self::Everyone | Self::Account(_) | Self::Canonical(_) | Self::Service(_) | Self::Nobody => None,
        }
    }

    /// Parses a value of `AWS`: an account's number, the ARN of an account or of one of its users or roles, or `*`.
    fn parse_aws(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::Everyone);
        }
        let Some(rest) = text.strip_prefix("arn:aws:") else { return parse_number(text).map(Self::Account) };
        let (service, rest) = rest.split_once("::")?;
        let (account, who) = rest.split_once(':')?;
        let account = parse_number(account)?;
        let (kind, name) = who.split_once('/').unwrap_or((who, ""));
        let is_name = !name.is_empty() && !name.ends_with('/') && !name.contains(['*', '?', '$']);
        match (service, kind) {
            ("iam", "root") if who == "root" => Some(Self::Account(account)),
            ("iam", "user") if is_name => {
                Some(Self::User { account, path_and_name: format!("/{name}"), user_id: None })
            }
            ("iam", "role") | ("sts", "assumed-role" | "federated-user") if is_name => Some(Self::Nobody),
            _ => None,
        }
    }
}

fn id_of_user(principal: &Principal) -> Option<&str> {
    match principal {
        Principal::User { user_id, .. } => Some(user_id),
        Principal::Anonymous | Principal::Account { .. } | Principal::Service(_) => None,
    }
}

fn parse_number(text: &str) -> Option<AccountId> {
    let is_number = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().ok())?.map(|number| AccountId { number })
}

/// Parses `{"AWS": …, "CanonicalUser": …}`.
fn parse_kinds(json: Json) -> Result<Vec<NamedPrincipal>, PolicyError> {
    let mut named = Vec::new();
    for (kind, json) in Elements::of("Principal", json)?.into_all() {
        let parse: fn(&str) -> Option<NamedPrincipal> = match kind.as_str() {
            "AWS" => NamedPrincipal::parse_aws,
            "CanonicalUser" => parse_canonical,
            "Service" => |name| Some(NamedPrincipal::Service(name.to_owned())),
            "Federated" => |_| Some(NamedPrincipal::Nobody),
            _ => return Err(PolicyError::Principal { text: kind }),
        };
        for text in texts("Principal", json, Scalars::TextOnly)? {
            named.push(parse(&text).ok_or(PolicyError::Principal { text })?);
        }
    }
    if named.is_empty() {
        return Err(PolicyError::Empty { name: "Principal".to_owned() });
    }
    Ok(named)
}

fn parse_canonical(text: &str) -> Option<NamedPrincipal> {
    let is_id = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_id.then(|| NamedPrincipal::Canonical(CanonicalId { digits: text.to_ascii_lowercase() }))
}
