//! Issues and opens session tokens, and keeps the last ones open.

use std::sync::Arc;

use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;

use super::super::found::Session;
use super::super::lookup::{LookupError, SessionSource, Subject};
use super::super::permissions::{Permissions, compile};
use super::super::token::{FirstCaller, KeyPrefix, TemporaryCredentials, Token};
use super::{Identities, Identity};
use crate::limits::{IDENTITY_FIRST_WAIT_MAX, SESSIONS_KEPT_MAX};

pub(super) struct KeptSession {
    session: Arc<Session>,
    subject: Subject,
    /// The identity of the source, from which `identity` was made.
    source: Arc<Identity>,
    identity: Arc<Identity>,
}

impl Identities {
    /// Seals a token. Writes nothing.
    pub fn issue(&self, token: &Token) -> Result<TemporaryCredentials, S3Error> {
        self.issue_with(KeyPrefix::Aws, token)
    }

    pub fn issue_with(&self, prefix: KeyPrefix, token: &Token) -> Result<TemporaryCredentials, S3Error> {
        self.0
            .token_key
            .seal(&self.0.context.entropy, prefix, token)
            .ok_or_else(|| S3ErrorCode::PackedPolicyTooLarge.into())
    }

    /// Returns the identity behind the access key and the session token of a request, if it may be used now.
    pub async fn find_usable(&self, id: &str, token: Option<&str>) -> Result<Arc<Identity>, S3Error> {
        let identity = match token {
            Some(token) if KeyPrefix::is_temporary(id) => Box::pin(self.find_session(id, token)).await?,
            _ => self.find(id).await?,
        };
        identity
            .check_usable(token, self.0.context.clock.wall())
            .map_err(|error| self.note_mismatch(error, id, token))?;
        Ok(identity)
    }

    /// Gives OSS's clients their own code for a genuine token that comes with another access key.
    fn note_mismatch(&self, error: S3Error, id: &str, token: Option<&str>) -> S3Error {
        let refused = token.filter(|_| error.code == S3ErrorCode::InvalidToken);
        match refused.and_then(|text| self.0.token_key.access_key_of(text)) {
            Some(own) if own != id => error.in_oss(S3ErrorCode::AccessKeyIdAndSecurityTokenNotMatch),
            _ => error,
        }
    }

    /// Returns the caller as the catalog has it now, without the cache. Fails if its credentials have ended.
    pub async fn confirm(&self, caller: &Identity) -> Result<Identity, S3Error> {
        let of_key = || Subject::Key(caller.key().expect("a caller has a token or a key").id.clone());
        let (subject, clock) = (caller.token().map_or_else(of_key, subject_of), &self.0.context.clock);
        let source = self.look_up(&subject, clock.now() + IDENTITY_FIRST_WAIT_MAX).await;
        let source = source.map_err(|error| error.refusal(&subject))?;
        if let Some(token) = caller.token() {
            self.check_token(token, &source, clock.wall()).await?;
        }
        let fresh = match &caller.session {
            Some(session) => source.in_session(session),
            None => (source.key() == caller.key()).then(|| Identity::clone(&source)),
        };
        let fresh = fresh.ok_or_else(|| LookupError::Unknown.refusal(&subject))?;
        fresh.check_usable(None, clock.wall()).map(|()| fresh)
    }

    /// Returns the caller as the cache has it now. Fails if its credentials were revoked, or had expired at the time
    /// `valid_at`. While the cache keeps its entry, the result is the same value as `caller`.
    pub(crate) async fn renew(&self, caller: &Identity, valid_at: UnixMillis) -> Result<Arc<Identity>, S3Error> {
        let present = if let Some(session) = &caller.session {
            Box::pin(self.renew_session(session, valid_at)).await?
        } else {
            let key = caller.key().expect("a caller has a token or a key");
            let subject = Subject::Key(key.id.clone());
            let found = self.find_subject(&subject).await?;
            Some(found)
                .filter(|found| found.key() == Some(key))
                .ok_or_else(|| LookupError::Unknown.refusal(&subject))?
        };
        present.check_usable(None, valid_at).map(|()| present)
    }

