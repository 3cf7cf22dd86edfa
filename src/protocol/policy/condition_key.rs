//! All condition keys that are allowed in a policy. A condition key, such as `aws:SourceIp`, stands for a property of a
//! request.
//!
//! # Invariants
//! Each condition key in this module has a value whenever AWS would give it one. A policy with any other condition key
//! is refused, because a condition that never applies protects less than its author believes.

use std::fmt;

use crate::pattern::Casing;

/// The information that a condition key stands for. The gateway has a `match` over all variants, so a new variant does
/// not compile until the gateway can give its value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Fact {
    /// The name of the calling user.
    UserName,
    /// The unique id of the caller.
    UserId,
    /// The ARN of the caller.
    PrincipalArn,
    /// The account of the caller.
    PrincipalAccount,
    /// Whether the caller is an account, a user or anonymous.
    PrincipalType,
    /// A tag of the calling user.
    PrincipalTag,
    /// The time at which the caller's temporary credentials were issued.
    TokenIssueTime,
    /// Whether temporary credentials were issued after multi-factor authentication, which Cairn does not have.
    MultiFactorAuth,
    /// The ARN of the OIDC provider through which the caller has signed in.
    FederatedProvider,
    /// A claim in the token of an OIDC provider, such as `sub`.
    Claim(&'static str),
    /// A condition key that only MinIO has, such as `cairn:minio/jwt:sub`. The translator of its policies writes these.
    OfMinio,
    /// A parameter of a call to IAM or STS, such as `ExternalId`.
    Parameter(&'static str),
    /// A tag in a call to IAM or STS.
    RequestTag,
    /// The keys of the tags in a call to IAM or STS.
    TagKeys,
    /// A tag of the user, role, policy or provider that a call is about.
    ResourceTag,
    /// The boundary that a call sets, or else the boundary of the user or role that the call is about.
    PermissionsBoundary,
    /// The compartment of the bucket. The request's context gives it only for a bucket that does not exist yet.
    Compartment,
    /// The account that owns the bucket, role, user or key.
    ResourceAccount,
    /// The address that the request came from.
    SourceIp,
    /// Whether the request came over TLS.
    SecureTransport,
    /// The version of TLS that the client used, such as 1.3.
    TlsVersion,
    CurrentTime,
    /// The current time in seconds since 1970.
    EpochTime,
    /// Whether the caller is an AWS service, acting on its own or on behalf of a principal.
    IsService,
    /// `prefix` of a listing.
    Prefix,
    /// `delimiter` of a listing.
    Delimiter,
    /// `max-keys` of a listing.
    MaxKeys,
    /// The version id in the request.
    VersionId,
    SignatureVersion,
    /// Where the request carries its signature: in a header, in the URL or in a form.
    AuthType,
    /// Milliseconds since a presigned URL or a form was signed.
    SignatureAge,
    /// The value of `x-amz-content-sha256`, which tells how the signature covers the body.
    ContentSha256,
    /// The source object of a copy.
    CopySource,
    /// The id of the access key that has signed the request.
    AccessKeyId,
    /// A tag of the bucket.
    BucketTag,
    /// The ACL that the request gives to a bucket, in the words of OSS.
    OssBucketAcl,
    /// The ACL that the request gives to an object, in the words of OSS.
    OssObjectAcl,
    /// A tag that the object has before the request.
    ExistingObjectTag,
    /// A tag that the request gives to the object.
    RequestObjectTag,
    /// The keys of the tags that the request gives to the object.
    RequestObjectTagKeys,
    /// The retention mode that is set by the request.
    LockMode,
    /// The retention's end date, as set by the request.
    LockRetainUntil,
    /// The number of days from now until `LockRetainUntil`.
    LockRemainingDays,
    /// Whether the request sets a legal hold.
    LegalHold,
    /// The ARN of the encryption key that is named in the request.
    KmsKey,
    /// The value of `If-None-Match`, if the header forbids replacing an object.
    IfNoneMatch,
    /// Whether a request with the action `s3:PutObject` makes an object visible. The upload of a part does not.
    CreatesObject,
    /// Whether the request asks for an upload callback.
    Callback,
    /// The value of a header that every request can have.
    Header(&'static str),
    /// The value of a header that only some operations read. A presigned URL or a form can give the value in a
    /// parameter or field instead.
    OperationHeader(KeyGroup, &'static str),
    /// Information that requests to Cairn never have. Examples are a VPC and an AWS organisation. The condition key
    /// is always absent, as on AWS for a request without that information.
    /// A service makes no request, and has a few of these keys, such as `aws:SourceArn`.
    AlwaysAbsent,
}

/// Condition keys that exist only for some operations. An operation has all keys of a group, or none.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum KeyGroup {
    Prefix,
    Delimiter,
    MaxKeys,
    /// The canned ACL and the grants.
    Acl,
    /// The tags that the request gives to an object.
    Tags,
    /// The storage class and the website redirect.
    Storage,
    Retention,
    LegalHold,
    /// The kind of encryption and the KMS key.
    Encryption,
    /// The algorithm of SSE-C.
    CustomerKey,
    CopySource,
    MetadataDirective,
    Ownership,
    IfMatch,
    IfNoneMatch,
    /// `s3:ObjectCreationOperation`
    Creation,
}

/// The name of each condition key in lower case. Some names refer to one tag ([`Fact::has_tag`]). A policy adds the
/// tag's key to such a name, as in `s3:ExistingObjectTag/team`. `document/format_2.rs` keeps the newest keys out of
/// stored policies during an upgrade.
const KEYS: &[(&str, Fact)] = &[
    ("aws:username", Fact::UserName),
    ("aws:userid", Fact::UserId),
    ("aws:principalarn", Fact::PrincipalArn),
    ("aws:principalaccount", Fact::PrincipalAccount),
    ("aws:principaltype", Fact::PrincipalType),
    ("aws:principaltag", Fact::PrincipalTag),
    ("aws:resourceaccount", Fact::ResourceAccount),
    ("aws:sourceip", Fact::SourceIp),
    ("aws:securetransport", Fact::SecureTransport),
    ("aws:currenttime", Fact::CurrentTime),
    ("aws:epochtime", Fact::EpochTime),
    ("aws:principalisawsservice", Fact::IsService),
    ("aws:viaawsservice", Fact::IsService),
    ("aws:referer", Fact::Header("referer")),
    ("aws:useragent", Fact::Header("user-agent")),
    ("aws:calledvia", Fact::AlwaysAbsent),
    ("aws:calledviafirst", Fact::AlwaysAbsent),
    ("aws:calledvialast", Fact::AlwaysAbsent),
    ("aws:federatedprovider", Fact::FederatedProvider),
    ("aws:multifactorauthage", Fact::AlwaysAbsent),
    ("aws:multifactorauthpresent", Fact::MultiFactorAuth),
    ("aws:principalorgid", Fact::AlwaysAbsent),
    ("aws:principalorgpaths", Fact::AlwaysAbsent),
    ("aws:principalservicename", Fact::AlwaysAbsent),
    ("aws:principalservicenameslist", Fact::AlwaysAbsent),
    ("aws:sourceaccount", Fact::AlwaysAbsent),
    ("aws:sourcearn", Fact::AlwaysAbsent),
    ("aws:sourceidentity", Fact::AlwaysAbsent),
    ("aws:sourceorgid", Fact::AlwaysAbsent),
    ("aws:sourceorgpaths", Fact::AlwaysAbsent),
    ("aws:sourceowner", Fact::AlwaysAbsent),
    ("aws:sourcevpc", Fact::AlwaysAbsent),
    ("aws:sourcevpce", Fact::AlwaysAbsent),
    ("aws:tokenissuetime", Fact::TokenIssueTime),
    ("aws:vpcsourceip", Fact::AlwaysAbsent),
    ("aws:requesttag", Fact::RequestTag),
    ("aws:tagkeys", Fact::TagKeys),
    ("cairn:callback", Fact::Callback),
    ("cairn:compartment", Fact::Compartment),
    ("cairn:minio", Fact::OfMinio),
    ("iam:resourcetag", Fact::ResourceTag),
    ("iam:permissionsboundary", Fact::PermissionsBoundary),
    ("iam:policyarn", Fact::Parameter("PolicyArn")),
    ("sts:externalid", Fact::Parameter("ExternalId")),
    ("sts:rolesessionname", Fact::Parameter("RoleSessionName")),
    ("acs:accessid", Fact::AccessKeyId),
    ("oss:buckettag", Fact::BucketTag),
    ("oss:x-oss-acl", Fact::OssBucketAcl),
    ("oss:x-oss-object-acl", Fact::OssObjectAcl),
    ("s3:resourceaccount", Fact::ResourceAccount),
    ("s3:prefix", Fact::Prefix),
    ("s3:delimiter", Fact::Delimiter),
    ("s3:max-keys", Fact::MaxKeys),
    ("s3:versionid", Fact::VersionId),
    ("s3:signatureversion", Fact::SignatureVersion),
    ("s3:tlsversion", Fact::TlsVersion),
    ("s3:authtype", Fact::AuthType),
    ("s3:signatureage", Fact::SignatureAge),
    ("s3:existingobjecttag", Fact::ExistingObjectTag),
    ("s3:requestobjecttag", Fact::RequestObjectTag),
    ("s3:requestobjecttagkeys", Fact::RequestObjectTagKeys),
    ("s3:object-lock-mode", Fact::LockMode),
    ("s3:object-lock-retain-until-date", Fact::LockRetainUntil),
    ("s3:object-lock-remaining-retention-days", Fact::LockRemainingDays),
    ("s3:object-lock-legal-hold", Fact::LegalHold),
    ("s3:if-match", Fact::OperationHeader(KeyGroup::IfMatch, "if-match")),
    ("s3:if-none-match", Fact::IfNoneMatch),
    ("s3:objectcreationoperation", Fact::CreatesObject),
    ("s3:x-amz-content-sha256", Fact::ContentSha256),
    ("s3:x-amz-copy-source", Fact::CopySource),
    ("s3:x-amz-acl", Fact::OperationHeader(KeyGroup::Acl, "x-amz-acl")),
    ("s3:x-amz-grant-full-control", Fact::OperationHeader(KeyGroup::Acl, "x-amz-grant-full-control")),
    ("s3:x-amz-grant-read", Fact::OperationHeader(KeyGroup::Acl, "x-amz-grant-read")),
    ("s3:x-amz-grant-read-acp", Fact::OperationHeader(KeyGroup::Acl, "x-amz-grant-read-acp")),
    ("s3:x-amz-grant-write", Fact::OperationHeader(KeyGroup::Acl, "x-amz-grant-write")),
    ("s3:x-amz-grant-write-acp", Fact::OperationHeader(KeyGroup::Acl, "x-amz-grant-write-acp")),
    ("s3:x-amz-metadata-directive", Fact::OperationHeader(KeyGroup::MetadataDirective, "x-amz-metadata-directive")),
    ("s3:x-amz-object-ownership", Fact::OperationHeader(KeyGroup::Ownership, "x-amz-object-ownership")),
    ("s3:x-amz-server-side-encryption", Fact::OperationHeader(KeyGroup::Encryption, "x-amz-server-side-encryption")),
    ("s3:x-amz-server-side-encryption-aws-kms-key-id", Fact::KmsKey),
    (
        "s3:x-amz-server-side-encryption-customer-algorithm",
        Fact::OperationHeader(KeyGroup::CustomerKey, "x-amz-server-side-encryption-customer-algorithm"),
    ),
    ("s3:x-amz-storage-class", Fact::OperationHeader(KeyGroup::Storage, "x-amz-storage-class")),
    ("s3:x-amz-website-redirect-location", Fact::OperationHeader(KeyGroup::Storage, "x-amz-website-redirect-location")),
    ("s3:accessgrantsinstancearn", Fact::AlwaysAbsent),
    ("s3:accesspointnetworkorigin", Fact::AlwaysAbsent),
    ("s3:dataaccesspointaccount", Fact::AlwaysAbsent),
    ("s3:dataaccesspointarn", Fact::AlwaysAbsent),
];

/// The names that may follow an OIDC provider, as in `login.example.org:sub`.
const CLAIMS: [&str; 6] = ["aud", "oaud", "sub", "azp", "amr", "email"];

/// A condition key such as `aws:SourceIp` or `s3:ExistingObjectTag/team`. The part after `/` is the key of a tag.
/// Case matters in neither part.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConditionKey {
    name: &'static str,
    fact: Fact,
    /// For a claim, this is the name of the provider.
    tag: Option<String>,
}

impl ConditionKey {
    /// Reads `prefix:Name` or `prefix:Name/tag`. Returns `None` for an unknown key.
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_listed(text).or_else(|| Self::parse_claim(text))
    }

    /// Returns `cairn:minio/NAME`. `name` is in lower case.
    pub(crate) fn of_minio(name: &str) -> Self {
        Self { name: "cairn:minio", fact: Fact::OfMinio, tag: Some(name.to_owned()) }
    }

    /// Reads `PROVIDER:sub`, where the provider is a URL without its scheme.
    fn parse_claim(text: &str) -> Option<Self> {
        let (provider, claim) = text.rsplit_once(':')?;
        let name = CLAIMS.into_iter().find(|name| name.eq_ignore_ascii_case(claim))?;
        let provider = provider.to_ascii_lowercase();
        // MinIO's `jwt:sub` and a URL with its scheme would never have a value.
        let is_other =
            ["", "aws", "s3", "iam", "sts", "jwt", "ldap", "http", "https"].contains(&provider.split(':').next()?);
        (!is_other).then_some(Self { name, fact: Fact::Claim(name), tag: Some(provider) })
    }

    fn parse_listed(text: &str) -> Option<Self> {
        let (name, tag) = match text.split_once('/') {
            Some((name, tag)) => (name, Some(Casing::Folded.of(tag).into_owned())),
            None => (text, None),
        };
        let (name, fact) = KEYS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        let is_whole = fact.has_tag() == tag.is_some() && tag.as_deref() != Some("");
        is_whole.then_some(Self { name, fact: *fact, tag })
    }

    pub fn fact(&self) -> Fact {
        self.fact
    }

    /// Returns the key of the tag, or the provider of the claim, in lower case. `None` for other condition keys.
    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    /// Returns the name in lower case and without a tag, for example `aws:sourceip`.
    pub(crate) fn name(&self) -> &'static str {
        self.name
    }

    /// Returns whether the value is known only after reading the object.
    pub(crate) fn needs_object(&self) -> bool {
        self.fact == Fact::ExistingObjectTag
    }
}

