//! The `?default-storage-class` document of a bucket.

use cairn_types::s3::StorageClass;

use crate::error::{S3Error, S3ErrorCode};
use crate::xml::{Document, XmlWriter, missing, unexpected};

const ROOT: &str = "DefaultStorageClassConfiguration";
const ELEMENT: &str = "DefaultStorageClass";

/// The class of new objects whose request names none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DefaultClass(pub StorageClass);

impl DefaultClass {
    /// Reads the document.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `MissingRequestBodyError`; `InvalidStorageClass` for an unknown class or an archive of S3.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, ROOT)?;
        let name = match document.next_child()?.as_deref() {
            Some(ELEMENT) => document.text()?,
            Some(other) => return Err(unexpected(other)),
            None => return Err(missing(ELEMENT)),
        };
        document.close()?;
        document.finish()?;
        match StorageClass::from_name(name.trim()) {
            None => Err(S3Error::new(S3ErrorCode::InvalidStorageClass).element("StorageClassRequested", name)),
            Some(class @ (StorageClass::Glacier | StorageClass::DeepArchive)) => Err(Self(class).archive_error()),
            Some(class) => Ok(Self(class)),
        }
    }

    /// Returns the error for a class whose objects must be restored before they can be read.
    pub fn archive_error(self) -> S3Error {
        let message = "An archive cannot be the default storage class. Use a lifecycle rule with a transition.";
        S3Error::with_message(S3ErrorCode::InvalidStorageClass, message)
            .element("StorageClassRequested", self.0.as_str())
    }

    pub fn to_xml(self) -> String {
        let mut xml = XmlWriter::new(ROOT);
        xml.text(ELEMENT, self.0.as_str());
        xml.finish()
    }
}
