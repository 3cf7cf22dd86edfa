//! The encoding of rows, commands and messages, for storing them or sending them over the network.
//!
//! A record is a sequence of fields. Each field has a tag (its number) and a value. The bytes follow the wire format of
//! Protocol Buffers (<https://protobuf.dev/programming-guides/encoding/>), so any tool for that format reads our
//! records. Only two of its wire types are used: varints (numbers of variable length), and bytes preceded by their
//! length. A missing field has its default value, and a tag is never reused.
//!
//! During an upgrade, a node of the old release may rewrite a row that a node of the new release wrote. To avoid losing
//! data, a reader keeps the fields that it does not know and writes them back ([`Unknown`]).
//!
//! # Limits
//! The nesting depth needs no limit of its own, because the declared record types bound it. Every length is checked
//! against the remaining input before anything is allocated.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

pub use crate::__record as record;
pub use crate::__record_choice as record_choice;
pub use crate::__record_enum as record_enum;

/// Why bytes cannot be read as a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    #[error("the record ends within a field")]
    Truncated,
    /// A field has the wrong form. Examples: its tag is 0, it holds a number where bytes are expected, or its tag is
    /// unknown to a record that cannot keep unknown fields.
    #[error("the record has a field that does not belong there")]
    Form,
    /// The field's type cannot hold the value.
    #[error("a value in the record is outside the known range")]
    OutOfRange,
    #[error("a text in the record is not UTF-8")]
    Text,
}

#[derive(Default)]
pub struct Writer {
    out: Vec<u8>,
}

impl Writer {
    pub fn with_capacity(capacity: usize) -> Self {
        Self { out: Vec::with_capacity(capacity) }
    }

    pub fn into_bytes(self) -> Bytes {
        self.out.into()
    }

    pub fn into_vec(self) -> Vec<u8> {
        self.out
    }

    /// Writes a field that holds a number.
    pub fn varint_field(&mut self, tag: u32, value: u64) {
        self.varint(u64::from(tag) << 3);
        self.varint(value);
    }

    /// Writes a field that holds bytes.
    pub fn bytes_field(&mut self, tag: u32, value: &[u8]) {
        self.varint(u64::from(tag) << 3 | 2);
        self.varint(value.len() as u64);
        self.out.extend_from_slice(value);
    }

    /// Writes a field that holds a nested record. The closure `write` supplies the fields of the nested record.
    pub fn nested_field(&mut self, tag: u32, write: impl FnOnce(&mut Self)) {
        self.bytes_field(tag, &[]);
        let start = self.out.len();
        write(self);
        self.set_length(start);
    }

    /// Replaces the length 0 before `start` with the number of bytes that follow. Most nested records are below 128
    /// bytes, so their length fits into that one byte and nothing moves.
    fn set_length(&mut self, start: usize) {
        let len = self.out.len() - start;
        if len < 0x80 {
            self.out[start - 1] = len as u8;
        } else {
            let mut length = Self::default();
            length.varint(len as u64);
            self.out.splice(start - 1..start, length.out);
        }
    }

    /// Appends encoded fields unchanged, such as those of [`Unknown`].
    pub fn raw(&mut self, fields: &[u8]) {
        self.out.extend_from_slice(fields);
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.out.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.out.push(value as u8);
    }
}

/// Reads the fields of a record one after the other: call [`Reader::next_tag`], then the method for the type of the
/// field's value. A returned `Bytes` shares the record's buffer.
pub struct Reader {
    rest: Bytes,
    /// Whether the current field holds bytes with a length (wire type 2) rather than a number (wire type 0).
    delimited: bool,
}

impl Reader {
    pub fn new(bytes: Bytes) -> Self {
        Self { rest: bytes, delimited: false }
    }

