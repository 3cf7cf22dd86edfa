//! The identity file of a metadata directory. It names the node and the cluster that the directory belongs to.
//!
//! # Crash
//! The file is replaced as a whole: after a crash, either the old or the new one is there.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::boxed;
use cairn_runtime::disk::{Disk, read_file, replace_file};
use cairn_types::record::{Record, record};
use cairn_types::{ClusterId, Digest128, Generation, LogIndex, NodeId, ShardId};

use crate::raft::{LogId, LogIdRecord};

const NAME: &str = "metadata.identity";
const MAGIC: &[u8; 8] = b"CAIRNMID";
const VERSION: u16 = 1;
/// Size of the file's header: magic bytes, format version, and the length and digest of the record.
const HEAD_BYTES: usize = 8 + 2 + 4 + 16;

/// Identity of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeIdentity {
    pub cluster: ClusterId,
    pub node: NodeId,
    /// A number that grows with each start of the node.
    pub generation: Generation,
}

record! {
    /// A shard of which a node holds a member.
    #[derive(Copy, Eq)]
    pub struct HostedShard without unknown {
        1 => pub shard: ShardId,
        /// The last entry that the leader had applied when it told this node to host the shard. Absent if the node was
        /// one of the shard's first members.
        2 => pub since: Option<LogIdRecord>,
    }
}

record! {
    /// Says that the sole voter of a shard has applied an entry while this node, its learner, lacked that entry.
    #[derive(Eq)]
    pub struct LagNote {
        1 => pub shard: ShardId,
        2 => pub applied: LogIndex,
    }
}

record! {
    /// Content of the identity file of a metadata node (docs/internals/formats/raft.md).
    #[derive(Eq)]
    pub struct IdentityRecord {
        1 => pub cluster: ClusterId,
        2 => pub node: NodeId,
        /// Generation of the last start.
        3 => pub generation: Generation,
        /// Shards of which the node holds a member.
        5 => pub shards: Vec<HostedShard>,
        /// The first voters of the cluster, also called its founders. Empty if this node is not a founder.
        6 => pub founders: Vec<NodeId>,
        /// Reason why the node is quarantined (neither votes nor answers); empty if it is not.
        7 => pub quarantine: String,
        /// Members that an operator *gave up*: declared lost, and excluded from the cluster for good. If their
        /// directories turn up again, they must not be opened together with this directory: two given-up members could
        /// elect a second leader.
        8 => pub given_up: Vec<NodeId>,
        /// After a restore from a backup: all metadata nodes with lower ids are given up.
        9 => pub given_up_below: NodeId,
        /// At most one note for each shard. A note is void once the shard's log has reached its entry.
        10 => pub lags: Vec<LagNote>,
    }
}

impl HostedShard {
    /// Returns whether the member has finished copying the shard. That is the case when its last entry, `last`, has
    /// reached `self.since`.
    pub(crate) fn is_copied(self, last: Option<LogId>) -> bool {
        last.map(LogIdRecord::of) >= self.since
    }
}

impl IdentityRecord {
    /// Returns the first voters of a shard; empty if this node is not one of the shard's founders.
    pub(crate) fn first_voters(&self, hosted: HostedShard) -> BTreeSet<NodeId> {
        let is_founded = hosted.since.is_none();
        self.founders.iter().copied().filter(|_| is_founded).collect()
    }

    /// Returns the entry about a shard, if the node holds a member of it.
    pub(crate) fn hosted(&self, shard: ShardId) -> Option<HostedShard> {
        self.shards.iter().copied().find(|hosted| hosted.shard == shard)
    }

    /// Returns whether a member was given up, by an operator or by a restore.
    pub(crate) fn has_given_up(&self, node: NodeId) -> bool {
        node < self.given_up_below || self.given_up.contains(&node)
    }

    /// Adds `nodes` to the list of members that were given up, without duplicates.
    pub(crate) fn add_given_up(&mut self, nodes: impl Iterator<Item = NodeId>) {
        let all: BTreeSet<NodeId> =
            self.given_up.iter().copied().chain(nodes).filter(|node| *node != self.node).collect();
        self.given_up = all.into_iter().collect();
    }

    pub(crate) fn identity(&self) -> NodeIdentity {
        NodeIdentity { cluster: self.cluster, node: self.node, generation: self.generation }
    }
}