impl Fact {
    /// Returns the group of a condition key that exists only for some operations. Returns `None` if the value never
    /// comes from a header or parameter that an operation could ignore.
    pub fn group(self) -> Option<KeyGroup> {
        match self {
            Self::Prefix => Some(KeyGroup::Prefix),
            Self::Delimiter => Some(KeyGroup::Delimiter),
            Self::MaxKeys => Some(KeyGroup::MaxKeys),
            Self::CopySource => Some(KeyGroup::CopySource),
            Self::RequestObjectTag | Self::RequestObjectTagKeys => Some(KeyGroup::Tags),
            Self::LockMode | Self::LockRetainUntil | Self::LockRemainingDays => Some(KeyGroup::Retention),
            Self::LegalHold => Some(KeyGroup::LegalHold),
            Self::OssBucketAcl | Self::OssObjectAcl => Some(KeyGroup::Acl),
            Self::KmsKey => Some(KeyGroup::Encryption),
            Self::IfNoneMatch => Some(KeyGroup::IfNoneMatch),
            Self::CreatesObject => Some(KeyGroup::Creation),
            Self::OperationHeader(group, _) => Some(group),
            Self::UserName
            | Self::UserId
            | Self::PrincipalArn
            | Self::PrincipalAccount
            | Self::PrincipalType
            | Self::PrincipalTag
            | Self::SourceIp
            | Self::TokenIssueTime
            | Self::MultiFactorAuth
            | Self::FederatedProvider
            | Self::Claim(_)
            | Self::OfMinio
            | Self::Parameter(_)
            | Self::RequestTag
            | Self::TagKeys
            | Self::ResourceTag
            | Self::PermissionsBoundary
            | Self::Compartment
            | Self::ResourceAccount
            | Self::SecureTransport
            | Self::TlsVersion
            | Self::CurrentTime
            | Self::EpochTime
            | Self::IsService
            | Self::VersionId
            | Self::SignatureVersion
            | Self::AuthType
            | Self::AccessKeyId
            | Self::Callback
            | Self::BucketTag
            | Self::SignatureAge
            | Self::ContentSha256
            | Self::ExistingObjectTag
            | Self::Header(_)
            | Self::AlwaysAbsent => None,
        }
    }

