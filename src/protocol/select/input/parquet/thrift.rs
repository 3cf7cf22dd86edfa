//! Reads Thrift's compact protocol in place. Nothing is allocated, so a false length can only end in `None`.

use crate::limits::NESTING_MAX;

// The types of values.
const STOP: u8 = 0;
const TRUE: u8 = 1;
const FALSE: u8 = 2;
const BYTE: u8 = 3;
const I16: u8 = 4;
const I64: u8 = 6;
const DOUBLE: u8 = 7;
const BINARY: u8 = 8;
const LIST: u8 = 9;
const SET: u8 = 10;
const STRUCT: u8 = 12;

/// Bytes that begin with a well-formed struct. A field of another type than expected counts as absent.
#[derive(Clone, Copy)]
pub(super) struct Struct<'a>(&'a [u8]);

impl<'a> Struct<'a> {
    /// Takes a struct from the front of `bytes`.
    pub(super) fn read(bytes: &mut &'a [u8]) -> Option<Self> {
        let start = *bytes;
        skip(bytes, STRUCT, 0).map(|()| Self(start))
    }

    pub(super) fn integer(self, id: i64) -> Option<i64> {
        let (I16..=I64, mut bytes) = self.field(id)? else { return None };
        zigzag(&mut bytes)
    }

    /// Returns a count or a length: an `i32` that is not negative.
    pub(super) fn size(self, id: i64) -> Option<usize> {
        i32::try_from(self.integer(id)?).ok()?.try_into().ok()
    }

    pub(super) fn is_false(self, id: i64) -> bool {
        matches!(self.field(id), Some((FALSE, _)))
    }

    pub(super) fn text(self, id: i64) -> Option<&'a str> {
        let (BINARY, mut bytes) = self.field(id)? else { return None };
        std::str::from_utf8(binary(&mut bytes)?).ok()
    }

    pub(super) fn child(self, id: i64) -> Option<Self> {
        let (STRUCT, bytes) = self.field(id)? else { return None };
        Some(Self(bytes))
    }

    /// Returns the id and the content of the one field of a union.
    pub(super) fn variant(mut self) -> Option<(i64, Self)> {
        let mut id = 0;
        (field_header(&mut self.0, &mut id)? == STRUCT).then_some((id, self))
    }

    pub(super) fn list(self, id: i64) -> impl Iterator<Item = Self> {
        let mut bytes = if let Some((LIST, bytes)) = self.field(id) { bytes } else { &[] };
        let count = if let Some((STRUCT, count)) = list_header(&mut bytes) { count } else { 0 };
        (0..count).map_while(move |_| Self::read(&mut bytes))
    }

    fn field(mut self, wanted: i64) -> Option<(u8, &'a [u8])> {
        let mut id = 0;
        loop {
            let kind = field_header(&mut self.0, &mut id).filter(|kind| *kind != STOP)?;
            if id == wanted {
                return Some((kind, self.0));
            }
            skip(&mut self.0, kind, 0)?;
        }
    }
}

pub(super) fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        value |= u64::from(byte & 0x7F) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

fn zigzag(bytes: &mut &[u8]) -> Option<i64> {
    varint(bytes).map(|value| (value >> 1) as i64 ^ -((value & 1) as i64))
}

fn binary<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = varint(bytes)?;
    bytes.split_off(..length as usize)
}

/// Returns the type of the next field, and moves `id` on to that field.
fn field_header(bytes: &mut &[u8], id: &mut i64) -> Option<u8> {
    let byte = *bytes.split_off_first()?;
    if byte != STOP {
        *id = if byte >> 4 == 0 { zigzag(bytes)? } else { id.checked_add((byte >> 4).into())? };
    }
    Some(byte & 0xF)
}

fn list_header(bytes: &mut &[u8]) -> Option<(u8, u64)> {
    let byte = *bytes.split_off_first()?;
    Some((byte & 0xF, if byte >> 4 == 0xF { varint(bytes)? } else { (byte >> 4).into() }))
}

fn skip(bytes: &mut &[u8], kind: u8, depth: usize) -> Option<()> {
    match kind {
        _ if depth > NESTING_MAX => None,
        TRUE | FALSE => Some(()),
        BYTE => bytes.split_off_first().map(drop),
        I16..=I64 => varint(bytes).map(drop),
        DOUBLE => bytes.split_off(..8).map(drop),
        BINARY => binary(bytes).map(drop),
        LIST | SET => {
            // In a list, even a boolean takes a byte. So a false count soon meets the end of the bytes.
            let (kind, count) = list_header(bytes)?;
            (0..count).try_for_each(|_| skip(bytes, kind.max(BYTE), depth + 1))
        }
        STRUCT => loop {
            match field_header(bytes, &mut 0)? {
                STOP => return Some(()),
                kind => skip(bytes, kind, depth + 1)?,
            }
        },
        _ => None,
    }
}
