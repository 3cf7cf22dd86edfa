//! Levels say where a value stands in a nested row. They are read one by one, because a few bytes can claim a list of
//! two billion elements.

use bytes::{Buf, Bytes};

use super::thrift::varint;

#[derive(Clone, Copy, Default)]
pub(super) struct Levels {
    /// The number of optional or repeated fields on the path that are present.
    pub(super) definition: u8,
    /// The list on the path that gets a further element; 0 at the start of a row.
    pub(super) repetition: u8,
}

/// Decodes one kind of level from runs, which either repeat one level or pack several into bits.
#[derive(Clone, Default)]
pub(super) struct LevelReader {
    bytes: Bytes,
    /// Bits of one level, below 8.
    width: u32,
    left_in_run: u64,
    repeated: Option<u8>,
    bits: u32,
    bit_count: u32,
}

impl LevelReader {
    pub(super) fn new(bytes: Bytes, highest: u8) -> Self {
        Self { bytes, width: u8::BITS - highest.leading_zeros(), ..Self::default() }
    }

    /// Counts how many of the next `total` levels equal `wanted`.
    pub(super) fn count(mut self, wanted: u8, total: usize) -> Option<usize> {
        let (mut left, mut count) = (total as u64, 0);
        while left > 0 {
            let level = self.read()?;
            let equal = if self.repeated.is_some() { std::mem::take(&mut self.left_in_run) + 1 } else { 1 }.min(left);
            count += if level == wanted { equal } else { 0 };
            left -= equal;
        }
        Some(count as usize)
    }

    pub(super) fn read(&mut self) -> Option<u8> {
        while self.left_in_run == 0 {
            self.begin_run()?;
        }
        self.left_in_run -= 1;
        if self.repeated.is_some() {
            return self.repeated;
        }
        if self.bit_count < self.width {
            self.bits |= u32::from(self.bytes.try_get_u8().ok()?) << self.bit_count;
            self.bit_count += 8;
        }
        let level = self.bits & ((1 << self.width) - 1);
        self.bits >>= self.width;
        self.bit_count -= self.width;
        Some(level as u8)
    }

    fn begin_run(&mut self) -> Option<()> {
        if self.width == 0 {
            (self.left_in_run, self.repeated) = (u64::MAX, Some(0));
            return Some(());
        }
        let mut rest = &self.bytes[..];
        let header = varint(&mut rest)?;
        (self.left_in_run, self.repeated) = match header & 1 {
            0 => (header >> 1, Some(*rest.split_off_first()?)),
            _ => ((header >> 1).checked_mul(8)?, None),
        };
        self.bytes.advance(self.bytes.len() - rest.len());
        Some(())
    }
}
