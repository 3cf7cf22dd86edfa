//! Reads and prints sizes such as `4KiB`.

use std::fmt;
use std::str::FromStr;

use cairn_types::{GIB, KIB, MIB};
use serde::Serialize;

/// A number of bytes, written as `4KiB`, `16MiB`, `1GiB` or a plain number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct ByteSize(pub u64);

const UNITS: [(&str, u64); 3] = [("GiB", GIB), ("MiB", MIB), ("KiB", KIB)];

impl FromStr for ByteSize {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        cairn_config::size(text, 0, u64::MAX).map(Self).map_err(anyhow::Error::msg)
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(bytes) = *self;
        for (name, factor) in UNITS {
            if bytes >= factor && bytes % factor == 0 {
                return write!(f, "{} {name}", bytes / factor);
            }
        }
        write!(f, "{bytes} B")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_and_printed_with_units() {
        for (text, bytes) in [("4KiB", 4_096), ("16MiB", 16 << 20), ("1 GiB", 1 << 30), ("5", 5), ("5B", 5)] {
            assert_eq!(text.parse::<ByteSize>().unwrap(), ByteSize(bytes));
        }
        assert_eq!(ByteSize(65_536).to_string(), "64 KiB");
        assert_eq!(ByteSize(1).to_string(), "1 B");
    }

    #[test]
    fn invalid_sizes_are_refused() {
        for text in ["", "KiB", "4XB", "-1", "99999999999GiB"] {
            assert!(text.parse::<ByteSize>().is_err(), "{text}");
        }
    }
}
