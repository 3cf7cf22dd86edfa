//! The two ids by which S3 names an account.

use crate::record::record;

record! {
    /// Names an account in ACLs and listings: 64 hexadecimal digits.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct CanonicalId without unknown {
        1 => pub digits: String,
    }
}

record! {
    /// Names an account in ARNs: 12 decimal digits.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct AccountId without unknown {
        /// The id as a number, which is below 10^12.
        1 => pub number: u64,
    }
}

impl std::fmt::Display for AccountId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:012}", self.number)
    }
}

impl std::fmt::Display for CanonicalId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.digits)
    }
}
