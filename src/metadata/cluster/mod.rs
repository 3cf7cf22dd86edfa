//! Creates a cluster, and adds or removes its metadata members. Every step may be repeated.

mod create;
mod format;
mod members;
mod region;

pub use create::{CreateClusterError, Founder, NewCluster, create_cluster};
pub use members::{MemberError, add_member, remove_member, remove_member_keeping, shards_of};
pub use region::{draw_region_number, renumber_region};
