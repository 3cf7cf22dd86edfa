//! Reads and writes JSON values. Objects and arrays stay text, because a tree would take up to 16 times the memory.

use std::borrow::Cow;
use std::fmt;
use std::io::Write;

use serde::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::{Number, Value, timestamp};
use crate::error::{Fault, Result, SelectError};

/// Returns the value of valid JSON text without space around it.
pub(crate) fn value_of(json: &str) -> Result<Value<'_>> {
    Ok(match json.as_bytes().first() {
        None => Value::Missing,
        Some(b'n') => Value::Null,
        Some(b't') => Value::Bool(true),
        Some(b'f') => Value::Bool(false),
        Some(b'"') => Value::Text(string_of(json)?),
        Some(b'{' | b'[') => Value::Json(json.into()),
        Some(_) => Number::parse(json).map_or(Value::Null, Value::Number),
    })
}

pub(crate) fn string_of(json: &str) -> Result<Cow<'_, str>> {
    match json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(plain) if !plain.contains('\\') => Ok(plain.into()),
        _ => serde_json::from_str::<String>(json).map(Cow::Owned).map_err(invalid),
    }
}

/// Gets the key and the JSON text of a member of an object. An element of an array has no key.
type Visit<'v, 'a> = &'v mut dyn FnMut(Option<&str>, &'a str) -> Result<()>;

/// Checks that `json` is one valid value, and visits its members or elements.
pub(crate) fn for_each_child<'a>(json: &'a str, visit: Visit<'_, 'a>) -> Result<()> {
    if !json.starts_with(['{', '[']) {
        return serde_json::from_str::<&RawValue>(json).map(drop).map_err(invalid);
    }
    serde_json::Deserializer::from_str(json).deserialize_any(Children(visit)).map_err(invalid)?
}

struct Children<'v, 'a>(Visit<'v, 'a>);

impl<'a> Visitor<'a> for Children<'_, 'a> {
    type Value = Result<()>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> std::result::Result<Result<()>, A::Error> {
        let mut outcome = Ok(());
        while let Some((key, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            outcome = outcome.and_then(|()| self.0(Some(&string_of(key.get())?), value.get()));
        }
        Ok(outcome)
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut elements: A) -> std::result::Result<Result<()>, A::Error> {
        let mut outcome = Ok(());
        while let Some(element) = elements.next_element::<&RawValue>()? {
            outcome = outcome.and_then(|()| self.0(None, element.get()));
        }
        Ok(outcome)
    }
}

fn invalid(error: serde_json::Error) -> SelectError {
    Fault::Json.because(format!("The JSON is invalid: {error} of the value."))
}

/// Follows JSON text byte by byte, and knows which bytes belong to strings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quoting {
    Outside,
    Inside,
    Escaped,
}

impl Quoting {
    pub(crate) fn after(self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Inside, b'\\') => Self::Escaped,
            (Self::Inside, b'"') => Self::Outside,
            (Self::Outside, b'"') | (Self::Inside | Self::Escaped, _) => Self::Inside,
            (Self::Outside, _) => Self::Outside,
        }
    }
}

/// Returns the pieces of `json` without the space between its tokens, so that a record fits on one line.
pub(crate) fn compact(json: &str) -> impl Iterator<Item = &str> {
    let mut quoting = Quoting::Outside;
    json.split(move |letter: char| {
        quoting = quoting.after(u8::try_from(letter).unwrap_or(u8::MAX));
        quoting == Quoting::Outside && letter.is_ascii_whitespace()
    })
}

pub(crate) fn write(out: &mut Vec<u8>, value: &Value<'_>) {
    match value {
        Value::Missing | Value::Null => out.extend_from_slice(b"null"),
        // JSON has no NaN and no infinity.
        Value::Number(Number::Float(float)) if !float.is_finite() => out.extend_from_slice(b"null"),
        Value::Bool(value) => write!(out, "{value}").expect("a vector takes all bytes"),
        Value::Number(value) => write!(out, "{value}").expect("a vector takes all bytes"),
        Value::Text(text) => write_string(out, text),
        Value::Timestamp(value) => write_string(out, &timestamp::to_text(*value)),
        Value::Json(json) => compact(json).for_each(|piece| out.extend_from_slice(piece.as_bytes())),
    }
}

pub(crate) fn write_key(out: &mut Vec<u8>, key: &str) {
    write_string(out, key);
    out.push(b':');
}

fn write_string(out: &mut Vec<u8>, text: &str) {
    serde_json::to_writer(out, text).expect("a vector takes all bytes");
}
