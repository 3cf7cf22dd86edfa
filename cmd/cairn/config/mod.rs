//! The configuration of the roles: `keys` lists every key, `resolve` finds its value, `typed` checks and parses the
//! values.
//!
//! A flag wins over the environment, the environment over the file, and the file over the default. All errors are
//! reported at once.

mod budget;
mod fixed_limits;
mod key;
mod keys;
mod print;
mod resolve;
mod typed;
mod value;
mod warnings;

pub(crate) use budget::{MemoryBudget, Part};
pub(crate) use key::Role;
pub(crate) use keys::{keys_of, reference};
pub(crate) use print::print;
pub(crate) use resolve::{Resolved, resolve};
pub(crate) use typed::{
    Common, DataPathSettings, DiskLimits, GatewayConfig, MemberSettings, MetadataConfig, ReplicatorConfig, RootPairUse,
    S3Settings, ServerConfig, StorageConfig, check, directories,
};
pub(crate) use value::{duration, size, size_text};
pub(crate) use warnings::warnings;
