//! Sends Raft's calls between the members of a shard, through [`MetadataService`](crate::MetadataService).

mod copies;
mod elections;
mod peer;
mod snapshot;

pub(crate) use copies::Copies;
pub(crate) use elections::Elections;
pub(crate) use peer::{LowSpaceMembers, NetworkParts, PeerFactory};
