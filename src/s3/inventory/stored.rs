//! All inventory configurations of a bucket, which are stored as one document.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use cairn_types::record::record;

use super::configuration::{InventoryConfiguration, ROOT};
use super::read::is_id;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{INVENTORIES_BYTES_MAX, INVENTORIES_MAX, INVENTORY_PAGE_ENTRIES};
use crate::xml::XmlWriter;

/// The name of the bucket's document.
pub const DOCUMENT: &str = "inventory";

record! {
    pub struct Inventories {
        /// The XML of each configuration, by its id. An unreadable entry leaves the others readable.
        1 => pub by_id: BTreeMap<String, Bytes>,
    }
}

impl Inventories {
    /// Adds a configuration, or replaces the one with its id.
    ///
    /// # Errors
    ///
    /// `TooManyConfigurations`
    pub fn with(mut self, configuration: &InventoryConfiguration) -> Result<Self, S3Error> {
        self.by_id.insert(configuration.id.clone(), configuration.to_xml().into());
        if self.by_id.len() > INVENTORIES_MAX {
            return Err(S3ErrorCode::TooManyConfigurations.into());
        }
        if self.by_id.values().map(Bytes::len).sum::<usize>() > INVENTORIES_BYTES_MAX {
            let message = format!("A bucket's inventory configurations may have {INVENTORIES_BYTES_MAX} bytes in all.");
            return Err(S3Error::with_message(S3ErrorCode::TooManyConfigurations, message));
        }
        Ok(self)
    }

    /// Writes one page of the list, in the order of the ids.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for a token that no page can have returned; `InternalError` for an unreadable entry.
    pub fn page_xml(&self, token: Option<&str>) -> Result<String, S3Error> {
        let mut rest = self.by_id.range(token.map(id_of_token).transpose()?.unwrap_or_default()..);
        let mut xml = XmlWriter::new("ListInventoryConfigurationsResult");
        xml.optional("ContinuationToken", token);
        for (id, stored) in rest.by_ref().take(INVENTORY_PAGE_ENTRIES) {
            let configuration = InventoryConfiguration::parse(stored).map_err(|_| {
                let message = format!("The stored inventory configuration {id} cannot be read. Set it again.");
                S3Error::with_message(S3ErrorCode::InternalError, message)
            })?;
            configuration.write(xml.open(ROOT));
            xml.close();
        }
        let next = rest.next().map(|(id, _)| URL_SAFE_NO_PAD.encode(id));
        xml.value("IsTruncated", next.is_some()).optional("NextContinuationToken", next.as_deref());
        Ok(xml.finish())
    }
}

fn id_of_token(token: &str) -> Result<String, S3Error> {
    let id = URL_SAFE_NO_PAD.decode(token).ok().and_then(|id| String::from_utf8(id).ok()).filter(|id| is_id(id));
    let message = "The continuation token provided is incorrect";
    id.ok_or_else(|| S3Error::invalid_argument("continuation-token", token, message))
}
