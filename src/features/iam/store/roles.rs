//! The settings that only roles have, and the look-up of a role by its ARN.

use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_policy::{KeptPolicy, NamedPrincipal, PolicyError, TrustPolicy};
use cairn_runtime::boxed;
use cairn_types::record::Record;

use super::transaction::decode;
use super::{Holder, HolderKind, Principals, Transaction, check_size};
use crate::limits::{ROLE_SESSION_SECONDS, TRUST_CHARACTERS_MAX};

impl Holder {
    /// Returns the trust policy in its stored form. [`Principals::show`] makes the text for clients.
    pub fn kept_trust(&self) -> Result<KeptPolicy, AdminError> {
        decode(self.row.role.trust.clone())
    }

    pub fn trust(&self) -> Result<TrustPolicy, AdminError> {
        self.kept_trust()?.compile_trust().map_err(AdminError::BadPolicy)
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
    /// Gives a role its trust policy. Each user and role in it must exist, and a later namesake is not trusted.
    #[boxed]
    pub async fn set_trust(&self, role: &mut Holder, document: &str) -> Result<(), AdminError> {
        check_size(document, TRUST_CHARACTERS_MAX, "a trust policy")?;
        let earlier = role.kept_trust().unwrap_or_default();
        let mut principals = Principals::new(&self.model);
        let mut kept = principals.take_over(Some(self), &earlier, document).await?;
        let policy = kept.compile_trust().map_err(AdminError::BadPolicy)?;
        principals.bind(Some(self), &earlier, &mut kept).await?;
        let own_providers = self.arn("oidc-provider/");
        for principal in policy.named_principals() {
            if let NamedPrincipal::Federated(arn) = principal
                && !arn.starts_with(&own_providers)
            {
                return Err(AdminError::BadPolicy(PolicyError::Principal { text: arn.clone() }));
            }
        }
        role.row.role.trust = kept.encode();
        Ok(())
    }
}

/// Returns the role with this ARN, and its account.
#[boxed]
pub async fn find_role(model: &Model, arn: &str) -> Result<Option<(Transaction, Holder)>, AdminError> {
    let parts = arn.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(':'));
    let parts = parts.filter(|(account, _)| account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit()));
    let Some((account, (_, name))) = parts.and_then(|(account, rest)| Some((account, rest.rsplit_once('/')?))) else {
        return Err(AdminError::Invalid("the ARN of a role has the form arn:aws:iam::ACCOUNT-ID:role/NAME".to_owned()));
    };
    let store = match Transaction::of(model, account).await {
        Err(AdminError::NotFound(_)) => return Ok(None),
        store => store?,
    };
    let role = store.find_holder(HolderKind::Role, name).await?.filter(|role| store.arn_of(role) == arn);
    Ok(role.map(|role| (store, role)))
}
