//! The roles that rights within a cluster are given to.

use std::fmt;

/// The role of a certificate's holder. It decides which calls the holder may make.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Role {
    Metadata,
    Storage,
    Gateway,
    /// A person or a script that runs commands such as `cairn cluster init`.
    Operator,
}

impl Role {
    pub const ALL: [Self; 4] = [Self::Metadata, Self::Storage, Self::Gateway, Self::Operator];

    pub fn name(self) -> &'static str {
        match self {
            Self::Metadata => "metadata",
            Self::Storage => "storage",
            Self::Gateway => "gateway",
            Self::Operator => "operator",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