    async fn renew_session(&self, session: &Arc<Session>, valid_at: UnixMillis) -> Result<Arc<Identity>, S3Error> {
        // Only `end-sessions` and the rotation of the cluster key change the keys. The token must still open then.
        let keys = self.0.token_key.key.keys();
        if !Arc::ptr_eq(&session.keys, &keys) && self.0.token_key.open(&session.access_key, &session.text).is_none() {
            return Err(S3ErrorCode::InvalidToken.into());
        }
        let known = self.0.sessions.read().get(&session.access_key).cloned();
        let known = known.filter(|known| Arc::ptr_eq(&known.session, session));
        let subject = known.as_ref().map_or_else(|| subject_of(&session.token), |known| known.subject.clone());
        let source = self.find_subject(&subject).await?;
        self.check_token(&session.token, &source, valid_at).await?;
        match known.filter(|known| Arc::ptr_eq(&known.source, &source)) {
            Some(known) => Ok(Arc::clone(&known.identity)),
            None => source.in_session(session).map(Arc::new).ok_or_else(|| LookupError::Unknown.refusal(&subject)),
        }
    }

    /// Checks the reasons, besides its source, for which a token can have ended at the time `at`.
    async fn check_token(&self, token: &Token, source: &Identity, at: UnixMillis) -> Result<(), S3Error> {
        if token.expires <= at {
            return Err(S3ErrorCode::ExpiredToken.into());
        }
        let role = source.role_terms.as_ref().filter(|_| token.is_of_console());
        let admit = |first: Option<&Permissions>| role.map_or(Ok(()), |role| role.admit(token, first, at));
        let Some(FirstCaller { account, source }) = token.assumed_by.clone() else { return admit(None) };
        let first = SessionSource { account, source, policy_names: Vec::new(), policy_ids: Vec::new() };
        let first = Box::pin(self.find_subject(&Subject::Sessions(Arc::new(first)))).await?;
        first.check_usable(None, at)?;
        admit(Some(first.permissions()))
    }

    async fn find_session(&self, id: &str, text: &str) -> Result<Arc<Identity>, S3Error> {
        let keys = self.0.token_key.key.keys();
        let is_current =
            |known: &&Arc<KeptSession>| known.session.text == text && Arc::ptr_eq(&known.session.keys, &keys);
        let known = self.0.sessions.read().get(id).filter(is_current).cloned();
        let (session, subject) = match &known {
            Some(known) => (Arc::clone(&known.session), known.subject.clone()),
            None => self
                .open_token(id, text)
                .ok_or_else(|| self.note_mismatch(S3ErrorCode::InvalidToken.into(), id, Some(text)))?,
        };
        // An expired token gets its own error, even if its source is gone too.
        if session.token.expires <= self.0.context.clock.wall() {
            return Err(S3ErrorCode::ExpiredToken.into());
        }
        let source = self.find_subject(&subject).await?;
        self.check_token(&session.token, &source, self.0.context.clock.wall()).await?;
        if let Some(known) = known.filter(|known| Arc::ptr_eq(&known.source, &source)) {
            return Ok(Arc::clone(&known.identity));
        }
        let identity = Arc::new(source.in_session(&session).ok_or_else(|| LookupError::Unknown.refusal(&subject))?);
        let mut sessions = self.0.sessions.write();
        if sessions.len() >= SESSIONS_KEPT_MAX && !sessions.contains_key(id) {
            sessions.clear();
        }
        let kept = KeptSession { session, subject, source, identity: Arc::clone(&identity) };
        sessions.insert(id.to_owned(), Arc::new(kept));
        Ok(identity)
    }

    fn open_token(&self, id: &str, text: &str) -> Option<(Arc<Session>, Subject)> {
        let keys = self.0.token_key.key.keys();
        let (token, secret) = self.0.token_key.open(id, text)?;
        let policy = (!token.policy.is_empty()).then(|| compile(token.policy.as_bytes())).transpose().ok()?;
        let subject = subject_of(&token);
        Some((
            Arc::new(Session { access_key: id.to_owned(), text: text.to_owned(), keys, token, secret, policy }),
            subject,
        ))
    }
}

fn subject_of(token: &Token) -> Subject {
    let Token { account, source, policy_names, policy_ids, .. } = token.clone();
    Subject::Sessions(Arc::new(SessionSource { account, source, policy_names, policy_ids }))
}
