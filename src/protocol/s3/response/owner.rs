//! The owner of a bucket, an object or an upload.

use std::sync::Arc;

use cairn_types::CanonicalId;

use crate::xml::XmlWriter;

/// An account, in the form that is used in listings and ACLs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Owner {
    pub id: CanonicalId,
    /// `None` if the account's name is unknown.
    pub display_name: Option<Arc<str>>,
}

impl Owner {
    pub(crate) fn write(&self, xml: &mut XmlWriter, element: &'static str) {
        xml.open(element).text("ID", &self.id.digits);
        match &self.display_name {
            Some(name) => xml.text("DisplayName", name),
            None => xml.empty_in_oss("DisplayName"),
        };
        xml.close();
    }

    #[cfg(test)]
    pub(crate) fn example() -> Self {
        Self { id: CanonicalId { digits: "abc".to_owned() }, display_name: None }
    }
}