    /// Returns whether the condition key describes a client's request, as `aws:SourceIp` does. Replication writes a
    /// replica without such a request, so the condition key has no value then.
    pub(crate) fn needs_client(self) -> bool {
        !self.is_of_caller()
            && !matches!(
                self,
                Self::SecureTransport
                    | Self::CurrentTime
                    | Self::EpochTime
                    | Self::Compartment
                    | Self::ResourceAccount
                    | Self::BucketTag
                    | Self::AlwaysAbsent
            )
    }

    /// Returns whether the value can differ between two requests of one client for the same action on the same key.
    pub fn varies_by_request(self) -> bool {
        self.group().is_some()
            || self.is_of_identity_call()
            || matches!(
                self,
                Self::VersionId
                    | Self::ExistingObjectTag
                    | Self::Callback
                    | Self::SignatureVersion
                    | Self::AuthType
                    | Self::SignatureAge
                    | Self::ContentSha256
            )
    }

    /// Returns whether the condition key tests the client's address or TLS.
    pub(crate) fn is_of_connection(self) -> bool {
        matches!(self, Self::SourceIp | Self::SecureTransport | Self::TlsVersion)
    }

    /// Returns whether the condition key tests how a request was sent: its connection, headers or signature.
    pub(crate) fn is_of_transport(self) -> bool {
        self.is_of_connection()
            || matches!(
                self,
                Self::Header(_)
                    | Self::SignatureVersion
                    | Self::AuthType
                    | Self::SignatureAge
                    | Self::ContentSha256
                    | Self::AccessKeyId
            )
    }

