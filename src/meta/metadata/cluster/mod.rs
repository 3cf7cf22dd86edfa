//! Creates a cluster, and adds or removes its metadata nodes. Every step may be repeated.

mod create;
mod members;
mod numbers;

pub use create::{CreateClusterError, Founder, NewCluster, create_cluster};
pub use members::{MemberError, add_member, remove_member, remove_member_keeping, shards_of};
pub use numbers::{draw_region_number, renumber_region};
