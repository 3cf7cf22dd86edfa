//! The `?ownershipControls` document of a bucket, and the header `x-amz-object-ownership`, which sets the same value.

use cairn_types::s3::ObjectOwnership;

use crate::error::S3Error;
use crate::xml::{Document, XmlWriter, missing, unexpected};

/// Decides who owns an object that was written by an account other than the bucket's owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OwnershipControls {
    pub object_ownership: ObjectOwnership,
}

impl OwnershipControls {
    /// Reads the document, which must have exactly one rule.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `MissingRequestBodyError`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "OwnershipControls")?;
        let mut rule = None;
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Rule" if rule.is_none() => rule = Some(parse_rule(&mut document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        rule.map(|object_ownership| Self { object_ownership }).ok_or_else(|| missing("Rule"))
    }

    /// Writes the document.
    pub fn to_xml(self) -> String {
        let mut xml = XmlWriter::new("OwnershipControls");
        xml.open("Rule").text("ObjectOwnership", self.object_ownership.as_str()).close();
        xml.finish()
    }
}

fn parse_rule(document: &mut Document<'_>) -> Result<ObjectOwnership, S3Error> {
    let mut ownership = None;
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ObjectOwnership" if ownership.is_none() => ownership = Some(document.value(ObjectOwnership::from_name)?),
            _ => return Err(unexpected(&name)),
        }
    }
    ownership.ok_or_else(|| missing("ObjectOwnership"))
}

/// Reads the value of `x-amz-object-ownership`.
pub(crate) fn parse_ownership_header(text: &str) -> Result<ObjectOwnership, S3Error> {
    ObjectOwnership::from_name(text).ok_or_else(|| {
        let message = format!("Invalid x-amz-object-ownership header: {text}");
        S3Error::invalid_argument("x-amz-object-ownership", text, message)
    })
}
