//! Keeps policies from leading into a role that an administrator has marked as `admin` or `viewer`.
//!
//! Such a role admits only the users and providers of its account that its trust policy names one by one. Only an
//! administrator can change the role or them, because a new key of a named user would be a way in.

use cairn_model::admin::AdminError;
use cairn_model::identity::Identity;
use cairn_policy::{Issuer, NamedPrincipal, Principal};
use cairn_runtime::boxed;

use super::{Holder, HolderKind, Transaction};

impl Holder {
    fn trusts_user(&self, id: &str) -> Result<bool, AdminError> {
        let is_user =
            |named: &NamedPrincipal| matches!(named, NamedPrincipal::User { user_id: Some(own), .. } if own == id);
        Ok(self.trust()?.named_principals().any(is_user))
    }

    fn trusts_by_name(&self, arn: &str) -> Result<bool, AdminError> {
        Ok(self.trust()?.named_principals().any(|principal| match principal {
            NamedPrincipal::Session(named) | NamedPrincipal::Federated(named) => named == arn,
            other => other.user_arn().is_some_and(|named| named == arn),
        }))
    }
}

impl Transaction {
    /// Fails if `role` is marked, and trusts the caller only as one of many.
    pub(crate) fn guard_assuming(&self, role: &Holder, caller: &Principal) -> Result<(), AdminError> {
        let is_own = caller.account().is_some_and(|(account, _)| *account == self.account.id);
        let arn = match caller {
            _ if role.row.role.mark.is_none() => return Ok(()),
            Principal::WebIdentity(provider) => Some(provider.clone()),
            // A later user of the same name is somebody else.
            Principal::User { user_id, .. } if is_own && role.trusts_user(user_id)? => caller.arn(),
            Principal::Session(session) if is_own && matches!(session.issuer, Issuer::Directory) => caller.arn(),
            _ => None,
        };
        match arn {
            Some(arn) if role.trusts_by_name(&arn)? => Ok(()),
            _ => Err(AdminError::Denied(
                "A marked role admits only users and providers of its account that its trust policy names".to_owned(),
            )),
        }
    }

    /// Fails if `arn` is a marked role or a way into one, unless the caller is an administrator or changes itself.
    #[boxed]
    pub(crate) async fn guard_change(&self, caller: &Identity, arn: &str) -> Result<(), AdminError> {
        if !self.account.row.administrator || caller.administers() || caller.principal().arn().as_deref() == Some(arn) {
            return Ok(());
        }
        let mut roles = HolderKind::Role.after("");
        while let Some(role) = roles.next(self).await? {
            if role.row.role.mark.is_some() && (self.arn_of(&role) == arn || role.trusts_by_name(arn)?) {
                return Err(AdminError::Denied(format!(
                    "Only an administrator can change {arn}, because it leads to the marked role '{}'",
                    role.name
                )));
            }
        }
        Ok(())
    }
}
