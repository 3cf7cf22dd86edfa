//! The values of condition keys and policy variables for a request.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;

use cairn_types::UnixMillis;

use crate::condition_key::{ConditionKey, Fact};
use crate::{Issuer, LOGGING_SERVICE, Principal, Question, ServiceCaller};

/// The value of `aws:userid` and `aws:PrincipalAccount` in an unsigned request.
pub(crate) const ANONYMOUS: &str = "anonymous";

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Value<'a> {
    Text(Cow<'a, str>),
    Number(u64),
    Bool(bool),
    Time(UnixMillis),
    Address(IpAddr),
}

impl Value<'_> {
    /// Returns the value as text, for conditions that compare text and for variables.
    pub fn text(&self) -> Cow<'_, str> {
        match self {
            Self::Text(text) => Cow::Borrowed(text),
            Self::Number(number) => number.to_string().into(),
            Self::Bool(boolean) => if *boolean { "true" } else { "false" }.into(),
            Self::Time(time) => time.to_string().into(),
            Self::Address(address) => address.to_string().into(),
        }
    }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(text.into())
    }
}

impl From<String> for Value<'_> {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

/// The values of a condition key in one request.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum Values<'a> {
    /// The request has no value for the condition key.
    #[default]
    Absent,
    One(Value<'a>),
    /// A set of values, for example the names of all tags in the request. An empty set counts as absent.
    Many(Vec<Value<'a>>),
    /// The values of several tags whose keys differ only in case, such as `team` and `Team`. The condition key could
    /// mean any of them. So one value is enough for a `Deny`, and an `Allow` must hold for each.
    Ambiguous(Vec<Value<'a>>),
}

impl<'a> Values<'a> {
    /// The request has a value that Cairn does not know. A `Deny` that tests the key applies, and an `Allow` does not.
    pub const UNKNOWN: Self = Self::Ambiguous(Vec::new());

    pub fn of(value: Option<impl Into<Value<'a>>>) -> Self {
        value.map_or(Self::Absent, |value| Self::One(value.into()))
    }

    pub fn of_texts(texts: impl IntoIterator<Item = &'a String>) -> Self {
        let mut values: Vec<_> = texts.into_iter().map(|text| Value::from(text.as_str())).collect();
        if values.len() > 1 { Self::Many(values) } else { Self::of(values.pop()) }
    }

    /// Returns the value of the tag that `key` names. The case of the tag's key does not matter.
    pub fn of_tag(tags: &'a [(String, String)], key: &ConditionKey) -> Self {
        let wanted = key.tag().unwrap_or_default();
        let named = tags.iter().filter(|(name, _)| name.chars().flat_map(char::to_lowercase).eq(wanted.chars()));
        let mut values: Vec<_> = named.map(|(_, value)| Value::from(value.as_str())).collect();
        values.dedup();
        if values.len() > 1 { Self::Ambiguous(values) } else { Self::of(values.pop()) }
    }

    pub fn into_owned(self) -> Values<'static> {
        let owned = |value: Value<'a>| match value {
            Value::Text(text) => Value::Text(text.into_owned().into()),
            Value::Number(number) => Value::Number(number),
            Value::Bool(boolean) => Value::Bool(boolean),
            Value::Time(time) => Value::Time(time),
            Value::Address(address) => Value::Address(address),
        };
        match self {
            Self::Absent => Values::Absent,
            Self::One(value) => Values::One(owned(value)),
            Self::Many(values) => Values::Many(values.into_iter().map(owned).collect()),
            Self::Ambiguous(values) => Values::Ambiguous(values.into_iter().map(owned).collect()),
        }
    }

    pub fn as_slice(&self) -> &[Value<'a>] {
        match self {
            Self::Absent => &[],
            Self::One(value) => std::slice::from_ref(value),
            Self::Many(values) | Self::Ambiguous(values) => values,
        }
    }
}

