//! Collects all errors of a configuration, so that the operator can fix them in one go.

use std::fmt;

/// Errors of a configuration. The list is never empty when it is returned as an `Err`.
#[derive(Debug, Default)]
pub(crate) struct Faults(Vec<String>);

impl Faults {
    pub(crate) fn add(&mut self, fault: impl Into<String>) {
        self.0.push(fault.into());
    }

    /// Returns the value on success. On failure, adds the error to the list, prefixed with `key`, and returns `None`.
    pub(crate) fn ok_or_add<T>(&mut self, key: &str, value: Result<T, String>) -> Option<T> {
        value.map_err(|fault| self.add(format!("{key}: {fault}"))).ok()
    }

    /// Returns the list as an error unless it is empty.
    pub(crate) fn check(self) -> Result<(), Self> {
        if self.0.is_empty() { Ok(()) } else { Err(self) }
    }

    #[cfg(test)]
    pub(crate) fn list(&self) -> &[String] {
        &self.0
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => write!(f, "{one}"),
            many => {
                write!(f, "the configuration has {} errors:", many.len())?;
                many.iter().try_for_each(|fault| write!(f, "\n  {fault}"))
            }
        }
    }
}

impl std::error::Error for Faults {}
