//! Writes a replication configuration as XML.

use cairn_types::s3::StorageClass;

use super::{Destination, ReplicationConfiguration, ReplicationRule, RuleScope, Switch, TimedSwitch};
use crate::limits::REPLICATION_MINUTES;
use crate::xml::XmlWriter;

impl ReplicationConfiguration {
    /// Writes the document.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("ReplicationConfiguration");
        xml.text("Role", &self.role);
        for rule in &self.rules {
            write_rule(&mut xml, rule);
        }
        xml.finish()
    }
}

fn write_rule(xml: &mut XmlWriter, rule: &ReplicationRule) {
    xml.open("Rule").text("ID", &rule.id);
    if let Some(priority) = rule.priority {
        xml.value("Priority", priority);
    }
    match &rule.scope {
        RuleScope::Prefix(prefix) => {
            xml.optional("Prefix", prefix.as_deref());
        }
        RuleScope::Filter(filter) => filter.write(xml),
    }
    xml.text("Status", rule.status.as_str());
    if let Some(selection) = rule.source_selection {
        xml.open("SourceSelectionCriteria");
        write_switch(xml, "SseKmsEncryptedObjects", selection.kms_objects);
        write_switch(xml, "ReplicaModifications", selection.replica_modifications);
        xml.close();
    }
    write_switch(xml, "ExistingObjectReplication", rule.existing_objects);
    write_destination(xml, &rule.destination);
    write_switch(xml, "DeleteMarkerReplication", rule.delete_markers);
    xml.close();
}

fn write_destination(xml: &mut XmlWriter, destination: &Destination) {
    xml.open("Destination").text("Bucket", &destination.bucket.to_string());
    xml.optional("Account", destination.account.as_deref());
    xml.optional("StorageClass", destination.class.map(StorageClass::as_str));
    if destination.translates_owner {
        xml.open("AccessControlTranslation").text("Owner", "Destination").close();
    }
    if let Some(key) = &destination.kms_key {
        xml.open("EncryptionConfiguration").text("ReplicaKmsKeyID", key).close();
    }
    if let Some(time) = destination.replication_time {
        write_timed_switch(xml.open("ReplicationTime"), "Time", time);
    }
    if let Some(metrics) = destination.metrics {
        write_timed_switch(xml.open("Metrics"), "EventThreshold", metrics);
    }
    xml.close();
}

/// Writes the children of a `ReplicationTime` or `Metrics` element that the caller has opened, then closes that
/// element.
fn write_timed_switch(xml: &mut XmlWriter, time_element: &'static str, switch: TimedSwitch) {
    xml.text("Status", switch.status.as_str());
    if switch.has_minutes {
        xml.open(time_element).value("Minutes", REPLICATION_MINUTES).close();
    }
    xml.close();
}

fn write_switch(xml: &mut XmlWriter, element: &'static str, switch: Option<Switch>) {
    if let Some(switch) = switch {
        xml.open(element).text("Status", switch.as_str()).close();
    }
}
