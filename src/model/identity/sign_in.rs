//! Ties a sign-in to the console, and the links that it makes, to the present terms of its role.
//!
//! A token of STS stays valid when its role stops trusting the caller, as on AWS. A sign-in is no such token: nobody
//! holds its secret, and it stands for the person. So each of its requests repeats the decision of the sign-in.

use std::sync::OnceLock;

use bytes::Bytes;
use cairn_catalog::rows::HolderRow;
use cairn_policy::{
    AccessedResource, Action, ConditionKey, Connection, Fact, KeptPolicy, Principal, RequestContext, TrustPolicy,
    Value, Values,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::{AccountId, UnixMillis};

use super::found::path_of;
use super::permissions::Permissions;
use super::token::Token;

/// The conditions under which a role is assumed.
pub(super) struct RoleTerms {
    arn: String,
    tags: Vec<(String, String)>,
    is_marked: bool,
    session_seconds_max: u64,
    kept_trust: Bytes,
    /// Compiled at the first use, because only sign-ins need it. `None` if it cannot be read.
    trust: OnceLock<Option<TrustPolicy>>,
}

impl RoleTerms {
    pub(super) fn of(account: AccountId, name: &str, row: &HolderRow) -> Self {
        Self {
            arn: format!("arn:aws:iam::{account}:role{}{name}", path_of(row)),
            tags: row.tags.clone(),
            is_marked: row.role.mark.is_some(),
            session_seconds_max: row.role.session_seconds_max,
            kept_trust: row.role.trust.clone(),
            trust: OnceLock::new(),
        }
    }

    /// Returns the end of the longest session that can have begun with `token`.
    pub(super) fn session_end(&self, token: &Token) -> UnixMillis {
        UnixMillis((token.issued.seconds() + self.session_seconds_max) * 1_000)
    }

    /// Checks that the sign-in behind `token` would succeed at the time `at`, and is young enough. `first` is the
    /// caller who has assumed the role; `None` for a sign-in through OIDC.
    pub(super) fn admit(&self, token: &Token, first: Option<&Permissions>, at: UnixMillis) -> Result<(), S3Error> {
        // A share link has a life of its own. Only a sign-in that is young enough can make one.
        if token.is_sign_in && self.session_end(token) <= at {
            return Err(S3ErrorCode::ExpiredToken.into());
        }
        let web_identity = Permissions::bare(Principal::WebIdentity(token.provider.clone()));
        let caller = first.unwrap_or(&web_identity);
        let action = if first.is_some() { Action::AssumeRole } else { Action::AssumeRoleWithWebIdentity };
        let is_foreign = caller.principal.account().is_some_and(|(account, _)| *account != token.account);
        let values = SignInValues { role: self, token, caller, at };
        let is_trusted = self.trust().is_some_and(|trust| {
            let role = AccessedResource::Role { arn: &self.arn, owner: &token.account, trust };
            caller.decide(action, role, &values).is_allowed()
        });
        if is_trusted && !(self.is_marked && is_foreign) {
            return Ok(());
        }
        Err(S3Error::with_message(
            S3ErrorCode::InvalidToken,
            "The person who signed in has lost the right to the role.",
        ))
    }

    fn trust(&self) -> Option<&TrustPolicy> {
        let compile = || {
            let trust = KeptPolicy::decode(self.kept_trust.clone()).ok()?.compile_trust().ok()?;
            Some(if self.is_marked { trust.by_name_only() } else { trust })
        };
        self.trust.get_or_init(compile).as_ref()
    }
}

impl Token {
    /// Returns whether the token is a sign-in to the console, or a share link.
    pub(super) fn is_of_console(&self) -> bool {
        self.is_sign_in || !self.shared_etag.is_empty()
    }
}

/// The condition keys that the call to STS had at the sign-in, with the present time and tags.
struct SignInValues<'a> {
    role: &'a RoleTerms,
    token: &'a Token,
    caller: &'a Permissions,
    at: UnixMillis,
}

impl RequestContext for SignInValues<'_> {
    fn connection(&self) -> Connection {
        Connection::Past
    }

    fn values(&self, key: &ConditionKey) -> Values<'_> {
        match key.fact() {
            Fact::CurrentTime => Values::One(Value::Time(self.at)),
            Fact::EpochTime => Values::One(Value::Number(self.at.seconds())),
            Fact::IsService => Values::One(Value::Bool(false)),
            Fact::Parameter("RoleSessionName") => Values::One(self.token.name.as_str().into()),
            Fact::PrincipalTag => Values::of_tag(&self.caller.tags, key),
            Fact::ResourceTag => Values::of_tag(&self.role.tags, key),
            Fact::RequestTag => Values::of_tag(&self.token.tags, key),
            Fact::TagKeys => Values::of_texts(self.token.tags.iter().map(|(key, _)| key)),
            Fact::Claim(_) | Fact::FederatedProvider => self.token.values(key),
            // Only an LDAP user had temporary credentials when it asked for the role.
            _ if !matches!(self.caller.principal, Principal::Session(_)) => Values::Absent,
            _ => self.token.values(key),
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::RoleSettings;

    use super::{AccountId, HolderRow, KeptPolicy, Record, RoleTerms, S3ErrorCode, Token, UnixMillis};

    const PROVIDER: &str = "arn:aws:iam::000000000001:oidc-provider/login.example.org";

    #[test]
    fn a_sign_in_ends_with_the_longest_session_of_its_role_and_a_link_does_not() {
        let text = format!(
            r#"{{"Statement":{{"Effect":"Allow","Principal":{{"Federated":"{PROVIDER}"}},"Action":"sts:*"}}}}"#
        );
        let trust = KeptPolicy { text, ..KeptPolicy::default() }.encode();
        let role = RoleSettings { trust, session_seconds_max: 3_600, ..RoleSettings::default() };
        let terms = RoleTerms::of(AccountId { number: 1 }, "staff", &HolderRow { role, ..HolderRow::default() });
        let link = Token { provider: PROVIDER.to_owned(), ..Token::default() };
        let sign_in = Token { is_sign_in: true, ..link.clone() };
        let refusal = |token, at| terms.admit(token, None, UnixMillis(at)).err().map(|error| error.code);
        assert_eq!(refusal(&sign_in, 3_599_999), None);
        assert_eq!(refusal(&sign_in, 3_600_000), Some(S3ErrorCode::ExpiredToken));
        assert_eq!(refusal(&link, 3_600_000), None);
    }
}
