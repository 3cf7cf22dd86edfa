//! The ACLs of OSS in requests and answers. Such an ACL is one word, for example `public-read`.

use cairn_types::s3::OssAcl;

use super::settings::only_in_s3;
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::header::RequestHeaders;
use crate::response::{AccessControlOutput, IntoResponse, Owner, Response};
use crate::xml::XmlWriter;

/// A header that sets an ACL.
pub(crate) struct AclHeader {
    pub(crate) name: &'static str,
    values: &'static [OssAcl],
}

pub(crate) const BUCKET_ACL: AclHeader =
    AclHeader { name: "x-oss-acl", values: &[OssAcl::Private, OssAcl::PublicRead, OssAcl::PublicReadWrite] };
pub(crate) const OBJECT_ACL: AclHeader = AclHeader { name: "x-oss-object-acl", values: &OssAcl::ALL };

impl AclHeader {
    /// Reads the header. Refuses the other ACL header, because it would satisfy policy conditions without any effect.
    pub(crate) fn optional(&self, headers: &RequestHeaders<'_>) -> Result<Option<OssAcl>, S3Error> {
        let other = if self.name == BUCKET_ACL.name { OBJECT_ACL.name } else { BUCKET_ACL.name };
        if let Some(text) = headers.nonempty(other)? {
            return Err(S3Error::invalid_argument(
                other,
                text,
                format!("This request takes its ACL in {}.", self.name),
            ));
        }
        let Some(text) = headers.nonempty(self.name)? else { return Ok(None) };
        OssAcl::from_name(text).filter(|named| self.values.contains(named)).map(Some).ok_or_else(|| self.invalid(text))
    }

    pub(crate) fn required(&self, headers: &RequestHeaders<'_>) -> Result<OssAcl, S3Error> {
        self.optional(headers)?.ok_or_else(|| self.invalid(""))
    }

    fn invalid(&self, text: &str) -> S3Error {
        let values: Vec<_> = self.values.iter().map(|value| value.as_str()).collect();
        S3Error::invalid_argument(self.name, text, format!("{} must be one of: {}.", self.name, values.join(", ")))
    }
}

/// The form in which a client expects an ACL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AclForm {
    Grants,
    Word,
}

impl AclForm {
    pub(crate) fn of(dialect: Dialect) -> Self {
        match dialect {
            Dialect::S3 => Self::Grants,
            Dialect::Oss => Self::Word,
        }
    }

    /// Chooses between the two forms of one ACL. `word` is `None` if no ACL of OSS has the effect of `grants`.
    ///
    /// # Errors
    /// Fails if the word is needed and missing. A tool that wrote a similar word back would change the access.
    pub fn show(self, grants: AccessControlOutput, word: Option<OssAcl>) -> Result<ShownAcl, S3Error> {
        match (self, word) {
            (Self::Grants, _) => Ok(ShownAcl::Grants(grants)),
            (Self::Word, Some(word)) => Ok(ShownAcl::Word(grants.owner, word)),
            (Self::Word, None) => Err(only_in_s3("the grants of the ACL")),
        }
    }
}

/// The answer to `GET ?acl`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShownAcl {
    Grants(AccessControlOutput),
    Word(Owner, OssAcl),
}

impl IntoResponse for ShownAcl {
    fn into_response(self) -> Response {
        match self {
            Self::Grants(grants) => grants.into_response(),
            Self::Word(owner, word) => {
                let mut xml = XmlWriter::new("AccessControlPolicy");
                owner.write(&mut xml, "Owner");
                xml.open("AccessControlList").text("Grant", word.as_str()).close();
                Response::document(xml)
            }
        }
    }
}