    /// Moves to the next field and returns its tag, or `None` at the end.
    pub fn next_tag(&mut self) -> Result<Option<u32>, FieldError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        // The lowest three bits are the wire type. The other bits are the tag.
        let head = self.raw_varint()?;
        self.delimited = match head & 7 {
            0 => false,
            2 => true,
            _ => return Err(FieldError::Form),
        };
        match u32::try_from(head >> 3) {
            Ok(0) | Err(_) => Err(FieldError::Form),
            Ok(tag) => Ok(Some(tag)),
        }
    }

    /// Reads the current field as a number.
    pub fn varint(&mut self) -> Result<u64, FieldError> {
        if self.delimited {
            return Err(FieldError::Form);
        }
        self.raw_varint()
    }

    /// Reads the current field as bytes.
    pub fn bytes(&mut self) -> Result<Bytes, FieldError> {
        if !self.delimited {
            return Err(FieldError::Form);
        }
        let len = usize::try_from(self.raw_varint()?).map_err(|_| FieldError::Truncated)?;
        if len > self.rest.len() {
            return Err(FieldError::Truncated);
        }
        Ok(self.rest.split_to(len))
    }

    /// Reads the current field as text.
    pub fn text(&mut self) -> Result<String, FieldError> {
        String::from_utf8(self.bytes()?.into()).map_err(|_| FieldError::Text)
    }

    /// Returns a reader for the record in the current field.
    pub fn nested(&mut self) -> Result<Self, FieldError> {
        Ok(Self::new(self.bytes()?))
    }

    /// Reads the current field as a value of type `T`.
    pub fn value<T: Field>(&mut self) -> Result<T, FieldError> {
        let mut value = T::default();
        value.merge(self)?;
        Ok(value)
    }

    /// Copies the current field to `unknown`, unchanged.
    pub fn keep(&mut self, tag: u32, unknown: &mut Unknown) -> Result<(), FieldError> {
        let mut writer = Writer { out: std::mem::take(&mut unknown.0) };
        if self.delimited {
            writer.bytes_field(tag, &self.bytes()?);
        } else {
            writer.varint_field(tag, self.raw_varint()?);
        }
        unknown.0 = writer.out;
        Ok(())
    }

    fn raw_varint(&mut self) -> Result<u64, FieldError> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            if self.rest.is_empty() {
                return Err(FieldError::Truncated);
            }
            let byte = self.rest.get_u8();
            if shift == 63 && byte > 1 {
                return Err(FieldError::OutOfRange);
            }
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(FieldError::OutOfRange)
    }
}

/// Fields that only a newer release of Cairn knows, in their encoded form.
#[derive(Clone, PartialEq, Eq, Default, Debug, PartialOrd, Ord, Hash)]
pub struct Unknown(Vec<u8>);

impl Unknown {
    pub fn fields(&self) -> &[u8] {
        &self.0
    }
}

/// A type whose values can be fields of a record.
pub trait Field: Default {
    /// Returns whether the value is the default. Default values are not written to the record.
    fn is_absent(&self) -> bool;
    /// Writes the value, even if it is the default.
    fn write(&self, tag: u32, out: &mut Writer);
    /// Reads the reader's current field into `self`. For a list or a map, each call adds one element.
    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError>;
}

/// A type that consists of fields. [`record!`](crate::record::record) and
/// [`record_choice!`](crate::record::record_choice) implement this trait.
pub trait Record: Default {
    fn write_fields(&self, out: &mut Writer);
    fn merge_fields(&mut self, reader: &mut Reader) -> Result<(), FieldError>;

    fn encode(&self) -> Bytes {
        // An empty vector would grow four times before it has 128 bytes, and most rows and messages are longer.
        let mut writer = Writer::with_capacity(128);
        self.write_fields(&mut writer);
        writer.into_bytes()
    }

    fn decode(bytes: impl Into<Bytes>) -> Result<Self, FieldError> {
        let mut record = Self::default();
        record.merge_fields(&mut Reader::new(bytes.into()))?;
        Ok(record)
    }
}

macro_rules! varint_fields {
    ($($number:ty),*) => {$(
        impl Field for $number {
            fn is_absent(&self) -> bool {
                *self == 0
            }

            fn write(&self, tag: u32, out: &mut Writer) {
                out.varint_field(tag, u64::from(*self));
            }

            fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
                *self = Self::try_from(reader.varint()?).map_err(|_| FieldError::OutOfRange)?;
                Ok(())
            }
        }
    )*};
}

varint_fields!(u8, u16, u32, u64);

impl Field for bool {
    fn is_absent(&self) -> bool {
        !*self
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.varint_field(tag, u64::from(*self));
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = match reader.varint()? {
            0 => false,
            1 => true,
            _ => return Err(FieldError::OutOfRange),
        };
        Ok(())
    }
}

impl Field for String {
    fn is_absent(&self) -> bool {
        self.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, self.as_bytes());
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = reader.text()?;
        Ok(())
    }
}

impl Field for Bytes {
    fn is_absent(&self) -> bool {
        self.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, self);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = reader.bytes()?;
        Ok(())
    }
}

impl Field for Unknown {
    fn is_absent(&self) -> bool {
        self.0.is_empty()
    }

    fn write(&self, _tag: u32, out: &mut Writer) {
        out.raw(&self.0);
    }

