//! Sends Raft's calls between the members of a shard, through [`MetadataService`](crate::MetadataService).

mod copies;
mod peer;
mod snapshot;

pub(crate) use copies::Copies;
pub(crate) use peer::{LowSpaceMembers, NetworkParts, PeerFactory};
