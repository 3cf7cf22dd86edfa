//! The values that a policy's conditions can test, such as the source address or the new tags.
//!
//! A value is computed only when a policy asks for it, because most requests never evaluate a condition.

mod oss_acl;

use std::cell::{Cell, OnceCell};

use cairn_catalog::rows::ObjectMeta;
use cairn_model::identity::{Identity, Token};
use cairn_model::kms::KeyId;
use cairn_policy::{Action, ActionScope, ConditionKey, Fact, KeyGroup, RequestContext, Value, Values};
use cairn_s3::RequestHead;
use cairn_s3::address::{CopySource, Namespace};
use cairn_s3::auth::AuthScheme;
use cairn_s3::header::parse_iso_date;
use cairn_s3::tagging::TagSet;
use cairn_types::{AccountId, UnixMillis, VersionId};

use crate::request::{RequestFacts, UploadValues};

const DAY_MS: u64 = 86_400_000;
pub(super) const KMS_KEY_HEADER: &str = "x-amz-server-side-encryption-aws-kms-key-id";

/// Everything that a policy's conditions can test in one access check: facts about the request, the caller, and the
/// bucket or object.
pub(super) struct ConditionValues<'a> {
    /// The action that the decision is about.
    pub(super) action: Action,
    pub(super) request: &'a RequestFacts,
    pub(super) user_tags: &'a [(String, String)],
    /// `None` for an anonymous caller.
    pub(super) identity: Option<&'a Identity>,
    pub(super) is_from_minio: bool,
    /// The id of the caller's access key.
    pub(super) access_key: Option<&'a str>,
    /// The caller's session token, if the credentials are temporary.
    pub(super) token: Option<&'a Token>,
    /// The caller's namespace. It applies to a copy source without a namespace.
    pub(super) caller_namespace: Namespace,
    /// The caller's account, used to resolve a KMS key name that is not an ARN. `None` for anonymous callers.
    pub(super) caller_account: Option<AccountId>,
    /// The region of the cluster, which is part of the ARN of each KMS key.
    pub(super) region: &'a str,
    /// The namespace of the bucket that the decision is about.
    pub(super) namespace: &'a str,
    /// Whether that bucket has versioning, enabled or suspended.
    pub(super) has_versions: bool,
    /// The compartment of the bucket that the request creates.
    pub(super) new_compartment: Option<&'a str>,
    pub(super) version: Option<VersionId>,
    /// Becomes true when a policy condition tests `version`.
    pub(super) was_version_tested: Cell<bool>,
    /// Becomes true when a policy condition tests a setting of an upload that has not been read.
    pub(super) lacks_upload: Cell<bool>,
    /// Becomes true when a policy condition tests one of `object_tags`.
    pub(super) were_tags_tested: Cell<bool>,
    /// Overrides the condition key `s3:prefix`. For example, a GET of a missing object checks whether the caller may
    /// list that key, and passes the key as the prefix.
    pub(super) prefix: Option<&'a str>,
    /// The stored tags of the object, if it was read.
    pub(super) object_tags: &'a [(String, String)],
    /// The tags that the request sets. They are parsed only once, because a policy may ask for hundreds of tags by
    /// name.
    pub(super) new_tags: OnceCell<Option<TagSet>>,
}

pub(super) const LOCK_MODE_HEADER: &str = "x-amz-object-lock-mode";
pub(super) const RETAIN_UNTIL_HEADER: &str = "x-amz-object-lock-retain-until-date";
pub(super) const LEGAL_HOLD_HEADER: &str = "x-amz-object-lock-legal-hold";

/// Returns the settings that `request` names for a new object with `meta`, as conditions see them. Leaves out the tags.
pub(crate) fn setting_headers(request: &RequestFacts, meta: &ObjectMeta) -> Vec<(String, String)> {
    const NAMES: [&str; 13] = [
        "x-amz-acl",
        "x-amz-grant-full-control",
        "x-amz-grant-read",
        "x-amz-grant-read-acp",
        "x-amz-grant-write",
        "x-amz-grant-write-acp",
        "x-amz-server-side-encryption",
        "x-amz-server-side-encryption-customer-algorithm",
        "x-amz-storage-class",
        "x-amz-website-redirect-location",
        LOCK_MODE_HEADER,
        RETAIN_UNTIL_HEADER,
        LEGAL_HOLD_HEADER,
    ];
    let sent = NAMES.into_iter().filter_map(|name| Some((name.to_owned(), request.header(name)?)));
    // Conditions see a KMS key as its ARN, however the request has named it.
    let key = request.header(KMS_KEY_HEADER).and(meta.encryption.as_ref());
    sent.chain(key.map(|row| (KMS_KEY_HEADER.to_owned(), row.key_id.clone()))).collect()
}

