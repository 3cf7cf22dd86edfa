//! The headers of a request as policy conditions see them: with the names and values of S3, in either dialect.

use cairn_types::s3::OssAcl;

use super::Dialect;
use crate::head::RequestHead;
use crate::oss::acl::OBJECT_ACL;
use crate::oss::overwrite;

impl RequestHead<'_> {
    /// Returns the value of the header `name` in an S3 request with the same meaning. An invalid value stays as it is;
    /// the operation refuses it.
    pub fn condition_header(&self, name: &'static str) -> Option<String> {
        let sent = self.header(name);
        if self.dialect == Dialect::S3 {
            return sent;
        }
        match (name, sent.as_deref()) {
            ("x-amz-acl", None) => self.header(OBJECT_ACL.name).filter(|word| word != OssAcl::Default.as_str()),
            ("x-amz-metadata-directive", Some(text)) => Some(text.to_ascii_uppercase()),
            ("x-amz-server-side-encryption", Some("KMS")) => Some("aws:kms".to_owned()),
            ("x-amz-storage-class", Some(text)) => {
                Some(self.dialect.parse_class(text).map_or(text, |class| class.as_str()).to_owned())
            }
            _ => sent,
        }
    }

    /// Returns whether the request sets an object's ACL to OSS's `default`.
    pub fn removes_acl(&self) -> bool {
        self.dialect == Dialect::Oss
            && self.header(OBJECT_ACL.name).is_some_and(|word| word == OssAcl::Default.as_str())
    }

    /// Returns whether the request forbids replacing an object in a bucket without versioning.
    pub fn forbids_overwrite(&self) -> bool {
        self.dialect == Dialect::Oss
            && self.header(overwrite::NAME).is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }
}
