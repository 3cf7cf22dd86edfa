//! Links a cluster with other regions, and fails over between them.
//!
//! `link` carries the calls between two regions. `failover` makes two regions agree on the home of each account and on
//! the writer of each bucket. [`admin`] has the operations with which an administrator directs both, and replication.
//!
//! `pairs` has the changes of buckets that both `admin` and `failover` make.
//!
//! A process builds one [`LinkedRegions`]. The gateway hands it the calls that arrive on the S3 port.
//!
//! # Invariants
//! A linked region can call only the services of the link, over TLS and with the link's key. It can change only the
//! accounts that are carried over its link. `link` and `failover` give the details.
//!
//! # Cancel safety
//! The other region may still perform a call that was dropped. Every step of a failover can be interrupted and
//! repeated.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The copying of object versions (`cairn-replication`), and the S3 port itself (`cairn-gateway`).

pub mod admin;
mod failover;
pub mod limits;
mod link;
mod linked_regions;
mod pairs;

pub use link::http_link;
pub use linked_regions::LinkedRegions;