/// Provides the values of condition keys for one request. A decision asks only for the keys that appear in a policy. So
/// an implementation can compute expensive values on demand.
pub trait RequestContext {
    /// Returns the values of `key`, or [`Values::Absent`] if the request has none. This method is never called for the
    /// caller's name, id, ARN, account and type: those values are taken from the [`Principal`].
    fn values(&self, key: &ConditionKey) -> Values<'_>;

    fn connection(&self) -> Connection {
        Connection::Present
    }

    /// Returns whether the caller comes from MinIO, and so follows its rules.
    fn has_minio_rules(&self) -> bool {
        false
    }

    /// Returns whether the request is not sent yet, and its sender can still choose the value of `key`. A condition on
    /// such a key neither takes an `Allow` away nor makes a `Deny` apply. So only a forecast may answer `true`.
    fn is_open(&self, _key: &ConditionKey) -> bool {
        false
    }

    /// Returns whether a call of IAM is about an existing user other than the caller. An ARN cannot tell: the user
    /// `ops/bob` from MinIO has the same ARN as the user `bob` with the path `/ops/`.
    fn is_about_other_user(&self) -> bool {
        false
    }
}

/// Says whether a decision has a client's connection to test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Connection {
    Present,
    /// Background work has no client. A `Deny` that tests the address or TLS does not apply.
    Absent,
    /// The decision repeats an earlier one, whose request is gone. Conditions on that request count as they did then:
    /// they neither take an `Allow` away nor make a `Deny` apply.
    Past,
}

/// A request for which all condition keys are absent.
#[derive(Clone, Copy, Default, Debug)]
pub struct NoContext;

impl RequestContext for NoContext {
    fn values(&self, _key: &ConditionKey) -> Values<'_> {
        Values::Absent
    }
}

/// Caches the value of each condition key for the duration of one decision. A policy may name a key in hundreds of
/// places, and finding its value may mean reading all headers.
pub(crate) struct CachedContext<'a> {
    question: &'a Question<'a>,
    cached: RefCell<BTreeMap<ConditionKey, Values<'a>>>,
}

impl<'a> CachedContext<'a> {
    pub(crate) fn new(question: &'a Question<'a>) -> Self {
        Self { question, cached: RefCell::default() }
    }
}

impl RequestContext for CachedContext<'_> {
    fn connection(&self) -> Connection {
        self.question.context.connection()
    }

    fn has_minio_rules(&self) -> bool {
        self.question.context.has_minio_rules()
    }

    fn is_open(&self, key: &ConditionKey) -> bool {
        self.question.context.is_open(key)
    }

    fn is_about_other_user(&self) -> bool {
        self.question.context.is_about_other_user()
    }

    fn values(&self, key: &ConditionKey) -> Values<'_> {
        if let Some(values) = self.cached.borrow().get(key) {
            return values.clone();
        }
        let Question { action, resource, context, .. } = *self.question;
        let values = match (key.fact(), resource.bucket()) {
            (Fact::BucketTag, Some(bucket)) => Values::of_tag(&bucket.tags, key),
            (Fact::ResourceAccount, _) if key.name().starts_with("s3:") && !action.as_str().starts_with("s3:") => {
                Values::Absent
            }
            // A simulation can name another account.
            (Fact::ResourceAccount, _) => match context.values(key) {
                Values::Absent => Values::of(self.question.resource_account()),
                given => given,
            },
            _ => context.values(key),
        };
        self.cached.borrow_mut().insert(key.clone(), values.clone());
        values
    }
}

/// Provides the values of all condition keys of a request. Values that describe the caller come from `principal`, and
/// all others from `context`.
#[derive(Clone, Copy)]
pub(crate) struct Keys<'a> {
    pub(crate) principal: &'a Principal,
    /// The compartment of the accessed bucket, if there is one.
    pub(crate) compartment: Option<&'a str>,
    pub(crate) context: &'a dyn RequestContext,
}

