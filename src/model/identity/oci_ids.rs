//! Spells accounts, users and compartments as OCI does, and names an account in the URLs of Swift and OCI.
//!
//! # Invariants
//! No id is stored. Each one is computed from facts that never change, and has exactly one spelling. Clients keep these
//! ids in their configuration, so the spelling must stay.

use std::fmt;

use cairn_s3::configuration::Compartment;
use cairn_types::AccountId;

const TENANCY_PREFIX: &str = "ocid1.tenancy.oc1..";
const USER_PREFIX: &str = "ocid1.user.oc1..";
const COMPARTMENT_PREFIX: &str = "ocid1.compartment.oc1..";
const ACCOUNT_DIGITS: usize = 12;

/// Returns the name of an account in URLs. `namespace` is empty for an account without a namespace of its own.
pub fn url_namespace(account: AccountId, namespace: &str) -> String {
    if namespace.is_empty() { format!("AUTH_{account}") } else { namespace.to_owned() }
}

/// An account, as `ocid1.tenancy.oc1..123456789012`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TenancyId(pub AccountId);

impl TenancyId {
    pub fn parse(text: &str) -> Option<Self> {
        let (account, rest) = split_account(text, TENANCY_PREFIX)?;
        rest.is_empty().then_some(Self(account))
    }
}

impl fmt::Display for TenancyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{TENANCY_PREFIX}{}", self.0)
    }
}

/// A user, or an account as its own user. The id survives a rename, and a new user of the same name gets another one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OciUserId {
    account: AccountId,
    /// In lower case.
    unique_id: String,
}

impl OciUserId {
    /// `unique_id` is empty for the account itself.
    pub fn new(account: AccountId, unique_id: &str) -> Self {
        Self { account, unique_id: unique_id.to_ascii_lowercase() }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let (account, unique_id) = split_account(text, USER_PREFIX)?;
        let is_valid = unique_id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
        is_valid.then(|| Self::new(account, unique_id))
    }

    pub fn account(&self) -> AccountId {
        self.account
    }
}

impl fmt::Display for OciUserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{USER_PREFIX}{}{}", self.account, self.unique_id)
    }
}

/// A compartment of an account, with its path in hexadecimal. As at OCI, the id of `/` is that of the tenancy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CompartmentId {
    pub account: AccountId,
    pub compartment: Compartment,
}

impl CompartmentId {
    pub fn parse(text: &str) -> Option<Self> {
        if let Some(TenancyId(account)) = TenancyId::parse(text) {
            return Some(Self { account, compartment: Compartment::from_stored(None) });
        }
        let (account, digits) = split_account(text, COMPARTMENT_PREFIX)?;
        let path = String::from_utf8(hex::decode(digits).ok()?).ok()?;
        let id = Self { account, compartment: Compartment::from_path(&path).ok()? };
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for CompartmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.compartment.path() {
            "/" => TenancyId(self.account).fmt(f),
            path => write!(f, "{COMPARTMENT_PREFIX}{}{}", self.account, hex::encode(path)),
        }
    }
}

/// Returns the account that follows `prefix`, and the text after the account.
fn split_account<'a>(text: &'a str, prefix: &str) -> Option<(AccountId, &'a str)> {
    let (digits, rest) = text.strip_prefix(prefix)?.split_at_checked(ACCOUNT_DIGITS)?;
    let number = digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))?;
    Some((AccountId { number }, rest))
}

#[cfg(test)]
mod tests {
    use super::{AccountId, Compartment, CompartmentId, OciUserId, TenancyId, url_namespace};

    const ACCOUNT: AccountId = AccountId { number: 42 };

    #[test]
    fn ids_keep_their_spelling_and_read_back() {
        let tenancy = "ocid1.tenancy.oc1..000000000042";
        assert_eq!(TenancyId(ACCOUNT).to_string(), tenancy);
        assert_eq!(TenancyId::parse(tenancy), Some(TenancyId(ACCOUNT)));
        for (unique_id, text) in [("", "ocid1.user.oc1..000000000042"), ("AIDA7", "ocid1.user.oc1..000000000042aida7")]
        {
            let id = OciUserId::new(ACCOUNT, unique_id);
            assert_eq!((id.to_string().as_str(), OciUserId::parse(text)), (text, Some(id)));
        }
        for (path, text) in [("/", tenancy), ("/a/Z", "ocid1.compartment.oc1..0000000000422f612f5a")] {
            let id = CompartmentId { account: ACCOUNT, compartment: Compartment::from_path(path).unwrap() };
            assert_eq!((id.to_string().as_str(), CompartmentId::parse(text)), (text, Some(id)));
        }
        assert_eq!([url_namespace(ACCOUNT, ""), url_namespace(ACCOUNT, "team")], ["AUTH_000000000042", "team"]);
    }

    #[test]
    fn other_spellings_are_refused() {
        for end in ["", "42", "+00000000042", "0000000000420", "00000000004é"] {
            assert_eq!(TenancyId::parse(&format!("ocid1.tenancy.oc1..{end}")), None, "{end}");
        }
        assert_eq!(OciUserId::parse("ocid1.user.oc1..000000000042AIDA7"), None);
        assert_eq!(OciUserId::parse("ocid1.tenancy.oc1..000000000042"), None);
        for path in ["", "2f", "2F61", "2f612f", "61", "2f6", "2fff"] {
            assert_eq!(CompartmentId::parse(&format!("ocid1.compartment.oc1..000000000042{path}")), None, "{path}");
        }
    }
}
