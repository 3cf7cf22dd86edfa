//! The body of an HTML form consists of parts: one for each field, and one for the file. The parts are separated by a
//! *boundary*: a text that the client chose. This module reads the boundary and the headers of a part, and finds the
//! file's end.

use bytes::Bytes;

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::FORM_BOUNDARY_BYTES_MAX;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FormBoundary(String);

impl FormBoundary {
    /// Reads the value of `Content-Type`. `None` if the body is not a form.
    ///
    /// # Errors
    ///
    /// `MalformedPOSTRequest` for a form without a boundary, or with one that is too long or has a forbidden character.
    pub(crate) fn of_content_type(text: &str) -> Result<Option<Self>, S3Error> {
        let (kind, parameters) = text.split_once(';').unwrap_or((text, ""));
        if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
            return Ok(None);
        }
        let boundary = parameters.split(';').find_map(|parameter| {
            let (name, value) = parameter.split_once('=')?;
            name.trim().eq_ignore_ascii_case("boundary").then(|| value.trim())
        });
        let boundary = boundary.map(|text| text.strip_prefix('"').and_then(|t| t.strip_suffix('"')).unwrap_or(text));
        let is_good = |text: &&str| {
            (1..=FORM_BOUNDARY_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_boundary_character)
        };
        let good = boundary.filter(is_good).map(|text| Some(Self(text.to_owned())));
        good.ok_or_else(|| S3ErrorCode::MalformedPOSTRequest.into())
    }

    /// Returns the bytes that end a part: a line break, `--` and the boundary.
    pub(super) fn delimiter(&self) -> String {
        format!("\r\n--{}", self.0)
    }
}

/// Returns whether a boundary may contain this character. This allows more than RFC 2046 does, because browsers and
/// SDKs use other characters too. Line breaks are never allowed: `FileScanner` assumes that the boundary has none.
fn is_boundary_character(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && byte != b'"'
}

/// The parameters in the `Content-Disposition` header of a part, and its type.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct PartHead {
    /// The field's name in lower case, because S3 ignores the case of these names.
    pub(super) name: String,
    pub(super) file_name: Option<String>,
    pub(super) content_type: Option<String>,
}

impl PartHead {
    /// Reads the lines between a boundary and the next empty line.
    pub(super) fn parse(text: &[u8]) -> Result<Self, S3Error> {
        let text = std::str::from_utf8(text).map_err(|_| malformed())?;
        let header = |wanted: &str| {
            text.split("\r\n").find_map(|line| {
                let (name, value) = line.split_once(':')?;
                name.trim().eq_ignore_ascii_case(wanted).then_some(value)
            })
        };
        let kind = header("content-disposition").and_then(|value| value.trim().split_at_checked("form-data".len()));
        let (_, rest) = kind.filter(|(kind, _)| kind.eq_ignore_ascii_case("form-data")).ok_or_else(malformed)?;
        let (mut name, mut file_name) = (None, None);
        let mut rest = rest.trim_start();
        while let Some(parameter) = rest.strip_prefix(';') {
            let (key, value, after) = split_parameter(parameter).ok_or_else(malformed)?;
            match key.to_ascii_lowercase().as_str() {
                "name" if name.is_none() => name = Some(value),
                "filename" if file_name.is_none() => file_name = Some(value),
                "name" | "filename" => return Err(malformed()),
                _ => {}
            }
            rest = after;
        }
        let name = name.filter(|name| !name.is_empty() && rest.is_empty()).ok_or_else(malformed)?;
        Ok(Self { name: name.to_ascii_lowercase(), file_name, content_type: header("content-type").map(str::to_owned) })
    }
}

/// Splits off one `key="value"` or `key=value`, and returns key, value and the rest. In quotes, `\"` stands for a quote
/// and `\\` for a backslash.
fn split_parameter(text: &str) -> Option<(&str, String, &str)> {
    let (key, rest) = text.split_once('=')?;
    let rest = rest.trim_start();
    let Some(quoted) = rest.strip_prefix('"') else {
        let end = rest.find(';').unwrap_or(rest.len());
        let (value, after) = rest.split_at(end);
        return Some((key.trim(), value.trim().to_owned(), after));
    };
    let (mut value, mut letters) = (String::new(), quoted.char_indices().peekable());
    while let Some((place, letter)) = letters.next() {
        match letter {
            '"' => return Some((key.trim(), value, quoted.get(place + 1..)?.trim_start())),
            '\\' if letters.peek().is_some_and(|(_, next)| matches!(next, '"' | '\\')) => {
                value.extend(letters.next().map(|(_, next)| next));
            }
            other => value.push(other),
        }
    }
    None
}

pub(super) fn malformed() -> S3Error {
    S3ErrorCode::MalformedPOSTRequest.into()
}

/// Finds the delimiter that ends the file. The delimiter is a line break followed by `--` and the form's boundary. It
/// is found even if it is split across several inputs.
///
/// If an input ends with a prefix of the delimiter, these bytes are held back until the next input shows whether they
/// belong to the file. The held-back bytes equal the first bytes of the delimiter, so the scanner only counts them.
/// After a partial match, the search needs no backtracking: the delimiter's only carriage return is its first byte, so
/// another delimiter cannot start inside the bytes that matched.
pub(super) struct FileScanner {
    delimiter: Bytes,
    /// Number of bytes that match the beginning of the delimiter and are held back.
    held: usize,
}

impl FileScanner {
    pub(super) fn new(delimiter: String) -> Self {
        debug_assert_eq!(delimiter.rfind('\r'), Some(0), "a delimiter has one carriage return, its first byte");
        Self { delimiter: Bytes::from(delimiter), held: 0 }
    }

    /// Takes the file's bytes from `input` and appends them to `out`, in at most two pieces. If the delimiter is found,
    /// returns the bytes after it.
    pub(super) fn push(&mut self, input: Bytes, out: &mut Vec<Bytes>) -> Option<Bytes> {
        // Number of held-back bytes that came from earlier calls rather than from `input`.
        let mut earlier = self.held;
        let mut at = 0;
        loop {
            let rest = input.get(at..).unwrap_or_default();
            if self.held == 0 {
                at += rest.iter().position(|byte| *byte == b'\r').unwrap_or(rest.len());
            }
            let rest = input.get(at..).unwrap_or_default();
            let wanted = self.delimiter.get(self.held..).unwrap_or_default();
            let same = wanted.iter().zip(rest).take_while(|(wanted, got)| wanted == got).count();
            self.held += same;
            at += same;
            let is_found = self.held == self.delimiter.len();
            if is_found || at == input.len() {
                // The last `self.held - earlier` bytes before `at` match the delimiter. Leave them out of the file.
                let file = input.slice(..at - (self.held - earlier));
                if !file.is_empty() {
                    out.push(file);
                }
                return is_found.then(|| input.slice(at..));
            }
            // This was not the delimiter, so the held bytes belong to the file. The loop cannot get stuck: with `held`
            // at 0, the next iteration skips to a carriage return and consumes at least that byte.
            if earlier > 0 {
                out.push(self.delimiter.slice(..earlier));
            }
            (earlier, self.held) = (0, 0);
        }
    }
}