    /// Returns whether the value says who the caller is.
    pub(crate) fn is_of_caller(self) -> bool {
        matches!(
            self,
            Self::UserName
                | Self::UserId
                | Self::PrincipalArn
                | Self::PrincipalAccount
                | Self::PrincipalType
                | Self::PrincipalTag
                | Self::TokenIssueTime
                | Self::MultiFactorAuth
                | Self::FederatedProvider
                | Self::Claim(_)
                | Self::OfMinio
        )
    }

    /// Returns whether the condition key must name one tag, as in `s3:ExistingObjectTag/team`.
    fn has_tag(self) -> bool {
        matches!(
            self,
            Self::PrincipalTag
                | Self::OfMinio
                | Self::BucketTag
                | Self::ExistingObjectTag
                | Self::RequestObjectTag
                | Self::RequestTag
                | Self::ResourceTag
        )
    }

    /// Returns whether only calls to IAM and STS have the condition key.
    pub(crate) fn is_of_identity_call(self) -> bool {
        matches!(
            self,
            Self::Parameter(_) | Self::RequestTag | Self::TagKeys | Self::ResourceTag | Self::PermissionsBoundary
        )
    }
}

impl fmt::Display for ConditionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let (Fact::Claim(claim), Some(provider)) = (self.fact, &self.tag) {
            return write!(f, "{provider}:{claim}");
        }
        f.write_str(self.name)?;
        self.tag.iter().try_for_each(|tag| write!(f, "/{tag}"))
    }
}

