//! Reads a replication configuration from XML.

use std::collections::BTreeSet;

use cairn_types::s3::StorageClass;

use super::{
    BucketArn, Destination, Filter, ReplicationConfiguration, ReplicationRule, RuleScope, SourceSelection, Switch,
    TimedSwitch,
};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{REPLICATION_MINUTES, REPLICATION_RULES_MAX};
use crate::xml::{Document, invalid_value, missing, unexpected};

impl ReplicationConfiguration {
    /// Reads the body of `PutBucketReplication`.
    ///
    /// # Errors
    ///
    /// `MalformedXML` for an unknown, repeated or missing element. `InvalidArgument` for a malformed ARN, and for a
    /// time other than 15 minutes. Also returns the errors of [`Self::check`].
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "ReplicationConfiguration")?;
        let (mut role, mut rules) = (None, Vec::new());
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Role" if role.is_none() => role = Some(document.text()?),
                "Rule" if rules.len() == REPLICATION_RULES_MAX => {
                    let message = format!("A configuration can have at most {REPLICATION_RULES_MAX} rules.");
                    return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
                }
                "Rule" => rules.push(read_rule(&mut document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        name_rules(&mut rules);
        let configuration = Self { role: role.ok_or_else(|| missing("Role"))?, rules };
        configuration.check()?;
        Ok(configuration)
    }
}

/// Names the rules that have no id. Each gets the first unused name in the series `rule-1`, `rule-2` and so on.
fn name_rules(rules: &mut [ReplicationRule]) {
    let taken: BTreeSet<String> = rules.iter().map(|rule| rule.id.clone()).collect();
    let unused = (1..=REPLICATION_RULES_MAX).map(|number| format!("rule-{number}")).filter(|id| !taken.contains(id));
    for (rule, id) in rules.iter_mut().filter(|rule| rule.id.is_empty()).zip(unused) {
        rule.id = id;
    }
}

fn read_rule(document: &mut Document<'_>) -> Result<ReplicationRule, S3Error> {
    let (mut id, mut priority, mut status, mut scope, mut destination) = (None, None, None, None, None);
    let (mut source_selection, mut existing_objects, mut delete_markers) = (None, None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ID" if id.is_none() => id = Some(document.text()?),
            "Priority" if priority.is_none() => priority = Some(read_number(document, "Priority")?),
            "Status" if status.is_none() => status = Some(read_status(document)?),
            "Prefix" if scope.is_none() => scope = Some(RuleScope::Prefix(Some(document.text()?))),
            "Filter" if scope.is_none() => scope = Some(RuleScope::Filter(Filter::read(document)?)),
            "SourceSelectionCriteria" if source_selection.is_none() => {
                source_selection = Some(read_source_selection(document)?);
            }
            "ExistingObjectReplication" if existing_objects.is_none() => {
                existing_objects = Some(read_switch(document)?);
            }
            "DeleteMarkerReplication" if delete_markers.is_none() => delete_markers = Some(read_switch(document)?),
            "Destination" if destination.is_none() => destination = Some(read_destination(document)?),
            _ => return Err(unexpected(&name)),
        }
    }
    Ok(ReplicationRule {
        id: id.unwrap_or_default(),
        priority,
        status: status.ok_or_else(|| missing("Status"))?,
        scope: scope.unwrap_or(RuleScope::Prefix(None)),
        source_selection,
        existing_objects,
        delete_markers,
        destination: destination.ok_or_else(|| missing("Destination"))?,
    })
}

fn read_source_selection(document: &mut Document<'_>) -> Result<SourceSelection, S3Error> {
    let mut selection = SourceSelection::default();
    while let Some(name) = document.next_child()? {
        let switch = match name.as_str() {
            "SseKmsEncryptedObjects" => &mut selection.kms_objects,
            "ReplicaModifications" => &mut selection.replica_modifications,
            _ => return Err(unexpected(&name)),
        };
        if switch.replace(read_switch(document)?).is_some() {
            return Err(unexpected(&name));
        }
    }
    Ok(selection)
}

