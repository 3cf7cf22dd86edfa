//! Why a policy is refused.

use crate::limits::{
    BUCKET_POLICY_BYTES_MAX, IDENTITY_POLICY_BYTES_MAX, IDENTITY_POLICY_CHARACTERS_MAX, STATEMENTS_MAX,
    VALUE_BYTES_MAX, VALUES_MAX, VARIABLES_MAX,
};

/// Why a document is refused as a policy. S3 answers `MalformedPolicy` with the message of this error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PolicyError {
    #[error("Policy exceeds the maximum allowed document size of {BUCKET_POLICY_BYTES_MAX} bytes.")]
    BucketPolicyTooLarge,
    #[error(
        "Policy exceeds the maximum allowed document size of {IDENTITY_POLICY_CHARACTERS_MAX} characters ({IDENTITY_POLICY_BYTES_MAX} bytes with white space)."
    )]
    IdentityPolicyTooLarge,
    /// The document is not a JSON object.
    #[error("Policies must be valid JSON and the first byte must be '{{'")]
    FirstByte,
    /// The document is not JSON, names a key twice in one object, or is nested too deeply.
    #[error("This policy contains invalid Json: {reason}")]
    Json {
        /// The parser's message, with the position of the error.
        reason: String,
    },
    #[error("Unknown field {name}")]
    UnknownElement { name: String },
    #[error("Missing required field {name}")]
    MissingElement { name: &'static str },
    #[error("Invalid policy syntax: {name} must be {wanted}.")]
    WrongType { name: String, wanted: &'static str },
    /// The statement has two elements that exclude each other.
    #[error("Invalid policy syntax: {first} and {second} exclude each other.")]
    BothElements { first: &'static str, second: &'static str },
    /// `Version` is not a known version of the policy language.
    #[error("The policy must contain a valid version string")]
    Version,
    #[error("Could not parse the policy: Statement is empty!")]
    NoStatement,
    #[error("The policy has more than {STATEMENTS_MAX} statements")]
    TooManyStatements,
    #[error("The policy has more than {VARIABLES_MAX} variables")]
    TooManyVariables,
    /// The list of this element has no values.
    #[error("{name} has no values")]
    Empty { name: String },
    /// The list of this element is too long.
    #[error("{name} has more than {VALUES_MAX} values")]
    TooManyValues { name: String },
    /// A value of this element is too long.
    #[error("A value of {name} is longer than {VALUE_BYTES_MAX} bytes")]
    ValueTooLong { name: String },
    /// The effect is neither `Allow` nor `Deny`.
    #[error("Invalid effect: {text}")]
    Effect { text: String },
    /// A `Sid` with a character that is not allowed.
    #[error(
        "Statement IDs (SID) must be alpha-numeric. Check that your input satisfies the regular expression [0-9A-Za-z]*: {text}"
    )]
    Sid { text: String },
    #[error("Statement IDs (SID) in a single policy must be unique: {text}")]
    DuplicateSid { text: String },
    #[error("Policy has invalid action: {text}")]
    Action { text: String },
    /// The action applies to none of the statement's resources.
    #[error("Action does not apply to any resource(s) in statement: {text}")]
    ActionWithoutResource { text: String },
    /// A RAM policy allows an action that Cairn can grant only together with a wider one.
    #[error("Policy can allow {text} only together with {wider}, because both are one right here")]
    ActionNeedsWider { text: String, wider: &'static str },
    #[error("Invalid principal in policy: {text}")]
    Principal { text: String },
    #[error("Invalid principal in policy: {text}. Use the 12-digit id of an account here, not a UID of Alibaba.")]
    AlibabaUid { text: String },
    /// A user's policy contains `Principal` or `NotPrincipal`.
    #[error("Policy document should not specify a principal.")]
    PrincipalInIdentityPolicy,
    /// `NotPrincipal` with `Allow` would grant the action to everybody in the world except a few.
    #[error("Allow with NotPrincipal is not allowed.")]
    NotPrincipalWithAllow,
    /// The resource is not a valid ARN, or belongs to another bucket.
    #[error("Policy has invalid resource: {text}")]
    Resource { text: String },
    #[error("Invalid Condition type : {text}")]
    Operator { text: String },
    /// The condition key is unknown or unsupported.
    #[error("Policy has an invalid condition key: {text}")]
    ConditionKey { text: String },
    /// The operator cannot compare this value.
    #[error("Invalid value for {operator}: {text}")]
    ConditionValue { operator: String, text: String },
    /// The policy is valid, but a release with format 1 could not read this element, condition key or date.
    #[error("Policy can use {text} only after the upgrade of the cluster is finished")]
    NeedsFormat2 { text: String },
    #[error("Policy has an invalid variable: {text}")]
    Variable {
        /// The value that contains the variable.
        text: String,
    },
}
