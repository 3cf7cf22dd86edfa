//! Reads and writes `<NotificationConfiguration>`.

use cairn_types::Digest128;
use cairn_types::record::Record;

use super::{DestinationKind, EventSet, NotificationRule};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::NOTIFICATION_RULES_MAX;
use crate::xml::{Document, XmlWriter, missing, too_many, unexpected};

const ROOT: &str = "NotificationConfiguration";

impl DestinationKind {
    fn rule_element(self) -> &'static str {
        match self {
            Self::Topic => "TopicConfiguration",
            Self::Queue => "QueueConfiguration",
            Self::Function => "CloudFunctionConfiguration",
        }
    }

    fn destination_element(self) -> &'static str {
        self.rule_element().trim_end_matches("Configuration")
    }
}

/// # Errors
/// `MalformedXML`, `MissingRequestBodyError`, `InvalidArgument`; `NotImplemented` for EventBridge and for some events.
pub fn parse_rules(body: &[u8]) -> Result<Vec<NotificationRule>, S3Error> {
    let (mut document, mut rules) = (Document::open(body, ROOT)?, Vec::new());
    while let Some(name) = document.next_child()? {
        if name == "EventBridgeConfiguration" {
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, "Cairn has no EventBridge. Name a target."));
        }
        let kinds = [DestinationKind::Topic, DestinationKind::Queue, DestinationKind::Function];
        let kind = kinds.into_iter().find(|kind| kind.rule_element() == name).ok_or_else(|| unexpected(&name))?;
        if rules.len() == NOTIFICATION_RULES_MAX {
            return Err(too_many(&name, NOTIFICATION_RULES_MAX));
        }
        let rule = read_rule(&mut document, kind)?;
        rule.check(&rules)?;
        rules.push(rule);
    }
    document.finish()?;
    Ok(rules)
}

fn read_rule(document: &mut Document<'_>, kind: DestinationKind) -> Result<NotificationRule, S3Error> {
    let (mut rule, mut destination) = (NotificationRule { kind, ..NotificationRule::default() }, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ID" if rule.id.is_empty() => rule.id = document.text()?,
            "Event" => {
                let event = document.text()?.trim().to_owned();
                EventSet::parse(&event)?;
                if !rule.events.contains(&event) {
                    rule.events.push(event);
                }
            }
            "Filter" => read_filters(document, &mut rule.filters)?,
            _ if name == kind.destination_element() && destination.is_none() => destination = Some(document.text()?),
            _ => return Err(unexpected(&name)),
        }
    }
    rule.destination = destination.ok_or_else(|| missing(kind.destination_element()))?.trim().to_owned();
    if rule.events.is_empty() {
        return Err(missing("Event"));
    }
    if rule.id.is_empty() {
        rule.id = format!("{:032x}", Digest128::of(0, &rule.encode()).0);
    }
    Ok(rule)
}

fn read_filters(document: &mut Document<'_>, filters: &mut Vec<(String, String)>) -> Result<(), S3Error> {
    while opens(document, "S3Key")? {
        while opens(document, "FilterRule")? {
            let (mut name, mut value) = (None, None);
            while let Some(child) = document.next_child()? {
                match child.as_str() {
                    "Name" if name.is_none() => name = Some(document.text()?),
                    "Value" if value.is_none() => value = Some(document.text()?),
                    _ => return Err(unexpected(&child)),
                }
            }
            filters.push((name.ok_or_else(|| missing("Name"))?, value.ok_or_else(|| missing("Value"))?));
        }
    }
    Ok(())
}

/// Opens the next child, which must have the name `expected`. Returns false after the last child.
fn opens(document: &mut Document<'_>, expected: &str) -> Result<bool, S3Error> {
    document.next_child()?.map_or(Ok(false), |name| if name == expected { Ok(true) } else { Err(unexpected(&name)) })
}

pub fn rules_xml<'a>(rules: impl IntoIterator<Item = &'a NotificationRule>) -> String {
    let mut xml = XmlWriter::new(ROOT);
    for rule in rules {
        xml.open(rule.kind.rule_element())
            .text("Id", &rule.id)
            .text(rule.kind.destination_element(), &rule.destination);
        for event in &rule.events {
            xml.text("Event", event);
        }
        if !rule.filters.is_empty() {
            xml.open("Filter").open("S3Key");
            for (name, value) in &rule.filters {
                xml.open("FilterRule").text("Name", name).text("Value", value).close();
            }
            xml.close().close();
        }
        xml.close();
    }
    xml.finish()
}
