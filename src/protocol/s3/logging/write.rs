//! Writes the answers of the operations on `?logging`.

use std::time::Duration;

use cairn_types::s3::{Grant, Grantee};
use cairn_types::{ObjectKey, UnixMillis};

use super::{KeyFormat, LoggingConfiguration, LoggingKind, ROOT};
use crate::header::format_http_date;
use crate::response::{Owner, Response, ShownGrantee};
use crate::xml::XmlWriter;

impl LoggingConfiguration {
    /// Returns the answer to GetBucketLogging. Defaults are shown only to a client that has used an extension, because
    /// tools such as Terraform expect exactly the elements that they sent.
    pub fn response(&self, modified: UnixMillis, interval: Duration) -> Response {
        let mut xml = XmlWriter::new(ROOT);
        xml.open("LoggingEnabled").text("TargetBucket", self.target.as_str()).text("TargetPrefix", &self.prefix);
        if !self.grants.is_empty() {
            xml.open("TargetGrants");
            self.grants.iter().for_each(|grant| write_grant(&mut xml, grant));
            xml.close();
        }
        if self.key_format.is_some() || self.is_extended {
            xml.open("TargetObjectKeyFormat");
            match self.key_format.unwrap_or_default() {
                KeyFormat::Simple => xml.open("SimplePrefix"),
                KeyFormat::EventDay => xml.open("PartitionedPrefix").text("PartitionDateSource", "EventTime"),
                KeyFormat::DeliveryDay => xml.open("PartitionedPrefix").text("PartitionDateSource", "DeliveryTime"),
            };
            xml.close().close();
        }
        if self.is_extended {
            self.write_extensions(&mut xml, interval);
        }
        let mut response = Response::document(xml);
        response.head.text("last-modified", &format_http_date(modified));
        response
    }

    fn write_extensions(&self, xml: &mut XmlWriter, interval: Duration) {
        xml.text("LoggingType", if self.kind == LoggingKind::Journal { "Journal" } else { "Standard" });
        xml.value("ObjectRollTime", interval.as_secs()).value("RecordsBatchSize", self.batch_size);
        if self.key_prefix.is_some() || self.key_suffix.is_some() {
            xml.open("Filter").open("S3Key");
            for (name, value) in [("prefix", &self.key_prefix), ("suffix", &self.key_suffix)] {
                if let Some(value) = value {
                    xml.open("FilterRule").text("Name", name).text("Value", value).close();
                }
            }
            xml.close().close();
        }
    }
}

fn write_grant(xml: &mut XmlWriter, grant: &Grant) {
    let grantee = match &grant.grantee {
        Grantee::Account(id) => ShownGrantee::Account(Owner { id: id.clone(), display_name: None }),
        Grantee::Group(group) => ShownGrantee::Group(*group),
    };
    grantee.write(xml.open("Grant"));
    xml.text("Permission", grant.permission.as_str()).close();
}

/// Returns a document that names the log object which a request has closed.
pub fn flushed_response(root: &'static str, key: &ObjectKey) -> Response {
    let mut xml = XmlWriter::new(root);
    xml.text("FlushedLoggingObject", key.as_str());
    Response::document(xml)
}