impl<'a> Keys<'a> {
    pub(crate) fn is_ambiguous(&self, key: &ConditionKey) -> bool {
        match (key.tag().is_some() || key.fact() == Fact::UserName).then(|| self.values(key)) {
            Some(Values::Ambiguous(_)) => true,
            // As a variable, MinIO takes any one of the values.
            Some(Values::Many(_)) => key.fact() == Fact::OfMinio,
            _ => false,
        }
    }

    /// Returns whether `key` is the name of a user from LDAP, which the directory finds in any case.
    pub(crate) fn is_directory_name(&self, key: &ConditionKey) -> bool {
        let is_name = key.fact() == Fact::UserName || key.fact() == Fact::OfMinio && key.tag() == Some("ldap:username");
        is_name && matches!(self.principal, Principal::Session(session) if session.issuer == Issuer::Directory)
    }

    /// Returns whether `arn` ends with the caller's name, but belongs to another user of IAM. A session is no user of
    /// IAM, so `user/alice` is a namesake of the LDAP user `alice`.
    pub(crate) fn is_of_namesake(&self, arn: &str) -> bool {
        let Some((_, resource)) = arn.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(':')) else {
            return false;
        };
        let is_other = matches!(self.principal, Principal::Session(_)) || self.context.is_about_other_user();
        let is_last = |name: &Value<'_>| resource.ends_with(&format!("/{}", name.text()));
        is_other && resource.starts_with("user/") && self.user_name().as_slice().iter().any(is_last)
    }

    /// Returns whether MinIO gives `key` the empty text in a request without a value.
    pub(crate) fn is_empty_on_minio(&self, key: &ConditionKey) -> bool {
        matches!(key.fact(), Fact::Header(_) | Fact::VersionId | Fact::SignatureVersion | Fact::AuthType)
            && self.context.has_minio_rules()
    }

    fn user_name(&self) -> Values<'a> {
        let is_of_minio = matches!(self.principal, Principal::Session(_)) && self.context.has_minio_rules();
        match is_of_minio.then(|| self.context.values(&ConditionKey::of_minio("aws:username"))) {
            None | Some(Values::Absent) => Values::of(self.principal.user_name()),
            Some(name) => name,
        }
    }

    pub(crate) fn values(&self, key: &ConditionKey) -> Values<'a> {
        if let Principal::Service(service) = self.principal
            && let Some(value) = value_of_service(service, key)
        {
            if service.name == LOGGING_SERVICE && key.name() == "aws:sourceaccount" {
                // The lines of a log name the account by its canonical id, and so do policies written for Ceph.
                return Values::Many(vec![value, service.source_owner.digits.as_str().into()]);
            }
            return Values::One(value);
        }
        let is_anonymous = *self.principal == Principal::Anonymous;
        let known = match key.fact() {
            Fact::UserId | Fact::PrincipalAccount if is_anonymous => Some(ANONYMOUS.to_owned()),
            Fact::UserName => return self.user_name(),
            Fact::UserId => self.principal.unique_id(),
            Fact::PrincipalArn => match self.principal {
                Principal::Session(session) => session.role_arn().or_else(|| Some(session.arn())),
                other => other.arn(),
            },
            Fact::PrincipalAccount => self.principal.account().map(|(_, number)| number.to_string()),
            Fact::PrincipalType => Some(self.principal.kind().to_owned()),
            Fact::Compartment if self.compartment.is_some() => return Values::of(self.compartment),
            _ => return self.context.values(key),
        };
        Values::of(known)
    }
}

/// Returns the value of a condition key that describes a service. For a client, these keys are absent or false.
fn value_of_service<'a>(service: &'a ServiceCaller, key: &ConditionKey) -> Option<Value<'a>> {
    Some(match key.name() {
        "aws:principalisawsservice" => Value::Bool(true),
        "aws:viaawsservice" => Value::Bool(false),
        "aws:principalservicename" | "aws:principalservicenameslist" => service.name.into(),
        "aws:sourcearn" => service.source_arn.as_str().into(),
        "aws:sourceaccount" => service.source_account.to_string().into(),
        _ => return None,
    })
}
