//! Names a stored access key, so that a later request can act with the rights that the key has by then.

use cairn_types::CanonicalId;
use cairn_types::record::record;

use super::Identity;
use super::token::KeySource;

record! {
    /// The stored access key behind a Swift token, a temporary URL or a pre-authenticated request. It has no secret and
    /// no rights of its own. [`Identities::find_delegate`](super::Identities::find_delegate) looks the key up.
    #[derive(Eq, Hash)]
    pub struct Delegation without unknown {
        1 => pub account: CanonicalId,
        2 => pub key: KeySource,
    }
}

impl Delegation {
    /// Returns `None` for temporary credentials. The key behind them lacks their session policy and their expiry.
    pub fn of(caller: &Identity) -> Option<Self> {
        let key = caller.key().filter(|_| caller.token().is_none())?;
        let (account, _) = caller.principal().account()?;
        Some(Self { account: account.clone(), key: key.clone() })
    }

    /// Returns false for a later key with the same id.
    pub(super) fn names(&self, identity: &Identity) -> bool {
        identity.key() == Some(&self.key) && identity.principal().account().is_some_and(|(id, _)| *id == self.account)
    }
}
