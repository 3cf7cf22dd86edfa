//! The simulated clients of `versioned_seed`. Besides reading and writing, they delete, lock and rename versions.

mod actor;
mod choice;
mod family;
mod history;
mod listing;
mod switch;

pub(crate) use self::actor::{Shared, VersionActor, read_latest, read_version};
pub(crate) use self::family::{BUCKETS, FAMILIES, Family, SWITCHED, VERSIONED, Versioning};
pub(crate) use self::history::{
    Condition, LockChange, Seen, Switch, VersionAct, VersionEntry, VersionHistory, VersionName, VersionOutcome,
};
pub(crate) use self::listing::{ListedVersion, list_bucket};
pub(crate) use self::switch::{set_versioning, switch};
