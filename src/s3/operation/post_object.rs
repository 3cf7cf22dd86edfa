//! `PostObject`: `POST /b` with a form

use cairn_types::BucketName;

use crate::form::FormBoundary;

/// Writes an object from a form that a browser posts. The object key, the settings and the signature are fields in the
/// body ([`crate::form`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostObject {
    pub bucket: BucketName,
    /// Separates the fields in the body.
    pub boundary: FormBoundary,
}
