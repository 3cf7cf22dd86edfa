//! A set of fragment indexes.

use std::fmt;

use crate::geometry::{FRAGMENTS_MAX, FragmentIndex};
use crate::record::{Field, FieldError, Reader, Writer};

/// A set of fragments of one blob, with one bit for each fragment index. 32 bits are enough for [`FRAGMENTS_MAX`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FragmentSet(u32);

const _: () = assert!(FRAGMENTS_MAX as u32 <= u32::BITS);

impl FragmentSet {
    pub const EMPTY: Self = Self(0);

    pub fn insert(&mut self, index: FragmentIndex) {
        self.0 |= 1 << index.get();
    }

    /// Removes an index, and returns whether the set contained it.
    pub fn remove(&mut self, index: FragmentIndex) -> bool {
        let was_in = self.contains(index);
        self.0 &= !(1 << index.get());
        was_in
    }

    pub fn contains(self, index: FragmentIndex) -> bool {
        self.0 & 1 << index.get() != 0
    }

    /// Returns the indexes that are in either set.
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub fn count(self) -> u8 {
        // At most 32, so the number fits.
        self.0.count_ones() as u8
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the indexes as plain numbers, ascending.
    pub fn numbers(self) -> impl Iterator<Item = u8> {
        (0..FRAGMENTS_MAX).filter(move |number| self.0 & 1 << number != 0)
    }
}

impl FromIterator<FragmentIndex> for FragmentSet {
    fn from_iter<I: IntoIterator<Item = FragmentIndex>>(indexes: I) -> Self {
        let mut set = Self::EMPTY;
        indexes.into_iter().for_each(|index| set.insert(index));
        set
    }
}

impl fmt::Debug for FragmentSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.numbers()).finish()
    }
}

impl Field for FragmentSet {
    fn is_absent(&self) -> bool {
        self.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.varint_field(tag, u64::from(self.0));
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.0 = u32::try_from(reader.varint()?).map_err(|_| FieldError::OutOfRange)?;
        Ok(())
    }
}
