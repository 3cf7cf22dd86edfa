//! Creates a cluster, and adds or removes its metadata members. Every step may be repeated.

mod create;
mod format;
mod members;

pub use create::{CreateClusterError, Founder, NewCluster, create_cluster};
pub use members::{MemberError, add_member, remove_member, remove_member_keeping, shards_of};