    fn merge(&mut self, _reader: &mut Reader) -> Result<(), FieldError> {
        Err(FieldError::Form)
    }
}

/// `Some` is written even if it holds a default value, so `Some("")` does not become `None`.
impl<T: Field> Field for Option<T> {
    fn is_absent(&self) -> bool {
        self.is_none()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        if let Some(value) = self {
            value.write(tag, out);
        }
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.get_or_insert_with(T::default).merge(reader)
    }
}

/// A list is encoded as one field per element. The packed encoding of Protocol Buffers is not used.
impl<T: Field> Field for Vec<T> {
    fn is_absent(&self) -> bool {
        self.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        for value in self {
            value.write(tag, out);
        }
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.push(reader.value()?);
        Ok(())
    }
}

impl<T: Field> Field for Box<T> {
    fn is_absent(&self) -> bool {
        self.as_ref().is_absent()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        self.as_ref().write(tag, out);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.as_mut().merge(reader)
    }
}

/// `()` is the empty record: an answer that only says "done", or a row that has all its information in its key. A
/// reader skips any fields that it finds.
impl Record for () {
    fn write_fields(&self, _out: &mut Writer) {}

    fn merge_fields(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        let mut ignored = Unknown::default();
        while let Some(tag) = reader.next_tag()? {
            reader.keep(tag, &mut ignored)?;
        }
        Ok(())
    }
}

impl Field for () {
    fn is_absent(&self) -> bool {
        true
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, &[]);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.merge_fields(&mut reader.nested()?)
    }
}

/// A pair is encoded as a record with the fields 1 and 2.
impl<A: Field, B: Field> Field for (A, B) {
    fn is_absent(&self) -> bool {
        false
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.nested_field(tag, |out| {
            self.0.write(1, out);
            self.1.write(2, out);
        });
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        let mut reader = reader.nested()?;
        let mut ignored = Unknown::default();
        while let Some(tag) = reader.next_tag()? {
            match tag {
                1 => self.0.merge(&mut reader)?,
                2 => self.1.merge(&mut reader)?,
                other => reader.keep(other, &mut ignored)?,
            }
        }
        Ok(())
    }
}

/// A map is encoded as one field per entry. Each field holds a key-value pair.
impl<K: Field + Ord, V: Field> Field for BTreeMap<K, V> {
    fn is_absent(&self) -> bool {
        self.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        for (key, value) in self {
            out.nested_field(tag, |out| {
                key.write(1, out);
                value.write(2, out);
            });
        }
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        let mut entry = (K::default(), V::default());
        entry.merge(reader)?;
        self.insert(entry.0, entry.1);
        Ok(())
    }
}

