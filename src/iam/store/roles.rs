//! The settings that only roles have, and the look-up of roles and users by their ARNs.

use cairn_model::Model;
use cairn_model::admin::{AdminError, RoleName};
use cairn_policy::{KeptPolicy, KeptUser, NamedPrincipal, PolicyError, TrustPolicy};
use cairn_runtime::boxed;
use cairn_types::record::Record;

use super::transaction::decode;
use super::{Holder, HolderKind, Transaction, check_size};
use crate::limits::{ROLE_SESSION_SECONDS, TRUST_CHARACTERS_MAX};

impl Holder {
    pub fn trust_text(&self) -> Result<String, AdminError> {
        Ok(decode::<KeptPolicy>(self.row.role.trust.clone())?.text)
    }

    pub fn trust(&self) -> Result<TrustPolicy, AdminError> {
        decode::<KeptPolicy>(self.row.role.trust.clone())?.compile_trust().map_err(AdminError::BadPolicy)
    }

    pub fn set_session_seconds(&mut self, seconds: u64) -> Result<(), AdminError> {
        if !ROLE_SESSION_SECONDS.contains(&seconds) {
            let (least, most) = ROLE_SESSION_SECONDS.into_inner();
            return Err(AdminError::Invalid(format!("the longest session of a role has {least} to {most} seconds")));
        }
        self.row.role.session_seconds_max = seconds;
        Ok(())
    }
}

impl Transaction {
    /// Gives a role its trust policy. Each user in it must exist, and a later user of the same name is not trusted.
    #[boxed]
    pub async fn set_trust(&self, role: &mut Holder, document: &str) -> Result<(), AdminError> {
        check_size(document, TRUST_CHARACTERS_MAX, "a trust policy")?;
        let mut kept = KeptPolicy { text: document.to_owned(), users: Vec::new() };
        let policy = kept.compile_trust().map_err(AdminError::BadPolicy)?;
        let arns: Vec<_> = policy.named_principals().filter_map(NamedPrincipal::user_arn).collect();
        for arn in arns {
            match find_user_id(&self.model, &arn).await? {
                Some(user_id) => kept.users.push(KeptUser { arn, user_id }),
                None => return Err(AdminError::BadPolicy(PolicyError::Principal { text: arn })),
            }
        }
        let own_providers = format!("arn:aws:iam::{}:oidc-provider/", self.account.row.account);
        let principals: Vec<_> = policy.named_principals().cloned().collect();
        for principal in principals {
            let text = match principal {
                NamedPrincipal::Session(arn) if is_misspelled_role(&self.model, &arn).await? => arn,
                NamedPrincipal::Federated(arn) if !arn.starts_with(&own_providers) => arn,
                _ => continue,
            };
            return Err(AdminError::BadPolicy(PolicyError::Principal { text }));
        }
        role.row.role.trust = kept.encode();
        Ok(())
    }
}

/// Returns the unique id of the user with this ARN, in any account.
pub async fn find_user_id(model: &Model, arn: &str) -> Result<Option<String>, AdminError> {
    Ok(find_at(model, HolderKind::User, arn).await?.map(|(_, user)| user.row.id))
}

/// Returns the role with this ARN, and its account.
pub async fn find_role(model: &Model, arn: &str) -> Result<Option<(Transaction, Holder)>, AdminError> {
    find_at(model, HolderKind::Role, arn).await
}

/// Returns whether an ARN of a role is malformed, or names an existing role but matches none of its sessions: the
/// path or the case differs, or the name of the session is missing. A `Deny` for it would never apply.
#[boxed]
pub async fn is_misspelled_role(model: &Model, arn: &str) -> Result<bool, AdminError> {
    let fields: Vec<_> = arn.splitn(6, ':').collect();
    let [_, _, _, _, account, resource] = fields[..] else { return Ok(false) };
    let parts: Vec<_> = resource.split('/').collect();
    let (["role", .., name] | ["assumed-role", name, ..]) = parts[..] else { return Ok(false) };
    if (parts[0] == "assumed-role" && parts.len() > 3) || RoleName::parse(name).is_err() {
        return Ok(true);
    }
    let store = match Transaction::of(model, account).await {
        Err(AdminError::NotFound(_)) => return Ok(false),
        store => store?,
    };
    let Some(name) = store.spelling(HolderKind::Role.word(), name).await? else { return Ok(false) };
    let Some(role) = store.find_holder(HolderKind::Role, &name).await? else { return Ok(false) };
    Ok(store.arn_of(&role) != arn && !matches!(parts[..], ["assumed-role", name, _] if name == role.name))
}

#[boxed]
async fn find_at(model: &Model, kind: HolderKind, arn: &str) -> Result<Option<(Transaction, Holder)>, AdminError> {
    let parts = arn.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(':'));
    let parts = parts.filter(|(account, _)| account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit()));
    let Some((account, (_, name))) = parts.and_then(|(account, rest)| Some((account, rest.rsplit_once('/')?))) else {
        let word = kind.word();
        return Err(AdminError::Invalid(format!(
            "the ARN of a {word} has the form arn:aws:iam::ACCOUNT-ID:{word}/NAME"
        )));
    };
    let store = match Transaction::of(model, account).await {
        Err(AdminError::NotFound(_)) => return Ok(None),
        store => store?,
    };
    let holder = store.find_holder(kind, name).await?.filter(|holder| store.arn_of(holder) == arn);
    Ok(holder.map(|holder| (store, holder)))
}
