//! The `?requestPayment` document of a bucket.

use crate::error::S3Error;
use crate::xml::{Document, XmlWriter, missing, unexpected};

/// The account that pays for requests.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Payer {
    #[default]
    BucketOwner,
    /// The caller, who must accept the charges by sending `x-amz-request-payer`.
    Requester,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct RequestPayment {
    pub payer: Payer,
}

impl Payer {
    /// Returns the name used in XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BucketOwner => "BucketOwner",
            Self::Requester => "Requester",
        }
    }
}

impl RequestPayment {
    /// Reads the document.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `MissingRequestBodyError`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "RequestPaymentConfiguration")?;
        let mut payer = None;
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Payer" if payer.is_none() => {
                    let known = [Payer::BucketOwner, Payer::Requester];
                    payer = Some(document.value(|text| known.into_iter().find(|known| known.as_str() == text))?);
                }
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        payer.map(|payer| Self { payer }).ok_or_else(|| missing("Payer"))
    }

    /// Writes the document.
    pub fn to_xml(self) -> String {
        let mut xml = XmlWriter::new("RequestPaymentConfiguration");
        xml.text("Payer", self.payer.as_str());
        xml.finish()
    }
}
