//! Sessions of roles, for callers with credentials and for bearers of an OIDC token.

use cairn_model::admin::AdminError;
use cairn_model::identity::documents::DEFAULT_ROLE_KIND;
use cairn_model::identity::{FirstCaller, Identity, Permissions, RoleSource, Source, Token, has_minio_mark};
use cairn_policy::{AccessedResource, Action, Issuer, Principal, SessionCaller};
use cairn_s3::S3Error;

use super::{Answer, Lifetime, Sts};
use crate::call::{CallValues, denial};
use crate::limits::{CHAINED_SECONDS_MAX, MINIO_SESSION_SECONDS_MAX, SESSION_SECONDS_DEFAULT};
use crate::oidc::{CalledProvider, WebToken, invalid_token};
use crate::store::{Holder, Transaction, add_tags, find_role, has_key, provider_name};

const SESSION_NAME: &str = "RoleSessionName";
const SESSION_NAME_MAX: usize = 64;
/// The AWS CLI requires a role, so scripts for MinIO give it one such as `arn:xxx:xxx:xxx:xxxx`.
const NO_ROLE_PREFIX: &str = "arn:x";

/// Returns the name of a session for a person. Unless that name is the person's `unique` id, it ends with a hash of the
/// id, so that policies and logs can tell two people with similar names apart.
pub fn session_name_of(shown: Option<&str>, unique: &str) -> String {
    let allowed = |sign: char| if sign.is_ascii_alphanumeric() || "+=,.@-".contains(sign) { sign } else { '_' };
    let mut name: String = shown.unwrap_or(unique).chars().map(allowed).take(SESSION_NAME_MAX).collect();
    if name != unique || name.len() < 2 {
        let hash = hex::encode(&ring::digest::digest(&ring::digest::SHA256, unique.as_bytes()).as_ref()[..4]);
        name.truncate(SESSION_NAME_MAX - 1 - hash.len());
        name += &format!("-{hash}");
    }
    name
}

