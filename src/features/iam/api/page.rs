//! Cuts a list into pages by `Marker` and `MaxItems`. A marker is the position of the last item of a page.

use cairn_model::admin::AdminError;
use cairn_s3::xml::XmlWriter;

use crate::Parameters;
use crate::limits::{PAGE_BYTES_MAX, PAGE_ITEMS, PAGE_ITEMS_DEFAULT};

pub(super) struct Page {
    /// The position of the last item that the client has, or gets with this page.
    pub(super) after: String,
    path_prefix: String,
    pub(super) room: u64,
    /// False once an item has found no room.
    pub(super) is_open: bool,
}

impl Page {
    pub(super) fn of(parameters: &Parameters) -> Result<Self, AdminError> {
        Ok(Self {
            after: parameters.get("Marker").unwrap_or_default().to_owned(),
            path_prefix: parameters.get("PathPrefix").unwrap_or_default().to_owned(),
            room: parameters.number("MaxItems", PAGE_ITEMS)?.unwrap_or(PAGE_ITEMS_DEFAULT),
            is_open: true,
        })
    }

    pub(super) fn covers(&self, path: &str) -> bool {
        path.starts_with(&self.path_prefix)
    }

    /// Returns whether the item at `position` belongs on this page. Offer the items in the order of their positions.
    pub(super) fn takes(&mut self, position: &str, written: &XmlWriter) -> bool {
        if position <= self.after.as_str() {
            return false;
        }
        self.is_open &= self.room > 0 && written.bytes() < PAGE_BYTES_MAX;
        if self.is_open {
            self.room -= 1;
            position.clone_into(&mut self.after);
        }
        self.is_open
    }

    /// Returns the name after which one of several lists goes on. Its positions are `section` and then a name.
    pub(super) fn after_in(&self, section: &str) -> Option<&str> {
        self.after.strip_prefix(section).or_else(|| (self.after.as_str() < section).then_some(""))
    }

    pub(super) fn finish(self, xml: &mut XmlWriter) {
        xml.value("IsTruncated", !self.is_open).optional("Marker", (!self.is_open).then_some(&self.after));
    }
}
