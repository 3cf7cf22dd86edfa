//! MinIO's extension `metadata=true`, with which a listing also shows the metadata and tags of each object.

use bytes::Bytes;
use cairn_types::s3::StandardHeaders;

use crate::auth::uri_encode;
use crate::encryption::ShownEncryption;
use crate::header::UserMetadata;
use crate::xml::XmlWriter;

/// The elements `UserMetadata` and `UserTags` of one object, spelled as MinIO spells them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedMetadata {
    /// Names and values of headers.
    headers: Vec<(String, String)>,
    /// The tags as a query: `a=1&b=2`.
    tags: String,
}

impl ListedMetadata {
    pub fn new(
        standard: &StandardHeaders,
        user: &UserMetadata,
        encryption: Option<&ShownEncryption>,
        tags: &[(String, String)],
    ) -> Self {
        let default_type = Bytes::from_static(b"binary/octet-stream");
        let standard = [
            ("content-type", standard.content_type.as_ref().or(Some(&default_type))),
            ("cache-control", standard.cache_control.as_ref()),
            ("content-disposition", standard.content_disposition.as_ref()),
            ("content-encoding", standard.content_encoding.as_ref()),
            ("content-language", standard.content_language.as_ref()),
            ("expires", standard.expires.as_ref()),
        ];
        let standard = standard.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let user = user.pairs().iter().filter_map(|(name, value)| Some((element_of(name)?, value)));
        let mut headers: Vec<_> =
            standard.chain(user).map(|(name, value)| (name, String::from_utf8_lossy(value).into_owned())).collect();
        let method = encryption.and_then(|encryption| match encryption {
            ShownEncryption::Managed => Some("AES256"),
            ShownEncryption::Kms { layers, .. } => Some(layers.as_str()),
            ShownEncryption::Customer { .. } => None,
        });
        headers.extend(method.map(|method| ("X-Amz-Server-Side-Encryption".to_owned(), method.to_owned())));
        let pair = |(key, value): &(String, String)| [key, value].map(|text| uri_encode(text.as_bytes())).join("=");
        Self { headers, tags: tags.iter().map(pair).collect::<Vec<_>>().join("&") }
    }

    /// Returns the size of the XML, without escapes.
    pub fn xml_bytes(&self) -> usize {
        self.tags.len() + self.headers.iter().map(|(name, value)| 2 * name.len() + value.len()).sum::<usize>()
    }

    pub(crate) fn write(&self, xml: &mut XmlWriter) {
        xml.open("UserMetadata");
        for (name, value) in &self.headers {
            xml.remark(name, value);
        }
        xml.close().optional("UserTags", Some(self.tags.as_str()).filter(|tags| !tags.is_empty()));
    }
}

/// Returns `X-Amz-Meta-Last-Seen` for `last-seen`, or `None` for a name that no XML element can have, such as `a+b`.
fn element_of(name: &str) -> Option<String> {
    let mut element = String::from("X-Amz-Meta-");
    for letter in name.chars() {
        if !letter.is_ascii_alphanumeric() && !matches!(letter, '-' | '_' | '.') {
            return None;
        }
        element.push(if element.ends_with('-') { letter.to_ascii_uppercase() } else { letter });
    }
    Some(element)
}
