//! Replication to a *remote*: a bucket on any S3 server. Feed, lanes and set-aside rows are those of regions.
//!
//! A foreign store cannot merge, so the unit of work is a key. `survey` reads the key on both sides, `plan` decides,
//! and `send` makes the requests. `docs/internals/design/remote-replication.md` gives the reasons.
//!
//! # Invariants
//! An object at the remote is deleted only for a removal row, or because a newer copy of the same version is there.
//! A later object at the remote is replaced or hidden only by `verify --repair`. Only the client's change of a lock
//! weakens that lock.
//!
//! # Crash
//! Each copy names its original in its metadata, so a repeated delivery finds the copy and sends nothing. The ids of
//! open multipart uploads are in the root shard.

mod attributes;
mod body;
mod brake;
mod examine;
mod headers;
mod nesting;
mod obstacles;
mod omissions;
mod outbound;
mod plan;
mod send;
mod setup;
mod source_pin;
mod survey;
mod uploads;

use cairn_catalog::rows::BucketAddress;
use cairn_remotes::{CallError, Fault, RemoteError};
use cairn_types::{ClusterId, Digest128};

pub use self::brake::{HeldOrder, Unselected, held_advice, settle_held};
pub(crate) use self::brake::{held_because, last_drop};
pub(crate) use self::examine::{Cure, Deviation, Examined, Listing};
pub use self::obstacles::{Inflow, obstacle_to_migration, obstacle_to_rule};
pub(crate) use self::outbound::{Outbound, Queue, RemoteStates};
pub(crate) use self::plan::sends_removal;
pub(crate) use self::send::ship;
pub use self::setup::{Prepared, WriteBackRule, add_write_back, buckets_sending_to, prepare, resync_remote};
pub(crate) use self::setup::{check_destination, exists};
pub use self::uploads::abort_unneeded_uploads;
pub(crate) use self::uploads::has_open_uploads;
use crate::site::SiteError;

/// No account can have a namespace with a dot or a slash, so no bucket of any cluster has such an address.
const NAMESPACE_PREFIX: &str = ".remote/";

/// Returns the address of a bucket on a remote. The remote gets a cluster id that no region has, and so its own limits.
pub fn address(remote: &str, bucket: &str) -> BucketAddress {
    let namespace = format!("{NAMESPACE_PREFIX}{remote}");
    let cluster = ClusterId(Digest128::of(0, namespace.as_bytes()).to_be_bytes());
    BucketAddress { cluster, namespace, name: bucket.to_owned() }
}

/// Returns the name of the remote that holds a bucket; `None` for a bucket of this cluster or of a region.
pub fn remote_of(address: &BucketAddress) -> Option<&str> {
    address.namespace.strip_prefix(NAMESPACE_PREFIX)
}

/// Returns the value of the metrics' label `region` for a remote.
pub(crate) fn label(remote: &str) -> String {
    format!("remote:{remote}")
}

impl From<RemoteError> for SiteError {
    fn from(error: RemoteError) -> Self {
        Self::unavailable(&error)
    }
}

/// Converts the error of a request. Only a refusal of this very request gets `reason`, and sets a version aside.
fn failed(reason: &str, error: &CallError) -> SiteError {
    match error.fault() {
        Fault::Refused => SiteError::refused(reason, error),
        _ => SiteError::unavailable(error),
    }
}

/// Turns the answer "no such key or version" into `None`.
fn unless_missing<T>(result: Result<T, CallError>) -> Result<Option<T>, CallError> {
    match result {
        Err(error) if error.fault() == Fault::Missing => Ok(None),
        result => result.map(Some),
    }
}
