//! Reads a file of a small ZIP archive in memory, such as MinIO's export of identities. It knows no ZIP64.

use std::io::Read as _;

use flate2::Crc;
use flate2::read::DeflateDecoder;

const END_SIGNATURE: &[u8] = b"PK\x05\x06";
const ENTRY_SIGNATURE: &[u8] = b"PK\x01\x02";

/// The lengths of the fixed parts of a directory's entry, and of the header before a file's data.
const ENTRY_BYTES: usize = 46;
const HEADER_BYTES: usize = 30;

const STORED: usize = 0;
const DEFLATED: usize = 8;

/// Returns the content of the file `name`. The error never quotes the archive.
pub(crate) fn file(archive: &[u8], name: &str, bytes_max: usize) -> Result<Vec<u8>, String> {
    let entry = entry(archive, name).ok_or_else(|| format!("the archive is damaged, or lacks {name}"))?;
    content(archive, entry, bytes_max).ok_or_else(|| format!("{name} is damaged, or has over {bytes_max} bytes"))
}

/// Returns the central directory from the entry of `name` on. Only the directory has the sizes of a streamed file.
fn entry<'a>(archive: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let end = archive.windows(END_SIGNATURE.len()).rposition(|window| window == END_SIGNATURE)?;
    let mut entry = archive.get(number::<4>(archive, end + 16)?..end)?;
    while entry.starts_with(ENTRY_SIGNATURE) {
        let name_end = ENTRY_BYTES + number::<2>(entry, 28)?;
        if entry.get(ENTRY_BYTES..name_end)? == name.as_bytes() {
            return Some(entry);
        }
        entry = entry.get(name_end + number::<2>(entry, 30)? + number::<2>(entry, 32)?..)?;
    }
    None
}

fn content(archive: &[u8], entry: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let header = archive.get(number::<4>(entry, 42)?..)?;
    let data = header.get(HEADER_BYTES + number::<2>(header, 26)? + number::<2>(header, 28)?..)?;
    let data = data.get(..number::<4>(entry, 20)?)?;
    let size = number::<4>(entry, 24).filter(|size| *size <= bytes_max)?;
    let mut content = Vec::new();
    match number::<2>(entry, 10)? {
        STORED => content.extend_from_slice(data),
        DEFLATED => drop(DeflateDecoder::new(data).take(size as u64).read_to_end(&mut content).ok()?),
        _ => return None,
    }
    let mut crc = Crc::new();
    crc.update(&content);
    (content.len() == size && crc.sum() as usize == number::<4>(entry, 16)?).then_some(content)
}

/// Reads a little-endian number of `WIDTH` bytes.
fn number<const WIDTH: usize>(bytes: &[u8], at: usize) -> Option<usize> {
    Some(bytes.get(at..at + WIDTH)?.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::file;

    /// Python's `zipfile` has written `a` as it is, and `b` deflated.
    const ARCHIVE: &str = "\
        504b030414000000000000002100cf62201905000000050000000100000061706c61696e504b0304140000000800000021008f5d0e5e\
        06000000640000000100000062aba8a03d0000504b0102140314000000000000002100cf622019050000000500000001000000000000\
        000000000080010000000061504b01021403140000000800000021008f5d0e5e06000000640000000100000000000000000000008001\
        2400000062504b050600000000020002005e000000490000000000";

    #[test]
    fn a_file_is_read_whole_or_not_at_all() {
        let archive = hex::decode(ARCHIVE).unwrap();
        assert_eq!(file(&archive, "a", 100).unwrap(), b"plain");
        assert_eq!(file(&archive, "b", 100).unwrap(), [b'x'; 100]);
        assert!(file(&archive, "b", 99).is_err());
        assert!(file(&archive, "c", 100).is_err());
        for at in 0..archive.len() {
            let mut damaged = archive.clone();
            damaged[at] ^= 0xff;
            for bytes in [&damaged[..], &archive[..at]] {
                assert!(file(bytes, "b", 100).ok().is_none_or(|content| content == [b'x'; 100]), "byte {at}");
            }
        }
    }
}
