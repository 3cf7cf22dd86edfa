//! The *fence file* records that a write or sync failed. While the file exists, the journal refuses all appends, even
//! after a restart. Opening the journal with `OnFence::Lift` removes the file.

use std::io;

use bytes::Bytes;
use cairn_runtime::disk::{Disk, ReadMode, SECTOR_BYTES};
use cairn_types::Digest128;

use crate::bytes_at::{digest_at, put, u16_at, u64_at};
use crate::files::FileName;
use crate::position::{FileId, Position};

const MAGIC: [u8; 4] = *b"CFNC";
const VERSION: u16 = 1;
const DIGEST_AT: usize = 48;
const CONTENT_BYTES: usize = 64;

/// The position up to which the journal was durable when a write or sync failed. A flush (one synced write) ends there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DurableEnd {
    /// Position in the file that was being written.
    pub(crate) position: Position,
    /// Number that the next flush would have had.
    pub(crate) next_flush: u64,
}

impl DurableEnd {
    /// Encodes the content of the fence file.
    pub(crate) fn encode(&self) -> Bytes {
        let mut sector = vec![0; SECTOR_BYTES as usize];
        put(&mut sector, 0, &MAGIC);
        put(&mut sector, 4, &VERSION.to_le_bytes());
        put(&mut sector, 8, &self.position.file.0.to_le_bytes());
        put(&mut sector, 16, &self.position.offset.to_le_bytes());
        put(&mut sector, 24, &self.next_flush.to_le_bytes());
        let digest = Digest128::of(0, &sector[..DIGEST_AT]);
        put(&mut sector, DIGEST_AT, &digest.to_be_bytes());
        sector.into()
    }

    /// Decodes the content of the fence file. Returns `None` if it is damaged.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        if bytes.len() < CONTENT_BYTES || bytes[..4] != MAGIC || u16_at(bytes, 4) != VERSION {
            return None;
        }
        let digest = Digest128::of(0, &bytes[..DIGEST_AT]);
        if digest.to_be_bytes() != digest_at(bytes, DIGEST_AT) {
            return None;
        }
        let position = Position { file: FileId(u64_at(bytes, 8)), offset: u64_at(bytes, 16) };
        Some(Self { position, next_flush: u64_at(bytes, 24) })
    }
}

/// Writes the fence file durably. `end` is `None` if no file was being written when the failure occurred.
pub(crate) async fn mark(disk: &dyn Disk, folder: &str, end: Option<DurableEnd>) -> io::Result<()> {
    let name = FileName::Fence.in_folder(folder);
    let file = disk.create(&name, 0).await?;
    // Make the file's name durable before writing its content: even an empty fence file makes the journal read-only.
    disk.sync_names().await?;
    if let Some(end) = end {
        file.write_at(0, vec![end.encode()]).await?;
        file.sync().await?;
    }
    Ok(())
}

/// Reads the fence file. Returns `None` if the content is missing or damaged. The content is missing, for example, if
/// no journal file was being written when the failure occurred.
pub(crate) async fn read(disk: &dyn Disk, folder: &str) -> Option<DurableEnd> {
    let name = FileName::Fence.in_folder(folder);
    let read = async { disk.open(&name).await?.read_at(0, CONTENT_BYTES, ReadMode::Direct).await };
    match read.await {
        Ok(bytes) => DurableEnd::decode(&bytes),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
        Err(error) => {
            tracing::warn!(%error, name, "cannot read the fence file: searching for the end of the journal instead");
            None
        }
    }
}

/// Removes the fence file durably.
pub(crate) async fn lift(disk: &dyn Disk, folder: &str) -> io::Result<()> {
    disk.remove(&FileName::Fence.in_folder(folder)).await?;
    disk.sync_names().await
}
