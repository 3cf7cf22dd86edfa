//! Readers for the fields of JSON bodies that need a bound. An entry of three bytes can take ten times as much memory,
//! so a list is refused while it is read.

use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::limits::ID_BYTES_MAX;
use crate::request::is_blank;

/// Reads a list of at most `MAX` entries into a `Vec`, or into an optional one. Null counts as an empty list.
pub(crate) fn list<'de, const MAX: usize, D, T, L>(deserializer: D) -> Result<L, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
    L: From<Vec<T>>,
{
    deserializer.deserialize_any(BoundedList { max: MAX, count: |_| 1 }).map(L::from)
}

/// Reads a list in which an entry can count as several, such as a rule with its prefixes.
pub(crate) struct BoundedList<T> {
    pub(crate) max: usize,
    pub(crate) count: fn(&T) -> usize,
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for BoundedList<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_unit<E: Error>(self) -> Result<Vec<T>, E> {
        Ok(Vec::new())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sent: A) -> Result<Vec<T>, A::Error> {
        let mut entries = Vec::new();
        let mut counted = 0;
        while let Some(entry) = sent.next_element()? {
            counted += (self.count)(&entry);
            if counted > self.max {
                return Err(A::Error::custom(format_args!("a list has more than {} entries", self.max)));
            }
            entries.push(entry);
        }
        Ok(entries)
    }
}

/// Reads an ETag or the id of a version. An empty one is an error, because ignoring it would widen the request.
pub(crate) fn optional_id<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    match Option::<String>::deserialize(deserializer)? {
        Some(id) if is_blank(id.as_bytes()) || id.len() > ID_BYTES_MAX => {
            Err(D::Error::custom(format_args!("an ETag or the id of a version has 1 to {ID_BYTES_MAX} bytes")))
        }
        id => Ok(id),
    }
}