fn remaining_days(until: Option<UnixMillis>, now: UnixMillis) -> Values<'static> {
    Values::of(until.map(|until| Value::Number(until.0.saturating_sub(now.0).div_ceil(DAY_MS))))
}

/// Counts from the beginning of the upload, so that an upload which has just enough days is not refused halfway. But it
/// gains at most one day, and none once its date has passed. Otherwise, a caller could wait out the retention.
fn remaining_days_of_upload(upload: &UploadValues, now: UnixMillis) -> Values<'static> {
    let from = if upload.is_completed {
        upload.began
    } else if upload.retain_until > Some(now) {
        upload.began.max(UnixMillis(now.0.saturating_sub(DAY_MS)))
    } else {
        now
    };
    remaining_days(upload.retain_until, from)
}

impl RequestFacts {
    /// Returns a header as policy conditions see it: with the overrides applied (see `ConditionOverrides`).
    fn header(&self, name: &'static str) -> Option<String> {
        if let Some((_, value)) = self.overrides.stored_headers.iter().find(|(stored, _)| *stored == name) {
            return Some(value.clone());
        }
        if self.overrides.ignored_headers.iter().any(|start| name.starts_with(start)) {
            return None;
        }
        match &self.overrides.form {
            Some(headers) if name.starts_with("x-amz-") => {
                RequestHead { headers, query: None, ..self.head() }.condition_header(name)
            }
            Some(_) | None => self.head().condition_header(name),
        }
    }

    fn tags(&self) -> Option<TagSet> {
        let of_header = || TagSet::parse_header(&self.header("x-amz-tagging")?).ok();
        self.overrides.tags.clone().or_else(of_header)
    }

    fn lock_mode(&self) -> Option<String> {
        let of_document = self.overrides.retention.map(|retention| retention.mode.as_str().to_owned());
        of_document.or_else(|| self.header(LOCK_MODE_HEADER))
    }

    fn retain_until(&self) -> Option<UnixMillis> {
        let of_header = || parse_iso_date(&self.header(RETAIN_UNTIL_HEADER)?);
        self.overrides.retention.map(|retention| retention.until).or_else(of_header)
    }

    fn legal_hold(&self) -> Option<String> {
        let of_document = self.overrides.legal_hold.map(|hold| hold.as_str().to_owned());
        of_document.or_else(|| self.header(LEGAL_HOLD_HEADER))
    }

    /// A forecast imagines a request that is signed like those of the console.
    fn scheme(&self) -> Option<AuthScheme> {
        if self.overrides.is_forecast { Some(AuthScheme::HeaderV4) } else { Some(self.signature?.scheme) }
    }

    fn signature_version(&self) -> Option<&'static str> {
        Some(match self.scheme()? {
            AuthScheme::HeaderV4 | AuthScheme::QueryV4 | AuthScheme::PostV4 => "AWS4-HMAC-SHA256",
            AuthScheme::HeaderV2 | AuthScheme::QueryV2 | AuthScheme::PostV2 => "AWS",
            AuthScheme::OtherHeader | AuthScheme::OtherLink => return None,
        })
    }

    fn auth_type(&self) -> Option<&'static str> {
        Some(match self.scheme()? {
            AuthScheme::HeaderV4 | AuthScheme::HeaderV2 | AuthScheme::OtherHeader => "REST-HEADER",
            AuthScheme::QueryV4 | AuthScheme::QueryV2 | AuthScheme::OtherLink => "REST-QUERY-STRING",
            AuthScheme::PostV4 | AuthScheme::PostV2 => "POST",
        })
    }

    /// Returns the value of `x-amz-content-sha256` that was signed. For a presigned URL without this header, the value
    /// is `UNSIGNED-PAYLOAD`. For an unsigned request, returns the header as it was sent.
    fn content_sha256(&self) -> Option<String> {
        let signed = self.signature.map(|signature| signature.payload.to_text());
        signed.or_else(|| self.header("x-amz-content-sha256"))
    }
}

