//! An authenticated call to IAM or STS, and the check of its rights.

use cairn_model::admin::AdminError;
use cairn_model::identity::{Identity, Permissions, Token};
use cairn_policy::{AccessedResource, Action, ConditionKey, Fact, RequestContext, Values};
use cairn_s3::{S3Error, S3ErrorCode};

use crate::Parameters;
use crate::store::Tags;

#[derive(Clone, Copy)]
pub struct QueryCall<'a> {
    pub parameters: &'a Parameters,
    /// `None` for an unsigned call.
    pub caller: Option<&'a Identity>,
    /// Whether the signature is in the `Authorization` header and covers the form. The holder of a presigned URL could
    /// otherwise choose the action.
    pub is_form_signed: bool,
    /// The condition keys that every request has.
    pub context: &'a (dyn RequestContext + Sync),
    pub request_id: &'a str,
}

impl<'a> QueryCall<'a> {
    pub(crate) fn signer(&self) -> Result<&'a Identity, S3Error> {
        let message =
            "The call needs Signature Version 4 in its Authorization header, and the signature must cover the body";
        self.caller
            .filter(|_| self.is_form_signed)
            .ok_or_else(|| S3Error::with_message(S3ErrorCode::AccessDenied, message))
    }

    pub(crate) fn values(&self) -> CallValues<'a> {
        CallValues { request: Some(self.context), ..CallValues::default() }
    }
}

/// The condition keys of a call. An action fills in only what it acts on, so an ignored parameter meets no condition.
#[derive(Default)]
pub(crate) struct CallValues<'a> {
    request: Option<&'a (dyn RequestContext + Sync)>,
    pub(crate) parameters: Vec<(&'static str, Option<&'a str>)>,
    pub(crate) tags: Tags,
    pub(crate) removed_tag_keys: Vec<String>,
    pub(crate) resource_tags: Tags,
    pub(crate) boundary: Option<String>,
    pub(crate) is_about_other_user: bool,
    /// The session that a web identity asks for.
    pub(crate) web_session: Option<&'a Token>,
}

impl CallValues<'_> {
    pub(crate) fn require(
        &self,
        caller: &Permissions,
        action: Action,
        resource: AccessedResource<'_>,
    ) -> Result<(), AdminError> {
        match (caller.decide(action, resource, self).is_allowed(), resource) {
            (true, _) => Ok(()),
            (false, AccessedResource::Named(arn) | AccessedResource::Role { arn, .. }) => {
                Err(denial(caller, action, arn))
            }
            (false, _) => Err(denial(caller, action, "*")),
        }
    }
}

pub(crate) fn denial(caller: &Permissions, action: Action, arn: &str) -> AdminError {
    let who = caller.principal.arn().map_or_else(|| "The web identity".to_owned(), |arn| format!("User: {arn}"));
    AdminError::Denied(format!("{who} is not authorized to perform: {} on resource: {arn}", action.as_str()))
}

impl RequestContext for CallValues<'_> {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        match (key.fact(), self.web_session) {
            (Fact::Parameter(wanted), _) => {
                Values::of(self.parameters.iter().find(|(name, _)| *name == wanted).and_then(|(_, value)| *value))
            }
            (Fact::RequestTag, _) => Values::of_tag(&self.tags, key),
            (Fact::TagKeys, _) => Values::of_texts(self.tags.iter().map(|(key, _)| key).chain(&self.removed_tag_keys)),
            (Fact::ResourceTag, _) => Values::of_tag(&self.resource_tags, key),
            (Fact::PermissionsBoundary, _) => Values::of(self.boundary.as_deref()),
            (Fact::Claim(_) | Fact::FederatedProvider, Some(token)) => token.values(key),
            // A signature on such a call must not lend its tags to the web identity.
            (Fact::PrincipalTag | Fact::TokenIssueTime | Fact::MultiFactorAuth, Some(_)) => Values::Absent,
            _ => self.request.map(|request| request.values(key)).unwrap_or_default(),
        }
    }

    fn is_about_other_user(&self) -> bool {
        self.is_about_other_user
    }

    fn has_minio_rules(&self) -> bool {
        self.web_session.is_none() && self.request.is_some_and(|request| request.has_minio_rules())
    }
}
