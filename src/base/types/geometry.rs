//! How a blob is split: the number of data and parity cells in a stripe.

use std::fmt;
use std::ops::{Index, IndexMut};

use crate::record::{Field, FieldError, Reader, Writer};

/// Largest number of fragments of a blob.
pub const FRAGMENTS_MAX: u8 = 32;

/// Number of data cells (`k`) and parity cells (`m`) in a stripe, written `k+m`.
///
/// `4+2` stores four data cells and two parity cells. `1+2` is three copies. `1+0` is valid too: a single copy, in
/// which digests detect damage but nothing can repair it.
///
/// Invariant: `1 <= data`, `data + parity <= FRAGMENTS_MAX`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Geometry {
    data: u8,
    parity: u8,
}

/// The geometry is invalid: `data` is 0, or `data + parity` is greater than [`FRAGMENTS_MAX`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "{data}+{parity} is not a valid geometry: it needs 1 or more data cells and at most {FRAGMENTS_MAX} cells in all"
)]
pub struct GeometryError {
    data: u8,
    parity: u8,
}

impl Geometry {
    pub const fn new(data: u8, parity: u8) -> Result<Self, GeometryError> {
        if data == 0 || data as u16 + parity as u16 > FRAGMENTS_MAX as u16 {
            return Err(GeometryError { data, parity });
        }
        Ok(Self { data, parity })
    }

    /// Returns the number of data fragments, `k`.
    pub const fn data(self) -> u8 {
        self.data
    }

    /// Returns the number of parity fragments, `m`.
    pub const fn parity(self) -> u8 {
        self.parity
    }

    /// Returns the number of all fragments, `k + m`.
    pub const fn fragments(self) -> u8 {
        self.data + self.parity
    }

    /// Returns the minimum number of fragments, each in a different failure domain, that must be durable before a blob
    /// may be published. This is `k + m/2`, rounded up: 5 for 4+2, and 10 for 8+4.
    pub const fn write_floor(self) -> u8 {
        let half = self.parity.div_ceil(2);
        let above = if half == 0 { 1 } else { half };
        let floor = self.data + above;
        if floor < self.fragments() { floor } else { self.fragments() }
    }

    /// Lists all fragment indexes, data before parity.
    pub fn indexes(self) -> impl DoubleEndedIterator<Item = FragmentIndex> + ExactSizeIterator + use<> {
        (0..self.fragments()).map(FragmentIndex)
    }

    /// Returns the index `raw`, or `None` if this geometry has no fragment with this index.
    pub fn index(self, raw: u8) -> Option<FragmentIndex> {
        (raw < self.fragments()).then_some(FragmentIndex(raw))
    }

    /// Returns whether the cells at `index` are data; the others are parity.
    pub fn is_data(self, index: FragmentIndex) -> bool {
        index.0 < self.data
    }
}

impl Default for Geometry {
    fn default() -> Self {
        Self { data: 1, parity: 0 }
    }
}

impl fmt::Display for Geometry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data, self.parity)
    }
}

impl fmt::Debug for Geometry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Field for Geometry {
    fn is_absent(&self) -> bool {
        false
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.varint_field(tag, u64::from(self.data) << 8 | u64::from(self.parity));
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        let raw = u16::try_from(reader.varint()?).map_err(|_| FieldError::OutOfRange)?;
        let [data, parity] = raw.to_be_bytes();
        *self = Self::new(data, parity).map_err(|_| FieldError::OutOfRange)?;
        Ok(())
    }
}

/// Position of a cell in its stripe, and so of a fragment in its blob. Counts from 0, and is always below
/// [`FRAGMENTS_MAX`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct FragmentIndex(u8);

impl FragmentIndex {
    /// Returns the index `raw`, or `None` if it is too large for even the widest geometry. Prefer [`Geometry::index`]
    /// where the geometry is known.
    pub const fn new(raw: u8) -> Option<Self> {
        if raw < FRAGMENTS_MAX { Some(Self(raw)) } else { None }
    }

    pub const fn get(self) -> u8 {
        self.0
    }
}

impl fmt::Display for FragmentIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Field for FragmentIndex {
    fn is_absent(&self) -> bool {
        self.0 == 0
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.varint_field(tag, u64::from(self.0));
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = u8::try_from(reader.varint()?).ok().and_then(Self::new).ok_or(FieldError::OutOfRange)?;
        Ok(())
    }
}

/// One `T` per fragment of a blob, indexed by [`FragmentIndex`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PerFragment<T>(Vec<T>);

impl<T> PerFragment<T> {
    /// Calls `make` for every index of `geometry`.
    pub fn from_fn(geometry: Geometry, make: impl FnMut(FragmentIndex) -> T) -> Self {
        Self(geometry.indexes().map(make).collect())
    }

    /// Iterates in the order of the indexes.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (FragmentIndex, &T)> {
        self.0.iter().enumerate().map(|(index, value)| (FragmentIndex(index as u8), value))
    }

    /// Iterates in the order of the indexes.
    pub fn iter_mut(&mut self) -> impl ExactSizeIterator<Item = (FragmentIndex, &mut T)> {
        self.0.iter_mut().enumerate().map(|(index, value)| (FragmentIndex(index as u8), value))
    }

    pub fn as_mut_slice(&mut self) -> &mut [T] {
        &mut self.0
    }

    pub fn as_slice(&self) -> &[T] {
        &self.0
    }

    /// Returns the values in the order of the indexes.
    pub fn into_vec(self) -> Vec<T> {
        self.0
    }
}

impl<T> Index<FragmentIndex> for PerFragment<T> {
    type Output = T;

    fn index(&self, index: FragmentIndex) -> &T {
        &self.0[usize::from(index.0)]
    }
}

impl<T> IndexMut<FragmentIndex> for PerFragment<T> {
    fn index_mut(&mut self, index: FragmentIndex) -> &mut T {
        &mut self.0[usize::from(index.0)]
    }
}

#[cfg(test)]
mod tests {
    use super::Geometry;

    #[test]
    fn write_floors_of_common_geometries() {
        for ((data, parity), floor) in
            [((1, 0), 1), ((1, 2), 2), ((2, 2), 3), ((4, 2), 5), ((8, 4), 10), ((1, 1), 2), ((4, 1), 5)]
        {
            assert_eq!(Geometry::new(data, parity).expect("valid").write_floor(), floor, "{data}+{parity}");
        }
    }

    #[test]
    fn a_geometry_without_data_or_with_too_many_fragments_is_refused() {
        assert!(Geometry::new(0, 2).is_err());
        assert!(Geometry::new(30, 3).is_err());
        assert!(Geometry::new(255, 255).is_err());
    }
}