fn read_destination(document: &mut Document<'_>) -> Result<Destination, S3Error> {
    let (mut bucket, mut account, mut class, mut kms_key) = (None, None, None, None);
    let (mut translates_owner, mut replication_time, mut metrics) = (false, None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "Bucket" if bucket.is_none() => bucket = Some(BucketArn::parse(document.text()?.trim())?),
            "Account" if account.is_none() => account = Some(document.text()?),
            "StorageClass" if class.is_none() => class = Some(document.value(StorageClass::from_name)?),
            "AccessControlTranslation" if !translates_owner => {
                if read_only_child(document, "Owner", Document::text)?.trim() != "Destination" {
                    return Err(invalid_value("Owner"));
                }
                translates_owner = true;
            }
            "EncryptionConfiguration" if kms_key.is_none() => {
                kms_key = Some(read_optional_child(document, "ReplicaKmsKeyID", Document::text)?);
            }
            "ReplicationTime" if replication_time.is_none() => {
                let time = read_timed_switch(document, "Time")?;
                replication_time = Some(time.has_minutes.then_some(time).ok_or_else(|| missing("Time"))?);
            }
            "Metrics" if metrics.is_none() => metrics = Some(read_timed_switch(document, "EventThreshold")?),
            _ => return Err(unexpected(&name)),
        }
    }
    let (bucket, kms_key) = (bucket.ok_or_else(|| missing("Bucket"))?, kms_key.flatten());
    Ok(Destination { bucket, account, class, translates_owner, kms_key, replication_time, metrics })
}

/// Reads `ReplicationTime` or `Metrics`. Such an element has a `Status`, and an optional child that holds a number of
/// minutes. `time_element` is the name of that child.
fn read_timed_switch(document: &mut Document<'_>, time_element: &str) -> Result<TimedSwitch, S3Error> {
    let (mut status, mut has_minutes) = (None, false);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "Status" if status.is_none() => status = Some(read_status(document)?),
            name if name == time_element && !has_minutes => {
                let minutes = read_only_child(document, "Minutes", |document| read_number(document, "Minutes"))?;
                if minutes != REPLICATION_MINUTES {
                    let message = format!("Minutes must be {REPLICATION_MINUTES}");
                    return Err(S3Error::invalid_argument("Minutes", minutes.to_string(), message));
                }
                has_minutes = true;
            }
            _ => return Err(unexpected(&name)),
        }
    }
    Ok(TimedSwitch { status: status.ok_or_else(|| missing("Status"))?, has_minutes })
}

/// Reads an element whose only child is `Status`.
fn read_switch(document: &mut Document<'_>) -> Result<Switch, S3Error> {
    read_only_child(document, "Status", read_status)
}

fn read_status(document: &mut Document<'_>) -> Result<Switch, S3Error> {
    document.value(|text| [Switch::Enabled, Switch::Disabled].into_iter().find(|known| known.as_str() == text))
}

/// Reads an integer of 32 bits, which must be zero or more.
fn read_number(document: &mut Document<'_>, element: &'static str) -> Result<u32, S3Error> {
    let text = document.text()?;
    let number: i32 = text.trim().parse().map_err(|_| invalid_value(element))?;
    u32::try_from(number).map_err(|_| S3Error::invalid_argument(element, text, format!("{element} is negative")))
}

fn read_only_child<'a, T>(
    document: &mut Document<'a>,
    name: &str,
    read: impl FnOnce(&mut Document<'a>) -> Result<T, S3Error>,
) -> Result<T, S3Error> {
    read_optional_child(document, name, read)?.ok_or_else(|| missing(name))
}

/// Reads an element that is either empty or has a single child, which must be called `name`.
fn read_optional_child<'a, T>(
    document: &mut Document<'a>,
    name: &str,
    read: impl FnOnce(&mut Document<'a>) -> Result<T, S3Error>,
) -> Result<Option<T>, S3Error> {
    let value = match document.next_child()? {
        None => return Ok(None),
        Some(child) if child == name => read(document)?,
        Some(child) => return Err(unexpected(&child)),
    };
    document.close()?;
    Ok(Some(value))
}
