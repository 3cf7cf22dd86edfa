//! The ARN by which a policy names a user, a role, or one session of a role.

use cairn_types::AccountId;

use super::{NamedPrincipal, ram};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ArnForm {
    /// `arn:aws:iam::ACCOUNT:user/PATH/NAME`
    User,
    /// `arn:aws:iam::ACCOUNT:role/PATH/NAME`
    Role,
    /// `arn:aws:sts::ACCOUNT:assumed-role/NAME/SESSION`
    Session,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedHolder {
    pub account: AccountId,
    pub form: ArnForm,
    /// In the spelling of AWS, also in a RAM policy.
    pub arn: String,
}

impl NamedHolder {
    /// Reads a principal in the spelling of AWS or of RAM. Returns `None` unless it names a user or role.
    pub fn parse(text: &str) -> Option<Self> {
        match ram::principal(text)? {
            NamedPrincipal::Role { named, .. } => Some(named),
            user @ NamedPrincipal::User { account, .. } => {
                Some(Self { account, form: ArnForm::User, arn: user.user_arn()? })
            }
            _ => None,
        }
    }

    /// Returns the name of the user or role.
    pub fn name(&self) -> &str {
        let mut parts = self.arn.split('/');
        if self.form == ArnForm::Session { parts.nth(1) } else { parts.next_back() }.unwrap_or_default()
    }

    /// Returns whether this names the user or role with the ARN `holder`. The ARN of a session leaves out the path.
    pub fn names(&self, holder: &str) -> bool {
        if self.form != ArnForm::Session {
            return self.arn == holder;
        }
        self.session().is_some_and(|session| !session.contains('/'))
            && holder.starts_with(&format!("arn:aws:iam::{}:role/", self.account))
            && holder.rsplit('/').next() == Some(self.name())
    }

    pub(super) fn session(&self) -> Option<&str> {
        self.arn.splitn(3, '/').nth(2).filter(|_| self.form == ArnForm::Session)
    }

    /// Returns the text that stands for this ARN once its holder is gone: the id, or `ID:SESSION` for a session.
    pub(super) fn by_id(&self, id: &str) -> String {
        self.session().map_or_else(|| id.to_owned(), |session| format!("{id}:{session}"))
    }

    /// Returns an ARN of the same form that no holder can have, because no name has a `#`.
    pub(super) fn spare_arn(&self, id: &str) -> String {
        let start = self.arn.split('/').next().unwrap_or_default();
        self.session().map_or_else(|| format!("{start}/#{id}"), |session| format!("{start}/#{id}/{session}"))
    }
}
