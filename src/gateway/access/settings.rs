//! Checks that the author of a setting has the rights that the setting gives away. `cairn_policy::Setting` has the
//! table.

use cairn_policy::{
    Action, Author, BucketAccess, BucketPolicy, ConditionKey, Fact, MissingRight, Reach, RequestContext, Setting,
    Values,
};
use cairn_s3::{S3Error, S3ErrorCode};

use super::conditions::ConditionValues;
use super::ruling::values_of_request;
use crate::request::Exchange;

/// A setting on some keys of a bucket.
#[derive(Clone, Copy)]
pub(crate) struct NewSetting<'a> {
    pub(crate) bucket: &'a BucketAccess,
    pub(crate) reach: Reach<'a>,
    /// The tags of the object, if the setting reaches only one.
    pub(crate) tags: &'a [(String, String)],
}

impl<'a> NewSetting<'a> {
    pub(crate) fn on_prefix(bucket: &'a BucketAccess, prefix: &'a str) -> Self {
        Self { bucket, reach: Reach::Prefix(prefix), tags: &[] }
    }

    /// # Errors
    /// `AccessDenied`, with the name of the missing right.
    pub(crate) fn require(self, exchange: &Exchange, setting: Setting) -> Result<(), S3Error> {
        let checked = author(exchange, self.bucket, self.tags).require(setting, self.bucket, self.reach);
        checked.map_err(|missing| refusal(setting.rights().name, missing))
    }
}

/// Checks that `new` gives no outsider a right that the caller is denied. `None` deletes the policy.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_for_policy(
    exchange: &Exchange,
    bucket: &BucketAccess,
    new: Option<&BucketPolicy>,
) -> Result<(), S3Error> {
    author(exchange, bucket, &[])
        .require_for_policy(bucket, new)
        .map_err(|missing| refusal("This change of the policy", missing))
}

fn refusal(setting: &str, missing: MissingRight) -> S3Error {
    let message = match missing {
        MissingRight::NotAllowed(action) => format!("{setting} needs {} on the keys that it covers.", action.as_str()),
        MissingRight::Denied(action) => {
            format!("{setting} would give away {}, which a policy denies you.", action.as_str())
        }
    };
    S3Error::with_message(S3ErrorCode::AccessDenied, message)
}

fn author<'a>(
    exchange: &'a Exchange,
    bucket: &'a BucketAccess,
    object_tags: &'a [(String, String)],
) -> Author<'a, impl Fn(Action, Option<String>) -> SettingValues<'a>> {
    let permissions = exchange.caller.permissions();
    Author {
        principal: &permissions.principal,
        identity_policies: &permissions.policies,
        ceilings: &permissions.ceilings,
        context: move |action, prefix| SettingValues {
            request: ConditionValues { object_tags, ..values_of_request(exchange, action, &bucket.namespace) },
            prefix,
        },
    }
}

/// The values of the request, as if it listed `prefix`.
struct SettingValues<'a> {
    request: ConditionValues<'a>,
    prefix: Option<String>,
}

impl RequestContext for SettingValues<'_> {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        if key.fact() == Fact::Prefix { Values::of(self.prefix.as_deref()) } else { self.request.values(key) }
    }
}