impl ConditionValues<'_> {
    /// Returns the value of a condition key that only some operations have.
    fn operation_values(&self, group: KeyGroup, key: &ConditionKey) -> Values<'_> {
        let row = &self.request.keys;
        match group {
            KeyGroup::Prefix if self.prefix.is_some() => Values::of(self.prefix),
            _ if !row.actions.contains(&self.action) => Values::Absent,
            KeyGroup::MetadataDirective if row.replaces_metadata => Values::One("REPLACE".into()),
            KeyGroup::Creation => Values::of(row.creates_object.map(Value::Bool)),
            _ if row.of_request.contains(&group) => self.request_values(key),
            _ if row.of_upload.contains(&group) => self.upload_values(key),
            _ => Values::Absent,
        }
    }

    /// Returns a setting of the upload that the request continues.
    fn upload_values(&self, key: &ConditionKey) -> Values<'_> {
        let Some(upload) = &self.request.overrides.upload else {
            self.lacks_upload.set(true);
            return Values::Absent;
        };
        let header = |wanted: &str| {
            let named = upload.headers.iter().filter(|(name, _)| *name == wanted);
            Values::Many(named.map(|(_, value)| value.as_str().into()).collect())
        };
        match key.fact() {
            Fact::LockMode => header(LOCK_MODE_HEADER),
            Fact::LockRetainUntil => Values::of(upload.retain_until.map(Value::Time)),
            Fact::LockRemainingDays => remaining_days_of_upload(upload, self.request.now),
            Fact::LegalHold => header(LEGAL_HOLD_HEADER),
            Fact::RequestObjectTag => Values::of_tag(&upload.tags, key),
            Fact::RequestObjectTagKeys => tag_keys(&upload.tags),
            Fact::KmsKey => header(KMS_KEY_HEADER),
            Fact::OssObjectAcl => {
                self.oss_acl(key.fact(), |name| Some(header(name).as_slice().first()?.text().into_owned()))
            }
            Fact::OperationHeader(_, name) => header(name),
            _ => Values::Absent,
        }
    }

    /// Returns the copy source in the standard form `bucket/key`. The prefix `namespace:` is added only if the source's
    /// namespace differs from the namespace of the target bucket.
    fn copy_source(&self) -> Option<String> {
        let source = CopySource::parse(self.request.header("x-amz-copy-source")?.as_bytes()).ok()?;
        let namespace = source.namespace.as_ref().unwrap_or(&self.caller_namespace);
        let prefix = if namespace.as_str() == self.namespace { String::new() } else { format!("{namespace}:") };
        let key = self.request.overrides.source_key.as_ref().unwrap_or(&source.key);
        let bucket = self.request.overrides.source_bucket.as_ref().unwrap_or(&source.bucket);
        Some(format!("{prefix}{bucket}/{key}"))
    }

    /// Returns the ARN of the request's KMS key, even if the request uses another form, such as an alias. An invalid
    /// key name is returned unchanged; the request is refused later.
    fn kms_key(&self) -> Option<String> {
        let text = self.request.header(KMS_KEY_HEADER)?;
        let key = self.caller_account.and_then(|account| KeyId::of_request(&text, account));
        Some(key.map_or(text, |key| key.arn(self.region)))
    }

    fn new_tags(&self) -> &[(String, String)] {
        self.new_tags.get_or_init(|| self.request.tags()).as_ref().map_or(&[], TagSet::pairs)
    }

    /// Returns the value that the request has for `key`, whatever its operation is.
    fn request_values(&self, key: &ConditionKey) -> Values<'_> {
        let request = self.request;
        match key.fact() {
            Fact::PrincipalTag => Values::of_tag(self.user_tags, key),
            Fact::ExistingObjectTag => {
                self.were_tags_tested.set(true);
                Values::of_tag(self.object_tags, key)
            }
            Fact::RequestObjectTag => Values::of_tag(self.new_tags(), key),
            Fact::RequestObjectTagKeys => tag_keys(self.new_tags()),
            Fact::Compartment => Values::of(self.new_compartment),
            Fact::SourceIp => Values::One(Value::Address(request.client.address)),
            Fact::SecureTransport => Values::One(Value::Bool(request.client.uses_tls())),
            Fact::TlsVersion => Values::of(request.client.tls_version().map(|version| version.as_str())),
            Fact::IsService => Values::One(Value::Bool(false)),
            Fact::CurrentTime => Values::One(Value::Time(request.now)),
            Fact::EpochTime => Values::One(Value::Number(request.now.0 / 1_000)),
            Fact::Prefix => Values::of(request.head().parameter("prefix")),
            // Listings treat an empty delimiter as missing.
            Fact::Delimiter => Values::of(request.head().parameter("delimiter").filter(|text| !text.is_empty())),
            Fact::MaxKeys => {
                let count = request.head().parameter("max-keys").and_then(|text| text.parse().ok());
                Values::of(count.map(Value::Number))
            }
            Fact::VersionId => {
                self.was_version_tested.set(true);
                Values::of(self.version.clone().map(|version| version.to_string()))
            }
            Fact::SignatureVersion => Values::of(request.signature_version()),
            Fact::AuthType => Values::of(request.auth_type()),
            Fact::SignatureAge => {
                let age = request.signature.and_then(|signature| signature.presigned_age_ms(request.now));
                Values::of(age.map(Value::Number))
            }
            Fact::ContentSha256 => Values::of(request.content_sha256()),
            Fact::CopySource => Values::of(self.copy_source()),
            Fact::LockMode => Values::of(request.lock_mode()),
            Fact::LockRetainUntil => Values::of(request.retain_until().map(Value::Time)),
            Fact::LockRemainingDays => remaining_days(request.retain_until(), request.now),
            Fact::LegalHold => Values::of(request.legal_hold()),
            Fact::KmsKey => Values::of(self.kms_key()),
            Fact::OssBucketAcl | Fact::OssObjectAcl => self.oss_acl(key.fact(), |name| request.header(name)),
            Fact::Callback => Values::One(Value::Bool(request.keys.has_callback)),
            Fact::AccessKeyId => Values::of(self.access_key),
            // `cairn-policy` gets these values from the resource.
            Fact::BucketTag | Fact::ResourceAccount => Values::Absent,
            Fact::IfNoneMatch if !self.has_versions && request.head().forbids_overwrite() => Values::One("*".into()),
            // Unlike AWS, Cairn also accepts an ETag in this header. Such a write can replace an object, so it must not
            // satisfy a policy that demands the header.
            Fact::IfNoneMatch => Values::of(request.header("if-none-match").filter(|text| text == "*")),
            Fact::Header(name) | Fact::OperationHeader(_, name) => Values::of(request.header(name)),
            // `cairn-policy` gets these values from the principal itself, so they are not needed here.
            Fact::UserName | Fact::UserId | Fact::PrincipalArn | Fact::PrincipalAccount | Fact::PrincipalType => {
                Values::Absent
            }
            Fact::TokenIssueTime | Fact::MultiFactorAuth | Fact::FederatedProvider | Fact::Claim(_) => {
                self.token.map(|token| token.values(key)).unwrap_or_default()
            }
            Fact::OfMinio => self.identity.map(|identity| identity.minio_values(key)).unwrap_or_default(),
            // `cairn-iam` adds these values for its calls.
            Fact::Parameter(_) | Fact::RequestTag | Fact::TagKeys | Fact::ResourceTag | Fact::PermissionsBoundary => {
                Values::Absent
            }
            Fact::CreatesObject | Fact::AlwaysAbsent => Values::Absent,
        }
    }
}

impl RequestContext for ConditionValues<'_> {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        match key.fact().group() {
            Some(group) => self.operation_values(group, key),
            None => self.request_values(key),
        }
    }

    fn has_minio_rules(&self) -> bool {
        self.is_from_minio
    }

    fn is_open(&self, key: &ConditionKey) -> bool {
        let overrides = &self.request.overrides;
        let is_listing =
            matches!(self.action, Action::ListBucket | Action::ListBucketVersions | Action::ListBucketMultipartUploads);
        overrides.is_forecast
            && match key.fact() {
                Fact::Prefix => self.prefix.is_none() && self.action.scope() == ActionScope::Bucket,
                Fact::Delimiter | Fact::MaxKeys => is_listing,
                _ if is_listing || overrides.is_plain || self.action == Action::ListAllMyBuckets => false,
                fact => fact.varies_by_request(),
            }
    }
}

fn tag_keys(tags: &[(String, String)]) -> Values<'_> {
    if tags.is_empty() {
        Values::Absent
    } else {
        Values::Many(tags.iter().map(|(key, _)| key.as_str().into()).collect())
    }
}

#[cfg(test)]
mod tests;