/// Notes in the identity file that other members were given up for good. The node of this directory must not be
/// running.
#[boxed]
pub async fn give_up_members(disk: &Arc<dyn Disk>, nodes: &[NodeId]) -> io::Result<()> {
    let Some(mut identity) = read_identity(disk.as_ref()).await? else {
        return Err(io::Error::new(io::ErrorKind::NotFound, "the metadata directory belongs to no cluster"));
    };
    identity.add_given_up(nodes.iter().copied());
    write_identity(disk, &identity).await
}

/// Reads the identity of a directory; `None` if it has none.
#[boxed]
pub async fn read_identity(disk: &dyn Disk) -> io::Result<Option<IdentityRecord>> {
    let bytes = match read_file(disk, NAME).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    decode(&bytes).map(Some).map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Durably replaces the identity file.
pub(crate) async fn write_identity(disk: &Arc<dyn Disk>, identity: &IdentityRecord) -> io::Result<()> {
    replace_file(disk.as_ref(), NAME, encode(identity)).await
}

fn encode(identity: &IdentityRecord) -> Bytes {
    let record = identity.encode();
    let mut out = Vec::with_capacity(HEAD_BYTES + record.len());
    out.extend_from_slice(MAGIC);
    out.extend_from_slice(&VERSION.to_le_bytes());
    out.extend_from_slice(&(record.len() as u32).to_le_bytes());
    out.extend_from_slice(&Digest128::of(0, &record).to_be_bytes());
    out.extend_from_slice(&record);
    out.into()
}

fn decode(bytes: &Bytes) -> Result<IdentityRecord, Unreadable> {
    let head = bytes.get(..HEAD_BYTES).filter(|head| head[..8] == MAGIC[..]).ok_or(Unreadable::Damaged)?;
    if head[8..10] != VERSION.to_le_bytes() {
        return Err(Unreadable::UnknownFormat);
    }
    let record = checked_record(bytes).ok_or(Unreadable::Damaged)?;
    // The record matches its digest, so some release has written exactly these bytes.
    IdentityRecord::decode(record).map_err(|_| Unreadable::UnknownFormat)
}

/// Returns the record of a file with a whole header, if the record matches its digest.
fn checked_record(bytes: &Bytes) -> Option<Bytes> {
    let len = u32::from_le_bytes(bytes[10..14].try_into().ok()?) as usize;
    let digest = Digest128::from_be_bytes(bytes[14..HEAD_BYTES].try_into().ok()?);
    let end = HEAD_BYTES.checked_add(len).filter(|end| *end <= bytes.len())?;
    Some(bytes.slice(HEAD_BYTES..end)).filter(|record| Digest128::of(0, record) == digest)
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Unreadable {
    #[error("the identity file is damaged")]
    Damaged,
    #[error("the identity file has a format that this release does not know: use the release that wrote it")]
    UnknownFormat,
}

#[cfg(test)]
mod tests {
    use super::{Bytes, ClusterId, Generation, IdentityRecord, NodeId, Unreadable, decode, encode};

    fn identity() -> IdentityRecord {
        IdentityRecord {
            cluster: ClusterId(*b"0123456789abcdef"),
            node: NodeId(3),
            generation: Generation(7),
            ..IdentityRecord::default()
        }
    }

    #[test]
    fn an_identity_is_read_back_from_a_padded_file() {
        let mut bytes = encode(&identity()).to_vec();
        bytes.resize(4_096, 0);
        assert_eq!(decode(&bytes.into()), Ok(identity()));
    }

    #[test]
    fn a_damaged_or_truncated_identity_file_is_rejected() {
        let bytes = encode(&identity());
        for place in 0..bytes.len() {
            let mut changed = bytes.to_vec();
            changed[place] ^= 1;
            let is_in_version = (8..10).contains(&place);
            let reason = if is_in_version { Unreadable::UnknownFormat } else { Unreadable::Damaged };
            assert_eq!(decode(&changed.into()), Err(reason), "byte {place}");
            assert_eq!(decode(&bytes.slice(..place)), Err(Unreadable::Damaged));
        }
        assert_eq!(decode(&Bytes::new()), Err(Unreadable::Damaged));
    }
}
