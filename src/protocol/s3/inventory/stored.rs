//! All inventory configurations of a bucket, which are stored as one document.

use super::configuration::{InventoryConfiguration, ROOT};
use crate::configuration::ConfigurationsById;
use crate::error::S3Error;
use crate::limits::INVENTORIES_BYTES_MAX;

/// The name of the bucket's document.
pub const DOCUMENT: &str = "inventory";

impl ConfigurationsById {
    /// Adds an inventory, or replaces the one with its id.
    pub fn with_inventory(self, configuration: &InventoryConfiguration) -> Result<Self, S3Error> {
        self.with(&configuration.id, configuration.to_xml().into(), INVENTORIES_BYTES_MAX)
    }

    /// Writes one page of the list of inventories.
    pub fn inventory_page_xml(&self, token: Option<&str>) -> Result<String, S3Error> {
        self.page_xml("ListInventoryConfigurationsResult", token, |stored, xml| {
            InventoryConfiguration::parse(stored)?.write(xml.open(ROOT));
            xml.close();
            Ok(())
        })
    }
}
