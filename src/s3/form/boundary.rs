//! The boundary between the parts of a form.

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

    /// Returns the bytes that end a part: a line break and the boundary.
    pub(super) fn delimiter(&self) -> String {
        format!("\r\n--{}", self.0)
    }
}

/// Returns whether a boundary may contain this character. This allows more than RFC 2046 does, because browsers and
/// SDKs use other characters too. Line breaks are never allowed: `FileScanner` assumes that the boundary has none.
fn is_boundary_character(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && byte != b'"'
}
