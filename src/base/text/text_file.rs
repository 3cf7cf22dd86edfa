//! Reads the text files that people write: settings, policies, secrets and variables.
//!
//! Editors on Windows put a byte order mark at the start of a file, and end lines with CR LF. The reader skips the
//! mark, and turns every line end into LF. A file that is not UTF-8 is refused, and the error names its encoding.

use std::io::{ErrorKind, Read};
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use cairn_runtime::files;
use cairn_types::MIB;

/// Far more than any setting or policy needs. It ends the reading of a wrong path such as /dev/zero.
const FILE_BYTES_MAX: u64 = 16 * MIB;

pub fn read(path: &Path) -> Result<String> {
    let text = files::open(path).map_err(Into::into).and_then(read_from);
    text.with_context(|| format!("cannot read {}", path.display()))
}

/// Returns `None` if the file does not exist.
pub fn read_if_present(path: &Path) -> Result<Option<String>> {
    match files::id(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        _ => read(path).map(Some),
    }
}

/// Reads a file that holds one value, such as a secret. White space around the value is no part of it.
pub fn read_value(path: &Path) -> Result<String> {
    Ok(read(path)?.trim().to_owned())
}

pub fn read_standard_input() -> Result<String> {
    read_from(std::io::stdin()).context("cannot read standard input")
}

fn read_from(source: impl Read) -> Result<String> {
    let mut bytes = Vec::new();
    if source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        bail!("the text is longer than {} MiB", FILE_BYTES_MAX / MIB);
    }
    match bytes[..] {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => bail!("the text is UTF-32: save it as UTF-8"),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..=0x7f, 0, ..] | [0, 1..=0x7f, ..] => {
            bail!("the text is UTF-16: save it as UTF-8")
        }
        _ => {}
    }
    match std::str::from_utf8(&bytes) {
        Ok(text) => Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n")),
        Err(error) => {
            let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
            bail!("line {line} is not UTF-8, but perhaps Latin-1 or Windows-1252: save the text as UTF-8")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::read_from;

    #[test]
    fn the_mark_is_skipped_and_every_line_end_becomes_lf() {
        assert_eq!(read_from("\u{feff}a\r\nb\rc\nü".as_bytes()).unwrap(), "a\nb\nc\nü");
        assert_eq!(read_from(&b""[..]).unwrap(), "");
    }

    #[test]
    fn a_wrong_encoding_is_named() {
        let cases: [(&[u8], &str); 5] = [
            (b"\xff\xfea\0", "UTF-16"),
            (b"\xfe\xff\0a", "UTF-16"),
            (b"a\0b\0", "UTF-16"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"a\nb\xfc", "line 2 is not UTF-8"),
        ];
        for (bytes, named) in cases {
            assert!(read_from(bytes).unwrap_err().to_string().contains(named), "{named}");
        }
    }

    #[test]
    fn an_endless_file_is_refused() {
        assert!(read_from(std::io::repeat(b'a')).unwrap_err().to_string().contains("longer than 16 MiB"));
    }
}