#[cfg(test)]
mod tests {
    use super::{ConditionKey, KEYS};

    #[test]
    fn case_matters_neither_in_names_nor_in_the_keys_of_tags() {
        let key = |text| ConditionKey::parse(text).expect("a key");
        assert_eq!(key("AWS:SourceIP"), key("aws:sourceip"));
        assert_eq!(key("s3:ExistingObjectTag/Team"), key("s3:ExistingObjectTag/team"));
        assert_eq!(key("s3:ExistingObjectTag/a/b").tag(), Some("a/b"));
        assert_eq!(key("s3:X-Amz-Acl").to_string(), "s3:x-amz-acl");
    }

    #[test]
    fn unknown_and_malformed_keys_are_refused() {
        for text in [
            "",
            "SourceIp",
            "aws:",
            "aws:Source Ip",
            "aws:SourceIp/x",
            "s3:ExistingObjectTag",
            "s3:ExistingObjectTag/",
            "s3:x-amz-ac1",
            "s3:LocationConstraint",
            "aws:ResourceOrgID",
            "iam:PassedToService",
            "jwt:sub",
            "https://example.org:sub",
            "example.org:name",
        ] {
            assert_eq!(ConditionKey::parse(text), None, "{text}");
        }
    }

    #[test]
    fn every_name_is_unique_and_in_lower_case() {
        for (index, (name, _)) in KEYS.iter().enumerate() {
            assert!(*name == name.to_ascii_lowercase() && KEYS[index + 1..].iter().all(|(other, _)| other != name));
        }
    }
}
