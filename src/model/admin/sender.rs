//! The inputs and the result of authenticating an administrator.

use cairn_s3::address::Addressing;
use cairn_s3::auth::AuthSettings;
use cairn_types::UnixMillis;

use super::names::AccountReference;

/// The settings that decide whether the signature of a request is valid.
#[derive(Clone, Debug)]
pub struct SignatureRules {
    pub addressing: Addressing,
    pub auth: AuthSettings,
}

/// The authenticated sender of a request.
pub struct ProvenSender {
    pub account: AccountReference,
    /// Names the access key or the certificate that came with the request, for the log.
    pub credential: String,
    /// When the access key behind the request expires.
    pub key_expires: Option<UnixMillis>,
}

impl ProvenSender {
    pub fn new(account: &str, credential: String) -> Self {
        let account = AccountReference::parse(account).expect("the name or id of an existing account is valid");
        Self { account, credential, key_expires: None }
    }
}
