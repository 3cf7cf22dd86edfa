//! `x-oss-forbid-overwrite`.

use crate::error::S3Error;
use crate::header::RequestHeaders;

pub(crate) const NAME: &str = "x-oss-forbid-overwrite";

/// Whether a write may replace an object.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Overwrite {
    #[default]
    Allowed,
    OnlyWithVersioning,
}

impl Overwrite {
    /// Returns the header that an upload stores for its completion. `oss2.resumable_upload` sends it only once.
    pub fn to_stored(self) -> Option<(String, String)> {
        (self == Self::OnlyWithVersioning).then(|| (NAME.to_owned(), "true".to_owned()))
    }

    pub fn from_stored(headers: &[(String, String)]) -> Self {
        if headers.iter().any(|(name, _)| name == NAME) { Self::OnlyWithVersioning } else { Self::Allowed }
    }

    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        match headers.nonempty(NAME)? {
            None => Ok(Self::Allowed),
            Some(text) if text.eq_ignore_ascii_case("false") => Ok(Self::Allowed),
            Some(text) if !text.eq_ignore_ascii_case("true") => {
                Err(S3Error::invalid_argument(NAME, text, "Invalid boolean value"))
            }
            Some(text) if headers.has("if-match") || headers.has("if-none-match") => {
                Err(S3Error::invalid_argument(NAME, text, "A write cannot also have If-Match or If-None-Match"))
            }
            Some(_) => Ok(Self::OnlyWithVersioning),
        }
    }
}