impl Sts<'_> {
    pub(super) async fn assume_role(self) -> Answer {
        let Some(arn) = self.named_role().await?.filter(|arn| !arn.starts_with(NO_ROLE_PREFIX)) else {
            return self.assume_own_rights().await;
        };
        let (asked, seconds_max) = self.ask_for_role(arn).await?;
        // The role is Cairn's own, and so is its session.
        Self { is_from_minio: false, ..self }.issue_for_role(asked, seconds_max).await
    }

    /// Returns `RoleArn`, unless it is a placeholder. SDKs demand a role and MinIO ignores it, so people invent one. A
    /// text that names an account of this cluster is meant as a role: a misspelled name must not give other rights.
    async fn named_role(&self) -> Result<Option<&str>, AdminError> {
        let arn = self.call.parameters.nonempty("RoleArn");
        let Some(text) = arn.filter(|_| self.is_from_minio) else { return Ok(arn) };
        let is_number = |field: &&str| field.len() == 12 && field.bytes().all(|byte| byte.is_ascii_digit());
        let Some(number) = text.split(':').find(is_number) else { return Ok(None) };
        match Transaction::of(&self.iam.model, number).await {
            Err(AdminError::NotFound(_)) => Ok(None),
            found => found.map(|_| arn),
        }
    }

    /// Checks that the caller may assume a role. Returns the session, and the most seconds that it may last.
    pub(super) async fn ask_for_role(&self, arn: &str) -> Result<(AskedSession, u64), S3Error> {
        let (caller, parameters) = (self.call.signer()?, self.call.parameters);
        if caller.is_service_account() {
            // The session would escape the service account's policy and expiry.
            return Err(AdminError::Denied("A service account cannot assume a role".to_owned()).into());
        }
        let mut token = Token {
            name: self.session_name(SESSION_NAME, SESSION_NAME_MAX)?,
            tags: parameters.tags()?,
            transitive_keys: parameters.list("TransitiveTagKeys")?,
            key_expires: caller.key_expires(),
            ..Token::default()
        };
        pass_tags_on(caller.token(), &mut token)?;
        let is_federated =
            matches!(caller.principal(), Principal::Session(own) if matches!(own.issuer, Issuer::Federation { .. }));
        // A missing role gets the same answer as one that does not trust the caller.
        let found = find_role(&self.iam.model, arn).await?.filter(|_| !is_federated);
        let (store, role) = found.ok_or_else(|| denial(caller.permissions(), Action::AssumeRole, arn))?;
        // This must follow the role's read, or a revoked caller could get the new count of revocations.
        let caller = self.iam.model.identities().confirm(caller).await?;
        let mut values = self.call.values();
        values.parameters.push(("ExternalId", parameters.get("ExternalId")));
        if role.row.role.mark.is_some() {
            // Unlike other sessions, that of an administrator must not outlive the person's own credentials.
            token.assumed_by = first_caller(&caller);
        }
        let asked = AskedSession { store, role, token };
        asked.require(caller.permissions(), Action::AssumeRole, values)?;
        let is_chained = matches!(caller.principal(), Principal::Session(_));
        let seconds_max = if is_chained { CHAINED_SECONDS_MAX } else { asked.role.row.role.session_seconds_max };
        Ok((asked, seconds_max))
    }

    /// `parameter` has the token of the provider.
    pub(super) async fn assume_role_with_web_identity(self, parameter: &str) -> Answer {
        let (model, parameters) = (&self.iam.model, self.call.parameters);
        let web_token = WebToken::parse(parameters.required(parameter)?)?;
        if let Some(configuration) = self.named_configuration().await? {
            return Box::pin(self.sign_in_through(configuration, web_token)).await;
        }
        let arn = match self.named_role().await? {
            Some(arn) => Some(arn.to_owned()),
            None => {
                Transaction::of_root(model).await?.text(DEFAULT_ROLE_KIND, provider_name(web_token.issuer())).await?
            }
        };
        let Some(arn) = arn else {
            let missing = || AdminError::Invalid("RoleArn is missing, and the provider has no default role".to_owned());
            let configuration = self.configuration_with_claim().await?.ok_or_else(missing)?;
            return Box::pin(self.sign_in_through(configuration, web_token)).await;
        };
        let action = Action::AssumeRoleWithWebIdentity;
        let (store, role) = find_role(model, &arn)
            .await?
            .ok_or_else(|| denial(&Permissions::bare(Principal::Anonymous), action, &arn))?;
        let provider =
            store.find_provider(web_token.issuer()).await?.filter(|provider| provider.url == web_token.issuer());
        let provider = provider
            .ok_or_else(|| invalid_token("the role's account has no provider whose URL equals the claim iss"))?;
        let provider_arn = store.arn_of_provider(&provider.url);
        let provider = CalledProvider::of(&store, provider).await?;
        let keys = self.iam.provider_keys.for_token(model, &provider_arn, &provider, &web_token).await?;
        let identity = web_token.verify(&keys, &provider.settings.client_ids, store.now())?;

        // MinIO's SDKs send no name unless they also send a role.
        let name =
            parameters.nonempty(SESSION_NAME).map(|_| self.session_name(SESSION_NAME, SESSION_NAME_MAX)).transpose()?;
        let mut token = Token {
            name: name.unwrap_or_else(|| "web-identity".to_owned()),
            provider: provider_arn.clone(),
            ..identity.token
        };
        let is_marked = has_minio_mark(&role.row);
        let sts = Self { is_from_minio: self.is_from_minio || is_marked, ..self };
        if sts.is_from_minio {
            token.claims.extend(web_token.minio_claims());
        }
        let seconds_max = if is_marked { MINIO_SESSION_SECONDS_MAX } else { role.row.role.session_seconds_max };
        let mut values = self.call.values();
        let asked = AskedSession { store, role, token };
        values.web_session = Some(&asked.token);
        asked.require(&Permissions::bare(Principal::WebIdentity(provider_arn.clone())), action, values)?;
        let mut xml = sts.issue_for_role(asked, seconds_max).await?;
        xml.remark("SubjectFromWebIdentityToken", &identity.subject).remark("Audience", &identity.client_id);
        xml.text("Provider", &provider_arn);
        Ok(xml)
    }

    async fn issue_for_role(&self, asked: AskedSession, seconds_max: u64) -> Answer {
        let (store, token, session) = asked.into_session();
        let lifetime = Lifetime { default: SESSION_SECONDS_DEFAULT, max: seconds_max };
        let mut xml = self.issue(&store, token, lifetime).await?;
        xml.open("AssumedRoleUser").optional("Arn", session.arn().as_deref());
        xml.optional("AssumedRoleId", session.unique_id().as_deref()).close();
        Ok(xml)
    }
}