/// Declares a struct whose fields have tags, and implements [`Record`] and [`Field`] for it.
///
/// `pub struct Name { 1 => pub field: Type, … }` gets one more field, `unknown`, which keeps the fields that a newer
/// release wrote. `pub struct Name without unknown { … }` has no such field and refuses unknown tags. Use it for small
/// values that will never gain a field, such as ids.
#[macro_export]
#[doc(hidden)]
macro_rules! __record {
    ($(#[$meta:meta])* pub struct $name:ident without unknown {
        $($(#[$field_meta:meta])* $tag:literal => pub $field:ident: $type:ty,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Default, Debug)]
        pub struct $name { $($(#[$field_meta])* pub $field: $type,)* }

        impl $crate::record::Record for $name {
            fn write_fields(&self, out: &mut $crate::record::Writer) {
                $(if !$crate::record::Field::is_absent(&self.$field) {
                    $crate::record::Field::write(&self.$field, $tag, out);
                })*
            }

            fn merge_fields(
                &mut self,
                reader: &mut $crate::record::Reader,
            ) -> Result<(), $crate::record::FieldError> {
                while let Some(tag) = reader.next_tag()? {
                    match tag {
                        $($tag => $crate::record::Field::merge(&mut self.$field, reader)?,)*
                        _ => return Err($crate::record::FieldError::Form),
                    }
                }
                Ok(())
            }
        }

        $crate::__record_as_field!($name);
    };
    ($(#[$meta:meta])* pub struct $name:ident {
        $($(#[$field_meta:meta])* $tag:literal => pub $field:ident: $type:ty,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Default, Debug)]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type,)*
            /// Fields that only a newer release of Cairn knows.
            pub unknown: $crate::record::Unknown,
        }

        impl $crate::record::Record for $name {
            fn write_fields(&self, out: &mut $crate::record::Writer) {
                $(if !$crate::record::Field::is_absent(&self.$field) {
                    $crate::record::Field::write(&self.$field, $tag, out);
                })*
                out.raw(self.unknown.fields());
            }

            fn merge_fields(
                &mut self,
                reader: &mut $crate::record::Reader,
            ) -> Result<(), $crate::record::FieldError> {
                while let Some(tag) = reader.next_tag()? {
                    match tag {
                        $($tag => $crate::record::Field::merge(&mut self.$field, reader)?,)*
                        other => reader.keep(other, &mut self.unknown)?,
                    }
                }
                Ok(())
            }
        }

        $crate::__record_as_field!($name);
    };
}

/// Lets a record be nested in another record, as a length-delimited field.
#[macro_export]
#[doc(hidden)]
macro_rules! __record_as_field {
    ($name:ident) => {
        impl $crate::record::Field for $name {
            fn is_absent(&self) -> bool {
                *self == Self::default()
            }

            fn write(&self, tag: u32, out: &mut $crate::record::Writer) {
                out.nested_field(tag, |out| $crate::record::Record::write_fields(self, out));
            }

            fn merge(&mut self, reader: &mut $crate::record::Reader) -> Result<(), $crate::record::FieldError> {
                $crate::record::Record::merge_fields(self, &mut reader.nested()?)
            }
        }
    };
}

/// Declares an enum without data. Each variant has a number, which is never reused. The first variant is the default. A
/// number that this release does not know is refused.
#[macro_export]
#[doc(hidden)]
macro_rules! __record_enum {
    ($(#[$meta:meta])* pub enum $name:ident {
        $(#[$first_meta:meta])* $first_number:literal => $first:ident,
        $($(#[$variant_meta:meta])* $number:literal => $variant:ident,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Default, PartialOrd, Ord, Hash)]
        pub enum $name { $(#[$first_meta])* #[default] $first, $($(#[$variant_meta])* $variant,)* }

        impl $crate::record::Field for $name {
            fn is_absent(&self) -> bool {
                *self == Self::$first
            }

            fn write(&self, tag: u32, out: &mut $crate::record::Writer) {
                let number: u64 = match self { Self::$first => $first_number, $(Self::$variant => $number,)* };
                out.varint_field(tag, number);
            }

            fn merge(&mut self, reader: &mut $crate::record::Reader) -> Result<(), $crate::record::FieldError> {
                *self = match reader.varint()? {
                    $first_number => Self::$first,
                    $($number => Self::$variant,)*
                    _ => return Err($crate::record::FieldError::OutOfRange),
                };
                Ok(())
            }
        }
    };
}

/// Declares an enum whose variants hold one value (`1 => Inline(Bytes),`) or none (`2 => Absent,`). The enum is encoded
/// as a record with exactly one field, whose tag is the variant's number. The default is the first variant with its
/// default value.
///
/// A variant without data is encoded as an empty record. Never add data to such a variant: an older release would drop
/// the data when it rewrites the row. Add a new variant instead.
///
/// A variant that this release does not know is refused. Shard members never receive such a variant, because a leader
/// uses a new variant only after the shard's format number was raised. That happens when all processes run the new
/// release.
#[macro_export]
#[doc(hidden)]
macro_rules! __record_choice {
    ($(#[$meta:meta])* pub enum $name:ident {
        $($(#[$variant_meta:meta])* $tag:literal => $variant:ident $(($type:ty))?,)+
    }) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Debug)]
        pub enum $name { $($(#[$variant_meta])* $variant $(($type))?,)+ }

        impl Default for $name {
            fn default() -> Self {
                $crate::__record_variant!(default $($variant $(($type))?,)+)
            }
        }

        impl $crate::record::Record for $name {
            fn write_fields(&self, out: &mut $crate::record::Writer) {
                match self {
                    $($crate::__record_variant!(pattern value, $variant $(($type))?) => {
                        $crate::record::Field::write($crate::__record_variant!(data value $(($type))?), $tag, out);
                    })+
                }
            }

            fn merge_fields(
                &mut self,
                reader: &mut $crate::record::Reader,
            ) -> Result<(), $crate::record::FieldError> {
                *self = match reader.next_tag()? {
                    $(Some($tag) => $crate::__record_variant!(read reader, $variant $(($type))?),)+
                    _ => return Err($crate::record::FieldError::Form),
                };
                match reader.next_tag()? {
                    None => Ok(()),
                    Some(_) => Err($crate::record::FieldError::Form),
                }
            }
        }

        $crate::__record_as_field!($name);
    };
}

/// The parts of `record_choice!` that differ between a variant with data and a variant without.
#[macro_export]
#[doc(hidden)]
macro_rules! __record_variant {
    (default $first:ident($type:ty), $($rest:tt)*) => {
        Self::$first(Default::default())
    };
    (default $first:ident, $($rest:tt)*) => {
        Self::$first
    };
    (pattern $value:ident, $variant:ident($type:ty)) => {
        Self::$variant($value)
    };
    (pattern $value:ident, $variant:ident) => {
        Self::$variant
    };
    (data $value:ident($type:ty)) => {
        $value
    };
    (data $value:ident) => {
        &()
    };
    (read $reader:ident, $variant:ident($type:ty)) => {
        Self::$variant($reader.value()?)
    };
    (read $reader:ident, $variant:ident) => {
        $reader.value().map(|()| Self::$variant)?
    };
}

#[cfg(test)]
// The macros always declare public types, even in this private module.
#[allow(unreachable_pub)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::{FieldError, Record, Writer, record, record_choice, record_enum};

    record! {
        /// The old form of a row.
        pub struct Old {
            1 => pub number: u64,
            2 => pub text: Option<String>,
        }
    }

    record! {
        /// The new form of the same row, with two more fields.
        pub struct New {
            1 => pub number: u64,
            2 => pub text: Option<String>,
            3 => pub list: Vec<Old>,
            4 => pub choice: Choice,
        }
    }

    record_choice! {
        pub enum Choice {
            1 => Inline(Bytes),
            2 => Row(Old),
            3 => Absent,
        }
    }

    record_enum! {
        pub enum State {
            1 => Open,
            2 => Closed,
        }
    }

    record! {
        pub struct WithState without unknown {
            7 => pub state: State,
        }
    }

    proptest! {
        #[test]
        fn records_round_trip_and_survive_a_rewrite_by_an_older_version(
            number in any::<u64>(), text in any::<Option<String>>(), inner in any::<Vec<u64>>(), inline in any::<Vec<u8>>(),
        ) {
            let list = inner.into_iter().map(|number| Old { number, ..Old::default() }).collect();
            let new = New { number, text, list, choice: Choice::Inline(inline.into()), ..New::default() };
            prop_assert_eq!(New::decode(new.encode()), Ok(new.clone()));
            let rewritten = Old::decode(new.encode()).expect("the old form reads the new").encode();
            prop_assert_eq!(New::decode(rewritten), Ok(new));
        }

        #[test]
        fn any_bytes_decode_or_are_refused(bytes in any::<Vec<u8>>()) {
            let _ = New::decode(bytes);
        }
    }

    #[test]
    fn an_empty_string_does_not_decode_as_none() {
        let row = Old { text: Some(String::new()), ..Old::default() };
        assert_eq!(Old::decode(row.encode()), Ok(row));
    }

    #[test]
    fn golden_bytes_stay() {
        let row = Old { number: 300, text: Some("hi".into()), ..Old::default() };
        assert_eq!(row.encode().as_ref(), b"\x08\xac\x02\x12\x02hi");
    }

    #[test]
    fn a_nested_record_of_any_length_is_written_like_its_bytes() {
        for len in [0, 1, 127, 128, 16_383, 16_384, 1 << 21] {
            let fields: Vec<u8> = (1..=251).cycle().take(len).collect();
            let (mut nested, mut plain) = (Writer::default(), Writer::default());
            nested.nested_field(17, |out| out.raw(&fields));
            plain.bytes_field(17, &fields);
            assert!(nested.into_vec() == plain.into_vec(), "{len} bytes");
        }
    }

    #[test]
    fn a_variant_without_data_is_an_empty_record() {
        assert_eq!(Choice::Absent.encode().as_ref(), b"\x1a\x00");
        assert_eq!(Choice::decode(&b"\x1a\x00"[..]), Ok(Choice::Absent));
        assert_eq!(Choice::decode(&b"\x1a\x02\x08\x01"[..]), Ok(Choice::Absent), "unknown fields are skipped");
        assert_eq!(Choice::decode(&b"\x18\x00"[..]), Err(FieldError::Form), "a number is not a record");
    }

    #[test]
    fn an_unknown_state_is_refused() {
        assert_eq!(WithState::decode(&b"\x38\x03"[..]), Err(FieldError::OutOfRange));
        let closed = WithState { state: State::Closed };
        assert_eq!(WithState::decode(closed.encode()), Ok(closed));
    }
}
