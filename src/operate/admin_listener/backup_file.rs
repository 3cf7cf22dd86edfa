//! The file of a metadata backup: magic bytes and a version, then encrypted blocks (docs/internals/formats/backup.md).
//!
//! The blocks are encrypted because the metadata contains the bodies of small objects and the names of all objects. The
//! gateway encrypts them, with a key derived from the cluster key. The encryption also lets a reader detect damaged or
//! forged blocks.

use std::io::{BufRead, ErrorKind, Read as _};

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use cairn_encryption::{KeyRing, UnwrapError, WrappingKey};
use cairn_metadata::{BackupHeader, BackupPiece};
use cairn_model::{ClusterKey, SingleKey};
use cairn_runtime::Entropy;
use cairn_types::record::Record;

/// The first bytes of every backup.
pub const MAGIC: &[u8; 8] = b"CAIRNBAK";
const VERSION: u16 = 1;
const KEY_PURPOSE: &str = "metadata backup";

/// Largest size of an encrypted block. A block holds one `BackupPiece`, which has about 1 MiB of rows. The limit is
/// much higher, because the last row of a piece may be as large as the largest command to a shard.
const BLOCK_BYTES_MAX: u32 = 16 << 20;

const CUT_OFF: &str = "the backup is cut off: its end is missing";

/// Makes the bytes of a backup file.
pub struct BackupEncoder {
    key: KeyRing,
    entropy: Entropy,
}

impl BackupEncoder {
    pub fn new(key: &ClusterKey, entropy: Entropy) -> Self {
        Self { key: key.wrapping(KEY_PURPOSE), entropy }
    }

    /// Returns the beginning of the file.
    pub fn header(&self, header: &BackupHeader) -> Vec<u8> {
        [&MAGIC[..], &VERSION.to_le_bytes(), &self.block(&[b"header"], header)].concat()
    }

    pub fn piece(&self, piece: &BackupPiece) -> Vec<u8> {
        self.block(&[b"piece", &piece.backup.to_le_bytes()], piece)
    }

    /// Encrypts a record, and puts its length in front. The block can be decrypted only with the same `context`. So a
    /// piece cannot be used as a header, or in another backup.
    fn block(&self, context: &[&[u8]], record: &impl Record) -> Vec<u8> {
        let sealed = self.key.wrap(context, self.entropy.bytes(), &record.encode());
        [&(sealed.len() as u32).to_le_bytes()[..], &sealed].concat()
    }
}

/// Reads a backup in one pass, so that it can come through a pipe.
pub struct BackupReader<R> {
    input: R,
    key: KeyRing,
    pub header: BackupHeader,
}

impl<R: BufRead> BackupReader<R> {
    pub fn open(mut input: R, key: &ClusterKey) -> Result<Self> {
        ensure!(read_array(&mut input)? == *MAGIC, "this is not a backup of Cairn's metadata");
        let version = u16::from_le_bytes(read_array(&mut input)?);
        ensure!(version == VERSION, "the backup has version {version}: restore it with the release that made it");
        let key = key.wrapping(KEY_PURPOSE);
        let block = read_block(&mut input)?;
        let header = match key.unwrap(&[b"header"], &block) {
            Ok(plain) => BackupHeader::decode(Bytes::copy_from_slice(&plain))?,
            Err(UnwrapError::OtherKey) => bail!("the backup was made with {}", other_key(&block)),
            Err(UnwrapError::Form | UnwrapError::Damaged) => bail!("the backup is damaged: its header was changed"),
        };
        Ok(Self { input, key, header })
    }

    /// Reads and decrypts the next piece. Returns `None` at the end of the file. The caller must check that no piece is
    /// missing.
    pub fn next_piece(&mut self) -> Result<Option<BackupPiece>> {
        if self.input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let block = read_block(&mut self.input)?;
        let plain = self.key.unwrap(&[b"piece", &self.header.id.to_le_bytes()], &block);
        ensure!(
            plain.as_ref().err() != Some(&UnwrapError::OtherKey),
            "the backup is damaged, or was made during a rotation and also needs {}. A key file may hold both keys",
            other_key(&block)
        );
        let plain = plain.ok().context("the backup is damaged: a block was changed, or comes from another backup")?;
        Ok(Some(BackupPiece::decode(Bytes::copy_from_slice(&plain))?))
    }
}

