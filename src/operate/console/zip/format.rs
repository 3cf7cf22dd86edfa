//! The bytes of a ZIP file without compression, written in one pass (PKWARE's APPNOTE 6.3, sections 4.3 and 4.5.3).
//!
//! The crate `zip` would copy every byte through `io::Write`, and add itself and a path library to the first build.

use bytes::{BufMut as _, Bytes};
use cairn_types::UnixMillis;
use flate2::Crc;
use time::OffsetDateTime;

/// The version that introduced ZIP64.
const VERSION: u16 = 45;
const MADE_ON_UNIX: u16 = 3 << 8 | VERSION;
/// Checksum and size follow the data, and names are UTF-8.
const FLAGS: u16 = 1 << 3 | 1 << 11;

#[derive(Default)]
pub(super) struct ZipWriter {
    position: u64,
    entry: Entry,
    entries: u64,
    directory: Vec<u8>,
}

#[derive(Default)]
struct Entry {
    name: String,
    modified: UnixMillis,
    size: u64,
    offset: u64,
    crc: Crc,
}

impl ZipWriter {
    pub(super) fn begin_entry(&mut self, name: String, modified: UnixMillis, size: u64) -> Bytes {
        self.entry = Entry { name, modified, size, offset: self.position, crc: Crc::new() };
        let (mut header, extra) = (b"PK\x03\x04".to_vec(), self.entry.extra(&[size, size]));
        self.entry.put_common(&mut header, &extra);
        self.counted([&header, self.entry.name.as_bytes(), &extra].concat().into())
    }

    pub(super) fn data(&mut self, bytes: Bytes) -> Bytes {
        self.entry.crc.update(&bytes);
        self.counted(bytes)
    }

    pub(super) fn end_entry(&mut self) -> Bytes {
        let (entry, line) = (&self.entry, &mut self.directory);
        let extra = entry.extra(&[entry.size, entry.size, entry.offset]);
        line.put_slice(b"PK\x01\x02");
        line.put_u16_le(MADE_ON_UNIX);
        entry.put_common(line, &extra);
        // The length of the comment, the number of the disk, and the internal attributes.
        line.put_bytes(0, 6);
        line.put_u32_le(if entry.name.ends_with('/') { 0o040_755 << 16 } else { 0o100_644 << 16 });
        line.put_u32_le(narrow(entry.offset));
        line.put_slice(entry.name.as_bytes());
        line.put_slice(&extra);
        self.entries += 1;

        let size = &entry.size.to_le_bytes()[..if narrow(entry.size) == u32::MAX { 8 } else { 4 }];
        let descriptor = [b"PK\x07\x08", &entry.crc.sum().to_le_bytes(), size, size].concat();
        self.counted(descriptor.into())
    }

    pub(super) fn finish(self) -> Bytes {
        let Self { position, entries, directory: mut end, .. } = self;
        let (length, narrow_entries) = (end.len() as u64, u16::try_from(entries).unwrap_or(u16::MAX));
        if narrow_entries == u16::MAX || narrow(position) == u32::MAX {
            end.put_slice(b"PK\x06\x06");
            // The length of the rest of this record.
            end.put_u64_le(44);
            end.put_u16_le(MADE_ON_UNIX);
            end.put_u16_le(VERSION);
            [0, entries, entries, length, position].into_iter().for_each(|number| end.put_u64_le(number));
            end.put_slice(b"PK\x06\x07\0\0\0\0");
            end.put_u64_le(position + length);
            end.put_u32_le(1);
        }
        end.put_slice(b"PK\x05\x06\0\0\0\0");
        end.put_u16_le(narrow_entries);
        end.put_u16_le(narrow_entries);
        end.put_u32_le(narrow(length));
        end.put_u32_le(narrow(position));
        end.put_u16_le(0);
        end.into()
    }

    fn counted(&mut self, bytes: Bytes) -> Bytes {
        self.position += bytes.len() as u64;
        bytes
    }
}

impl Entry {
    /// Writes the fields that the entry's header shares with its line in the directory.
    fn put_common(&self, to: &mut Vec<u8>, extra: &[u8]) {
        let (stored, size) = (0, narrow(self.size));
        [VERSION, FLAGS, stored].into_iter().for_each(|number| to.put_u16_le(number));
        [dos_time(self.modified), self.crc.sum(), size, size].into_iter().for_each(|number| to.put_u32_le(number));
        to.put_u16_le(self.name.len() as u16);
        to.put_u16_le(extra.len() as u16);
    }

    /// Returns the extra fields: the time in UTC, and those of `numbers` that need 64 bits.
    fn extra(&self, numbers: &[u64]) -> Vec<u8> {
        let mut extra = b"UT\x05\0\x01".to_vec();
        extra.put_u32_le(narrow(self.modified.seconds()));
        let large = numbers.iter().filter(|number| narrow(**number) == u32::MAX);
        let large: Vec<u8> = large.flat_map(|number| number.to_le_bytes()).collect();
        if !large.is_empty() {
            extra.put_u16_le(1);
            extra.put_u16_le(large.len() as u16);
            extra.put_slice(&large);
        }
        extra
    }
}

/// Returns `u32::MAX` for a number that a ZIP64 field must hold.
fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn dos_time(time: UnixMillis) -> u32 {
    let time = OffsetDateTime::from_unix_timestamp(narrow(time.seconds()).into()).expect("32 bits end in 2106");
    let fields =
        [(time.month().into(), 21), (time.day(), 16), (time.hour(), 11), (time.minute(), 5), (time.second() / 2, 0)];
    let year = time.year().unsigned_abs().saturating_sub(1980) << 25;
    fields.into_iter().fold(year, |bits, (field, shift): (u8, u32)| bits | u32::from(field) << shift)
}
