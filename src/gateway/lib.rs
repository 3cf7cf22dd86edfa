//! The S3 gateway: reads HTTP requests, checks who sent them and what they may do, calls the layers below, and answers.
//!
//! `cairn-http-server` reads a request and `cairn-s3` parses it into a typed operation. From there, each layer calls
//! only the layers below it:
//!
//! 1. `pipeline` authenticates the sender, authorises the request, and dispatches it.
//! 2. `operations` has one file per S3 operation: the access that the operation needs, and what it does.
//! 3. `steps` has the steps that several operations share.
//! 4. `access` decides what a request may do.
//! 5. `request` has the context, the body, the answer and the errors of a request.
//!
//! A gateway keeps no state of its own. Its caches of identities and buckets are checked against the cluster's metadata
//! (the *catalog*), so any gateway can answer any request.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`.
//!
//! X1: every bad request gets its exact error and changes nothing. X2: the memory that a client can occupy is bounded.
//! X5: no secret and no signature is logged. X6: a revoked access key is refused within 5 s. C7: a write that another
//! gateway acknowledged is visible.
//!
//! # Cancel safety
//! A request is dropped when its client disconnects. Steps that publish or delete run in separate tasks, so a
//! disconnect does not interrupt them.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The syntax of requests and answers (`cairn-s3`), access decisions (`cairn-policy`), bytes and versions
//! (`cairn-objects`), identities, keys and buckets (`cairn-model`), the calls of other regions (`cairn-regions`), and
//! the admin port (`cairn-admin-listener`).

mod access;
mod access_log;
mod archive;
mod archive_memory;
mod bucket_traffic;
mod callbacks;
mod gateway;
mod images;
mod leaving;
pub mod limits;
mod metrics;
mod operations;
mod pipeline;
mod renames;
mod request;
mod select_memory;
mod settings;
mod steps;

pub use access::{BucketUse, Forecast, Need, VisibleBucket, VisibleBuckets};
pub use access_log::AccessLog;
pub use bucket_traffic::{BucketTraffic, RequestCounts, TrafficByBucket};
pub use gateway::{Gateway, Port};
pub use images::ImageSettings;
pub use pipeline::{ConsolePort, MinioPage, MinioPages, Visit};
pub use settings::{AclSharing, ClientLimits, GatewaySettings, GatewaySettingsError, MinioMetrics};
pub use steps::edit::ObjectEdit;
