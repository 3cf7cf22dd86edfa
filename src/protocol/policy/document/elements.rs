//! Reads the elements of a JSON object in a policy by name.

use std::collections::BTreeMap;

use super::PolicyError;
use super::json::Json;
use crate::limits::{VALUE_BYTES_MAX, VALUES_MAX};

/// The elements of a JSON object that were not read yet. Any element left over at the end is unknown, and the policy is
/// refused.
pub(super) struct Elements {
    left: BTreeMap<String, Json>,
}

/// Which JSON values are accepted as text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scalars {
    TextOnly,
    /// Numbers and booleans too. Conditions treat them like text.
    Any,
}

/// An element that a statement gives in one of two forms, such as `Action` or `NotAction`.
pub(super) struct Negatable {
    pub(super) name: &'static str,
    pub(super) json: Json,
    pub(super) is_negated: bool,
}

impl Elements {
    /// # Errors
    /// `json` is not an object.
    pub(super) fn of(name: &str, json: Json) -> Result<Self, PolicyError> {
        match json {
            Json::Object(left) => Ok(Self { left }),
            _ => Err(wrong_type(name, "an object")),
        }
    }

    pub(super) fn take(&mut self, name: &str) -> Option<Json> {
        self.left.remove(name)
    }

    /// Takes one of two mutually exclusive elements. `second` is the negated form, such as `NotAction`.
    ///
    /// # Errors
    /// Both are present.
    pub(super) fn take_either(
        &mut self,
        first: &'static str,
        second: &'static str,
    ) -> Result<Option<Negatable>, PolicyError> {
        match (self.take(first), self.take(second)) {
            (Some(_), Some(_)) => Err(PolicyError::BothElements { first, second }),
            (Some(json), None) => Ok(Some(Negatable { name: first, json, is_negated: false })),
            (None, Some(json)) => Ok(Some(Negatable { name: second, json, is_negated: true })),
            (None, None) => Ok(None),
        }
    }

    pub(super) fn take_text(&mut self, name: &str) -> Result<Option<String>, PolicyError> {
        match self.take(name) {
            None => Ok(None),
            Some(Json::Text(text)) if text.len() > VALUE_BYTES_MAX => {
                Err(PolicyError::ValueTooLong { name: name.to_owned() })
            }
            Some(Json::Text(text)) => Ok(Some(text)),
            Some(_) => Err(wrong_type(name, "text")),
        }
    }

    /// Returns all remaining elements. Used for JSON objects whose names are not fixed, such as `Condition`.
    pub(super) fn into_all(self) -> impl Iterator<Item = (String, Json)> {
        self.left.into_iter()
    }

    /// # Errors
    /// Some elements were not taken.
    pub(super) fn finish(self) -> Result<(), PolicyError> {
        match self.left.into_keys().next() {
            None => Ok(()),
            Some(name) => Err(PolicyError::UnknownElement { name }),
        }
    }
}

/// Reads a string or a list of strings.
///
/// # Errors
/// Any other type, an empty list, too many values or a value that is too long.
pub(super) fn texts(name: &str, json: Json, scalars: Scalars) -> Result<Vec<String>, PolicyError> {
    let items = match json {
        Json::List(items) if items.is_empty() => return Err(PolicyError::Empty { name: name.to_owned() }),
        Json::List(items) if items.len() > VALUES_MAX => {
            return Err(PolicyError::TooManyValues { name: name.to_owned() });
        }
        Json::List(items) => items,
        item => vec![item],
    };
    let text = |item| match (item, scalars) {
        (Json::Text(text), _) if text.len() > VALUE_BYTES_MAX => {
            Err(PolicyError::ValueTooLong { name: name.to_owned() })
        }
        (Json::Text(text), _) => Ok(text),
        (Json::Number(number), Scalars::Any) => Ok(number),
        (Json::Bool(boolean), Scalars::Any) => Ok(boolean.to_string()),
        _ => Err(wrong_type(name, "text or a list of texts")),
    };
    items.into_iter().map(text).collect()
}

pub(super) fn wrong_type(name: &str, wanted: &'static str) -> PolicyError {
    PolicyError::WrongType { name: name.to_owned(), wanted }
}