/// Returns the mark that the blocks of a backup carry if `key` has encrypted them. The mark is not the key's id.
pub fn backup_mark(key: &SingleKey) -> String {
    hexadecimal(key.wrapping(KEY_PURPOSE).id())
}

/// Describes the key that a block needs.
fn other_key(block: &[u8]) -> String {
    format!(
        "another cluster key, which has the backup mark {}. Use the key that the cluster had at the time of the \
         backup: `cairn admin cluster-key rotate` and `show` print the mark of each key",
        hexadecimal(WrappingKey::id_of(block).unwrap_or_default())
    )
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn read_block(input: &mut impl BufRead) -> Result<Vec<u8>> {
    let length = u32::from_le_bytes(read_array(input)?);
    ensure!(length <= BLOCK_BYTES_MAX, "the backup is damaged: a block claims to have {length} bytes");
    let mut block = Vec::new();
    ensure!(input.take(length.into()).read_to_end(&mut block)? == length as usize, CUT_OFF);
    Ok(block)
}

fn read_array<const N: usize>(input: &mut impl BufRead) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    match input.read_exact(&mut bytes) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => bail!(CUT_OFF),
        read => read.map(|()| bytes).context("cannot read the backup"),
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the golden file is a real file")]
mod tests {
    use std::sync::Arc;

    use cairn_metadata::{BackupSource, RowRecord};
    use cairn_runtime::entropy::EntropySource;
    use cairn_types::{ClusterId, NodeId, ShardId, UnixMillis};

    use super::{BackupEncoder, BackupHeader, BackupPiece, BackupReader, ClusterKey, Entropy, Result};

    const GOLDEN: &str = "testdata/backup-v1.bin";

    struct Sevens;

    impl EntropySource for Sevens {
        fn fill(&self, bytes: &mut [u8]) {
            bytes.fill(7);
        }
    }

    fn key() -> ClusterKey {
        ClusterKey::parse(&"5a".repeat(32), Entropy::new(Arc::new(Sevens))).unwrap()
    }

    fn sample() -> (BackupHeader, Option<BackupPiece>) {
        let (shard, cluster, taken) = (ShardId(2), ClusterId([3; 16]), UnixMillis(4));
        let sources = vec![BackupSource { shard, node: NodeId(5) }];
        let rows = vec![RowRecord { key: "key".into(), value: "value".into() }];
        let piece = BackupPiece { backup: 1, shard, number: 6, rows, is_last: true, ..BackupPiece::default() };
        (BackupHeader { id: 1, cluster, taken, sources, is_server: true, ..BackupHeader::default() }, Some(piece))
    }

    fn sample_file() -> Vec<u8> {
        let ((header, piece), encoder) = (sample(), BackupEncoder::new(&key(), Entropy::new(Arc::new(Sevens))));
        [encoder.header(&header), encoder.piece(&piece.unwrap())].concat()
    }

    fn read(file: &[u8]) -> Result<(BackupHeader, Option<BackupPiece>)> {
        let mut reader = BackupReader::open(file, &key())?;
        Ok((reader.header.clone(), reader.next_piece()?))
    }

    #[test]
    fn the_golden_backup_is_written_and_read_as_before() {
        if std::env::var_os("CAIRN_REWRITE_GOLDEN").is_some() {
            std::fs::write(GOLDEN, sample_file()).unwrap();
        }
        let golden = std::fs::read(GOLDEN).unwrap();
        assert_eq!(sample_file(), golden);
        assert_eq!(read(&golden).unwrap(), sample());
    }

    #[test]
    fn no_changed_or_cut_block_of_a_backup_is_accepted() {
        let file = sample_file();
        for place in 0..file.len() {
            let mut changed = file.clone();
            changed[place] ^= 1;
            assert!(read(&changed).is_err(), "byte {place}");
            assert!(!matches!(read(&file[..place]), Ok((_, Some(_)))), "cut at {place}");
        }
    }
}