pub(super) struct AskedSession {
    store: Transaction,
    role: Holder,
    token: Token,
}

impl AskedSession {
    /// Returns the role's account, the token with the role as its source, and the caller that the token stands for.
    pub(super) fn into_session(self) -> (Transaction, Token, Principal) {
        let Self { store, role, token } = self;
        let issuer =
            Issuer::Role { path: role.path().to_owned(), name: role.name.clone(), role_id: role.row.id.clone() };
        let (id, account) = (store.account.id.clone(), store.account.row.account);
        let session = Principal::Session(Box::new(SessionCaller { id, account, name: token.name.clone(), issuer }));
        let source =
            Source::Role(RoleSource { name: role.name, id: role.row.id, revocations: role.row.role.revocations });
        (store, Token { source, ..token }, session)
    }

    /// Checks that the caller may assume the role, and may tag the session if it has tags.
    fn require<'a>(
        &'a self,
        caller: &Permissions,
        action: Action,
        mut values: CallValues<'a>,
    ) -> Result<(), AdminError> {
        values.parameters.push((SESSION_NAME, Some(&self.token.name)));
        (values.tags, values.resource_tags) = (self.token.tags.clone(), self.role.row.tags.clone());
        let (arn, trust) = (self.store.arn_of(&self.role), self.role.effective_trust()?);
        let role = AccessedResource::Role { arn: &arn, owner: &self.store.account.id, trust: &trust };
        values.require(caller, action, role)?;
        self.store.guard_assuming(&self.role, &caller.principal)?;
        if values.tags.is_empty() { Ok(()) } else { values.require(caller, Action::TagSession, role) }
    }
}

fn first_caller(caller: &Identity) -> Option<FirstCaller> {
    let source = caller.token().map(|token| token.source.clone()).or_else(|| caller.key().cloned().map(Source::Key))?;
    Some(FirstCaller { account: caller.principal().account()?.0.clone(), source })
}

/// Adds the transitive tags of the calling session, which the next session cannot replace.
fn pass_tags_on(from: Option<&Token>, to: &mut Token) -> Result<(), AdminError> {
    let is_sent = |key: &String| has_key(to.tags.iter().map(|(key, _)| key), key);
    if !to.transitive_keys.iter().all(is_sent) {
        return Err(AdminError::Invalid("each of TransitiveTagKeys must be the key of one of Tags".to_owned()));
    }
    let Some(from) = from else { return Ok(()) };
    let passed: Vec<_> = from.tags.iter().filter(|(key, _)| has_key(&from.transitive_keys, key)).cloned().collect();
    if let Some((key, _)) = passed.iter().find(|(key, _)| is_sent(key)) {
        return Err(AdminError::Invalid(format!("the tag '{key}' is transitive, and cannot be set again")));
    }
    to.transitive_keys.extend(passed.iter().map(|(key, _)| key.clone()));
    add_tags(&mut to.tags, &passed)
}
