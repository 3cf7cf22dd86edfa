//! The configuration of each role (kind of process, such as gateway or storage). The module `keys` lists all keys, the
//! module `resolve` finds their values, and the module `typed` checks and parses these values.
//!
//! A flag wins over the environment, the environment over the file, and the file over the default. All errors are
//! reported at once.

mod backup_to;
mod budget;
mod console;
mod fixed_limits;
mod key;
mod keys;
mod print;
mod resolve;
mod typed;
mod value;
mod warnings;

pub use backup_to::{BackupPlace, BackupTo};
pub use budget::{MemoryBudget, Part};
pub use console::{ConsoleListen, ConsoleSettings, PublicUrl};
pub use key::Role;
pub use keys::{keys_of, reference};
pub use print::print;
pub use resolve::{Flags, Resolved, resolve};
pub use typed::{
    Common, DataPathSettings, DiskLimits, GatewayConfig, MemberSettings, MetadataConfig, ReplicatorConfig, RootPairUse,
    S3Settings, ServerConfig, StorageConfig, check, directories,
};
pub use value::{duration, region, size, size_text};
pub use warnings::{misspelt_variable, warnings};
