//! Reads the identity file of a metadata member, and tells format 0 from later formats.
//!
//! The file `format` cannot decide this. A server writes it on each disk that it opens, even if the disk returns late
//! and still has its old member.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
use bytes::Bytes;
use cairn_catalog::rows::RangeRow;
use cairn_directories::METADATA;
use cairn_runtime::files;
use cairn_types::record::{Record, record};
use cairn_types::{ClusterId, Digest128, Generation, NodeId, RegionNumber, ShardId};

/// Magic bytes and version of the file.
const BEGINNING: &[u8] = b"CAIRNMID\x01\x00";

record! {
    /// The fields that all formats understand alike.
    pub struct CommonFields {
        1 => pub cluster: ClusterId,
        /// Always 1 in format 0, and absent in later formats.
        4 => pub region: RegionNumber,
    }
}

record! {
    pub struct OldShard without unknown {
        1 => pub shard: ShardId,
        2 => pub range: RangeRow,
    }
}

record! {
    /// The identity of a member of format 0. Every such member holds all shards.
    pub struct OldIdentity without unknown {
        1 => pub cluster: ClusterId,
        2 => pub node: NodeId,
        3 => pub generation: Generation,
        4 => pub region: RegionNumber,
        5 => pub shards: Vec<OldShard>,
        6 => pub founders: Vec<NodeId>,
        7 => pub quarantine: String,
    }
}

/// The member in a data directory.
pub(super) enum Found {
    Nothing,
    Old(OldIdentity),
    /// A member of format 1 or later.
    Later(ClusterId),
}

/// Reads the identity of the member in a data directory. Takes no lock, and writes nothing.
pub(super) fn read(directory: &Path) -> Result<Found> {
    let path = directory.join(METADATA).join("metadata.identity");
    let file = match files::read(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(Found::Nothing);
        }
        file => file.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let unknown = || anyhow!("{} is not an identity file of format 0", path.display());
    let record = record_in(&file).ok_or_else(unknown)?;
    let common = CommonFields::decode(record.clone()).map_err(|_| unknown())?;
    if common.region == RegionNumber(0) {
        return Ok(Found::Later(common.cluster));
    }
    Ok(Found::Old(OldIdentity::decode(record).map_err(|_| unknown())?))
}

/// Returns the record of an identity file, if it matches its digest.
fn record_in(file: &[u8]) -> Option<Bytes> {
    let (length, rest) = file.strip_prefix(BEGINNING)?.split_first_chunk()?;
    let (digest, rest) = rest.split_first_chunk()?;
    let record = rest.get(..u32::from_le_bytes(*length) as usize)?;
    (Digest128::of(0, record) == Digest128::from_be_bytes(*digest)).then(|| Bytes::copy_from_slice(record))
}
