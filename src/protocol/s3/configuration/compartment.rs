//! The `?compartment` document of a bucket.

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{COMPARTMENT_DEPTH_MAX, COMPARTMENT_NAME_BYTES_MAX};
use crate::xml::{Document, XmlWriter, missing, unexpected};

const ROOT: &str = "CompartmentConfiguration";
const ELEMENT: &str = "Compartment";

/// A path such as `/finance/eu`, by which policies name a group of buckets. Each compartment has only one spelling, so
/// a bucket cannot miss a policy by a trailing slash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Compartment(String);

impl Compartment {
    /// # Errors
    ///
    /// `InvalidArgument`
    pub fn from_path(path: &str) -> Result<Self, S3Error> {
        let are_valid =
            |names: &str| names.split('/').count() <= COMPARTMENT_DEPTH_MAX && names.split('/').all(is_name);
        if path.strip_prefix('/').is_some_and(|names| names.is_empty() || are_valid(names)) {
            return Ok(Self(path.to_owned()));
        }
        let message = format!(
            "A compartment is / or a path such as /finance/eu, without a slash at the end. It has at most \
             {COMPARTMENT_DEPTH_MAX} names, each of 1 to {COMPARTMENT_NAME_BYTES_MAX} ASCII letters, digits, dots, \
             hyphens and underscores."
        );
        Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message))
    }

    /// Reads the document.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `MissingRequestBodyError`; `InvalidArgument`
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, ROOT)?;
        let path = match document.next_child()?.as_deref() {
            Some(ELEMENT) => document.text()?,
            Some(other) => return Err(unexpected(other)),
            None => return Err(missing(ELEMENT)),
        };
        document.close()?;
        document.finish()?;
        Self::from_path(path.trim())
    }

    pub fn from_stored(stored: Option<String>) -> Self {
        Self(stored.unwrap_or_else(|| "/".to_owned()))
    }

    /// Returns the form that rows have, in which the root is absent.
    pub fn into_stored(self) -> Option<String> {
        (self.0 != "/").then_some(self.0)
    }

    pub fn path(&self) -> &str {
        &self.0
    }

    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new(ROOT);
        xml.text(ELEMENT, self.path());
        xml.finish()
    }
}

fn is_name(name: &str) -> bool {
    (1..=COMPARTMENT_NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
        && !matches!(name, "." | "..")
}
