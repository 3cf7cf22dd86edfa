//! One key of the configuration, and the roles that use it.

/// The kinds of process. The `cairn` binary can run as any of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// All roles in one process.
    Server,
    Metadata,
    Storage,
    Gateway,
    Replicator,
}

impl Role {
    /// Returns the subcommand that runs the role.
    pub fn name(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Metadata => "metadata",
            Self::Storage => "storage",
            Self::Gateway => "gateway",
            Self::Replicator => "replicator",
        }
    }

    /// Returns the role that the certificate of such a process must name. `cairn server` has no certificate.
    pub fn in_certificate(self) -> Option<cairn_types::Role> {
        match self {
            Self::Server => None,
            Self::Metadata => Some(cairn_types::Role::Metadata),
            Self::Storage => Some(cairn_types::Role::Storage),
            // A replicator reads and writes objects, so it needs the same rights as a gateway.
            Self::Gateway | Self::Replicator => Some(cairn_types::Role::Gateway),
        }
    }

    pub const ALL: [Self; 5] = [Self::Server, Self::Metadata, Self::Storage, Self::Gateway, Self::Replicator];
}

/// Whether a key has one value or a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Count {
    One,
    /// A list: repeated flags, commas between the items, or an array in the file.
    Many,
}

/// A configuration key. For example, the key `stop-timeout` can be set with the flag `--stop-timeout`, the environment
/// variable `CAIRN_STOP_TIMEOUT`, or the line `stop-timeout = …` in the configuration file.
#[derive(Debug)]
pub struct Key {
    pub name: &'static str,
    pub roles: &'static [Role],
    pub(crate) count: Count,
    pub default: Option<&'static str>,
    /// Describes valid values, with unit and bounds.
    pub value: &'static str,
    pub purpose: &'static str,
    /// Whether the value is a secret. A secret is never printed. Its flag is hidden and causes a warning, because every
    /// user of the machine can read the arguments of a process.
    pub secret: bool,
    /// Whether an empty text is a valid value. For a list, the empty text means no items.
    pub may_be_empty: bool,
    /// Names the replacement of a key that is kept only for the configurations of earlier releases. Such a key works,
    /// but is hidden from the help and causes a warning.
    pub successor: Option<&'static str>,
}

impl Key {
    /// Returns whether `role` takes the key as a flag. A secret keeps the flags that a release has given it, and gets no
    /// new ones.
    pub fn has_flag(&self, role: Role) -> bool {
        !self.secret || matches!((self.name, role), ("root-secret-key" | "cluster-key", Role::Server | Role::Gateway))
    }

    /// Returns the name of the key's environment variable.
    pub fn variable(&self) -> String {
        format!("CAIRN_{}", self.name.to_uppercase().replace('-', "_"))
    }
}
